-- A talk for labels.mjs: a long pin on seven nodes.
local c = require 'tidelock.cluster' { mode = 'sim', nodes = 7, machines = { kv = 'examples/kv.lua' } }
c:show('kv.get', 'colour')
assert(c:call('kv.set', 'colour', 'green-with-a-yellow-border-and-stars'))
c:sleep(500)
c:prompt('seven')
