-- No client sends a token without TLS beyond loopback, unless it is told to. The node and the clients have a network of their own, in which
-- 192.0.2.1 is a dummy address. The cases are in plain_token/.
-- Needs: tools python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('beyond loopback,', function()
  local p

  before_each(function()
    p = P.new(1)
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir)) == 0)
  end)
  after_each(function() p:close() end)

  for case, name in pairs { commands = 'a command', join = 'a joining node', lua = 'the Lua client', rock = 'the Lua rock',
    javascript = 'the JavaScript client', python = 'the Python client' } do
    it(name .. ' needs TLS or the opt-out to send its token', function()
      if P.sh('unshare -rn ip link set lo up 2> /dev/null') ~= 0 then return pending 'no network namespace may be made here' end
      local status, said = P.sh(('timeout 100 unshare -rnp --fork --kill-child sh spec/live/plain_token/run.sh %s %s %s 2>&1')
        :format(P.BIN, p.dir, case))
      assert.equal(0, status, said)
    end)
  end
end)
