-- Only tidelock.init founds a cluster (replica/shared/formation.h), so a node whose volume is missing founds no second one.
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local seeds = require 'spec.support.seeds'

-- Each emptied node logs an error, which is expected here.
setup(function() W.C.log_redirect { used = not os.getenv 'LOG' } end)
teardown(function() W.C.log_redirect { used = false } end)

local function new_world(seed, random, options)
  options.seed, options.delay_ms_max, options.write_ms_max, options.awaits_init = seed, random(30), random(30), true
  return W.new(options)
end

local function found(w)
  w:start_all()
  local reply = w:wait(w:ask(0, { timeout = 20000 }, 'tidelock.init'))
  assert(reply.ok, reply.message)
  return w:status(0).cluster_id
end

local function toggle(w, node)
  if w:status(node).up then w:crash(node) else w:start(node) end
end

describe('tidelock.init', function()
  it('is awaited for ever, and counts only until its timeout', function()
    local w = W.new { awaits_init = true }
    w:start(0)
    w:start(1)
    assert.equal('TIMEOUT', w:wait(w:ask(0, { timeout = 3000 }, 'tidelock.init')).code)
    w:start(2)
    w:run(60000)
    for node = 0, 2 do assert.is_true(w:report(node).awaits_init) end
    found(w)
    assert.is_true(w:call(2, 'counter.add', 'a').ok)
  end)

  it('founds one cluster, if it is sent to any nodes, and they crash at any step', function()
    for seed in seeds.each(seeds.range(60)) do
      local random = core.random(seed)
      local w = new_world(seed, random, { nodes = random(5) })
      w:start_all()
      w:run(1400 + random(200))
      for _ = 1, 30 do
        local node = random(w.nodes) - 1
        if random(4) == 1 or not w:status(node).up then toggle(w, node) else w:ask(node, { timeout = random(300) }, 'tidelock.init') end
        w:run(random(40))
      end
      local cluster = found(w)
      assert.is_true(w:call(0, 'counter.add', 'a').ok)
      w:equal()
      for node = 0, w.nodes - 1 do assert.equal(cluster, w:status(node).cluster_id) end
    end
  end)
end)

describe('nodes that start with their usual options and an empty directory', function()
  local function grow(w)
    for node = w.founders, w.nodes - 1 do
      assert.is_true(w:change(0, { { op = 'add', id = node + 1, address = ('h:730%d'):format(node) } }).ok)
      assert.is_true(w:join(node, 0).ok)
    end
    w:equal()
  end

  it('do not follow a founder that has obeyed init, before the members have dialled them', function()
    local w = W.new { nodes = 3, founders = 2, awaits_init = true }
    found(w)
    grow(w)
    w.C.replica_world_cut(w.world, 2, 1, true)
    for node = 0, 1 do
      w:crash(node)
      w.C.replica_world_wipe(w.world, node)
      w:start(node)
    end
    w:wait(w:ask(1, { timeout = 3000 }, 'tidelock.init'))
    assert.equal(1, w:status(1).formation)
    for _ = 1, 5 do
      w:crash(0)
      w:run(3000)
      w:start(0)
      w:run(3000)
      assert.is_true(w:report(0).awaits_init)
    end
  end)

  it('found no second cluster, also if init is repeated while a member with data runs', function()
    for seed in seeds.each(seeds.range(120)) do
      local random = core.random(seed)
      local nodes = 1 + random(4)
      local w = new_world(seed, random, { nodes = nodes, founders = ({ 1, nodes, random(nodes) })[random(3)] })
      local cluster = found(w)
      grow(w)
      assert.is_true(w:call(0, 'counter.add', 'balance', 100).ok)
      local subset, emptied, member = random(2 ^ nodes - 1), {}, nil
      for node = 0, nodes - 1 do
        if bit.band(subset, 2 ^ node) == 0 then member = node else
          w:crash(node)
          w.C.replica_world_wipe(w.world, node)
          table.insert(emptied, node)
        end
      end
      local writes = {}
      for _ = 1, 40 do
        local node = random(nodes) - 1
        if node ~= member and (random(8) == 1 or not w:status(node).up) then toggle(w, node) end
        node = emptied[random(#emptied)]
        if member then w:ask(node, { timeout = random(4000) }, 'tidelock.init') end
        table.insert(writes, w:ask(node, {}, 'counter.add', 'balance', 5))
        w:run(random(400))
        for other = 0, nodes - 1 do
          local id = w:status(other).cluster_id
          assert(id == 0 or id == cluster, ('seed %d: node %d has pinned a second cluster'):format(seed, other))
        end
      end
      for _, write in ipairs(writes) do assert.is_false(w:wait(write).ok or false) end
    end
  end)
end)
