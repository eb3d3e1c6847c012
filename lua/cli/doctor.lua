-- cli/doctor.lua: lists the problems that the nodes report, and those that only a comparison of the nodes shows.
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local call, keys, overview, status = require 'cli.call', require 'cli.doctor_keys', require 'cli.overview', require 'cli.status'
local shell, text, common = require 'internal.shell', require 'cli.status_text', require 'cli.common_options'

local doctor = {
  summary = 'check a cluster for problems, and suggest fixes', part = 'Operate', pages = 'status running security',
  forms = { { 'tidelock doctor' } },
  paragraphs = { [[Lists the problems that the members report (tidelock help status), and compares their clocks, links, versions and keys. Each
    finding says what to do. With --cluster-key FILE it also names the nodes whose keys differ from FILE: check that before tidelock key retire.
    If writes are not served, it says that first.]] },
  options = {
    common.to(), common.timeout('2s', 'wait so long for each node'),
    { '--check-tokens', 'note tokens that expire within 30 days; needs the role admin (default with the cluster key and no token)' },
    { '--json', [[print {"nodes":N, "findings":[{"node":N, "what":TEXT, "todo":TEXT}, ...]}; node 0 is the cluster. A problem that a node
      reports also has "code" and "severity"]] },
  },
  exits = [[0 all is well, 1 there are findings, 3 no node answers, 7 the nodes deny access. Notices about the cluster, such as flows that ended
    with an error, may be normal for a service: they are listed, and the exit code stays 0. So it does for notices about clients, such as
    failed webhooks.]],
}

local CLOCK_MS = 500 -- a larger difference between clocks is a finding
local TOKEN_NOTICE_MS = 30 * 86400000 -- as for certificates

-- Reads metrics -> { name = value }; with labels, the name has them: 'tidelock_member_linked{member="2"}'
local function read_metrics(lines)
  local found = {}
  for name, value in lines:gmatch '([%w_]+%b{}) ([%d.e+-]+)\n' do found[name] = tonumber(value) end
  for name, value in lines:gmatch '\n([%w_]+) ([%d.e+-]+)' do found[name] = tonumber(value) end
  return found
end

-- Reads a node's metrics, and measures the offset of its clock. -> a table; or nil, error
local function ask(node, timeout)
  local c, why = client.new(node.via or node.address, { timeout = timeout })
  if not c then return nil, { message = why } end
  local began = sys.wall()
  local lines, err = c:query 'tidelock.metrics'
  local ended = sys.wall()
  c:close()
  if type(lines) ~= 'string' then return nil, err end
  local metrics = read_metrics(lines)
  local seconds = metrics.tidelock_time_seconds
  return { metrics = metrics, differs = seconds and (seconds - (began + ended) / 2) * 1000, took = (ended - began) * 1000 }
end

--- Finds the nodes that run at another address than the cluster has for them, as after `members address`. Such a node may have missed that
--- change, so the newest log decides.
---@param nodes table[] the statuses of all nodes
---@return table<integer, string> registered the cluster's address of each, by id
local function find_misplaced(nodes)
  local newest, listens, is_reached = nil, {}, {}
  for _, node in ipairs(nodes) do
    if not node.down then
      listens[node.id] = node.via or node.address
      if not newest or (node.last or 0) > (newest.last or 0) then newest = node end
    end
  end
  local registered = {}
  for _, member in ipairs(newest and newest.members or {}) do
    if listens[member.id] and listens[member.id] ~= member.address then registered[member.id] = member.address end
  end
  -- This command may reach a node through a tunnel, while the members reach it directly.
  for _, node in ipairs(nodes) do
    for _, member in ipairs(node.down and {} or node.members) do
      if member.id ~= node.id and member.address == registered[member.id] then
        is_reached[member.id] = is_reached[member.id] or member.linked or (member.complaint or '') ~= ''
      end
    end
  end
  for id in pairs(registered) do
    if is_reached[id] ~= false then registered[id] = nil end
  end
  return registered
end

---@param node table its status
---@param registered string its address in the cluster
---@param writes boolean whether the cluster serves writes
---@return string problem
---@return string advice
local function explain_misplaced(node, registered, writes)
  local listens = node.via or node.address
  local problem = ('it listens at %s, but the other members look for it at %s, and do not reach it'):format(listens, registered)
  local remedy = writes and ('with --join, or change the address back: tidelock members address %.0f=%s'):format(node.id, shell.quote(listens))
    or 'with the new addresses of all nodes in --cluster; if it cannot listen there, move all nodes (tidelock help members)'
  return problem, ('restart it at %s %s. If both addresses lead to it, check firewalls and routes'):format(registered, remedy)
end

-- Each member dials every other, so a link can fail in one direction alone. Nodes that have not formed a cluster yet have no links,
-- but they dial.
local function check_links(nodes, said, misplaced, add)
  for _, node in ipairs(nodes) do
    for _, member in ipairs(node.down and {} or node.members) do
      local other = nil
      for _, one in ipairs(nodes) do if one.id == member.id then other = one end end
      local runs = other and other ~= node and not other.down
      local why = keys.tls_error(said[node.id], member.id)
      if why and other and (runs or other.refuses) then
        add(node, ('TLS fails on its link to node %.0f at %s: %s'):format(member.id, member.address, why),
          "correct each node's keys or certificates, and " .. keys.RELOAD .. "; a member's certificate must be valid for servers and "
          .. 'for clients (tidelock help security)')
      elseif runs and not member.linked and (member.complaint or '') == '' and not misplaced[member.id]
        and (member.silent_links or 0) < 2 and node.role ~= 'forming' and other.role ~= 'forming' then
        add(node, ('it does not reach node %.0f at %s, which runs'):format(member.id, member.address),
          'check the firewalls, routes and name server of its machine')
      end
    end
  end
end

-- Two clocks that differ cost nothing but odd times in logs, and leases.
local function check_clocks(clocks, add)
  local sorted = {}
  for i, one in ipairs(clocks) do sorted[i] = one.differs end
  table.sort(sorted)
  local middle = sorted[math.ceil(#sorted / 2)]
  for _, one in ipairs(clocks) do
    local off = one.differs - middle
    if math.abs(off) > CLOCK_MS + one.took then
      add(one.node, ('its clock is %.1f s %s'):format(math.abs(off) / 1000, off > 0 and 'fast' or 'slow'),
        'run a time service on its machine (chrony, systemd-timesyncd)')
    end
  end
end

local function check_versions(nodes, add)
  local seen, first = {}, nil
  for _, node in ipairs(nodes) do
    if not node.down and node.version and not seen[node.version] then
      first = first or node
      seen[node.version] = true
      if node ~= first then
        add(node, ('it runs version %s, and node %.0f %s'):format(node.version, first.id, first.version),
          'finish the upgrade (tidelock help upgrading)')
      end
    end
  end
end

-- Finds what will make trouble. nodes: their status, { id, address, down } of those that do not answer. said: by id, { metrics, differs = ms by
-- which its clock differs from this machine's, took = ms that asking took }. own_keys: the keys of this command (cli/doctor_keys.lua).
-- sum: the result of overview.of. -> a list of { node = id, or 0 for the cluster, what, todo }
function doctor.find(nodes, said, own_keys, sum)
  local findings, clocks = { (status.strays(nodes)) }, {}
  local function add(node, what, todo)
    findings[#findings + 1] = { node = node.id, what = shell.complete(what), todo = shell.complete(todo) }
  end
  local misplaced = find_misplaced(nodes)
  local lacks_voter = false
  for _, node in ipairs(nodes) do lacks_voter = lacks_voter or node.voter and overview.is_lost(node, nodes) end
  if lacks_voter or not sum.writes then
    add({ id = 0 }, sum.says[1], sum.writes and 'bring back each missing voter, or replace it (tidelock help members)'
      or 'until then no command runs; tidelock status shows each member')
  end
  for _, node in ipairs(nodes) do
    local own = said[node.id]
    if node.down then
      local why, todo = overview.why_down(node)
      add(node, 'it ' .. why, todo or node.refuses and 'compare its keys and certificates with those of this command (tidelock help security)'
        or 'tidelock status says more')
    elseif node.metrics_error then
      add(node, 'it was not checked, because its metrics cannot be read: ' .. node.metrics_error.message, 'correct that, and ask again')
    end
    local cut_off, remedy = overview.why_cut_off(node, nodes)
    if misplaced[node.id] then
      add(node, explain_misplaced(node, misplaced[node.id], sum.writes))
    elseif cut_off and sum.leader ~= 0 and not keys.tls_error(own, sum.leader) then -- check_links reports that cause
      add(node, 'it ' .. cut_off, overview.waits_for_disk(node, nodes) and remedy or 'check the firewalls and routes between the two')
    end
    if own and own.differs then
      clocks[#clocks + 1] = { node = node, differs = own.differs, took = own.took, is_rounded = own.is_rounded }
    end
  end
  for _, scope in ipairs { 'node', 'cluster' } do
    for _, one in ipairs(status.findings(nodes, scope)) do findings[#findings + 1] = one end
  end
  local crash, crash_advice = overview.why_crashed(nodes)
  if crash then add({ id = 0 }, crash, crash_advice) end
  check_links(nodes, said, misplaced, add)
  check_clocks(clocks, add)
  check_versions(nodes, add)
  keys.compare(nodes, said, own_keys, add)
  return findings
end

-- Adds a notice for each token that expires soon. Nodes do not report these as problems, because only an admin may list tokens.
---@param leader table its status
---@param timeout number ms
---@param findings table[]
local function check_tokens(leader, timeout, findings)
  local function add(code, what, todo)
    findings[#findings + 1] = { node = 0, code = code, severity = 'notice', what = what, todo = todo }
  end
  local c = assert(client.new(leader.via or leader.address, { timeout = timeout }))
  local tokens, err = c:query 'tidelock.tokens'
  c:close()
  if err then
    local todo = client.may_pass(err) and 'ask again' or 'use the cluster key or an admin token (tidelock help security)'
    add(nil, 'the tokens were not checked: ' .. err.message, todo)
  end
  for _, token in ipairs(tokens or {}) do
    local left_ms = token.ends_ms - sys.wall() * 1000
    if left_ms > 0 and left_ms < TOKEN_NOTICE_MS then
      local date = os.date('!%Y-%m-%d %H:%M UTC', token.ends_ms / 1000)
      add('token_expiry', ('the token %s expires at %s'):format(token.name, date), 'replace it if it is still needed (tidelock help security)')
    end
  end
end

---@param findings cli.finding[]
---@return integer
function doctor.exit_code(findings)
  for _, one in ipairs(findings) do
    local may_be_normal = one.node == 0 and one.severity == 'notice'
    if not may_be_normal then return 1 end
  end
  return 0
end

function doctor.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'doctor takes no arguments') end
  local timeout = cli.number(options, 'timeout', 1, 600000) or 2000
  local nodes, more = status.require(call.addresses(options), timeout, cli)
  local said = {}
  for _, node in ipairs(nodes) do
    if not node.down then said[node.id], node.metrics_error = ask(node, timeout) end
  end
  local sum = overview.of(nodes, more)
  local own_keys = keys.own()
  local findings = doctor.find(nodes, said, own_keys, sum)
  -- A client cannot ask for its roles, and nodes log and count a denied request, which may raise an alert.
  local is_admin = options['check-tokens'] or own_keys.name and not (client.token or client.given_token())
  for _, node in ipairs(nodes) do
    if is_admin and sum.writes and node.id == sum.leader and not node.down then check_tokens(node, timeout, findings) end
  end
  local code = doctor.exit_code(findings)
  -- Strangers can cause these notices, so they must not decide the exit code.
  for _, one in ipairs(status.findings(nodes, 'clients')) do findings[#findings + 1] = one end
  if options.json then
    io.stdout:write(wire.pack_json(wire.pack { nodes = #nodes, findings = findings }), '\n')
  else
    for _, one in ipairs(findings) do io.stdout:write(text.finding(one), '\n') end
    if #findings == 0 then io.stdout:write(cli.count(#nodes, 'node'), ', and nothing to do\n') end
  end
  return code
end

return doctor
