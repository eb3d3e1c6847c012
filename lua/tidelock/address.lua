-- tidelock/address.lua: reads addresses of nodes, for --to, TIDELOCK_TO, --join and tidelock.client.
--
--   local list, why = require 'tidelock.address'.list('127.0.0.1:7301, [::1]:7302')   { { host, port, name = 'HOST:PORT' }, ... }
--   local text, why = require 'tidelock.address'.text('1=node-1:7301,2=node-2')       'node-1:7301,node-2:7301'
--
-- Blanks around an address are ignored. `ID=` before an address is removed, so a line of --cluster can be used as it is. The default port is
-- 7301. A number alone is refused, because the system would read it as an IPv4 address.
local address = {}

local PORT = 7301 -- default

---@class tidelock.Address
---@field host string without brackets
---@field port integer
---@field name string HOST:PORT, or [IPV6]:PORT

-- Splits HOST:PORT -> host, port or nil; nothing if the word has another form
local function split(word)
  local host, port = word:match('^%[(%x*:[%x:.]+%%?[%w_.-]*)%]:(%d+)$')
  if host then return host, port end
  host = word:match('^%[(%x*:[%x:.]+%%?[%w_.-]*)%]$')
  if host then return host end
  host, port = word:match('^([%w_.-]+):(%d+)$')
  if host then return host, port end
  return word:match('^[%w_.-]+$')
end

local function refused(word)
  local hint = ''
  if tonumber(word:match '^.+:(%d+)$' or 1) > 65535 then hint = '; ports end at 65535'
  elseif word:find('^:?%d+$') then hint = '; 127.0.0.1:' .. word:match('%d+') .. ' is this machine'
  elseif word:find('^%x*:[%x:]*:%x*$') then hint = '; in brackets: [' .. word .. ']:' .. PORT end
  return 'an address is HOST:PORT, not ' .. word .. hint
end

-- Reads one address. -> a table; nil, why
---@param text string
---@return tidelock.Address?, string?
function address.one(text)
  local word = text:match('^%s*(.-)%s*$')
  local host, port = split(word:match('^%d+=(.+)$') or word)
  port = tonumber(port or PORT)
  if not host or port < 1 or port > 65535 or host:find('^%d+$') or host:find('^0[xX]%x*$') then return nil, refused(word) end
  return { host = host, port = port, name = (host:find(':', 1, true) and '[%s]:%d' or '%s:%d'):format(host, port) }
end

--- Judges by the text alone, because any other name may resolve differently at the next lookup.
---@param host string
---@return boolean
function address.is_loopback(host) return host:lower() == 'localhost' or host == '::1' or host:find '^127%.%d+%.%d+%.%d+$' ~= nil end

-- Reads addresses separated by commas. -> a list with at least one; nil, why
---@param text string
---@return tidelock.Address[]?, string?
function address.list(text)
  local list = {}
  for word in text:gmatch('[^,]+') do
    if word:find('%S') then
      local one, why = address.one(word)
      if not one then return nil, why end
      list[#list + 1] = one
    end
  end
  if #list == 0 then return nil, 'no address' end
  return list
end

-- Reads a list and writes it in normal form, HOST:PORT,HOST:PORT. -> text; nil, why
---@param text string
---@return string?, string?
function address.text(text)
  local list, why = address.list(text)
  if not list then return nil, why end
  local names = {}
  for i, one in ipairs(list) do names[i] = one.name end
  return table.concat(names, ',')
end

return address
