-- tools/cluster/options.lua: the keys that the tables of options in tidelock.cluster may have. Any other key is an error.
local options = {}

-- By method, and by the position of the argument.
local KEYS = {
  change_members = { 'add by demote promote remove replace', 'at_once expected force timeout why' },
  check_history = { [2] = 'seconds' },
  corrupt = { [2] = 'at bytes file' },
  cut = { [3] = 'one_way' },
  deploy = { [2] = 'any_version budget keep_rows kind strict' },
  lose = { 'doubled lost overtaken' },
  prompt = { [2] = 'kill' },
  report = { 'html svg title trace' },
  session = { 'keep renew ttl' },
  slow = { 'from links to', 'disk links script snapshots' },
  undeploy = { [2] = 'abort kind' },
  wait_commit = { 'within', 'within' },
  wait_equal = { 'within' },
  wait_leader = { 'not_node within' },
  watch = { [2] = 'from node prefix' },
  with = { 'name node read role session timeout token user' },
  work = { [3] = 'concurrency log name on_error' },
}

local CLUSTER_KEYS = 'direct flags format founders latency machine machines may_fail mode nodes policy ports priorities seed snapshots tags '
  .. 'timeout title zones'
local IGNORED = {
  live = { where = "in mode 'live'", 'seed' },
  sim = { where = "in mode 'sim'", 'direct', 'flags', 'ports' },
  ['function'] = { where = 'on a worker that is a function', 'log' },
  command = { where = 'on a worker that is a command', 'on_error' },
}

---@param given any
---@param keys? string separated by spaces; without it, those of a cluster
---@return string? why a key is refused
function options.unknown(given, keys)
  keys = keys or CLUSTER_KEYS
  local is_options = type(given) == 'table' and not (given.cluster and given.id) -- some methods take a node in the same position
  for key in pairs(is_options and given or {}) do
    if type(key) ~= 'string' or not (' ' .. keys .. ' '):find(' ' .. key .. ' ', 1, true) then
      return ('unknown key %s; there are %s'):format(tostring(key), (keys:gsub(' ', ', ')))
    end
  end
end

--- Makes the methods of a class check their options before they run.
---@param class table
function options.enforce(class)
  for name, positions in pairs(KEYS) do
    local method = class[name]
    class[name] = method and function(self, ...)
      for i = 1, select('#', ...) do
        local why = positions[i] and options.unknown(select(i, ...), positions[i])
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
