-- MOUNT.TASK.progress: passes what workers report during an attempt to the task's function `progress`. common.lua has the rules for this code.
local host, _, work = ...
local fail, COST, task_life, tasks = host.fail, work.COST, work.tasks, work.tasks_map

local REPORTS_MAX, VALUE_BYTES = 100, 4096
local KEY, ATTEMPTS, NOTES = 1, 4, 6 -- as in tasks.lua

---Returns whether the report counts. Raises if the service refuses it.
local function deliver(ctx, name, item)
  local key, progress = { name, 'running', item.id }, task_life.declared[name].progress
  local row = tasks:get(key)
  if not row or row[KEY] ~= item.key or row[ATTEMPTS] ~= item.attempt then return false end
  local notes = row[NOTES] or {}
  if notes.progress and notes.progress[1] == item.attempt and notes.progress[2] >= item.number then return false end
  if not progress then fail('NOT_FOUND', ("the task '%s' declares no function `progress`; add one to the service"):format(name)) end
  if #host.pack(item.value, 'the progress') > VALUE_BYTES then
    fail('TOO_LARGE', 'the progress has over 4,096 bytes; report a summary, and store the rest with a command')
  end
  row[NOTES], notes.progress = notes, { item.attempt, item.number }
  tasks:put(key, row) -- first, because the function may cancel its task
  host.for_user(notes.for_user)
  local parent = ('%s progress %d %.0f'):format(row[KEY], item.attempt, item.number)
  local result, err = host.call(parent, notes.restored, progress, ctx, task_life.input_of(item.id, row), item.value)
  if result == nil and err ~= nil then error(err, 0) end
  return true
end

local function report(ctx, name, items)
  local answers = {}
  if type(items) ~= 'table' or items[1] == nil and next(items) or items[REPORTS_MAX + 1] ~= nil then
    fail('BAD_ARGS', 'reports must be a list of at most 100')
  end
  for i, item in ipairs(items) do
    if type(item) ~= 'table' or type(item.id) ~= 'number' or type(item.attempt) ~= 'number' or type(item.number) ~= 'number' then
      fail('BAD_ARGS', 'a report of progress is { id, key, attempt, number, value }')
    end
    host.charge(COST.item)
    local ok, answer = host.as_timer(pcall, deliver, ctx, name, item)
    if not ok then
      local err = host.reveal(answer)
      local code, message = type(err) == 'table' and rawget(err, 'code'), type(err) == 'table' and rawget(err, 'message')
      answer = { code = type(code) == 'string' and code or 'FAILED', message = type(message) == 'string' and work.shorten(message) or '' }
    end
    answers[i] = answer
  end
  return answers
end

for _, name in ipairs(host.controls_work and task_life.names or {}) do
  work.command(name .. '.progress', 'reports:any', function(ctx, items) return report(ctx, name, items) end)
end
