-- tools/incident/requests.lua: makes steps (tools/incident/faults.lua) of the log's entries, and of the requests that the recorders kept.
--
-- The step of a request is { at, 'call' or 'deploy', HOW }. HOW is what tidelock/incident.lua takes, but that a call has its arguments and
-- its answer packed, and a deploy has its bundle. The step of a migration's entry is { at, 'migrate', node, 1 [, 'last'] }.
local wire, node, values_of = require 'tidelock.wire', require 'tidelock.node', require 'tools.packed'.values

local requests = { SCAN_MS = 60 } -- a node notices within this time that a request is overdue

local ANSWER_BYTES = 64 -- longer answers are not compared
local NEAR_MS = 5       -- the clocks of two nodes agree this well
local TRY_MS = 30       -- a request that failed gets at least this time

local function value_of(packed) return (select(2, wire.unpack(packed))) end

local function add_ticket(how, packed)
  local ticket = packed and packed ~= '' and value_of(packed)
  if type(ticket) ~= 'table' then return how end
  if ticket[1] ~= '' then how.session, how.seq, how.done_below = ticket[1], ticket[2], ticket[3] end
  how.user, how.claims = ticket[4] ~= '' and ticket[4] or nil, ticket[6]
  return how
end

-- Returns what two attempts of one request have in common.
local function key_of(how) return how.mount and how.mount .. (how.bundle or '') or how.name .. how.packed end

-- --- entries ---

local function deploy_of(facts, bundle)
  if type(facts) ~= 'table' or type(facts.mount) ~= 'string' or type(facts.expect) ~= 'string' then return nil end
  bundle = type(bundle) == 'string' and bundle ~= '' and bundle or nil
  return 'deploy', { mount = facts.mount, kind = facts.kind ~= 'machine' and facts.kind or nil, expect = facts.expect, budget = facts.budget,
    any_version = facts.any_version or nil, drop = facts.drop, accept_misfits = facts.accept_misfits, abort = facts.abort or nil,
    bundle = bundle, hash = bundle and node.hash(bundle) }
end

local readers = {}

function readers.command(payload)
  local parts = values_of(payload)
  return 'call', add_ticket({ name = value_of(parts[1]), packed = parts[2] }, parts[3])
end

for _, kind in ipairs { 'batch', 'import' } do
  readers[kind] = function(payload)
    local parts = values_of(payload)
    return 'call', add_ticket({ name = 'tidelock.' .. kind, packed = parts[1] }, parts[2])
  end
end

function readers.session(payload)
  local list = value_of(payload)
  return 'call', { name = 'tidelock.session_' .. list[1], packed = wire.pack { list[2] }, user = list[3] }
end

function readers.limit(payload) return 'call', { name = 'tidelock.limits', packed = payload } end
function readers.failed_timer(payload) return 'call', { name = 'tidelock.failed_timer_change', packed = payload } end
function readers.pending_timer(payload) return 'call', { name = 'tidelock.pending_timer_change', packed = payload } end
function readers.deploy(payload) return deploy_of(select(2, wire.unpack_first(payload))) end

-- The simulated cluster makes such entries by itself.
local own = { noop = true, due = true, observation = true, migrate = true }

-- Applies an entry. was: the mount that migrated before it, '' while old rows are removed. -> its step, or nil; the same as `was`, after it
local function step_of(m, entry, leader, was)
  local ok, answer = m:apply_record(entry.record)
  if ok == nil and answer then error(('entry %.0f parks a node: %s; end before it with --until'):format(entry.index, answer), 0) end
  local now = was
  if entry.kind == 'deploy' or entry.kind == 'migrate' then now = m:status().migrating end
  if entry.kind == 'migrate' and was then
    return { entry.at, 'migrate', leader, 1, not now and 'last' or nil, turns = now ~= was }, now
  end
  local verb, how
  if readers[entry.kind] then verb, how = readers[entry.kind](entry.payload) end
  if not verb then return nil, now end
  how.node, how.was = leader, ok and 'ok' or value_of(wire.rough(answer)).code
  if verb == 'deploy' then how.paced = now ~= nil or nil
  elseif ok and how.name == 'tidelock.session_open' then how.opens = value_of(answer)
  elseif ok and #answer <= ANSWER_BYTES then how.packed_answer = answer end
  return { entry.at, verb, how, entry = entry }, now
end

-- Applies the entries to `m`. Each has `at`, and `leader`, the node that gets it. Counts in `left_out` those that cannot be played, by kind.
-- -> their steps
function requests.of_log(m, entries, left_out)
  local steps, migrating = {}, m:status().migrating
  for _, entry in ipairs(entries) do
    local step
    step, migrating = step_of(m, entry, entry.leader, migrating)
    steps[#steps + 1] = step
    if not step and not own[entry.kind] then
      local what = 'entries of the kind ' .. entry.kind
      left_out[what] = (left_out[what] or 0) + 1
    end
    entry.record, entry.payload = nil, nil
  end
  return steps
end

-- --- requests that failed ---

-- Lists the failed requests of a record, each with `verb` and `how`, if its arguments were kept. A deploy with an entry has two records: the
-- first has its arguments.
local function failed_of(record)
  local list, by_crc, by_number = {}, {}, {}
  for _, kept in ipairs(record.commands) do
    if kept.args ~= '' then
      kept.verb, kept.how = 'call', add_ticket({ name = kept.batch and 'tidelock.batch' or kept.name, packed = kept.args,
        by_name = kept.by_name or nil }, kept.ticket)
    end
    list[#list + 1] = kept
  end
  for _, kept in ipairs(record.deploys) do if kept.args ~= '' then by_crc[kept.args_crc] = kept.args end end
  for _, kept in ipairs(record.deploys) do
    by_number[kept.number] = by_number[kept.number] or by_crc[kept.args_crc]
    local args = kept.code ~= '' and by_number[kept.number] and value_of(by_number[kept.number])
    if type(args) == 'table' then kept.verb, kept.how = deploy_of(args[1], args[2]) end
    if kept.code ~= '' then list[#list + 1] = kept end
  end
  return list
end

-- Finds the entry of a request whose client was not told its outcome. by: the log's steps by index, by key_of and by name
local function entry_of(kept, by)
  if kept.definite then return nil end
  if kept.index > 0 then
    local step = by.index[kept.index]
    return step and step.entry.term == kept.term and step or nil
  end
  local alike = kept.how and (kept.how.by_name and by.name[kept.how.name] or by.key[key_of(kept.how)])
  for _, step in ipairs(alike or {}) do
    local in_time = step[1] <= kept.ended + NEAR_MS or kept.code == 'TIMEOUT' and not kept.how.by_name
    if step[1] >= kept.began - NEAR_MS and in_time and not step[3].told then return step end
  end
end

local function indexed(logged)
  local by = { index = {}, key = {}, name = {} }
  local function add(map, key, step)
    map[key] = map[key] or {}
    table.insert(map[key], step)
  end
  for _, step in ipairs(logged) do
    if step.entry then
      by.index[step.entry.index] = step
      add(by.key, key_of(step[3]), step)
      add(by.name, step[3].name or '', step)
    end
  end
  return by
end

-- Makes the step of a request without an entry in the log. It must not get further here than it got there, so it may go only where it went,
-- and ends a little earlier. A refusal that says nothing of leaders is played at the time of its answer.
local function failed_step(kept, id)
  local how = kept.how
  how.node, how.failed = id, kept.code
  if kept.index > 0 then how.forward, how.timeout = false, math.max(1, kept.timeout)
  elseif kept.code == 'NOT_LEADER' then how.forward, how.timeout = false, TRY_MS
  elseif kept.definite and kept.code ~= 'NO_LEADER' then
    how.timeout = TRY_MS
    return { kept.ended, kept.verb, how }
  else how.timeout = math.max(TRY_MS, math.floor(kept.ended - kept.began) - requests.SCAN_MS) end
  return { kept.began, kept.verb, how, ended = kept.ended }
end

-- Makes steps of the requests that failed between two times. logged: of requests.of_log; a request that is among them gives its step `told`.
function requests.failed(records, ids, logged, from, to, left_out)
  local steps, by = {}, indexed(logged)
  for _, id in ipairs(ids) do
    for _, kept in ipairs(records[id] and failed_of(records[id]) or {}) do
      local step = entry_of(kept, by)
      if step then step[3].told = kept.code
      elseif kept.began >= from and kept.ended <= to then
        if kept.how then steps[#steps + 1] = failed_step(kept, id)
        else
          local what = 'failed requests whose arguments were too large to keep'
          left_out[what] = (left_out[what] or 0) + 1
        end
      end
    end
  end
  return steps
end

return requests
