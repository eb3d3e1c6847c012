-- Real nodes mend their damaged logs, within their processes (replica/mend/fetch.h). sim/replica_mend_spec.lua has the rules.
local P = require 'spec.support.processes'

local p

before_each(function() p = P.new(3) end)
after_each(function() p:close() end)

-- Changes a byte of the record that holds a text, in place.
local function spoil(id, text)
  for name in select(2, P.sh(('ls %s/log-0*'):format(p:path('node' .. id)))):gmatch('%S+') do
    local file = assert(io.open(name, 'r+b'))
    local at = file:read(1024 * 1024):find(text, 1, true)
    if at then assert(file:seek('set', at - 1) and file:write('?')) end
    file:close()
    if at then return end
  end
  error('no record has ' .. text)
end

local function start_all(words) for id = 1, 3 do p:start(id, 'node' .. id, words) end end
local function stop_all() for id = 1, 3 do p:stop(id) end end

local function has_mended(id, times)
  p:wait('node ' .. id .. ' has mended its log', function()
    return select(2, P.sh(('curl -s -m 5 127.0.0.1:%d/metrics'):format(p.ports[id]))):find('\ntidelock_log_mended_total ' .. times .. '\n')
  end)
  p:ready()
end

local function form(binary)
  p.binary = binary
  start_all('--cluster ' .. p.line .. ' --machine spec/fixtures/0.1.0/examples/kv.lua')
  p:ready()
  for i = 1, 5 do p:says(('call kv.set key%d value-%d'):format(i, i), 0) end
  p.binary = P.BIN
end

local RELEASED = 'build/released/02f887f/tidelock'

describe('real nodes with damaged logs', function()
  it('heal each other in directories of 0.1.0, and while they run; and say where an entry is lost on all', function()
    form(RELEASED)
    stop_all()
    for id = 1, 3 do spoil(id, 'value-' .. id) end
    start_all('--scrub-rate 2000000000')
    for id = 1, 3 do has_mended(id, 1) end
    spoil(2, 'value-4')
    has_mended(2, 2)
    for i = 1, 5 do p:says('query kv.get key' .. i, 0, 'value-' .. i) end
    stop_all()
    for id = 1, 3 do spoil(id, 'value-4') end
    spoil(3, 'value-2')
    start_all()
    p:wait('it is stuck', function() return p:read('node3.log'):find('node 3 cannot go on: entry %d+ is damaged %(file log%-') end)
    assert.matches('mending .* DAMAGED LOG: entry %d+ is damaged %(file log%-%x+, offset %d+%)', (select(2, p:run 'status')))
    local status, whole = select(2, p:run 'status'), {}
    for index in status:gmatch('its own log is whole up to entry (%d+)') do whole[#whole + 1] = tonumber(index) end
    assert.same({ whole[1], whole[1] }, { whole[2], whole[3] }) -- node 3 has fetched value-2
    assert.matches('recover --data DIR --force-new-cluster on node 1, whose log is whole furthest', status, 1, true)
    stop_all()
    p:says('log verify ' .. p:path 'node3', 1, 'the last entry before the damaged write is ', 'tidelock help disks')
    p:says('recover --force-new-cluster --drop-damaged --data ' .. p:path 'node3', 0, ('DROPS ENTRIES %d to '):format(whole[3] + 1),
      ('as of entry %d of'):format(whole[3]))
    local recover = 'recover --force-new-cluster --yes --data ' .. p:path 'node1'
    p:says(recover, 1, ('the log is whole up to entry %d.'):format(whole[1]), '--drop-damaged')
    assert.falsy(select(2, p:run(recover)):find('becomes a cluster'))
    p:says(recover .. ' --drop-damaged', 0)
    p:start(1, 'node1')
    p:says('query kv.get key3', 0, 'value-3')
    assert.falsy(select(2, p:run 'query kv.get key4'):find('value'))
  end)

  it('are taken for copies at another address, like any other', function()
    form(P.BIN)
    stop_all()
    spoil(1, 'value-2')
    p.ports[1] = p.ports[2]
    p:start(1, 'node1')
    p:wait('it has decided', function() return p:read('node1.log'):find('is registered at') or p:read('node1.log'):find('mends its log') end)
    assert.matches('node 1 is registered at', p:read('node1.log'))
  end)

  it('wait beside nodes that run 0.1.0, and heal when one of those is upgraded', function()
    form(RELEASED)
    p:stop(1)
    spoil(1, 'value-2')
    p:start(1, 'node1')
    p:wait('it is stuck', function() return p:read('node1.log'):find('upgrade those of version 0.1.0', 1, true) end)
    p:stop(2)
    p:start(2, 'node2')
    has_mended(1, 1)
    for id = 2, 3 do assert.falsy(p:read(('node%d.log'):format(id)):find('cannot be read')) end
  end)
end)
