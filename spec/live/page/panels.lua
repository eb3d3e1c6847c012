-- A talk whose data and events do not fit the screen. talk.mjs checks each prompt.
local c = require 'tidelock.cluster' { mode = 'sim', nodes = 6, priorities = { 10 }, machines = { kv = 'examples/kv.lua' } }

---@param key string
---@param value any
local function set(key, value)
  assert(c:call('kv.set', key, value))
  c:sleep(300)
end

local stock = {}
for i = 1, 40 do stock['product ' .. i] = 100 end
set('stock', stock)
c:show('kv.get', 'stock')
c:show('kv.get', 'order')
c:prompt('full')

c:kill(6)
stock['product 37'], stock['product 20'] = 99, nil
set('stock', stock)
for _ = 1, 3 do c:query('kv.get', 'missing') end
c.recording:add('hook', { node = 1, what = 'wait', text = 'policy standby waits: <b>not yet</b>' })
for i = 1, 100 do c.recording:add('hook', { node = 1, what = 'print', text = 'kv prints ' .. i }) end
c:prompt('changed')

set('order', { to = { address = '<i>Ann</i>\nOslo' }, items = { { 'figs', 2 } } })
c:display('<b>one</b>\n  two', { title = '<i>source</i>' })
c:prompt('nested')

c:display()
set('stock', 1)
set('order', ('x'):rep(5000))
c:prompt('large')

local other = require 'tidelock.cluster' { mode = 'sim', title = 'West', machines = { kv = 'examples/kv.lua' } }
other:wait_leader()
c:kill(5)
c:prompt('two')
