-- A node never guesses on which system an old log was written (replica/state/dialects.c).
local core = require 'spec.support.core'
local S = require 'spec.support.spoiled'
local W = require 'spec.support.replicas'
local C, ffi = core.load('machine/machine.h'), core.ffi
ffi.cdef 'int setenv(const char *name, const char *value, int overwrite);'

local bundles = W.bundles { counter = [[
return { name = 'counter', version = 1, state = { count = 'map' },
  commands = { add = function(ctx) return ctx.db.count:add('n', tonumber('0b11', 2) and 13 or 12) end },
  queries = { value = function(ctx) return ctx.db.count:get 'n' or 0 end } }]] }

local function start(w, node, runtime, system)
  C.replica_world_runtime(w.world, node, C.machine_fingerprint() - 1) -- the world adds 1
  C.replica_world_rules(w.world, node, runtime)
  ffi.C.setenv('TIDELOCK_WRITTEN_ON', system and 'debian' .. system or '', 1)
  w:start(node)
  ffi.C.setenv('TIDELOCK_WRITTEN_ON', '', 1)
end

local function old_cluster(nodes, system, founders)
  local w = W.new { nodes = nodes, founders = founders, bundles = bundles }
  for node = 0, w.founders - 1 do start(w, node, 3, system) end
  w:ready()
  return w
end

local function add(w)
  local reply = w:call(w:leader(), 'counter.add')
  w:equal()
  return reply.value
end

local function upgrade(w, nodes, system)
  for _, node in ipairs(nodes) do w:crash(node) end
  for _, node in ipairs(nodes) do start(w, node, 4, system) end
  w:run(5000)
end

local function stale(w, node)
  local reply = w:wait(w:ask(node, { stale = true, query = true }, 'counter.value'))
  return reply.value or reply.code
end

local function all_have(w, value)
  for node = 0, w.nodes - 1 do assert.equal(value, stale(w, node), 'node ' .. node) end
end

for _, system in ipairs { 12, 13 } do
  describe('a log of Debian ' .. system, function()
    it('opens unasked if its meaning is the same on both systems', function()
      local w = old_cluster(1, system)
      upgrade(w, { 0 })
      all_have(w, 0)
    end)

    it('is refused by a single node until the operator names the system, once', function()
      local w = old_cluster(1, system)
      assert.equal(system, add(w))
      upgrade(w, { 0 })
      assert.matches('--written-on debian12 or debian13', w:fatal(0), 1, true)
      start(w, 0, 4, system)
      w:run(1000)
      all_have(w, system)
      upgrade(w, { 0 })
      all_have(w, system)
      upgrade(w, { 0 }, 25 - system) -- The seal overrules a wrong option.
      all_have(w, system)
    end)

    for _, part in ipairs { 'head', 'body' } do
      it('keeps its meaning when the archive replaces a snapshot with a damaged ' .. part, function()
        local w = W.new { nodes = 1, bundles = bundles, segment_bytes = 48 * 1024,
          snapshots = { keep = 1, tends_past = true, past_bytes = 100 * 1024 * 1024 } }
        start(w, 0, 3, system)
        w:ready()
        for _ = 1, 40 do add(w) end
        S.take(w, 0)
        assert.is_true(w:status(0).base > 10)
        w:crash(0)
        S.spoil(w, 0, part)
        start(w, 0, 4)
        w:run(1000)
        if part == 'head' then
          assert.matches('--written-on', w:fatal(0), 1, true)
          start(w, 0, 4, system)
          w:run(1000)
        end
        all_have(w, 40 * system)
      end)
    end

    it('keeps its meaning through a rolling upgrade, and a restart after it', function()
      local w = old_cluster(3, system)
      for node = 0, 2 do
        assert.equal((node + 1) * system, add(w))
        upgrade(w, { node })
        all_have(w, (node + 1) * system)
      end
      upgrade(w, { 0, 1, 2 })
      all_have(w, 3 * system)
    end)

    it('goes on in its dialect if an upgraded node leads older ones', function()
      local w = old_cluster(3, system)
      upgrade(w, { 0 })
      assert.is_true(w:call(0, 'tidelock.transfer', 1).ok)
      add(w)
      all_have(w, system)
    end)

    it('parks all nodes that are upgraded at once, until one is told the system', function()
      local w = old_cluster(3, system)
      add(w)
      upgrade(w, { 0, 1, 2 })
      all_have(w, 'PARKED')
      assert.equal('CONFLICT', w:call(w:leader(), 'tidelock.skip', 1).code)
      upgrade(w, { 1 }, system)
      all_have(w, system)
    end)

    it('is not guessed at by a node that gets the entries from a parked leader', function()
      local w = old_cluster(3, system)
      local late = (w:leader() + 1) % 3
      w:equal()
      w:crash(late)
      add(w)
      upgrade(w, { (late + 1) % 3, (late + 2) % 3 })
      start(w, late, 4)
      w:run(5000)
      all_have(w, 'PARKED')
    end)

    it('keeps its meaning on a node that joins after the upgrade', function()
      local w = old_cluster(2, system, 1)
      add(w)
      upgrade(w, { 0 }, system)
      assert.is_true(w:snapshot(0).ok)
      upgrade(w, { 0 })
      C.replica_world_runtime(w.world, 1, C.machine_fingerprint() - 1)
      assert.is_true(w:change(0, { { op = 'add', id = 2, address = 'h:7301' } }).ok)
      assert.is_true(w:join(1, 0).ok)
      w:run(3000)
      all_have(w, system)
    end)
  end)
end
