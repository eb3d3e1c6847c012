-- The error for a table that two rows share.
local machine = require 'spec.support.machine'

local SERVICE = [[
local function share(ctx)
  local ann, bob = { tags = {} }, {}
  ctx.state.teams.red = { members = { bob, ann } }
  ctx.state.games[7] = { best = { player = ann }, worst = { player = bob } }
end
return { name = 'x', version = 1, state = { teams = 'map', games = 'map' },
  commands = { share = share, start = function(ctx) ctx.start('try', 'a') end },
  flows = { try = function(flow) return (pcall(flow.step, 'share', share)) end } }]]

local function cost(runtime, name)
  local m = machine.new { runtime = runtime, x = SERVICE }
  local before = m.own:spent()
  m:call(name)
  m:due()
  return m.own:spent() - before
end

describe('the error for a shared table', function()
  it('names both places of one table, and recommends a key first', function()
    local _, err = machine.new { x = SERVICE }:call 'x.share'
    assert.matches('ctx.state.games[7].best.player: it shares a table with ctx.state.teams["red"].members[2],', err.message, 1, true)
    assert.matches('its key.*only for small data.*one variable %(tidelock help objects%)$', err.message)
  end)

  it('escapes the names of fields', function()
    local text = SERVICE:gsub('player = bob', ''):gsub('best', [=[['\255\n']]=]):gsub('members', [=[['a\0\255']]=])
    local _, err = machine.new { x = text }:call 'x.share'
    assert.matches([[.\xff\x0a.player: it shares a table with ctx.state.teams["red"].a\x00\xff[2],]], err.message, 1, true)
  end)

  it('gives that advice for initial values too', function()
    local text = "local t = {} return { name = 't', version = 1, edition = 2, vars = { a = { t }, b = { t } }, commands = {} }"
    assert.matches('vars.a%[1%] and vars.b%[1%].*its key.*only for small data.*help objects', machine.refusal(text))
    assert.matches('give each its own, or make both fields of one variable', machine.refusal(text, 6))
  end)

  it('costs no more than under runtime 6', function()
    assert.equal(cost(6, 'x.share'), cost(7, 'x.share'))
    assert.is_true(cost(7, 'x.start') <= cost(6, 'x.start'))
  end)
end)
