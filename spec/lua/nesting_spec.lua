-- The limit on how deeply a source file nests (script/module/lexer.c).
local machine = require 'spec.support.machine'

local function module(body) return ("local m = { name = 't', version = 1, commands = {} }\n%s\nreturn m"):format(body) end

describe('the nesting limit', function()
  for after, line in pairs { ['a label'] = 'do goto continue ::continue:: end\n', ['...'] = 'function m.commands.f(...) return ... end\n' } do
    it('counts an `end` after ' .. after, function()
      assert.is_nil(machine.refusal(module(line:rep(160)), 3))
      assert.matches('nested deeper than 150', machine.refusal(module(line:rep(160)), 2))
    end)
  end

  it('counts a block that opens after a label', function()
    local function nested(depth) return module(('::again:: do '):rep(depth) .. ('end '):rep(depth)) end
    assert.is_nil(machine.refusal(nested(150), 3))
    assert.matches('nested deeper than 150', machine.refusal(nested(151), 3))
  end)
end)
