-- From runtime 3 on, whatever a call writes into its module is undone when the call ends (src/script/module/pristine.h).
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local function service(top, body)
  return ("%s\nreturn { name = 'm', version = 1, state = { rows = 'map' },\n"
    .. 'commands = { run = function(ctx, fails) local got = (function() %s end)() if fails then error("no") end return got end },\n'
    .. 'queries = { look = function(ctx) %s end } }'):format(top, body, body)
end

local function fail_a_deploy(m)
  assert.is_false((m:entry(8, machine.pack { kind = 'machine', mount = 'bad', expect = '' }
    .. machine.pack { 1, 'machine', 'bad', 'module', { { 'module', 'error "no"' } } })))
end

describe('a deploy that fails under runtime 2', function()
  it('does not leave its require to the calls that follow', function()
    local m = machine.new { runtime = 2, m = service('', 'return type(require "tidelock.json")') }
    local before = { m:call 'm.run' }
    fail_a_deploy(m)
    assert.same(before, { m:call 'm.run' })
  end)
end)

describe('a write to a module', function()
  it('is restored after random writes to tables of any size and shape', function()
    local m = machine.new { m = service([[
      local tables = {}
      for size = 0, 40, 4 do
        local t = {}
        for i = 1, size do t[i], t['k' .. i] = i, -i end
        tables[#tables + 1] = t
      end]], [[
      local found = {}
      for _, t in ipairs(tables) do
        for key, value in pairs(t) do found[#found + 1] = key .. '=' .. value end
        for _ = 1, math.random(4) ^ 4 - 1 do
          local key = math.random(2) == 1 and math.random(60) or 'k' .. math.random(300)
          t[key] = math.random(3) > 1 and math.random(3) or nil
        end
      end
      return table.concat(found, ' ')]]) }
    local first = assert(m:call 'm.run')
    for _ = 1, 100 do assert.equal(first, m:call 'm.run') end
  end)

  -- The top of a file; a body that writes, and returns what it has left; that result in a fresh module.
  for _, case in ipairs {
    { 'local n = 0', 'n = n + 1 return n', 1 },
    { 'local s = "a"', 's = s .. "b" return s', 'ab' },
    { 'local function counter() local n = 0 return function() n = n + 1 return n end end local count = counter()', 'return count()', 1 },
    { 'local t = { n = 1 }', 't.n = t.n * 2 return t.n', 2 },
    { 'local t = { a = { b = { 1 } } }', 'local b = t.a.b b[#b + 1] = 1 return #b', 2 },
    { 'local t = { { n = 0 } }', 'local i = 1 local row = t[i] row.n = row.n + 1 return row.n', 1 },
    { 'local t = {}', 'for i = 1, 300 do t[#t + 1] = i t["k" .. #t] = i end return #t', 300 },
    { 'local t = { 1, 2, 3 }', 'return table.remove(t)', 3 },
    { 'local t = { 3, 1, 2 }', 'local first = t[1] table.sort(t) return first', 3 },
    { 'local t = { x = "kept" .. 1 }', 'local x = t.x t.x = nil for i = 1, 2000 do local _ = { i } end return x', 'kept1' },
    { 'local t = {}', 'local had = t.x setmetatable(t, { __index = { x = 1 } }) return had == nil', true },
    { 'local t = setmetatable({}, { __index = { x = 1 } })', 'local x = t.x setmetatable(t, nil) return x', 1 },
    { 'local mt = {} local t = setmetatable({}, mt)', 'local x = t.x mt.__index = { x = 1 } return (x or 0) + t.x', 1 },
    { 'local t = setmetatable({}, { __index = function(self) rawset(self, "x", 2) return 1 end })', 'return t.x', 1 },
    { 'local t = { [{ n = 0 }] = true }', 'local key = next(t) key.n = key.n + 1 return key.n', 1 },
    { 'local t, p = { n = 0 }, nil local function bump() p.n = p.n + 1 end', 'p = t bump() return t.n', 1 },
    { 'local t = { n = 0 } local hook = setmetatable({}, { __index = function(_, f) return f() end })',
      'local p local function f() p.n = p.n + 1 return "n" end p = t p = p[hook[f]] return p', 1 },
    { '', 'count = (count or 0) + 1 return count', 1 },
    { 'count = 5', '_G.count = count + 1 return count', 6 },
    { 'seen = {}', 'seen[#seen + 1] = 1 return #seen', 1 },
    { 'setmetatable(_G, { __index = function(g, name) rawset(g, name, 2) return 1 end })', 'return missing', 1 },
    { '', 'local had = math.extra math.extra = 1 return had == nil', true },
    { '', 'local floor = math.floor(1.5) math.floor = math.ceil return floor', 1 },
    { 'local n = 0 function string.count() n = n + 1 return n end', 'return ("x"):count()', 1 },
    { 'package.preload.p = function() return { n = 0 } end', 'local p = require "p" p.n = p.n + 1 return p.n', 1 },
    { 'local words = ("a b c"):gmatch "%a"', 'return (words())', 'a' },
    { 'local keys = pairs { a = 1, b = 2 }', 'return (keys())', 'a' },
    { 'local t = { a = 1, b = 2, c = 3 }', 't.bb = t.bb and 0 or nil local k = next(t, "b") t.bb = 1 return k', 'c' },
    { 'local NO = { code = "NO", n = 0 }', 'local _, e = pcall(error, NO) e.n = e.n + 1 return e.n', 1 },
  } do
    it('is undone: ' .. case[1] .. ' | ' .. case[2], function()
      local m = machine.new { m = service(case[1], case[2]) }
      local cost, got = m:cost 'm.run'
      assert.equal(case[3], got)
      assert.equal(case[3], (m:query 'm.look'))
      assert.equal('SCRIPT_ERROR', select(2, m:call('m.run', true)).code)
      assert.same({ cost, case[3] }, { m:cost 'm.run' })
      assert.same({ case[3], case[3] }, (m:batch { { 'm.run', {} }, { 'm.run', {} } }))
    end)
  end

  it('is undone after the budget has ended the call', function()
    local m = machine.new { m = service('local t = {}', 'if ctx.db.rows:has(1) then return #t end while true do t[#t + 1] = 1 end')
      :gsub('commands = {', '%0 stop = function(ctx) ctx.db.rows:put(1, 1) end,') }
    m:limit('budget', 100000)
    assert.equal('BUDGET', select(2, m:call 'm.run').code)
    m:call 'm.stop'
    assert.equal(0, m:call 'm.run')
  end)

  it('is undone in a service that another one has called, and each has its own globals', function()
    local m = machine.new {
      a = service('name = "a" function string.whose() return name end', 'return name .. ("").whose() .. ctx.call "b.run" .. ctx.call "b.run"'),
      b = service('n = 0', 'n = n + 1 return tostring(name) .. tostring(("").whose) .. n') }
    for _ = 1, 2 do assert.equal('aanilnil1nilnil2', m:call 'a.run') end
  end)

  it('is undone after timers, hooks and index functions', function()
    local m = machine.new { m = [[
      local n = 0
      local function count() n = n + 1 return n end
      local function note(ctx) ctx.db.log:put(ctx.id(), count()) end
      return { name = 'm', version = 1, state = { log = 'map', rows = { index = { by = function() return count() end } } },
        init = note, timers = { t = note }, on_expire = note,
        commands = { put = function(ctx, key) ctx.db.rows:put(key, 1, { ttl = 5 }) ctx.after(1, 't') end },
        queries = { all = function(ctx) return { ctx.db.log:list(), ctx.db.rows:count('by', 1) } end } }]] }
    m:call('m.put', 'a')
    m:call('m.put', 'b')
    assert.same({ { 1 }, 2 }, (m:query 'm.all'))
    m.now = m.now + 10
    m:due()
    assert.same({ { 1, 1, 1, 1, 1 }, 0 }, (m:query 'm.all'))
  end)

  it('by the host does not reach a default that upgrade_row returns', function()
    local text = [[
      local DEFAULT = { n = 0 }
      return { name = 'm', version = %d, state = { rows = 'map' }, upgrade_row = %s,
        init = function(ctx) for key = 1, 3 do ctx.db.rows:put(key, 'old') end end,
        commands = { add = function(ctx, ...)
          local sums = {}
          for i, key in ipairs { ... } do sums[i] = ctx.db.rows:add(key, 1, 'n') end
          return sums
        end } }]]
    local m = machine.new { m = text:format(1, 'nil') }
    assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
      .. assert(machine.bundle('m', text:format(2, 'function() return DEFAULT end'))))))
    assert.same({ 1, 1 }, (m:call('m.add', 1, 2)))
    assert.same({ 1 }, (m:call('m.add', 3)))
  end)

  it('by the host does not reach a shared library that upgrade_row returns', function()
    local text = [[
      return { name = 'm', version = %d, state = { rows = 'map' }, upgrade_row = %s,
        init = function(ctx) for key = 1, 2 do ctx.db.rows:put(key, 'old') end end,
        commands = { write = function(ctx)
          local rows = ctx.db.rows
          return { (pcall(rows.add, rows, 1, 1, 'a')), (pcall(rows.add, rows, 2, 1, 'inner.b')), (pcall(rows.patch, rows, 1, { c = 1 })),
            next(io.stdout) ~= nil }
        end } }]]
    local m = machine.new { m = text:format(1, 'nil') }
    assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
      .. assert(machine.bundle('m', text:format(2, 'function(_, key) return key == 1 and io.stdout or { inner = io.stdout } end'))))))
    assert.same({ false, false, false, false }, (m:call 'm.write'))
  end)

  it('by a patch that fails does not depend on the order of a hash table', function()
    local text = [[
      local row
      return { name = 'm', version = %d, state = { rows = 'map' }, upgrade_row = %s,
        init = function(ctx) ctx.db.rows:put(1, 'old') end,
        commands = { patch = function(ctx)
          assert(not pcall(ctx.db.rows.patch, ctx.db.rows, 1, { 'not a field', a = 1, b = 2, [true] = 3, c = 4 }))
          return row
        end } }]]
    local m = machine.new { m = text:format(1, 'nil') }
    assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
      .. assert(machine.bundle('m', text:format(2, 'function() row = {} return row end'))))))
    assert.same({ a = 1, b = 2, c = 4 }, (m:call 'm.patch'))
  end)

  it('is undone, whatever it did to the layout of tables', function()
    local m = machine.new { m = [[
      local tables = {}
      for i = 1, 6 do tables[i] = {} for k = 1, i * i * 3 do tables[i][k % 3 == 0 and 'k' .. k or k] = k % 5 == 0 and { k } or 'v' .. k end end
      local function show()
        local out = {}
        for _, t in ipairs(tables) do for k, v in pairs(t) do out[#out + 1] = k .. '=' .. (v[1] or v) end out[#out + 1] = #t end
        return table.concat(out, ' ')
      end
      return { name = 'm', version = 1, queries = { show = show }, commands = { stir = function(ctx)
        for _ = 1, ctx.random(40) do
          local t, from = tables[ctx.random(6)], ctx.random(120)
          for k = from, from + ctx.random(200) do t[ctx.random(2) == 1 and k or 'k' .. k] = ctx.random(3) > 1 and { k } or nil end
        end
      end } }]] }
    local pristine = assert(m:query 'm.show')
    for _ = 1, seeds.some(400) do
      assert.is_nil(select(2, m:call 'm.stir'))
      assert.equal(pristine, assert(m:query 'm.show'))
    end
  end)

  it('stays under runtime 2, and is undone once the state has moved to runtime 3', function()
    local m = machine.new { runtime = 2,
      m = service('local t = { n = 0 } local function bump(x) x.n = x.n + 1 return x.n end', 'return bump(t)') }
    assert.same({ 1, 2 }, { m:call 'm.run', (m:call 'm.run') })
    m:entry(machine.C.ENTRY_RUNTIME, machine.pack(3))
    assert.same({ 1, 1 }, { m:call 'm.run', (m:call 'm.run') })
  end)
end)

describe('an index with a function', function()
  local function text(top, key, version)
    return ("%s\nreturn { name = 'm', version = %d, state = { rows = { index = {\nby = function(_, row) return %s end,\n} } },\n"
      .. "commands = { put = function(ctx, key) ctx.db.rows:put(key, key) end },\n"
      .. "queries = { page = function(ctx, page) return ctx.db.rows:page { by = 'by', limit = 1, page = page } end,\n"
      .. "count = function(ctx, key) return ctx.db.rows:count('by', key) end } }"):format(top, version or 1, key)
  end

  it('keeps its page tokens when the state moves to runtime 3', function()
    local m = machine.new { runtime = 2,
      m = text("local s, json, next, names = string, require 'tidelock.json', next, { math }", 'next(names) and s.lower(json.encode(row))') }
    m:call('m.put', 'a')
    m:call('m.put', 'b')
    local token = m:query('m.page').next
    m:entry(machine.C.ENTRY_RUNTIME, machine.pack(3))
    assert.same({ { 'b', 'b' } }, assert(m:query('m.page', token)).rows)
  end)

  it('gives the same page tokens on a node that has seen a deploy fail under runtime 2', function()
    local function token(fails)
      local m = machine.new { runtime = 2, m = text('', 'row') }
      m:call('m.put', 'a')
      m:call('m.put', 'b')
      if fails then fail_a_deploy(m) else m:call('m.put', 'b') end
      m:entry(machine.C.ENTRY_RUNTIME, machine.pack(3))
      return m:query('m.page').next
    end
    assert.equal(token(false), token(true))
  end)

  for top, key in pairs { ['function key_of() return %d end'] = 'key_of()', ['function string.key() return %d end'] = 'row:key()',
    ['package.preload.key = function() return %d end'] = "require 'key'" } do
    it('is built again when a deploy changes ' .. key, function()
      local m = machine.new { m = text(top:format(1), key) }
      m:call('m.put', 'a')
      assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
        .. assert(machine.bundle('m', text(top:format(2), key, 2))))))
      assert.same({ 0, 1 }, { m:query('m.count', 1), (m:query('m.count', 2)) })
    end)
  end
end)

it('a module whose declarations change after their validation is refused', function()
  local source = [[local reads = { 0 }
    local function read(t) t[1] = t[1] + 1 return t[1] end
    return setmetatable({ name = 't', version = 1 }, { __index = function(_, key)
      if key == 'commands' then return read(reads) > 2 and { [true] = 1, [false] = 2 } or { a = function() end } end
    end })]]
  for runtime = 2, 3 do assert.matches('changed its declarations', machine.refusal(source, runtime)) end
end)
