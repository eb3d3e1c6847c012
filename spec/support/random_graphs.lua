-- spec/support/random_graphs.lua: random programs that edit any Lua data in rows, a service that runs them, and a model in plain Lua.
local graphs = {}

-- Both sides use this source. A program brings the seed of its own generator, so they make the same choices while their data is equal.
local INTERPRETER = [=[
local Vec = {} Vec.__index = Vec
local Set = { __tostring = function() return 'set' end }
local ITEMS = { sword = { tags = { 'sharp' } }, { name = 'first' } }
local function red() end
local NAMES = { [Vec] = 'Vec', [Set] = 'Set', [ITEMS.sword] = 'sword', [ITEMS.sword.tags] = 'tags', [ITEMS[1]] = 'first', [red] = 'red' }
local KEYS = { 'a', 'b', 'a', 'b', 1, 1, 2, 3, 0, -1, 1.5, 1000, 1 / 0, true, false, '%ref', '%const', '%list', '%', '1', ITEMS.sword, red }
local LEAVES = { 1, 2, 0.5, false, true, 'text', 'Vec', '\1v', 1 / 0, -1 / 0, 0 / 0, ITEMS.sword, ITEMS.sword.tags, ITEMS[1], Vec, red }
local RESERVED = { id = true, count = true, __index = true }

local function is_data(value) return type(value) == 'table' and not NAMES[value] end
local function label(value) return NAMES[value] or type(value) == 'string' and '"' .. value or value ~= value and 'nan' or tostring(value) end

-- A table gets a new `id` when it becomes a key, so that keys have an order in plain Lua, too. Only a row can lose its `id`,
-- when put replaces its contents while a held table has it as a key.
local function keys_of(t)
  local labels, keys = {}, {}
  for key in pairs(t) do
    labels[#labels + 1] = is_data(key) and '#' .. (rawget(key, 'id') or '') or label(key)
    keys[labels[#labels]] = key
  end
  table.sort(labels)
  for i = 1, #labels do labels[i] = keys[labels[i]] end
  return labels
end

-- Returns a text that is equal for two lists of values exactly if they are isomorphic, and the tables that they reach.
local function walk(...)
  local tables, numbers, out = {}, {}, {}
  local function visit(value)
    if is_data(value) and not numbers[value] then tables[#tables + 1], numbers[value] = value, #tables + 1 end
    out[#out + 1] = is_data(value) and '@' .. numbers[value] or label(value)
  end
  for i = 1, select('#', ...) do visit((select(i, ...))) end
  for _, t in ipairs(tables) do
    out[#out + 1] = '|'
    visit(getmetatable(t))
    for _, key in ipairs(keys_of(t)) do visit(key) visit(rawget(t, key)) end
  end
  return table.concat(out, ' '), tables
end

local function dump(s) return (walk(s.x, s.y, s.free[1], s.free[2], s.typed[1], s.typed[2])) end

local function run(s, db, host, program, seed)
  local function random(n) seed = seed * 16807 % 2147483647 return seed % n + 1 end
  local function any(list) return list[random(#list)] end
  local function inside(root) return any((select(2, walk(root)))) end
  local function new()
    local kind, t = random(8), {}
    if kind == 1 then for i = 1, random(40) do t = { [i % 3 == 0 and 0 or 'a'] = t } end
    elseif kind == 2 then t = { '\1v', {}, { ['%const'] = 'Vec' } }
    elseif kind == 3 then t = { t, t }
    elseif kind == 4 then t.a = { b = t }
    elseif kind == 5 then t = setmetatable({ a = {} }, any { Vec, Set })
    elseif kind == 6 then t = { { 1 }, { a = 2 } }
    end
    return t
  end
  local function value() if random(2) == 1 then return any(LEAVES) end return new() end
  local function edit(root)
    local kind, t, other, key = random(12), inside(root), inside(root), any(KEYS)
    if kind <= 3 then rawset(t, key, value())
    elseif kind <= 6 then rawset(t, key, other)
    elseif kind == 7 then rawset(t, rawset(random(2) == 1 and other or new(), 'id', seed), value())
    elseif kind == 8 then setmetatable(t, ({ Vec, Set, { __index = Vec }, { __index = other } })[random(5)])
    elseif kind == 9 then rawset(t, key, host.copy(new()))
    elseif next(t) ~= nil then
      key = any(keys_of(t))
      if not RESERVED[key] then rawset(t, key, nil) end
    end
    return root
  end
  local function place()
    local map, i = any { 'vars', 'free', 'typed' }, random(2)
    return map, map == 'vars' and s or s[map], map == 'vars' and ({ 'x', 'y' })[i] or i
  end
  -- The schema takes no list as a row.
  local function fit(map, row) return map == 'typed' and { a = row, b = true } or row end

  local log, held = {}, {}
  -- put may leave an unchanged table in the row, where plain Lua has a new one. Either way, it keeps its contents.
  local function release(rows, key)
    for slot = 1, 3 do
      for _, field in ipairs(keys_of(held[slot] or {})) do
        log[#log + 1] = is_data(rawget(held[slot], field)) and 'table' or label(rawget(held[slot], field))
      end
      if held[slot] and held[slot] ~= rows[key] then held[slot] = nil end
    end
  end
  local function step(op)
    local slot, map, rows, key = random(3), place()
    if type(op) == 'table' then
      local before = { held[1], held[2], held[3] }
      if not host.pcall(function() for _, inner in ipairs(op) do step(inner) end end) then held = before end
    elseif op == 'fail' then host.fail 'NO'
    elseif op == 'assign' then rows[key] = fit(map, random(4) > 1 and new() or value()) host.stored(map, key)
    elseif op == 'remove' then rows[key] = nil
    elseif op == 'edit' and is_data(rows[key]) then for _ = 1, random(4) do edit(rows[key]) end
    elseif op == 'hold' and is_data(rows[key]) then held[slot] = inside(rows[key])
    elseif op == 'edit_held' and held[slot] then edit(held[slot])
    elseif op == 'show' then log[#log + 1] = walk(rows[key], held[1], held[2], held[3])
    elseif op == 'get' then log[#log + 1] = walk((db[map]:get(key))) .. ' ' .. db.typed:count('count', random(2) - 1)
    elseif op == 'put' then db[map]:put(key, fit(map, edit(new()))) host.stored(map, key) release(rows, key)
    elseif op == 'del' then db[map]:del(key)
    elseif op == 'copy' or op == 'move' then
      local _, from, from_key = place()
      local row = from[from_key]
      if op == 'move' then from[from_key] = nil elseif is_data(row) then row = host.copy(row) end
      rows[key] = fit(map, row)
      host.stored(map, key)
    elseif op:find '^db_' and is_data(db[map]:get(key)) then
      local row = db[map]:get(key)
      local is_record = type(keys_of(row)[1]) == 'string'
      if op == 'db_edit' then db[map]:put(key, edit(row)) release(rows, key)
      elseif op == 'db_update' then db[map]:update(key, edit)
      elseif op == 'db_patch' and is_record then db[map]:patch(key, { a = value() })
      elseif op == 'db_add' and is_record and (rawget(row, 'count') or not getmetatable(row)) then db[map]:add(key, 1, 'count')
      end
    end
  end
  for _, op in ipairs(program) do step(op) end
  return table.concat(log, '\n') .. '\n' .. walk(held[1], held[2], held[3])
end
]=]

graphs.MAPS = { 'free', 'typed', 'vars' }

graphs.SERVICE = INTERPRETER .. [[
return { name = 't', version = 1, constants = { Vec = Vec, Set = Set, ITEMS = ITEMS, red = red }, vars = { 'x', 'y' },
  state = { free = 'map', typed = { row = 'count:int=0 [a:any] ...',
    index = { count = 'count', class = function(_, row) return NAMES[getmetatable(row) or 0] end } } },
  commands = {
    run = function(ctx, ...)
      return run(ctx.state, ctx.db, { pcall = pcall, fail = ctx.fail, copy = ctx.copy, stored = function() end }, ...)
    end,
    touch = function(ctx, map) -- for rows that `run` has not made
      local copy, row = ctx.db[map]:get(1), ctx.state[map][1]
      ctx.db[map]:put(1, copy)
      if is_data(row) then rawset(row, 'touched', true) end
      return type(row)
    end },
  queries = { dump = function(ctx) return dump(ctx.state) end } }]]

local run, dump, walk, is_data = assert(loadstring(INTERPRETER .. 'return run, dump, walk, is_data'))()

local function clear(t) for key in pairs(t) do t[key] = nil end return setmetatable(t, nil) end

-- Returns a deep copy, whose first table is `into` if that is given.
local function copy(root, into)
  local copies = {}
  for _, t in ipairs((select(2, walk(root)))) do copies[t] = t == root and into and clear(into) or {} end
  for t, twin in pairs(copies) do
    for key, value in pairs(t) do rawset(twin, copies[key] or key, copies[value] or value) end
    setmetatable(twin, copies[getmetatable(t)] or getmetatable(t))
  end
  return copies[root]
end

-- Returns a function that runs a program on plain tables. That returns the answer or 'NO', and what the query `dump` must answer.
function graphs.model()
  local s, db, host = { free = {}, typed = {} }, {}, { copy = copy, fail = function(code) error(code, 0) end }
  for _, name in ipairs(graphs.MAPS) do
    local rows = s[name] or s
    db[name] = {
      get = function(_, key) return is_data(rows[key]) and copy(rows[key]) or rows[key] end,
      put = function(_, key, row) rows[key] = is_data(rows[key]) and copy(row, rows[key]) or row end,
      del = function(_, key) rows[key] = nil end,
      update = function(_, key, change) change(rows[key]) end,
      patch = function(_, key, fields) rawset(rows[key], 'a', fields.a) end,
      add = function(_, key, n, field) rawset(rows[key], field, (rawget(rows[key], field) or 0) + n) end,
      count = function(_, field, n) return (rows[1] and rows[1][field] == n and 1 or 0) + (rows[2] and rows[2][field] == n and 1 or 0) end,
    }
  end
  function host.stored(map, key) if map == 'typed' then s.typed[key].count = 0 end end
  function host.pcall(f)
    local saved = {}
    for _, t in ipairs((select(2, walk(s)))) do
      saved[t] = { fields = {}, metatable = getmetatable(t) }
      for key, value in pairs(t) do saved[t].fields[key] = value end
    end
    local ok, result = pcall(f)
    if ok then return true, result end
    assert(result == 'NO', result)
    for t, old in pairs(saved) do
      clear(t)
      for key, value in pairs(old.fields) do t[key] = value end
      setmetatable(t, old.metatable)
    end
    return false, result
  end
  return function(program, seed) return select(2, host.pcall(function() return run(s, db, host, program, seed) end)), dump(s) end
end

local OPERATIONS = {}
for word in ([[assign assign edit edit edit edit edit hold hold hold hold edit_held edit_held edit_held show show get put copy move db_edit
  db_edit db_update db_update db_patch db_add pcall pcall pcall remove del]]):gmatch '%S+' do OPERATIONS[#OPERATIONS + 1] = word end

-- Returns a list of operations, in which a list stands for a pcall. It draws from math.random.
function graphs.program(depth)
  local program = {}
  for i = 1, math.random(depth and 6 or 25) do
    local op = OPERATIONS[math.random(#OPERATIONS)]
    program[i] = op ~= 'pcall' and op or depth ~= 3 and graphs.program((depth or 0) + 1) or {}
  end
  if math.random(depth and 2 or 10) == 1 then program[#program + 1] = 'fail' end
  return program
end

return graphs
