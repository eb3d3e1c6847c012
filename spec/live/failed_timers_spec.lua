-- Failed timers on real nodes: the commands tasks and doctor, and retries across kill -9.
local P = require 'spec.support.processes'

local SERVICE = [[
local s = { name = 'lots', version = %d, state = { closed = 'map' }, commands = {}, queries = {}, timers = {} }
function s.commands.sell(ctx, lot) return ctx.after(0, 'close', lot) end
function s.queries.closed(ctx) return ('%%d lots, %%d times'):format(ctx.db.closed:len(), ctx.db.closed:sum()) end
function s.timers.close(ctx, lot) ctx.db.closed:add(lot, 1) %s end
s.retry_on_deploy = %s
return s]]

describe('failed timers on three nodes', function()
  local p
  setup(function() p = P.new(3) end)
  teardown(function() p:close() end)

  local function start()
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(p:path 'first.lua', p.line)) end
    p:ready()
  end

  local function shows(words, text) p:wait(text, function() return select(2, p:run(words)):find(text, 1, true) end) end

  it('are listed, cancelled and retried, and run once although all nodes are killed', function()
    p:write('first.lua', SERVICE:format(1, "error 'a bug'", false))
    start()
    local ids = {}
    for i, lot in ipairs { 'vase', 'lamp', 'desk' } do ids[i] = select(2, p:run('call lots.sell ' .. lot)):match '%d+' end
    shows('tasks', '3 failed')
    p:says('tasks lots', 0, 'args ["vase"]', 'a bug')
    p:says('tasks lots --timers ' .. ids[2], 0, 'args ["lamp"]')
    p:says('tasks lots --timers --name close --limit 1 --json', 0, '"more":true')
    p:says('tasks lots --timers --cancel ' .. ids[2], 0, 'is cancelled')
    p:says('tasks lots --timers --retry ' .. ids[2], 5, 'NOT_FOUND')
    p:says('tasks lots --timers --retry all --yes', 0, 'retried 2 of 2 timers')
    shows('tasks lots --timers ' .. ids[3], 'failures 2')

    p:says('deploy --yes ' .. p:write('lots.lua', SERVICE:format(2, '', false)), 0)
    p:says('doctor', 1, 'the timer lots.close FAILED', '2 kept', 'tidelock tasks lots --timers')
    p:says('tasks lots --timers --retry ' .. ids[1], 0, 'runs again')
    for id = 1, 3 do p:stop(id, 'KILL') end
    p:says('log cat ' .. p:path 'n1', 0, ('["lots","cancel",%s]'):format(ids[2]))
    start()
    shows('query lots.closed', '1 lots, 1 times')

    p:says('deploy --yes ' .. p:write('lots.lua', SERVICE:format(3, '', true)), 0)
    shows('query lots.closed', '2 lots, 2 times')
    p:says('tasks lots --timers', 0, '0 failed')
    p:wait('the problem ends', function() return not select(2, p:run 'doctor'):find 'FAILED' end)
  end)
end)
