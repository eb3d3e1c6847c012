-- `tidelock token` makes no change after which nobody could administer the cluster.
local P = require 'spec.support.processes'

local REFUSAL = 'CONFLICT: after this change nobody could administer the cluster, which has no key'

describe('the last administrator', function()
  local p, key
  before_each(function()
    p = P.new(1)
    p:says('key new ' .. p:path 'key', 0)
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    key = ' --cluster-key ' .. p:path 'key'
  end)
  after_each(function() p:close() end)

  local function start(words, shown)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s %s'):format(p.line, words or ''))
    p:says('status --wait --timeout 20000' .. (shown or ''), 0)
  end
  -- Makes an admin token. -> the words that show it
  local function admin(name, shown)
    return ' --token-file ' .. p:write(name, p:says(('token add %s --role admin%s'):format(name, shown or ''), 0))
  end

  it('stays in a cluster without a key', function()
    start()
    p:says(("call tidelock.tokens ended '\"%s\"' '{\"*\":\"admin\"}' 1000"):format(('0'):rep(64)), 0)
    p:says('token add deployer --role deploy', 0)
    p:says('token add anonymous --role kv=read', 6, REFUSAL, 'tidelock token add NAME --role admin')
    p:says('token add anonymous --role kv=read --json', 6, '{"error":', '"CONFLICT"')
    for _, words in ipairs { 'call tidelock.tokens', 'token revoke' } do p:says(words .. ' anonymous', 5, 'NOT_FOUND') end
    assert.falsy(p:says('token list', 0):find 'anonymous')
    local anna = admin 'anna'
    p:says('token add anonymous --role kv=read', 0)
    p:says('token revoke anna' .. anna, 6, REFUSAL)
    local ben = admin('ben', anna)
    p:says('token revoke anna' .. anna, 0)
    p:says('token add anonymous --role admin' .. ben, 0)
    p:says('token revoke ben', 0)
    p:says('token add anonymous --role write', 6, REFUSAL)
    p:says('token add anonymous --role admin --days 1', 6, REFUSAL)
    p:says('token revoke anonymous', 6, REFUSAL)
    local cleo = admin 'cleo'
    p:says('token revoke anonymous', 0)
    p:says('query kv.get a', 7, 'DENIED')
    assert.matches('anonymous +none', p:says('token list' .. cleo, 0))
  end)

  it('may revoke its own token in a cluster with a key', function()
    start('--key ' .. p:path 'key', key)
    local trust = ' --tls-ca ' .. p:path 'crt'
    p:says('token revoke anna' .. admin('anna', key) .. trust, 0)
    p:says('token add anonymous --role kv=read' .. key, 0)
    p:says('token revoke ben' .. admin('ben', key) .. trust, 0)
  end)

  it('comes back by a key, as the manual says', function()
    start()
    p:says([[call tidelock.tokens anonymous '""' '{"kv":"read"}' 0]], 0)
    p:says('token revoke anonymous', 7, 'DENIED')
    p:stop(1)
    start('--key ' .. p:path 'key', key)
    local anna = admin('anna', key)
    p:stop(1)
    start(nil, anna)
    p:says('token add anonymous --role admin' .. anna, 0)
    p:says('token list', 0, 'anna')
  end)
end)
