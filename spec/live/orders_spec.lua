-- Checkouts against a mock bank while leaders and workers are killed (orders.lua). `make orders` runs 10,000.
local P = require 'spec.support.processes'

describe('orders under kill -9 of leaders and workers', function()
  it('each end once, with one key at the bank if paid, and none if declined', function()
    local status, said = P.sh(('timeout 600 %s run spec/live/orders.lua 30 1s 2>&1'):format(P.BIN))
    assert.equal(0, status, said)
    assert.truthy(said:find '^30 orders', said)
  end)
end)
