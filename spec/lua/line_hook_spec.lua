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

  local GARBAGE = "local page = ('x'):rep(40000) for i = 1, 100 do\n local _ = page .. i end"

  for _, write in ipairs { 'list[7].n = 0', 'list[7].n = nil', 'list[500] = nil', 'list[501] = 1', 'list[7][sum] = true',
    "rawset(list[7], 'n', 0)", "rawset(list[7], 'n', nil)", 'table.insert(list, 1)', 'table.insert(list, 1, 1)', 'table.remove(list)',
    'table.remove(list, 1)', "require 'table.clear'(list[7])", 'table.move({ 1 }, 1, 1, 1, list)', 'table.move(list, 1, 2, 2)',
    'setmetatable(list[7], {}).n = 0', 'setmetatable({}, { __newindex = list[7] }).n = 0', 'next(list) list.more = 1',
    'table.sort(list, function(a, b) a.n = 0 return false end)' } do
    it('finds the line that writes to a large copy: ' .. write, function()
      assert.matches('^module.lua:9: this writes', remark(write, 'sum = 0'))
      assert.matches('^module.lua:11: this writes', remark(GARBAGE, write .. '\n' .. GARBAGE))
    end)
  end

  it('finds the line that writes to a long flat list', function()
    local fill = "local t = {} for i = 1, 5000 do t[i] = i end ctx.db.rows:put('flat', t) t = ctx.db.rows:get 'flat'"
    local m = new_machine({ instruments = C.INSTRUMENT_ROW_COPIES }, 1, fill, 't[4000] = 0')
    m:cost('m.run', 0)
    assert.matches('^module.lua:10: this writes', m.own:remark())
  end)

  it('takes neither a new order nor a metatable for a change', function()
    assert.is_nil(remark('table.sort(list, function(a, b) return a.n > b.n end)', 'setmetatable(list[7], {})'))
  end)

  it('keeps the contents of a large copy alive while garbage is collected', function()
    local fill = [[for i, record in ipairs(list) do
      record.n = { 'n' .. i }
      setmetatable(record, { __index = { m = 'm' .. i } })
      local _ = ('x'):rep(2000) .. i
    end ]] .. GARBAGE
    local read = "for i, record in ipairs(list) do assert(record.n[1] == 'n' .. i and record.m == 'm' .. i) end"
    for _, collector in ipairs { 0, C.INSTRUMENT_GC_ALWAYS, C.INSTRUMENT_GC_NEVER } do
      local watched = new_machine({ instruments = C.INSTRUMENT_ROW_COPIES + collector }, 200, fill, read)
      local plain = new_machine({}, 200, fill, read)
      for _ = 1, 2 do
        assert.same({ plain:cost('m.run', 0) }, { watched:cost('m.run', 0) })
        assert.matches('^module.lua:10: this writes', watched.own:remark())
      end
    end
  end)
end)
