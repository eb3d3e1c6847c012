-- pairs and next on generated tables that change during the loop: a model decides the steps, and recorded digests decide the charges.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local SOURCE = require 'spec.support.table_walks'
local C = require 'spec.support.vm_internals'
core.load 'base/checksum.h'

local ENTRY_RUNTIME, CALL_BYTES = 14, 2 ^ 20 -- under a low limit, the memory of a call is measured often
local RANKS = { boolean = 1, number = 2, string = 3, table = 4, ['function'] = 5 }

local function comparable(key)
  if type(key) == 'boolean' then return key and 1 or 0 end
  return type(key) == 'table' and key[1] or type(key) == 'function' and key() or key
end

local function precedes(a, b)
  if type(a) ~= type(b) then return RANKS[type(a)] < RANKS[type(b)] end
  return comparable(a) < comparable(b)
end

-- A cursor is a sorted copy of the keys that follow `after`, and a place in it.
local function open(t, after)
  local cursor = { at = 0 }
  for key in next, t do
    if after == nil or precedes(after, key) then cursor[#cursor + 1] = key end
  end
  table.sort(cursor, precedes)
  return cursor
end

local function advance(t, cursor)
  for at = cursor.at + 1, #cursor do
    if t[cursor[at]] ~= nil then
      cursor.at = at
      return cursor[at], t[cursor[at]]
    end
  end
end

-- Runs the service's command in plain Lua, with a model of pairs and next.
local function expected(seed)
  local model, cursors = setmetatable({}, { __index = _G }), {}
  function model.next(t, after)
    local cursor = cursors[t]
    if after == nil or not cursor or cursor[cursor.at] ~= after then cursor = open(t, after) end
    local key, value = advance(t, cursor)
    cursors[t] = after ~= nil and key ~= nil and cursor
    return key, value
  end
  function model.pairs(t)
    local cursor = open(t)
    return function(given, after)
      if given ~= t or after ~= cursor[cursor.at] then return model.next(given, after) end
      return advance(t, cursor)
    end, t
  end
  return setfenv(assert(loadstring(SOURCE)), model)().commands.walk(nil, seed)
end

-- A digest for each released runtime. Their rules are frozen, so a difference is a bug in the host.
local RECORDED = {
  'c3f7d99e577bc0c0', '650f1d9b92df6a99', 'fdd2bb3f4fdea117', '0567c11ef52cb652', '755e1efae02c81f3',
  'dd163426cc0b779b', 'ec1328d9cea64575', '5cb83a737408725e', '65df6e73bd4a876c',
}

describe('pairs and next', function()
  it('take the steps of a model', function()
    local m = machine.new { walks = SOURCE }
    for seed in seeds.each(seeds.range(150)) do assert.equal(expected(seed), m:call('walks.walk', seed), 'seed ' .. seed) end
  end)

  for runtime, recorded in ipairs(RECORDED) do
    it('give the recorded steps, errors, charges and counted memory under runtime ' .. runtime, function()
      local m, held, lines = machine.new { runtime = runtime, walks = SOURCE }, core.ffi.new 'uint64_t[1]', {}
      if runtime >= 4 then m:entry(ENTRY_RUNTIME, machine.pack(runtime) .. machine.pack(0) .. machine.pack(CALL_BYTES)) end
      m.m.vm.held_sum = held
      for seed = 100 * runtime, 100 * runtime + 49 do
        local cost, steps = m:cost('walks.walk', seed, runtime)
        lines[#lines + 1] = ('%s %d %d'):format(steps, cost, tonumber(held[0]))
      end
      m.m.vm.held_sum = nil
      assert.equal(runtime >= 4, held[0] > 0)
      local text = table.concat(lines, '\n')
      assert.equal(recorded, bit.tohex(C.hash64(text, #text)))
    end)
  end

  -- The sort takes nearly all of the budget, so the measurements fall into it. The sum is that of version 0.11.0.
  it('count the memory for sorting a few long keys under runtime 9', function()
    local m, held = machine.new { runtime = 9, long = [[return { name = 'long', version = 1, commands = { walk = function()
      local t = {}
      for i = 1, 8 do t[('k'):rep(20000) .. i] = true end
      for _ = 1, 500 do for _ in pairs(t) do end end
    end } }]] }, core.ffi.new 'uint64_t[1]'
    m:entry(ENTRY_RUNTIME, machine.pack(9) .. machine.pack(0) .. machine.pack(CALL_BYTES))
    m.m.vm.held_sum = held
    assert.is_nil(select(2, m:call 'long.walk'))
    m.m.vm.held_sum = nil
    assert.equal(20965919, tonumber(held[0]))
  end)
end)
