-- tidelock test examples/spec/checkout_spec.lua
local test = require 'tidelock.test'

describe('checkout', function()
  local h
  before_each(function()
    h = test.host 'checkout.lua'
    h:call('restock', 'lamp', 1)
    h:call('order', 'o1', 'lamp', 1950)
  end)

  it('ships an hour after the payment', function()
    h:take('charge'):succeed { receipt = 'r1' }
    assert.is_nil(h:take 'ship')
    h:advance(3600000)
    h:take('ship'):succeed()
    assert.equal('shipped', h:query('state', 'o1').result)
    assert.equal(0, h:query('free', 'lamp'))
  end)

  it('refunds a cancelled order', function()
    h:take('charge'):succeed { receipt = 'r1' }
    h:call('cancel', 'o1')
    local refund = h:take 'refund'
    assert.same({ receipt = 'r1' }, refund.input)
    refund:succeed()
    assert.same({ refunded = 1 }, h:query 'ended')
    assert.equal(1, h:query('free', 'lamp'))
  end)

  it('returns the item of a declined order to the stock', function()
    h:take('charge'):refuse('DECLINED', 'the card was declined')
    assert.equal('declined', h:query('state', 'o1').result)
    assert.equal(1, h:query('free', 'lamp'))
  end)

  it('keeps the item if a worker died, because the card may have been charged', function()
    local first = h:take 'charge'
    first:abandon()
    h:advance(5000)
    local second = h:take 'charge'
    assert.equal(first.key, second.key)
    second:refuse('DECLINED', 'the card was declined')
    assert.equal('unclear', h:query('state', 'o1').result)
    assert.equal(0, h:query('free', 'lamp'))
  end)

  it('charges nothing for an item that is sold out', function()
    h:call('order', 'o2', 'lamp', 1950)
    assert.equal(1, #h:tasks 'charge')
    assert.equal('SOLD_OUT', h:query('state', 'o2').error.code)
  end)
end)
