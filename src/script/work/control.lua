-- What a service calls to control its work: ctx.task_limit, ctx.cancel_task and ctx.cancel_flow. common.lua has the rules for this code.
local host, _, work = ...
local at, now, fail = host.at, host.now, host.fail
local COST, task_life, flow_life, queues, flows = work.COST, work.tasks, work.flows, work.queues, work.flows_map

work.on('task_limit', function(ctx, name, group, given)
  task_life.need(name)
  if group == nil then fail('SCRIPT_ERROR', 'ctx.task_limit: the group is nil; for the task as a whole, write ctx.all') end
  group = rawequal(group, ctx.all) and queues.WHOLE or queues.check_group(group, 'ctx.task_limit: the group', 'BAD_ARGS')
  local limits, why = queues.read_limits(given)
  if not limits then fail('SCRIPT_ERROR', 'ctx.task_limit: the limits ' .. why) end
  local had_limits = queues.set(name, group, 'limits', next(limits) and limits)
  if next(limits) and not had_limits then host.admit() end -- a full state must not keep a backlog from draining
end, COST.order)

work.on('cancel_task', function(_, id)
  if id == nil then return false end
  if type(id) ~= 'number' or id ~= id then fail('SCRIPT_ERROR', 'ctx.cancel_task: takes the id that ctx.task has returned') end
  return task_life.stop(id)
end, COST.order)

-- The flow's own step may be the caller, and its advance still uses the flow's row. So a timer does the work, before the next advance.
work.on('cancel_flow', function(_, id)
  work.check_string(id, flow_life.ID_BYTES, 'ctx.cancel_flow: the id', 'BAD_ARGS')
  local row = flow_life.find(id)
  if not row or row.cancelled then return false end
  at(now(), 'cancel', id, row.key)
  if row.timer and row.due <= now() then
    host.cancel(row.due, row.timer)
    row.due, row.timer = now(), at(now(), flow_life.declared[row.name].timer, id)
    flows:put({ 'open', id }, row)
  end
  host.end_replay()
  return true
end, COST.order)

work.on('cancel', function(_, id, key)
  local row = flow_life.find(id)
  if row and row.key == key and not row.cancelled then flow_life.cancel(id, false, task_life.stop) end
end, COST.order)
