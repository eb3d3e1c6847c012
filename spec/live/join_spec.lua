-- Real nodes that join a cluster, say what they are, leave, and come back with the wrong directory.
local P = require 'spec.support.processes'

local p

-- A leader undoes a change of members if a new voter is silent for an election time-out.
local TIMES = '--heartbeat 100 --election 3000'

before_each(function()
  p = P.new(3)
  p.times = TIMES
  p:start(1, 'n1', '--machine examples/kv.lua --cluster 1=127.0.0.1:' .. p.ports[1])
  p:wait('node 1 leads', function() return (p:run('call kv.set first 1')) == 0 end)
end)
after_each(function() p:close() end)

local function address(id) return '127.0.0.1:' .. p.ports[id] end
local function join(id, name, words) p:start(id, name or 'n' .. id, ('--join %s %s'):format(address(1), words or '')) end
local function log_of(name)
  local file = io.open(p:path(name .. '.log')) -- not there at once
  local text = file and file:read('*a') or ''
  if file then file:close() end
  return text
end
local function logs(name, text)
  p:wait(name .. ' says ' .. text, function() return log_of(name):find(text, 1, true) end)
end

-- The process outlives its last line. Its end must not be taken for that of the next one.
local function ended(name, text)
  logs(name, text)
  p:wait(name .. ' ends', function() return P.sh('test -e ' .. p:path(name .. '.ended')) == 0 end)
end

local function let_in(id, words)
  p:says(('members add %d=%s'):format(id, address(id)), 0)
  join(id, nil, words)
  p:wait('node ' .. id .. ' has caught up', function() return (select(2, p:run('members'))):find(('\n%d .-caught up'):format(id)) end)
end

describe('start --join', function()
  it('is refused uninvited with the line to type; let in, the node is a learner with all that it said of itself', function()
    join(2)
    ended('n2', 'nobody invited node 2. To let it join: tidelock members add 2=' .. address(2))
    let_in(2, '--zone b --tag rack=7 --priority 5')
    p:says('members', 0, 'learner', 'zone b rack=7 priority 5')
    p:says('members promote 2', 0)
    p:wait('node 2 leads, for its priority', function() return (select(2, p:run('members'))):find('\n2 .-leads') end)
    p:says('query kv.get first --to ' .. address(2), 0, '1')
    p:stop(2, 'KILL')
    p:start(2, 'n2', '--zone c')
    p:wait('it said so', function() return (select(2, p:run('members'))):find('zone c rack=7 priority 5', 1, true) end)
  end)

  it('shows an admin token to a cluster that limits clients without one', function()
    local token = ' --token-file ' .. p:write('token', p:says('token add root --role admin', 0))
    p:says('token add anonymous --role kv=read' .. token, 0)
    local line = ('start --trust-local --id 2 --data %s --listen %s --join %s'):format(p:path 'n2', address(2), address(1))
    p:says(line, 7, 'or in a cluster without a key an admin token')
    p:says(line .. ' --token-file ' .. p:write('empty', '\n'), 78, 'it is empty')
    p:says(line .. token, 7, ('To let it join: tidelock members add 2=%s --to %s%s'):format(address(2), address(1), token))
    p:says('members add 2=' .. address(2) .. token, 0)
    p.binary = ('env TIDELOCK_TOKEN=%s %s'):format(p:read 'token':match '%S+', P.BIN)
    join(2)
    p:says('status --wait --up 1,2 --timeout 20000', 0)
  end)

  it('goes without what the cluster has already, and with an address', function()
    join(2, 'n2', '--machine examples/kv.lua')
    ended('n2', '--join goes without --machine, --format and --policy')
    p:says('start --trust-local --id 2 --data ' .. p:path('n3') .. ' --listen 127.0.0.1:0 --join nowhere:x', 2, 'an address is HOST:PORT')
  end)

  it('of a directory that was restored, or is of another cluster, is refused', function()
    p:says('backup ' .. p:path('f'), 0)
    p:says(('restore %s --data %s'):format(p:path('f'), p:path('r')), 0)
    p:says(('start --trust-local --id 2 --data %s --listen %s --join %s'):format(p:path('r'), address(2), address(1)), 78,
      'this directory was restored')
    p:start(3, 'other', '--machine examples/kv.lua --cluster 3=' .. address(3))
    p:wait('node 3 leads', function() return (p:run('call kv.set x 1 --to ' .. address(3))) == 0 end)
    p:stop(3)
    local line = ('start --trust-local --id 3 --data %s --listen %s --join %s'):format(p:path('other'), address(3), address(1))
    local said = p:says(line, 78, 'belongs to cluster', 'remove --join')
    assert.not_matches('empty', said)
    join(3, 'other', said:match '%-%-cluster%-id %x+')
    p:says('query kv.get x --timeout 30000 --to ' .. address(3), 0, '1')
  end)

  it('of a member goes on after a stray denies its token, and reports that until a member is there', function()
    local token = ' --token-file ' .. p:write('token', p:says('token add root --role admin', 0))
    let_in(2)
    p:says('members add 3=' .. address(3), 0)
    p:start(3, 'stray', '--machine examples/kv.lua --cluster 3=' .. address(3))
    p:says('token add root --role admin --timeout 30000 --to ' .. address(3), 0)
    p:stop(2)
    p:start(2, 'n2', ('--join %s%s'):format(address(3), token))
    local function status() return (select(2, p:run('query tidelock.status --to ' .. address(2)))) end
    p:wait('it reports the stray', function() return status():find '"code":"stray_at_join"' end)
    p:stop(3)
    join(3)
    p:wait('the problem ends', function() return status():find '"problems"' and not status():find 'stray_at_join' end)
  end)

  it('with a pin stores nothing until a node of that cluster answers', function()
    local cluster = p:says('status', 0):match 'cluster (%x+)'
    p:says('backup ' .. p:path 'f', 0)
    local founder = '--machine examples/kv.lua --cluster 2=' .. address(2)
    for _, name in ipairs { 'founded', 'restored' } do
      join(2, name, founder .. ' --cluster-id 0123456789abcdef')
      logs(name, 'asking again')
      p:stop(2)
    end
    p:says(('restore %s --data %s --keep-tokens'):format(p:path 'f', p:path 'restored'), 0)
    assert.matches('start without --cluster-id', log_of 'founded', 1, true)
    p:start(2, 'founded', ('%s --join %s'):format(founder, address(2)))
    p:says('call kv.set a 1 --timeout 30000 --to ' .. address(2), 0)
    join(3, 'n3', '--cluster-id ' .. cluster)
    ended('n3', 'nobody invited')
    assert.equal(0, (P.sh('test -s ' .. p:path 'n3/identity')))
  end)

  it('of a directory that was not let in yet says what is missing', function()
    join(2)
    ended('n2', 'nobody invited')
    p:start(2, 'n2')
    ended('n2', 'this directory was made to join a cluster, and none has let it in yet: start it with --join HOST:PORT')
  end)
end)

describe('start with --cluster and --join', function()
  it('lets a removed node return only by its own invitation, even if the policy admits all', function()
    local policy = p:write('open.lua', "return { name = 'open', review = function() end, admit = function() return true end }")
    p:says('deploy --policy ' .. policy, 0)
    local words = ('--machine examples/kv.lua --cluster 1=%s,2=%s'):format(address(1), address(2))
    local function exits_as_removed()
      p:wait('node 2 exits', function() return P.sh('test -s ' .. p:path 'n2.ended') == 0 end)
      assert.equal(78, tonumber(p:read 'n2.ended'))
      assert.matches(' error [^\n]*this node was removed from the cluster by[^\n]*\n$', log_of 'n2')
    end
    let_in(2, words)
    p:says('query kv.get first --to ' .. address(2), 0, '1')
    p:says('members remove 2', 0)
    exits_as_removed()
    assert.not_matches('invited again', log_of 'n2') -- it was removed while it ran

    p:says('members add 3=' .. address(2), 0)
    p:says('members add 2=' .. address(3), 0)
    join(2, 'n2', words)
    exits_as_removed()
    p:says('members remove 3', 0)
    p:says('members remove 2', 0)
    join(2, 'n2', words)
    exits_as_removed()

    let_in(2, words)
    p:says('query kv.get first --to ' .. address(2), 0, '1')
  end)

  it('forms a cluster, starts a member, and lets a node that lost its directory join anew', function()
    p:close()
    p = P.new(3)
    p.times = TIMES
    local words = ('--machine examples/kv.lua --cluster %s --join %s'):format(p.line, (p.line:gsub('%d=', '')))
    for id = 1, 3 do p:start(id, 'n' .. id, words) end
    p:ready()
    p:transfer(1)
    p:says('call kv.set first 1', 0)
    p:stop(3, 'KILL')
    p:start(3, 'n3', words)
    p:says('status --wait --up all --timeout 20000', 0)
    p:stop(3, 'KILL')
    P.sh(('rm -r %s/*; touch %s/node.log'):format(p:path 'n3', p:path 'n3'))
    p:start(3, 'n3', words)
    ended('n3', 'node 3 is a member with another data directory')
    assert.matches('To keep the id instead: .*members remove 3.*members add 3=.*members promote 3', p:read 'n3.log')
    -- A first start that finds no member waits for the cluster to form. That directory can still join later.
    P.sh('rm -r ' .. p:path 'n3')
    p:start(3, 'n3', (words:gsub('join .*', 'join ' .. address(3))))
    ended('n3', 'its data directory is not the one this id was formed with')
    p:says('members remove 3', 0)
    p:says('members add 3=' .. address(3), 0)
    p:start(3, 'n3', words)
    p:says('members promote 3 --timeout 20000', 0)
    p:says('query kv.get first --to ' .. address(3), 0, '1')
    p:stop(3)
    p:start(3, 'n3', words)
    p:says('status --wait --up all --timeout 20000', 0)
  end)
end)

describe('a node whose cluster has not formed yet', function()
  it('is told at once of a mistyped address at a later start, too, and goes on with the right one', function()
    local line = ('2=%s,3=%s'):format(address(2), address(3))
    local function runs(times)
      p:wait('it runs', function() return select(2, log_of('new'):gsub('listens on', '')) == times end)
      p:stop(2)
    end
    p:start(2, 'new', '--machine examples/kv.lua --cluster ' .. line)
    runs(1)
    local wrong = '--cluster has node 2 at %s, but --listen is %s: give both the same address'
    local again = ('start --trust-local --id 2 --data %s --machine examples/kv.lua'):format(p:path('new'))
    p:says(('%s --listen %s --cluster %s'):format(again, address(3), line), 78, wrong:format(address(2), address(3)))
    p:says(('%s --listen %s'):format(again, address(3)), 78, wrong:format(address(2), address(3)))
    p:says(('%s --listen %s --cluster 2=%s,3=%s'):format(again, address(2), address(3), address(2)), 78, wrong:format(address(3), address(2)))
    p:start(2, 'new') -- the mistyped line was not kept
    runs(2)
  end)
end)

describe('a node whose name is of the loopback', function()
  it('says that it listens for this machine only', function()
    local here = ('127.1:%d'):format(p.ports[2]) -- as a name that /etc/hosts has for 127.0.1.1
    p:start(2, 'n2', ('--listen %s --machine examples/kv.lua --cluster 2=%s'):format(here, here))
    logs('n2', '127.1 means 127.0.0.1 on this machine')
    assert.is_nil(log_of('n1'):find('on this machine', 1, true))
  end)
end)

describe('a member', function()
  it('that is removed ends and says so, and is told again when it comes back', function()
    let_in(2)
    let_in(3)
    p:says('members promote 2 promote 3', 0)
    p:says('members remove 3', 0)
    ended('n3', 'this node was removed from the cluster by the configuration at entry')
    p:stop(3)
    p:start(3, 'n3')
    p:wait('it ended again', function() return select(2, log_of('n3'):gsub(' error ', '')) >= 2 end)
    p:says('call kv.set after 1', 0)
    assert.truthy(log_of('n3'):find('to have it back, invite it (tidelock members add 3=HOST:PORT), and start it with --join', 1, true))
    p:stop(3)
    let_in(3) -- with the same directory
    p:says('members promote 3', 0)
    p:says('query kv.get after --to ' .. address(3), 0, '1')
  end)

  it('that lost its directory is refused by its id, and replaced where it was (bugs 66, 67)', function()
    let_in(2)
    let_in(3)
    p:says('members promote 2 promote 3', 0)
    p:stop(3, 'KILL')
    join(3, 'new3')
    ended('new3', ('tidelock members replace 3 NEW=%s'):format(address(3)))
    p:stop(3)
    p:says(('members replace 3 4=%s'):format(address(3)), 0, 'tidelock start --id 4')
    p.ports[4] = p.ports[3]
    join(4)
    p:wait('node 4 votes in place of 3', function()
      local said = select(2, p:run('members'))
      return said:find('\n4 .-voter') and not said:find('\n3 ')
    end)
  end)

  it('that is started elsewhere without a word is taken for a copy', function()
    let_in(2)
    p:stop(2)
    P.sh(('cp -r %s %s'):format(p:path('n2'), p:path('copy')))
    p:start(2, 'n2')
    p:wait('node 2 runs', function() return select(2, log_of('n2'):gsub('listens on', '')) == 2 end)
    p:says(('start --trust-local --id 2 --data %s --listen 127.0.0.1:%d'):format(p:path('copy'), p.ports[3]), 78,
      ('node 2 is registered at %s, but would listen at %s: start it with --listen %s if'):format(address(2), address(3), address(2)),
      '--advertise ' .. address(2), '--join HOST:PORT', 'else this directory is a copy')
    p:says(('start --trust-local --id 2 --data %s --listen 127.0.0.1:%d --join %s'):format(p:path('copy'), p.ports[3], address(1)), 3,
      'node 2 still runs at ' .. address(2))
    assert.truthy(p:says('members', 0):find('2 +' .. address(2)))
  end)

  it('is not let in elsewhere while the original reads its log', function()
    let_in(2)
    p:stop(2)
    P.sh(('cp -r %s %s'):format(p:path('n2'), p:path('copy')))
    local held = P.hold(p:path('n2/log-00000001'))
    if not held then return pending('this file system has no leases') end
    p:start(2, 'n2')
    p:wait('it reads', function() return select(2, p:run('status --to ' .. address(2))):find('one is starting', 1, true) end)
    p:start(3, 'copy', '--id 2 --join ' .. address(1))
    p:wait('the copy ends, or is let in', function() return p:read('copy.log'):find('still runs at ', 1, true) or #p:read('copy.log') > 200 end)
    P.release(held)
    assert.truthy(p:read('copy.log'):find('node 2 still runs at ' .. address(2), 1, true), p:read('copy.log'))
    p:wait('the original serves', function() return p:run('query kv.get first --read stale --to ' .. address(2)) == 0 end)
  end)

  it('moves to another address when it says so', function()
    let_in(2)
    p:stop(2)
    local moved = p.ports[3]
    p.ports[2] = moved
    join(2)
    p:wait('it is found there', function()
      local said = select(2, p:run('members'))
      return said:find(('2%%s+127.0.0.1:%d%%s+learner%%s+caught up'):format(moved))
    end)
  end)
end)
