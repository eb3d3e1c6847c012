-- Failover on evidence. The election timeout of the real nodes is a minute, so their elections never come from a timeout.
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

it('a follower does not count the last message of a killed leader as an answer to its election', function()
  p = P.new(0)
  p:says('run ' .. p:write('alone.lua', [[
    local bundle = assert(require 'internal.deploy'.build('examples/kv.lua', nil, true)).bundle
    local w = require 'tools.native.world'.new { seed = 1, nodes = 3, founders = 3, bundles = { bundle }, delay_ms = 1, write_ms = 1,
      apply_ms = 0, snapshot_ms = 1, election_ms = 1000, heartbeat_ms = 100, snapshot_bytes = 0, snapshot_entries = 0, snapshot_every = 0,
      snapshot_keep = 0 }
    local function run(ms)
      local ends = w:now() + ms
      while w:now() < ends do assert(not w:run(ends - w:now())) end
    end
    for id = 1, 3 do assert(w:start(id)) end
    run(1000)
    assert(select(3, w:look(1)) == 'leader')
    w:crash(2)
    w:cut(3, 1, true) -- so that node 3 keeps dialling
    run(50)
    w:pause(3, 200) -- it gets the last heartbeat and the evidence in the same millisecond
    run(150)
    w:crash(1)
    w:cut(3, 1, false)
    run(5000)
  ]]), 0, 'no majority to elect one')
end)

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
