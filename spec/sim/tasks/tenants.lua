-- A service with priorities, groups, limits, cancellations and progress. It keeps its own record of the limits that it has set, so that
-- tasks_spec.lua can judge the log without the library's bookkeeping.
local VERSION = 1
local PER_GROUP = ({ { running = 2 }, { running = 1, per_minute = 8 }, { running = 3, per_minute = 12 } })[VERSION % 3 + 1]
local TENANTS, WHOLE, OPEN_MAX, FLOWS = { 'ann', 'bob', 'cy' }, '*', 30, 4

local m = { name = 'tenants', version = VERSION, state = { open = 'map', limits = 'map', progress = 'map', totals = 'map' }, commands = {},
  queries = {}, flows = {} }

m.tasks = { run = { tries = 3, lease = '600ms', timeout = '2s', backoff = '100ms', per_group = PER_GROUP } }

function m.tasks.run.done(ctx, input, result, err)
  ctx.db.open:del(input.job)
  ctx.db.totals:add('done', 1)
  ctx.db.progress:del(input.job)
  ctx.db.totals:add(result and 'succeeded' or err.code, 1)
end

function m.tasks.run.progress(ctx, input, value) ctx.db.progress:put(input.job, { index = ctx.index, value = value }) end

local function run_job(flow, order)
  local job = flow.step('name', function(ctx) return ctx.id() end)
  return (flow.task('run', { job = job, group = order.group }, order))
end

m.flows.plain = run_job
m.flows.undoing = { run = run_job, cancel = function(flow) flow.step('undo', function(ctx) ctx.db.totals:add('undone', 1) end) end }

function m.commands.submit(ctx, order)
  if ctx.db.open:len() >= OPEN_MAX then return end
  local job = ctx.id()
  ctx.db.open:put(job, ctx.task('run', { job = job, group = order.group }, order))
end

function m.commands.start(ctx, n, order)
  local known = ctx.flow('flow ' .. n)
  if not known or known.state == 'ended' then ctx.start(n % 2 == 0 and 'plain' or 'undoing', 'flow ' .. n, order, { replace = true }) end
end

function m.commands.stop(ctx, n) ctx.db.totals:add('flows_cancelled', ctx.cancel_flow('flow ' .. n) and 1 or 0) end

function m.commands.cancel(ctx, n)
  local task
  for _, id in ctx.db.open:pairs(ctx.all, { limit = n }) do task = id end
  return ctx.cancel_task(task)
end

function m.commands.limit(ctx, group, limits)
  ctx.task_limit('run', group == WHOLE and ctx.all or group, limits)
  ctx.db.limits:put(group, limits)
end

function m.queries.record(ctx)
  local record = { per_group = PER_GROUP, version = VERSION, limits = {}, progress = {}, totals = {} }
  for _, name in ipairs { 'limits', 'progress', 'totals' } do
    for key, row in ctx.db[name]:pairs() do record[name][tostring(key)] = row end
  end
  return record
end

function m.workload(ctx)
  local function any(list) return list[ctx.random(#list)] or nil end
  local order = { group = TENANTS[ctx.random(#TENANTS + 1)], priority = any { false, false, 0, 9 } }
  local limits = { running = any { false, false, 0, 1, 2, 4 }, per_minute = any { false, false, false, 5, 20 } }
  local submit = { 'submit', order }
  return any { submit, submit, submit, submit, submit, { 'start', ctx.random(FLOWS), order }, { 'stop', ctx.random(FLOWS) },
    { 'cancel', ctx.random(OPEN_MAX) }, { 'limit', order.group or WHOLE, limits } }
end

return m
