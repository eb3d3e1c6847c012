-- Limits as the command line meets them (lua/help/limits.md).
local P = require 'spec.support.processes'

describe('the command line', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('names the limit on all files of a module', function()
    local function module(parts)
      local lines = {}
      for i = 1, parts do
        p:write(('part%d.lua'):format(i), ('--[[%s]] return 1'):format(('x'):rep(1000000)))
        lines[i] = ("require 'part%d'"):format(i)
      end
      lines[parts + 1] = "return { name = 'big', version = 1, queries = { one = function() return 1 end } }"
      return p:write('big.lua', table.concat(lines, '\n'))
    end
    p:says('check ' .. module(8), 0)
    assert.truthy(select(2, p:run('check ' .. module(9))):find('a module has at most 8 MiB', 1, true))
  end)

  it('reads the deepest value in the answer of a batch, in an error and in an event', function()
    local file = p:write('m.lua', [[
      local function deep() local value = 1 for _ = 1, 31 do value = { value } end return value end
      return { name = 'm', version = 1, commands = {
        give = function(ctx) ctx.emit('deep', 'key', deep()) return deep() end,
        refuse = function() return nil, { code = 'NO', message = 'no', data = deep() } end } }]])
    local deep = ('['):rep(31) .. '1' .. (']'):rep(31)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(file, p.line))
    p:ready()
    p:says('call --batch ' .. p:write('batch.json', '[["m.give", []]]'), 0, '[' .. deep .. ']')
    p:says('call m.refuse', 1, 'NO: no')
    p:says([[watch m --from 1 -- sh -c 'cat; exit 9']], 9, deep)
    p:says('snapshot', 0)
  end)
end)
