-- The test host turns its line hook on only when a call gets the copy of a row. That may change neither a charge nor a warning.
local machine = require 'spec.support.machine'
local C = machine.C

local MODULE = [[
local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {} }
function m.commands.run(ctx, rounds)
  for _ = 1, rounds do end
  local list = ctx.db.rows:get 'list'
  local sum = 0
  for _, record in ipairs(list) do
    sum = sum + record.n
  end
  %s
  %s
  return sum
end
function m.commands.fill(ctx, count)
  local list = {}
  for i = 1, count do list[i] = { n = i } end
  ctx.db.rows:put('list', list)
end
return m]]

local function new_machine(options, count, first_line, second_line)
  options.m = MODULE:format(first_line or '', second_line or '')
  local m = machine.new(options)
  m:cost('m.fill', count)
  return m
end

describe('the line hook', function()
  it('changes no charge, wherever in a step of the budget it begins', function()
    for runtime = 1, tonumber(C.RUNTIME_NEWEST) do
      local watched = new_machine({ runtime = runtime, instruments = C.INSTRUMENT_ROW_COPIES }, 50)
      local plain = new_machine({ runtime = runtime }, 50)
      for rounds = 0, 200 do -- a step has at most 199 instructions
        assert.same({ plain:cost('m.run', rounds) }, { watched:cost('m.run', rounds) })
      end
    end
  end)

  local function remark(first_line, second_line)
    local m = new_machine({ instruments = C.INSTRUMENT_ROW_COPIES }, 500, first_line, second_line)
    m:cost('m.run', 1000)
    return m.own:remark()
  end

  it('tells lines apart after a long loop over a large copy', function()
    local LOST = '^module.lua:9: this writes to the copy of a row that rows gave at module.lua:4,'
    assert.matches(LOST, remark('list[500].n = 0', 'sum = sum + 1'))
    assert.matches(LOST, remark('list[500].n = 0', "pcall(function() error 'no' end)"))
    assert.matches(LOST, remark('if not list[1].seen then list[1].seen = true end'))
    assert.is_nil(remark('list[500].double = 1000', 'sum = list[500].double'))
    assert.is_nil(remark("pcall(function() list[500].n = 0 error 'no' end)"))
  end)
end)
