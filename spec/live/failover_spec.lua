-- Failover on evidence. The election timeout is a minute, so an election in these cases never comes from a timeout.
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

local function survives_kills(nodes, with_key)
  p = P.new(nodes)
  p.times = '--election 60000'
  local key = with_key and ' --cluster-key ' .. p:path 'key' or ''
  if with_key then p:says('key new ' .. p:path 'key', 0) end
  for id = 1, nodes do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line .. key:gsub('cluster%-', '', 1)) end
  p:says('status --wait --timeout 20000' .. key, 0)
  for round = 1, (nodes - 1) / 2 do
    p:says(('call kv.set colour teal%d%s'):format(round, key), 0)
    local leader
    for id, role in select(2, p:run('status --json' .. key)):gmatch('"id":(%d),"last".-"role":"(%l+)"') do
      if role == 'leader' then leader = tonumber(id) end
    end
    p:stop(assert(leader), 'KILL')
    p:says('query kv.get colour --timeout 20000' .. key, 0, 'teal' .. round)
  end
end

describe('without an election timeout', function()
  it('five nodes form a cluster and replace two killed leaders', function() survives_kills(5) end)
  it('three nodes with TLS replace a killed leader', function() survives_kills(3, true) end)

  it('a killed leader is replaced through the proxy, and 100 resets of all links change no term #long', function()
    p = P.new(0)
    p:says('run ' .. p:write('resets.lua', [[
      local c = require 'tidelock.cluster' { nodes = 3, mode = 'live', machines = { kv = 'examples/kv.lua' },
        flags = { '--election', '60000' } }
      local leader = c:wait_leader()
      local term = leader:status().term
      for round = 1, 100 do
        c:partition({ 1 }, { 2 }, { 3 })
        c:heal()
        for _, node in ipairs(c:nodes()) do
          c:wait('a write through each node', 20000, function() return c:with { node = node }:call('kv.set', 'round', round) end)
        end
      end
      for _, node in ipairs(c:nodes()) do assert(node:status().term == term, 'the term has changed') end
      leader:kill()
      c:wait_leader { not_node = leader }
    ]]), 0)
  end)
end)
