-- The Lua client reports the loss of a session by its own clock, and then does not use it.
local now, skipped, losses = require 'tidelock.client'.now, 0, 0
local client = assert(require 'tidelock.client'.new(nil, { timeout = 60000, now = function() return now() + skipped end }))
local session = assert(client:session { ttl = 600000, on_lost = function() losses = losses + 1 end })
skipped = 400000
assert(session:alive() and session:keep())
skipped = 800000
assert(session:alive() and losses == 0)
skipped = 900000
assert(not session:alive() and losses == 1)
assert(select(2, session:call('journal.add', 'lua', 1)).code == 'SESSION_EXPIRED' and not session:keep() and losses == 1)
assert(#client:query('journal.all', 'lua') == 0)

session = assert(client:session { ttl = 600000, renew = true })
local id = session.id
skipped = 1400000
assert(not session:alive())
assert(not select(2, session:call('journal.add', 'lua', 1)) and session:alive() and session.id ~= id)
