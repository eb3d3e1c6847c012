-- Comparisons and constructors stand behind their function's end from runtime 2 on (script/language/heavy.h): they give what they gave,
-- and are charged.
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local operands = { '1', '-0.5', '1e300', "'a'", "'b'", 'text', 'number', 'list.one', 'list.name', 'nothing', 'up', '#text', 'number + 1',
  'list', 'true', '(text or 1)', '(nothing and 1 or 2)', 'other()', 'text:upper()', 'object', 'list[number]' }
local signs = { '<', '>', '<=', '>=' }

local function comparison()
  local right = math.random(math.random(3) == 1 and #operands or 9)
  return operands[math.random(#operands)] .. ' ' .. signs[math.random(4)] .. ' ' .. operands[right]
end

-- A body with jumps of all kinds, and comparisons where they may stand; it gives a text of the ways that were taken.
local function body(depth)
  local kind, a, b = math.random(depth > 0 and 9 or 3), comparison(), comparison()
  local function inner() return body(depth - 1) end
  local form = ({ 'way = way .. tostring(A)', 'way = way .. tostring(A and B)', 'way = way .. tostring(not (A) or 7)',
    'if A then I else J end', 'if A or B then I end J', 'local i = 0 while i < 3 and (i < 1 or A) do i = i + 1 I end',
    'local i = 0 repeat i = i + 1 I until i >= 2 or B', 'for i = 1, 3 do if A then break end local function f() return i, way end I f() end',
    'local function f(number) if A then return number end I return B end way = way .. tostring(f(3))' })[kind]
  return (form:gsub('%u', { A = a, B = b, I = kind > 3 and inner() or nil, J = kind > 3 and kind < 6 and inner() or nil }))
end

local function module(list)
  local out = { [[
    local C = {}
    local function other() return 5 end
    local meta = { __lt = function() return true end, __le = function() return false end }
    local function try(f, ...) local ok, x = pcall(f, ...) return ok and { x } or x.message end]] }
  for i, text in ipairs(list) do
    out[#out + 1] = ([[C.c%d = function(ctx, up)
      local object = setmetatable({}, meta)
      return try(function(text, number, list, nothing) local way = ''
        %s
        return way end, 'abc', 2, { 'one', 'two', one = 1, name = 'two' }) end]]):format(i, text)
  end
  return table.concat(out, '\n') .. "\nreturn { name = 'm', version = 1, state = { rows = 'map' }, commands = C }"
end

describe('a comparison', function()
  it('gives what LuaJIT gives, with its errors, wherever it stands', function()
    math.randomseed(5)
    local list = {}
    for i = 1, seeds.most(600) do list[i] = body(math.random(0, 3)) end
    local source = module(list)
    local old, new = machine.new { runtime = 1, m = source }, machine.new { runtime = 2, m = source }
    local errors = 0
    for i, text in ipairs(list) do
      local wanted, got = old:call('m.c' .. i, 'up'), new:call('m.c' .. i, 'up')
      assert.same(wanted, got, text)
      errors = errors + (type(got) == 'string' and 1 or 0)
    end
    assert.is_true(errors > #list / 6 and errors < #list * 5 / 6, errors)
  end)

  it('of long texts costs what it takes, however a service came by them', function()
    local long = ('x'):rep(4000)
    local ways = {
      'long', 'kept', 'list[1]', 'nested.deep[1]', 'key', 'ctx.db.rows:get(1)', 'ctx.db.rows:get(2).a',
      'part .. part',
      "('x'):rep(4000)", "('%s%s'):format(part, part)", 'table.concat { part, part }', "part:gsub('x', 'xx')", "('x'):rep(8000):sub(1, 4000)",
      "('-' .. part .. part):match('x+')", "json.encode { part, part }", "json.decode('[\"' .. part .. part .. '\"]')[1]",
      "csv.encode { part, part }", "csv.decode(part .. part)[1]", "ctx.call('m.give')",
      'select(2, pcall(ctx.fail, "X", "x", ctx.db.rows:get(1))).data',
      "setmetatable({}, { __concat = function(a, b) return part .. part end }) .. 'x'" }
    local out = { [[local json, csv = require 'tidelock.json', require 'tidelock.csv'
      local C, kept, list = { give = function() return ('x'):rep(4000) end }, ('x'):rep(KEPT), { 'LITERAL' }
      function C.fill(ctx, long) ctx.db.rows:put(1, long) ctx.db.rows:put(2, { a = long }) end
      ]] }
    for i, way in ipairs(ways) do
      out[#out + 1] = ([[C.c%d = function(ctx, long, key)
        local part, nested = ('x'):rep(1400), { deep = { 'LITERAL' } }
        local a = %s
        for _ = 1, 1000 do if a < a then return end end
      end]]):format(i, way)
    end
    out[#out + 1] = "return { name = 'm', version = 1, state = { rows = 'map' }, commands = C }"
    for _, keeps in ipairs { 4000, 0 } do
      local m = machine.new { m = table.concat(out, '\n'):gsub('KEPT', keeps):gsub('LITERAL', long:sub(1, keeps)) .. '' }
      assert.is_nil(select(2, m:call('m.fill', long)))
      for i, way in ipairs(ways) do
        if keeps > 0 or not (way:find '^kept' or way:find '^list' or way:find '^nested') then
          local before = m:status().spent
          local _, err = m:call('m.c' .. i, way == 'long' and long or 1, way == 'key' and long or 1)
          assert.is_nil(err, way .. ': ' .. (err and err.message or ''))
          assert.is_true(tonumber(m:status().spent - before) > 1000 * 2800 / 300, way)
        end
      end
    end
  end)

  it('at the end of a long loop begins it again', function()
    local m = machine.new { m = ([[return { name = 'm', version = 1, commands = { c = function(ctx, a, b)
      local n, i = 0, 0
      repeat i = i + 1 %s %s until i >= b
      return { n, i } end } }]]):format(('n = n + 1 '):rep(25000), ('if a > i then n = n + 1 end '):rep(1300)) }
    assert.same({ 3 * 25000 + 1300, 3 }, (m:call('m.c', 2, 3)))
  end)

  it('of a message that got long by its place costs the same, whatever other modules keep', function()
    local text = [[return { name = 'm', version = 1, commands = { c = function()
      local text = ('x'):rep(1530)
      local _, err = pcall(function() error(text) end)
      for _ = 1, 1000 do if err.message < err.message then return end end end } }]]
    local keeps = "local kept = ('x'):rep(3000) return { name = 'o', version = 1, commands = { c = function() return #kept end } }"
    local spent = {}
    for i, m in ipairs { machine.new { m = text }, machine.new { m = text, o = keeps } } do
      spent[i] = m:cost 'm.c'
    end
    assert.equal(spent[1], spent[2])
  end)

  it('of short texts costs the same beside long ones', function()
    local m = machine.new { m = [[return { name = 'm', version = 1, commands = { c = function(ctx, a, b, long)
      for _ = 1, 1000 do if a > b then return end end end } }]] }
    local spent = {}
    for i, long in ipairs { 'x', ('x'):rep(4000) } do
      spent[i] = m:cost('m.c', ('a'):rep(1000), ('a'):rep(1000) .. 'b', long)
    end
    assert.is_true(spent[2] - spent[1] >= 0 and spent[2] - spent[1] < 300, spent[2] - spent[1]) -- for the argument itself
  end)
end)

describe('pairs', function()
  it('costs what it takes to sort long keys', function()
    local m = machine.new { m = [[return { name = 'm', version = 1, commands = { c = function(ctx, size)
      local t, head = {}, ('x'):rep(size) for i = 1, 64 do t[head .. i] = i end
      for _ = 1, 100 do for _ in pairs(t) do break end end end } }]] }
    local spent = {}
    for i, size in ipairs { 10, 10000 } do
      spent[i] = m:cost('m.c', size)
    end
    assert.is_true(spent[2] - spent[1] > 100 * 6 * 64 * 10000 / 700)
  end)
end)

describe('a constructor', function()
  it('of many constants costs what it takes', function()
    local fields, numbers = {}, {}
    for i = 1, 3000 do fields[i], numbers[i] = ('f%d = %d'):format(i, i), tostring(i) end
    local m = machine.new { m = ([[return { name = 'm', version = 1, commands = {
      pairs = function() for _ = 1, 100 do local t = { %s } if t.f3000 ~= 3000 then return 'wrong' end end end,
      list = function() for _ = 1, 100 do local t = { %s } if #t ~= 3000 then return 'wrong' end end end,
      broken = function(_, n) for _ = 1, 100 do pcall(function() return { error('x'), n } end) end end,
      long = function(_, n) for _ = 1, 100 do pcall(function() return { error('x'), %s } end) end end } }]])
      :format(table.concat(fields, ', '), table.concat(numbers, ', '), ('n, '):rep(2000)) }
    local function spent(name)
      local before = m:status().spent
      assert.is_nil((m:call('m.' .. name, 1)))
      return tonumber(m:status().spent - before)
    end
    assert.is_true(spent 'pairs' > 100 * 3000 * 24 / 700)
    assert.is_true(spent 'list' > 100 * 3000 * 8 / 700)
    assert.is_true(spent 'long' - spent 'broken' > 100 * 2000 * 8 / 700) -- its room is taken before anything fails
  end)
end)

describe('all arguments of a call', function()
  it('cost what it takes to hand them on, and all arrive', function()
    local m = machine.new { m = [[
      local function count(...) return select('#', ...), (select(-1, ...)) end
      local function give(...)
        local last, n, late
        for _ = 1, 100 do last = { 'first', ... } n, late = count('first', ...) end
        return #last, last[#last], n, late, math.max(...)
      end
      local function pass(n, ...) if n == 0 then return give(...) end return pass(n - 1, n, n, n, n, n, n, n, n, n, n, ...) end
      return { name = 'm', version = 1, commands = { c = function(ctx, n) return { pass(n, 7.5) } end } }]] }
    local costs = {}
    for i, n in ipairs { 0, 1, 7, 90 } do
      local got
      costs[i], got = m:cost('m.c', n)
      assert.same({ 10 * n + 2, 7.5, 10 * n + 2, 7.5, math.max(n, 7.5) }, got)
    end
    assert.is_true(costs[4] - costs[1] > 200 * 900 * 8 / 700 + 90 * 12)
  end)

  -- The hook looks at tables between any two instructions, and needs room on the stack.
  it('arrive while tables are looked at', function()
    local m = machine.new { m = [[
      local function count(...)
        local n = 0
        for i = 1, select('#', ...) do if select(i, ...) == i then n = n + 1 end end
        return n
      end
      local function give(t, ...)
        local function f() return t end
        return ...
      end
      return { name = 'm', version = 1, commands = { c = function(ctx, ...)
        local t, large, seen = setmetatable({}, {}), {}, {}
        for i = 1, 1000 do large[i] = i end
        for _ = 1, 3000 do
          seen[tostring(count(...))] = true
          seen[tostring(count(give(t, ...)))] = true
          seen[tostring(#{ ... })] = true
        end
        return seen end } }]] }
    assert.same({ ['20'] = true }, (m:call('m.c', 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20)))
  end)

  it('cost what a function does with each', function()
    local m = machine.new { m = [[
      local list = {} for i = 1, 200 do list[i] = i end
      local C = { nothing = function() for _ = 1, 100 do type(unpack(list)) end end }
      function C.max() for _ = 1, 100 do math.max(unpack(list)) end end
      function C.bits() for _ = 1, 100 do bit.bxor(unpack(list)) end end
      function C.chars() for _ = 1, 100 do string.char(unpack(list)) end end
      return { name = 'm', version = 1, commands = C }]] }
    local base = m:cost('m.nothing')
    for _, name in ipairs { 'max', 'bits', 'chars' } do assert.is_true(m:cost('m.' .. name) - base >= 100 * 40, name) end
  end)
end)

describe('a long text', function()
  it('costs what it takes to read it as a number', function()
    local m = machine.new { m = [[return { name = 'm', version = 1, commands = { c = function(ctx, size)
      local s = ('0'):rep(size) for _ = 1, 100 do if tonumber(s) ~= 0 or math.ceil(s) ~= 0 then return 'no' end end end } }]] }
    local costs = {}
    for i, size in ipairs { 1, 10000 } do
      local before = m:status().spent
      assert.is_nil((m:call('m.c', size)))
      costs[i] = tonumber(m:status().spent - before)
    end
    assert.is_true(costs[2] - costs[1] > 2 * 100 * 10000 / 100)
  end)
end)

describe('a table', function()
  it('that keeps so many keys costs no more where they are a power of two', function()
    for _, keys in ipairs { 64, 1000, 1024, 16384 } do
      local m = machine.new { m = [[return { name = 'm', version = 1, commands = { c = function(ctx, keys)
        local t, n = {}, 0
        for k = 1, keys do t['k' .. k] = k end
        for k = 1, 3 * keys + 10000 do t['k' .. k] = nil t['k' .. k + keys] = k end
        for _ in pairs(t) do n = n + 1 end
        return n end } }]] }
      local before = m:status()
      assert.equal(keys, m:call('m.c', keys))
      local after = m:status()
      local bytes = tonumber(after.lua_bytes_given - before.lua_bytes_given) / tonumber(after.spent - before.spent)
      assert.is_true(bytes < 100, ('%d keys: %.0f bytes a unit'):format(keys, bytes))
    end
  end)
end)
