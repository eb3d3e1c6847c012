-- internal/deploy_checks.lua: what a deploy stops at, and the options that pass it; for deploy, dev, scripts and a node's first start.
--
--   local permits = assert(checks.permits { drop = { 'orders' }, accept = { 'shifted@3' } })
--   local stops = checks.split(checks.find(client, before, built, checks.of_code(built, permits)), permits)
--   if stops[1] then return nil, checks.refusal(stops, built) end
--   deploy.send(client, built, before.hash, checks.send_options(permits, built))
local deploy, escape, wire = require 'internal.deploy', require 'internal.escape', require 'tidelock.wire'
local setting = require 'tools.cluster.script_options'
local review, sorted = require 'internal.review', require 'internal.names'.sorted

---@class internal.stop
---@field kind string
---@field text string
---@field option string? the option that passes it, as it is typed; nil: the cluster would refuse the deploy anyway

---@alias internal.permits table<string, true> by the option, as in internal.stop

local checks = {}

local KINDS = { check = true, misfits = true, mount = true, policy = true } -- only dev stops at mount
for kind in pairs(review.KINDS) do KINDS[kind] = true end

---@param given { drop?: string[], accept?: string[] }
---@return internal.permits?
---@return string? why
function checks.permits(given)
  local permits = {}
  for _, name in ipairs(given.drop or {}) do
    if not name:find '^[%w_]+$' then return nil, ('drop %s: name one map, without its mount'):format(name) end
    permits['--drop ' .. name] = true
  end
  for _, word in ipairs(given.accept or {}) do
    if not KINDS[word:match '^(.*)@%d+$'] then
      return nil, ('accept %s: write KIND@VERSION, such as shifted@3; the kinds are %s'):format(word, table.concat(sorted(KINDS), ', '))
    end
    permits['--accept ' .. word] = true
  end
  return permits
end

--- Answers what needs the analysis of `check`. A script on virtual time cannot load that, and asks the command that runs it.
---@param verb 'version'|'findings'|'readings' the last makes no generated calls
---@param bundle string
---@param path string
---@return string packed
function checks.analyse(verb, bundle, path)
  if verb ~= 'version' then return wire.pack(require 'cli.check'.findings({ bundle = bundle, path = path }, verb == 'readings')) end
  local loads, is = pcall(require 'tools.check.module'.load, bundle)
  return wire.pack(loads and is.version or 1)
end

local function analyse(verb, built) return (select(2, wire.unpack((setting.analyse or checks.analyse)(verb, built.bundle, built.path)))) end

--- Returns KIND@VERSION.
---@param kind string
---@param built table as deploy.build returns it
---@return string
function checks.word(kind, built) return ('%s@%.0f'):format(kind, built.shape and built.shape.version or analyse('version', built)) end

---@param kind string
---@param built table
---@param text string
---@return internal.stop
function checks.stop(kind, built, text) return { kind = kind, text = text, option = '--accept ' .. checks.word(kind, built) } end

--- Lists the findings of `check`, which need no cluster. Accepted ones are not looked for, because that takes time.
---@param built table
---@param permits internal.permits
---@param only_reads boolean? makes no generated calls
---@return internal.stop[]
function checks.of_code(built, permits, only_reads)
  local stops = {}
  if permits['--accept ' .. checks.word('check', built)] then return stops end
  for i, text in ipairs(analyse(only_reads and 'readings' or 'findings', built)) do stops[i] = checks.stop('check', built, text) end
  return stops
end

--- Adds the maps whose rows the deploy would delete. A migrate may empty them first, so then only the cluster can tell.
---@param stops internal.stop[]
---@param reviewed internal.review
local function add_losses(stops, reviewed)
  local before, built = reviewed.before, reviewed.built
  if not (before.shape and built.shape) or deploy.runs_migrate(before, built) then return end
  local kept, counts = deploy.kept_members(before, built), reviewed:listed().rows or {}
  for _, map in ipairs(sorted(before.shape.state)) do
    local rows = counts[map] or 0
    if rows > 0 and not kept[map] then
      local text = ('this would remove %s.%s with %.0f %s%s'):format(built.mount, map, rows, rows == 1 and 'row' or 'rows',
        map == 'vars' and ', the values of its variables' or '; if the map was renamed, name it in `was`')
      table.insert(stops, { kind = 'drop', text = text, option = '--drop ' .. map })
    end
  end
end

--- Lists what a deploy would do to a cluster, as far as that is known before it is sent.
---@param client table
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@param stops internal.stop[] as checks.of_code returns them; the others are added
---@param output internal.policy_output? where the trial of a policy is printed
---@return internal.stop[] stops
---@return internal.review
---@return tidelock.policy_preview?
function checks.find(client, before, built, stops, output)
  local reviewed, preview, failure = review.of(client, before, built), nil, nil
  add_losses(stops, reviewed)
  for _, warning in ipairs(reviewed.warnings) do
    table.insert(stops, reviewed:is_refusal(warning) and warning or checks.stop(warning.kind, built, warning.text))
  end
  if built.kind == 'policy' then preview, failure = require 'cli.deploy_policy'(client, built, output) end
  if failure then table.insert(stops, checks.stop('policy', built, failure)) end
  return stops, reviewed, preview
end

---@param stops internal.stop[]
---@param permits internal.permits
---@return internal.stop[] unpermitted
---@return internal.stop[] permitted
function checks.split(stops, permits)
  local unpermitted, permitted = {}, {}
  for _, stop in ipairs(stops) do table.insert(permits[stop.option] and permitted or unpermitted, stop) end
  return unpermitted, permitted
end

--- Returns the options of deploy.send that let the cluster do what is permitted.
---@param permits internal.permits
---@param built table
---@param options table? to add them to
---@return table
function checks.send_options(permits, built, options)
  options = options or {}
  if built.kind ~= 'machine' then return options end
  for _, option in ipairs(sorted(permits)) do
    local name = option:match '^%-%-drop (.*)'
    options.drop = name and { name, unpack(options.drop or {}) } or options.drop
  end
  options.accept_misfits = permits['--accept ' .. checks.word('misfits', built)]
  return options
end

--- Describes stops in one line each.
---@param stops internal.stop[]
---@param is_lua boolean? names the options as a Lua script writes them
---@return string lines
---@return string? options that pass all of them; nil: none would
function checks.describe(stops, is_lua)
  local lines, seen, options, lists, is_final = {}, {}, {}, {}, false
  for _, stop in ipairs(stops) do
    local line = ('  %s: %s'):format(stop.kind, escape.line(stop.text))
    if not seen[line] then table.insert(lines, line) end
    if not stop.option then
      is_final = true
    elseif not seen[stop.option] then
      local key, value = stop.option:match '^%-%-(%S+) (.*)'
      lists[key] = (lists[key] and lists[key] .. ', ' or '') .. ("'%s'"):format(value)
      table.insert(options, stop.option)
    end
    seen[line], seen[stop.option or line] = true, true
  end
  if is_lua then
    options = {}
    for i, key in ipairs(sorted(lists)) do options[i] = ('%s = { %s }'):format(key, lists[key]) end
  end
  return table.concat(lines, '\n'), not is_final and table.concat(options, is_lua and ', ' or ' ') or nil
end

--- Returns the error of a deploy that has stopped.
---@param stops internal.stop[]
---@param built table
---@param is_lua boolean? as for checks.describe
---@return { code: string, definite: true, message: string, stops: internal.stop[] }
function checks.refusal(stops, built, is_lua)
  assert(stops[1])
  local lines, options = checks.describe(stops, is_lua)
  for _, stop in ipairs(stops) do stop.text = escape.controls(stop.text) end -- constants may hold any bytes
  local excuse = stops[1].kind == 'check' and ' (or end a line that is right with `-- check: as it is`)' or ''
  local remedy = options and ', or if you want exactly this, add: ' .. options or '; the cluster does not take it as it is'
  return { code = 'CONFLICT', definite = true, stops = stops,
    message = ('%s was not deployed, and nothing was changed:\n%s\nCorrect the code%s%s'):format(built.path, lines, excuse, remedy) }
end

--- Checks the modules that form a cluster. A file that cannot be built is left to the nodes, which say why.
---@param words string[] [NAME=]FILE, which are known not to crash the parser
---@param given { accept: string[]?, only_reads: boolean? }
---@param is_lua boolean? as for checks.describe
---@return string? refusal
---@return table[] builds
function checks.of_founders(words, given, is_lua)
  local builds, refusals, permits, wrong = {}, {}, checks.permits(given)
  if not permits then return (is_lua and '' or '--') .. wrong, builds end
  for _, word in ipairs(words) do builds[#builds + 1] = deploy.build(word, 'any', true) end
  for _, built in ipairs(builds) do
    local stops = checks.of_code(built, permits, given.only_reads)
    if stops[1] then table.insert(refusals, checks.refusal(stops, built, is_lua).message) end
  end
  return refusals[1] and table.concat(refusals, '\n'), builds
end

return checks
