-- scheduler.lua: runs the jobs of several tenants, with limits, priorities and schedules.
-- It has no queue: each job is a task, and each tenant a group (tidelock help tasks).
--
--   tidelock dev examples/scheduler.lua --work run=cat
--   tidelock call scheduler.limit acme 0 60        # pause acme; 2 60 resumes it
--   tidelock call scheduler.submit acme 'make test' 9
--   tidelock call scheduler.schedule acme nightly 'make all' '0 3 * * *' Europe/Berlin
--   tidelock query scheduler.jobs acme
local cron = require 'tidelock.cron'

local KEPT_MS = 7 * 86400000
local TENANT = 'tenant:chars(1..25) ' -- a group has at most 100 bytes of UTF-8

local scheduler = { name = 'scheduler', version = 1, commands = {}, queries = {}, timers = {} }
scheduler.time_zones = { 'Europe/Berlin', 'America/New_York' }

scheduler.state = {
  jobs = { -- a job has a task, or is a pipeline, whose flow has the job's id
    row = [[id:int tenant command state:enum(open|held|passed|failed|cancelled)
            [task:int] [progress:any] ]],
    index = { tenant = 'tenant', state = 'state' },
  },
  schedules = { row = 'command every [zone] timer:int [job:int]' },
}

local function add_job(ctx, tenant, command)
  local id = ctx.id()
  ctx.state.jobs[id] = { id = id, tenant = tenant, command = command, state = 'open' }
  return ctx.state.jobs[id]
end

local function submit(ctx, tenant, command, priority)
  local job = add_job(ctx, tenant, command)
  local input = { job = job.id, command = command }
  job.task = ctx.task('run', input, { group = tenant, priority = priority })
  return job.id
end

local function finish(ctx, id, err)
  local job = ctx.db.jobs:need(id)
  job.state = not err and 'passed' or err.code == 'CANCELLED' and 'cancelled' or 'failed'
  ctx.db.jobs:put(id, job, { ttl = KEPT_MS })
end

scheduler.tasks = {
  run = {
    timeout = '1h',
    per_group = { running = 2, per_minute = 60 }, -- until `limit` sets others
    progress = function(ctx, input, value) ctx.state.jobs[input.job].progress = value end,
    done = function(ctx, input, _, err)
      if ctx.state.jobs[input.job].task then finish(ctx, input.job, err) end
    end,
    simulate = function(ctx) return ctx.random(5) > 1 or ctx.fail('EXIT', 'a test failed') end,
  },
}

scheduler.commands.submit = {
  args = TENANT .. 'command priority:int(0..9)=5',
  help = 'add a job, and return its id; priority 9 runs first',
  run = submit,
}

scheduler.commands.limit = {
  args = TENANT .. 'running:int(0..1000) per_minute:int(1..1000)',
  help = "limit a tenant's jobs; running = 0 pauses them",
  run = function(ctx, tenant, running, per_minute)
    ctx.task_limit('run', tenant, { running = running, per_minute = per_minute })
  end,
}

scheduler.commands.cancel = {
  args = 'id:int',
  help = 'stop a job or a pipeline; false if it is too late',
  run = function(ctx, id)
    local task = ctx.db.jobs:need(id).task
    if task then return ctx.cancel_task(task) end
    return ctx.cancel_flow(tostring(id))
  end,
}

scheduler.queries.jobs = {
  args = 'tenant',
  help = "a tenant's latest 100 jobs",
  run = function(ctx, tenant)
    return ctx.db.jobs:list { by = 'tenant', keys = tenant, reverse = true, limit = 100 }
  end,
}

local function arm(ctx, key, schedule)
  local due, why = cron.next(schedule.every, ctx.now, schedule.zone)
  if not due then return ctx.fail('BAD_SCHEDULE', why) end
  schedule.timer = ctx.at(due, 'due', key)
  ctx.state.schedules[key] = schedule
  return due
end

function scheduler.timers.due(ctx, key)
  local schedule = ctx.state.schedules[key]
  local last = schedule.job and ctx.state.jobs[schedule.job]
  local busy = last and last.state == 'open' -- jobs must not pile up during a pause
  if not busy then schedule.job = submit(ctx, key[1], schedule.command) end
  arm(ctx, key, schedule)
end

local function unschedule(ctx, tenant, name)
  local old = ctx.db.schedules:take { tenant, name }
  if old then ctx.cancel(old.timer) end
end

scheduler.commands.unschedule = { args = 'tenant name', help = 'end a schedule', run = unschedule }

scheduler.commands.schedule = {
  args = TENANT .. 'name command every [zone]',
  help = 'repeat a job by a cron expression, and return its next time',
  run = function(ctx, tenant, name, command, every, zone)
    unschedule(ctx, tenant, name)
    return arm(ctx, { tenant, name }, { command = command, every = every, zone = zone })
  end,
}

local function run_pipeline(flow, plan)
  local id, options = tonumber(flow.id), { group = plan.tenant }
  local _, err = flow.task('run', { job = id, command = plan.build }, options)
  if not err then
    flow.step('hold', function(ctx) ctx.state.jobs[id].state = 'held' end)
    flow.wait 'approve'
    _, err = flow.task('run', { job = id, command = plan.release }, options)
  end
  flow.step('finish', function(ctx) finish(ctx, id, err) end)
end

local function cancel_pipeline(flow)
  flow.step('cancel', function(ctx) finish(ctx, tonumber(flow.id), { code = 'CANCELLED' }) end)
end

scheduler.flows = { pipeline = { run = run_pipeline, cancel = cancel_pipeline } }

scheduler.commands.pipeline = {
  args = TENANT .. 'build release',
  help = 'add a job that builds, waits for approval, and releases; return its id',
  run = function(ctx, tenant, build, release)
    local id = add_job(ctx, tenant, build .. ', then ' .. release).id
    ctx.start('pipeline', tostring(id), { tenant = tenant, build = build, release = release })
    return id
  end,
}

scheduler.commands.approve = {
  args = 'id:int',
  help = 'let a held pipeline continue',
  run = function(ctx, id)
    if not ctx.signal(tostring(id), 'approve', true, { buffer = false }) then
      return ctx.fail('NOT_HELD', 'this job does not wait for approval')
    end
    ctx.state.jobs[id].state = 'open'
  end,
}

-- What clients do in `tidelock sim examples/scheduler.lua`.
function scheduler.workload(ctx)
  local tenant, last = 'tenant ' .. ctx.random(3), { submit = 1, pipeline = 1 }
  for _, call in ipairs(ctx.results) do last[call.name] = call.result or last[call.name] end
  local calls = {
    { 'submit', tenant, 'make', ctx.random(0, 9) }, { 'cancel', last.submit },
    { 'pipeline', tenant, 'make', 'ship' }, { 'approve', ctx.random(last.pipeline) },
    { 'limit', tenant, ctx.random(0, 9), 600 }, { 'cancel', ctx.random(last.pipeline) },
    { 'schedule', tenant, 'often', 'make', '* * * * *', 'Europe/Berlin' },
    { 'unschedule', tenant, 'often' }, { 'jobs', tenant },
  }
  return calls[ctx.random(#calls)]
end

-- What must hold there after every entry.
function scheduler.invariant(ctx)
  for id in ctx.db.jobs:by('state', 'held') do
    if ctx.flow(tostring(id)).state ~= 'open' then return false, 'no flow holds job ' .. id end
  end
end

return scheduler
