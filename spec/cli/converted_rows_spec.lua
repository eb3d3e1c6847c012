-- The tools that read and write stored rows, with rows of ctx.state that are no plain values.
local P, stored_form = require 'spec.support.processes', require 'internal.stored_form'
local sh = require 'spec.support.sh'

local SERVICE = [=[
local Vec = {} Vec.__index = Vec
local ITEMS = { sword = { name = 'Sword' } }
local function red() return 'red' end
local m = { name = 't', version = 1, commands = {}, constants = { Vec = Vec, ITEMS = ITEMS, red = red }, state = {
  free = 'map', scores = { row = ':map[]' },
  users = { row = 'name [best:any] [item.name] [more:any]', unique = { 'name' }, index = { item = 'item.name' } } } }
function m.commands.fill(ctx)
  local s, ring, grid = ctx.state, {}, {}
  for i = 1, 100 do ring[i], grid[i] = { n = i }, {} end
  for i = 1, 100 do
    ring[i].next, ring[i].prev = ring[i % 100 + 1], ring[(i - 2) % 100 + 1]
    grid[i][1], grid[i][2], grid[i][3] = grid[i % 100 + 1], grid[(i + 9) % 100 + 1], grid[(i - 2) % 100 + 1]
  end
  s.free.ring, s.free.grid, s.free.red, s.free.plain = ring[1], grid[1], red, { ['%const'] = 'ITEMS' }
  s.free.mixed = { 'a', [0] = 0 / 0, [ITEMS.sword] = 1, ['%ref'] = 2 }
  s.free.set = { [{ n = 1 }] = true }
  s.free.scope = setmetatable({}, { __index = { inner = { n = 1 } } })
  for i = 1, 200 do s.free.deep = { s.free.deep or 0, i } end
  s.users.a, s.users.b = { name = 'a', best = 1 / 0, item = ITEMS.sword, more = setmetatable({ x = 1 }, Vec) }, { name = 'b' }
  local side = { goals = 1 }
  s.scores.a = { side, side }
end
function m.commands.clear(ctx, map) for key in pairs(ctx.state[map]) do ctx.state[map][key] = nil end end
function m.commands.bump(ctx) ctx.state.free.ring.prev.prev.n = 0 end
function m.commands.edit(ctx, key, puts)
  local row = ctx.db.free:get(key)
  if key == 'red' then return row() end
  local part = key == 'ring' and row.prev.prev or key == 'set' and next(row) or row.inner
  part.n = part.n + 1
  if key == 'ring' then for _ = 1, 50 do row = row.next end end
  if puts then ctx.db.free:put(key .. ' 2', row) end
end
--more
return m
]=]

local SPEC = [=[
local test = require 'tidelock.test'
local function filled() local h = test.host 't.lua' assert(not select(2, h:call 'fill')) return h end
it('shows rows as Lua data', function()
  local h = filled()
  local free = h:state 'free'
  assert.equal(free.ring, free.ring.next.prev)
  assert.same({ 'a', 2, 200 }, { free.mixed[1], free.mixed['%ref'], free.deep[2] })
  assert.same(free.grid, h:state 'free'.grid)
  assert.is_false(pcall(assert.same, free.ring, free.ring.next))
  assert.holds(h, 'users', { a = { name = 'a', best = 1 / 0, item = { ['%const'] = 'ITEMS.sword' }, more = { x = 1 } }, b = { name = 'b' } })
  assert(h:deploy 'v2.lua')
  h:call 'fill'
  assert.equal('a', h:state 'users'.a[3].name)
end)
it('reports a write to a copy only if it is lost', function()
  local h = filled()
  assert.equal('red', h:call('edit', 'red'))
  for _, key in ipairs { 'ring', 'set', 'scope' } do
    assert.is_nil((select(2, h:call('edit', key, true))))
    assert.matches('is never put', select(2, pcall(h.call, h, 'edit', key)))
  end
end)
]=]

describe('converted rows', function()
  local p

  local function version(name, more) return p:write(name, (SERVICE:gsub('%-%-more', 'm.version = 2 ' .. more))) end
  local UPGRADES = 'function m.upgrade_row(_, _, row) return row end'

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('t.lua', SERVICE)))
    p:ready()
    p:says('call t.fill', 0)
  end)
  teardown(function() p:close() end)

  local function round_trips()
    for _, map in ipairs { 'free', 'users', 'scores' } do
      local rows = p:says('export t.' .. map, 0, '["\\u0001v",[')
      for _, format in ipairs { 'jsonl', 'json', 'csv' } do
        p:says(('export t.%s --format %s -o %s'):format(map, format, p:path 'rows'), 0)
        p:says('call t.clear ' .. map, 0)
        p:says(('import t.%s %s'):format(map, p:path 'rows'), 0)
        assert.equal(rows, p:says('export t.' .. map, 0))
      end
    end
  end

  it('survive export and import', round_trips)

  it('are refused by CSV if older code has stored an infinity as a number', function()
    local old = P.new(1)
    finally(function() old:close() end)
    local service = old:write('t.lua', [[return { name = 't', version = 1, state = { scores = { row = ':number' } },
      commands = { fill = function(ctx) ctx.state.scores.a = 1 / 0 end } }]])
    old:start(1, 'n1', ('--runtime 9 --cluster %s --machine %s'):format(old.line, service))
    old:ready()
    old:says('call t.fill', 0)
    old:says('export t.scores --format csv', 1, 'no plain value; use JSON Lines')
  end)

  it('have their changed fields named by why', function()
    p:says('call t.bump', 0)
    p:says('why t.free ring --limit 1', 0, '  changed prev.prev.n\n')
    local function row(n, class) return { '\1v', { { n = n } }, { ['%class'] = class, ['%pairs'] = { { { ['%const'] = 'A' }, n },
      { 0, { ['%ref'] = 1 } }, { 7, { ['%number'] = 'nan' } } } } } end
    assert.same({ '%class', '[A]', '[0].n' }, stored_form.changed_fields(row(1, 'Old'), row(2, 'New')))
  end)

  it('show single fields in the console', function()
    assert.equal('"a"\n1\n', p:says('repl < ' .. p:write('lines', 'row t.users a --field name\nrow t.free ring --field n\n'), 0))
  end)

  it('appear as objects on a terminal, in the console and in why', function()
    if not P.has_terminals() then return pending 'this machine cannot make a terminal' end
    local function on_terminal(words)
      local status, said = sh(('TIDELOCK_TO=127.0.0.1:%d script -qec "%s %s" /dev/null < /dev/null'):format(p.ports[1], p.binary, words))
      assert.equal(0, status, said)
      return (said:gsub('\r', ''))
    end
    local function console(line) return on_terminal('repl < ' .. p:write('lines', line .. '\n')) end
    local USER = '{ best = math.huge, item = ITEMS.sword, more = Vec { x = 1 }, name = "a" }'
    assert.equal(USER .. '\n', console 'row t.users a')
    assert.equal('a   ' .. USER .. '\nb   {"name":"b"}\n', console 'rows t.users')
    assert.equal('Vec { x = 1 }\n', console 'row t.users a --field more')
    assert.equal('{ "a", [0] = 0/0, ["%ref"] = 2, [ITEMS.sword] = 1 }\n', console 'row t.free mixed')
    assert.matches('  after   ' .. USER .. '\n', on_terminal 'why t.users a --limit 1', 1, true)
    local ring = console 'row t.free ring'
    assert.matches('^<1>{\n  n = 1,\n  next = <2>{\n', ring)
    assert.equal(100, select(2, ring:gsub('n = %d+', '')))
    assert.matches('\\u0001v', on_terminal('repl --json < ' .. p:write('lines', 'row t.users a\n')), 1, true)
    p:says('repl < ' .. p:write('lines', 'row t.users a\n'), 0, '["\\u0001v",')
  end)

  it('are written for people without control characters, however long their chains are', function()
    local bytes = p:write('show.lua', [[
      local object_text, wire = require 'internal.object_text', require 'tidelock.wire'
      local shared = {}
      for i = 1, 50000 do shared[i] = { next = { ['%ref'] = i % 50000 + 1 } } end
      print(select(2, object_text(wire.pack { '\1v', shared, { ['%ref'] = 1 } }):gsub('next', '')))
      print(object_text(wire.pack { '\1v', {}, { ['%class'] = 'A\27', ['\27'] = '\n\255', id = 2 ^ 60, ['%meta'] = { a = false } } }))]])
    local said = p:says('run ' .. bytes, 0)
    assert.equal('50000\nA\\x1b { ["\\x1b"] = "\\n\\xff", id = 1.152921504606847e+18, <metatable> = { a = false } }\n', said)
  end)

  it('are checked against a schema by their fields in a rehearsal', function()
    p:says('backup ' .. p:path 'backup', 0)
    local function rehearse(more, ...) p:says(('rehearse %s --from %s --seeds none'):format(version('new.lua', more), p:path 'backup'), ...) end
    rehearse('m.commands = {}', 0)
    rehearse('m.commands = {} ' .. UPGRADES, 0)
    rehearse("m.state.users.row = 'name [best:text] [item.name] ...'", 1, 'best must not be infinite')
  end)

  it('replay to the same answers under upgrade_row', function()
    p:says(('log replay %s --with %s'):format(p:path 'n1', version('v2.lua', UPGRADES)), 0)
  end)

  it('are Lua data in the test host', function()
    version('v2.lua', UPGRADES)
    p:says('test ' .. p:write('t_spec.lua', SPEC), 0)
  end)

  it('survive export and import under upgrade_row', function()
    p:says('deploy ' .. version('v2.lua', UPGRADES), 0)
    round_trips()
  end)
end)
