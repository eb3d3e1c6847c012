-- cli/status.lua: asks every member for its status, and can wait until the cluster is healthy.
local wire, client, sys = require 'tidelock.wire', require 'tidelock.client', require 'tidelock.sys'
local call, overview, text = require 'cli.call', require 'cli.overview', require 'cli.status_text'
local identity = require 'tidelock.identity'
local shell, work, common = require 'internal.shell', require 'cli.work_text', require 'cli.common_options'

local status = {
  summary = 'show the leader, missing nodes, and what to do', part = 'Start', pages = 'running status monitoring',
  forms = { { 'tidelock status [--wait] [--up all|any|ID,...]' } },
  paragraphs = { [[Prints first which node leads, or that writes stop; then the problems of nodes, and what to do; then the state of each
    member, and the services with their problems. During an election it waits for the result, at most half of --timeout.]] },
  options = {
    common.to 'any node',
    { '--wait', [[wait until there is a leader, all members are up, each has applied the log as it was when you asked, and none would lose a
      removed file if it ended. After --timeout: exit 3, with what is missing. Use it between two steps of a rolling restart]] },
    { '--up WHICH', [[the members that must be up: all; a list (1,3), and --wait ignores the others; or any: wait for no member that is down.
      Without --wait: look once, and exit 3 if one of them is down]], values = 'all any' },
    { '--allow-waits', 'with --wait: accept nodes that show WAITS and have stored the log, as in an upgrade to another build of LuaJIT' },
    common.timeout '5s',
    { '--json', 'print all as JSON; `summary` has leader (0: none), writes (true if they are served), missing (id, address, why), says' },
  },
  exits = '0 writes are served; 3 they are not, no node answers, or a member that must be up is not; 7 the nodes deny access',
}

-- How long --wait goes on while the nodes deny access: a follower may not have heard of a new token yet.
local DENIED_S = 2

-- The transport's reasons that a stopped node explains.
local MAY_BE_DOWN = { refused = true, timeout = true, other = true }

-- Reads from a refusal how far a starting node is; nil: it is another refusal.
local function starting(err)
  local ok, what = wire.unpack(err or '')
  return ok and type(what) == 'table' and type(what.data) == 'table' and what.data.starting or nil
end

-- Returns why a node that runs does not serve this client: it wants a key, a token, or others, it cannot check a token, or a certificate
-- has ended; nil: there is another reason. The second result is true if the node denies access.
local function refusal(c, why)
  local denied = (c.denials or 0) > 0
  if c.unreached then return (denied or c.reason == 'tls') and c.unreached:sub(#c.list[1].name + 3) or nil, denied end
  if why == nil then return nil end
  local ok, err = wire.unpack(why)
  if not ok or type(err) ~= 'table' then return c.reason == 'tls' and why or nil end
  if err.code == 'NO_LEADER' and not starting(why) then
    return ('it cannot check tokens yet, but takes --cluster-key if the cluster has a key (%s)'):format(err.message)
  end
  return err.code == 'DENIED' and err.message or nil, err.code == 'DENIED'
end

-- Asks all addresses at the same time, each once, so that a dead or hanging node delays little. -> the first answer of the pinned cluster,
-- or of the one that most addresses have; the progress of a node that is starting; for each address that cannot be asked, { why, reason }, with
-- the transport's reason if that failed. In that list, `denial` is the message of one that denies access, `strays` names those of other
-- clusters, and `wrong` is the message of WRONG_CLUSTER
local function ask(addresses, timeout)
  local asked, given, answers, seen, unreached = {}, {}, {}, {}, {}
  for address in addresses:gmatch('[^,]+') do
    local c = client.new(address, { timeout = timeout })
    if c then
      c.link.seen, given[c] = seen, address
      c:begin_status()
      asked[#asked + 1], unreached[#unreached + 1] = c, c.unreached and { why = c.unreached, reason = c.reason }
    end
  end
  local deadline, waiting, begins = sys.now() + timeout / 1000, asked, nil
  while waiting[1] and sys.now() < deadline do
    local still = {}
    for _, c in ipairs(waiting) do
      local answer, why = c:end_status(0)
      if answer then
        answers[#answers + 1], seen[c.list[1].name] = answer, identity.read(answer.cluster)
        answer.via = given[c]
        local is_stray = c.link.pin and c.link.pin ~= answer.cluster
        if not is_stray then deadline = math.min(deadline, sys.now() + identity.BRIEF_MS / 1000) end
      end
      local refused, denied = refusal(c, why)
      if why == 'timeout' then still[#still + 1] = c
      elseif refused and not c.unreached then unreached[#unreached + 1] = { why = c.list[1].name .. ': ' .. refused, reason = c.reason } end
      if denied then unreached.denial = c.list[1].name .. ': ' .. refused end
      begins = begins or starting(why)
    end
    waiting = still
  end
  for _, c in ipairs(asked) do c:close() end
  local pin = asked[1] and asked[1].link.pin
  local own = pin or identity.most(seen)
  unreached.seen, unreached.strays = seen, identity.strays(seen, own)
  for _, answer in ipairs(answers) do if answer.cluster == own then return answer, begins, unreached end end
  unreached.wrong = unreached.strays and identity.refusal(seen, own, pin)
  return not unreached.wrong and answers[1] or nil, begins, unreached
end

--- Chooses the cluster for a command that makes a client for each address, and pins it for all of them. Ends the command if there is none.
---@param addresses string
---@param cli table
---@return string addresses without those of other clusters
function status.choose_cluster(addresses, cli)
  if not client.cluster_id and not addresses:find(',', 1, true) then return addresses end
  local first, _, unreached = ask(addresses, 1000)
  if unreached.wrong then cli.stop(3, 'WRONG_CLUSTER: ', unreached.wrong) end
  if not unreached.strays then return addresses end
  client.cluster_id = first.cluster
  local own = {}
  for address in addresses:gmatch '[^,]+' do own[#own + 1] = (unreached.seen[address] or first.cluster) == first.cluster and address or nil end
  return table.concat(own, ',')
end

-- Returns the answer at a member's address, if it comes from that member. `node` names the member.
local function own_word(node, member, answer)
  if not answer or answer.down then return { down = true, starting = answer and answer.starting, refuses = answer and answer.refuses } end
  if answer.awaits_init and node.role ~= 'forming' then return { down = true, empty = true } end
  if answer.id == member.id and (answer.cluster == node.cluster or answer.role == 'forming' or node.role == 'forming') then return answer end
  return { down = true, other = answer.id, foreign = answer.cluster ~= node.cluster }
end

--- Asks those of the addresses that have not been asked yet, all at the same time.
---@param addresses string
---@param timeout number ms
---@param told table<string, table> the answer of each address; { down, starting, refuses, lookup } if there was none
local function ask_new(addresses, timeout, told)
  local asked = {}
  for address in addresses:gmatch '[^,]+' do
    local c = not (told[address] or asked[address]) and client.new(address, { timeout = timeout })
    if c then
      c:begin_status()
      asked[address] = c
    end
  end
  local deadline = sys.now() + timeout / 1000
  for address, c in pairs(asked) do
    local answer, err = c:end_status(deadline)
    local refuses, denies = refusal(c, not answer and err or nil)
    told[address] = answer
      or { down = true, starting = starting(err), refuses = refuses, denies = denies or nil, lookup = c.reason == 'lookup' and c.unreached }
    c:close()
  end
end

status.ask_new = ask_new

--- Looks for a member at the given addresses: a published port or a tunnel may be the only route to it from this machine.
---@param id integer
---@param cluster string
---@param given string
---@param timeout number ms
---@param told table<string, table> as for ask_new
---@return table? answer
---@return string? address
local function find_member(id, cluster, given, timeout, told)
  ask_new(given, timeout, told)
  for address in given:gmatch '[^,]+' do
    local answer = told[address]
    if answer and answer.id == id and answer.cluster == cluster then return answer, address end
  end
end

-- Asks each member that `node` names at its address, or else at one of those in `given`. told: as for ask_new. -> list by id
local function ask_members(node, given, timeout, told)
  local list, addresses = {}, {}
  for i, member in ipairs(node.members) do
    addresses[i] = member.address
    -- This one has answered already, perhaps at another address, so its own is not worth a long wait.
    if member.id == node.id then ask_new(member.address, math.min(timeout, identity.BRIEF_MS), told) end
  end
  ask_new(table.concat(addresses, ','), timeout, told)
  for i, member in ipairs(node.members) do
    local answer = told[member.address]
    local one, via = own_word(node, member, answer), nil
    -- Outside of a container network, the names of members that run are often unknown.
    if member.linked and answer and answer.lookup then one.refuses = 'this machine cannot look up ' .. answer.lookup end
    if one.down then
      answer, via = find_member(member.id, node.cluster, given, timeout, told)
      one = answer or one
    end
    if one.down or one.role == 'forming' then one.why = member.complaint ~= '' and member.complaint or nil end
    if one.empty then one.why = 'its directory is empty; mount its volume, or replace the node (tidelock help members)' end
    one.id, one.address, one.via, one.voter = member.id, member.address, via, member.voter
    list[i] = one
  end
  return list
end

local strays_of = setmetatable({}, { __mode = 'k' }) -- by list; a field would turn the list into a map in JSON

--- Returns a finding if some of the addresses that led to this list are of other clusters.
---@param list table[] of status.gather
---@return cli.finding?
function status.strays(list)
  return strays_of[list] and { node = 0, what = 'not all given addresses are of this cluster: ' .. strays_of[list],
    todo = 'correct the addresses; if such a node was a member, stop it, keep its directory, and replace it (tidelock help members)' }
end

-- Asks one node, then each member that it names, with `timeout` ms for each. If one of these leads, its list of members is used, because a node
-- that accepts no entries does not know newer members. -> list by id; or nil, and what else `ask` returns
function status.gather(addresses, timeout)
  local first, begins, unreached = ask(addresses, timeout)
  if not first then return nil, begins, unreached end
  local told, leader = { [first.via] = first }, first
  local list = ask_members(first, addresses, timeout, told)
  for _, node in ipairs(list) do
    if node.role == 'leader' and node.term >= leader.term then leader = node end
  end
  if leader ~= first then list = ask_members(leader, addresses, timeout, told) end
  strays_of[list] = unreached.strays
  return list
end

-- True if a majority confirms a read through any leader. Only needed if the list leaves this open.
local function is_led(list, timeout)
  local addresses = {}
  for _, node in ipairs(list) do if not node.down then addresses[#addresses + 1] = node.via or node.address end end
  local c = client.new(table.concat(addresses, ','), { timeout = timeout })
  local answer = c and c:query('tidelock.members')
  if c then c:close() end
  return answer ~= nil
end

-- Works like status.gather. If its list leaves open whether there is a leader, it asks a majority, and then all members again: there may be a
-- new leader since, or the one that was just elected has more followers. -> list, true if a majority confirmed a read (nil: not needed); or
-- nil, and what else `ask` returns
function status.examine(addresses, timeout)
  local list, begins, unreached = status.gather(addresses, timeout)
  if not list then return nil, begins, unreached end
  if not overview.is_in_doubt(list) and overview.mark_unreached(list) then
    -- The leader answered before the wait for that member. If the member has just frozen, the leader may know by now.
    list = status.gather(addresses, timeout) or list
  end
  local confirmed = nil
  if overview.is_in_doubt(list) then
    confirmed = is_led(list, timeout)
    list = status.gather(addresses, timeout) or list
    if not confirmed and not overview.is_in_doubt(list) then confirmed = nil end
  end
  for _, node in ipairs(list) do node.doubtful = confirmed == false and node.role == 'leader' or nil end
  overview.mark_unreached(list, confirmed)
  return list, confirmed
end

-- Explains why no node gives its status, and what to do. begins, unreached: of status.examine. -> a sentence, the exit code
function status.nobody(addresses, begins, unreached)
  if unreached.wrong then return 'WRONG_CLUSTER: ' .. unreached.wrong, 3 end
  if unreached.denial then return 'no node can be asked: ' .. unreached.denial, 7 end
  if begins then return ('no node serves yet; one is starting, and %s'):format(begins), 3 end
  for _, one in ipairs(unreached) do if not MAY_BE_DOWN[one.reason] then return 'no node can be asked: ' .. one.why, 3 end end
  return ('no node answers at %s: start the nodes (tidelock help running), or name others with --to or TIDELOCK_TO'):format(addresses), 3
end

-- Works like status.examine, but ends the command if no node gives its status.
function status.require(addresses, timeout, cli)
  local list, more, unreached = status.examine(addresses, timeout)
  if list then return list, more end
  local why, code = status.nobody(addresses, more, unreached)
  cli.stop(code, why)
end

-- Works like status.examine, and adds the result of cli/overview.lua. Waits for an election in progress, at most `patience` ms. -> list,
-- overview; or nil, why, the exit code
local function look(addresses, timeout, patience)
  local deadline = sys.now() + patience / 1000
  local list, more, unreached
  repeat
    if list then sys.sleep(0.05) end
    list, more, unreached = status.examine(addresses, timeout)
  until not list or not overview.will_pass(list, more) or sys.now() >= deadline
  if list then return list, overview.of(list, more) end
  return nil, status.nobody(addresses, more, unreached)
end

-- Explains why no address accepts a connection; nil: one does, or it may only be slow. unreached: of `ask`
local function why_absent(addresses, unreached)
  if unreached.wrong then return unreached.wrong end
  if unreached.denial then return 'no node can be asked: ' .. unreached.denial end
  local others = {}
  for _, one in ipairs(unreached) do
    if one.reason == 'tls' then return 'no node can be asked: ' .. one.why end
    if one.reason == 'timeout' then return nil end
    if one.reason ~= 'refused' then others[#others + 1] = one.why end
  end
  if #unreached < select(2, addresses:gsub('[^,]+', '')) then return nil end
  return ('no node %s; start one, or name the nodes with --to or TIDELOCK_TO'):format(
    others[1] and 'can be reached: ' .. table.concat(others, '; ') or 'listens at ' .. addresses)
end

-- Explains why the cluster serves nothing, with the first words of status; nil: it serves, or nodes may only be slow to answer. Takes at most
-- `timeout` ms for each question. gave_up: a request has had no answer in all its time, so addresses that stay silent are named, too.
function status.why_not(addresses, timeout, gave_up)
  local list, more, unreached = status.examine(addresses, timeout)
  if not list then
    if more then return 'no node serves yet; one is starting, and ' .. more end
    local silence = ('no node answers at %s; check that a node listens there, and not another program'):format(addresses)
    return why_absent(addresses, unreached) or gave_up and silence or nil
  end
  local sum = overview.of(list, more)
  if sum.writes then return nil end
  return sum.leader == 0 and sum.says[1] or table.concat(sum.says, '; ') -- a leader's first line does not name who is missing
end

-- Reads --up. -> a function that tells by id whether a member must be up; a function that tells whether a member counts at all, or nil: all do;
-- the ids
local function must_be_up(options, cli)
  local word = options.up or options.wait and 'all' or 'any'
  if word == 'all' or word == 'any' then return function() return word == 'all' end, nil, {} end
  local ids = {}
  for id in (word .. ','):gmatch('([^,]*),') do
    if not id:match('^%d+$') then cli.stop(2, '--up ', word, ': there are all, any, or ids of members like 1,3') end
    ids[tonumber(id)] = true
  end
  local function named(id) return ids[id] == true end
  return named, named, ids
end

-- Explains why a node that --up names cannot be up; nil: all are members. A node that is being added may soon be one.
local function strangers(list, ids)
  local odd, known = {}, {}
  for _, node in ipairs(list) do known[node.id] = true end
  for id in pairs(ids) do if not known[id] then odd[#odd + 1] = id end end
  table.sort(odd)
  for i, id in ipairs(odd) do odd[i] = ('node %.0f is no member'):format(id) end
  return odd[1] and table.concat(odd, '; ')
end

-- Explains why a node that is up has not settled yet; nil: it has.
local function why_unsettled(node, leader, goal)
  if (node.damage or '') ~= '' then return 'has a damaged log: ' .. node.damage end
  if node.leader == 0 then return 'knows no leader' end
  if node.leader ~= leader.id then return ('follows node %.0f, and node %.0f leads'):format(node.leader, leader.id) end
  if node.waits then return not (goal.allows_waits and node.last >= goal.index) and 'applies nothing: ' .. node.parked_why or nil end
  if (node.parked_at or 0) > 0 then return ('is parked at entry %.0f'):format(node.parked_at) end
  if node.applied >= goal.index then return nil end
  return ('has applied %.0f of %.0f entries'):format(math.max(node.applied, node.caught_up_to or 0), goal.index)
end

-- Returns the leader of the newest term: a leader that was cut off still believes for a while that it leads.
local function find_leader(list)
  local leader
  for _, node in ipairs(list) do
    if node.role == 'leader' and next(node.service) and (not leader or node.term > leader.term) then leader = node end
  end
  return leader
end

-- Checks that there is a leader, and that all relevant nodes have applied the log that the first leader had (`goal.index`). A later leader may
-- have a shorter log, but it has every acknowledged entry. Nodes with a full disk are ignored, unless they are needed. `needed(id)`: this
-- member must be up. `counts(id)`, or nil: this member is checked. -> true; nil, everything that is missing
function status.has_settled(list, goal, needed, counts)
  local leader, digests, missing = find_leader(list), {}, {}
  if leader then goal.index = math.min(goal.index or leader.last, leader.last) else missing[1] = 'no leader' end
  for _, node in ipairs(list) do
    local why, held = nil, overview.removed_file(node)
    if node.down then
      why = needed(node.id) and overview.why_down(node)
    elseif node.awaits_init then why = 'is empty, and waits for tidelock init; if it has been a member, mount its volume instead'
    elseif node.down_for == 'disk' then why = needed(node.id) and 'is down: its disk hangs'
    elseif leader and node.down_for == 'leader' then why = needed(node.id) and 'does not reach the leader'
    elseif leader and needed(node.id) and overview.is_down(node, list) then why = 'does not reach the leader'
    elseif node.ending and (not counts or counts(node.id)) then why = 'is ending'
    elseif held and (not counts or counts(node.id)) then why = ('is not safe to stop: %s; %s'):format(held.message, held.advice)
    elseif leader and (not counts or counts(node.id)) then
      if node.full and node.applied < goal.index then
        why = needed(node.id) and 'takes no more entries: its disk is nearly full'
      else
        why = why_unsettled(node, leader, goal)
        if not why and not node.waits and (digests[node.applied] or node.digest) ~= node.digest then why = 'has another state than others' end
        digests[node.applied] = not node.waits and node.digest or digests[node.applied]
      end
    end
    if why then missing[#missing + 1] = ('node %.0f %s'):format(node.id, why) end
  end
  if missing[1] then return nil, table.concat(missing, '; ') end
  return true
end

local function count_up(list)
  local up = 0
  for _, node in ipairs(list or {}) do up = up + (node.down and 0 or 1) end
  return up
end

-- Waits until the cluster has settled and serves writes, or until the deadline. -> list, overview; after the deadline also the exit code and
-- what is missing
local function wait(addresses, deadline, goal, needed, counts, ids)
  local told, admitted_at = nil, sys.now()
  while true do
    local began = sys.now()
    local ms = math.max(50, math.min(1000, (deadline - began) * 500))
    local list, sum, code = look(addresses, ms, 0)
    if code ~= 7 then admitted_at = sys.now() elseif sys.now() > admitted_at + DENIED_S then return nil, sum, code end
    local done, why = nil, sum
    if list then
      done, why = status.has_settled(list, goal, needed, counts)
      why = why or strangers(list, ids) or not sum.writes and sum.says[1]
    end
    if done and not why then return list, sum end
    -- Near the deadline, nodes get ever less time to answer. One that misses such a look may only be slow, so the look before stands.
    local hurried = ms < 1000 and (sys.now() - began) * 1000 >= ms
    if not (told and hurried and count_up(list) < count_up(told.list)) then told = { list = list, sum = sum, code = code, why = why } end
    sys.sleep(0.05)
    if sys.now() >= deadline then return told.list, told.sum, told.code, told.why end
  end
end

---@alias cli.finding { node: integer, what: string, todo: string, code: string?, severity: string? } node 0 is the cluster

--- Lists the problems of one scope. All nodes report those of the cluster, so they come from the node that has applied most.
---@param list table[] the statuses of all nodes
---@param scope 'node'|'cluster'|'clients'
---@return cli.finding[]
function status.findings(list, scope)
  local findings = {}
  for _, node in ipairs(scope ~= 'cluster' and list or { overview.most_advanced(list) }) do
    for _, problem in ipairs(overview.problems(node)) do
      findings[#findings + 1] = overview.scope(problem) == scope and { node = scope ~= 'cluster' and node.id or 0, code = problem.code,
        severity = problem.severity, what = problem.message .. work.name_failed(node, problem),
        todo = shell.complete(overview.advice(problem, node, list)) } or nil
    end
  end
  return findings
end

local function print_json(list, sum)
  sum.says = shell.complete(table.concat(sum.says, '\n'))
  io.stdout:write(wire.pack_json(wire.pack({ nodes = list, summary = sum })), '\n')
end

function status.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'status takes no arguments') end
  local timeout = cli.number(options, 'timeout', 1, 600000) or 5000
  local needed, counts, ids = must_be_up(options, cli)
  local addresses, late = call.addresses(options), nil
  local list, sum, code
  if options.wait then
    list, sum, code, late = wait(addresses, sys.now() + timeout / 1000, { allows_waits = options['allow-waits'] }, needed, counts, ids)
  else list, sum, code = look(addresses, math.max(50, math.min(1000, timeout / 2)), timeout / 2) end
  if not list then
    if not options.json then cli.stop(code, late and 'not settled in time: ' or '', sum) end
    list, sum = {}, { leader = 0, writes = false, missing = {}, says = { sum } }
  end
  local strays = status.strays(list)
  if strays then sum.says[#sum.says + 1] = strays.what .. '; ' .. strays.todo end
  local odd = not late and strangers(list, ids)
  local ready = sum.writes and not late and not odd
  for _, node in ipairs(list) do ready = ready and not (needed(node.id) and overview.is_down(node, list)) end
  if options.json then
    sum.late = late
    print_json(list, sum)
  elseif not late then
    for _, line in ipairs(text.of(list, sum.says)) do io.stdout:write(line, '\n') end
    for _, one in ipairs(status.findings(list, 'cluster')) do
      if one.severity ~= 'notice' then io.stdout:write(text.finding(one), '\n') end
    end
  end
  if late then cli.say('tidelock: not settled in time: ', late) end
  if odd then cli.say('tidelock: --up: ', odd) end
  return ready and 0 or code or 3
end

return status
