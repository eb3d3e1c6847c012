-- tidelock test examples/spec/scheduler_spec.lua
local test = require 'tidelock.test'

local MINUTE, DAY = 60000, 86400000

describe('scheduler', function()
  local h
  before_each(function()
    h = test.host('scheduler.lua', { now = 1774656000000 }) -- March 28, 2026, 0:00 UTC
  end)

  local function backlog(tenant, count)
    for _ = 1, count do assert(h:call('submit', tenant, tenant)) end
  end

  -- Runs the next job, and returns its command.
  local function work()
    local task = h:take 'run'
    if task then task:succeed() end
    return task and task.input.command
  end

  local function latest_state(tenant)
    h:advance(0)
    return h:query('jobs', tenant)[1].state
  end

  it("takes an urgent job next, behind another tenant's backlog of 50", function()
    backlog('big', 50)
    h:call('submit', 'small', 'hotfix', 9)
    assert.equal('hotfix', work())
    assert.equal('passed', latest_state 'small')
  end)

  it('serves a tenant with one job within one round of the tenants', function()
    for _, tenant in ipairs { 'a', 'b', 'c' } do backlog(tenant, 50) end
    work()
    backlog('small', 1)
    local round = { work(), work(), work(), work() }
    table.sort(round)
    assert.same({ 'a', 'b', 'c', 'small' }, round)
  end)

  it('runs two jobs of a tenant at once, unless it has other limits', function()
    backlog('acme', 5)
    assert(h:take 'run' and h:take 'run')
    assert.is_nil(h:take 'run')
    h:call('limit', 'acme', 9, 3)
    assert.same({ 'acme' }, { work(), work() })
    h:advance(MINUTE)
    assert.equal('acme', work())
  end)

  it('pauses one tenant, and no other', function()
    h:call('limit', 'paused', 0, 60)
    backlog('paused', 1)
    backlog('other', 1)
    assert.same({ 'other' }, { work(), work() })
    h:call('limit', 'paused', 1, 60)
    assert.equal('paused', work())
  end)

  it('cancels a waiting job at once, and a running one when its worker has stopped', function()
    assert.is_true(h:call('cancel', (h:call('submit', 'acme', 'make'))))
    assert.equal('cancelled', latest_state 'acme')
    local id = h:call('submit', 'acme', 'make')
    local task = h:take 'run'
    assert.is_true(h:call('cancel', id))
    assert.equal('open', latest_state 'acme')
    task:fail()
    assert.equal('cancelled', latest_state 'acme')
    assert.is_false(h:call('cancel', id))
  end)

  it('shows the progress that a worker reports', function()
    backlog('acme', 1)
    h:take('run'):progress(40)
    assert.equal(40, h:query('jobs', 'acme')[1].progress)
  end)

  it("follows a schedule in the user's time zone, one job at a time", function()
    local due = h:call('schedule', 'acme', 'nightly', 'make', '0 3 * * *', 'Europe/Berlin')
    assert.equal('02:00', os.date('!%R', due / 1000))
    h:advance(due - h:now())
    assert.equal('make', work())
    h:advance(DAY - 60 * MINUTE) -- summer time begins
    assert.equal(2, #h:query('jobs', 'acme'))
    h:advance(3 * DAY)
    assert.same({ 'make' }, { work(), work() })
    h:call('unschedule', 'acme', 'nightly')
    h:advance(DAY)
    assert.is_nil(work())
  end)

  it('tells a user what is wrong with a schedule', function()
    local _, err = h:call('schedule', 'acme', 'nightly', 'make', '0 25 * * *')
    assert.equal('BAD_SCHEDULE', err.code)
    assert.truthy(err.message:find "the hour is '25'")
  end)

  it('releases only after an approval', function()
    local id = h:call('pipeline', 'acme', 'build', 'release')
    assert.equal('NOT_HELD', select(2, h:call('approve', id)).code)
    assert.same({ 'build' }, { work(), work() })
    assert.equal('held', latest_state 'acme')
    h:call('approve', id)
    assert.equal('release', work())
    assert.equal('passed', latest_state 'acme')
  end)

  it('cancels a pipeline and its task', function()
    local id = h:call('pipeline', 'acme', 'build', 'release')
    h:advance(0)
    assert.is_true(h:call('cancel', id))
    assert.is_nil(work())
    assert.equal('cancelled', latest_state 'acme')
  end)
end)
