-- Whether a node can serve is a question to the cluster: here its leader stands still, and no other is elected yet.
local P = require 'spec.support.processes'

describe('a node whose leader stands still', function()
  it('runs, and is not ready until the leader goes on', function()
    local p = P.new(3)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --election 5000 --cluster ' .. p.line) end
    p:ready()
    local function ask(id, path)
      local _, said = P.sh(("curl -s -m 60 -w '%%{http_code}' 'http://127.0.0.1:%d%s'"):format(p.ports[id], path))
      return tonumber(said:sub(-3)), said:sub(1, -4)
    end
    local leader = tonumber(select(2, ask(1, '/v1/status')):match('"leader":(%d)'))
    local other = leader % 3 + 1
    assert.equal(200, (ask(other, '/readyz')))
    P.pause(p.pids[leader].pid)
    local status, said = ask(other, '/readyz?verbose')
    local alive = ask(other, '/livez')
    P.sh('kill -CONT ' .. p.pids[leader].pid)
    p:wait('it is ready again', function() return ask(other, '/readyz') == 200 end)
    p:close()
    assert.equal(200, alive)
    assert.equal(503, status, said)
    assert.truthy(said:find('^%[%+%]service: .-\n%[%+%]leader: node %d, term %d+\n%[%-%]state: .*did not learn in time'), said)
  end)
end)
