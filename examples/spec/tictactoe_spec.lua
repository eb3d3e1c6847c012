-- tidelock test examples/spec/tictactoe_spec.lua
local test = require 'tidelock.test'

describe('tictactoe', function()
  local h
  before_each(function()
    h = test.host 'tictactoe.lua'
    assert.holds(h, 'games', {})
    assert.equal(1, h:call('start', 'ann', 'bob'))
  end)

  local function play(...)
    local game
    for i, cell in ipairs { ... } do game = assert(h:call('move', 1, i % 2 == 1 and 'ann' or 'bob', cell)) end
    return game
  end
  local function refusal(...) return select(2, h:call('move', ...)).code end

  it('is won by three in a line, and then over', function()
    assert.equal('x', play(1, 2, 5, 3, 9).result)
    assert.equal('OVER', refusal(1, 'bob', 4))
    h:advance(60000)
    assert.equal('x', h:query('game', 1).result)
  end)

  it('is a draw on a full board', function() assert.equal('draw', play(1, 2, 3, 5, 4, 6, 8, 7, 9).result) end)

  it('refuses a wrong move', function()
    play(5)
    assert.same({ 'NOT_YOUR_TURN', 'TAKEN', 'NOT_FOUND' }, { refusal(1, 'ann', 1), refusal(1, 'bob', 5), refusal(2, 'bob', 1) })
  end)

  it('is lost by a player who takes 30 s for a move, also after a snapshot', function()
    h:advance(20000)
    play(5)
    h:through_snapshot():advance(29999)
    assert.is_nil(h:query('game', 1).result)
    h:advance(1)
    assert.equal('x', h:query('game', 1).result)
    assert.equal(2, h:call('start', 'bob', 'ann'))
  end)
end)
