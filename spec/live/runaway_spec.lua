-- Runaway Lua fails alone, also on small nodes of which one is down.
local P = require 'spec.support.processes'
local runaways = require 'spec.support.runaways'

local p

local function survives(mib, names)
  p = P.new(3)
  p.times = '--heartbeat 100 --election 2000'
  p.binary = ('env TIDELOCK_MEMORY_BYTES=%d %s'):format(mib * 1024 * 1024, P.BIN)
  local words = ('--cluster %s --machine %s --machine examples/counter.lua'):format(p.line, p:write('runaway.lua', runaways.service))
  for id = 1, 3 do p:start(id, 'n' .. id, words) end
  p:ready()
  p:transfer(1)
  p:stop(3, 'KILL')
  local function term() return assert(select(2, p:run 'status --json'):match '"term":(%d+)') end
  local before = term()
  for i, name in ipairs(names) do
    p:says('call --timeout 60000 runaway.' .. name, 1, 'BUDGET')
    assert.equal(i .. '\n', p:says('call --timeout 60000 counter.add n', 0))
  end
  assert.equal(before, term())
  p:start(3, 'n3')
  -- Node 3 runs every runaway command again, which can take minutes. Only a wait without progress fails.
  local applied
  repeat
    local status, said = p:run 'status --wait --timeout 30000'
    local last = applied
    applied = said:match 'node 3 has applied (%d+)'
    assert(status == 0 or applied and applied ~= last, said)
  until status == 0
  assert.equal('0\n', p:says('query runaway.count', 0))
  for id = 1, 3 do
    assert.is_nil(p:read(('n%d.log'):format(id)):find 'parked')
    local peak_kib = select(2, P.sh(('grep VmHWM /proc/%d/status'):format(p.pids[id].pid))):match '%d+'
    assert.is_true(tonumber(peak_kib) < mib * 1024, peak_kib)
  end
end

describe('two of three nodes', function()
  after_each(function() p:close() end)

  it('survive runaway commands', function() survives(256, { 'doubling', 'records', 'tree', 'encoded' }) end)
  for _, mib in ipairs { 256, 1024 } do
    it(('of %d MiB survive every kind of runaway command #long'):format(mib), function() survives(mib, runaways.names) end)
  end
end)
