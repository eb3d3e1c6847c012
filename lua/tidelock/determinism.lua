-- tidelock/determinism.lua: repeats the recorded steps of services in other processes, under conditions that must not matter, compares each
-- step, and shortens a run that differs.
--
-- A run is { modules = { mount = bundle }, seed, now, steps }, with steps as in tidelock.test.
local clients, escape, sys = require 'tools.native.random_calls', require 'internal.escape', require 'tidelock.sys'
local test, wire = require 'tidelock.test', require 'tidelock.wire'

local determinism = {}

local SECONDS = 30 -- limit for shortening
local TIMES = 5 -- tries for differences that depend on chance

-- The conditions for a repeated run. machine: flags of tidelock.machine. restore: before which steps the state goes through a snapshot (n:
-- every nth). tried: each command first runs as a dry run. unasked: queries are left out. times: repeat this often, because the difference may
-- depend on chance. free: costs are not compared. Differences between any two Lua states come first, because all other conditions have them
-- too.
determinism.ways = {
  { name = 'again', what = 'once more: other hash seeds, other addresses', times = TIMES },
  { name = 'restored', what = 'restored from a snapshot before each entry', restore = 1 },
  { name = 'restored now and then', what = 'restored from a snapshot before every fifth entry', restore = 5 },
  { name = 'unasked', what = 'without the queries, which only one node answers', unasked = true },
  { name = 'tried', what = 'with a dry run before each command, as only one node has it', tried = true },
  { name = 'collected', what = 'with all garbage collected before each entry', machine = { collect = true } },
  { name = 'uncollected', what = 'without garbage collection, in a heap that is full of other things',
    machine = { keep = true, ballast = true } },
  { name = 'littered', what = 'with hardly any memory left, for garbage takes it', machine = { litter = true }, free = true },
  { name = 'mixed', what = 'with lists that lie among the fields of their tables', machine = { mixed = true } },
  { name = 'roomy', what = 'with tables that have room to spare', machine = { roomy = true } },
}

local plain = { name = 'plain' }

local function way_named(name)
  for _, way in ipairs(determinism.ways) do if way.name == name then return way end end
end

-- --- in the other process ------------------------------------------------------------------------------------------------------

-- Returns everything that can be observed after each step as text: { digest, ok, answer, events, spent budget }.
local function play(run, way)
  local how = { seed = run.seed, now = run.now, runtime = run.runtime }
  for flag, on in pairs(way.machine or {}) do how[flag] = on end
  local h, out = test.host_of(run.modules, how), {}
  for i, step in ipairs(run.steps) do
    if way.restore and i % way.restore == 0 then h:through_snapshot() end
    if way.tried and step.op == 'call' then h.machine:try(step.name, step.args, step.ticket and wire.pack(step.ticket), step.at) end
    if way.unasked and step.op == 'query' then
      out[i] = {}
    else
      h.clock = step.at
      h.last_events = nil
      local before = h.machine:spent()
      local copy = {}
      for k, v in pairs(step) do copy[k] = v end
      local fine, ok, bytes = pcall(h.step, h, copy)
      local status = h.machine:status()
      out[i] = { status.digest, fine and tostring(ok) or 'parked', fine and bytes or '', h.last_events or '',
        tostring(status.spent - before) }
      if not fine then break end
    end
  end
  h:close()
  return out
end

-- Reads a job, and writes the result in its place.
local function work(path)
  local file = assert(io.open(path, 'rb'))
  local _, job = wire.unpack(file:read('*a'))
  file:close()
  local way = job.way == 'plain' and plain or way_named(job.way)
  local results = {}
  for time = 1, way.times or 1 do
    for i, run in ipairs(job.runs) do results[(time - 1) * #job.runs + i] = play(run, way) end
  end
  file = assert(io.open(path, 'wb'))
  file:write(assert(wire.pack(results)))
  file:close()
end

-- Does a job of the process that started this one, and ends with that process. Returns the exit code.
function determinism.worker(path)
  if not sys.end_with_parent() then return 130 end
  work(path)
  return 0
end

-- --- in this process -----------------------------------------------------------------------------------------------------------

local function read_all(path)
  local file = io.open(path, 'rb')
  if not file then return '' end
  local bytes = file:read('*a')
  file:close()
  return bytes
end

-- Removes from the runs what cannot be packed: the readable form of steps.
local function to_send(runs)
  local out = {}
  for i, run in ipairs(runs) do
    local steps = {}
    for j, s in ipairs(run.steps) do
      steps[j] = { op = s.op, name = s.name, args = s.args, what = s.what, ticket = s.ticket, at = s.at }
    end
    out[i] = { modules = run.modules, seed = run.seed, now = run.now, runtime = run.runtime, steps = steps }
  end
  return out
end

-- Runs all runs under a condition, in a separate process. -> the results; nil, why
local function run_apart(runs, way)
  local path, job_fd = assert(sys.memory_file())
  local log, log_fd = assert(sys.memory_file())
  local file = assert(io.open(path, 'wb'))
  file:write(assert(wire.pack { way = way.name, runs = to_send(runs) }))
  file:close()
  local pid, why = sys.spawn({ sys.exe(), 'test', '--again', path }, log)
  local code = pid and sys.wait(pid, true)
  local _, results
  if code == 0 then _, results = wire.unpack(read_all(path)) else why = why or read_all(log) end
  sys.close(job_fd)
  sys.close(log_fd)
  return results, ('a process that ran them %s ended with %s: %s'):format(way.what or 'plainly', tostring(code), why or '')
end

local function shown(ok, bytes)
  if ok == 'parked' then return 'parked' end
  if bytes == '' then return 'nothing' end
  local text = wire.pack_json(bytes) or '?'
  if #text > 300 then text = text:sub(1, 300) .. '...' end
  return text
end

-- Finds the first step at which two results differ: { step, what, one, other }; nil: none. A different cost is reported only if nothing else
-- differs.
local function first_difference(one, other, free)
  local dearer
  for i = 1, math.max(#one, #other) do
    local a, b = one[i] or { '', 'missing', '', '', '' }, other[i] or { '', 'missing', '', '', '' }
    if #b > 0 then
      if a[2] ~= b[2] or a[3] ~= b[3] then
        return { step = i, what = 'the answer', one = shown(a[2], a[3]), other = shown(b[2], b[3]) }
      end
      if a[4] ~= b[4] then return { step = i, what = 'the events', one = shown('true', a[4]), other = shown('true', b[4]) } end
      if a[1] ~= b[1] then return { step = i, what = 'the state', one = 'digest ' .. a[1], other = 'digest ' .. b[1] } end
      if a[5] ~= b[5] and not dearer and not free then
        dearer = { step = i, what = 'the budget that it takes', one = a[5] .. ' instructions', other = b[5] .. ' instructions' }
      end
    end
  end
  return dearer
end

local function must(results, why)
  if not results then error(why, 0) end
  return results
end

local told_plainly = setmetatable({}, { __mode = 'k' }) -- by list of runs: the plain results, which are compared with those of each condition

local function run_plainly(runs)
  told_plainly[runs] = told_plainly[runs] or must(run_apart(runs, plain))
  return told_plainly[runs]
end

-- Compares runs without and with a condition. -> the number of the first run that differs, and the difference; nil: none
function determinism.compare(runs, way)
  local one, other = run_plainly(runs), must(run_apart(runs, way))
  for i = 1, #other do
    local run = (i - 1) % #runs + 1
    local found = first_difference(one[run], other[i], way.free)
    if found then return run, found end
  end
end

-- Counts the results of the commands and queries in these runs, like tidelock.sim, and all refused steps.
---@return tidelock.sim.call[] calls
---@return integer refused
function determinism.told(runs)
  local calls, refused = {}, 0
  for i, results in ipairs(run_plainly(runs)) do
    local answered = {} -- by ticket: a later command with the same one gets the first one's answer, and has not run
    for j, result in ipairs(results) do
      local step, ok = runs[i].steps[j], result[2] == 'true'
      local ticket = step.ticket and step.ticket[1] ~= '' and wire.pack { step.ticket[1], step.ticket[2] }
      if not ok then refused = refused + 1 end
      local of_service = step.name and not step.name:find '%..*%.' -- workers call MOUNT.TASK.take
      if of_service and (step.op == 'call' or step.op == 'query') and not (ticket and answered[ticket]) then
        local call = calls[step.name]
        if not call then
          call = { name = step.name, query = step.op == 'query', begun = 0, ok = 0, refused = 0, unknown = 0, weight = -1 }
          calls[step.name], calls[#calls + 1] = call, call
        end
        call.begun, call[ok and 'ok' or 'refused'] = call.begun + 1, call[ok and 'ok' or 'refused'] + 1
        local _, err = wire.unpack(result[3])
        local weight = not ok and type(err) == 'table' and clients.weight(err.code, err.message) or -1
        if weight > call.weight then call.refusal, call.weight = ('%s: %s'):format(err.code, err.message), weight end
      end
      if ticket then answered[ticket] = true end
    end
  end
  return calls, refused
end

-- --- making it short -----------------------------------------------------------------------------------------------------------

local function with_steps(run, steps)
  return { modules = run.modules, seed = run.seed, now = run.now, runtime = run.runtime, steps = steps }
end

local function without(steps, from, to)
  local out = {}
  for i, step in ipairs(steps) do if i < from or i > to then out[#out + 1] = step end end
  return out
end

-- Removes steps that the difference does not need: halves, quarters, ... single steps, as long as something differs.
function determinism.shrink(run, way, found)
  local until_ = sys.now() + SECONDS
  local function cut(steps, at) return without(steps, at + 1, #steps) end
  local steps = cut(run.steps, found.step)
  local plainer = {} -- try it without sessions
  for _, s in ipairs(steps) do
    if s.op ~= 'session' then
      plainer[#plainer + 1] = { op = s.op, name = s.name, args = s.args, list = s.list, what = s.what, at = s.at }
    end
  end
  local _, so = determinism.compare({ with_steps(run, plainer) }, way)
  if so then steps, found = cut(plainer, so.step), so end
  local size = math.ceil(#steps / 2)
  while size >= 1 and sys.now() < until_ do
    local runs = {}
    for at = 1, #steps, size do
      if #steps > size then runs[#runs + 1] = with_steps(run, without(steps, at, at + size - 1)) end
    end
    local i, fewer
    if #runs > 0 then i, fewer = determinism.compare(runs, way) end
    if i then
      steps, found = cut(runs[i].steps, fewer.step), fewer
      size = math.min(size, math.ceil(#steps / 2))
    else
      if size == 1 then break end
      size = math.ceil(size / 2)
    end
  end
  return with_steps(run, steps), found
end

-- --- words ---------------------------------------------------------------------------------------------------------------------

local function literal(value)
  if type(value) == 'string' then
    return escape.lua(value)
  elseif type(value) == 'number' then
    if value ~= value then return '0/0' elseif value == 1 / 0 then return '1/0' elseif value == -1 / 0 then return '-1/0' end
    return value == 0 and 1 / value < 0 and '-0' or ('%.17g'):format(value)
  elseif type(value) ~= 'table' then return tostring(value) end
  local keys, parts = {}, {}
  for k in pairs(value) do keys[#keys + 1] = k end
  table.sort(keys, function(a, b)
    if type(a) == type(b) then return a < b end
    return type(a) == 'number'
  end)
  for i, k in ipairs(keys) do parts[i] = (k == i and '' or '[' .. literal(k) .. '] = ') .. literal(value[k]) end
  return #parts == 0 and '{}' or '{ ' .. table.concat(parts, ', ') .. ' }'
end
determinism.literal = literal

-- Writes arguments as they are written in a Lua call.
local function words_of(list)
  local out = {}
  for i = 1, list.n do out[i] = list[i] == nil and 'nil' or literal(list[i]) end
  return table.concat(out, ', ')
end

local function step_line(step, now)
  local at = ('at = %d, '):format(step.at - now)
  if step.op == 'due' then return at .. "op = 'due'" end
  if step.op == 'migrate' then return ('%sop = %q, name = %q'):format(at, step.op, step.name) end
  if step.op == 'session' or step.op == 'limit' then return ('%sop = %q, what = %s'):format(at, step.op, literal(step.what)) end
  local args = 'bytes = ' .. literal(step.args or '')
  if step.list then args = step.list.n == 0 and 'args = {}' or 'args = { ' .. words_of(step.list) .. ' }' end
  return ('%sop = %q, %s%s%s'):format(at, step.op, step.name and ('name = %q, '):format(step.name) or '', args,
    step.ticket and ', ticket = ' .. literal(step.ticket) or '')
end

-- Writes a script that repeats a run under a condition. paths: as for test.host.
function determinism.script(run, way, found, paths)
  local lines = { ('-- %s of the last step differs %s.'):format(found.what, way.what),
    '--   plainly: ' .. found.one, '--   then:    ' .. found.other,
    '-- This is a bug in tidelock: please report it with this script.', 'assert(require \'tidelock.determinism\'.replay {',
    ('  modules = %s, seed = %.0f, now = %.0f, way = %q,'):format(literal(paths), run.seed, run.now, way.name), '  steps = {' }
  for _, step in ipairs(run.steps) do lines[#lines + 1] = '    { ' .. step_line(step, run.now) .. ' },' end
  lines[#lines + 1] = '  },'
  lines[#lines + 1] = '})'
  return table.concat(lines, '\n') .. '\n'
end

-- Does the work of such a script. -> true; or nil, the difference
function determinism.replay(t)
  local way, steps = way_named(t.way), {}
  if not way then error('there is no way ' .. tostring(t.way), 2) end
  for i, s in ipairs(t.steps) do
    local args = s.bytes
    if s.args then args = test.pack_list(table.maxn(s.args), s.args) end
    steps[i] = { op = s.op, name = s.name, args = args, what = s.what, ticket = s.ticket, at = t.now + s.at }
  end
  local i, found = determinism.compare({ { modules = test.bundles(t.modules), seed = t.seed, now = t.now, steps = steps } }, way)
  if not i then return true end
  return nil, ('step %d: %s differs %s: %s, then %s'):format(found.step, found.what, way.what, found.one, found.other)
end

return determinism
