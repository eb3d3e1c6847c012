-- cli/console/history.lua: keeps the lines that were typed, in a file that only its owner reads.
local client, terminal = require 'tidelock.client', require 'tidelock.terminal'

local history = { LINES = 1000 }
history.__index = history

local LINE_BYTES = 4096
local FILE_BYTES = 2 * history.LINES * LINE_BYTES

-- True for a line that no file shall have: it begins with a blank, or it has a token, or may have one.
function history.is_private(line)
  local token = client.token or client.given_token()
  return (line:find '^%s' or line:find('tidelock_' .. ('%x'):rep(16)) or line:find 'tidelock%.auth' or line:find 'tidelock%.tokens%s+%S'
    or token and line:find(token, 1, true)) and true or false
end

-- Returns the newest lines of the file. If it has twice as many, the others are removed.
local function load(path)
  local file, all = assert(io.open(path, 'rb')), {}
  file:seek('set', math.max(0, file:seek 'end' - FILE_BYTES))
  for line in (file:read(FILE_BYTES) or ''):gmatch '[^\n]+' do all[#all + 1] = line end
  file:close()
  local newest = { unpack(all, math.max(1, #all - history.LINES + 1)) }
  file = #all >= 2 * history.LINES and io.open(path, 'wb')
  if file then
    file:write(table.concat(newest, '\n'), '\n')
    file:close()
  end
  return newest
end

-- Gives the editor, which must be open, the lines of earlier consoles. -> the history; and why its file cannot be used, if so
function history.open()
  local home = os.getenv 'HOME'
  local path = os.getenv 'TIDELOCK_HISTORY' or home and home .. '/.tidelock_history' or ''
  local self = setmetatable({}, history)
  if path == '' or path == '/dev/null' then return self end
  local is_private, why = terminal.private_file(path)
  if not is_private then return self, path .. ': ' .. why end
  self.path = path
  for _, line in ipairs(load(path)) do terminal.remember(line) end
  return self
end

-- Adds a line. It goes to the end of the file at once, so consoles that run side by side lose nothing.
function history:add(line)
  if not line:find '%S' or line == self.last then return end
  self.last = line
  terminal.remember(line)
  local keeps = self.path and #line <= LINE_BYTES and not history.is_private(line) and terminal.private_file(self.path)
  local file = keeps and io.open(self.path, 'ab')
  if not file then return end
  file:write(line .. '\n')
  file:close()
end

return history
