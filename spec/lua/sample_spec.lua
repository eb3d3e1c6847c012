-- Instructions that take long by their operands are charged for by a sample (script/language/sample.h): held against counts of bytes read
-- and of tables passed, so that it is the same on every machine.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = core.load 'tools/test/instrument.h'

local BYTES, TABLES = 1000, 95
local CHAIN = ('local t = {} for _ = 1, %d do t = setmetatable({}, { __index = t, __newindex = t }) end '):format(TABLES)

-- A command for each { what comes before a loop, its body }, called with the loop's count and a text.
local function new(bodies, options)
  local out = { "local C = {}" }
  for i, body in ipairs(bodies) do
    out[#out + 1] = ('C.c%d = function(ctx, n, s)\n%s\nfor i = 1, n do %s end end'):format(i, body[1], body[2])
  end
  out[#out + 1] = "return { name = 'm', version = 1, state = { rows = 'map' }, commands = C }"
  options = options or {}
  options.m = table.concat(out, '\n')
  local m = machine.new(options)
  m:limit('budget', 1000000000)
  return m
end

local function spent(m, i, ...) return (m:cost('m.c' .. i, ...)) end

-- Units that each turn of the loop takes more with the second text than with the first.
local function dearer(m, i, n, short, long) return (spent(m, i, n, long) - spent(m, i, n, short)) / n end

describe('to read a long text as a number', function()
  it('costs what it takes, whichever instruction does so', function()
    local bodies = { { '', 'local x = s + 1' }, { '', 'local x = 1 - s' }, { '', 'local x = s % i' }, { '', 'local x = i / s' },
      { '', 'local x = -s' }, { '', 'for _ = s, 0 do end' }, { '', 'for _ = 1, s do end' }, { '', 'for _ = 1, 0, s + 1 do end' },
      { '', 'math.floor(s)' }, { 'local abs = math.abs', 'abs(s)' }, { '', 'local x = math.sqrt(s) + 1' },
      { 'local function f() return s + 1 end', 'f()' },
      { 'local t = { s = s }', 'local x = t.s + 1' }, { 'local function f(...) return math.floor(...) end', 'f(s)' },
      { '', 'for _ in math.floor, s do break end' }, { '', 'pcall(math.floor, s)' }, { '', 'local x = ("%g"):format(s)' },
      { '', 's:gsub("^.*$", math.floor)' }, { 'ctx.db.rows:put(1, s)', 'ctx.db.rows:update(1, math.floor) ctx.db.rows:put(1, s)' },
      { 'local o = setmetatable({}, { __concat = math.floor })', 'local x = s .. o' } }
    local m = new(bodies)
    for i, body in ipairs(bodies) do
      local units = dearer(m, i, 10000, '0', ('0'):rep(BYTES))
      assert.is_true(units > BYTES / 100, ('%s: %.1f units'):format(body[2], units))
    end
  end)

  it('costs the same in a loop of any length', function()
    local bodies = {}
    for length = 0, 30 do bodies[length + 1] = { 'local x', 'x = s + 1 ' .. ('x = i '):rep(length) } end
    bodies[#bodies + 1] = { 'local x', 'x = s + 1 ' .. ('x = i '):rep(98) }
    bodies[#bodies + 1] = { 'local x', ('x = s + 1 '):rep(50) .. ('x = i '):rep(49) }
    local m = new(bodies)
    for i in ipairs(bodies) do
      local times = i == #bodies and 50 or 1
      local units = dearer(m, i, 20000 / times, '0', ('0'):rep(BYTES)) / times
      assert.is_true(units > BYTES / 8 / 1.5 and units < BYTES / 8 * 1.5, ('%d: %.1f units'):format(i, units))
    end
  end)

  it('is noticed the sooner, the longer texts are', function()
    local bodies = {}
    for i = 1, 10 do bodies[i] = { 'local big = ("x"):rep(8):gsub("x", ("x"):rep(1000000)) local d = ("0"):rep(10000) local x = 0',
      'x = d + 1 ' .. ('x = i '):rep(i) } end
    local m = new(bodies)
    for i in ipairs(bodies) do
      local units = (spent(m, i, 1000) - spent(m, i, 0)) / 1000
      assert.is_true(units > 10000 / 8 / 1.3 and units < 10000 / 8 * 1.3, ('%d: %.1f units'):format(i, units))
    end
  end)

  it('is all that is dearer with one', function()
    local bodies = { { 'local x = 0', 'x = x + s:byte(i)' }, { 'local x = 0', 'x = x + s:sub(i, i)' }, { 'local x', 'x = s x = i + 1' },
      { 'local x', 'x = #s + i' }, { 'local t = {}', 't[i] = s:sub(i, i + 9) + 1' }, { '', 'type(s)' }, { '', 'if s == i then return end' } }
    local m = new(bodies)
    for i, body in ipairs(bodies) do
      local units = dearer(m, i, 20000, ('7'):rep(20000), ('7'):rep(100000))
      assert.is_true(math.abs(units) < 0.2, ('%s: %.2f units'):format(body[2], units)) -- for the argument itself
    end
  end)
end)

describe('to read and write through many metatables', function()
  it('costs what it takes', function()
    local bodies = { { '', 'local x = t.a' }, { '', 'local x = t[i]' }, { '', 'local x = t[1]' }, { '', 't.a = nil' }, { '', 't[i] = nil' },
      { '', 't[1] = nil' }, { 't.f = function() end', 't:f()' }, { '', '("a"):gsub("a", t)' } }
    for i, body in ipairs(bodies) do bodies[i] = { CHAIN .. body[1], body[2] } end
    local m = new(bodies)
    for i, body in ipairs(bodies) do
      local units = (spent(m, i, 20000) - spent(m, i, 0)) / 20000
      assert.is_true(units > TABLES / 4, ('%s: %.1f units'):format(body[2], units))
    end
  end)

  it('costs nothing where there are few', function()
    local class = [[local A = {} A.__index = A function A.f() end
      local B = setmetatable({}, A) B.__index = B local C = setmetatable({}, B) C.__index = C local o = ]]
    local m = new { { class .. 'setmetatable({}, C)', 'o.f()' }, { class .. 'A', 'o.f()' } }
    assert.is_true(math.abs(spent(m, 1, 100000) - spent(m, 2, 100000)) < 400)
  end)
end)

describe('a sample', function()
  it('is the same in hosts that differ', function()
    local bodies = { { CHAIN, 'local x = (t.a or 0) + s' }, { 'local t local x = 0', 'x = x + s t = { s, x = i }' },
      { CHAIN, 'pcall(math.floor, s) t[i] = { i }' } }
    for i in ipairs(bodies) do
      local first
      for _, instruments in ipairs { 0, C.INSTRUMENT_GC_ALWAYS, C.INSTRUMENT_GC_NEVER, C.INSTRUMENT_TABLES_HASHED,
        C.INSTRUMENT_TABLES_OVERSIZED + C.INSTRUMENT_HEAP_FILLED } do
        local m = new(bodies, { instruments = instruments })
        local one = {}
        for k, n in ipairs { 10, 1000, 3000 } do one[k] = spent(m, i, n, ('0'):rep(BYTES)) end
        m:limit('budget', 100000)
        one[4] = select(2, m:call('m.c' .. i, 1e9, ('0'):rep(BYTES))).message
        first = first or one
        assert.same(first, one)
      end
    end
  end)

  it('is not taken by the rules of 0.1.0', function()
    local m = new({ { '', 'local x = s + 1' } }, { runtime = 1 })
    assert.equal(spent(m, 1, 10000, '0'), spent(m, 1, 10000, ('0'):rep(BYTES)))
  end)
end)
