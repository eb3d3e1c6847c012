-- Members that all came back at other addresses (replica/members/moved.c).
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'

local NEW = '1=h:7303,2=h:7304,3=h:7305'

-- Nodes 3 to 5 go on with the directories of 0 to 2.
local function all_move(w)
  for node = 0, 2 do w:crash(node) end
  for node = 3, 5 do
    w.C.replica_world_flags(w.world, node, node - 2, NEW, core.slice(w.packed))
    w.C.replica_world_copy_disk(w.world, node - 3, node)
    w:start(node)
  end
end

local function start_without_line(w)
  for node = 3, 5 do
    w:crash(node)
    w.C.replica_world_flags(w.world, node, node - 2, '', core.slice(w.packed))
  end
  for node = 3, 5 do assert.is_true(w:start(node), w:fatal(node)) end
end

local function is_noted(w)
  local all = w:query(3, 'tidelock.members')
  if not all.ok then return false end
  for i, member in ipairs(all.value.members) do
    if member.address ~= 'h:730' .. i + 2 then return false end
  end
  return true
end

local function has_note(w, node)
  local content = core.buffer()
  return tonumber(w.C.storage_get_file(w.C.replica_world_disk(w.world, node), 'moved', content)) == 0
end

describe('members that all came back at other addresses', function()
  it('find each other by the line that they are started with, and the cluster notes it', function()
    local w = W.formed { nodes = 6, founders = 3 }
    assert.equal(1, w:call(0, 'counter.add', 'a').value)
    w:run(500)
    all_move(w)
    w:until_true('they serve', function() return w:call(3, 'counter.add', 'a').ok end)
    w:until_true('the cluster knows', function() return is_noted(w) end)
    w:run(500)
    for node = 3, 5 do assert.is_false(has_note(w, node)) end
    start_without_line(w)
    w:until_true('they serve again', function() return w:query(5, 'counter.value', 'a').ok end)
  end)

  -- Each asks that its own address be noted: a moment after they serve the log has none of them, some or all.
  it('need the line once, whenever they are killed after that (12 worlds)', function()
    local noted = {}
    for seed = 1, 3 do
      for _, ms in ipairs { 0, 300, 1500, 4000 } do
        local w = W.formed { seed = seed, nodes = 6, founders = 3 }
        w:run(500)
        all_move(w)
        w:run(ms)
        noted[has_note(w, 3)] = true
        start_without_line(w)
        w:until_true('they serve', function() return w:call(3, 'counter.add', 'a').ok end, 5000)
        w:until_true('the cluster knows', function() return is_noted(w) end, 5000)
        w:run(500)
        for node = 3, 5 do assert.is_false(has_note(w, node)) end
      end
    end
    assert.same({ [true] = true, [false] = true }, noted)
  end)

  it('find each other after a second move, although one of them learns of the first only then', function()
    local w = W.formed { nodes = 7, founders = 3 }
    w:run(500)
    all_move(w)
    w:crash(4)
    w:run(4000)
    w:crash(3)
    w:crash(5)
    local function start(id, node)
      w.C.replica_world_flags(w.world, node, id, '1=h:7306,2=h:7300,3=h:7301', core.slice(w.packed))
      w.C.replica_world_copy_disk(w.world, id + 2, node)
      assert.is_true(w:start(node), w:fatal(node))
    end
    start(1, 6)
    start(2, 0)
    w:until_true('the member that missed the first move leads', function() return w:call(6, 'tidelock.transfer', 2).ok end)
    start(3, 1)
    w:until_true('the cluster knows', function()
      local all = w:query(0, 'tidelock.members')
      return all.ok and all.value.members[3].address == 'h:7301'
    end, 10000)
  end)
end)
