-- tidelock test examples/spec/seats_spec.lua
local test = require 'tidelock.test'

describe('seats', function()
  local h
  local function as(user, claims) h.user, h.claims = user, claims end
  local function guest(n) as(('guest|%032x'):format(n)) end
  local function refusal(...) return (select(2, h:call(...)) or {}).code end
  local function state(seat) return h:query('plan')[seat] end

  before_each(function()
    h = test.host 'seats.lua'
    as 'dev|ann'
    h:call('hold', 7)
  end)

  it('keeps a held seat from others for a minute', function()
    assert.same({ user = 'dev|ann', seats = { 7 } }, h:query 'mine')
    as 'dev|bob'
    assert.same({}, h:query('mine').seats)
    assert.equal('TAKEN', refusal('hold', 7))
    assert.equal('NOT_HELD', refusal('buy', 7))
    h:advance(60000)
    assert.is_nil(refusal('hold', 7))
  end)

  it('gives a guest\'s seats to the user who logs in, with their deadline', function()
    guest(1)
    h:call('hold', 8)
    as 'dev|ann'
    h:call('tidelock.adopt', ('guest|%032x'):format(1))
    assert.same({ 7, 8 }, h:query('mine').seats)
    h:advance(60000)
    assert.equal('free', state(8))
  end)

  it('charges once, and keeps the seat during a slow payment', function()
    h:call('buy', 7)
    assert.equal('NOT_HELD', refusal('buy', 7))
    h:advance(120000)
    assert.equal('paying', state(7))
    h:take('charge'):succeed { receipt = 'r1' }
    assert.is_nil(h:take 'charge')
    assert.equal('sold', state(7))
  end)

  it('frees the seat if the card is declined', function()
    h:call('buy', 7)
    h:take('charge'):refuse('DECLINED', 'the card was declined')
    assert.equal('free', state(7))
  end)

  it('keeps the seat if the card may have been charged', function()
    h:call('buy', 7)
    h:take('charge'):abandon()
    h:advance(15000)
    h:take('charge'):refuse('DECLINED', 'the card was declined')
    assert.equal('unclear', state(7))
  end)

  it('gives one guest four seats, and all guests ten', function()
    guest(1)
    for seat = 11, 14 do assert.is_nil(refusal('hold', seat)) end
    assert.equal('TOO_MANY', refusal('hold', 15))
    for seat = 15, 20 do
      guest(seat)
      assert.is_nil(refusal('hold', seat))
    end
    guest(2)
    assert.equal('LOG_IN', refusal('hold', 21))
    as 'dev|bob'
    assert.is_nil(refusal('hold', 21))
    h:advance(60000)
    guest(1)
    assert.is_nil(refusal('hold', 11))
  end)

  it('lets only staff free a seat, and not during its payment', function()
    assert.equal('DENIED', refusal('release', 7))
    h:call('buy', 7)
    as('dev|bob', { role = 'staff' })
    assert.equal('PAYING', refusal('release', 7))
    h:take('charge'):succeed { receipt = 'r1' }
    assert.is_nil(refusal('release', 7))
    assert.equal('free', state(7))
  end)
end)
