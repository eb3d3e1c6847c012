-- cli/doctor.lua: looks at all nodes for what will make trouble, and says what to do.
local sys, wire, client = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.client'
local call, keys, overview, status = require 'cli.call', require 'cli.doctor_keys', require 'cli.overview', require 'cli.status'
local escape, shell = require 'internal.escape', require 'internal.shell'

local doctor = {
  summary = 'check a cluster for problems, and suggest fixes', part = 'Operate', pages = 'running security',
  usage = [[
tidelock doctor

Asks every member, and looks at clocks, the speed of disks, room on them, files and memory, links in both directions, versions,
states, snapshots, keys, certificates, tasks and flows. Each finding says what to do. With --cluster-key FILE it also tells which nodes
have other keys than FILE: ask it before tidelock key retire. If writes are not served, it says that first.

  --to H:P,...    nodes to ask (or TIDELOCK_TO)
  --timeout MS    wait so long for each node (2000)
  --json          {"nodes":N, "findings":[{"node":N, "what":TEXT, "todo":TEXT}, ...]}; node 0: the cluster

Exit code: 0 all is well, 1 there are findings, 3 no node answers, 7 the nodes deny access.]],
  options = { to = 'value', timeout = 'value', json = 'flag' },
}

-- Bounds from which on a fact is a finding.
local CLOCK_MS, SYNC_MS, FILES_SHARE, ROOM_BYTES, CERTIFICATE_DAYS, LAG_ENTRIES = 500, 20, 0.8, 2^30, 30, 10000

-- Reads metrics -> { name = value }; with labels, the name has them: 'tidelock_member_linked{member="2"}'
local function read_metrics(text)
  local found = {}
  for name, value in text:gmatch '([%w_]+%b{}) ([%d.e+-]+)\n' do found[name] = tonumber(value) end
  for name, value in text:gmatch '\n([%w_]+) ([%d.e+-]+)' do found[name] = tonumber(value) end
  return found
end

-- Asks one node for its metrics, and finds out by how many ms its clock differs from that of this machine. -> a table; or nil, error
local function ask(node, timeout)
  local c, why = client.new(node.address, { timeout = timeout })
  if not c then return nil, { message = why } end
  local began = sys.wall()
  local text, err = c:query 'tidelock.metrics'
  local ended = sys.wall()
  c:close()
  if type(text) ~= 'string' then return nil, err end
  local metrics = read_metrics(text)
  local seconds = metrics.tidelock_time_seconds
  return { metrics = metrics, differs = seconds and (seconds - (began + ended) / 2) * 1000, took = (ended - began) * 1000 }
end

local function bytes(n)
  for _, unit in ipairs { { 2^30, 'GiB' }, { 2^20, 'MiB' } } do if n >= unit[1] then return ('%.1f %s'):format(n / unit[1], unit[2]) end end
  return ('%.0f bytes'):format(n)
end

-- --- what one node says --------------------------------------------------------------------------------------------------------

local checks = {}

function checks.disk(node, m, say)
  local count = m.tidelock_log_sync_duration_seconds_count or 0
  local mean = count > 0 and m.tidelock_log_sync_duration_seconds_sum / count * 1000 or 0
  if count >= 20 and mean > SYNC_MS then
    say(('its disk takes %.0f ms to make a write durable'):format(mean),
      'each write waits for that: give --data a local SSD, or move what else writes to this disk')
  end
  local volume = node.volume or { needed = 0, reserve = 0 } -- older nodes do not tell
  local room = math.max(0, (m.tidelock_log_room_bytes or math.huge) - volume.reserve)
  local advice = volume.needed > 0 and overview.room_advice(node) or 'make room on the disk of --data, or give it a larger one'
  if overview.lacks_room(node) then
    say('it takes no more entries: its disk has too little room for them and the next snapshot', advice)
  elseif room < ROOM_BYTES and not overview.copy_fails(node) then
    say(('its log has room for %s more'):format(bytes(room)), advice)
  end
end

function checks.files(node, m, say)
  if node.at_client_limit then say(overview.why_refuses_clients(node)) end
  local open, most = m.process_open_fds, m.process_max_fds
  if open and most and open > most * FILES_SHARE then
    say(('it has %.0f files open, and may open %.0f'):format(open, most), 'raise the limit of open files (ulimit -n, LimitNOFILE)')
  elseif (m.tidelock_clients_max or 10000) < 10000 and most <= math.max(320, m.tidelock_clients_max + 160) then -- else memory limits them
    say(('it takes at most %.0f clients, for it may open only %.0f files'):format(m.tidelock_clients_max, most),
      'raise the limit of open files (ulimit -Hn, LimitNOFILE) to 11000')
  end
end

function checks.memory(_, m, say)
  local used, all = m.process_resident_memory_bytes, m.tidelock_machine_memory_bytes
  if used and all and used > all / 2 then
    say(('it uses %s of the %s of memory that it may use'):format(bytes(used), bytes(all)),
      'the state has to fit into memory, with room for a snapshot of it: add memory, or set a quota (tidelock limits quota)')
  end
  local state, limit = m.tidelock_state_memory_bytes, m.tidelock_state_memory_limit_bytes or 0
  if state and limit > 0 and state > limit * 0.8 then
    say(('the state takes %s of the %s of memory that the limit state_bytes allows'):format(bytes(state), bytes(limit)),
      'at the limit, commands that add data are refused: delete rows, or give every voter more memory')
  end
end

function checks.certificate(_, m, say)
  local ends = m.tidelock_certificate_end_seconds
  local days = (ends or 0) > 0 and (ends - sys.wall()) / 86400
  if days and days < CERTIFICATE_DAYS then
    say(days > 0 and ('its certificate ends in %.0f days'):format(days) or 'its certificate has ended',
      'put a new one into the file of --tls-cert, and ' .. keys.RELOAD)
  end
end

checks.keys = keys.check

function checks.state(node, _, say)
  local holds, advice = overview.why_holds(node)
  if holds then say('it ' .. holds, advice) end
  if node.waits then say('it applies nothing: ' .. node.parked_why, 'run the same version of tidelock on all nodes')
  elseif node.parked_at > 0 then say('it is parked: ' .. node.parked_why, 'see tidelock status') end
  if overview.misses_file(node) then
    say(node.damage, 'if all members are up and this lasts, put the missing file back, and restart the node (tidelock help disks)')
  elseif (node.damage or '') ~= '' then
    say('its log is damaged: ' .. node.damage,
      'start the members that are down; if all are up and this lasts, it cannot mend itself from them (tidelock help disks)')
  end
  local foreign = ', ' .. (node.foreign_files or '')
  if foreign:find ', log%-' or foreign:find ', snapshot' or foreign:find ', past%-' then
    say('its data directory has foreign files, and some resemble its own: ' .. node.foreign_files,
      'the node ignores them; move them to another directory (tidelock help disks)')
  end
  if node.agreed.differs then say('its state differs from that of the others', ('tidelock rebuild %.0f'):format(node.id)) end
  if node.commit - node.applied > LAG_ENTRIES then
    say(('it is %.0f entries behind'):format(node.commit - node.applied), 'wait; if that grows, its machine is too slow for the writes')
  end
  if node.snapshot.failed ~= '' then say('its last snapshot failed: ' .. node.snapshot.failed, 'its log grows until one succeeds') end
end

-- --- what all say together ---------------------------------------------------------------------------------------------------------

-- Each member dials every other, so a link can fail in one direction alone. Nodes that have not formed a cluster yet have no links,
-- but they dial.
local function check_links(nodes, said, add)
  for _, node in ipairs(nodes) do
    for _, member in ipairs(node.down and {} or node.members) do
      local other = nil
      for _, one in ipairs(nodes) do if one.id == member.id then other = one end end
      local runs, why = other and other ~= node and not other.down, keys.tls_error(said[node.id], member.id)
      if why and other and (runs or other.refuses) then
        add(node, ('TLS fails on its link to node %.0f at %s: %s'):format(member.id, member.address, why),
          "correct each node's keys or certificates, and " .. keys.RELOAD .. "; a member's certificate must be valid for servers and "
          .. 'for clients (tidelock help security)')
      elseif runs and (member.complaint or '') ~= '' and (not member.linked or node.role == 'forming') then
        add(node, ('its link to node %.0f is refused: %s'):format(member.id, member.complaint), 'see the logs of both nodes')
      elseif runs and not member.linked and node.role ~= 'forming' and other.role ~= 'forming' then
        add(node, ('it does not reach node %.0f at %s, which runs'):format(member.id, member.address),
          'both have to reach each other: look at firewalls, routes and the name server of this machine')
      end
    end
  end
end

-- Two clocks that differ cost nothing but odd times in logs, and leases.
local function check_clocks(clocks, add)
  local sorted = {}
  for _, one in ipairs(clocks) do sorted[#sorted + 1] = one.differs end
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
  local findings, clocks = {}, {}
  local function add(node, what, todo)
    findings[#findings + 1] = { node = node.id, what = shell.complete(what), todo = shell.complete(todo) }
  end
  if not sum.writes then add({ id = 0 }, sum.says[1], 'until then no command runs; tidelock status shows each member') end
  for _, node in ipairs(nodes) do
    local own = said[node.id]
    if node.down then
      local why, todo = overview.why_down(node)
      add(node, 'it ' .. why, todo or node.refuses and 'compare its keys and certificates with those of this command (tidelock help security)'
        or 'tidelock status says more')
    elseif node.metrics_error then
      add(node, 'it was not checked, because its metrics cannot be read: ' .. node.metrics_error.message, 'correct that, and ask again')
    end
    for _, name in ipairs(own and { 'state', 'disk', 'files', 'memory', 'certificate', 'keys' } or {}) do
      checks[name](node, own.metrics, function(what, todo) add(node, what, todo) end)
    end
    if own and own.differs then clocks[#clocks + 1] = { node = node, differs = own.differs, took = own.took } end
  end
  local crash, crash_advice = overview.why_crashed(nodes)
  if crash then add({ id = 0 }, crash, crash_advice) end
  check_links(nodes, said, add)
  check_clocks(clocks, add)
  local time, time_advice = overview.why_time_differs(nodes)
  if time then add({ id = 0 }, time, time_advice) end
  check_versions(nodes, add)
  keys.compare(nodes, said, own_keys, add)
  return findings
end

function doctor.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'doctor takes no words') end
  local timeout = cli.number(options, 'timeout', 1, 600000) or 2000
  local nodes, more = status.require(call.addresses(options), timeout, cli)
  local said = {}
  for _, node in ipairs(nodes) do
    if not node.down then said[node.id], node.metrics_error = ask(node, timeout) end
  end
  local findings = doctor.find(nodes, said, keys.own(), overview.of(nodes, more))
  for _, one in ipairs(require 'cli.work_text'.troubles(nodes)) do
    findings[#findings + 1] = { node = 0, what = one.what, todo = shell.complete(one.todo) }
  end
  if options.json then
    io.stdout:write(wire.pack_json(wire.pack { nodes = #nodes, findings = findings }), '\n')
  else
    for _, one in ipairs(findings) do
      io.stdout:write(one.node > 0 and ('node %.0f: '):format(one.node) or '', escape.line(one.what), '\n    ', escape.line(one.todo), '\n')
    end
    if #findings == 0 then io.stdout:write(cli.count(#nodes, 'node'), ', and nothing to do\n') end
  end
  return #findings == 0 and 0 or 1
end

return doctor
