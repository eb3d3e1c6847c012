-- A node moves while another is down. The remedy that it prints must bring it back.
local Operator = require 'spec.support.operator'

describe('a move without a majority of the others', function()
  local cluster
  before_each(function()
    cluster = Operator.new()
    for _, id in ipairs(cluster.ids) do cluster:new_directory(id) end
    cluster.p:says('key new ' .. cluster.key, 0)
    cluster:found '--machine examples/kv.lua'
    cluster:write()
    cluster.p:stop(1)
    cluster.p:stop(3)
    cluster:new_address(3)
  end)
  after_each(function() cluster.p:close() end)

  local function await_log(pattern)
    cluster.p:wait(pattern, function() return cluster:log(3):find(pattern) end)
    return cluster:log(3):match(pattern)
  end

  it('by --join asks for the nodes that are down', function()
    local join = '--join ' .. cluster:address(2)
    cluster:start(3, join)
    assert.matches('start the nodes that are down, and repeat this command', await_log 'if the node has moved, [^;]+')
    cluster.p:stop(3)
    assert(cluster:start(1))
    cluster:write()
    assert(cluster:start(3, join))
    cluster:await_members()
    cluster:check_writes(3)
  end)

  it('by --cluster names the command that tells the others', function()
    assert(cluster:start(3, cluster:cluster_option()))
    local remedy = await_log 'once they have a leader, run: tidelock ([^\n]+)'
    assert(cluster:start(1))
    cluster:ask(remedy)
    cluster:await_members()
    cluster:check_writes(3)
  end)
end)
