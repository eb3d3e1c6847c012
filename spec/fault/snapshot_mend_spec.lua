-- A node replaces a damaged snapshot, and at each operation of its disk the power fails, or that operation does. It must heal all the
-- same, with every acknowledged write.
local S = require 'spec.support.spoiled'
local some = require('spec.support.seeds').some
local core = require 'spec.support.core'
local C = require('spec.support.replicas').C

local SCRUB = { scrub_rate = 100000, scrub_ms = 600 }

-- Each damages the node's snapshot; it is down afterwards, or finds the damage while it runs.
local ways = {
  { 'by the log', { nodes = 1 }, { keep = 1000 }, function(w, node)
    w:crash(node)
    S.spoil(w, node, 'body')
  end },
  { 'by an older snapshot', { nodes = 1 }, { keep = 20 }, function(w, node)
    local older, bytes = S.files(w, node)[1], S.bytes(w, node)
    S.take(w, node)
    w:crash(node)
    S.put(w, node, S.name(older), bytes)
    S.spoil(w, node, 'body')
  end },
  { 'from memory, under the same name', { nodes = 1 }, SCRUB, function(w, node)
    S.take(w, node)
    S.spoil(w, node, 'body')
  end, alone = true },
  { "by the leader's state", {}, {}, function(w, node)
    w:crash(node)
    S.spoil(w, node, 'body')
  end },
  { "by the leader's state and members", {}, {}, function(w, node)
    w:crash(node)
    S.spoil(w, node, 'head')
  end },
  { "by the leader's snapshot, in place of the log", {}, {}, function(w, node)
    w:crash(node)
    S.spoil(w, node, 'head')
    S.add(w, 15)
    S.take(w, w:leader())
  end },
}

-- -> whether the fault struck
local function try(way, step, strike)
  local w = S.world({ nodes = way[2].nodes, seed = step }, { keep = way[3].keep,
    scrub_rate = way[3].scrub_rate, scrub_ms = way[3].scrub_ms })
  local node = (w:leader() + 1) % w.nodes
  way[4](w, node)
  local disk = S.disk(w, node)
  local index, at = S.files(w, node)[1], C.sim_disk_operations(disk) + step
  strike(disk, at)
  if not w:status(node).up then w:start(node) end
  w:until_true('it is well, or down', function() return C.sim_disk_crashed(disk) or not w:status(node).up or S.is_well(w, node) end)
  w:run(100) -- the damaged file goes last
  local struck = C.sim_disk_operations(disk) >= at
  C.sim_disk_calm(disk)
  w:crash(node)
  w:start(node)
  if way.alone and not w:status(node).up then -- its only state was in memory: the damaged file must be as it was
    assert.same({ index }, S.files(w, node))
    assert.truthy(w:fatal(node):find('keep this directory', 1, true), w:fatal(node))
  else
    S.heals(w, node)
  end
  return struck
end

for _, way in ipairs(ways) do
  describe('a damaged snapshot that is replaced ' .. way[1], function()
    for name, strike in pairs { crash = C.sim_disk_crash_at, failure = function(disk, at) C.sim_disk_fail_at(disk, at, C.STATUS_IO) end } do
      it('survives a ' .. name .. ' at every step', function()
        local step, stride = 1, math.floor(10 / some(10))
        while try(way, step, strike) do step = step + stride end
        assert.is_true(step > 4, step)
      end)
    end
  end)
end

describe('the scrub of a snapshot', function()
  it('finds damage on the disk that the page cache hides', function()
    local w = S.world({ nodes = 1 }, SCRUB)
    local disk, file = S.disk(w, 0), core.ffi.new('struct disk_file *[1]')
    local index, bytes = S.spoil(w, 0, 'body')
    assert(disk.open(disk, S.name(index), 0, file) == 0 and disk.write_at(disk, file[0], 0, bytes, #bytes) == 0)
    C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + 1, C.STATUS_IO) -- so the cache alone has the good bytes
    assert(disk.sync(disk, file[0]) ~= 0)
    disk.close(disk, file[0])
    assert.is_true(S.is_well(w, 0))
    w:until_true('a new snapshot', function() return w:status(0).taken == 2 end, 2000)
    S.heals(w, 0)
  end)
end)
