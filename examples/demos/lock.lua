-- lock.lua: a fencing token stops a client that still believes it holds an expired lock.
--
--   tidelock demo lock        (or: tidelock run examples/demos/lock.lua)
local c = require 'tidelock.cluster' { title = 'A lock with fencing', nodes = 3,
  machines = { lock = 'examples/lock.lua', file = 'examples/demos/services/fenced_file.lua' } }
c:guard()
c:show { 'lock.holder', 'report', label = 'lock', text = function(lease) return ('%s, token %d'):format(lease.owner, lease.token) end }
c:show { 'lock.waiting', 'report', label = 'clients in the queue' }
c:show { 'file.read', label = 'file' }
local as_ada, as_bob = c:with { name = 'Ada' }, c:with { name = 'Bob' }

local ada = c:step('Ada takes the lock, and writes the file with her token', function()
  local lease = assert(as_ada:call('lock.acquire', 'report', 'ada', { ttl = '5s' }))
  assert(as_ada:call('file.write', lease.token, 'draft by Ada'))
  c:note('Ada has token %d, and a lease of 5 s', lease.token)
  return lease
end, { focus = 'nodes replicas' })

-- Like any holder of a lease, Ada renews it in the background.
local stalled = false
c:go(function()
  while not stalled do
    c:with { name = 'Ada', timeout = 1000 }:call('lock.renew', 'report', ada.token)
    c:sleep(200)
  end
end)

c:prompt('Next, Bob asks for the lock')
c:step('Bob waits in the queue', function()
  assert(as_bob:call('lock.acquire', 'report', 'bob', { ttl = '30d', wait = true }).place == 1, 'two clients hold the lock')
  c:note('Ada keeps renewing her lease, so the lock stays hers')
end, { focus = 'nodes replicas' })

local old = c:prompt("Next, Ada's process stalls, and the leader dies too", { kill = c:leader() }) or c:leader()
local bob = c:step('Ada stops renewing her lease, and the leader is killed', function()
  stalled = true
  old:kill()
  local lease = c:wait('the lease to expire', 30000, function()
    local holder = as_bob:query('lock.holder', 'report')
    return holder and holder.owner == 'bob' and holder
  end)
  c:note('Node %d leads, and expires the lease. Bob gets token %d, and writes', c:leader().id, lease.token)
  assert(as_bob:call('file.write', lease.token, 'final by Bob'))
  return lease
end, { focus = 'nodes replicas' })

c:prompt(('Next, node %d returns, and Ada wakes up'):format(old.id))
old:start()
c:display { file = 'examples/demos/services/fenced_file.lua', block = 'local function write', mark = 'FENCED' }
c:step(('Ada still trusts her lease, and writes with token %d'):format(ada.token), function()
  local ok, err = as_ada:call('file.write', ada.token, 'late edit by Ada')
  assert(not ok and err.code == 'FENCED', 'the file accepted an old token')
  c:note('%s: %s', err.code, err.message)
end, { focus = 'code replicas' })

c:wait_equal()
assert(c:query('file.read') == 'final by Bob', "Bob's write was overwritten")
c:step(("Verdict: token %d fenced off token %d across a failover, and Bob's write is intact"):format(bob.token, ada.token),
  nil, { focus = 'code replicas' })
