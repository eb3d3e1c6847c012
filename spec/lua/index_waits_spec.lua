-- A deploy that adds an index to a map with more rows than one entry can add: the version in force serves while entries MIGRATE build the
-- index, and then, or never, the new version takes its place. The model of all that may happen meanwhile is in index_spec.lua.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'
local C = machine.C

local ROWS = 23

local function module(version, items, more)
  return ([[
local m = { name = 'm', version = %d, state = { items = %s }, commands = {}, queries = {}, timers = {} }
function m.commands.put(ctx, ...)
  for _, one in ipairs { ... } do ctx.db.items:put(one[1], one[2]) end
end
function m.commands.ring(ctx) ctx.after(1000, 'late') end
function m.queries.by(ctx, name, value)
  local out = {}
  for key in ctx.db.items:by(name, value) do out[#out + 1] = key end
  return out
end
%s
return m]]):format(version, items, more or (version == 1 and 'function m.timers.late() end' or ''))
end

local function change(m, facts, bundle)
  facts.kind, facts.mount, facts.expect = 'machine', 'm', m:code_hash 'm'
  local ok, value = m:entry(8, machine.pack(facts) .. (bundle or ''))
  if ok then return value end
  return nil, value
end

local function deploy(m, text) return change(m, {}, assert(machine.bundle('m', text))) end
local function abort(m) return change(m, { undeploy = false, abort = true }) end

-- Returns the status of a deploy that goes on, or of the last that failed; and the results of the last ones.
local function migration(m)
  local out = core.buffer()
  C.machine_pack_info(m.m, out)
  local info = machine.unpack(core.buffer_text(out))
  return info.migration, info.migrations
end

local function version(m) return m:query('tidelock.code')[1].version end

-- Entries until the deploy has nothing left to do. each: called before each. -> how many
local function finish(m, each)
  local count = 0
  while m:status().sweeping or m:status().migrating do
    if each then each(count) end
    m:entry(9, machine.pack(core.ffi.string(m:status().migrating_mount)))
    count = count + 1
  end
  return count
end

describe('a version whose indexes take many entries', function()
  local m
  before_each(function()
    C.machine_sweep_rows = 5
    m = machine.new { m = module(1, "{ row = '[g:any] ...', index = { g = 'g' } }") }
    for i = 1, ROWS do m:call('m.put', { i, { g = i % 4, v = i } }) end
  end)
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)
  local wanted = module(2, "{ row = '[g:any] [v:any] ...', "
    .. "index = { g = 'g', half = function(key, row) return math.floor(row.v / 2) end }, unique = { 'v' } }")

  it('waits, a few rows in each entry, while the one in force serves', function()
    local answer = assert(deploy(m, wanted))
    assert.is_true(answer.migrating)
    assert.equal(2, answer.version)
    local told = {}
    local entries = finish(m, function()
      assert.equal(1, version(m))
      assert.same({ 4, 8, 12, 16, 20 }, m:query('m.by', 'g', 0))
      local now = migration(m)
      told[#told + 1] = now.indexed
      assert.same({ from = 1, version = 2, mount = 'm', rows = 2 * ROWS, steps = #told - 1, indexed = now.indexed }, now)
    end)
    assert.same({ 0, 10, 20, 30, 40, 46 }, told)
    assert.equal(6, entries)
    assert.equal(2, version(m))
    assert.same({ 4, 5 }, m:query('m.by', 'half', 2))
    local now, ended = migration(m)
    assert.is_nil(now)
    assert.same({ { entry = m.index - entries, mount = 'm' } }, ended)
  end)

  it('finds what changed meanwhile, also where two rows have changed their keys with each other', function()
    assert(deploy(m, wanted))
    finish(m, function(count)
      if count == 2 then m:call('m.put', { 1, { v = 2 } }, { 2, { v = 1 } }, { 3, { v = 99 } }, { 3, { v = 100 } }, { 50, { v = 101 } }) end
    end)
    assert.same({ { 2 }, { 1 }, {}, { 3 }, { 50 } }, { m:query('m.by', 'v', 1), m:query('m.by', 'v', 2), m:query('m.by', 'v', 99),
      m:query('m.by', 'v', 100), m:query('m.by', 'v', 101) })
  end)

  -- Deploys, does something after some entries, and expects that all is as it was, and why.
  local function fails(why, text, at, what)
    local before = m:status().quota_bytes
    assert(deploy(m, text))
    finish(m, function(count) if count == at then before = before + what() end end)
    assert.equal(1, version(m))
    assert.equal(before, m:status().quota_bytes)
    local now, ended = migration(m)
    assert.matches(why, now and now.failed.message or ended[1].failed.message)
    assert.matches(why, ended[1].failed.message)
    assert.is_truthy(deploy(m, module(3, "{ row = '[g:any] ...', index = { g = 'g' } }", 'function m.timers.late() end')))
  end

  local function put(...)
    local before = m:status().quota_bytes
    assert(m:call('m.put', ...) == nil)
    return m:status().quota_bytes - before
  end

  it('goes away without a trace where two rows have one unique key', function()
    m:call('m.put', { 20, { v = 3 } })
    fails('^the row 20 cannot be indexed: items:index: the row 3 has the v 3 already$', wanted)
  end)

  it('goes away where a write of the version in force makes two rows have one unique key', function()
    fails('^the row 7 cannot be indexed: items:index: the row 2 has the v 2 already$', wanted, 3, function() return put { 7, { v = 2 } } end)
  end)

  it('goes away where the function of an index fails', function()
    fails('^the row 2 cannot be indexed: .*attempt to perform arithmetic on field .v.', wanted, 3, function() return put { 2, { g = 7 } } end)
  end)

  it('goes away where a timer waits that it lacks', function()
    fails('^timers are pending that this version has no functions for: late', wanted, 2, function()
      m:call 'm.ring'
      return 0
    end)
  end)

  it('ends when an operator says so, and keeps others away until then', function()
    fails('^its deploy was ended by tidelock undeploy %-%-abort$', wanted, 2, function()
      assert.is_true(deploy(m, wanted).migrating)
      local _, err = deploy(m, module(3, "'map'"))
      assert.equal('a deploy builds its indexes; wait for its end, or end it with tidelock undeploy m --abort', err.message)
      assert.is_true(abort(m))
      return 0
    end)
  end)

  it('ends when one of its entries is skipped', function()
    fails('an operator had this entry skipped', wanted, 2, function()
      assert.is_true(C.machine_skip(m.m, m.index + 1))
      return 0
    end)
  end)

  it('goes on in machines that were built from snapshots', function()
    snapshot.with_disk(function(disk)
      assert(deploy(m, wanted))
      for count = 1, 6 do
        m:call('m.put', { count, { v = 200 + count } })
        local taken, why = snapshot.take(m, disk, 'a')
        assert.equal('OK', taken, why)
        local built, wrong = snapshot.build(disk, 'a')
        assert.is_truthy(built, wrong)
        assert.equal(m:digest(), built:digest())
        m = built
        m:entry(9, machine.pack '')
      end
      assert.equal(2, version(m))
      assert.same({ { 1 }, { 2, 3 }, { 4, 5 }, { 6 } }, { m:query('m.by', 'half', 100), m:query('m.by', 'half', 101),
        m:query('m.by', 'half', 102), m:query('m.by', 'half', 103) })
    end)
  end)

  it('builds them after its migrate, and both are undone together', function()
    local migrate = [[
m.migrate = { [m.version] = function(ctx)
  for key, row in ctx.db.items:pairs() do
    if not row.w then
      row.w = row.v
      ctx.db.items:put(key, row)
      return 'more'
    end
  end
  ctx.emit('moved')
end }]]
    local text = module(2, "{ row = '[g:any] [w:any] ...', index = { g = 'g' }, unique = { 'w' } }", migrate .. ' function m.timers.late() end')
    m:call('m.put', { 20, { v = 3, g = 0 } })
    local before = m:status().quota_bytes
    assert(deploy(m, text))
    finish(m, function() if m:status().migrating then assert.equal('BUSY', select(2, m:call('m.put', { 1, {} })).code) end end)
    assert.equal(1, version(m))
    assert.equal(before, m:status().quota_bytes)
    assert.matches('the row 20 cannot be indexed: .*the row 3 has the w 3 already', migration(m).failed.message)
    m:call('m.put', { 20, { v = 20, g = 0 } })
    assert(deploy(m, text))
    local moved = 0
    assert.is_true(finish(m, function() moved = moved + #m.events end) > ROWS + 4)
    assert.equal(1, moved)
    assert.equal(2, version(m))
    assert.same({ 20 }, m:query('m.by', 'w', 20))
  end)
end)

describe('a migrate that writes so much that its entry has no room to build the index', function()
  local MIGRATE = [[
function m.migrate(ctx)
  if ctx.db.items:add('runs', 1, 'v') > 1 then return end
  for i = 1, 30 do ctx.db.items:put(i, { v = ('x'):rep(10000) }) end
end
function m.queries.runs(ctx) return ctx.db.items:get('runs').v end]]

  local function count_runs(runtime)
    local m = machine.new { m = module(1, "'map'"), runtime = runtime }
    m:entry(14, machine.pack(runtime) .. machine.pack(1000000)) -- state_bytes
    m:call('m.put', { 'runs', { v = 0 } })
    local bundle = assert(machine.bundle('m', module(2, "{ row = '[g:any] ...', index = { g = 'g' } }", MIGRATE), runtime))
    assert.is_true(select(2, m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. bundle)).migrating)
    m = machine.of(assert(m.own:through()), m.index, m.now) -- its snapshot is valid
    finish(m)
    return m:query 'm.runs'
  end

  it('runs once', function() assert.equal(1, count_runs(5)) end)
  it('runs again under runtime 4', function() assert.equal(2, count_runs(4)) end)
end)
