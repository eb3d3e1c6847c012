-- cli/dev_workers.lua: starts the workers of `tidelock dev --work`, and says when a task has none.
local work = require 'cli.work'

local dev_workers = {}

local CONCURRENCY = 4
local CHECKS = 2 -- a worker in another terminal takes a task within one interval between checks

-- Reads the values of --work. Ends the command if one is wrong.
---@param values? string[] [MOUNT.]TASK=COMMAND
---@param cli table
---@return table<string, string[]> commands by [MOUNT.]TASK
function dev_workers.parse(values, cli)
  local commands = {}
  for _, value in ipairs(values or {}) do
    local task, line = value:match '^([%w_.]+)=(.*%S.*)$'
    if not task then cli.stop(2, '--work ', value, ': name a task and a command, like --work charge=./charge.sh') end
    if commands[task] then cli.stop(2, '--work names the task ', task, ' twice') end
    commands[task] = {}
    for word in line:gmatch '%S+' do table.insert(commands[task], word) end
    work.check_program(commands[task][1], cli)
  end
  return commands
end

-- A worker starts when its task first appears in the status, so the user may declare the task later.
---@param cluster table
---@param commands table<string, string[]> from dev_workers.parse
---@param cli table
---@return fun(counts: table) check to be called every second, with the field `work` of a node's status
function dev_workers.new(cluster, commands, cli)
  local workers, waiting, used, checks = {}, {}, {}, 0
  return function(counts)
    for mount, of_mount in pairs(counts) do
      for task, count in pairs(of_mount.tasks) do
        local name = mount .. '.' .. task
        local given = commands[name] and name or commands[task] and task
        if given and not workers[name] then
          workers[name], used[given] = cluster:work(name, commands[given], { concurrency = CONCURRENCY }), true
        end
        local may_run = count.ready > 0 and (not of_mount.ready_since or of_mount.ready_since[task]) -- it omits paused and limited tasks
        local unserved = may_run and count.running == 0 and not (given and workers[name]:alive())
        waiting[name] = unserved and (waiting[name] or 0) + 1 or 0
        if waiting[name] == CHECKS then
          cli.say(name, ' has tasks but no worker; start one with: tidelock work ', name, ' --to ', cluster.to, ' -- COMMAND')
        end
      end
    end
    checks = checks + 1
    for task in pairs(checks == CHECKS and commands or {}) do
      if not used[task] then cli.say('--work: no service declares the task ', task, ' yet') end
    end
  end
end

return dev_workers
