-- How long dev waits for its nodes. The cluster is a fake on virtual time, because a real stall takes 30 seconds.
describe("dev's wait for its nodes", function()
  local now, said, interrupted_at, bytes_read
  local MEMBERS = { { id = 1 }, { id = 2 } }

  local function serving(id, applied, last)
    return { role = id == 1 and 'leader' or 'follower', leader = 1, term = 1, members = MEMBERS, applied = applied, last = last or applied,
      parked_at = 0, snapshot = { doing = '' }, service = { mounts = {} } }
  end

  local function starting(files) return nil, { message = ('it has read %d of 9 files'):format(files) } end

  -- Each argument returns what a node answers to a request for its status, or is a node that has ended.
  local function wait(...)
    local sys = { now = function() return now end, interrupted = function() return now >= interrupted_at end }
    local fakes = { ['tidelock.sys'] = sys, ['tidelock.wire'] = { unpack = function(value) return true, value end } }
    local file = { read = function() return ('rchar: %d'):format(bytes_read()) end, close = function() end }
    local env = { require = function(name) return fakes[name] end, io = { open = function() return file end } }
    local nodes = {}
    for id, status in ipairs { ... } do
      local client = { begin_status = function() end, end_status = status, close = function() end }
      nodes[id] = { id = id, pid = id, data = '', wanted = true, alive = function() return true end, client = function() return client end }
      if type(status) == 'table' then nodes[id] = { id = id, exit = status.exit, wanted = status.exit, alive = function() end } end
      nodes[id].failed = function(node) return node.exit and 'it has ended' end
    end
    local cluster = { nodes = function() return nodes end, time = function() return now * 1000 end, sleep = function() now = now + 1 end }
    function cluster.node(_, id) return nodes[id] end
    local dev_catch_up = assert(loadfile('lua/cli/dev_catch_up.lua', 't', setmetatable(env, { __index = _G })))()
    return pcall(dev_catch_up.wait_for_nodes, cluster, function(...) said = said .. table.concat { ... } .. '\n' end)
  end

  before_each(function()
    now, said, interrupted_at = 0, '', 1000
    bytes_read = function() return now * 5000 end -- dev's requests
  end)

  it('lasts while they read their files and replay their logs, and says so', function()
    local function slow(id)
      return function()
        if now < 180 then return starting(math.floor(now / 20)) end
        return serving(id, math.floor((now - 180) / 20), 10)
      end
    end
    assert.is_true(wait(slow(1), slow(2)))
    assert.equal(380, now)
    assert.matches('waiting for a leader: node 1 is not ready (it has read 3 of 9 files)', said, 1, true)
    assert.matches('waiting for the nodes to apply their logs: node 1 has applied entry 4', said)
  end)

  it('lasts while a node reads, although its report stays the same', function()
    bytes_read = function() return now * 100000 end
    assert.is_true(wait(function()
      if now < 100 then return starting(9) end
      return serving(1, 5)
    end))
  end)

  it('ends if a node is stuck, although the others are busy', function()
    local ok, why = wait(function() return serving(1, now + 5) end, function() return starting(2) end)
    assert.is_false(ok)
    assert.matches('no node has made progress for 30 s .*: node 2 is not ready %(it has read 2 of 9 files%) after reading 0 MiB$', why)
  end)

  it('ends if a node repeats the same steps', function()
    assert.is_false((wait(function() return serving(1, 5) end, function() return starting(now % 9) end)))
  end)

  it('names a member that dev does not run, if there is no leader', function()
    local status = serving(1, 5)
    status.leader, status.members = 0, { { id = 1 }, { id = 4, address = '127.0.0.1:7304' } }
    assert.matches('a leader: .*node 4 at 127.0.0.1:7304 is a member that dev does not start', select(2, wait(function() return status end)))
  end)

  it('accepts a leader that dev does not run', function()
    local status = serving(2, 5)
    status.leader, status.members = 4, { { id = 1 }, { id = 4 } }
    assert.is_true(wait(function() return status end))
    assert.equal(0, now)
  end)

  it('ends at once if a member refuses its directory, even without a leader', function()
    local status = serving(1, 5)
    assert.same({ false, 'it has ended' }, { wait(function() return status end, { exit = 78 }) })
    status.role, status.leader = 'candidate', 0
    assert.same({ false, 'it has ended' }, { wait(function() return status end, { exit = 78 }) })
    assert.equal(0, now)
  end)

  it('goes on if a node that is no member refuses its directory', function()
    local function slow()
      if now < 5 then return starting(now) end
      return serving(1, 5)
    end
    assert.is_true(wait(slow, function() return serving(2, 5) end, { exit = 78 }))
    assert.matches('node 3 was removed', said)
  end)

  it("goes on without a node that was killed on dev's page", function()
    assert.is_true(wait(function() return serving(1, 5) end, {}))
  end)

  it('ends at Ctrl-C', function()
    interrupted_at = 100
    assert.is_true(wait(function() return starting(now) end))
    assert.equal(100, now)
  end)
end)
