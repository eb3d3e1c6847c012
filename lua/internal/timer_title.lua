-- internal/timer_title.lua: names the internal timers of tasks and flows by the service's function that they run, as
-- src/machine/apply/due.c does.

---@param name string MOUNT.TIMER
---@return string? title nil for a timer of the service itself
return function(name)
  local mount, kind, rest = name:match '^([^.]*)%._(%l+)%.?(.*)$'
  if kind == 'done' then return ('done of the task %s.%s'):format(mount, rest) end
  if kind == 'flow' then return ('the flow %s.%s'):format(mount, rest) end
  return kind and 'the tasks and flows of ' .. mount
end
