-- A service's `print` shows the contents of tables at the log level debug, and nothing else depends on that level.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C, ffi = require 'spec.support.vm_internals', core.ffi
core.load('base/trace.h', 'script/language/traceback.h')

local CALL_BYTES = 512 * 1024 -- a low limit is checked often

local SERVICE = [[
local Point, ITEMS = {}, { sword = { damage = 3 } }
Point.__index = Point
local function fails() error 'a metamethod has run' end
local function list(n, value) local t = {} for i = 1, n do t[i] = value end return t end
local function nest(n) return n == 0 and 1 or { nest(n - 1) } end
local function cycle() local t, shared = {}, { 1 } t.self, t.a, t.b = t, shared, shared return t end
local function keyed() local t = {} for i = 1, 4 do t[{ i }] = i end return t end
local function deep(n) if n > 0 then deep(n - 1) else print { ITEMS.sword } end end
local cases = { %s }
return { name = 'm', version = 1, state = { seen = 'map' }, constants = { Point = Point, ITEMS = ITEMS },
  commands = { run = function(ctx, i)
    cases[i](ctx)
    local held = list(30000, 1) -- enough work for the memory to be measured
    for key, value in pairs(keyed()) do held[key[1] ] = value end
    ctx.db.seen:put(i, #held)
    return tostring(held) .. load 'return tostring {}'()
  end } }]]

-- The statement, what it prints at the level debug, and what it prints at the level info if that is not `table`.
local CASES = {
  { 'print("a", 1, nil, {}, { 1, "x" }, true)', 'a 1 nil {} { 1, "x" } true', 'a 1 nil table table true' },
  { 'print { 7, 8, z = true, a = false, [4] = 0.1, ["a b"] = 2 ^ 53, ["1x"] = print, [true] = 1 }',
    '{ 7, 8, [4] = 0.1, ["1x"] = function, a = false, ["a b"] = 9007199254740992, z = true, [true] = 1 }' },
  { 'print { 0 / 0, 1 / 0, -1 / 0, "\\"\\\\\\n\\0" }', [[{ 0/0, math.huge, -math.huge, "\"\\\n\x00" }]] },
  { 'print(setmetatable({ x = 1, item = ITEMS.sword }, Point))', 'Point { item = ITEMS.sword, x = 1 }' },
  { 'print(ITEMS.sword)', 'ITEMS.sword = { damage = 3 }' },
  { 'print(setmetatable({ 1 }, { __tostring = function() return "mine" end }))', 'mine', 'mine' },
  { 'print { setmetatable({ 1 }, { __tostring = fails, __index = fails, __pairs = fails, __len = fails }) }', '{ { 1 } }' },
  { 'print(cycle())', '{ a = { 1 }, b = { 1 }, self = <cycle> }' },
  { 'print(keyed())', '{ [{ 1 }] = 1, [{ 2 }] = 2, [{ 3 }] = 3, [{ 4 }] = 4 }' },
  { 'print(nest(9))', '{ { { { { { { ... 1 field } } } } } } }' },
  { 'print { ("x"):rep(201) }', '{ "' .. ('x'):rep(200) .. '"... }' },
  { 'print(list(1000, 1))', '{ ' .. ('1, '):rep(500) .. '... }' },
  { 'print(list(10001, 1))', '{ ... 10001 fields }' },
  { 'print { ctx, ctx.db, ctx.db.seen }', '{ ctx, table, userdata }' },
  { 'print { "x" .. ("é"):rep(100) }', '{ "x' .. ('é'):rep(99) .. '"... }' },
  -- An entry reads only so many slots, also for calls that fail and log nothing.
  { 'local t, bad = list(5000, 1), setmetatable({}, { __tostring = fails }) for _ = 1, 50 do pcall(print, t, bad) end print(t)', 'table' },
  { 'for n = 0, 60 do deep(n) end', '{ ITEMS.sword }' }, -- at any distance from the end of Lua's stack
}

-- Runs each case on a new machine. -> the outcomes, and the last line that each case has printed
local function run_all(level)
  local bodies, outcomes, lines = {}, {}, {}
  for i, case in ipairs(CASES) do bodies[i] = ('function(ctx) %s end'):format(case[1]) end
  local m = machine.new { m = SERVICE:format(table.concat(bodies, ',\n')) }
  assert(m:entry(C.ENTRY_RUNTIME, machine.pack(C.RUNTIME_NEWEST) .. machine.pack(0) .. machine.pack(CALL_BYTES)))
  local write = ffi.cast('void (*)(void *, enum log_level, const char *, const char *)', function(_, _, _, message)
    lines[#outcomes + 1] = ffi.string(message):match '^m: (.*)' or lines[#outcomes + 1]
  end)
  C.log_redirect { used = true, level = level, write = write }
  local kept = C.traceback_keep(false) -- it shows tables at every level, and an earlier file in this process may have turned it on
  local ok, why = pcall(function()
    for i in ipairs(CASES) do
      local held = ffi.new 'uint64_t[1]'
      m.m.vm.held_sum = held
      local cost, answer = m:cost('m.run', i)
      m.m.vm.held_sum = nil
      outcomes[i] = { answer = answer, cost = cost, digest = m:digest(), counted_memory = tonumber(held[0]) }
    end
  end)
  C.traceback_keep(kept)
  C.log_redirect { used = false }
  write:free()
  assert(ok, why)
  return outcomes, lines
end

describe('print', function()
  it('shows contents only at the level debug', function()
    local _, debug_lines = run_all(C.LOG_DEBUG)
    local _, info_lines = run_all(C.LOG_INFO)
    for i, case in ipairs(CASES) do
      assert.equal(case[2], debug_lines[i])
      assert.equal(case[3] or 'table', info_lines[i])
    end
  end)

  it('has the same answers, costs, digests and counted memory at both levels', function()
    local expected = run_all(C.LOG_INFO)
    assert.same(expected, (run_all(C.LOG_DEBUG)))
    for _, outcome in ipairs(expected) do assert.is_true(outcome.counted_memory > 0) end
  end)
end)
