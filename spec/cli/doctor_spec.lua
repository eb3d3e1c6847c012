-- tidelock doctor: what it finds in the facts of nodes, and a real cluster.
local P, pretty = require 'spec.support.processes', require 'pl.pretty'

describe('tidelock doctor', function()
  -- Runs cli.doctor inside tidelock over made-up facts -> its findings, one a line
  local function find(p, change)
    local facts = assert(loadstring([[
local sys = { wall = os.time }
local nodes, said, own, sum = {}, {}, { plain = false }, { writes = true }
local function has(id, ...)
  for place, key in ipairs { ... } do said[id].metrics[('tidelock_cluster_key{sha256="%s"}'):format(key)] = place end
end
local function waiting(seconds)
  nodes[1].leader, nodes[1].work = 1, { s = { tasks = { mail = { ready = 2 } } } }
  said[1].metrics['tidelock_tasks_ready_age_seconds{mount="s",task="mail"}'] = seconds
end
for id = 1, 3 do
  nodes[id] = { id = id, address = 'h' .. id .. ':7301', version = '0.2.0', parked_at = 0, agreed = {}, commit = 9, applied = 9,
    snapshot = { failed = '' }, service = { mounts = {} }, leader = 0, members = {} }
  for other = 1, 3 do nodes[id].members[other] = { id = other, linked = true, address = 'h' .. other .. ':7301' } end
  said[id] = { differs = 3600000, took = 2, metrics = { tidelock_log_sync_duration_seconds_count = 100, process_open_fds = 20,
    tidelock_log_sync_recent_seconds = 0.001, tidelock_log_room_bytes = 2^40, process_max_fds = 20000, tidelock_clients_max = 10000,
    process_resident_memory_bytes = 2^20, tidelock_machine_memory_bytes = 2^34 } }
end
]] .. change .. [[

for id, one in pairs(said) do
  local lines = { ('\ntidelock_time_seconds %.0f'):format(sys.wall()) }
  for name, value in pairs(one.metrics) do lines[#lines + 1] = name .. ' ' .. value end
  nodes[id].problems = nodes[id].problems or require 'spec.support.problems_of'(nodes[id], table.concat(lines, '\n'))
end
return { nodes, said, own, sum }
]]))()
    local script = "for _, one in ipairs(require 'cli.doctor'.find(unpack %s)) do print(one.node, one.what) end"
    p:write('facts.lua', script:format(pretty.write(facts)))
    return select(2, p:run('run ' .. p:path 'facts.lua'))
  end

  it('finds each trouble, and none where all is well', function()
    local p = P.new(1)
    finally(function() p:close() end)
    for change, wanted in pairs {
      [''] = '',
      ['said[2].differs = said[2].differs - 1500'] = '2\tits clock is 1.5 s slow\n',
      ['said[1].metrics.tidelock_log_sync_recent_seconds = 0.05'] = '1\tthe disk takes 50 ms to make a write durable\n',
      ['said[3].metrics.tidelock_log_room_bytes = 2^20'] = '3\tthe disk has only 1 MiB left for the log\n',
      ['nodes[3].volume = { needed = 0, reserve = 2^40 - 2^21 }'] = '3\tthe disk has only 2 MiB left for the log\n',
      ['nodes[3].full = true'] = '3\tthe disk is nearly full, so the node accepts no entries\n',
      ['said[1].metrics.process_open_fds = 19000'] = '1\tthe process has 19000 files open, and its limit is 20000\n',
      ['said[1].metrics.tidelock_clients_max, said[1].metrics.process_max_fds = 300, 460'] =
        '1\tthe node accepts at most 300 clients, because it may open only 460 files\n',
      ['said[1].metrics.tidelock_clients_max = 2100'] = '', -- memory limits them, not files
      ['said[1].metrics.process_resident_memory_bytes = 2^33.9'] = '1\tthe process uses 15287 of its 16384 MiB of memory\n',
      ['said[1].metrics.process_resident_memory_bytes = 0.8 * 2^34'] = '', -- a state with headroom, and its copy
      ['for _, n in ipairs(nodes) do n.memory, n.service.limits = { state = 9 }, { state_bytes = 10 } end'] =
        '0\tthe state takes 90% of the limit state_bytes; at 100%, commands that add data are refused\n',
      ['said[1].metrics.tidelock_log_sync_duration_seconds_sum = 5'] = '',
      ['nodes[3].applied, nodes[3].service.refused = 10, { a = "x", b = "y" }'] =
        '0\tthe code of mount a was REFUSED: x\n0\tthe code of mount b was REFUSED: y\n',
      ['nodes[3].service.refused = { a = "x" } nodes[3].applied = 8'] = '', -- it has yet to apply the deploy that repairs it
      ['waiting(300)'] = '0\ttasks s.mail: 2 ready, and no worker has taken the first for 300 seconds\n',
      ['waiting(299) nodes[1].work.s.room = 0'] = '', -- a state without a limit
      ['waiting(300) nodes[1].work.s.tasks.mail.running = 1'] = '',
      ['waiting(300) said[1].metrics[ [[tidelock_tasks_held{mount="s"}]] ] = 1'] = '',
      ['waiting(0) nodes[1].work.s.waits = { mail = "paused" }'] = '0\ttasks s.mail: PAUSED by an operator, so workers get none\n',
      ['waiting(0) nodes[1].work.s.waits = { mail = "running" }'] = '',
      ['waiting(300) nodes[1].leader = 0'] = '',
      ['waiting(0) nodes[1].work.s.stalled = true'] = '0\ttasks or flows of s are STALLED, because the state is full\n',
      ['nodes[1].members[2].complaint = "odd"'] = '',
      ['nodes[1].members[2].complaint, nodes[1].members[2].linked = "odd", false'] = '1\tthe link to node 2 is refused: odd\n',
      ['nodes[1].foreign_files = "catalog-1, notes"'] = '',
      ['nodes[1].problems = { { code = "new", scope = "node", message = "of a later version", advice = "", subject = {} } }'] =
        '1\tof a later version\n',
      ['said[1].metrics.tidelock_certificate_end_seconds = sys.wall() - 3 * 3600'] = '1\tthe certificate expired 3 hours ago\n',
      ['said[1].metrics.tidelock_certificate_end_seconds = sys.wall() + 86400 * 3.2'] = '1\tthe certificate expires in 3 days\n',
      ['said[2].metrics.tidelock_keys_not_read = 1'] = '2\tthe node could not reload its keys, and still uses the previous ones\n',
      ['said[2].metrics.tidelock_keys_exposed = 1'] = "2\tevery user can read the node's key file\n",
      ['nodes[3].down, nodes[3].refuses, said[3] = true, "TLS: odd", nil'] = '3\tit runs, and cannot be asked: TLS: odd\n',
      ['nodes[2].version = "0.3.0"'] = '2\tit runs version 0.3.0, and node 1 0.2.0\n',
      ['nodes[2].members[3].linked = false'] = '2\tit does not reach node 3 at h3:7301, which runs\n',
      ['nodes[1].role, nodes[2].role, nodes[1].members[2].linked = "forming", "forming", false'] = '',
      ['sum = { writes = false, says = { "NOBODY LEADS" } } nodes[2].agreed.differs = true'] =
        "0\tNOBODY LEADS\n2\tthe node's state differs from the majority's\n",
      ['nodes[2] = { id = 2, down = true, voter = true } said[2] = nil sum.says = { "WRITES STOP IF ONE MORE IS LOST" }'] =
        '0\tWRITES STOP IF ONE MORE IS LOST\n2\tit does not answer\n',
      ['nodes[2].agreed.differs = true'] = "2\tthe node's state differs from the majority's\n",
      ['nodes[2] = { id = 2, down = true } said[2] = nil nodes[1].members[2].linked = false'] = '2\tit does not answer\n',
    } do
      assert.equal(wanted, find(p, change), change)
    end
  end)

  it('compares the keys of nodes, each with the newest', function()
    local p = P.new(1)
    finally(function() p:close() end)
    for change, wanted in pairs {
      ['has(1, "a") has(2, "a") has(3, "a") own = { name = "F", "a" }'] = '',
      ['has(1, "a", "b") has(2, "a", "b") has(3, "a")'] = '3\tit has other keys than the key file of node 1\n',
      ['has(1, "a") has(2, "a", "b") has(3, "a", "b") own = { name = "F", "a" }'] = '1\tit has other keys than the key file of node 2\n',
      ['has(1, "b") has(2, "a", "b") has(3, "b") own = { name = "F", "b" }'] = '2\tit has other keys than F\n',
      ['has(1, "a") has(2, "a") own = { name = "F", "a", "b" }'] = '1\tit has other keys than F\n2\tit has other keys than F\n',
      ['has(1, "a", "b") has(2, "a", "c") own = { name = "F", "a", "b" }'] = '2\tit has other keys than F\n',
    } do
      assert.equal(wanted, find(p, change), change)
    end
  end)

  it('says who still needs connections without TLS', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local function plain(more)
      return find(p, [[local m = said[1].metrics
        m.tidelock_plain_allowed, m.tidelock_plain_request_seconds, m.process_start_time_seconds = 1, 0, sys.wall() - 7200 ]] .. more)
    end
    local it = '1\tit takes connections without TLS (--allow-plain), and '
    assert.equal(it .. 'no client has used that since it started 2 hours ago\n', plain '')
    assert.equal(it .. 'a client used that 5 minutes ago\n', plain 'm.tidelock_plain_request_seconds = sys.wall() - 300')
    assert.equal(it .. 'this command used that\n', plain 'own.plain = true')
  end)

  it('exits with 1 for every warning, even if a burst of load can cause it', function()
    local script = "print(require 'cli.doctor'.exit_code { { node = 1, code = 'link_slow', severity = 'warning' } })"
    assert.same({ 0, '1\n' }, { P.sh(('%s run -e "%s" 2>&1'):format(P.BIN, script)) })
  end)

  it('asks a real cluster', function()
    local p = P.new(2)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:wait('node 1 answers', function()
      return select(2, p:run 'doctor'):find('^the cluster has not formed yet: nothing is served; it waits for node 2 ')
    end)
    p:start(2, 'n2', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    local code, said = p:run 'doctor'
    assert.truthy(code == 0 and said == '2 nodes, and nothing to do\n' or code == 1 and said:find('the disk takes', 1, true), said)
    p:stop(2)
    assert.equal(1, p:says('doctor', 1, 'node 2: it does not answer'):find('NOBODY LEADS: writes stop. 1 of 2 voters is up', 1, true))
    p:stop(1)
    local all = ('no node answers at 127.0.0.1:%d,127.0.0.1:%d: start the nodes (tidelock help running)'):format(p.ports[1], p.ports[2])
    p:says('doctor --timeout 300', 3, all)
    p:says('status --timeout 300', 3, all)
  end)
end)
