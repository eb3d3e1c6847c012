-- tools/incident/faults.lua: finds in the records of all nodes what happened to them, their links and their disks, and who led.
--
-- A record is a node's answer to tidelock.recorded (src/replica/shared/recorder.c), with its times on one clock for all nodes. A node has
-- a record of its present life only. For the time before, and for a node that does not answer, the others' records must do.
--
-- A step is { at, verb, ARGUMENT... }, a method of tidelock/incident.lua. A step that begins a fault has `ends`, the time of its end.
-- A step of an election has `assumed` if no record has it, and the player needs it to get the recorded leader.
-- The step `leads` has `began`, the time at which its election began.
local faults = {}

local NEVER = math.huge
local SLACK_MS = 50 -- two nodes notice one event within this time
local SLOW_MS = 20  -- a disk is slow if its writes take this long on average

-- --- spans: { from, to } ---

local function without(spans, holes)
  for _, hole in ipairs(holes) do
    local left = {}
    for _, span in ipairs(spans) do
      if span.from < hole.from then left[#left + 1] = { from = span.from, to = math.min(span.to, hole.from) } end
      if span.to > hole.to then left[#left + 1] = { from = math.max(span.from, hole.to), to = span.to } end
    end
    spans = left
  end
  return spans
end

local function longer(spans, ms)
  local list = {}
  for _, span in ipairs(spans) do if span.to - span.from >= ms then list[#list + 1] = span end end
  return list
end

local function is_within(spans, at)
  for _, span in ipairs(spans or {}) do if span.from <= at and at < span.to then return true end end
  return false
end

local function append(list, more)
  for _, one in ipairs(more) do list[#list + 1] = one end
  return list
end

local function delays(record, kind, peer)
  local spans = {}
  for _, delay in ipairs(record and record.delays or {}) do
    if delay.kind == kind and delay.peer == (peer or 0) then
      spans[#spans + 1] = { from = delay.at - delay.number, to = delay.at >= record.now and NEVER or delay.at }
    end
  end
  return spans
end

-- Returns when a node had no link to a peer. Its life begins without one.
local function unlinked(record, peer)
  local spans, since, seen = {}, record and record.began, false
  for _, event in ipairs(record and record.events or {}) do
    if event.peer == peer and event.kind == 'down' then since, seen = event.at, true
    elseif event.peer == peer and event.kind == 'up' then
      spans[#spans + 1] = since and { from = since, to = event.at } or nil
      since, seen = nil, true
    end
  end
  for _, id in ipairs(not seen and record and record.linked or {}) do if id == peer then since = nil end end
  spans[#spans + 1] = since and { from = since, to = NEVER } or nil
  return spans
end

-- Returns the time of which a node has a record.
local function life(record) return record and { { from = record.began, to = NEVER } } or {} end

-- --- leaders ---

-- Lists all terms of which a node knew the leader: { term, node, at }, in order.
function faults.leaders(records, ids)
  local by_term, list = {}, {}
  for _, id in ipairs(ids) do
    for _, event in ipairs(records[id] and records[id].events or {}) do
      if event.kind == 'role' and event.peer ~= 0 then
        local known = by_term[event.number]
        if known then known.at = math.min(known.at, event.at)
        else
          by_term[event.number] = { term = event.number, node = event.peer, at = event.at }
          list[#list + 1] = by_term[event.number]
        end
      end
    end
  end
  table.sort(list, function(a, b) return a.term < b.term end)
  for i = 2, #list do list[i].at = math.max(list[i].at, list[i - 1].at + 0.01) end
  return list
end

-- Adds the time-outs of a node, and the times at which it gave up leading. Notes in `won` how it came to lead each term.
local function add_own_elections(steps, record, won)
  local timeout, cause, before
  for _, event in ipairs(record.events) do
    if event.kind == 'timeout' then
      timeout = { event.at, 'time_out', record.id, 'in vain' }
      steps[#steps + 1] = timeout
    elseif event.kind == 'role' then
      if event.role == 'candidate' then cause = before and before.role == 'pre-candidate' and timeout or { event.at } end
      if event.role == 'leader' and cause then
        won[event.number], cause[4] = cause, nil
      elseif before and before.role == 'leader' and before.number == event.number then
        steps[#steps + 1] = { event.at, 'step_down', record.id, fault = true }
      end
      before = event
    end
  end
end

-- Whether a node lacked messages of `leader` for an election time-out before `at`.
local function was_missed(records, leader, at)
  for _, record in pairs(records) do
    for _, span in ipairs(delays(record, 'unheard', leader)) do
      if span.from <= at - record.election + SLACK_MS and span.to >= at - SLACK_MS then return true end
    end
  end
  return false
end

-- Returns the time from which a leader is known not to have led: by its own record, or because it was gone.
local function led_to(records, downs, leader)
  local ends = NEVER
  for _, event in ipairs(records[leader.node] and records[leader.node].events or {}) do
    local is_later = event.number > leader.term or event.number == leader.term and event.role == 'follower'
    if event.kind == 'role' and is_later and event.at > leader.at then ends = math.min(ends, event.at) end
  end
  for _, span in ipairs(downs[leader.node] or {}) do
    if span.to > leader.at then ends = math.min(ends, math.max(span.from, leader.at)) end
  end
  return ends
end

local function add_elections(steps, records, ids, leaders, downs, from)
  local won, own, election = {}, {}, select(2, next(records)).election
  for _, id in ipairs(ids) do if records[id] then add_own_elections(own, records[id], won) end end
  local first = { at = -NEVER }
  for i, leader in ipairs(leaders) do
    local cause, old = won[leader.term], leaders[i - 1] and leaders[i - 1].node
    if leader.at <= from then first = led_to(records, downs, leader) > from - SLACK_MS and leader or { at = -NEVER }
    else
      if old and led_to(records, downs, leaders[i - 1]) < leader.at - election then old = nil end -- nobody led, so nobody handed over
      if old and not cause and is_within(downs[old], leader.at - 2) then old = nil end -- the others saw it end, and did not wait
      local handed = old and old ~= leader.node and (cause and not cause[2] or not cause and not was_missed(records, old, leader.at))
      local at = math.max(from, cause and math.min(cause[1], leader.at - 0.001) or leader.at - 2)
      if handed then steps[#steps + 1] = { at, 'transfer', old, leader.node, fault = true, assumed = not cause }
      elseif cause and cause[2] then cause[1] = at
      else
        steps[#steps + 1] = { at, 'time_out', leader.node, assumed = true }
        if old and old ~= leader.node then -- the winner has no record, and cannot have heard the old leader
          local since = math.max(leaders[i - 1].at, at - election - 5)
          steps[#steps + 1] = { since, 'stall', old, leader.node, ends = leader.at, fault = true, assumed = true }
          steps[#steps + 1] = { leader.at + 0.001, 'flow', old, leader.node, assumed = true }
        end
      end
      steps[#steps + 1] = { leader.at, 'leads', leader.node, began = at }
    end
  end
  for _, step in ipairs(own) do
    if step[1] >= from or step[2] == 'step_down' and step[3] == first.node and step[1] > first.at then steps[#steps + 1] = step end
  end
  return first.node
end

-- --- nodes and links ---

-- Returns when a node did not run: from the time at which the last of the others lost its link to it, until its present life began.
local function down(records, id)
  local began, lost, never = records[id] and records[id].began or NEVER, nil, nil
  for _, other in pairs(records) do
    for _, span in ipairs(other.id ~= id and unlinked(other, id) or {}) do
      if span.from < began and span.to >= began - SLACK_MS then
        if span.from > other.began then lost = math.max(lost or -NEVER, span.from) else never = true end
      end
    end
  end
  return (lost or never) and { { from = lost or -NEVER, to = began } } or {}
end

-- Returns until when one of two nodes led without a break from `at` on; `at` if neither did then. one_term: until the next election at most
local function led_until(leaders, a, b, at, one_term)
  local leader
  for _, one in ipairs(leaders) do
    if one.at > at and leader ~= a and leader ~= b then return at end
    if one.at > at and (one_term or one.node ~= a and one.node ~= b) then return one.at + 0.01 end
    leader = one.node
  end
  return (leader == a or leader == b) and NEVER or at
end

-- Returns when any node that had a record at `at` next heard of `id`.
local function next_heard(records, id, at)
  local first = NEVER
  for _, record in pairs(records) do
    local heard = (record.id == id or record.began > at) and NEVER or at
    for _, span in ipairs(heard == at and delays(record, 'unheard', id) or {}) do
      if span.from <= at and span.to > at then heard = span.to end
    end
    first = math.min(first, heard)
  end
  return first
end

-- Returns when `to` heard nothing of `from`, though that node sent. A node without a record is taken to have sent while one of the two
-- led, for followers send each other nothing. If it fell silent in that time, it stays so until any node hears of it; with one_term, only
-- until the next election.
local function unheard(records, leaders, from, to, one_term)
  local spans, began = {}, records[from] and records[from].began or NEVER
  for _, span in ipairs(delays(records[to], 'unheard', from)) do
    local led = led_until(leaders, from, to, span.from, one_term)
    if span.from < began and led > span.from + 3 * records[to].heartbeat then
      spans[#spans + 1] = { from = span.from + 1, to = math.min(span.to, began, one_term and led or next_heard(records, from, led)) }
    end
    local since = math.max(span.from, began)
    local first = since + 1
    for _, rest in ipairs(delays(records[from], 'unsent', to)) do
      if rest.from <= since + SLACK_MS and rest.to > first then first = rest.to end
    end
    if first < span.to then spans[#spans + 1] = { from = first, to = span.to } end
  end
  return without(longer(spans, 1), delays(records[to], 'pause'))
end

-- Returns when the link from one node to another was cut, and when it stalled. A way without a witness is taken to be like the way back.
local function link(records, leaders, downs, from, to, delay_ms)
  local either = append(append({}, downs[from]), downs[to])
  local cuts = append(unlinked(records[from], to), without(unlinked(records[to], from), life(records[from])))
  local whole = {}
  for _, span in ipairs(cuts) do
    local touches = false -- links need a moment to follow a node's start or end
    for _, gone in ipairs(either) do touches = touches or span.from <= gone.to + SLACK_MS and span.to >= gone.from end
    append(whole, longer(without({ span }, either), touches and SLACK_MS or 0))
  end
  local stalls = append(unheard(records, leaders, from, to), without(unheard(records, leaders, to, from, true), life(records[to])))
  return whole, longer(without(without(stalls, whole), either), delay_ms / 2)
end

local function add_spans(steps, spans, from, begin, finish, a, b)
  for _, span in ipairs(spans) do
    if span.to > from then
      steps[#steps + 1] = { span.from, begin, a, b, ends = span.to, fault = true }
      steps[#steps + 1] = { span.to - 0.001, finish, a, b }
    end
  end
end

-- --- disks ---

local function add_disk(steps, record, from)
  for _, span in ipairs(longer(without(delays(record, 'write'), delays(record, 'pause')), record.heartbeat)) do
    local begins = math.max(from, span.from - 1)
    if span.to > from then
      steps[#steps + 1] = { begins, 'hang', record.id, math.ceil(math.min(span.to, record.now + record.election) - begins) }
    end
  end
  local now = 0
  for _, second in ipairs(record.seconds) do
    local ms = second.writes > 0 and math.floor(second.writes_ms / second.writes) or now
    if ms < SLOW_MS then ms = 0 end
    if second.at + 1000 > from and (ms > 2 * now or 2 * ms < now) then
      steps[#steps + 1], now = { second.at, 'slow', record.id, ms }, ms
    end
  end
end

-- Makes the steps between two times. records: by id; ids: the nodes that are played; leaders: of faults.leaders. -> the steps, in no order;
-- the node that leads at `from`, nil if none does
function faults.steps(records, ids, leaders, from, to)
  local steps, downs, heartbeat = {}, {}, select(2, next(records)).heartbeat
  for _, id in ipairs(ids) do downs[id] = down(records, id) end
  for _, a in ipairs(ids) do
    add_spans(steps, downs[a], from, 'kill', 'start', a)
    add_spans(steps, delays(records[a], 'pause'), from, 'pause', 'resume', a)
    if records[a] then add_disk(steps, records[a], from) end
    for _, b in ipairs(ids) do
      if a ~= b then
        local cuts, stalls = link(records, leaders, downs, a, b, 3 * heartbeat)
        add_spans(steps, cuts, from, 'cut', 'join', a, b)
        add_spans(steps, stalls, from, 'stall', 'flow', a, b)
      end
    end
  end
  local first, kept = add_elections(steps, records, ids, leaders, downs, from), {}
  for _, step in ipairs(steps) do
    step[1] = math.max(step[1], from)
    if step[1] <= to then kept[#kept + 1] = step end
  end
  return kept, first
end

return faults
