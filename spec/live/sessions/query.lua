-- A node answers a query without renewing the session that it names. So calls renew a watched session with a request of their own.
local now, skipped = require 'tidelock.client'.now, 0
local client = assert(require 'tidelock.client'.new(nil, { timeout = 60000, now = function() return now() + skipped end }))
local session = assert(client:session { ttl = 600000 })
skipped = 100000
assert(session:call('journal.all', 'none'))
skipped = 500000
assert(not session:alive())

session = assert(client:session { ttl = 600000, on_lost = error })
for _ = 1, 3 do
  skipped = skipped + 300000
  assert(session:call('journal.all', 'none'))
end
