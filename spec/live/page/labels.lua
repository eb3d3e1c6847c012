-- A talk for labels.mjs: a long pin, one-way links, configurations and wiped disks.
local c = require 'tidelock.cluster' { mode = 'sim', nodes = 4, founders = 3, zones = { 'north', 'north', 'south', 'south' },
  machines = { kv = 'examples/kv.lua' } }
c:show { 'kv.get', 'colour', label = '<i>colour</i>' }
c:show('kv.count') -- two panels stand beside the picture, and make it narrow
assert(c:with { name = '<u>Ann</u>' }:call('kv.set', 'colour', 'green, with a <b>yellow</b> border'))
c:sleep(500)
c:step('Two links fail in one direction', function() c:cut('1->2') c:cut('2->3') end, { focus = 'nodes' })
c:prompt('one way')
c:heal()
c:step('A learner joins', function()
  assert(c:change_members { add = 4 })
  c:start(4)
  c:sleep(3000)
end, { focus = 'logs' })
c:prompt('learner')
c:step('The disks are wiped', function()
  for id = 1, 4 do c:kill(id) end
  for id = 2, 4 do c:wipe(id) end
end, { focus = 'nodes replicas' })
c:prompt('wiped')
