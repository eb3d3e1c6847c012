-- A node that has too little memory for the leader's state.
local P = require 'spec.support.processes'

local SERVICE = [[return { name = 'big', version = 1, state = { rows = 'map' },
  commands = { fill = function(ctx, first) for id = first, first + 199 do ctx.db.rows:put(id, ('x'):rep(2 ^ 16)) end end,
    clear = function(ctx) ctx.db.rows:clear(ctx.all) end, put = function(ctx, id) ctx.db.rows:put(id, true) end },
  queries = { count = function(ctx) return ctx.db.rows:len() end } }]]

describe('a snapshot that is too large for a node', function()
  it('is refused before most of it is fetched, until a smaller one is offered', function()
    local p = P.new(2)
    finally(function() p:close() end)
    local large, small = '127.0.0.1:' .. p.ports[1], '127.0.0.1:' .. p.ports[2]
    local function at_leader(words) return p:says(words .. ' --timeout 60s --to ' .. large, 0) end
    local function refusals() return select(2, p:read('small.log'):gsub('does not fit', '')) end
    local function fetched() return tonumber((select(2, P.sh('wc -c < ' .. p:path 'small/snapshot.in')))) end

    p.times = '--heartbeat 20 --election 200' -- the leader offers a newer snapshot after 20 election timeouts without progress
    p:start(1, 'large', ('--cluster 1=%s --machine %s --memory-bytes 2GiB --snapshot-keep 0'):format(large, p:write('big.lua', SERVICE)))
    p:wait('the service is there', function() return p:run('query big.count --to ' .. large) == 0 end)
    for first = 1, 1600, 200 do at_leader('call big.fill ' .. first) end
    at_leader 'snapshot'
    at_leader(('members add 2=%s --no-wait'):format(small))
    p:start(2, 'small', '--memory-bytes 128MiB --join ' .. large)

    p:wait('the offer is refused twice', function() return refusals() >= 2 end)
    assert.is_true(fetched() < 32 * 2 ^ 20)
    assert.matches("stays behind, because the leader's state does not fit.*give the node more memory", (select(2, p:run 'status')))

    at_leader 'call big.clear'
    at_leader 'call big.put 1'
    at_leader 'snapshot'
    p:wait('the node catches up', function() return select(2, p:run('query big.count --read stale --timeout 2s --to ' .. small)) == '1\n' end)
    assert.not_matches('stays behind', (select(2, p:run 'status')))
  end)
end)
