-- `tidelock status` as scripts and operators rely on it, while real nodes go and come.
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local p

local PATIENT = ' --heartbeat 100 --election 1000' -- no node is taken for dead because this machine is busy

before_each(function()
  p = P.new(3)
  for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line .. PATIENT) end
  p:ready()
end)

after_each(function() p:close() end)

-- Prints the fields of the status in file arg[1]: `role`, and one level below, `volume.bytes`. The items of a list count as the list.
local LIST_FIELDS = [[
local status = require 'tidelock.json'.decode(io.open(arg[1]):read '*a')
for _, object in ipairs { status.summary, unpack(status.nodes) } do
  for name, value in pairs(object) do
    print(name)
    local inner = type(value) == 'table' and name ~= 'problems' and (value[1] or value)
    for field in pairs(type(inner) == 'table' and inner or {}) do print(name .. '.' .. field) end
  end
end]]

-- Compares the fields of a real status with lua/help/status.md. A list item there names its fields before the first colon: "`a`, `b`:",
-- "`a` (`x`, `y`):" or "`a.x`:". Those that the page calls optional need not be in the answer.
local function assert_documented(json)
  local real, documented, wrong = {}, {}, {}
  local listed = p:says(('run %s %s'):format(p:write('fields.lua', LIST_FIELDS), p:write('status.json', json)), 0)
  for field in listed:gmatch '%S+' do real[field] = true end
  for head in assert(io.open 'lua/help/status.md'):read '*a':gmatch '\n%- (`[^:]+):' do
    local parent, inner = head:match '^`([%l_]+)` %((`.*`)%)$'
    if parent then head = ('`%s` %s'):format(parent, inner:gsub('`([%l_]+)`', '`' .. parent .. '.%1`')) end
    for field in head:gmatch '`([%l_.]+)`' do
      documented[field] = true
      if not real[field] and not head:find '%(optional%)' then wrong[#wrong + 1] = field .. ' is not in the answer' end
    end
  end
  for field in pairs(real) do
    if not documented[field] then wrong[#wrong + 1] = field .. ' is not in the manual' end
  end
  assert.same({}, wrong)
end

describe('status', function()
  it('leaves the lag of a dead leader unknown, and does not take it for the whole log', function()
    p:transfer(1)
    p:says([[run -e "for i = 1, 40 do require('tidelock.client').new():call('kv.set', 'k', i) end"]], 0)
    p:stop(1) -- hands over first, so no election time-out passes
    p:wait('a leader that has never heard from node 1', function() return p:run 'transfer' == 0 end)
    local lags = {}
    for id = 2, 3 do
      local metrics = p:says('query tidelock.metrics --to 127.0.0.1:' .. p.ports[id], 0)
      for member in metrics:gmatch '\ntidelock_member_lag_entries{member="(%d)"}' do lags[#lags + 1] = member end
    end
    assert.truthy(#lags == 1 and lags[1] ~= '1', table.concat(lags, ' '))
    p:says('members add 4=127.0.0.1:1', 0) -- the leader logs what it observes before it decides
    local lag = tonumber(p:says('members --json', 0):match '"id":1,.-"lag":(%d+)')
    assert.truthy(lag < 40, lag)
  end)

  it('says first who leads, who is missing, and that writes stop; its exit code says that too', function()
    p:transfer(1)
    p:says('status', 0, ' leads; all 3 nodes are up\n')
    p:says('status --up all --json', 0, '"missing":[],', '"writes":true')
    p:stop(3, 'KILL')
    local named = ('node 3 (127.0.0.1:%d)'):format(p.ports[3])
    p:says('status --timeout 20000', 0, ' leads; 2 of 3 nodes are up; WRITES STOP IF ONE MORE IS LOST\n' .. named .. ' does not answer')
    p:says('status --up all', 3, named)
    p:says('status --up 1,2', 0)
    assert_documented(p:says('status --json', 0)) -- with a leader, a follower and a node that is down
    p:stop(2, 'KILL')
    local said = p:says('status', 3, 'NOBODY LEADS: writes stop. 1 of 3 voters is up, and 2 are needed') -- from the first moment on
    assert.equal(1, said:find('NOBODY LEADS', 1, true), said)
    assert.falsy(said:find(' leader [^\n]+ at %d+\n'), said) -- it takes itself for one yet: then its row says that nobody confirms it
    p:says('status --json', 3, '"summary":{"leader":0,', '"writes":false')
    p:wait('the node that is left knows it, too', function()
      return select(2, p:run('members --read stale')):find('voter    knows no leader', 1, true)
    end)
    assert.falsy(p:says('members --read stale', 0):find('voter    leads', 1, true))
    p:stop(1, 'KILL')
    p:says('status', 3, 'no node answers at ')
    p:says('status --json', 3, '{"nodes":[],"summary":{')
  end)
end)

describe('a leader without a majority that takes entries', function()
  it('is named by a command that is refused, with those who are missing', function()
    if P.sh('unshare -rm true 2> /dev/null') ~= 0 then return pending 'no volume may be made here' end
    p:transfer(1)
    p:stop(3)
    -- Node 3 goes on with a copy of its data, on a small volume that is full as soon as there is a file `fill`.
    p.binary = p:write('small.sh', ([[exec unshare -rm sh -c 'mkdir DIR/small && mount -t tmpfs -o size=150m none DIR/small &&
      cp -a DIR/n3/. DIR/small && { (while test -d DIR && ! test -e DIR/fill; do sleep 0.1; done
      test -d DIR && dd if=/dev/zero of=DIR/small/fill bs=1M) > /dev/null 2>&1 & exec BIN "$@"; }' sh "$@"]])
      :gsub('DIR', p.dir):gsub('BIN', P.BIN))
    P.sh('chmod +x ' .. p.binary)
    p:start(3, 'small', PATIENT)
    p.binary = P.BIN
    p:ready()
    p:write('fill', '')
    -- A node looks for room also while nothing is written.
    p:wait('its disk is full', function() return select(2, p:run 'status'):find('the disk is nearly full', 1, true) end)
    p:wait('it has refused an entry', function()
      p:says('call kv.set a 1', 0)
      return select(2, p:run 'status --json'):find('"full":true', 1, true)
    end)
    p:says('call kv.set a 1', 0)
    p:says('transfer 3', 6, 'CONFLICT: node 3 did not take over', ('node 3 (127.0.0.1:%d): the disk is nearly full'):format(p.ports[3]))
    p:stop(2, 'KILL')
    p:wait('a refusal with the reason', function()
      local said = select(2, p:run 'call kv.set a 1 --timeout 1500')
      return said:find(('^BUSY: [^\n]+\ntidelock: node 1 leads, and WRITES STOP: 1 of 3 voters takes entries, and 2 are needed; '
        .. '2 of 3 nodes are up; node 2 %(127.0.0.1:%d+%) does not answer: [^\n]+; node 3 %(127.0.0.1:%d+%): the disk is nearly full'))
    end)
  end)
end)

describe('a node that has to apply its log again', function()
  it('says how far it is, and does not count as up', function()
    local function again()
      p:stop(3, 'KILL')
      p:start(3, 'n3', '--machine examples/kv.lua --snapshot-bytes off --cluster ' .. p.line .. PATIENT)
    end
    again()
    -- The loop makes the command too long for the node's own loop, which must go on answering while the command is held.
    p:write('burn.lua', "return { name = 'burn', version = 1, state = { rows = 'map' }, commands = { run = function(ctx) "
      .. 'local sum = 0 for i = 1, 100000 do sum = sum + i end ctx.db.rows:put(1, math.atan2(sum, 3)) end } }')
    p:says('deploy ' .. p:path 'burn.lua', 0)
    for _ = 1, 12 do p:says('call burn.run', 0) end
    compiler.library(p:path 'stepped.so', 'spec/support/stepped_commands.c')
    p.binary = ('env LD_PRELOAD=%s HOLD=%s STEP=%s %s'):format(p:path 'stepped.so', p:write('hold', ''), p:path 'step', P.BIN)
    again()
    p.binary = P.BIN
    local reached = 0
    for _ = 1, 3 do
      p:write('step', '')
      p:wait('a command has passed', function() return P.sh('test -e ' .. p:path 'step') ~= 0 end)
      p:wait('it says that it has got further', function()
        local said = select(2, p:run('status'))
        local at = said:find(' leads; 2 of 3 nodes are up', 1, true)
          and tonumber(said:match('node 3 %(.-%) is catching up: it has applied (%d+) of %d+ entries\n'))
        if not at or at <= reached then return false end
        reached = at
        return true
      end)
    end
    os.remove(p:path 'hold')
    p:says('status --wait --timeout 60000', 0, ' leads; all 3 nodes are up\n')
  end)
end)

-- Returns the log lines of node `id` about one part, without the head of each line.
local function lines_of(id, part)
  local list = {}
  for line in p:read('n' .. id .. '.log'):gmatch((' n%d %s: ([^\n]+)'):format(id, part)) do list[#list + 1] = line end
  return list
end

-- Waits for a line of node `id` about Raft: one node may log a leader later than another names it in its status.
local function raft_line(id, number)
  p:wait(('line %d of node %d'):format(number, id), function() return lines_of(id, 'raft')[number] end)
  return lines_of(id, 'raft')[number]
end

-- Once there is one.
local function leader()
  local id
  p:wait('a leader', function()
    id = tonumber(select(2, p:run('status')):match('^node (%d) leads'))
    return id
  end)
  return id
end

describe('the log of a node', function()
  it('has one line for a new leader, one for a lost majority, one for its return', function()
    local first = leader()
    for id = 1, 3 do
      assert.truthy(raft_line(id, 1):find('^' .. (id == first and 'this node' or 'node ' .. first) .. ' leads in term %d+$'))
      assert.equal(1, #lines_of(id, 'raft'))
    end
    p:stop(first, 'KILL')
    local second = leader()
    local last = 6 - first - second
    assert.truthy(raft_line(last, 2):find(('^node %d leads in term %%d+$'):format(second)))
    assert.truthy(raft_line(second, 2):find('^this node leads in term %d+$'))
    p:stop(second, 'KILL')
    assert.equal(('writes stop here: no leader, and no majority to elect one; no answer from node %d, node %d'):format(
      math.min(first, second), math.max(first, second)), raft_line(last, 3))
    p:start(second, 'n' .. second, PATIENT)
    leader()
    assert.truthy(raft_line(last, 4):find(' leads in term %d+: writes resume after %d+%.%d s without a leader$'))
    p:wait('a word on the node that is back', function() return table.remove(lines_of(last, 'net')):find(' answers at ', 1, true) end)
    assert.equal(4, #lines_of(last, 'raft'))
    local lost, said = 'node %d does not answer at 127.0.0.1:%d; this node keeps trying', lines_of(last, 'net')
    assert.same({ lost:format(first, p.ports[first]), lost:format(second, p.ports[second]),
      ('node %d answers at 127.0.0.1:%d'):format(second, p.ports[second]) }, { said[#said - 2], said[#said - 1], said[#said] })
  end)
end)

describe('status --wait', function()
  it('does not count a node that is ending', function()
    -- A node waits only 5 s for its requests, so on a busy machine it may exit before it is asked. Then the case starts again.
    p:wait('the word that it is ending', function()
      p:close()
      p = P.new(3)
      p.times = '--heartbeat 100 --election 60000' -- a leader that has stepped down would refuse the call, and exit at once
      for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
      p:ready()
      p:transfer(1)
      local sealed, address = p:sealed(), '127.0.0.1:' .. p.ports[1]
      P.pause(p.pids[2].pid, p.pids[3].pid)
      -- `tidelock call` would not send its command to a leader that no majority confirms.
      P.sh(([[curl -s -m 120 -H 'Tidelock-Timeout: 120000' --json '["a", 1]' http://%s/v1/kv/set > /dev/null 2>&1 & true]]):format(address))
      p:wait('the call is in its log', function()
        local _, metrics = P.sh(('curl -s http://%s/metrics'):format(address))
        return tonumber(metrics:match '\ntidelock_last_index (%d+)') > sealed
      end)
      P.sh('kill -TERM ' .. p.pids[1].pid)
      return p:says('status --wait --up 1 --timeout 1000 --to ' .. address, 3):find('node 1 is ending', 1, true)
    end)
  end)

  it('takes nobody else at the address of a member for it', function()
    p:stop(3)
    local own = ('9=127.0.0.1:%d'):format(p.ports[3])
    p:start(3, 'other', '--id 9 --machine examples/kv.lua --cluster ' .. own)
    p:says('status --wait --to 127.0.0.1:' .. p.ports[3], 0, 'node 9 leads; it is alone')
    local to = ' --to 127.0.0.1:' .. p.ports[1]
    p:says('status --wait --timeout 1000' .. to, 3, 'node 3 does not answer: node 9 of another cluster is at its address')
    assert.truthy(p:says('status' .. to, 0, '; 2 of 3 nodes are up'):find('\n3  %S+ +down: node 9 is there\n'))
    p:says('members' .. to, 0, 'node 9 answers at its address')
    p:stop(3)
    p:start(3, 'twin', ('--machine examples/kv.lua --cluster 3=127.0.0.1:%d'):format(p.ports[3]))
    p:says('status --wait --timeout 60s --to 127.0.0.1:' .. p.ports[3], 0, 'node 3 leads; it is alone')
    p:says('undeploy kv --yes --to 127.0.0.1:' .. p.ports[3], 0)
    p:says('code --to 127.0.0.1:' .. p.ports[3], 0, 'no service is deployed')
    p:wait('the stranger is named', function() return select(2, p:run('status' .. to)):find 'down: node 3 of another cluster is there' end)
  end)

  it('waits for every member to the end of its time, and says all that is missing', function()
    p:says('status --wait', 0)
    p:stop(3)
    p:says('status --wait --timeout 1500', 3, 'not settled in time: node 3 does not answer')
    p:says('status --wait --timeout 1500 --up any', 0)
    p:says('status --wait --timeout 1500 --up 1,2', 0)
    p:background('status --wait --timeout 20000', 'gate')
    P.sh('sleep 0.5')
    assert.equal('', p:read('gate.said'))
    p:start(3, 'n3', PATIENT)
    p:wait('the gate opens', function() return P.sh('test -s ' .. p:path('gate.status')) == 0 end)
    assert.equal('0\n', p:read('gate.status'), p:read('gate.said'))
    p:transfer(2) -- the leader is killed last, or node 3 could win an election between the two kills
    p:stop(1, 'KILL')
    p:stop(2, 'KILL')
    p:wait('node 3 does not take itself for the leader', function() return not select(2, p:run 'status --json'):find '"role":"leader"' end)
    p:says('status --wait --timeout 1000', 3, 'no leader; node 1 does not answer; node 2 does not answer')
  end)

  it('does not end before writes are served, nor for a member that there is not', function()
    p:says('status --wait --up 1,7 --timeout 500', 3, 'not settled in time: node 7 is no member')
    p:says('status --up 7', 3, '--up: node 7 is no member')
    local last = leader()
    for id = 1, 3 do if id ~= last then p:stop(id, 'KILL') end end
    p:says('status --wait --up any --timeout 400', 3, 'not settled in time: ') -- it still takes itself for the leader
  end)
end)
