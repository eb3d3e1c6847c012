-- A service with groups and limits, for task_groups.mjs and pause_tasks_spec.lua.
local shop = { name = 'shop', version = 1, commands = {} }
shop.tasks = { mail = { lease = '1h', timeout = '1h', per_group = { per_minute = 600 } }, charge = {} }

function shop.commands.order(ctx, group, priority) return ctx.task('mail', nil, { group = group, priority = priority }) end
function shop.commands.limit(ctx, running, group) ctx.task_limit('mail', group or ctx.all, { running = running }) end
function shop.commands.cancel(ctx, id) return ctx.cancel_task(id) end
function shop.commands.fill(ctx, count) for group = 1, count do ctx.task('mail', nil, { group = group }) end end

return shop
