-- Links between real nodes that go silent in a proxy, or are slow (lua/help/repair.md). Most of the time passes in waiting for a deadline,
-- so a case runs its clusters side by side.
local P = require 'spec.support.processes'
local Relayed = require 'spec.support.relayed'

local SILENT = 'has given no sign of life'

local clusters

---@return Relayed
local function new_cluster(options)
  table.insert(clusters, Relayed.new(options))
  return clusters[#clusters]
end

---@return Relayed
local function start_cluster(options)
  local p = new_cluster(options)
  p:start_nodes(1, 2, 3)
  return p
end

local function wait_logged(p, id, text)
  p:wait(('node %d logs "%s"'):format(id, text), function() return p:has_logged(id, text) end)
end

local function silent_links(p, id, peer) return tonumber(p:status(id, ('members[%d].silent_links'):format(peer))) end

-- Two deadlines pass meanwhile, so this also serves as the clock for links that must stay.
local function wait_two_silent_links(p, id, peer)
  p:wait('two links go silent', function() return silent_links(p, id, peer) >= 2 end)
end

local function wait_cleared(p, id, peer)
  p:wait('the count of silent links is cleared', function() return silent_links(p, id, peer) == 0 end)
end

before_each(function() clusters = {} end)
after_each(function()
  for _, p in ipairs(clusters) do p:close() end
end)

describe('a link that goes silent in a proxy', function()
  -- A step is the number of turns that pass first. Without TLS these are the two HELLOs. TLS puts two turns before them.
  for _, case in ipairs {
    { name = 'without TLS', steps = { 0, 1, 2, 'open' } },
    { name = 'with TLS', steps = { 0, 1, 2, 3, 'open' }, tls = true },
  } do
    it('is replaced at each step of its life, so that writes resume after the leader is killed, ' .. case.name, function()
      for _ in ipairs(case.steps) do start_cluster { tls = case.tls } end
      for i, step in ipairs(case.steps) do
        local p = clusters[i]
        p:wait_linked()
        p:transfer(1)
        p:order(step == 'open' and 'silence(2) silence(3)' or ('redial(2, %d) redial(3, %d)'):format(step, step))
        p:wait('the links to the followers are silent', function() return p:count('silent', 2) >= 2 and p:count('silent', 3) >= 2 end)
        p:stop(1, 'KILL')
      end
      for _, p in ipairs(clusters) do
        p:store(2, 1)
        assert.is_true(p:has_logged(2, ('node 3 at 127.0.0.1:%d %s'):format(p.relay_ports[3], SILENT)))
        assert.is_true(p:has_logged(3, ('node 2 at 127.0.0.1:%d %s'):format(p.relay_ports[2], SILENT)))
      end
    end)

    it('is replaced if it carries a snapshot, ' .. case.name, function()
      local traps = { 'turns = 0', 'turns = 1', 'bytes = 100000' }
      for _ in ipairs(traps) do start_cluster { tls = case.tls, words = '--snapshot-keep 0' } end
      for i, trap in ipairs(traps) do
        local p = clusters[i]
        p:ready()
        p:stop(3, 'KILL')
        p:transfer(1)
        for _ = 1, 3 do p:store(1, 500000) end
        for id = 1, 2 do p:says('snapshot --to 127.0.0.1:' .. p.ports[id], 0) end
        p:stop(2, 'KILL') -- so that only node 1 dials, and its second link is the one for the snapshot
        p:order(('trap(3, { beside = 1, %s })'):format(trap))
        p:start_nodes(3)
      end
      for _, p in ipairs(clusters) do
        wait_logged(p, 3, 'installed the snapshot')
        assert.is_true(p:has_logged(1, SILENT .. ' on the link for a snapshot'), p:read 'n1.log')
        p:start_nodes(2)
        p:stop(1, 'KILL')
        p:store(3, 1)
      end
    end)
  end

  it('is named by doctor if its successor goes silent too, until a link works', function()
    local p = start_cluster {}
    p:wait_linked()
    P.pause(p.pids[3].pid)
    wait_two_silent_links(p, 1, 3)
    p:says('doctor --json', 1, '"link_silent"', ('links to node 3 at 127.0.0.1:%d went silent'):format(p.relay_ports[3]))
    P.sh('kill -CONT ' .. p.pids[3].pid)
    wait_logged(p, 1, ('node 3 at 127.0.0.1:%d gives signs of life again'):format(p.relay_ports[3]))
    p:wait('doctor finds no silent link', function() return not select(2, p:run 'doctor --json'):find 'link_silent' end)
  end)

  it('is no longer reported once the node is down, or answers without deadlines', function()
    local killed, without = start_cluster {}, start_cluster {}
    for _, p in ipairs(clusters) do p:wait_linked() end
    without:stop(3)
    without.words = without.words .. ' --no-link-deadlines'
    without:order(('trap(3, { turns = 0 }) '):rep(2))
    without:start_nodes(3)
    P.pause(killed.pids[3].pid)
    wait_logged(without, 1, SILENT)
    wait_two_silent_links(killed, 1, 3)
    killed:stop(3, 'KILL')
    for _, p in ipairs(clusters) do wait_cleared(p, 1, 3) end
  end)
end)

describe('an open link has no deadline', function()
  it('if a script runs the nodes, or an embedded node dials by itself', function()
    local p = new_cluster {}
    local build = P.BIN:match '(.*)/'
    assert.same({ 0, '' }, { P.sh(('$CC -Wall -Wextra -Werror -Isrc/library -o %s spec/live/embedded/own_dial.c -L%s -Wl,-rpath,$(realpath %s) '
      .. '-ltidelock 2>&1'):format(p:path 'own_dial', build, build)) })
    p:background('run ' .. p:write('script.lua', [[
      local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' } }
      c:wait_equal()
      c:node(3):pause()
      io.open(arg[1] .. '/paused', 'w'):close()
      c:wait('the end of the pause', 600000, function() return io.open(arg[1] .. '/resume') end)
      print(c:node(1):said(), c:node(2):said())
    ]]) .. ' ' .. p.dir, 'script')
    p:start_nodes(1, 3)
    p.binary = p:path 'own_dial'
    p:background(('2 %s %s 127.0.0.1:%d 127.0.0.1:%d'):format(p:path 'n2', p.line, p.ports[2], p.relay_ports[2]), 'embedded')
    p.binary = P.BIN
    p:wait_linked()
    p:wait('the script pauses its node', function() return io.open(p:path 'paused') end)
    P.pause(p.pids[3].pid)
    wait_two_silent_links(p, 1, 3)
    assert.equal('true', p:status(2, 'members[3].linked'))
    assert.is_nil(p:read('embedded.said'):find(SILENT))
    p:write('resume', '')
    p:wait('the script ends', function() return io.open(p:path 'script.status') end)
    assert.matches('leads in term', p:read 'script.said')
    assert.is_nil(p:read('script.said'):find(SILENT))
  end)
end)

describe('a link that breaks again and again', function()
  it('is logged with its reason, at most once in 10 seconds', function()
    local BREAKS, QUIET_S = 5, 10
    local p = start_cluster {}
    p:wait_linked()
    local began = os.time()
    for _ = 1, BREAKS do
      p:order 'redial(3, 1e9)' -- a trap that never springs
      p:wait_linked()
    end
    local log = p:read 'n1.log'
    local _, lines = log:gsub(('a link with node 3 at 127.0.0.1:%d broke: '):format(p.relay_ports[3]), '')
    assert.is_true(lines >= 1 and lines <= 1 + (os.time() + 1 - began) / QUIET_S, log)
    assert.is_true(p:has_logged(1, 'broke: closed by the other side') or p:has_logged(1, 'broke: Connection reset by peer'), log)
  end)
end)

describe('a node that was frozen while another restarted', function()
  it('does not take the handshakes that have waited for those of a copy', function()
    local p = start_cluster {}
    p:wait_linked()
    local function wait_dialled(times)
      local opened = p:count('opened', 1)
      p:wait('node 1 is dialled', function() return p:count('opened', 1) >= opened + times end)
    end
    p:stop(2, 'KILL') -- so that only node 3 dials
    P.pause(p.pids[1].pid)
    wait_dialled(1)
    p:stop(3, 'KILL')
    p:start_nodes(3)
    wait_dialled(1)
    P.sh('kill -CONT ' .. p.pids[1].pid)
    p:store(1, 1)
    assert.is_nil(p:read('n1.log'):find 'refused node', p:read 'n1.log')
  end)
end)

describe('a slow link', function()
  for _, tls in ipairs { false, true } do
    -- The long election timeout outlasts a stall of the relay on a busy machine.
    it('causes no election while one entry takes more than two election timeouts' .. (tls and ', with TLS' or ''), function()
      local p = start_cluster { tls = tls, bytes_per_second = 125000, words = '--election 3s' }
      p:wait_linked()
      local term = p:status(1, 'term')
      p:store(tonumber(p:status(1, 'leader')), 1000000)
      for id = 1, 3 do assert.equal(term, p:status(id, 'term')) end
    end)
  end
end)
