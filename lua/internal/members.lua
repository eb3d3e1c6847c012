-- internal/members.lua: changes the members, from the request until the change is done; for `tidelock members`, and c:change_members of a
-- script.
--
-- Operators often start a node and promote it at the same time. So this waits until an invited new voter has joined and caught up. A node
-- without an invitation is refused at once. A learner that does not answer is refused after some seconds.
local client, reasons = require 'tidelock.client', require 'internal.reasons'

local members = {}

local LOOK_MS, ASK_MS = 100, 1000

-- How long a command waits for a node that does not answer the leader. The leader needs up to 1.3 s to reach a node that has just started, and
-- that is no reason to refuse it.
members.ANSWER_MS = 5000

-- Makes a client whose requests end at the command's own deadline.
local function within(c, deadline)
  c.timeout = math.max(1, math.floor(deadline - c:clock()))
  return c
end

-- Reads from one node if no majority confirms a read. This is safe: applied entries are committed, so the node never says "done" too early. ->
-- the result of the query `name`; nil, error
function members.look(c, name, deadline)
  local value = within(c, math.min(deadline, c:clock() + ASK_MS)):query(name)
  if value then return value end
  c.read = 'stale'
  local err
  value, err = within(c, math.min(deadline, c:clock() + ASK_MS)):query(name)
  c.read = nil
  return value, err
end

-- Returns the members, as soon as a node can tell. -> the result of tidelock.members; nil, error
function members.find(c, deadline)
  local all, err
  repeat all, err = members.look(c, 'tidelock.members', deadline) until all or not client.may_pass(err) or c:clock() >= deadline
  return all, err
end

-- --- new voters that are joining ---

local function find(list, id)
  for _, one in ipairs(list) do if one.id == id then return one end end
end

local function refusal(code, message) return { code = code, message = message, definite = true } end

-- Finds the first new voter that is not ready, but will be. awaited: ids of new voters that were joining before; patient: a learner that does
-- not answer may have just started -> its id, what it still has to do, the error if that takes too long
local function find_coming(all, changes, awaited, patient)
  for _, change in ipairs(changes) do
    local id = change.op == 'promote' and change.id or change.op == 'replace' and change.with or nil
    local member, invited = id and find(all.members, id), id and find(all.invited, id)
    local silent = member and member.silent_ms > 0
    if invited and not member and not change.address then -- otherwise this change invites it
      local message = 'node %.0f was invited, and has not joined: start it by the line that this prints: tidelock members add %.0f=%s'
      return id, 'join', refusal('NOT_FOUND', message:format(id, id, invited.address))
    elseif member and member.role == 'learner' and (silent or not member.caught_up) and (not silent or patient or awaited[id]) then
      return id, silent and 'answer' or 'catch up', refusal('CONFLICT', ('node %.0f has not caught up'):format(id))
    end
  end
end

-- True if a refusal can become outdated: it may rest on an old observation of a node that has just started or joined. joins: a new voter was
-- joining; patient: as above
local function may_pass(err, joins, patient)
  if err.code == 'CONFIG_PENDING' then return joins end
  return (joins or patient) and err.code == 'CONFLICT' and reasons.match(err.message, 'not_caught_up') ~= nil
end

-- --- the change ---

-- Sends the changes, in the form for tidelock.members_change. all: the last result of tidelock.members. options: force, why, expected; at_once:
-- waits for no node. tell(text): called once for each node that it waits for. -> the answer, nil, index; or nil, error, nil; then the last
-- result of tidelock.members
function members.ask(c, all, changes, options, deadline, tell)
  local awaited, told, waits = {}, {}, not options.at_once and not options.force and not options.expected
  local patience = c:clock() + members.ANSWER_MS
  local least = math.min(ASK_MS, deadline - c:clock()) -- for the last attempt: with a few ms it would run out, and hide the leader's refusal
  while true do
    local id, what, late
    local patient = waits and c:clock() < patience
    if waits then id, what, late = find_coming(all, changes, awaited, patient) end
    if id then
      if not told[id] then tell(('node %.0f has yet to %s; waiting for it'):format(id, what)) end
      told[id], awaited[id] = true, awaited[id] or what ~= 'answer' or nil
    else
      local answer, err, index = within(c, math.max(deadline, c:clock() + least)):call('tidelock.members_change', changes,
        { force = options.force or false, expected = options.expected or 0, why = options.why })
      if answer or not may_pass(err, next(awaited) ~= nil, patient) then return answer, err, index, all end
      late = err
    end
    if c:clock() + LOOK_MS >= deadline then return nil, late, nil, all end
    c.sleep(LOOK_MS)
    all = members.look(c, 'tidelock.members', deadline) or all
  end
end

-- Waits until the history has the result of the decision at entry `index`. Calls tell() after each look. -> its line; nil: the deadline has
-- passed
function members.await(c, index, deadline, tell)
  repeat
    local line
    for _, one in ipairs(members.look(c, 'tidelock.members_history', deadline) or {}) do
      if one.index == index then line = one end
    end
    if line and line.done ~= nil then return line end
    tell()
    c.sleep(LOOK_MS)
  until c:clock() >= deadline
end

-- Returns an error if the decision's line is missing, or says that the decision was not carried out; nil: it was
function members.undone(line, index)
  if not line then
    return { code = 'TIMEOUT', definite = false, message = ('decided at entry %.0f, and not done in time'):format(index) }
  end
  if line.done ~= true then return { code = 'CONFLICT', message = tostring(line.done), definite = true } end
end

-- Does a whole change within `timeout` ms: sends it, and waits until the decision is carried out. -> the answer, nil, index; nil, error
function members.change(c, changes, options, timeout)
  local deadline = c:clock() + timeout
  local all, why = members.find(c, deadline)
  if not all then return nil, why end
  local answer, err, index = members.ask(c, all, changes, options, deadline, function() end)
  if not answer or not answer.decision then return answer, err, index end
  err = members.undone(members.await(c, answer.decision, deadline, function() end), answer.decision)
  if err then return nil, err end
  return answer, nil, index
end

return members
