-- tidelock tasks --pending on real nodes: a held cluster, a blocked deploy, and kill -9.
local P = require 'spec.support.processes'

local SERVICE = [[
local s = { name = 'shop', version = 1, state = { sent = 'map' }, commands = {}, queries = {}, timers = {} }
function s.commands.book(ctx, who) return ctx.after(30 * 86400000, 'remind', who, nil, 1) end
function s.commands.crowd(ctx) for i = 1, 120 do ctx.after(40 * 86400000, 'remind', i) end end
function s.queries.sent(ctx) return ('%d names, %d times'):format(ctx.db.sent:len(), ctx.db.sent:sum()) end
function s.timers.remind(ctx, who) ctx.db.sent:add(who, 1) end
s.timers.report = { every = '24h', run = function(ctx) ctx.db.sent:add('report', 1) end }
return s]]

describe('pending timers on three nodes', function()
  local p
  setup(function() p = P.new(3) end)
  teardown(function() p:close() end)

  local function start(flags)
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine %s --cluster %s %s'):format(p:path 'first.lua', p.line, flags)) end
    p:ready()
  end

  local function restart()
    for id = 1, 3 do p:stop(id, 'KILL') end
    start ''
  end

  local function output(words) return (select(2, p:run(words))) end
  local function shows(words, text) p:wait(text, function() return output(words):find(text, 1, true) end) end

  it('are listed, run and cancelled', function()
    p:write('first.lua', SERVICE)
    local deploy = 'deploy --yes ' .. p:write('shop.lua', [[
      return { name = 'shop', version = 2, state = { sent = 'map' }, commands = { book = function() end } }]])
    start ''
    local ann = output 'call shop.book ann':match '%d+'
    local bob = output 'call shop.book bob':match '%d+'
    p:says('tasks shop --pending', 0, 'timer ' .. ann, 'due at 20', 'args ["ann",null,1]', 'next at 20')

    restart()
    shows('tasks shop --pending --cancel ' .. bob, 'is cancelled')
    assert.matches('see tidelock tasks shop --pending', output(deploy), 1, true)
    p:says('tasks shop --timers --cancel all --yes', 0, '0 of 0')
    p:says('tasks shop --timers --cancel ' .. ann, 5, 'NOT_FOUND')
    local report = output 'tasks shop --pending':match 'schedule (%d+)'
    p:says('tasks shop --pending --cancel ' .. report, 6, 'cannot be cancelled')
    p:says('tasks shop --pending --run ' .. report, 0, 'runs now', 'stays due')
    p:says('tasks shop --pending --run all --yes', 0, 'started 1 of 1 timer', 'omits schedules')

    restart()
    shows('query shop.sent', '2 names, 2 times')
    p:says('tasks shop --pending --name remind', 0, 'no pending timers')
    p:says('call shop.crowd', 0)
    p:says('tasks shop --pending --json', 0, '"more":true')
    p:says('tasks shop --pending --json --limit 121', 0, '"more":false', '"args":[120]')
    p:says('tasks shop --pending --cancel all', 2, 'add --yes')
    p:says('tasks shop --pending --cancel all --yes', 0, 'cancelled 120 of 120 timers')
    p:says(deploy, 0)
    p:stop(1, 'KILL')
    p:says('log cat ' .. p:path 'n1', 0, ('["shop","cancel",%s]'):format(bob))
  end)

  it('refuses options that select something else', function()
    for _, words in ipairs { '--timers', '--flows', '--state failed', '--retry 1', '--release', '1', '--run 1 --cancel 1' } do
      p:says('tasks shop --pending ' .. words, 2, 'cannot be combined')
    end
    p:says('tasks shop --run 1', 2, 'needs --pending')
    p:says('tasks --pending', 2, 'name the mount')
  end)
end)

describe('more than 65,535 pending timers', function()
  it('are listed as JSON', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:write('shop.lua', [[return { name = 'shop', version = 1, timers = { remind = function() end },
      commands = { arm = function(ctx) for _ = 1, 8192 do ctx.after(86400000, 'remind') end end } }]])
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:path 'shop.lua', p.line))
    p:ready()
    for _ = 1, 8 do p:says('call shop.arm', 0) end
    local list = p:says('tasks shop --pending --limit 100000 --json --timeout 60000', 0)
    assert.equal(65536, select(2, list:gsub('"remind"', '')))
  end)
end)
