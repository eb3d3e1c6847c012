-- lua/internal/header.lua writes the MessagePack headers that the Lua modules put before separately packed elements.
local header, sh = require 'internal.header', require 'spec.support.sh'

describe('the header of a list or a map', function()
  it('has the shortest form for its count', function()
    for count, expected in pairs {
      [0] = { '\144', '\128' },
      [15] = { '\159', '\143' },
      [16] = { '\220\0\16', '\222\0\16' },
      [65535] = { '\220\255\255', '\222\255\255' },
      [65536] = { '\221\0\1\0\0', '\223\0\1\0\0' },
      [0x01020304] = { '\221\1\2\3\4', '\223\1\2\3\4' },
    } do assert.same(expected, { header('list', count), header('map', count) }) end
  end)

  it('is computed nowhere else under lua/', function()
    local computed = [[char\((0x[89]0 \+|0x[Dd][C-Fc-f]|1(28|44) \+|22[0-3])|'\\22[0-3][^']*' *(\.\.|\))]]
    local status, found = sh(('grep -rnE "%s" lua --include=*.lua'):format((computed:gsub('\\\\', '\\\\\\\\'))))
    assert.same({ 1, '' }, { status, found })
  end)
end)
