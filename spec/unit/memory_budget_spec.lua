-- The memory of a node: which limit counts, and how it is divided (src/base/memory_budget.h).
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('base/memory_budget.h')
local MIB = 2^20

-- Finds the limit in a directory that holds these files in place of /proc and /sys.
local function limit_with(files)
  local root = io.popen('mktemp -d'):read '*l'
  for path, text in pairs(files) do
    os.execute(('mkdir -p %s%s'):format(root, path:match '^(.*)/'))
    local file = assert(io.open(root .. path, 'w'))
    file:write(text, '\n')
    file:close()
  end
  local limit = C.memory_limit_find(root)
  os.execute('rm -r ' .. root)
  return tonumber(limit.bytes) / MIB, ffi.string(limit.source)
end

local function share(name) return tonumber(C.memory_share(C[name])) / MIB end

describe('the memory of a node', function()
  after_each(function() C.memory_budget_adopt { 0 } end)

  it('is the smallest limit of its cgroup and the ancestors, in version 2', function()
    assert.same({ 200, 'cgroup' }, { limit_with { ['/proc/self/cgroup'] = '0::/a/b/c', ['/sys/fs/cgroup/a/b/c/memory.max'] = 'max',
      ['/sys/fs/cgroup/a/b/memory.max'] = 300 * MIB, ['/sys/fs/cgroup/a/memory.max'] = 200 * MIB,
      ['/sys/fs/cgroup/other/memory.max'] = 100 * MIB } })
  end)

  it('is found at the mount point in a container that sees the path of its host, in version 1', function()
    assert.same({ 128, 'cgroup' }, { limit_with { ['/proc/self/cgroup'] = '5:cpu:/x\n4:memory:/docker/1f\n0::/',
      ['/sys/fs/cgroup/memory/memory.limit_in_bytes'] = 128 * MIB } })
  end)

  it('is the limit of an ancestor that the container cannot see, in version 1', function()
    assert.same({ 256, 'cgroup' }, { limit_with { ['/proc/self/cgroup'] = '4:memory:/ecs/task/1f',
      ['/sys/fs/cgroup/memory/memory.limit_in_bytes'] = '9223372036854771712',
      ['/sys/fs/cgroup/memory/memory.stat'] = ('cache 4096\nhierarchical_memory_limit %d\ntotal_rss 8192'):format(256 * MIB) } })
  end)

  it('gives more clients more memory, but only their part of it', function()
    finally(function() C.memory_budget_allow_clients(0) end)
    C.memory_budget_adopt { 32768 * MIB }
    local state = share 'MEMORY_STATE'
    C.memory_budget_allow_clients(600 * MIB)
    assert.same({ 600, state - (600 - 256) }, { share 'MEMORY_CLIENTS', share 'MEMORY_STATE' })
    C.memory_budget_adopt { 256 * MIB }
    assert.is_true(share 'MEMORY_CLIENTS' < 13)
  end)

  it('ignores a cgroup without a limit', function()
    assert.same({ limit_with {} }, { limit_with { ['/proc/self/cgroup'] = '4:memory:/',
      ['/sys/fs/cgroup/memory/memory.limit_in_bytes'] = '9223372036854771712' } })
  end)

  it('gives full shares to a large machine, and to a process that is no node', function()
    assert.equal(1024, share 'MEMORY_LUA')
    C.memory_budget_adopt { 32768 * MIB }
    assert.equal(1024, share 'MEMORY_LUA')
    assert.is_true(share 'MEMORY_STATE' > 24576)
  end)

  it('gives the state at least 60% from 2 GiB on, and never less on a larger node', function()
    local before = 0
    for mib = 256, 32768, 64 do
      C.memory_budget_adopt { mib * MIB }
      local state = share 'MEMORY_STATE'
      assert.is_true(state >= before and (mib < 2048 or state >= 0.6 * mib), mib .. ' MiB')
      before = state
    end
  end)

  it('has room for all of its shares and the slack of the state, from the least memory to 4 GiB', function()
    local least = C.MEMORY_LEAST_BYTES / MIB
    for mib = least - 8, 4096 do
      C.memory_budget_adopt { mib * MIB }
      local sum = tonumber(C.memory_most_held()) / MIB
      if mib == least - 8 or mib >= least then assert.equal(mib >= least, sum <= mib, ('%.2f of %d MiB'):format(sum, mib)) end
      local json_mib = math.min(24, tonumber(C.memory_planned_share(C.MEMORY_OUTPUT)) / MIB / 2)
      assert(json_mib < share 'MEMORY_OUTPUT', 'the largest result does not fit')
    end
  end)

  it('keeps the sizes of the shares that become replicated limits', function()
    for mib, sizes in pairs { [128] = { 4, 12 }, [256] = { 49, 33 }, [1024] = { 607, 78 }, [4096] = { 2561, 323 } } do
      C.memory_budget_adopt { mib * MIB }
      assert.same(sizes, { math.floor(share 'MEMORY_STATE'), math.floor(share 'MEMORY_LUA') })
    end
  end)

  it('lets a format read in far more memory than any node of that size verifies in', function()
    for mib = 0, 32768, 64 do
      C.memory_budget_adopt { mib * MIB }
      local reading = tonumber(C.memory_snapshot_read_bytes()) / MIB
      assert.is_true(reading >= (mib == 64 and 2.5 or 4) * share 'MEMORY_SIDE_LUA', mib .. ' MiB')
    end
  end)

  it('leaves a small node room for a state', function()
    C.memory_budget_adopt { 256 * MIB }
    assert.is_true(share 'MEMORY_LUA' < 64)
    assert.is_true(share 'MEMORY_STATE' >= 32)
  end)
end)
