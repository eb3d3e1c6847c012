-- spec/support/saved.lua: a text as people, Windows and spreadsheets save it: the same text, in other bytes.
local saved = {}

local function utf16(text, big)
  local out = {}
  local function unit(code)
    local high, low = string.char(math.floor(code / 256)), string.char(code % 256)
    out[#out + 1] = big and high .. low or low .. high
  end
  for char in text:gmatch '[%z\1-\127\194-\244][\128-\191]*' do
    local code = char:byte() < 128 and char:byte() or char:byte() % 2 ^ (7 - #char)
    for i = 2, #char do code = code * 64 + char:byte(i) % 64 end
    if code >= 0x10000 then
      unit(0xD800 + math.floor((code - 0x10000) / 0x400))
      code = 0xDC00 + code % 0x400
    end
    unit(code)
  end
  return table.concat(out)
end

-- Each gives the text again, for every reader of text files. `text` has lines that end with \n, and is UTF-8.
saved.ways = {
  ['Windows line ends'] = function(text) return (text:gsub('\n', '\r\n')) end,
  ['old Mac line ends'] = function(text) return (text:gsub('\n', '\r')) end,
  ['line ends of two kinds'] = function(text)
    local n = 0
    return (text:gsub('\n', function()
      n = n + 1
      return n % 2 == 0 and '\r\n' or '\n'
    end))
  end,
  ['no last line end'] = function(text) return (text:gsub('\n$', '')) end,
  ['empty lines at the end'] = function(text) return text .. '\n\n' end,
  ['blanks at the end'] = function(text) return text .. '  \n\t\n' end,
  ['blanks at line ends'] = function(text) return (text:gsub('\n', ' \t\n')) end,
  ['a byte-order mark'] = function(text) return '\239\187\191' .. text end,
  ['a mark and Windows line ends'] = function(text) return '\239\187\191' .. text:gsub('\n', '\r\n') end,
}

function saved.latin1(text)
  return (text:gsub('[\194\195][\128-\191]', function(char) return string.char(char:byte(1) % 4 * 64 + char:byte(2) % 64) end))
end

-- Every reader of text files refuses each of these. For Latin-1, the text needs a character beyond ASCII.
saved.encodings = {
  ['Latin-1'] = saved.latin1,
  ['UTF-16 of Windows'] = function(text) return '\255\254' .. utf16((text:gsub('\n', '\r\n'))) end,
  ['big-endian UTF-16'] = function(text) return '\254\255' .. utf16(text, true) end,
  ['UTF-16 without a mark'] = function(text) return utf16(text) end,
}

-- A script that puts `text` in force as the service `mount`, to the byte, as version 0.1.0 did; to: the node's address.
function saved.deploy_script(file, mount, text, to)
  return ([[
    local client, deploy, wire = require 'tidelock.client', require 'internal.deploy', require 'tidelock.wire'
    local built, c = assert(deploy.build '%s=%s'), client.new '%s'
    local _, bundle = wire.unpack(built.bundle)
    bundle[5][1][2] = '%s'
    built.bundle = wire.pack(bundle)
    print(assert(deploy.send(c, built, deploy.look(c, '%s').hash)).version)
  ]]):format(mount, file, to, text:gsub('.', function(byte) return '\\' .. byte:byte() end), mount)
end

return saved
