-- The fast paths of computation: table.sort, `#`, table constructors and the postponed collector.
local machine = require 'spec.support.machine'

local MIB = 1024 * 1024

local function host(body, options)
  options = options or {}
  options.m = ("return { name = 'm', version = 1, state = {}, commands = { run = function(ctx, n) %s end } }"):format(body)
  return machine.new(options)
end

describe('table.sort', function()
  for runtime = 1, 3 do
    it('compares in the sequence of a bottom-up merge sort under runtime ' .. runtime, function()
      local m = host([[
        local list, calls = { 3, 1, 5, 2, 4 }, {}
        table.sort(list, function(a, b)
          calls[#calls + 1] = a * 10 + b
          return a < b
        end)
        return calls]], { runtime = runtime })
      assert.same({ 13, 25, 21, 23, 53, 41, 42, 43, 45, 21, 32, 43, 54 }, m:call('m.run'))
    end)
  end

  it('keeps elements alive that the order function removes from the list', function()
    local m = host([[
      local list = {}
      for i = 1, n do list[i] = { rank = n - i } end
      table.sort(list, function(a, b)
        for i = 1, n do list[i] = nil end
        local _ = { rank = -1, garbage = ('x'):rep(20000 + a.rank) }
        return a.rank < b.rank
      end)
      for i = 1, n do assert(list[i].rank == i - 1) end
      return true]], { lua_bytes_max = 4 * MIB })
    assert.is_true(m:call('m.run', 50))
  end)
end)

describe('a table constructor', function()
  it('keeps its constants and omits its nil fields', function()
    local m = host [[
      local t = { 7, 8, kind = 'a', [0.5] = true, absent = n, twice = 1, inner = { absent = n, x = n or 2 }, twice = n or 3 }
      local before = t.kind
      t.kind = n
      local keys = {}
      for key in pairs(t) do keys[#keys + 1] = key end
      return { before, t.twice, t.inner, keys, #t }]]
    assert.same({ 'a', 3, { x = 2 }, { 0.5, 1, 2, 'inner', 'twice' }, 2 }, m:call('m.run'))
  end)

  it('allocates the slots of a record once', function()
    local function allocated(record)
      local m = host(('for i = 1, n do local _ = %s end'):format(record))
      local before = m:status().lua_bytes_given
      m:call('m.run', 1000)
      return tonumber(m:status().lua_bytes_given - before)
    end
    local constants = allocated '{ a = 1, b = 1, c = 1, d = 1, e = 1 }'
    assert.near(constants, allocated '{ a = 1, b = i, c = i, d = i, e = i }', constants / 20)
  end)
end)

describe('the collector', function()
  local GARBAGE = "for i = 1, n do local _ = ('x'):rep(1000 + i % 1000) .. i end return true"

  it('catches up when a long entry ends', function()
    local m = host('local list = {} for i = 1, n do list[i] = { i } end return true', { lua_bytes_max = 256 * MIB })
    local before = tonumber(m:status().lua_bytes)
    local least = math.huge
    for _ = 1, 20 do -- the step after an entry may only finish a cycle that has already marked its list
      assert.is_true(m:call('m.run', 40000))
      least = math.min(least, tonumber(m:status().lua_bytes))
    end
    assert.is_true(least < before + MIB, least - before)
  end)

  it('runs during an entry whose garbage exceeds the heap', function()
    assert.is_true(host(GARBAGE, { lua_bytes_max = 16 * MIB }):call('m.run', 10000))
  end)
end)
