-- A service with priorities, groups and progress, for tasks.lua.
local m = { name = 'tenants', version = 1, state = { percent = 'map' }, commands = {}, tasks = { run = { per_group = { running = 1 } } } }

function m.tasks.run.progress(ctx, job, percent)
  ctx.db.percent:put(job, percent)
  if percent > 100 then ctx.fail('TOO_MUCH', 'over 100') end
end

function m.commands.submit(ctx, job, tenant, priority) return ctx.task('run', job, { group = tenant, priority = priority }) end

return m
