-- cli/overview.lua: summarizes the status of all members: the leader, missing nodes, and what to do. Sends no requests.
local overview = {}

local function name(node) return ('node %.0f (%s)'):format(node.id, node.address) end

local function join(list, word)
  if #list < 2 then return list[1] or '' end
  return table.concat(list, ', ', 1, #list - 1) .. (' %s '):format(word) .. list[#list]
end

-- True if the node takes no more entries, or will take none after the next write.
local function takes_none(node) return node.full or node.nearly_full or false end

-- True if free space would let the node accept entries again.
function overview.lacks_room(node) return takes_none(node) and not (node.removed and node.removed.copy_fails) end

---@class cli.problem an element of `problems` in a node's status (src/wire/problems.c)
---@field code string
---@field severity 'critical'|'warning'|'notice'
---@field scope 'node'|'cluster'|'clients'
---@field message string may quote a user's text
---@field advice string
---@field subject string[]

--- Returns a node's problems, the most severe first. It omits `cut_off`, which a node also reports if the cluster has no leader at all:
--- overview.why_cut_off tells the two apart.
---@param node table its status
---@return cli.problem[]
function overview.problems(node)
  local problems = {}
  for _, problem in ipairs(node.problems or {}) do -- a node that is down has none
    problems[#problems + 1] = problem.code ~= 'cut_off' and problem or nil
  end
  return problems
end

--- Returns a problem's scope. One of a later version counts as that of the reporting node, so that the problem is shown.
---@param problem cli.problem
---@return 'node'|'cluster'|'clients'
function overview.scope(problem) return (problem.scope == 'cluster' or problem.scope == 'clients') and problem.scope or 'node' end

--- Returns the node's first problem with one of the codes.
---@param node table
---@param ... string
---@return cli.problem?
function overview.find(node, ...)
  for _, problem in ipairs(overview.problems(node)) do
    for _, code in ipairs { ... } do if problem.code == code then return problem end end
  end
end

--- Returns the problem because of which the node would lose a removed file if it stopped.
---@param node table
---@return cli.problem?
function overview.removed_file(node) return overview.find(node, 'removed_file_held', 'removed_log_held') end

--- Returns the node that has applied most, which knows the replicated state best; nil: none has a state.
---@param list table[] the statuses of all nodes
---@return table?
function overview.most_advanced(list)
  local best
  for _, node in ipairs(list) do
    if node.service and node.service.mounts and (not best or node.applied > best.applied) then best = node end
  end
  return best
end

-- Returns the leader that the newest term names; 0: none.
local function find_leader(list)
  local leader, term = 0, -1
  for _, node in ipairs(list) do
    if not node.down and (node.leader or 0) > 0 and node.term > term then leader, term = node.leader, node.term end
  end
  return leader
end

-- Returns what a node's status says of the member `id`.
local function member_at(node, id)
  for _, member in ipairs(node.members or {}) do
    if member.id == id then return member end
  end
  return {}
end

local function lacks_link(node, id) return member_at(node, id).linked == false end

-- Returns the leader's status; an empty table if no leader answers.
local function leader_status(list)
  local leader = find_leader(list)
  for _, node in ipairs(list) do
    if node.id == leader and node.role == 'leader' then return node end
  end
  return {}
end

-- Whether the leader takes the node for down; nil: no leader answers, or it does not list the node.
local function leader_misses(node, list)
  local down_ms = member_at(leader_status(list), node.id).down_ms
  return down_ms and down_ms > 0
end

-- Returns what the nodes that answer know of one that does not. Only the leader can tell that it is up: a member whose disk hangs keeps
-- its connections.
local function seen_by_others(node, list)
  local leader = leader_status(list)
  if leader.id then
    local seen = member_at(leader, node.id)
    -- `down_ms` stays 0 for an election timeout after a crash or an election. The link and `match` show those sooner.
    return seen.down_ms == 0 and seen.linked and seen.match > 0 and 'up' or nil
  end
  for _, other in ipairs(list) do
    if member_at(other, node.id).linked then return 'connected' end
  end
end

--- Sets `unreached` on the members that the cluster reaches and this command does not, as through a tunnel to one node.
---@param list table[] the statuses of all nodes
---@param confirmed boolean? as for overview.of
---@return boolean any
function overview.mark_unreached(list, confirmed)
  local is_led = confirmed ~= false and find_leader(list) > 0
  local any = false
  for _, node in ipairs(list) do
    node.unreached = is_led and node.down and not node.starting and seen_by_others(node, list) or nil
    any = any or node.unreached ~= nil
  end
  return any
end

-- True if the node's log ends before the leader's begins. Either figure can be too low: a new leader does not know `match` yet, and the
-- node may have answered before the leader did.
local function needs_snapshot(node, list)
  local leader = leader_status(list)
  local match = member_at(leader, node.id).match
  return match ~= nil and node ~= leader and math.max(match, node.last or 0) < (leader.base or 0)
end

-- Whether the leader says that a member has a full disk. A guess would make status fail while writes are served.
local function is_reported_full(node, list) return member_at(leader_status(list), node.id).full end

-- True if the node answers, but cannot exchange messages with a leader that exists.
local function is_cut_off(node, list)
  if node.role ~= 'follower' and node.role ~= 'candidate' or node.down_for == 'disk' then return false end
  local leader, missed = find_leader(list), leader_misses(node, list)
  if missed ~= nil then return missed end
  return leader > 0 and (node.leader == 0 or lacks_link(node, leader))
end

--- Whether a pending write explains why the leader misses a node: it cannot answer until it has stored the leader's term.
---@param node table
---@param list table[] the statuses of all nodes
---@return boolean
function overview.waits_for_disk(node, list)
  return node.pending_write_ms ~= nil and node.pending_write_ms > node.election_ms / 2 and is_cut_off(node, list)
end

--- Whether a member is down: it does not answer, its disk hangs, or it is cut off (src/replica/shared/health.h).
---@param node table
---@param list table[] the statuses of all nodes
---@return boolean
function overview.is_down(node, list) return node.down or node.down_for == 'disk' or is_cut_off(node, list) end

--- Whether a member is down for the cluster, and not only for this command.
---@param node table
---@param list table[] the statuses of all nodes
---@return boolean
function overview.is_lost(node, list) return not node.unreached and overview.is_down(node, list) end

--- Whether a member is up, and has links to and from the leader. After a change of address, these end before the member counts as down.
---@param node table
---@param list table[] the statuses of all nodes
---@return boolean
function overview.is_linked_with_leader(node, list)
  return not (overview.is_lost(node, list) or lacks_link(node, find_leader(list)) or lacks_link(leader_status(list), node.id))
end

--- Explains a node that answers, but is cut off from the leader.
---@param node table
---@param list table[] the statuses of all nodes
---@return string? problem nil: it is not
---@return string? advice
function overview.why_cut_off(node, list)
  if not is_cut_off(node, list) then return nil end
  if overview.waits_for_disk(node, list) then
    return ('has waited %.1f s for its disk, and cannot answer the leader meanwhile'):format(node.pending_write_ms / 1000),
      'check the disk (tidelock help repair)'
  end
  return ('does not reach the leader, node %.0f'):format(find_leader(list)), 'check firewalls and routes; tidelock doctor lists broken links'
end

-- Counts the voters, those that answer, and those that accept entries. A write needs a majority of the last group.
local function count_voters(list)
  local voters, up, taking = 0, 0, 0
  for _, node in ipairs(list) do
    if node.voter then
      voters, up = voters + 1, up + (node.down and 0 or 1)
      local is_full = takes_none(node) or node.unreached and is_reported_full(node, list)
      local stores_nothing = is_full or node.role == 'mending' or needs_snapshot(node, list)
      taking = taking + ((overview.is_lost(node, list) or stores_nothing) and 0 or 1)
    end
  end
  return voters, up, taking
end

-- True if the list alone cannot tell whether there is a leader; a read that a majority confirms can. Followers still name a leader that has
-- just shut down, and a leader without a majority still names itself.
function overview.is_in_doubt(list)
  local leader, here = find_leader(list), false
  local voters, up = count_voters(list)
  for _, node in ipairs(list) do here = here or node.id == leader and node.role == 'leader' end
  return leader > 0 and (not here or up * 2 <= voters)
end

-- Explains a node that is down. -> the problem, what to do about it
function overview.why_down(node)
  if node.starting then return 'is starting: it ' .. node.starting end
  if node.unreached and not node.refuses then
    return ('is %s, but cannot be reached from here'):format(node.unreached == 'up' and 'up' or 'connected to the cluster'),
      'to check it, add an address that reaches it to --to'
  end
  if node.other then
    return ('does not answer: node %.0f%s is at its address'):format(node.other, node.foreign and ' of another cluster' or '')
  end
  if node.why then return 'is refused: ' .. node.why end
  if node.refuses then return 'runs, and cannot be asked: ' .. node.refuses end
  return 'does not answer', 'start it again; if it runs, check its process, address and log'
end

local function lost_snapshot(node) return node.parked_for == 'snapshot' end

--- Whether a parked node can get the leader's state: a majority of the voters must confirm the snapshot.
---@param list table[] the statuses of all nodes
---@return boolean
local function can_rebuild(list)
  local leads, margin = false, 0
  for _, node in ipairs(list) do
    leads = leads or node.role == 'leader' and node.parked_at == 0
    if node.voter and not lost_snapshot(node) then margin = margin + (node.parked_at == 0 and 1 or -1) end
  end
  return leads and margin > 0
end

local CURED_BY_REBUILD = { parked = true, parked_crash = true }

--- Returns what to do about a node's problem. Only a comparison of the nodes shows whether a rebuild can work.
---@param problem cli.problem
---@param node table
---@param list table[] the statuses of all nodes
---@return string
function overview.advice(problem, node, list)
  if not (CURED_BY_REBUILD[problem.code] and can_rebuild(list)) then return problem.advice end
  return ("run tidelock rebuild %.0f to give it the leader's state"):format(node.id)
end

-- Explains why a node is unavailable although it reports no problem, or cannot. -> the reason, what to do about it; nil: it is available
local function why_away(node)
  if node.down then return overview.why_down(node) end
  if node.ending then return 'is ending' end
  if (node.catching_up_to or 0) > 0 then
    return ('is catching up: it has applied %.0f of %.0f entries'):format(node.caught_up_to, node.catching_up_to)
  end
end

local function critical(node)
  local first = overview.problems(node)[1]
  return first and first.severity == 'critical' and first.message or nil
end

-- True if there is no leader, but enough nodes answer to form the cluster or to elect one; or if a node that has a link to the leader has yet
-- to hear of its election. This takes a moment. confirmed: as for overview.of.
function overview.will_pass(list, confirmed)
  local leader = confirmed == false and 0 or find_leader(list)
  local voters, up = count_voters(list)
  local forms = false
  for _, node in ipairs(list) do
    local is_late = node.leader == 0 and (node.role == 'follower' or node.role == 'candidate') or is_cut_off(node, list)
    local lasts = lacks_link(node, leader) or overview.waits_for_disk(node, list)
    if leader > 0 and is_late and not (lasts or why_away(node) or critical(node)) then return true end
    forms = forms or node.role == 'forming'
  end
  return leader == 0 and (up == voters or not forms and up * 2 > voters)
end

-- Returns the entry up to which a node's own log is whole; 0: it does not say, or has no state to recover.
local function whole_to(node)
  if node.role == 'mending' then return node.mending and node.mending.whole_to or 0 end
  return (node.parked_at or 0) == 0 and node.last or 0
end

-- Names the way out if nodes mend their logs, nobody leads, all answer, and none fetches a snapshot; nil: that is not the case.
local function way_out(list)
  local mends, misses, best = false, false, list[1]
  for _, node in ipairs(list) do
    if node.down or node.mending and node.mending.lender > 0 then return nil end
    mends, misses = mends or node.role == 'mending', misses or node.mending and node.mending.misses_file
    if whole_to(node) > whole_to(best) then best = node end
  end
  if misses and whole_to(best) == 0 then
    return 'if this lasts, the nodes cannot repair each other: put a missing snapshot-* or log-* file back and restart its node, or make a new '
      .. 'cluster from a backup with tidelock restore (tidelock help repair)'
  end
  if not mends or whole_to(best) == 0 then return nil end
  return ('if this lasts, the nodes cannot repair each other: put an intact file back and restart its node; or stop all nodes, and run '
    .. 'tidelock recover --data DIR --force-new-cluster on node %.0f, which has the longest intact log, up to entry %.0f. That discards '
    .. 'all later entries, even acknowledged ones (tidelock help repair)'):format(best.id, whole_to(best))
end

-- Names the way out if every voter is parked for a damaged snapshot; nil: that is not the case.
local function no_state(list)
  local voters = 0
  for _, node in ipairs(list) do
    if node.voter and not lost_snapshot(node) then return nil end
    voters = voters + (node.voter and 1 or 0)
  end
  -- The only voter of a cluster would refuse to start, so this one has lost the list of members with its snapshot.
  if voters == 1 then return 'without its snapshot it does not know the other members: start them, and name them all with --to' end
  return voters > 0 and 'no voter has an intact snapshot, so they cannot repair each other: keep their directories; put an intact file back '
    .. 'on one and restart it, or make a new cluster from a backup with tidelock restore (tidelock help repair)' or nil
end

-- Names the ways out if every node that answers is parked for lack of memory; nil: that is not the case.
local function no_memory(list)
  local at, same = nil, true
  for _, node in ipairs(list) do
    if not node.down then
      if not overview.find(node, 'parked_memory') then return nil end
      at = at or node.parked_at
      same = same and node.parked_at == at
    end
  end
  return at and ('Lua has too little memory on all nodes that answer: start them with a larger TIDELOCK_LUA_BYTES_MAX%s '
    .. '(tidelock help repair)'):format(same and (', or discard the entry with tidelock skip %.0f'):format(at) or '')
end

--- Names the ways out if nodes are parked after a crash, and cannot be rebuilt.
---@param list table[] the statuses of all nodes
---@return string? problem
---@return string? advice
function overview.why_crashed(list)
  local crashed, all = nil, true
  for _, node in ipairs(list) do crashed = crashed or node.parked_for == 'crash' and node end
  if not crashed or can_rebuild(list) then return nil end
  for _, node in ipairs(list) do all = all and (node.down or node.parked_at == crashed.parked_at) end
  local voters, up = count_voters(list)
  local step = all and up * 2 > voters and ('discard it with tidelock skip %.0f, then deploy a fix'):format(crashed.parked_at)
    or 'start each node that is down; the entry can be skipped once all have parked there'
  if all and up * 2 > voters and up < voters then
    step = 'start each node that is down, because it may have applied and acknowledged the entry; if you cannot, ' .. step
  end
  return ('entry %.0f crashes nodes'):format(crashed.parked_at), step
    .. '. If a timer crashed, all timers wait up to a minute for that deploy'
    .. '. To retry the entry instead, restart the nodes with a fixed binary, or without the file crashed-at (tidelock help repair)'
end

local function entries_taken(voters, taking)
  return ('%d of %d voters %s entries, and %d are needed'):format(taking, voters, taking == 1 and 'takes' or 'take', math.floor(voters / 2) + 1)
end

-- Returns the voter that others wait for, and that waits for no other itself.
local function awaited_voter(list)
  local awaited = {}
  for _, node in ipairs(list) do awaited[node.awaited_voter or 0] = true end
  for _, node in ipairs(list) do
    if awaited[node.id] and (node.awaited_voter or 0) == 0 then return node end
  end
end

local function no_leader(list, absent)
  local voters, up, taking = count_voters(list)
  for _, node in ipairs(list) do
    if node.awaits_init then
      return ('nothing is served: the directory of %s is empty, so it waits for tidelock init%s. If it has been a member, do not run that '
        .. 'command: its volume may not be mounted'):format(name(node), #absent > 0 and ', and for ' .. join(absent, 'and') or '')
    elseif node.role == 'forming' then
      return ('the cluster has not formed yet: nothing is served%s'):format(#absent > 0 and '; it waits for ' .. join(absent, 'and') or '')
    end
  end
  local needed, begins, lost = math.floor(voters / 2) + 1, {}, {}
  for _, node in ipairs(list) do
    if node.voter and node.starting then begins[#begins + 1] = name(node) end
    if node.voter and node.role ~= 'mending' and (node.damage or '') ~= '' then lost[#lost + 1] = name(node) end
  end
  if up >= needed and taking < needed then return 'NOBODY LEADS: writes stop. ' .. entries_taken(voters, taking) end
  if up >= needed and #begins > 0 then
    return ('NOBODY LEADS: the election waits for the start of %s, for at most 5 minutes. Stopping a starting node ends the wait for it, '
      .. 'but acknowledged writes that only it holds can then be lost (tidelock help repair)'):format(join(begins, 'and'))
  end
  if up >= needed and up < voters and up - #lost < needed then
    return ('NOBODY LEADS: writes stop. %s lost entries, so the election needs the voters that are down: start %s (tidelock help repair)')
      :format(join(lost, 'and'), join(absent, 'and'))
  end
  local awaited = awaited_voter(list)
  if up >= needed and awaited then
    return ('NOBODY LEADS: the election waits for %s, whose log may be the newest. Check its disk, and that the voters can reach its port. '
      .. 'Stopping it ends the wait, but acknowledged writes that only it holds can then be lost (tidelock help repair)'):format(name(awaited))
  end
  if up >= needed then
    return ('NOBODY LEADS: writes wait until a node is elected. %d of %d voters are up, which is enough: if it lasts, see their logs')
      :format(up, voters)
  end
  local silent = 0
  for _, node in ipairs(list) do silent = silent + (node.voter and node.refuses and 1 or 0) end
  if silent > 0 and up + #begins + silent >= needed then
    return ('it is not known whether a node leads: %d of %d voters run, and cannot be asked'):format(silent, voters)
  end
  if up + #begins >= needed then
    return ('NOBODY LEADS: writes wait until enough nodes have started, of %s'):format(join(begins, 'and'))
  end
  return ('NOBODY LEADS: writes stop. %d of %d voters %s up, and %d are needed: start %s. Only if a majority is lost for good, the last '
    .. 'resort is tidelock recover, which can lose acknowledged writes (tidelock help repair)'):format(up, voters, up == 1 and 'is' or 'are',
    needed, join(absent, needed - up == #absent and 'and' or 'or'))
end

-- Says in the leader's line how many nodes are up, and what the next failure would cause.
local function nodes_up(list, writes)
  local voters, _, taking = count_voters(list)
  local answer, checked = 0, 0
  local is_known = true
  for _, node in ipairs(list) do
    answer = answer + ((overview.is_lost(node, list) or (node.catching_up_to or 0) > 0) and 0 or 1)
    checked = checked + (node.down and 0 or 1)
    is_known = is_known and node.unreached ~= 'connected'
  end
  if #list == 1 and answer == 1 then return 'it is alone' end
  local said = answer == #list and ('all %d nodes are up'):format(#list) or ('%d of %d nodes are up'):format(answer, #list)
  if not is_known then said = ('%d of %d nodes can be checked from here'):format(checked, #list) end
  if not writes or (taking - 1) * 2 > voters then return said end
  return ('%s; WRITES STOP IF %s IS LOST'):format(said, taking < voters and 'ONE MORE' or voters < #list and 'ONE VOTER' or 'ONE')
end

-- Explains why a leader's writes are not served; nil: they are. A confirmed read does not prove this: its majority may include nodes that do
-- not answer clients.
local function why_no_writes(list, leader, confirmed)
  local voters, _, taking = count_voters(list)
  for _, node in ipairs(list) do
    local is_uncounted = node.voter and node.down and not node.unreached
    if confirmed and is_uncounted and not (leader_misses(node, list) or needs_snapshot(node, list)) then taking = taking + 1 end
    -- A leader whose disk others have filled hands over at the next write.
    if node.id == leader and ((node.parked_at or 0) > 0 or node.full) then return ', and cannot take writes: THEY STOP' end
    if node.id == leader and (node.refuses_commands or '') ~= '' then return ', and WRITES STOP: ' .. node.refuses_commands end
    if node.id == leader and node.catching_up_blocks_writes then return ', and WRITES WAIT until it has applied its log' end
    local is_paused = node.memory_pauses and node.memory_pauses.present_ms >= 100 -- as for the problem apply_paused
    if node.id == leader and is_paused then return ', and WRITES WAIT until it has written its snapshot' end
  end
  if taking * 2 <= voters then return ', and WRITES STOP: ' .. entries_taken(voters, taking) end
end

-- Explains why queries are not served either, while full disks stop the writes; nil: they are.
local function why_no_queries(list, leader)
  local stalled, stopped, full = false, false, false
  for _, node in ipairs(list) do
    stalled = stalled or node.id == leader and node.uncommitted_term
    stopped = stopped or node.voter and takes_none(node)
    full = full or node.voter and overview.lacks_room(node)
  end
  return stalled and stopped
    and ('QUERIES AND BACKUPS STOP, too: node %.0f must first commit its log, and a majority %s (tidelock help repair)')
    :format(leader, full and 'has no space for that; free space on the full disks' or 'takes no entries; do what the lines above say') or nil
end

-- list: the result of status.gather. confirmed: true if a majority confirmed a read, in case the list left it open. -> { leader = its id, or 0,
-- writes = true if they are served, missing = { { id, address, why } }, says = { the first line, more } }
function overview.of(list, confirmed)
  local leader = confirmed == false and 0 or find_leader(list)
  local absent, says, missing = {}, {}, {}
  for _, node in ipairs(list) do
    if node.voter and node.down and not node.starting and not node.refuses then absent[#absent + 1] = name(node) end
    local why, advice = why_away(node)
    if leader > 0 and not why then why, advice = overview.why_cut_off(node, list) end
    if why then says[#says + 1] = ('%s %s%s'):format(name(node), why, advice and ': ' .. advice or '') end
    if leader > 0 and not (overview.is_lost(node, list) or critical(node)) and needs_snapshot(node, list) then
      says[#says + 1] = ('%s takes no entries until it has a snapshot from node %.0f: if this lasts, see the logs of both')
        :format(name(node), leader)
    end
    why = critical(node) or why
    missing[#missing + 1] = why and { id = node.id, address = node.address, why = why }
    for _, problem in ipairs(overview.problems(node)) do
      if overview.scope(problem) == 'node' and problem.severity ~= 'notice' then
        says[#says + 1] = ('%s: %s; %s'):format(name(node), problem.message, overview.advice(problem, node, list))
      end
    end
  end
  says[#says + 1] = no_state(list) or no_memory(list)
  local crash, crash_advice = overview.why_crashed(list)
  says[#says + 1] = crash and crash .. ': ' .. crash_advice
  if leader == 0 then says[#says + 1] = way_out(list) end
  if leader == 0 then
    table.insert(says, 1, no_leader(list, absent))
    return { leader = 0, writes = false, missing = missing, says = says }
  end
  local why = why_no_writes(list, leader, confirmed)
  says[#says + 1] = why and why_no_queries(list, leader)
  table.insert(says, 1, ('node %.0f leads%s; %s'):format(leader, why or '', nodes_up(list, not why)))
  return { leader = leader, writes = not why, missing = missing, says = says }
end

return overview
