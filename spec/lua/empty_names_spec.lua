-- An empty table at the end of the arguments names none, in code that was deployed under runtime 10.
local machine = require 'spec.support.machine'

local SERVICE = [[
local function types(_, ...)
  local list = {}
  for i = 1, select('#', ...) do list[i] = type((select(i, ...))) end
  return table.concat(list, ' ')
end
local commands = { nested = function(ctx) return ctx.call('t.place', 5, { price = nil }) end }
for name, args in pairs { place = 'qty:int [price:int]', one = 'qty:int', rest = 'names:text...', list = '[ids:int[] ]', map = '[m:map]',
  any = '[a:any]', json = '[j:json]' } do
  commands[name] = { args = args:gsub(' %]', ']'), run = types }
end
return { name = 't', version = 1, commands = commands }]]

describe('an empty last table', function()
  it('names no arguments where no table is declared', function()
    local m = machine.new { t = SERVICE }
    assert.equal('number nil', m:call('t.place', 5, {}))
    assert.equal('number nil', m:call 't.nested')
    assert.equal('number', m:call('t.one', 5, {}))
    assert.equal('string', m:call('t.rest', 'a', {}))
    assert.equal("argument 'qty': is missing", select(2, m:call('t.place', {})).message)
    assert.equal('BAD_ARGS', select(2, m:call('t.place', 5, { 7 })).code)
    assert.equal('BAD_ARGS', select(2, m:call('t.place', {}, 7)).code)
  end)

  it('is a value where a table is declared', function()
    local m = machine.new { t = SERVICE }
    for _, name in ipairs { 'list', 'map', 'any', 'json' } do assert.equal('table', m:call('t.' .. name, {}), name) end
  end)

  it('is refused by code of runtime 9, also after the switch', function()
    local m = machine.new { runtime = 9, t = SERVICE }
    local _, before = m:call('t.place', 5, {})
    assert.matches("argument 'price': must be a whole number", before.message)
    assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(10)))
    assert.same({ nil, before }, { m:call('t.place', 5, {}) })
  end)
end)
