-- A connection of the JavaScript client outlasts its 32-bit request ids.
-- Needs: node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('the request ids of the JavaScript client', function()
  it('wrap around, and skip those of open streams', function()
    local p = P.new(1)
    finally(function() p:close() end)
    assert.equal(0, (P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir))))
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    local status, said = P.sh(('timeout 120 node spec/live/clients/request_ids.mjs %s 127.0.0.1:%d 2>&1'):format(p.dir, p.ports[1]))
    assert.equal(0, status, said)
  end)
end)
