-- Only runtime 10 can advance the ids of a restored state. So 0.11.0 must not serve such a state, or its upgrade would stop all writes.
-- Needs: 0.11.0
local P = require 'spec.support.processes'

describe('a state of #0.11.0 that this version has restored', function()
  local p, line

  local function restore(words) p:says(('restore %s --data %s %s'):format(p:path 'backup', p:path 'new', words), 0) end

  local function start_released(name, words)
    p.binary = P.released '0.11.0'
    p:start(1, name, words)
    p.binary = P.BIN
  end

  local function assert_released_refuses(name, words)
    start_released(name, words)
    p:wait('the node to refuse', function() return P.sh('test -s ' .. p:path(name .. '.ended')) == 0 end)
    assert.matches('written by a newer version', p:read(name .. '.log'))
    p:start(1, name, words)
    p:ready()
    assert.is_true(tonumber((p:says('call orders.place', 0))) > 2)
  end

  before_each(function()
    p = P.new(1)
    line = '--cluster ' .. p.line
    start_released('old', line .. ' --machine ' .. p:write('orders.lua', [[return { name = 'orders', version = 1, state = {},
      commands = { place = function(ctx) return ctx.id() end } }]]))
    p:ready()
    p:says('call orders.place', 0)
    p:says('backup ' .. p:path 'backup', 0)
    p:stop(1)
  end)

  after_each(function() p:close() end)

  it('is refused by 0.11.0, which leaves it whole', function()
    restore ''
    assert_released_refuses('new', line)
  end)

  it('is refused by 0.11.0 after a recovery, too', function()
    p:says('recover --force-new-cluster --yes --data ' .. p:path 'old', 0)
    assert_released_refuses('old', '')
  end)

  it('runs on 0.11.0 with --keep-ids, and then under a hold', function()
    restore '--keep-ids'
    start_released('new', line)
    p:ready()
    assert.equal('2\n', (p:says('call orders.place', 0)))
    p:stop(1)
    p:start(1, 'new', '--runtime 9')
    p:ready()
    assert.equal('3\n', (p:says('call orders.place', 0)))
  end)

  it('does not look healthy while a hold keeps it from running commands', function()
    restore ''
    p:start(1, 'new', line .. ' --runtime 9')
    p:wait('the refusal', function() return p:read 'new.log':find 'runs no command' end)
    p:says('status', 3, 'WRITES STOP', 'without --runtime')
    p:says('status --wait --timeout 300ms', 3)
    assert.matches('WRITES STOP.*without %-%-runtime', (select(2, p:run 'doctor')))
  end)
end)
