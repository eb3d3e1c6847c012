-- How a shell completes a line of tidelock.
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

-- Returns the words that the binary offers for the last one. environment: "NAME=VALUE "
local function offered(line, environment)
  local status, said = P.sh(('%s%s --complete %s 2>&1'):format(environment or 'TIDELOCK_TO=127.0.0.1:1 ', P.BIN, line))
  assert.equal(0, status)
  return (said:gsub('\t[^\n]*', ''):gsub('\n', ' '))
end

-- Expects these words for a line that needs the node. Completion waits 300 ms for that, so a slower run may lack words, and is repeated.
local function node_offers(wanted, line, environment)
  local function now() return tonumber((select(2, P.sh 'date +%s%3N'))) end
  local words
  p:wait('a completion in time', function()
    local began = now()
    words = offered(line, environment)
    return words == wanted or now() - began < 300
  end)
  assert.equal(wanted, words)
end

describe('completion', function()
  it('knows commands, pages, options, their values, and what may follow a command', function()
    p = P.new(0)
    assert.equal('start status ', offered 'st')
    assert.equal('security services sessions ', offered 'help se')
    assert.equal('--log-format --log-level ', offered 'start --id 1 --log')
    assert.equal('debug ', offered 'start --log-level d')
    assert.equal('', offered 'start --data ""') -- a file
    assert.equal('add address ', offered 'members a')
    assert.equal('distrust list trust ', offered 'users ""')
    assert.equal('live sim ', offered 'run --mode ""')
    assert.equal('--timeout --tls-ca --tls-cert --tls-key --to --token-file ', offered 'status --t')
    assert.equal('', offered 'nothing x')
  end)

  it('asks the cluster for names of services, and is silent without one', function()
    p = P.new(1)
    assert.equal('', offered 'call ""')
    p:start(1, 'n1', '--machine examples/kv.lua --machine examples/counter.lua --cluster ' .. p.line)
    p:ready()
    local to = '127.0.0.1:' .. p.ports[1]
    node_offers('counter.add ', 'call counter.a', ('TIDELOCK_TO=%s '):format(to))
    node_offers('counter.value ', ('query --to %s counter.'):format(to))
    node_offers('--nx ', ('call --to %s kv.set a b --n'):format(to))
    node_offers('--text --timeout --tls-ca --tls-cert --tls-key --to --token-file --traceparent --ttl ', 'call kv.set a b --t',
      ('TIDELOCK_TO=%s '):format(to))
    node_offers('--ttl ', 'call kv.set a b --nx --tt', ('TIDELOCK_TO=%s '):format(to))
    node_offers('counter.count ', 'why c', ('TIDELOCK_TO=%s '):format(to))
    node_offers('counter ', 'watch c', ('TIDELOCK_TO=%s '):format(to))
    node_offers('', 'call counter.add ""', ('TIDELOCK_TO=%s '):format(to))
  end)

  it('reaches bash, also where the word before the cursor has a colon', function()
    p = P.new(0)
    local file = p:write('try.bash', [[
      PATH=$PWD/${TIDELOCK_BUILD:-build/release}:$PATH
      . src/package/tidelock.bash
      COMP_LINE=$1 COMP_POINT=${#1}
      _tidelock
      echo "${COMPREPLY[*]}"]])
    local function typed(line) return select(2, P.sh(('bash %s "%s"'):format(file, line))) end
    assert.equal('start status\n', typed 'tidelock st')
    assert.equal('--timeout\n', typed 'tidelock status --to 127.0.0.1:7 --ti')
    assert.equal('lease linearizable stale\n', typed 'tidelock call --read ')
  end)
end)
