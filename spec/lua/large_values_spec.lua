-- The host charges its work on a long text or a large table by the size, wherever a service may hand one in. Counts units, so it is the
-- same on every machine.
local machine = require 'spec.support.machine'

-- A machine with a command for each body, which runs n times with s (a text), t (a table) and ctx.
local function new(bodies, more)
  local out = { more or '', [[local C = { nothing = function() end, int = { args = 'n:int', run = function() end } }
    local function table_of(size, named)
      local t = {} for i = 1, size or 0 do t[named and 'k' .. i or i] = i end return t end]] }
  for i, body in ipairs(bodies) do
    out[#out + 1] = ('C.c%d = function(ctx, n, s, size, named) local rows, t = ctx.db.rows, table_of(size, named) for i = 1, n do %s end end')
      :format(i, body)
  end
  out[#out + 1] = "return { name = 'm', version = 1, state = { rows = 'map' }, commands = C }"
  local m = machine.new { lua_bytes_max = 512 * 1024 * 1024, m = table.concat(out, '\n') }
  m:limit('budget', 1000000000)
  return m
end

local function spent(m, i, ...) return (m:cost('m.c' .. i, ...)) end

describe('a long text', function()
  it('costs what it takes to copy it', function()
    local BYTES = 200000
    local bodies = {
      'pcall(error, s)', 'pcall(assert, false, s)', 'pcall(function() return ctx[s] end)', 'pcall(function() return io.stdout[s] end)',
      'pcall(ctx.call, s)', 'pcall(ctx.call, "m.nothing", s)', 'local x = ("%q"):format(s)', 'ctx.log("%s", s)', 'ctx.log(s)',
      'pcall(ctx.call, "m.int", s)' }
    local m = new(bodies)
    for i, body in ipairs(bodies) do
      local units = (spent(m, i, 20, ('x'):rep(BYTES)) - spent(m, i, 20, 'x')) / 20
      assert.is_true(units > BYTES / (body:find 'm.int' and 16 or 100), ('%s: %.0f units'):format(body, units))
    end
  end)

  it('that a module keeps is noticed as soon as one of the entry', function()
    local keep = "local kept = {} for i = 1, 8 do kept[i] = ('0'):rep(1048576) end kept = table.concat(kept)"
    local bodies = {}
    for i = 1, 10 do bodies[i] = 'local x = ("0"):rep(10000) for _ = 1, 1000 do local y = x + 1 ' .. ('y = i '):rep(i) .. ' end' end
    local m = new(bodies, keep .. ' local function use() return #kept end')
    for i in ipairs(bodies) do
      local units = (spent(m, i, 1) - spent(m, i, 0)) / 1000
      assert.is_true(units > 10000 / 8 / 1.35 and units < 10000 / 8 * 1.35, ('%d: %.1f units'):format(i, units))
    end
  end)

  it('that a module kept costs nothing once the module is gone', function()
    local keeps = [[local kept = ('0'):rep(1048576) return { name = 'o', version = 1, commands = { c = function() return #kept end } }]]
    local costs = {}
    for i = 1, 2 do
      local m = new { 'local x = s + i' }
      if i == 1 then
        local bundle = assert(machine.bundle('o', keeps))
        assert(m:entry(8, machine.pack { kind = 'machine', mount = 'o', expect = '' } .. bundle))
        local there = spent(m, 1, 10000, '5')
        local hash
        for _, one in ipairs(m:query('tidelock.code')) do hash = one.mount == 'o' and one.hash or hash end
        assert(m:entry(8, machine.pack { kind = 'machine', mount = 'o', expect = hash, undeploy = true }))
        assert.are_not.equal(there, spent(m, 1, 10000, '5')) -- the hook came at other instructions
      end
      costs[i] = spent(m, 1, 10000, '5')
    end
    assert.equal(costs[1], costs[2])
  end)
end)

describe('a large table', function()
  it('costs what it takes to look through it', function()
    local SIZE = 4000
    for body, units_each in pairs {
      ['pcall(function() rows:pairs(ctx.all, t) end)'] = 2, ['pcall(function() rows:put(1, 1, t) end)'] = 2,
      ['pcall(ctx.call, "m.nothing", t)'] = 3.5, ['for _ in pairs(t) do break end'] = 6,
    } do
      local m = new { body }
      local units = (spent(m, 1, 20, 's', SIZE, true) - spent(m, 1, 0, 's', SIZE, true)) / 20
      assert.is_true(units > SIZE * units_each, ('%s: %.0f units'):format(body, units))
    end
  end)

  it('of numbers costs what it takes to make texts of them', function()
    local m = new { 'table.concat(t)' }
    local units = (spent(m, 1, 20, 's', 3200) - spent(m, 1, 0, 's', 3200)) / 20
    assert.is_true(units > 3200 * 8, ('%.0f units'):format(units))
  end)

  it('of constants costs what it takes to copy it, also one of sixty', function()
    local m = new { 'local x = { ' .. ('7, '):rep(60) .. '}', 'local x = { 7, 7, 7 }' }
    local units = (spent(m, 1, 10000) - spent(m, 2, 10000)) / 10000
    assert.is_true(units > 10, ('%.1f units'):format(units))
  end)
end)
