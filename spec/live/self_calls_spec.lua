-- Logs in which a released version ran a command that calls a query of its own service (machine/old/self_calls.h).
-- spec/fixtures/make_self_calls.sh recorded the directories, and shows what the release answered.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local p

local function unpack_recording(version, name, nodes)
  p = P.new(nodes)
  if not recorded.open(p, version .. '/self_calls', name) then pending(recorded.NO_NAMESPACE) end
end

local function upgrade(id, words)
  p:stop(id)
  p:start(id, 'n' .. id, words)
end

local function withdrawals(id)
  local indexes = {}
  for index in p:says('log cat ' .. p:path('n' .. id), 0):gmatch '(%d+) +term[^\n]*bank%.withdraw' do indexes[#indexes + 1] = index end
  return indexes
end

local function serves(balance)
  p:ready()
  assert.equal(balance .. '\n', p:says('query bank.balance', 0))
  p:wait('the newest runtime', function() return select(2, p:run 'limits runtime') == NEWEST .. '\n' end)
  assert.equal(balance - 1 .. '\n', p:says('call bank.withdraw 1', 0))
end

local function refuses_to_start(text, words)
  upgrade(1, words)
  p:wait('the exit', function() return select(2, P.sh('cat 2>&1 ' .. p:path 'n1.ended')) == '78\n' end)
  assert.matches(text, p:read 'n1.log', 1, true)
  assert.matches('--refused-entries', p:read 'n1.log', 1, true)
end

describe('an old log with calls of a service\'s own query', function()
  after_each(function() p:close() end)

  it('keeps a withdrawal that a seal confirms, and tidelock at takes the list', function()
    unpack_recording('0.4.0', 'accepted', 1)
    upgrade(1)
    serves(70)
    local at = ('at %s -e bank.balance'):format(withdrawals(1)[1])
    p:says(at, 1, 'TIDELOCK_REFUSED_ENTRIES')
    assert.equal('70\n', select(2, p:run(at, 'TIDELOCK_REFUSED_ENTRIES=none ')):match '[^\n]*\n$')
  end)

  it('keeps a refusal and its retry, as the seal says', function()
    unpack_recording('0.4.0', 'retried', 1)
    upgrade(1)
    serves(70)
    assert.matches('in these entries: ' .. withdrawals(1)[1] .. '\n', p:read 'n1.log')
  end)

  it('stops if no trial matches the seal, which then checks the answer', function()
    unpack_recording('0.4.0', 'refused', 1)
    local index = withdrawals(1)[1]
    refuses_to_start('in entry ' .. index .. ',')
    refuses_to_start('contradicts a seal', '--refused-entries none')
    upgrade(1, '--refused-entries ' .. index)
    serves(100)
  end)

  it('stops without a seal, names the entries, and takes the answer', function()
    unpack_recording('0.3.0', 'retried', 1)
    local indexes = withdrawals(1)
    refuses_to_start('two possible outcomes: ' .. table.concat(indexes, ',') .. '\n')
    for _, words in ipairs { 'recover --force-new-cluster', 'at last -e bank.balance' } do
      local status, said = p:run(words .. ' --data ' .. p:path 'n1')
      assert.not_equal(0, status)
      assert.matches('a service calls its own query', said)
    end
    p:says('start --refused-entries 3-1 --id 1 --data ' .. p:path 'n1', 2, 'expects none, or indexes')
    upgrade(1, '--refused-entries ' .. indexes[1])
    serves(70)
  end)

  it('does not ask about a command that has only one outcome', function()
    unpack_recording('0.3.0', 'audited', 1)
    upgrade(1)
    serves(100)
  end)

  it('does not ask about a withdrawal that has the mark `live`, although no seal follows it', function()
    unpack_recording('0.11.0', 'marked', 1)
    upgrade(1)
    serves(70)
  end)

  it('replays timers of one entry, of which the first was refused', function()
    unpack_recording('0.4.0', 'timers', 1)
    upgrade(1, '--refused-entries ' .. p:read 'failed_entry':match '%d+')
    serves(90)
  end)

  it('stops a node that gets such an entry from a leader which cannot decide it either', function()
    unpack_recording('0.3.0', 'lagging', 3)
    local index = withdrawals(1)[1]
    for id = 1, 3 do upgrade(id) end
    for id = 1, 3 do p:wait('the node parks', function() return p:read(('n%d.log'):format(id)):find 'this node parked' end) end
    assert.matches('in entry ' .. index .. ',', p:read 'n1.log', 1, true)
    for id = 1, 2 do upgrade(id, '--refused-entries ' .. index) end
    serves(100)
  end)
end)
