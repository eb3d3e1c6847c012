-- A real node that starts with a wall clock that is far ahead.
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local DAY = 86400
local p

before_each(function()
  p = P.new(1)
  compiler.library(p:path 'clock.so', 'spec/support/clock.c')
  p:write('clock.lua', [[return { name = 'clock', version = 1, state = { counts = 'map' },
    commands = { now = { run = function(ctx) return ctx.now end } },
    queries = { ticks = { run = function(ctx) return ctx.db.counts:get 'ticks' or 0 end } },
    timers = { tick = { every = '1s', run = function(ctx) ctx.db.counts:put('ticks', (ctx.db.counts:get 'ticks' or 0) + 1) end } } }]])
end)
after_each(function() p:close() end)

local function restart(days_ahead)
  p:stop(1)
  p:write('offset', ('%d\n'):format(days_ahead * DAY))
  p.binary = ('env LD_PRELOAD=%s CLOCK_FILE=%s %s'):format(p:path 'clock.so', p:path 'offset', P.BIN)
  p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:path 'clock.lua', p.line))
  p.binary = P.BIN
  p:ready()
end

local function days_ahead() return math.floor((tonumber(p:says('call clock.now', 0)) / 1000 - os.time()) / DAY + 0.5) end

local function start()
  restart(0)
  p:wait('runtime 3', function() return p:run 'call tidelock.sync_time' == 0 end)
end

local function follow_advice(problem)
  p:says('status', 0, problem)
  p:says(p:says('doctor', 1, problem):match 'run tidelock (call [%w._]+)', 0)
  assert.not_matches('cluster time', (select(2, p:run 'doctor')))
end

describe('cluster time', function()
  it('follows a month of downtime, is reported if the clock was wrong, and goes back as advised', function()
    start()
    restart(30)
    assert.equal(30, days_ahead())
    restart(0)
    follow_advice 'cluster time is 30 days ahead of'
    assert.equal(0, days_ahead())
    local ticks = p:says('query clock.ticks', 0)
    p:wait('the recurring timer', function() return p:says('query clock.ticks', 0) ~= ticks end)
    restart(0)
    assert.equal(0, days_ahead())
  end)

  it('jumps by a year only after confirmation', function()
    start()
    p:write('token', p:says('token add monthly --role clock=write --days 30', 0):match '^%S+')
    local call_with_token = 'call clock.now --token-file ' .. p:path 'token'
    p:says(call_with_token, 0)
    restart(365)
    assert.equal(0, days_ahead())
    p:says(call_with_token, 7) -- a token expires by the node's clock, too
    follow_advice 'cluster time is 365 days behind'
    assert.equal(365, days_ahead())
  end)
end)
