-- In a large module, only the tables that a call has written are compared and restored (src/script/module/watch.h).
local compiler = require 'spec.support.compiler'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local sh = require 'spec.support.sh'
local C = core.load 'tools/test/instrument.h'

local PLACES = [[
  local PLACES = {}
  for i = 1, 2000 do PLACES[i] = { city = 'c' .. i, tax = i % 20 } end
  local function tax_of(place) return place.tax end
  return { name = 'm', version = 1, commands = {
    nothing = function() end,
    tax = function(_, code) local place = PLACES[code] return tax_of(place) end,
    raise = function(_, code) local place = PLACES[code] place.tax = place.tax + 1 return place.tax end,
    litter = function() for _ = 1, 20 do local _ = { 1, 2, 3 } end end } }]]

-- `stir` writes in every way that Lua has, with values that are old, new or no objects, and makes garbage in between.
local STIRRED = [[
  local tables, metas = {}, { { __index = { m = 1 } }, { __index = { m = 2 } } }
  for i = 1, 80 do
    local t = { 3, 1, 2, name = 'n' .. i, inner = { i } }
    for k = 4, i % 10 == 0 and 90 or 0 do t[k], t['k' .. k] = k, 'v' .. k .. i end
    tables[i] = i % 3 == 0 and setmetatable(t, metas[1]) or t
  end
  local function show()
    local out = {}
    for _, t in ipairs(tables) do
      for k, v in pairs(t) do out[#out + 1] = k .. '=' .. (type(v) == 'table' and #v .. tostring(v[1]) or tostring(v)) end
      out[#out + 1] = tostring(t.m) .. tostring(_G.extra)
    end
    return table.concat(out, ' ')
  end
  local writes = {
    function(t, v) t[1] = v end,
    function(t, v) t.name = v end,
    function(t, v) t[math.random(100)] = v end,
    function(t, v) t['k' .. math.random(100)] = v end,
    function(t, v) t.inner[1] = v end,
    function(t, v) rawset(t, 2, v) end,
    function(t, v) setmetatable({}, { __newindex = t })[3] = v end,
    function(t, v) table.insert(t, v) end,
    function(t, v) table.insert(t, 1, v) end,
    function(t) table.remove(t) end,
    function(t) table.remove(t, 1) end,
    function(t) table.sort(t) end,
    function(t) table.move(t, 1, 2, 2) end,
    function(t) setmetatable(t, nil) end,
    function(t) setmetatable(t, metas[2]) end,
    function(t, v) setmetatable(t, { __index = { m = v } }) end,
    function(t) for k in pairs(t) do t[k] = nil end return next(t) end,
    function(t) for k = 1, 300 do t[k] = k end end,
    function(_, v) metas[1].__index.m = v end,
    function(_, v) extra = v end,
    function(t) t.name = { 'new' .. #t } for i = 1, math.random(4) ^ 6 do local _ = { i } end assert(t.name[1]:find '^new') end,
  }
  local function stir(ctx, other, fails)
    for _ = 1, math.random(3) do
      local values = { 7, false, 'name', metas[2], { 'new' }, 'new' .. math.random(1e6) }
      pcall(writes[math.random(#writes)], tables[math.random(#tables)], values[math.random(7)])
    end
    if other then ctx.call(other) end
    if fails then error 'no' end
  end
  return { name = 'm', version = 1, queries = { show = show }, commands = { stir = stir } }]]

local COLLECTORS = { [0] = C.INSTRUMENT_GC_NEVER, [3] = C.INSTRUMENT_GC_ALWAYS, [4] = C.INSTRUMENT_HEAP_SCARCE }

local function steps_of(m, calls, name)
  local before = m:status().steps
  for i = 1, calls do assert.is_nil(select(2, m:call(name, i))) end
  return tonumber(m:status().steps - before) / calls
end

describe('a module with many tables', function()
  for _, runtime in ipairs { 3, 4 } do
    it('has only the written ones compared, under runtime ' .. runtime, function()
      local m = machine.new { m = PLACES, runtime = runtime }
      assert.is_true(steps_of(m, 1, 'm.nothing') >= 2000)
      steps_of(m, 10, 'm.nothing')
      for _, name in ipairs { 'm.nothing', 'm.tax', 'm.raise' } do assert.is_true(steps_of(m, 200, name) < 50, name) end
      assert.is_true(steps_of(m, 2000, 'm.litter') < 50) -- several cycles of the collector
      assert.equal(8, m:call('m.raise', 7))
    end)
  end

  it('is as it was loaded after random writes, whenever the collector runs', function()
    local loaded = assert(machine.new { a = STIRRED }:query 'a.show')
    for seed in seeds.each(seeds.range(50)) do
      math.randomseed(seed)
      local m = machine.new { a = STIRRED, b = STIRRED, runtime = 3 + seed % 2, instruments = COLLECTORS[seed % 5] or 0,
        lua_bytes_max = 4 * 1024 * 1024 }
      for _ = 1, seed % 997 do m:due() end -- the index of an entry seeds its random numbers
      for step = 1, 150 do
        local fails = math.random(8) == 1
        local _, err = m:call(math.random(2) == 1 and 'a.stir' or 'b.stir', math.random(4) == 1 and 'a.stir', fails)
        assert.equal(fails, err ~= nil)
        if step % 5 == 0 then
          for _, name in ipairs { 'a.show', 'b.show' } do
            local shown, why = m:query(name)
            assert(shown == loaded, ('seed %d, step %d: %s'):format(seed, step, why and why.message or 'a write has stayed'))
          end
        end
      end
    end
  end)

  it('is written by no code that bypasses the record of writes', function()
    local _, users = sh(("%s -A -u $(find %s/script %s/tools/test -name '*.o') | grep -E ' lua(_rawseti|L?_setmetatable)$'")
      :format(compiler.NM, core.build, core.build))
    assert.matches('stack.o', users, 1, true)
    assert.equal('', (users:gsub('[^\n]*/stack%.o:[^\n]*\n', '')))
  end)
end)
