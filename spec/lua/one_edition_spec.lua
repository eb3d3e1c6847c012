-- Code that is deployed under runtime 10 has the strict rules. Stored code keeps its own until its next deploy.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local restored = require 'spec.support.restored'
local snapshot = require 'spec.support.snapshot'
core.load('machine/code/deploy_private.h', 'tools/sim/workload/service.h')
local C = machine.C

-- Only stored code may have these declarations.
local LOOSE = "timers = { tick = { every = 60000, run = function() end } }, state = { rows = { index = { n = 'n' } } }"
local INDEXED = "state = { rows = { row = 'n:int', index = { n = 'n' } } }"

local function service(version, fields)
  return ([[
    local function count(ctx) return ctx.db.rows:len(nil) end
    local m = { name = 'm', version = %d, commands = { count = count }, queries = { look = count }, %s }
    m.state = m.state or { rows = 'map' }
    function m.init(ctx) for n = 1, 9 do ctx.db.rows:put(n, { n = n }) end end
    return m]]):format(version, fields or '')
end

local function switch(m)
  assert(m:entry(C.ENTRY_RUNTIME, machine.pack(10)))
  return m
end

local function stored(fields) return machine.new { runtime = 9, m = service(1, fields) } end

local function deploy(m, version, fields)
  local order = machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
  return m:entry(C.ENTRY_DEPLOY, order .. assert(machine.bundle('m', service(version, fields), 9)))
end

local function finish_deploy(m)
  for _ = 1, 30 do m:entry(C.ENTRY_MIGRATE, machine.pack 'm') end
  assert.is_false(m:status().migrating or m:status().waiting)
  return m
end

local function restarted(m) return machine.of(assert(m.own:through()), m.index, m.now) end

local function restored_from_backup(m)
  return snapshot.with_disk(function(source)
    assert.equal('OK', (snapshot.take(m, source, 'backup')))
    return snapshot.with_disk(function(target)
      local report = assert(restored.restore(source, 'backup', target))
      return (assert(snapshot.build(target, ('snapshot-%016x'):format(report.index))))
    end)
  end)
end

local function rules_of(count, err)
  if count == 9 then return 'loose' end
  assert.matches('the selector is nil or missing', err.message)
  return 'strict'
end

-- Checks commands, queries and the reader's thread, also after a restart and after a restore.
local function assert_rules(expected, m)
  for name, one in pairs { running = m, restarted = restarted(m), restored = restored_from_backup(m) } do
    assert.equal(expected, rules_of(one:query 'm.look'), name)
    assert.equal(expected, rules_of(snapshot.query(one, 'm.look')), name)
    assert.equal(expected, rules_of(one:call 'm.count'), name)
  end
end

describe('new code', function()
  it('is strict with or without edition = 2', function()
    for _, fields in ipairs { '', 'edition = 2' } do assert_rules('strict', machine.new { m = service(1, fields) }) end
  end)

  it('cannot ask for edition 1', function() assert.matches('remove the field edition', machine.refusal(service(1, 'edition = 1'))) end)

  it('has its declarations and initial values checked', function()
    for fields, why in pairs {
      [LOOSE] = 'needs a unit',
      ['vars = { v = setmetatable({}, { __tostring = print }) }'] = 'its metatable is not declared',
      ['vars = (function(t) return { a = { t }, b = { t } } end) {}'] = 'are one table',
    } do
      assert.is_nil(machine.refusal(service(1, fields), 9))
      assert.matches(why, machine.refusal(service(1, fields)))
      assert.equal(machine.refusal(service(1, 'edition = 2, ' .. fields)), machine.refusal(service(1, fields)))
    end
  end)
end)

describe('code that was stored under runtime 9', function()
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  for _, fields in ipairs { '', 'edition = 1', LOOSE } do
    it('stays loose after the switch, until its next deploy: ' .. fields, function()
      local m = switch(stored(fields))
      assert_rules('loose', m)
      assert(deploy(m, 2))
      assert_rules('strict', finish_deploy(m))
    end)
  end

  it('stays strict if it has edition 2', function() assert_rules('strict', switch(stored 'edition = 2')) end)

  it('stays loose if the next deploy is refused', function()
    local m = switch(stored(LOOSE))
    assert.is_false((deploy(m, 2, LOOSE)))
    assert.is_false((deploy(m, 2, "migrate = { [2] = function() error 'no' end }")))
    assert_rules('loose', m)
  end)

  it('is loose again after a failed migration, also with a restart during it', function()
    local m = switch(stored(LOOSE))
    assert(deploy(m, 2, "migrate = { [2] = function(ctx) ctx.db.rows:insert(10, { n = 10 }) return 'more' end }"))
    assert.is_true(m:status().migrating)
    for _, one in ipairs { restarted(m), m } do assert_rules('loose', finish_deploy(one)) end
  end)

  it('is loose again after an aborted migration', function()
    local m = switch(stored(LOOSE))
    assert(deploy(m, 2, "migrate = { [2] = function(ctx) ctx.db.rows:put(ctx.id() + 9, { n = 0 }) return 'more' end }"))
    for _, one in ipairs { restarted(m), m } do
      assert(one:entry(C.ENTRY_DEPLOY, machine.pack { kind = 'machine', mount = 'm', expect = one:code_hash 'm', abort = true }))
      assert_rules('loose', finish_deploy(one))
    end
  end)

  it('includes a version that began to wait for its index before the switch', function()
    C.machine_sweep_rows = 2
    local m = stored()
    assert(deploy(m, 2, LOOSE))
    assert.is_true(switch(m):status().waiting)
    for _, one in ipairs { restarted(m), m } do
      assert.equal(2, finish_deploy(one):query('tidelock.code')[1].version)
      assert_rules('loose', one)
    end
  end)

  it('stays loose while a new version waits, which then is strict', function()
    C.machine_sweep_rows = 2
    local m = switch(stored())
    assert(deploy(m, 2, INDEXED))
    assert.is_true(m:status().waiting)
    assert_rules('loose', m)
    for _, one in ipairs { restarted(m), m } do assert_rules('strict', finish_deploy(one)) end
  end)
end)

describe('a tool', function()
  it('generates calls for stored code, as a rehearsal does', function()
    local bundle = machine.bundle('m', service(1, LOOSE):gsub('function m.init%(ctx%)', '%0 count(ctx)'), 9)
    local why = core.buffer()
    local calls = C.service_new(core.slice(bundle), 0, why)
    assert(calls ~= nil, core.buffer_text(why))
    C.service_free(calls)
  end)

  it('tries new code by the strict rules on a state of runtime 9, as a shadow does', function()
    finally(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)
    C.machine_sweep_rows = 2
    for _, fields in ipairs { '', INDEXED } do
      local m, bundle = stored(), machine.bundle('m', service(2, fields))
      assert.is_true(C.machine_put_code(m.m, core.slice(bundle), core.buffer()))
      assert.equal('strict', rules_of(m:call 'm.count'))
    end
  end)
end)

describe('a policy', function()
  local POLICY = [[return { name = 'p', version = %d, every = %s, state = { seen = 'map' }, review = function() end,
    admit = function(ctx)
      local seen, twice = ctx.db.seen, {}
      seen:put(1, { twice, twice })
      local function rules(...) return pcall(...) and 'loose' or 'strict' end
      return nil, rules(seen.len, seen, nil) .. ' ' .. rules(seen.range, seen, 0, '2') .. ' ' .. rules(seen.put, seen, 1, 1 / 0)
    end }]]

  local function bundle(...) return machine.pack { 1, 'policy', '', 'policy', { { 'policy', POLICY:format(...) } } } end

  local function assert_policy_rules(expected, m)
    for _, one in ipairs { m, restarted(m) } do
      assert.matches(expected .. ' ' .. expected .. ' strict$', select(2, membership.ask(one, 'operator', { op = 'demote', id = 3 })).message)
    end
  end

  it('that was stored stays loose until its next deploy', function()
    local m = membership.new { 1, 2, 3, 4, runtime = 9 }
    assert(m:entry(C.ENTRY_BUNDLE, bundle(1, 1000)))
    m:observe()
    assert_policy_rules('loose', switch(m))
    local order = machine.pack { kind = 'policy', mount = '', expect = m:query('tidelock.code')[1].hash }
    assert.matches('needs a unit', select(2, m:entry(C.ENTRY_DEPLOY, order .. bundle(2, 1000))).message)
    assert_policy_rules('loose', m)
    assert(m:entry(C.ENTRY_DEPLOY, order .. bundle(2, "'1s'")))
    assert_policy_rules('strict', m)
  end)
end)
