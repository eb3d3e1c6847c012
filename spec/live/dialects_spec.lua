-- A node never guesses on which Debian 0.3.0 wrote a log. Each recorded log has a quote that 0.3.0 accepted on Debian 12 and refused on 13.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'

local QUOTES = { debian12 = 1, debian13 = 0 }
local OTHER = { debian12 = 'debian13', debian13 = 'debian12' }

local p
after_each(function() p:close() end)

local function to(id) return ' --to 127.0.0.1:' .. p.ports[id] end

local function refuses_to_start(name)
  p:start(1, name)
  p:wait('the exit', function() return select(2, P.sh('cat 2>&1 ' .. p:path(name .. '.ended'))) == '78\n' end)
  assert.matches('--written-on debian12 or debian13', p:read(name .. '.log'), 1, true)
end

-- A node that has computed a wrong state can repair itself from the leader, and then only its log shows the fault.
local function has_computed_its_state(name)
  for _, text in ipairs { 'differs from the majority', 'parked', "leader's state" } do
    assert.not_matches(text, p:read(name .. '.log'), 1, true)
  end
end

for _, debian in ipairs { 'debian12', 'debian13' } do describe('a log of 0.3.0 from ' .. debian, function()
  local NAMED = '--written-on ' .. debian

  local function open(archive, nodes)
    p = P.new(nodes)
    if not recorded.open(p, ('0.3.0/%s/%s'):format(debian, archive)) then pending(recorded.NO_NAMESPACE) end
  end

  -- An archive of make.sh is the directory of node 1 itself.
  local function open_single(archive, nodes)
    open(archive, nodes)
    assert.equal(0, (P.sh(('cd %s && files=$(ls -I namespace) && mkdir n1 && mv $files n1'):format(p.dir))))
  end

  -- The write shows that the node has applied the whole log.
  local function have_the_outcome(...)
    p:wait('a write', function() return p:run 'call shop.pay 1' == 0 end)
    for _, id in ipairs { ... } do
      p:wait('the write at node ' .. id, function() return select(2, p:run('query shop.paid --read stale' .. to(id))) == '1\n' end)
      assert.equal(QUOTES[debian] .. '\n', p:says('query shop.quotes' .. to(id), 0))
      assert.equal(QUOTES[debian] .. '\n', p:says('query shop.quotes --read stale' .. to(id), 0))
    end
  end

  it('opens without --written-on if it means the same on both systems', function()
    open_single('members', 1)
    p:start(1, 'n1')
    p:ready()
    p:says('query kv.get key2', 0, 'value 2')
    p:says('call kv.set new row', 0)
  end)

  it('stops a single node until the operator names the system, once; then the seal overrules a wrong option', function()
    open_single('budget', 1)
    refuses_to_start 'n1'
    for _, options in ipairs { NAMED, '', '--written-on ' .. OTHER[debian] } do
      p:start(1, 'n1', options)
      have_the_outcome(1)
      p:stop(1)
    end
  end)

  local function damage_snapshot(whence, offset)
    local file = assert(io.open(select(2, P.sh('ls ' .. p:path 'n1/snapshot-*')):match '%S+', 'r+b'))
    assert(file:seek(whence, offset) and file:write 'damaged' and file:close())
  end

  it("is replayed from the archive in the dialect that a damaged snapshot's head names", function()
    open('archived', 1)
    damage_snapshot('end', -200)
    p:start(1, 'n1')
    have_the_outcome(1)
  end)

  it("is replayed from the archive only with --written-on if the snapshot's head is damaged", function()
    open('archived', 1)
    damage_snapshot('set', 30)
    refuses_to_start 'n1'
    p:start(1, 'n1', NAMED)
    have_the_outcome(1)
  end)

  it('reaches a lagging follower, which learns the dialect only from its leader', function()
    open('tails', 3)
    p:start(3, 'node3')
    p:start(2, 'node2', NAMED)
    have_the_outcome(2, 3)
    has_computed_its_state 'node3'
  end)

  it('parks all nodes that are upgraded at once, also one that gets the entries from a parked leader, until one is told the system', function()
    open('tails', 3)
    for id = 1, 3 do p:start(id, 'node' .. id) end
    for id = 1, 3 do
      p:wait('the node parks', function() return p:read(('node%d.log'):format(id)):find 'this node parked.*%-%-written%-on' end)
      p:says_in_time('query shop.quotes --read stale --timeout 500' .. to(id), 3, 'this node is parked')
    end
    p:says_in_time('call tidelock.skip 1 --timeout 500', 3, 'this node is parked')
    p:stop(2)
    p:start(2, 'node2', NAMED)
    have_the_outcome(1, 2, 3)
  end)

  it('keeps its meaning on a node that joins after the upgrade', function()
    open_single('budget', 2)
    p:start(1, 'n1', NAMED)
    have_the_outcome(1)
    p:says('snapshot' .. to(1), 0)
    p:stop(1)
    p:start(1, 'n1')
    have_the_outcome(1)
    p:says('members add 2=127.0.0.1:' .. p.ports[2], 0)
    p:start(2, 'n2', '--join 127.0.0.1:' .. p.ports[1])
    have_the_outcome(2)
    has_computed_its_state 'n2'
  end)
end) end
