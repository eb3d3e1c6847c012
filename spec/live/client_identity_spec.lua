-- Which cluster the JavaScript and Python clients use, and in whose name. The cases are in clients/identity.mjs and clients/identity.py.
-- Needs: python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

local CASES = {
  { 'pinned', 'uses only the pinned cluster, and shows no token to another' },
  { 'majority', 'takes the cluster of most addresses, beside a hung one, and refuses a tie' },
  { 'keeps', 'keeps its cluster while only another answers' },
  { 'replaced', 'moves only from one cluster of dev to another, and only without a pin' },
  { 'visitor', "never gives a visitor the server's rights" },
}

describe('with several clusters,', function()
  local a, b, c, token

  lazy_setup(function()
    a, b, c = P.new(1), P.new(1), P.new(1)
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(a.dir, npm(), a.dir)) == 0)
    for _, p in ipairs { a, b, c } do
      p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line .. (p == c and '' or ' --dev-logins'))
    end
    for _, p in ipairs { a, b, c } do p:ready() end
    token = a:says('token add reader --role kv=read', 0):match 'tidelock_%w+'
  end)
  lazy_teardown(function()
    a:close()
    b:close()
    c:close()
  end)

  for client, command in pairs { JavaScript = 'node spec/live/clients/identity.mjs',
    Python = 'env PYTHONPATH=src/package/python /usr/bin/python3 -B spec/live/clients/identity.py' } do
    for _, case in ipairs(CASES) do
      it(('the %s client %s'):format(client, case[2]), function()
        local status, said = P.sh(('timeout 100 %s %s %d %d %d %s %s 2>&1')
          :format(command, case[1], a.ports[1], b.ports[1], c.ports[1], token, a.dir))
        assert.equal(0, status, said)
      end)
    end
  end
end)
