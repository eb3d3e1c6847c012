-- Members of real nodes come, vote, are replaced and leave, as an operator types it; and what is said where nothing can be done.
local P = require 'spec.support.processes'

local p

local function at(id) return '127.0.0.1:' .. p.ports[id] end

-- Ports for `all` nodes, of which the first `founders` form a cluster. A leader refuses or undoes a change if a voter is silent for an election
-- time-out, so that is longer than a busy machine lets a node stand still.
local function begin(all, founders)
  p = P.new(all)
  p.times = '--heartbeat 50 --election 3000'
  local line = {}
  for id = 1, founders do line[id] = ('%d=%s'):format(id, at(id)) end
  for id = 1, founders do
    p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. table.concat(line, ','))
  end
  p:ready()
end

after_each(function() p:close() end)

-- Until `tidelock members` says the text. -> all that it said
local function shows(text)
  local said
  p:wait(text, function()
    said = select(2, p:run('members'))
    return said:find(text, 1, true)
  end)
  return said
end

-- Until the process of a node that was removed has ended by itself.
local function ends(id)
  p:wait(('node %d ends'):format(id), function() return P.sh('test -e ' .. p.pids[id].ended) == 0 end)
  p.pids[id] = nil
end

-- Starts node `id` by the very line that was printed for it.
local function start_as_printed(id, said)
  local to = assert(said:match(('tidelock start %%-%%-id %d %%-%%-data DIR %%-%%-listen %s (%%-%%-join %%S+ %%-%%-trust%%-local)\n'):format(id,
    at(id):gsub('%p', '%%%0'))), said)
  p:start(id, 'n' .. id, to)
end

local function voters(said)
  local list = {}
  for id in said:gmatch('(%d+) +%S+ +voter') do list[#list + 1] = id end
  return table.concat(list, ' ')
end

describe('members of real nodes', function()
  it('are changed at the leader, though the first address is of a follower that would get no answer', function()
    begin(4, 3)
    p:transfer(3)
    shows 'leads'
    p:says(('members address 1=%s --to %s'):format(at(4), at(3)), 0)
    p:says('members remove 1 --timeout 10000', 0, 'done')
  end)

  it('get a new address only by force if that gives up the majority, and doctor says where they listen', function()
    begin(5, 3)
    p:transfer(1)
    local function doctor_says(text)
      p:wait(text, function() return select(2, p:run 'doctor'):find(text, 1, true) end)
      local said = p:says('doctor', 1)
      assert.falsy(said:find('check the firewalls', 1, true), said)
    end
    local said = p:says('members address 2=' .. at(4), 0)
    assert.falsy(said:find('majority', 1, true), said)
    doctor_says(('node 2: it listens at %s, but the other members look for it at %s'):format(at(2), at(4)))
    doctor_says('change the address back: tidelock members address 2=' .. at(2))
    said = p:says('members address 3=localhost:' .. p.ports[3], 0) -- it answers there already
    assert.falsy(said:find('majority', 1, true), said)
    p:says('members address 3=' .. at(3), 0)
    p:wait('the links of node 3', function() return select(2, p:run 'status'):find('node 1 leads; 2 of 3', 1, true) end)
    said = p:says('members address 3=' .. at(5) .. ' --no-wait', 6, '--force')
    assert.truthy(said:find(('gives up the majority: node 3 runs at %s, and does not answer at %s'):format(at(3), at(5)), 1, true), said)
    p:says('call kv.set a 0', 0)
    p:says('members address 3=' .. at(5) .. ' --no-wait --force', 0)
    doctor_says(('restart it at %s with the new addresses of all nodes in --cluster'):format(at(5)))
    local line = ('--cluster 1=%s,2=%s,3=%s'):format(at(1), at(4), at(5))
    for id, place in pairs { [2] = 4, [3] = 5 } do
      p:stop(id, 'KILL')
      p.ports[id] = p.ports[place]
      p:start(id, 'n' .. id, line)
    end
    p:says('call kv.set a 1 --to ' .. at(1), 0)
  end)

  it('come by the line that is printed, vote, and leave; the history has it all', function()
    begin(4, 3)
    p:says('members history', 0, 'no change was decided yet')
    local said = p:says('members add 4=' .. at(4), 0, 'node 4 may join')
    shows(('%-4d %-22s invited  has not joined yet'):format(4, at(4)))
    p:transfer(1)
    start_as_printed(4, said)
    p:says('members promote 4 demote 1 --why "a better disk"', 0, 'done: promote 4, demote 1')
    p:says('members add 4=' .. at(4), 0, 'node 4 is a member already')
    p:says('call kv.set a 1', 0)
    assert.equal('2 3 4', voters(p:says('members', 0)))
    p:says('members promote 4', 6, 'CONFLICT: node 4 is a voter already')
    p:says('members replace 2 4', 6, 'CONFLICT: replace 2: node 4 is to take its place', 'node 4 votes already', 'tidelock members remove 2')
    p:says('members remove 2 remove 3 remove 4', 6, 'CONFLICT: it would leave no voter')
    p:says('members remove 1 --expect 1', 6, 'STALE_CONFIG', 'see who is a member now')
    p:says('members remove 1 --json', 0, '"decision":')
    ends(1)
    p:says('members remove 1', 5, 'NOT_FOUND')
    p:says('query kv.get a --to ' .. at(4), 0, '1')
    p:says('members history', 0, 'join: add 4=' .. at(4) .. ' -- it asked to join [done',
      'operator: promote 4, demote 1 -- a better disk [done', 'operator: remove 1 -- an operator asked for it [done')
    p:says('members history --json', 0, '"why":"a better disk"')
    assert.falsy(p:says('members', 0):find(at(1), 1, true))
  end)

  it('are waited for where they shall vote and are on their way in, and nobody else is', function()
    begin(4, 3)
    p:says('members promote 4', 5, 'NOT_FOUND: node 4 is no member')
    local said = p:says('members add 4=' .. at(4), 0)
    p:says('members promote 4 --no-wait', 5, 'NOT_FOUND: node 4 is no member')
    p:says('members promote 4 --timeout 500', 5, 'node 4 has yet to join; waiting for it',
      'NOT_FOUND: node 4 was invited, and has not joined: start it by the line that this prints: tidelock members add 4=' .. at(4))
    p:background('members promote 4', 'promoted')
    p:wait('it waits', function() return p:read('promoted.said'):find('node 4 has yet to join; waiting for it', 1, true) end)
    start_as_printed(4, said)
    p:wait('its end', function() return P.sh('test -s ' .. p:path('promoted.status')) == 0 end)
    assert.equal('0\n', p:read('promoted.status'))
    assert.truthy(p:read('promoted.said'):find('done: promote 4', 1, true))
    assert.equal('1 2 3 4', voters(p:says('members', 0)))
  end)

  it('are not let in uninvited under manual, and an invitation can be taken back', function()
    begin(2, 1)
    p:says('start --trust-local --id 2 --data ' .. p:path('x2') .. ' --listen ' .. at(2) .. ' --join ' .. at(1), 7, 'members add 2=' .. at(2))
    p:says('members add 2=' .. at(2), 0)
    p:says('members remove 2', 0, 'node 2 is not invited any more')
    p:says('start --trust-local --id 2 --data ' .. p:path('x2') .. ' --listen ' .. at(2) .. ' --join ' .. at(1), 7, 'members add 2=' .. at(2))
  end)

  it('that died are shown as that, and replaced by others', function()
    begin(4, 3)
    p:stop(3, 'KILL')
    shows(('%-4d %-22s voter    does not answer'):format(3, at(3)))
    local said = p:says(('members replace 3 4=%s'):format(at(4)), 0, 'node 4 may join', 'once this is done, no member is left at ' .. at(3))
    assert.falsy(said:match('%-%-join .*'):find(at(3), 1, true), said)
    p:start(4, 'n4', assert(said:match('(%-%-join %S+ %-%-trust%-local)\n')))
    p:wait('node 4 in its place', function()
      said = select(2, p:run('members'))
      return voters(said) == '1 2 4' and not said:find('a change goes on', 1, true)
    end)
    assert.falsy(said:find('invited', 1, true), said)
    p:says('members history', 0, 'operator: replace 3 by 4 -- ')
    p:says('call kv.set a 1', 0)
    p:says('members remove 2', 0, 'done: remove 2', 'no member is left at ' .. at(2))
  end)

  it('may vote that have not caught up if it is forced, and that is recorded', function()
    begin(4, 3)
    start_as_printed(4, p:says('members add 4=' .. at(4), 0))
    shows(('%-4d %-22s learner  caught up'):format(4, at(4)))
    p:stop(4)
    shows(('%-4d %-22s learner  does not answer, silent for'):format(4, at(4)))
    p:says('members promote 4', 6, 'CONFLICT: node 4 has not caught up', 'node 4 does not answer, for ', '--force lets it vote all the same')
    p:says('members promote 4 --force', 0, 'done: promote 4')
    p:says('members history', 0, 'operator (forced): promote 4')
    p:start(4, 'n4')
    shows(('%-4d %-22s voter    well'):format(4, at(4)))
  end)

  it('are shown by one node alone, which can change nothing', function()
    begin(3, 3)
    p:stop(2, 'KILL')
    p:stop(3, 'KILL')
    p:wait('no leader', function() return select(2, p:run('call tidelock.status --json')):find('"leader":0', 1, true) end)
    p:says_in_time('members demote 2 --timeout 2000 --json', 3, '"code":"NO_LEADER"', '"definite":true')
    p:says('members --read stale', 0, 'does not answer', 'configuration 1, policy manual')
    local why = 'tidelock: NOBODY LEADS: writes stop. 1 of 3 voters is up, and 2 are needed: start node 2 ('
    -- Up to this time-out, a command says why only at its end. It gives the nodes an eighth of it to tell.
    p:says_in_time('call kv.set a 1 --timeout 2000', 3, 'NO_LEADER: ', why)
    p:says_in_time('members --timeout 4000', 3, why, '; trying again for ')
    p:says_in_time('code kv --timeout 2000', 3, why)
    p:says('code kv --read stale', 0, 'set key value')
    p:says_in_time('call --timeout 2000', 0, 'no leader answers; this is what the asked node knows', '  kv.set key value')
    p:says('members history --read stale --json', 0, '{"ok":[]')
    -- These may take ten minutes, and a list some seconds, but not to find a leader.
    local lines = { 'backup ' .. p:path 'copy', 'snapshot', 'members', 'code' }
    for i, words in ipairs(lines) do p:background(words, 'soon' .. i) end
    for i, words in ipairs(lines) do
      p:wait('the end of ' .. words, function() return P.sh('test -s ' .. p:path(('soon%d.status'):format(i))) == 0 end)
      local said = p:read(('soon%d.said'):format(i))
      local stalled = said:find('no answer: ', 1, true) or not said:find(why, 1, true)
      if stalled then said = p:says_in_time(words, 3, why, i > 2 and '--read stale' or '')
      else assert.equal('3\n', p:read(('soon%d.status'):format(i)), said) end
      assert.equal(i > 2, said:find('--read stale', 1, true) ~= nil, said)
    end
    -- A request that may take long says after two seconds what it waits for, and is served when that is there.
    for i, words in ipairs { 'call kv.set a 1', 'members demote 3', 'code kv' } do p:background(words .. ' --timeout 60000', 'late' .. i) end
    for i = 1, 3 do
      p:wait('what it waits for', function() return p:read(('late%d.said'):format(i)):find(why, 1, true) end)
      assert.truthy(p:read(('late%d.said'):format(i)):find('; trying again for 5%d s\n$'))
    end
    p:start(2, 'n2')
    for i = 1, 3 do
      p:wait('its end', function() return P.sh('test -s ' .. p:path(('late%d.status'):format(i))) == 0 end)
      assert.equal('0\n', p:read(('late%d.status'):format(i)), p:read(('late%d.said'):format(i)))
    end
  end)
end)

describe('a member that is removed', function()
  local LOAD = [[
    io.stdout:setvbuf 'no'
    local client = require 'tidelock.client'
    local c, done = assert(client.new(arg[1], { timeout = 20000 })), 0
    repeat
      local _, err = c:call('kv.set', 'k', done)
      done = done + 1
      if err then print(err.code, err.message) end
      if done == 1 then print 'goes on' end
      local stop = done % 16 == 0 and io.open(arg[2])
    until stop
  ]]

  local function loses_none(leads)
    begin(3, 3)
    local file, stop, clients = p:write('load.lua', LOAD), p:path('stop'), {}
    p:transfer(leads and 1 or 2)
    for i = 1, 6 do
      clients[i] = 'client' .. i
      p:background(('run %s %s,%s %s'):format(file, at(1), at(2), stop), clients[i])
    end
    for _, one in ipairs(clients) do p:wait('load', function() return P.sh('grep -q "goes on" ' .. p:path(one .. '.said')) == 0 end) end
    p:says('members remove 1', 0, 'done: remove 1')
    ends(1)
    assert.truthy(p:read('n1.log'):find('this node was removed from the cluster by the configuration at entry %d+[^\n]+\n$'))
    p:write('stop', '')
    for _, one in ipairs(clients) do
      p:wait('the end of ' .. one, function() return P.sh('test -s ' .. p:path(one .. '.status')) == 0 end)
      assert.same({ 'goes on\n', '0\n' }, { p:read(one .. '.said'), p:read(one .. '.status') })
    end
  end

  it('answers what is in progress first', function() loses_none(false) end)
  it('answers what is in progress first where it leads', function() loses_none(true) end)
end)

describe('a policy', function()
  it('is asked before operators are heard, and is passed over by force', function()
    begin(3, 3)
    local mine = p:write('mine.lua', [[return { name = 'mine', version = 1,
      admit = function(_, _, change) if change.op == 'demote' then return nil, 'nobody is demoted here' end return true end }]])
    p:says('deploy --policy ' .. mine, 0, 'the policy is version 1')
    p:says('members', 0, 'policy mine')
    p:says('members demote 3', 7, 'DENIED', 'nobody is demoted here', '--force skips it')
    p:says('members demote 3 --force', 0, 'done: demote 3')
    p:says('deploy --policy manual', 0, 'the policy is manual from entry ')
    p:says('members promote 3', 0, 'done: promote 3')
  end)

  it('that fails is told to those who look, and the next one is asked', function()
    begin(1, 1)
    local bad = p:write('bad.lua', "return { name = 'bad', version = 1, review = function() error 'out of ideas' end }")
    p:says('deploy --accept policy@1 --policy ' .. bad, 0)
    shows('ALARM: the policy is not asked any more: ')
    p:says('members', 0, 'out of ideas')
    p:says('deploy --policy examples/policy_autopilot.lua', 0, 'the policy is version 1')
    assert.falsy(p:says('members', 0, 'policy autopilot'):find('ALARM', 1, true))
  end)
end)

describe('a cluster under load', function()
  it('grows, loses its leader for good, and shrinks, as its policy has it, and loses nothing #long', function()
    local bin = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
    local status, said = P.sh(('timeout 600 %s run examples/demos/grow.lua 2>&1'):format(bin))
    assert.equal(0, status, said)
    for _, text in ipairs { 'Decided by join: add 5 %-%- it asked to join', 'so there are 5 voters of 5',
      'Decided by policy: replace %d %-%- ', 'Decided by policy: demote %d', 'the history is linearizable',
      'Verdict: each of the 3 voters has %d+ keys: all %d+ acknowledged writes' } do
      assert.truthy(said:find(text), text .. '\n' .. said)
    end
  end)
end)
