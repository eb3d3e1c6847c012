-- A restored cluster advances its ids once, before any command or timer (machine/apply/ids.h).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local releases = require 'spec.support.releases'
local restored = require 'spec.support.restored'
local snapshot = require 'spec.support.snapshot'
local W = require 'spec.support.replicas'
local C = core.load('replica/replica.h', 'tools/sim/cluster/world.h')

local START_MS, HOUR_MS, PER_MS = 1700000000000, 3600000, 100 -- a world's clocks begin at START_MS

local SERVICE = [[return { name = 'counter', version = 1, state = { rows = 'map' },
  commands = {
    id = function(ctx) return ctx.id() end,
    arm = function(ctx) return ctx.after(60000, 'ring') end,
  },
  timers = { ring = function(ctx) ctx.db.rows:put('rang', ctx.id()) end },
  queries = { value = function(ctx, key) return ctx.db.rows:get(key) or 0 end } }]]

--- Returns a machine that has issued the id 1 at that time, and whose timer comes due a minute later.
---@param at_ms integer
---@param runtime? integer
local function old_cluster(at_ms, runtime)
  local m = machine.empty { runtime = runtime }
  m.now = at_ms
  m:entry(C.ENTRY_CONFIGURATION, 'founders')
  for _, mount in ipairs { 'counter', 'unused' } do assert(m:entry(C.ENTRY_BUNDLE, machine.bundle(mount, SERVICE))) end
  assert.equal(1, m:call 'counter.id')
  m:call 'counter.arm'
  return m
end

---@param old table a machine
---@param disks ffi.cdata*[]
---@param choices? table
local function restore(old, disks, choices)
  snapshot.with_disk(function(source)
    assert.equal('OK', (snapshot.take(old, source, 'backup')))
    for _, disk in ipairs(disks) do assert(restored.restore(source, 'backup', disk, nil, choices or {}, 50)) end
  end)
end

---@param old table a machine
---@param how? { keep_ids: boolean?, hold: integer?, seed: integer? }
local function world(old, how)
  how = how or {}
  local w = W.new { seed = how.seed }
  restore(old, { C.replica_world_disk(w.world, 0), C.replica_world_disk(w.world, 1), C.replica_world_disk(w.world, 2) },
    { keep_ids = how.keep_ids })
  C.replica_world_hold_runtime(w.world, 2, how.hold or 0)
  w:start_all()
  return w
end

local function call(w, name)
  w:until_true('a leader', function() return w:leader() >= 0 end)
  return w:call((w:leader() + 1) % 3, name)
end

local function assert_skips(ms, id)
  assert(id > ms * PER_MS - 1000 and id < (ms + 20000) * PER_MS, id)
end

describe('a restored cluster', function()
  for _, runtime in ipairs { 1, 9, 10 } do
    it(('advances the ids of all mounts and timers in a backup of runtime %d, before a timer fires'):format(runtime), function()
      local w = world(old_cluster(START_MS - HOUR_MS, runtime))
      w:ready()
      for _, name in ipairs { 'counter.id', 'unused.id', 'counter.arm' } do assert_skips(HOUR_MS, call(w, name).value) end
      assert_skips(HOUR_MS, w:query(0, 'counter.value', 'rang').value)
      w:equal()
    end)
  end

  for _, version in ipairs(releases.VERSIONS) do
    it('advances the ids in a backup of ' .. version, function()
      local w, source = W.new { nodes = 1 }, snapshot.disk('spec/fixtures/' .. version)
      assert(restored.restore(source, 'default.backup', C.replica_world_disk(w.world, 0), nil, {}, 50))
      source.free(source)
      C.replica_world_skew(w.world, 0, 20 * 365 * 24 * HOUR_MS) -- to a time after every release
      w:start_all()
      w:run(2000)
      assert.is_true(w:call(0, 'orders.place', 'eve', 'bed', 1, 2).value > HOUR_MS * PER_MS)
    end)
  end

  it('advances them exactly once, whenever its nodes crash', function()
    local old = old_cluster(START_MS - HOUR_MS)
    for seed = 1, 40 do
      local w = world(old, { seed = seed })
      local function crash()
        for node = 0, 2 do w:crash(node) end
        w:start_all()
        w:ready()
      end
      w:until_true('a leader', function() return w:leader() >= 0 end)
      w:run(seed % 20)
      crash()
      local first = call(w, 'unused.id').value
      assert_skips(HOUR_MS, first)
      if seed % 2 == 0 then for node = 0, 2 do assert.is_true(w:snapshot(node).ok) end end
      crash()
      assert.equal(first + 1, call(w, 'unused.id').value)
    end
  end)

  it('continues its ids with --keep-ids, whatever its hold and its clocks', function()
    local w = world(old_cluster(START_MS + HOUR_MS, 9), { keep_ids = true, hold = 9 })
    w:ready()
    assert.equal(2, call(w, 'counter.id').value)
  end)

  ---@param w table
  ---@param reason string
  local function assert_refuses(w, reason)
    w:run(2000)
    for node = 0, 2 do
      local reply = w:call(node, 'counter.id')
      assert.equal('BUSY', reply.code)
      assert.matches(reason .. '.*%-%-keep%-ids', reply.message)
    end
  end

  it('runs no command until a hold has ended', function()
    local w = world(old_cluster(START_MS - HOUR_MS, 9), { hold = 9 })
    assert_refuses(w, 'without %-%-runtime')
    w:crash(2)
    C.replica_world_hold_runtime(w.world, 2, 0)
    w:start(2)
    w:run(2000)
    assert_skips(HOUR_MS, call(w, 'counter.id').value)
  end)

  it('runs no command until clocks that are behind the backup are corrected', function()
    local w = world(old_cluster(START_MS + HOUR_MS))
    assert_refuses(w, 'the clocks are behind')
    for node = 0, 2 do C.replica_world_skew(w.world, node, 3 * HOUR_MS) end
    w:run(2000)
    assert_skips(2 * HOUR_MS, call(w, 'counter.id').value)
  end)

  it('takes a backup that is 25 years old, but refuses ids of 15 digits', function()
    local age_ms = 25 * 365 * 24 * HOUR_MS
    local w = world(old_cluster(START_MS - age_ms))
    w:ready()
    assert_skips(age_ms, call(w, 'counter.id').value)
    assert_refuses(world(old_cluster(1)), 'would pass 10%^14')
  end)
end)

describe('the jump of ids', function()
  --- Returns the machine of a new cluster whose entry RUNTIME comes at that time; without a time, one that awaits it.
  local function restarted(old, at_ms)
    return snapshot.with_disk(function(disk)
      restore(old, { disk })
      local m = assert(snapshot.build(disk, ('snapshot-%016x'):format(old.index + 50)))
      m.now = at_ms or old.now + HOUR_MS
      m:entry(C.ENTRY_CONFIGURATION, 'other founders')
      if at_ms then m:entry(C.ENTRY_RUNTIME, machine.pack(10)) end
      return m
    end)
  end

  it('passes the ids of an earlier restore of the same backup', function()
    local old = old_cluster(START_MS)
    assert.is_true(restarted(old, START_MS + 2000):call 'counter.id' > restarted(old, START_MS + 1000):call 'counter.id' + 90000)
  end)

  it('adds up over backups of restored clusters, even of one that has not made its own yet', function()
    local old = old_cluster(START_MS)
    assert_skips(2 * HOUR_MS, restarted(restarted(old, START_MS + HOUR_MS), START_MS + 2 * HOUR_MS):call 'counter.id')
    assert_skips(2 * HOUR_MS, restarted(restarted(old), START_MS + 2 * HOUR_MS):call 'counter.id')
  end)

  it('covers a mount that the backup lacks, and an import still moves ctx.id past its keys', function()
    local m = restarted(old_cluster(START_MS), START_MS + HOUR_MS)
    assert(m:entry(C.ENTRY_DEPLOY, machine.pack { kind = 'machine', mount = 'later', expect = '' } .. machine.bundle('later', SERVICE)))
    local id = m:call 'later.id'
    assert_skips(HOUR_MS, id)
    local function import(key) assert(m:entry(C.ENTRY_IMPORT, machine.pack { 'later.rows', false, '', '', { { key, 1 } } })) end
    import(500)
    assert.equal(id + 1, m:call 'later.id')
    import(id + 500)
    assert.equal(id + 501, m:call 'later.id')
  end)
end)
