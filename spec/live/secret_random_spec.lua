-- Real nodes draw the secret of their random numbers, and print it nowhere.
local P = require 'spec.support.processes'

local DICE = [[return { name = 'dice', version = 1, state = { rows = 'map' },
  commands = { roll = function(ctx) print 'rolled' ctx.db.rows:put('last', ctx.random(1e15)) return ctx.db.rows:get 'last' end } }]]

local p

before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

-- Makes a backup, and returns the secret in it.
---@param file string
local function secret_in(file)
  p:says('backup ' .. p:path(file), 0)
  return assert(p:read(file):match('secret%z.-\196\32(' .. ('.'):rep(32) .. ')'))
end

describe('the secret of the random numbers', function()
  it('is new after a restore and a recovery, and replays repeat without showing it', function()
    p:start(1, 'old', ('--cluster %s --log-level debug --machine %s'):format(p.line, p:write('dice.lua', DICE)))
    p:ready()
    local secret = secret_in 'first'
    local rolled = p:says('call dice.roll', 0):match '%d+'
    local shown = p:says('why dice.rows last', 0, rolled) .. p:says('status --json', 0) .. p:says('audit', 0)
    p:stop(1)
    local entries = p:says('log cat ' .. p:path 'old', 0)
    assert.matches(' runtime +10\n', entries)
    assert.matches('printed at entry %d+ %(0%.%d+%)', p:read 'old.log')
    shown = shown .. entries .. p:says('log replay ' .. p:path 'old', 0, rolled) .. p:read 'old.log'
    assert.is_nil(shown:find(secret:sub(1, 8), 1, true))

    p:says(('restore %s --data %s'):format(p:path 'first', p:path 'new'), 0)
    p:start(1, 'new', '--cluster ' .. p.line)
    p:ready()
    local of_restored = secret_in 'second'
    assert.not_equal(secret, of_restored)
    p:stop(1)

    p:says('recover --force-new-cluster --data ' .. p:path 'new', 0)
    p:start(1, 'new')
    p:ready()
    assert.not_equal(of_restored, secret_in 'third')
  end)
end)
