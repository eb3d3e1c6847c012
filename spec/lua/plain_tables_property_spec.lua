-- Generated loops, copies and writes give the same results in a service as with plain Lua tables.
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local KEYS = 6

-- Both sides run this source. It returns a function that performs a list of operations, and lists all that they have seen.
local PROGRAM = [[
local function show(row) return row and ('%d %d %d %s'):format(row.n, row.a.x, row.b.x, tostring(row.a == row.b)) or 'none' end
local function new(op)
  local part = { x = op.number }
  return { n = op.number, a = part, b = op.flag and part or { x = op.number } }
end
local function run(ctx, ops, seen)
  local db, state = ctx.db.rows, ctx.state.rows
  for _, op in ipairs(ops) do
    local kind, key = op.kind, op.key
    if kind == 'put' then db:put(key, new(op), op.expiry)
    elseif kind == 'assign' then state[key] = new(op)
    elseif kind == 'del' then db:del(key)
    elseif kind == 'unset' then state[key] = nil
    elseif kind == 'update' then db:update(key, function() return new(op) end)
    elseif kind == 'copy' then seen[#seen + 1] = show(ctx.copy(new(op)))
    elseif kind == 'get' then seen[#seen + 1] = show(db:get(key))
    elseif kind == 'pcall' then
      seen[#seen + 1] = pcall(function()
        run(ctx, op.ops, seen)
        if op.flag then error 'undo' end
      end) and 'kept' or 'undone'
    elseif kind == 'loop' then
      local options, loop, turn = { reverse = op.flag }, nil, 0
      if op.over == 'pairs' then loop = db:pairs(ctx.all, options)
      elseif op.over == 'range' then loop = db:range(2, 6, options)
      else loop = db:by('n', ctx.all, options) end
      for at, row, expires in loop do
        turn = turn + 1
        seen[#seen + 1] = ('%d: %s, expires %s'):format(at, show(row), expires and expires - ctx.now or 'never')
        run(ctx, op.turns[turn], seen)
      end
    elseif state[key] == nil then seen[#seen + 1] = 'missing'
    elseif kind == 'change' then state[key].a.x, state[key].n = state[key].a.x + 1, op.number
    elseif kind == 'add' then db:add(key, 1, 'a.x')
    elseif kind == 'patch' then db:patch(key, new(op))
    elseif kind == 'rewrite' then db:put(key, db:get(key), 'keep_expiry') end
  end
  return seen
end
]]

local function copy(value, copies)
  if type(value) ~= 'table' then return value end
  copies = copies or {}
  if not copies[value] then
    copies[value] = {}
    for key, field in pairs(value) do copies[value][key] = copy(field, copies) end
  end
  return copies[value]
end

-- Returns a function that runs operations on plain tables.
local function new_model()
  local rows, expiries, db = {}, {}, {}
  function db.get(_, key) return copy(rows[key]) end
  function db.del(_, key) rows[key], expiries[key] = nil, nil end
  function db.update(_, key, change) rows[key] = copy(change()) end
  function db.patch(_, key, fields) rows[key] = copy(fields) end
  function db.add(_, key, n) rows[key].a.x = rows[key].a.x + n end
  function db.put(_, key, row, expiry)
    assert(expiry or not expiries[key])
    rows[key] = copy(row)
    if expiry ~= 'keep_expiry' then expiries[key] = type(expiry) == 'table' and expiry.ttl or nil end
  end
  local function loop(low, high, options, rank)
    local keys = {}
    for key = low, high - 1 do keys[#keys + 1] = rows[key] and key or nil end
    table.sort(keys, function(a, b) return rank(a) < rank(b) end)
    return function()
      while #keys > 0 do
        local key = table.remove(keys, options.reverse and #keys or 1)
        if rows[key] then return key, copy(rows[key]), expiries[key] end
      end
    end
  end
  function db.range(_, low, high, options) return loop(low, high, options, tonumber) end
  function db.pairs(_, _, options) return loop(1, KEYS + 1, options, tonumber) end
  function db.by(_, _, _, options) return loop(1, KEYS + 1, options, function(key) return rows[key].n * 10 + key end) end
  local state = setmetatable({}, {
    __index = function(_, key) return rows[key] end,
    __newindex = function(_, key, row) rows[key], expiries[key] = row, row and expiries[key] end,
  })
  local function undoing_pcall(f)
    local rows_before, expiries_before = copy(rows), copy(expiries)
    if pcall(f) then return true end
    rows, expiries = rows_before, expiries_before
    return false
  end
  local run = setfenv(assert(loadstring(PROGRAM .. 'return run')), setmetatable({ pcall = undoing_pcall }, { __index = _G }))()
  return function(ops) return run({ db = { rows = db }, state = { rows = state }, copy = copy, now = 0 }, ops, {}) end
end

local KINDS = { 'put', 'put', 'assign', 'del', 'unset', 'update', 'copy', 'get', 'change', 'change', 'add', 'patch', 'rewrite', 'pcall',
  'loop', 'loop' }
local function pick(list) return list[math.random(#list)] end

local function generate(count, depth)
  local ops = {}
  for i = 1, count do
    local op = { kind = depth == 0 and KINDS[math.random(#KINDS - 3)] or pick(KINDS), key = math.random(KEYS), number = math.random(9),
      flag = math.random(2) == 1 }
    if op.kind == 'put' then op.expiry = pick { false, 'keep_expiry', 'no_expiry', { ttl = op.number * 1000 } } or nil end
    if op.kind == 'pcall' then op.ops = generate(3, depth - 1) end
    if op.kind == 'loop' then
      op.over, op.turns = pick { 'pairs', 'range', 'by' }, {}
      for turn = 1, KEYS do op.turns[turn] = generate(math.random(0, 2), depth - 1) end
    end
    ops[i] = op
  end
  return ops
end

it('loops, copies and writes of new code behave like plain Lua tables', function()
  for seed in seeds.each(seeds.range(60)) do
    math.randomseed(seed)
    local model = new_model()
    local m = machine.new { t = PROGRAM .. [[return { name = 't', version = 1, state = { rows = { row = 'n:int ...', index = { n = 'n' } } },
      commands = { run = function(ctx, ops) return run(ctx, ops, {}) end } }]] }
    for call = 1, 12 do
      local ops = {}
      for i = 1, 3 do ops[i] = { kind = 'pcall', ops = generate(3, 2) } end -- a put may be refused
      local seen, err = m:call('t.run', ops)
      assert.same(model(ops), seen or err, ('seed %d, call %d'):format(seed, call))
    end
  end
end)
