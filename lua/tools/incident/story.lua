-- tools/incident/story.lua: puts the records of all nodes and the log together: one list of steps on one clock, and how it all ended.
--
--   local told = story.make { records = , ids = , source = , directory = , from = , to = }     raises a sentence if it cannot
--
--   records     by id: a node's answer to tidelock.recorded, with `offset`: its boot_ms plus that is the common clock, in ms
--   ids         the voters, in order
--   source      of tools/replay/past.lua
--   directory   gets the state at the beginning
--   from, to    { ago = ms }, { ms = cluster time } or { index = }; nil: as far as there are records
--
-- The result has: ids, election, heartbeat, began (cluster time), lasts (ms), limit (why it begins no earlier), index and last (of the state
-- at the beginning, and at the end), paced, leader, steps (tools/incident/faults.lua; times from 0), notes, sums, and `outcome`.
local faults, requests = require 'tools.incident.faults', require 'tools.incident.requests'
local native, wire, outcome = require 'tools.native.incident', require 'tidelock.wire', require 'tools.incident.outcome'

local story = { WINDOW_MS = 600000, ENTRIES_MAX = 100000, BYTES_MAX = 64 * 1024 * 1024 }

local TICK = 1e-5    -- ms between steps that must keep their order
local NEAR_MS = 5    -- the clocks of two nodes agree this well
local EDGE_MS = 50   -- a fault may have been noticed so much before the last entry that got through
local LOST_MS = 250  -- a request that got nowhere met a fault within this time
local GROUP_MS = 100 -- steps of a migration within this time are one line
local START_MS = 1000 -- nodes that start within this time of the beginning lack nothing
local ALL_STARTED = 'no node has run for longer'

-- The simulated cluster begins after the last of these entries.
local foundations = { configuration = 'the members changed', bundle = 'the cluster formed', runtime = 'the runtime changed' }

local function must(value, why)
  if value == nil then error(type(why) == 'table' and why.message or why, 0) end
  return value
end

-- --- clocks ---

local function to_common_clock(record, zero)
  local function move(list, ...)
    for _, one in ipairs(list) do
      for _, field in ipairs { ... } do one[field] = one[field] + record.offset - zero end
    end
  end
  for _, ring in ipairs { 'events', 'delays', 'commands', 'deploys' } do
    record[ring .. '_lost'] = record[ring .. '_lost'] > 0 and record[ring .. '_lost'] + record.offset - zero or -math.huge
  end
  move({ record }, 'began', 'now')
  for _, name in ipairs { 'events', 'delays', 'seconds' } do move(record[name], 'at') end
  for _, name in ipairs { 'commands', 'deploys' } do move(record[name], 'began', 'ended') end
end

-- Leaders have noted both clocks each second. Returns a function that converts one clock into the other by the nearest note: convert('stamp',
-- 'at', STAMP). Without any note, a wall clock must do.
local function converter(records)
  local notes = {}
  for _, record in pairs(records) do
    for _, second in ipairs(record.seconds) do if second.stamp > 0 then notes[#notes + 1] = second end end
  end
  local _, any = next(records)
  notes[1] = notes[1] or { at = any.now, stamp = any.wall }
  table.sort(notes, function(a, b) return a.stamp < b.stamp end)
  return function(from, to, value)
    local low, high = 1, #notes
    while high - low > 1 do
      local middle = math.floor((low + high) / 2)
      if notes[middle][from] <= value then low = middle else high = middle end
    end
    local near = value - notes[low][from] <= notes[high][from] - value and notes[low] or notes[high]
    return near[to] + value - near[from]
  end
end

local function time_of(moment, source, convert)
  if moment.ago then return -moment.ago end
  local stamp = moment.ms or must(native.entries(must(source:records(moment.index, 0)))[1], 'the log has no such entry yet').stamp
  return convert('stamp', 'at', stamp)
end

-- Returns the earliest time of which the nodes know enough, and why.
local function horizon(records)
  local at, why = math.huge, ALL_STARTED
  for _, record in pairs(records) do at = math.min(at, record.began) end
  for _, record in pairs(records) do
    if record.events_lost > at then at, why = record.events_lost, ('node %d has dropped older events'):format(record.id) end
  end
  if at < -story.WINDOW_MS then return -story.WINDOW_MS, 'nodes keep no more' end
  return at, why
end

-- --- the log ---

-- Reads the newest entries after `first` and up to `last` that fit the bounds. -> the entries; the last of `foundations`, which is before them
local function read_entries(source, first, last)
  local all, oldest, bytes, foundation = {}, first + 1, 0, nil
  while first < last do
    local some = native.entries((must(source:records(first + 1, 0))))
    if not some[1] then break end
    for _, entry in ipairs(some) do
      if entry.index > last then break end
      all[entry.index], first, bytes = entry, entry.index, bytes + #entry.record
      if foundations[entry.kind] then foundation = entry end
      while bytes > story.BYTES_MAX or foundation and oldest <= foundation.index do
        bytes = bytes - #all[oldest].record
        all[oldest], oldest = nil, oldest + 1
      end
    end
  end
  local entries = {}
  for index = oldest, first do entries[#entries + 1] = all[index] end
  return entries, oldest - 1, foundation
end

-- Gives each entry its leader and its time: in the order of the log, and within the term of that leader.
local function place(entries, leaders, convert, told, from, to)
  local at, number, before = from, 0, nil
  local known = {}
  for _, id in ipairs(told.ids) do known[id] = true end
  for _, entry in ipairs(entries) do
    while leaders[number + 1] and leaders[number + 1].term <= entry.term do number = number + 1 end
    local leader, later = leaders[number] or { at = from }, leaders[number + 1]
    local own = math.min(convert('stamp', 'at', entry.stamp), later and later.at - 3 or to, to)
    at = math.max(at, own, leader.at) + TICK
    entry.at, entry.leader = at, known[leader.node] and leader.node or told.ids[1]
    if before and before.term ~= entry.term then before.closes = true end
    before = entry
  end
end

-- --- order ---

-- Clocks cannot order events that are close together, but the log can. The last entry of a term got through before the leader's fault began.
local function after_last_entries(steps, entries)
  for _, entry in ipairs(entries) do
    for _, step in ipairs(entry.closes and steps or {}) do
      local near = step[1] <= entry.at and step[1] > entry.at - EDGE_MS and (step.ends or math.huge) > entry.at + 1
      if step.fault and near and (step[3] == entry.leader or step[4] == entry.leader) then step[1] = entry.at + TICK / 2 end
    end
  end
end

-- A request that left its node, or got an entry, and is not in the log came after the faults that it met, and before the next election.
-- unled: it found no leader, so it met the fault at once, which may be that the leader gave up.
local function after_faults(request, steps, unled)
  local began = request[1]
  local latest = math.min(request.ended, began + (unled and 0 or LOST_MS)) + EDGE_MS
  for _, step in ipairs(steps) do
    if step[2] == 'time_out' and step[1] >= began then latest = math.min(latest, step[1] - TICK) end
  end
  request[1] = began - TICK
  for _, step in ipairs(steps) do
    local is_met = step.fault and (unled or step[2] ~= 'step_down')
    if is_met and step[1] >= request[1] and step[1] <= latest then request[1] = step[1] + TICK / 4 end
  end
end

-- A request that found no leader came after the leader's fault, which its node may have noticed before the others. It ends when it did:
-- later it might find the next leader.
local function after_leader(request, steps)
  local began, how = request[1], request[3]
  after_faults(request, steps, true)
  how.timeout = math.max(1, how.timeout - math.ceil(request[1] - began))
end

-- A request that was refused as BUSY came after a deploy, and before the end of its migration. A command is refused until the new code is
-- in force, a deploy until the old rows are removed.
local function within_migration(request, edges)
  local at, began, ended = request[1], nil, nil
  for _, edge in ipairs(edges) do
    if edge[2] == 'deploy' and edge[1] <= at + NEAR_MS then began, ended = edge, nil
    elseif edge.turns and edge[1] <= at and (not ended or request[2] == 'deploy') then ended = edge end
  end
  if ended and at - ended[1] < LOST_MS then request[1] = ended[1] - TICK / 4
  elseif began and at <= began[1] then request[1] = began[1] + TICK / 4 end
end

-- A request that is not in the log must not reach a new leader. Milliseconds decide whether a node forwards it to the old leader or holds it
-- for the new one. So a request that could be open during an election stays at its node, and the winner gets it before that election.
local function keep_from_new_leaders(request, steps)
  local how = request[3]
  for _, step in ipairs(steps) do
    if step[2] == 'leads' and request[1] <= step[1] + EDGE_MS and request[1] + how.timeout + requests.SCAN_MS >= step.began then
      how.forward = false
      if how.node == step[3] and request[1] < step[1] then request[1] = math.min(request[1], step.began - TICK) end
    end
  end
end

local function order_failed(failed, steps, logged)
  local edges = {}
  for _, step in ipairs(logged) do if step.turns or step[2] == 'deploy' and step[3].paced then edges[#edges + 1] = step end end
  for _, request in ipairs(failed) do
    local how = request[3]
    if how.failed == 'BUSY' then within_migration(request, edges)
    elseif request.ended and how.failed == 'NO_LEADER' and how.forward ~= false then after_leader(request, steps)
    elseif request.ended then after_faults(request, steps) end
    if request.ended then keep_from_new_leaders(request, steps) end
  end
end

-- Sorts the steps of some lists, lets their times begin at `from`, and joins steps of a migration.
local function in_order(from, ...)
  local all, steps = {}, {}
  for _, list in ipairs { ... } do
    for _, step in ipairs(list) do all[#all + 1], step.number = step, #all end
  end
  table.sort(all, function(a, b)
    if a[1] ~= b[1] then return a[1] < b[1] end
    return a.number < b.number
  end)
  for _, step in ipairs(all) do
    local last = steps[#steps]
    step[1] = math.max(0, math.floor(step[1] - from))
    if step[2] == 'migrate' and last and last[2] == 'migrate' and last[3] == step[3] and not last.turns and step[1] - last[1] < GROUP_MS then
      last[4], last[5], last.turns = last[4] + 1, step[5], step.turns
    else steps[#steps + 1] = step end
  end
  return steps
end

-- --- what the script cannot show ---

local function seconds(ms) return ('%.1f s'):format(ms / 1000) end

local rings = { { 'delays', 'silences and slow writes' }, { 'commands', 'failed commands' }, { 'deploys', 'failed deploys' } }

-- Says what the script has of a node whose record is lost, wholly or up to its start, and what it lacks.
local function note_lost(told, id, record, from)
  local notes, killed = told.notes, nil
  for _, step in ipairs(told.steps) do if step[2] == 'kill' and step[3] == id and step[1] > 0 then killed = step[1] end end
  if record and not killed and record.began <= from + START_MS then return end
  local start = record and seconds(record.began - from)
  notes[#notes + 1] = (record and ('node %d has a record from %s on, when it started'):format(id, start)
    or ('node %d has given no record'):format(id)) .. (killed and (': it is played as killed at %s, when the others lost their links to it, '
    .. 'though it may have stopped or been cut off'):format(seconds(killed)) or ': the script has what the others saw of it')
  notes[#notes + 1] = ('the script lacks the requests that failed at node %d%s, its time-outs and slow writes, and why it %s'):format(id,
    record and ' before ' .. start or '', record and 'ended; an earlier restart shows as links that fail' or 'does not answer')
end

local function add_notes(told, records, left_out, from, to)
  local notes, sums = told.notes, told.sums
  if told.limit == ALL_STARTED then
    notes[#notes + 1] = 'no node has a record of the time before: the script lacks what ended them, and begins with the state that they found'
  end
  for _, id in ipairs(told.ids) do
    local record = records[id]
    note_lost(told, id, record, from)
    for _, ring in ipairs(record and rings or {}) do
      local lost = record[ring[1] .. '_lost']
      if lost > from then notes[#notes + 1] = ('node %d has dropped its %s before %s'):format(id, ring[2], seconds(lost - from)) end
    end
    for _, second in ipairs(record and record.seconds or {}) do
      if second.at + 1000 > from and second.at <= to then
        for name in pairs(sums) do sums[name] = sums[name] + second[name] end
      end
    end
  end
  local calls = {}
  for _, step in ipairs(told.steps) do if step[2] == 'call' then calls[#calls + 1] = { how = step[3] } end end
  notes[#notes + 1] = outcome.tasks_note(calls)
  local kinds = {}
  for what, count in pairs(left_out) do kinds[#kinds + 1] = ('%s are not played: %d'):format(what, count) end
  table.sort(kinds)
  for _, text in ipairs(kinds) do notes[#notes + 1] = text end
end

-- Decides which time and which entries are played. -> from, to, the time from which requests are played, the entries
local function choose(given, told, convert)
  local source, to = given.source, 0
  local from, limit = horizon(given.records)
  if given.to then to = math.min(to, time_of(given.to, source, convert)) end
  local wanted = given.from and time_of(given.from, source, convert)
  if wanted and wanted >= to then error(('--from is not before %s: give an earlier time'):format(given.to and '--until' or 'now'), 0) end
  if wanted and wanted > from then from, limit = wanted, '--from says so' end
  if from >= to then error(('nothing is left to play: the records begin %s ago, because %s'):format(seconds(-from), limit), 0) end
  local reach = must(source:reach())
  local function index_at(at) return source:index_at(math.floor(convert('at', 'stamp', at))) end
  local first, last = index_at(from), given.to and (given.to.index or index_at(to) or 0) or reach.last
  if last < reach.first then error('the log does not reach back to --until any more: give a later time', 0) end
  local entries, index, foundation = read_entries(source, math.max(first or 0, reach.first, last - story.ENTRIES_MAX), last)
  local begins = from
  if foundation and foundation.index == index then
    local at = math.min(to, convert('stamp', 'at', foundation.stamp) + 1)
    if at > from then from, begins, limit = at, at, foundations[foundation.kind] .. ' then' end
  elseif index ~= first and entries[1] and convert('stamp', 'at', entries[1].stamp) > from then
    begins = convert('stamp', 'at', entries[1].stamp)
    told.notes[1] = ('requests are played from %s on, for %s; the state has those before, and its clock is ahead by as much'):format(
      seconds(begins - from), index > reach.first and 'a script has at most 100,000 entries and 64 MiB (choose others with --until)'
        or 'the log begins there')
  end
  told.index, told.last, told.limit = index, index + #entries, limit
  return from, to, begins, entries
end

function story.make(given)
  local records, zero = given.records, -math.huge
  for _, record in pairs(records) do zero = math.max(zero, record.now + record.offset) end
  for _, record in pairs(records) do to_common_clock(record, zero) end
  local _, any = next(records)
  local told = { ids = given.ids, election = any.election, heartbeat = any.heartbeat, notes = {},
    sums = { sent = 0, received = 0, writes = 0, commands_failed = 0, others_failed = 0 } }
  local convert, leaders, left_out = converter(records), faults.leaders(records, given.ids), {}
  local from, to, begins, entries = choose(given, told, convert)
  told.began, told.lasts = math.floor(convert('at', 'stamp', from)), math.ceil(to - from)
  place(entries, leaders, convert, told, from, to)

  local m = must(given.source:machine_at(told.index))
  must(native.save_state(m, given.directory))
  told.paced, told.runtime = m:status().migrating ~= nil, native.older_runtime(m)
  local logged = requests.of_log(m, entries, left_out)
  told.outcome = { leaders = {}, code = outcome.code(select(2, wire.unpack(m:info()))), rows = native.rows(m) }
  m:close()

  local steps
  steps, told.leader = faults.steps(records, given.ids, leaders, from, to)
  local failed = requests.failed(records, given.ids, logged, begins, to, left_out)
  after_last_entries(steps, entries)
  order_failed(failed, steps, logged)
  told.steps = in_order(from, steps, logged, failed)
  told.outcome.leaders[1] = told.leader
  for _, step in ipairs(told.steps) do if step[2] == 'leads' then table.insert(told.outcome.leaders, step[3]) end end
  add_notes(told, records, left_out, from, to)
  return told
end

return story
