-- The memory of a call is a replicated limit (script/language/held.h).
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local runaways = require 'spec.support.runaways'
local seeds = require 'spec.support.seeds'
local ffi = require 'ffi'

local MIB, RUNTIME = 1024 * 1024, 14
local HOG = 'local t = {} while true do t = { t } end'

local function limited(m, bytes)
  m:entry(RUNTIME, machine.pack(4) .. machine.pack(0) .. machine.pack(bytes))
  return m
end

local function service(fields, version)
  return ("return { name = 't', version = %d, state = { rows = 'map' }, %s }"):format(version or 1, fields)
end

local function small(fields) return limited(machine.new { t = service(fields), lua_bytes_max = 2 * MIB }, 2 * MIB) end

local function deploy(m, source)
  return m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = m:code_hash 't' }
    .. machine.pack { 1, 'machine', 't', 't', { { 't', source } } })
end

local function call(m, name, ...) return m:entry(4, machine.pack(name) .. machine.pack { ... }) end

local function exceeded(ok, err)
  assert.is_false(ok)
  assert.matches('call_bytes', err.message)
end

describe('the limit call_bytes', function()
  it('fails each runaway command without effect, alike on a small and a large node', function()
    local one = limited(machine.new { runaway = runaways.service, lua_bytes_max = 16 * MIB }, 16 * MIB)
    local other = limited(machine.new { runaway = runaways.service }, 16 * MIB)
    for i = 1, #runaways.names, seeds.some(100) < 50 and 7 or 1 do
      local name = runaways.names[i]
      local ok, err = call(one, 'runaway.' .. name)
      assert.is_false(ok, name)
      assert.equal('BUDGET', err.code, name)
      assert.same({ err, one:status().spent }, { (select(2, call(other, 'runaway.' .. name))), other:status().spent })
    end
    assert.equal(0, (one:query 'runaway.count'))
    assert.equal(one:digest(), other:digest())
  end)

  it('does not count garbage', function()
    local m = small [[commands = { report = function()
      local out = ''
      for i = 1, 5000 do out = out .. 'one more line of the report\n' end
      for i = 1, 200000 do local _ = { i, { i } } end
      return #out
    end }]]
    assert.equal(140000, (select(2, call(m, 't.report'))))
  end)

  it('stops walking what a call holds if only garbage keeps the heap above it', function()
    local m = limited(machine.new { lua_bytes_max = 8 * MIB, t = service [[commands = { run = function()
      local rows, scratch = {}, {}
      for i = 1, 50000 do rows[i] = {} end
      for i = 1, 45 do scratch[i] = ('x'):rep(100000) .. i end
      for _ = 1, 1e5 do end
      scratch = nil
      for _ = 1, 5e6 do end
      return #rows
    end }]] }, 8 * MIB)
    assert.equal(50000, (select(2, call(m, 't.run'))))
    local walks = tonumber(m:status().steps) / 50000 -- of about 150 measurements
    assert.is_true(walks >= 1 and walks < 40, walks .. ' walks')
  end)

  it('admits modules that are larger than the share of a long query, which gets its share besides', function()
    local snapshot, C = require 'spec.support.snapshot', machine.C
    local m = machine.new {
      book = "local pages = {} for i = 1, 40000 do pages[i] = { ('x'):rep(100) .. i } end "
        .. service 'queries = { count = function() return #pages end }',
      t = service [[queries = { hold = function(_, n)
        local held = {}
        for i = 1, 2000 do held[i % n] = ('y'):rep(10000) .. i end
        return n
      end }]] }
    m.reader = ffi.gc(C.reader_new(2 * MIB), C.reader_free)
    assert.equal(40000, snapshot.query(m, 'book.count'))
    assert.equal(30, snapshot.query(m, 't.hold', 30)) -- with ten times the share in garbage
    assert.matches('needed more memory', select(2, snapshot.query(m, 't.hold', 250)).message)
  end)

  it('lets a long query and a command read many large rows, one at a time', function()
    local snapshot, C = require 'spec.support.snapshot', machine.C
    local m = limited(machine.new { lua_bytes_max = 8 * MIB, t = [[
      local function scan(ctx)
        local small, bytes = {}, 0
        for i = 1, 10000 do small[i] = {} end -- a collection now takes many steps
        for _, text in ctx.db.rows:pairs() do bytes = bytes + #text end
        return bytes + #small
      end
      return { name = 't', version = 1, state = { rows = 'map' }, queries = { scan = scan },
        commands = { run = scan, put = function(ctx, i) ctx.db.rows:put(i, i .. ('x'):rep(499998)) end } }]] }, 8 * MIB)
    for i = 10, 99 do assert.is_true((call(m, 't.put', i))) end
    m.reader = ffi.gc(C.reader_new(8 * MIB), C.reader_free)
    assert.equal(45010000, (select(2, call(m, 't.run'))))
    assert.same({ 45010000 }, { (snapshot.query(m, 't.scan')) })
  end)

  it('admits the largest call that runtime 3 could run in the same memory', function()
    for _, item in ipairs { '{}', "'key' .. i", "('x'):rep(2000) .. i", 'function() return i end', '{ a = i, b = i }' } do
      local fields = ('commands = { fill = function(_, n) local t = {} for i = 1, n do t[i] = %s end for _ = 1, 1e5 do end end }'):format(item)
      local fits = 0
      for bit = 15, 6, -1 do
        local old = machine.new { t = service(fields), lua_bytes_max = 2 * MIB, runtime = 3 }
        if call(old, 't.fill', fits + 2 ^ bit) then fits = fits + 2 ^ bit end
      end
      assert.is_true(fits > 0 and call(small(fields), 't.fill', fits), item)
      exceeded(call(small(fields), 't.fill', 4 * fits))
    end
  end)

  it('fails a timer', function()
    local m = small(("commands = { arm = function(ctx) ctx.after(0, 'hog') end }, timers = { hog = function() %s end }"):format(HOG))
    assert.is_true((call(m, 't.arm')))
    m:due()
    local failure = require 'spec.support.core'.load 'machine/machine.h'.machine_timer_failure(m.m)
    assert.matches('call_bytes', failure ~= nil and ffi.string(failure) or '')
  end)

  it('fails a flow', function()
    local m = small(("commands = { start = function(ctx) ctx.start('f', 'one') end }, flows = { f = function() %s end }, "
      .. "queries = { flow = function(ctx) return ctx.flow 'one' end }"):format(HOG))
    assert.is_true((call(m, 't.start')))
    m:due()
    assert.matches('call_bytes', m:query 't.flow'.error.message)
  end)

  it('refuses a deploy whose load or migration exceeds it', function()
    local m = small 'commands = { one = function() return 1 end }'
    exceeded(deploy(m, HOG .. ' ' .. service('commands = {}', 2)))
    exceeded(deploy(m, service(('commands = {}, migrate = { [2] = function() %s end }'):format(HOG), 2)))
    assert.is_true((call(m, 't.one')))
  end)

  it('refuses the service with which all modules together exceed it, but not a new version of one', function()
    local m = small 'commands = {}'
    local function large(version)
      return ("local t = {} for i = 1, 12 do t[i] = ('%d'):rep(100000) .. i end "):format(version)
        .. service('commands = { n = function() return #t end }', version)
    end
    assert.is_true(deploy(m, large(2)) and deploy(m, large(3)))
    exceeded(m:entry(8, machine.pack { kind = 'machine', mount = 'u', expect = '' }
      .. machine.pack { 1, 'machine', 'u', 't', { { 't', large(4) } } }))
  end)

  it('fails a policy', function()
    local m = limited(membership.new { 1, 2, 3 }, 2 * MIB)
    assert(m:deploy(("return { name = 'p', review = function() %s end }"):format(HOG), nil, true))
    m:observe { leader = 1 }
    assert.matches('call_bytes', m:membership().alarm)
  end)

  -- The smallest limit under which a call succeeds shows its measure to the byte.
  it('measures a call alike, whatever earlier calls have left in registers and caches', function()
    local forms = { 'id(E, E)', '{ E, k = E }', 'object:method(E)', 'id(1) and E', '(object .. E)', 'object[E]', 'select(2, pcall(id, E))',
      '(function(...) local a = E return { a, ... } end)(E)', 'callable(E, #{ E })', '(object < object and E)', 'each(E)',
      "ctx.call('t.inner') and E", "json.decode(json.encode { id(E) and 'x' })", 'ctx.db.rows:put(1, not E) or leaf()',
      '(function(n) if n then return id(E) end local _ = function() return n end return 0 end)(1)', 'skips(E)' }
    local function expression(depth)
      return depth == 0 and 'leaf()' or (forms[math.random(#forms)]:gsub('E', function() return '(' .. expression(depth - 1) .. ')' end))
    end
    local SOURCE = [[
      local json = require 'tidelock.json'
      local function leaf() local t = {} for i = 1, 100 do t[i] = { i < #t } end return t end
      local function id(...) return { leaf(), ... } end
      local function each(t) for k in pairs(id(t)) do t = { t, k, leaf() } end return t end
      local function skip() goto done local a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z = 1 ::done:: end
      local function skips(t) for _ = 1, 300 do skip() end return t end
      local object = setmetatable({ method = id }, { __concat = id, __index = id, __lt = id })
      local callable = setmetatable({}, { __call = id })
      local function soil(n, s) local a, b, c, d, e = s, s, s, s, s if n > 0 and d <= e then soil(n - 1, s) end end
      return { name = 't', version = 1, state = { rows = 'map' }, commands = { inner = function() return #leaf() end,
        soil = function() soil(20, ('x'):rep(1000)) end, run = function(ctx) local _ = %s end } }]]
    for seed = 1, seeds.some(100) do
      math.randomseed(seed)
      local source = SOURCE:format(expression(3))
      local used, fails = machine.new { t = source }, 0
      for bit = 19, 0, -1 do
        local bytes = fails + 2 ^ bit
        local ok, _, answer = call(limited(machine.new { t = source }, bytes), 't.run')
        assert.is_true((call(limited(used, MIB), 't.soil')))
        assert.equal(answer, (select(3, call(limited(used, bytes), 't.run'))), 'seed ' .. seed)
        fails = ok and fails or bytes
      end
      assert.is_true(fails > 8000 and fails < 2 ^ 20 - 1, 'seed ' .. seed)
    end
  end)
end)
