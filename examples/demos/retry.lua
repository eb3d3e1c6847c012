-- retry.lua: a retry after a timeout pays twice, unless it is sent in a session.
--
--   tidelock demo retry --show        (always on virtual time, because it holds messages back)
local c = require 'tidelock.cluster' {
  title = 'A retry pays twice',
  mode = 'sim',
  nodes = 3,
  machine = 'examples/demos/services/wallet.lua',
}
c:guard()
c:show { 'wallet.paid', 'ann', label = 'Ann paid' }
c:show { 'wallet.paid', 'bob', label = 'Bob paid' }
local ann = c:with { name = 'Ann', timeout = 300 }

-- The messages between the nodes are late, so the payment commits after its client has given up.
local function pay_slowly(client, who)
  c:wait_equal()
  c:hold('*')
  local answer = client:call('wallet.pay', who, 10)
  assert(not answer, 'the payment did not time out')
  c:release('*')
  c:sleep(100)
end

c:step('Ann pays 10. Her call times out, but the payment commits', function()
  pay_slowly(ann, 'ann')
end, { focus = 'nodes logs' })

c:prompt('Ann cannot know that, so she tries again')
c:step('The retry is a new command, and Ann has paid 20', function()
  c:wait_equal()
  assert(ann:call('wallet.pay', 'ann', 10))
end, { focus = 'nodes logs' })

c:prompt('Next, the same happens to Bob, who has a session')
local leader = c:leader()
local session = assert(c:session { ttl = 3600000, keep = false })
local bob = c:with { name = 'Bob', node = leader, timeout = 300, session = session }
c:step('Bob pays 10. His call times out, but the payment commits', function()
  pay_slowly(bob, 'bob')
end, { focus = 'nodes logs' })

c:prompt('Bob sends the command again, with the same number')
c:step('The cluster knows that number, and returns the first result', function()
  c:wait_equal()
  assert(bob:resend() == 10)
end, { focus = 'nodes logs', speed = 0.02 })

local reader = c:leader():client() -- not drawn, unlike c:query
local ann_paid = reader:query('wallet.paid', 'ann')
local bob_paid = reader:query('wallet.paid', 'bob')
assert(ann_paid == 20 and bob_paid == 10, 'only the retry without a session may pay twice')
c:step(('Verdict: Ann paid %d, and Bob paid %d'):format(ann_paid, bob_paid), nil, { focus = 'nodes logs' })
