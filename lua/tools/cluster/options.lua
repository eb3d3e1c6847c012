-- tools/cluster/options.lua: the options of tidelock.cluster. An unknown key or a value of another kind is an error.
local shared, setting = require 'tidelock.options', require 'tools.cluster.script_options'

local options = {}

---@diagnostic disable-next-line: duplicate-set-field
if setting.clock then shared.write = function(line) setting.say(line, true) end end

-- By method, and by the position of the argument. `any` is for values that the method checks.
local KEYS = {
  change_members = { 'add:any by:any demote:any promote:any remove:any replace:any',
    'at_once:boolean expected:number force:boolean timeout:ms why:string' },
  check_history = { [2] = 'seconds:number' },
  corrupt = { [2] = 'at:any bytes:number file:any' },
  crash = { [2] = 'keep:boolean' },
  cut = { [3] = 'one_way:boolean' },
  deploy = { [2] = 'accept:table any_version:boolean budget:number drop:table kind:text' },
  display = { 'block:string file:string mark:any title:string', 'title:string' },
  hold_entries = { [2] = 'from:any' },
  lose = { 'doubled:number lost:number overtaken:number' },
  prompt = { [2] = 'kill:any start:any' },
  report = { 'html:any svg:any title:string trace:any' },
  session = { 'keep:boolean renew:boolean ttl:ms' },
  slow = { 'from:any links:number to:any', 'disk:number links:number script:number snapshots:number' },
  undeploy = { [2] = 'abort:boolean kind:text' },
  wait_commit = { 'within:number', 'within:number' },
  wait_equal = { 'within:number' },
  wait_leader = { 'not_node:any within:number' },
  watch = { [2] = 'from:text node:any prefix:string' },
  with = { 'name:any node:any read:any role:any session:any timeout:any token:any user:any' },
  work = { [3] = 'concurrency:number log:text name:any on_error:function' },
}

local CLUSTER_KEYS = 'accept:table direct:boolean flags:any format:text founders:any latency:any machine:any machines:any may_fail:boolean '
  .. 'mode:any nodes:any policy:text ports:any prevote:any priorities:any seed:any snapshots:any tags:any timeout:any title:any zones:any'
local IGNORED = {
  live = { where = "in mode 'live'", 'seed' },
  sim = { where = "in mode 'sim'", 'direct', 'flags', 'ports' },
  ['function'] = { where = 'on a worker that is a function', 'log' },
  command = { where = 'on a worker that is a command', 'on_error' },
}

---@param given any
---@param keys? string as in tidelock/options.lua; without it, those of a cluster
---@return string? why an option is refused
function options.check(given, keys)
  if type(given) ~= 'table' or given.cluster and given.id then return nil end -- some methods take a node in the same position
  return shared.fault(given, keys or CLUSTER_KEYS)
end

--- Makes the methods of a class check their options before they run.
---@param class table
function options.enforce(class)
  for name, positions in pairs(KEYS) do
    local method = class[name]
    class[name] = method and function(self, ...)
      for i = 1, select('#', ...) do
        local why = positions[i] and options.check((select(i, ...)), positions[i])
        if why then error(name .. ': ' .. why, 2) end
      end
      return method(self, ...) -- a tail call, so the method's errors still name the script's line
    end
  end
end

--- Prints a note for each option that a cluster or a worker cannot honour. These are no errors, so that a script runs in both modes.
---@param given table
---@param sort 'live'|'sim'|'function'|'command'
---@param warn fun(text: string) writes to standard error, because the output belongs to the script
function options.note_ignored(given, sort, warn)
  for _, key in ipairs(IGNORED[sort]) do
    if given[key] then warn(('note: the option %s has no effect %s\n'):format(key, IGNORED[sort].where)) end
  end
end

return options
