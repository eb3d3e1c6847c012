-- map:sum reads numbers from the stored bytes of rows (value_number_in). It gives the answers and charges of the general path, which
-- decodes each row. A machine takes that path while a spec adds up its measurements of memory (held_has_room).
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local pack, NEWEST = machine.pack, require('spec.support.vm_internals').RUNTIME_NEWEST

local SERVICE = [[
local function sum(ctx, options)
  if options.keys == nil then options.keys = ctx.all end
  if options.where then options.where = function(key) return key ~= 2 end end
  return ctx.db.rows:sum(options)
end
return { name = 't', version = %d, state = { rows = %s }, %s queries = { sum = sum }, commands = {
  hold = function(ctx, bytes)
    local texts = {}
    for i = 1, bytes / 10000 do texts[i] = ('x'):rep(10000) .. i end
    for _ = 1, 30 do sum(ctx, { field = 'a' }) end
    return #texts
  end,
  run = function(ctx, rows, options, repeats)
    for _, row in ipairs(rows) do
      if row.link then row.value.link = row.value end
      if row.open then ctx.state.rows[row.key] = row.value else pcall(ctx.db.rows.put, ctx.db.rows, row.key, row.value, row.expiry) end
    end
    local result = options and sum(ctx, options)
    for _ = 2, repeats or 1 do sum(ctx, options) end
    return result
  end } }]]
local MAPS = { "'map'", "'map'", "{ row = 'a:number [b] ...' }", "{ row = 'a:number b:int=7 ...' }",
  "{ row = '[a:any] ...', index = { a = 'a' } }" }
local NEXT = { { "'map'", 'upgrade_row = function(_, _, row) return { a = 5, b = row } end,' }, { "{ row = 'c:int=3 ...' }", '' } }
local FIELDS = { 'a', 'a', 'a', 'a', 'b', 'b', 'c', 'b.a', 'b.a', 'b.b.a', 'a.b', 'ab', 'b.', '.', 'b.1', false }
local NUMBERS = { 0, -0.0, 1, -1, 127, 128, -33, 65536, -70000, 2 ^ 32, 0.1, -2.5, 1e-300 }
local OTHERS = { true, false, '', '12', '\255', ('x'):rep(1535), ('x'):rep(1536), ('x'):rep(4000), {}, { map = true }, 2 ^ 53, 1e308 }

---@param random fun(low: integer, high?: integer): integer
---@param odds integer one value of so many is no plain number or record
local function random_value(random, odds, depth)
  local function pick(list) return list[random(#list)] end
  local function number() return random(odds) == 1 and pick(OTHERS) or pick(NUMBERS) end
  if depth > 2 or random(odds) == 1 then return number() end
  if random(odds) == 1 then return { number(), random_value(random, odds, depth + 1) } end
  local record = { a = number(), b = random(2) == 1 and random_value(random, odds, depth + 1) or nil }
  for _ = 1, random(0, 3) do record[pick { 'ab', 'b.a', '', 'z', 'z', ('n'):rep(1536) }] = pick(pick { NUMBERS, OTHERS }) end
  if random(10) == 1 then for i = 1, 20 do record['f' .. i] = { i } end end
  return record
end

-- Returns a machine as on a node, and one that takes the general path.
local function new_pair(runtime, map)
  local pair = {}
  for i = 1, 2 do pair[i] = machine.new { runtime = runtime, t = SERVICE:format(1, map, '') } end
  pair[2].held = core.ffi.new 'uint64_t[1]'
  pair[2].m.vm.held_sum = pair[2].held
  return pair
end

-- Calls a method of both machines, and requires the same outcome. Returns the error, if any.
local function same(pair, label, method, ...)
  local seen = {}
  for i, m in ipairs(pair) do
    m.now = m.now + 10
    local value, err = m[method](m, ...)
    seen[i] = { value = pack(value), err = err, digest = m:digest(), spent = tonumber(m:status().spent),
      longest_text = tonumber(m.m.vm.longest_text) } -- it decides what later comparisons cost
  end
  assert.same(seen[2], seen[1], label)
  return seen[1].err
end

describe('map:sum', function()
  it('makes no Lua values of flat or nested rows', function()
    local rows, made = {}, {}
    for i = 1, 200 do rows[i] = { key = { 'k', i }, value = { b = { a = i }, list = { 1 }, text = ('x'):rep(500) .. i } } end
    for i, m in ipairs(new_pair(NEWEST, "'map'")) do
      m:cost('t.run', rows)
      local before = m:status().lua_bytes_given
      assert.equal(20100, m:query('t.sum', { field = 'b.a' }))
      made[i] = tonumber(m:status().lua_bytes_given - before)
    end
    assert.is_true(made[1] < 5000 and made[2] > 50000, made[1] .. ' and ' .. made[2])
  end)

  it('counts a row towards call_bytes', function()
    local pair, list, limit = new_pair(NEWEST, "'map'"), {}, 2 ^ 20
    for i = 1, 3900 do list[i] = {} end
    assert.is_nil(same(pair, nil, 'call', 't.run', { { key = 1, value = { a = 1, list = list } } }))
    for _, m in ipairs(pair) do assert(m:entry(14, pack(NEWEST) .. pack(0) .. pack(limit))) end
    assert.is_nil(same(pair, nil, 'call', 't.hold', limit - 400000))
    assert.matches('call_bytes', same(pair, nil, 'call', 't.hold', limit - 200000).message)
  end)

  it('gives the answers and charges of decoded rows, under every runtime', function()
    local outcomes = {}
    for seed in seeds.each(seeds.shifted(1, seeds.most(60))) do
      local random = core.random(seed)
      local function pick(list) return list[random(#list)] end
      local runtime, odds, are_numbers = pick { random(2, NEWEST), NEWEST }, pick { 4, 30, 1000 }, random(6) == 1
      local map = are_numbers and "'map'" or pick(MAPS)
      if runtime < 5 and map:find '=7' then map = "'map'" end
      local pair = new_pair(runtime, map)
      same(pair, nil, 'limit', 'budget', random(100000, 101000))
      for step = 1, 12 do
        local label, rows = ('seed %d, step %d'):format(seed, step), {}
        for i = 1, step == 1 and 20 or random(0, 2) do
          local value, open = random_value(random, odds, are_numbers and 3 or 0), runtime >= 5 and step > 1 and random(4) == 1
          rows[i] = { key = pick { random(30), random(30), 'k' .. i, { 3, i } }, value = value, expiry = random(10) == 1 and random(50) or nil,
            open = open, link = open and type(value) == 'table' and random(2) == 1 }
        end
        local options = { map = true, field = not are_numbers and pick(FIELDS) or nil, reverse = random(4) == 1, where = random(10) == 1 or nil,
          limit = random(5) == 1 and random(0, 9) or nil, by = map:find 'index' and random(2) == 1 and 'a' or nil,
          keys = random(4) == 1 and { from = random(-3, 9), to = random(10, 200) } or nil }
        if step == 8 and runtime >= 5 and random(3) == 1 then
          same(pair, label, 'entry', 8, pack { kind = 'machine', mount = 't', expect = pair[1]:code_hash 't' }
            .. machine.bundle('t', SERVICE:format(2, unpack(pick(NEXT))), runtime))
        end
        local err = same(pair, label, 'call', 't.run', rows, step > 1 and options, random(12) == 1 and 5000 or 1)
        outcomes[err and (err.message:match 'no number' or err.message:match 'beyond 2^53' or err.code) or 'sum'] = true
        same(pair, label, 'query', 't.sum', options)
      end
    end
    for _, outcome in ipairs { 'sum', 'no number', 'beyond 2^53', 'BUDGET' } do assert.is_true(outcomes[outcome], outcome) end
  end)
end)
