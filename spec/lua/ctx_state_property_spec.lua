-- Random programs run on ctx.state and on plain tables, with refusals, pcall and ctx.db. A second replica restarts from snapshots, and varies
-- its collector and the layout of its tables.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'
local C = core.load 'tools/test/instrument.h'

-- Runs a list of operations. Both sides use this source; `s`, `db`, `try` and `fail` differ.
local INTERPRETER = [[
local function show(value)
  if type(value) ~= 'table' then return tostring(value) end
  local parts = {}
  for key, inner in pairs(value) do parts[#parts + 1] = key .. '=' .. show(inner) end
  table.sort(parts)
  return '{' .. table.concat(parts, ',') .. '}'
end

local function show_map(map)
  local parts = {}
  for key, row in pairs(map) do parts[#parts + 1] = key .. '=' .. show(row) end
  table.sort(parts)
  return table.concat(parts, ' ')
end

local function new(n) return { n = n, list = { n }, sub = n % 2 == 0 and { n = n, list = {} } or nil } end

local function run(s, db, try, fail, program, all)
  local log, held, replaced = {}, {}, 0
  local function step(op, map, key, other, n, inner)
    local slot = n % 3
    local t = held[slot]
    if op == 'hold' then held[slot] = s[map][key]
    elseif op == 'hold_variable' then held[slot] = s.record
    elseif op == 'descend' then held[other % 3] = t and t.sub
    elseif op == 'bump' and t then t.n = t.n + n
    elseif op == 'push' and t then table.insert(t.list, n)
    elseif op == 'pop' and t then table.remove(t.list, 1)
    elseif op == 'grow' and t then for i = 1, n do t['x' .. i] = i end for i = 1 + other % 2, n do t['x' .. i] = nil end
    elseif op == 'nest' and t then t.sub = other > 1 and new(n) or nil
    elseif op == 'count' then s.count = s.count + n
    elseif op == 'bump_all' then for _, row in pairs(s[map]) do row.n = row.n + 1 end
    elseif op == 'show' then log[#log + 1] = show(t) .. show(s[map][key])
    elseif op == 'get' then log[#log + 1] = show(db[map]:get(key)) .. db[map]:len() .. ' ' .. db[map]:sum { keys = all, field = 'n' }
    elseif op == 'add' and db[map]:has(key) then db[map]:add(key, n, 'n')
    elseif op == 'fail' then fail 'NO'
    elseif op == 'pcall' then
      local before = replaced
      local ok = try(function() for _, each in ipairs(inner) do step(unpack(each)) end end)
      log[#log + 1] = tostring(ok)
      -- A table of a row that was replaced inside the pcall belongs to no row afterwards, or to the restored one.
      if not ok and replaced > before then held = {} end
    elseif op == 'assign' then s[map][key], replaced = new(n), replaced + 1
    elseif op == 'assign_variable' then s.record, replaced = new(n), replaced + 1
    elseif op == 'remove' then s[map][key], replaced = nil, replaced + 1
    elseif op == 'swap' then s[map][key], s[map][other], replaced = s[map][other], s[map][key], replaced + 1
    elseif op == 'move' then local row = s.a[key] s.a[key] = nil s.b[other], replaced = row, replaced + 1
    elseif op == 'put' then db[map]:put(key, new(n)) replaced = replaced + 1
    elseif op == 'del' then db[map]:del(key) replaced = replaced + 1
    end
  end
  for _, each in ipairs(program) do step(unpack(each)) end
  return table.concat(log, '; ')
end

local function dump(s) return show_map(s.a) .. ' | ' .. show_map(s.b) .. ' | ' .. s.count .. show(s.record) end
]]

local SERVICE = INTERPRETER .. [[
return { name = 't', version = 1, vars = { count = 0, record = new(0) },
  state = { a = 'map', b = { row = '[n:any] ...', index = { n = 'n' } } },
  commands = { run = function(ctx, program) return run(ctx.state, ctx.db, pcall, ctx.fail, program, ctx.all) end },
  queries = { dump = function(ctx) return dump(ctx.state) end } }]]

local run, dump, new, show = assert(loadstring(INTERPRETER .. 'return run, dump, new, show'))()

-- After `put`, a table inside the row keeps its place only if its contents are unchanged (src/script/host/row_merge.h).
local function keep_unchanged(old, written)
  for key, inner in pairs(old) do
    if type(inner) == 'table' and type(written[key]) == 'table' then
      keep_unchanged(inner, written[key])
      if show(inner) == show(written[key]) then written[key] = inner end
    end
  end
end

local function make_model()
  local s, db = { a = {}, b = {}, count = 0, record = new(0) }, {}
  local function merge(into, from)
    keep_unchanged(into, from)
    for key in pairs(into) do into[key] = nil end
    for key, value in pairs(from) do into[key] = value end
    return into
  end
  for _, name in ipairs { 'a', 'b' } do
    local rows = s[name]
    local function total(f) local sum = 0 for _, row in pairs(rows) do sum = sum + f(row) end return sum end
    db[name] = {
      get = function(_, key) return rows[key] end,
      has = function(_, key) return rows[key] ~= nil end,
      put = function(_, key, row) rows[key] = rows[key] and merge(rows[key], row) or row end,
      del = function(_, key) rows[key] = nil end,
      add = function(_, key, n) rows[key].n = rows[key].n + n end,
      len = function() return total(function() return 1 end) end,
      sum = function() return total(function(row) return row.n end) end,
    }
  end
  local function save(t, saved)
    saved[t] = {}
    for key, value in pairs(t) do
      saved[t][key] = value
      if type(value) == 'table' then save(value, saved) end
    end
    return saved
  end
  local function try(f)
    local saved = save(s, {})
    local ok, result = pcall(f)
    if ok then return true, result end
    assert.equal('NO', result)
    for t, fields in pairs(saved) do
      for key in pairs(t) do t[key] = nil end
      for key, value in pairs(fields) do t[key] = value end
    end
    return false
  end
  return s, function(program) return select(2, try(function() return run(s, db, try, function(code) error(code, 0) end, program) end)) end
end

local OPERATIONS = {}
for word in ([[hold hold hold hold hold_variable descend descend bump bump bump push push pop grow nest count bump_all show show show get add
  pcall pcall pcall assign assign assign_variable remove swap move put del]]):gmatch '%S+' do OPERATIONS[#OPERATIONS + 1] = word end

local function make_program(depth)
  local program = {}
  for i = 1, math.random(depth == 0 and 30 or 6) do
    local op = OPERATIONS[math.random(#OPERATIONS)]
    program[i] = { op, math.random(2) == 1 and 'a' or 'b', math.random(3), math.random(3), math.random(90),
      op == 'pcall' and depth < 3 and make_program(depth + 1) or {} }
  end
  if math.random(depth == 0 and 10 or 2) == 1 then program[#program + 1] = { 'fail', 'a', 1, 1, 1, {} } end
  return program
end

local function restarted(m)
  local built
  snapshot.with_disk(function(disk)
    assert.equal('OK', snapshot.take(m, disk, 'a'))
    built = assert(snapshot.build(disk, 'a'))
  end)
  return built
end

describe('random programs on ctx.state', function()
  it('give the answers and rows of plain tables, and the same charges on each replica', function()
    local instruments = { C.INSTRUMENT_GC_ALWAYS + C.INSTRUMENT_TABLES_HASHED, C.INSTRUMENT_TABLES_OVERSIZED, C.INSTRUMENT_HEAP_SCARCE }
    local first, last = seeds.range(60)
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local m, other = machine.new { t = SERVICE }, machine.new { t = SERVICE, instruments = instruments[seed % 3 + 1] }
      local s, apply = make_model()
      for i = 1, 40 do
        local program, where = make_program(0), ('seed %d, program %d'):format(seed, i)
        local expected, spent = apply(program), {}
        for k, replica in ipairs { m, other } do
          local before = replica:status().spent
          local got, err = replica:call('t.run', program)
          spent[k] = tonumber(replica:status().spent - before)
          assert.equal(expected or 'NO', got or err.code == 'NO' and 'NO' or err.message, where)
          assert.equal(dump(s), replica:query 't.dump', where)
        end
        assert.equal(spent[1], spent[2], where)
        assert.equal(m:digest(), other:digest(), where)
        if i > 25 and math.random(5) == 1 then other = restarted(other) end
      end
    end
  end)
end)
