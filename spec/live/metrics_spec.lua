-- GET /metrics at real nodes: the text format by its own rules, and that the numbers are true.
-- Needs: 0.11.0 promtool
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'

-- Reads the text as Prometheus does, and checks what `promtool check metrics` would. -> values by 'name{labels}', kinds by name
local function read(text)
  local values, kinds, helps, metric = {}, {}, {}, nil
  assert.equal('\n', text:sub(-1))
  for line in text:gmatch '(.-)\n' do
    local name, rest = line:match '^# HELP ([%a_][%w_]*) (.+)$'
    local typed, kind = line:match '^# TYPE ([%a_][%w_]*) (%l+)$'
    if name then
      assert.is_nil(helps[name], line)
      assert.truthy(name:find '^tidelock_' or name:find '^process_', line)
      metric, helps[name] = name, rest
    elseif typed then
      assert.equal(metric, typed)
      assert.equal(kind == 'counter', typed:find '_total$' ~= nil, line)
      kinds[typed] = kind
    else
      local sample, labels, value = line:match '^([%a_][%w_]*)(.-) (%S+)$'
      assert(labels == '' or labels:find '^{.*}$', line)
      assert(tonumber(value), line)
      local base = kinds[metric] == 'histogram' and sample:gsub('_bucket$', ''):gsub('_sum$', ''):gsub('_count$', '') or sample
      assert.equal(metric, base)
      assert.is_nil(values[sample .. labels], line)
      values[sample .. labels] = tonumber(value)
    end
  end
  return values, kinds
end

-- The buckets of a histogram only grow, and the last one has all.
local function check_buckets(text)
  local last, histograms = {}, 0
  for line in text:gmatch '[^\n]+' do
    local name, labels, bound, value = line:match '^(.-)_bucket{(.-),?le="(.-)"} (%d+)$'
    if name then
      local key = name .. labels
      assert(tonumber(value) >= (last[key] or 0), line)
      last[key] = tonumber(value)
      if bound == '+Inf' then
        local count = name .. '_count' .. (labels ~= '' and '{' .. labels .. '}' or '')
        assert.truthy(text:find('\n' .. count .. ' ' .. value .. '\n', 1, true), count)
        histograms = histograms + 1
      end
    end
  end
  return histograms
end

describe('metrics', function()
  local p
  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 20 --election 5000' -- the leader stays on a busy machine, and for a while without its followers
    p:write('raw.lua', [[
return { name = 'raw', version = 1, apply = function(_, name) return name end }]])
    p:write('wordy.lua', [[
return { name = 'wordy', version = 1, commands = { refuse = function(ctx) return ctx.fail('WORDY', 'a' .. ('ü'):rep(300)) end } }]])
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine examples/kv.lua --machine %s --machine %s --cluster %s'):format(
        p:path 'raw.lua', p:path 'wordy.lua', p.line))
    end
    p:ready()
  end)
  teardown(function() p:close() end)

  local function ask(id)
    local _, text = P.sh(("curl -sS -m 60 'http://127.0.0.1:%d/metrics' 2>&1"):format(p.ports[id]))
    return text, read(text)
  end

  local function run(id, words)
    return P.sh(('TIDELOCK_TO=127.0.0.1:%d %s %s 2>&1'):format(p.ports[id], P.BIN, words))
  end

  local function leader()
    for id = 1, 3 do
      local _, values = ask(id)
      if values.tidelock_is_leader == 1 then return id, values end
    end
  end

  it('have the format of Prometheus, and say who leads', function()
    local leads = 0
    for id = 1, 3 do
      local text, values = ask(id)
      assert(check_buckets(text) >= 3, text)
      leads = leads + values.tidelock_is_leader
      assert.equal(1, values.tidelock_has_leader)
      assert.equal(0, values.tidelock_parked + values.tidelock_state_differs + values.tidelock_disk_full)
      assert(values.tidelock_applied_index > 1 and values.tidelock_leader_changes_total >= 1, text)
      assert(values.tidelock_log_sync_duration_seconds_count > 0 and values.tidelock_log_bytes > 0, text)
      assert(values.process_resident_memory_bytes > 1e6 and values.process_cpu_seconds_total > 0, text)
      -- The rest of the resident memory is code, whose size depends on the system's libraries.
      local own = tonumber(select(2, P.sh(('grep RssAnon /proc/%d/status'):format(p.pids[id].pid))):match '%d+')
      assert(own < 6 * 1024 and own * 1024 < values.process_resident_memory_bytes, ('an idle node has %d KiB of its own'):format(own))
      for other = 1, 3 do
        local member = ('{member="%d"}'):format(other)
        assert.equal(other ~= id and 1 or nil, values['tidelock_member_linked' .. member])
        assert.equal(other ~= id and values.tidelock_is_leader == 1, values['tidelock_member_lag_entries' .. member] ~= nil)
      end
    end
    assert.equal(1, leads)
  end)

  it('have no fault that #promtool finds', function()
    for id = 1, 3 do
      p:write('metrics', (ask(id)))
      assert.same({ 0, '' }, { P.sh('promtool check metrics < ' .. p:path 'metrics' .. ' 2>&1') })
    end
  end)

  it('include all that the manual and the alerts name', function()
    local _, kinds = read((ask(1)))
    local manual, alarms = io.open('lua/help/monitoring.md'):read '*a', io.open('examples/alerts.yml'):read '*a'
    for _, text in ipairs { manual, alarms } do
      for name in text:gmatch 'tidelock_[%w_]+' do assert.truthy(kinds[name] or kinds[name:gsub('_bucket$', '')], name) end
    end
  end)

  it('include those of #' .. needs.LATEST .. ' with their types', function()
    local old = P.new(1)
    finally(function() old:close() end)
    old.binary = P.released(needs.LATEST)
    old:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. old.line)
    old:ready()
    local _, released = read(select(2, P.sh(('curl -s http://127.0.0.1:%d/metrics'):format(old.ports[1]))))
    local _, kinds = read((ask(1)))
    assert.equal('gauge', released.tidelock_last_index)
    for name, kind in pairs(released) do assert.equal(kind, kinds[name], name) end
  end)

  it('have the alerts of 0.3.0, whose names operators use in routes and silences', function()
    local rules = io.open('examples/alerts.yml'):read '*a'
    for name in ([[NodeDown NoLeader NodeWithoutLeader ManyLeaderChanges SlowDisk MemberNotReached MemberBehind StatesDiffer Parked
      CertificateEnds KeysNotRead LogDamaged DiskNearlyFull WorkFailed TasksHeld BackupMissing]]):gmatch '%a+' do
      assert.truthy(rules:find('- alert: Tidelock' .. name .. '\n', 1, true), name)
    end
  end)

  it('count each request once, at the node that was asked, by what became of it', function()
    local function counts(id)
      local _, values = ask(id)
      return { values['tidelock_requests_total{command="kv.set",result="ok"}'] or 0,
        values['tidelock_requests_total{command="kv.set",result="refused"}'] or 0,
        values['tidelock_request_errors_total{code="EXISTS"}'], values['tidelock_request_duration_seconds_count{command="kv.set"}'] or 0 }
    end
    for id = 1, 3 do
      assert.same({ 0, 0, 0, 0 }, counts(id))
      for i = 1, 3 do assert.equal(0, (run(id, ('call kv.set k%d %d'):format(id, i)))) end
      assert.equal(6, (run(id, ('call kv.set k%d 1 --nx'):format(id))))
    end
    for id = 1, 3 do assert.same({ 3, 1, 1, 4 }, counts(id)) end
  end)

  it('have no series for names that clients make up', function()
    for i = 1, 5 do
      run(1, ('call none.made_up_%d 1'):format(i))
      run(1, ('call tidelock.made_up_%d 1'):format(i))
      run(1, ('call raw.made_up_%d 1'):format(i))
    end
    local text, values = ask(1)
    assert.is_nil(text:find('made_up', 1, true), text)
    assert.equal(5, values['tidelock_requests_total{command="raw.*",result="ok"}'])
    assert(values['tidelock_requests_total{command="other",result="refused"}'] >= 10, text)
  end)

  it('have the last refusals beside them, with their words', function()
    local address = '127.0.0.1:' .. p.ports[2]
    local function notable()
      local _, text = P.sh('curl -sS -m 60 ' .. address .. '/v1/tidelock/notable')
      local list = {}
      for at, command, result, took, code, message in text:gmatch(
        '{"at":(%d+),"command":"(.-)","result":"(.-)","took_us":(%d+),"code":"(.-)","message":"(.-)"}') do
        list[#list + 1] = { at = tonumber(at), took = tonumber(took), command, result, code, message }
      end
      return list
    end
    run(2, 'call wordy.refuse')
    run(2, 'call kv.set colour teal')
    run(2, 'call kv.set colour blue --nx')
    run(2, 'call tidelock.session_keep none') -- not of a service
    local list = notable()
    assert(math.abs(list[1].at / 1000 - os.time()) < 60 and list[1].took > 0)
    assert.same({ 'kv.set', 'refused', 'EXISTS', 'the key is taken' }, { unpack(list[1]) })
    assert.same({ 'wordy.refuse', 'refused', 'WORDY', 'a' .. ('ü'):rep(199) }, { unpack(list[2]) })
    P.sh(("curl -sS -m 60 '%s/v1/kv/get?key=none[1-60]'"):format(address))
    list = notable()
    assert.same({ 50, 'kv.get', 'kv.get' }, { #list, list[1][1], list[50][1] })
  end)

  it('tell an unknown outcome from a refusal, and a member that is behind', function()
    local id = leader()
    local others = { id % 3 + 1, (id + 1) % 3 + 1 }
    P.pause(p.pids[others[1]].pid)
    assert.equal(0, (run(id, 'call kv.set behind 1')))
    local _, values = ask(id)
    local lag = values[('tidelock_member_lag_entries{member="%d"}'):format(others[1])]
    P.pause(p.pids[others[2]].pid)
    local status, said = run(id, 'call --timeout 1000 kv.set lost 1')
    p:wait('it knows no leader', function()
      _, values = ask(id)
      return values.tidelock_has_leader == 0
    end)
    for _, other in ipairs(others) do P.sh('kill -CONT ' .. p.pids[other].pid) end
    assert(lag and lag >= 1, lag)
    assert.equal(4, status, said)
    assert.equal(1, values['tidelock_requests_total{command="kv.set",result="unknown"}'])
  end)
end)
