-- The table of limits in lua/help/limits.md at real nodes: ten times as much as each allows is refused soon and clearly, takes no
-- more memory than that, and others are served. (Limits of a leader's log: spec/sim/replica_slow_spec.lua; clients:
-- clients_spec.lua; pipelines and answers that nobody reads: overload_spec.lua; long queries: spec/sim/replica_query_spec.lua.)
local P = require 'spec.support.processes'

-- A node lowers its limits on a small machine. The cases expect the full limits, although they use far less memory than this.
local MEMORY_BYTES = 16 * 1024 ^ 3

local FLOOD = [[return { name = 'flood', version = 1, commands = { go = function(ctx)
  for i = 1, 4 do ctx.emit('wave', 'k', ('x'):rep(1000000)) end
end } }]]

describe('ten times as much as a node takes', function()
  local p
  after_each(function() p:close() end)

  -- Runs a try at a node of its own, which may take so many MiB of memory meanwhile. -> what it printed
  local function try(what, most, unled)
    p = P.new(unled and 3 or 1)
    p.times = '--heartbeat 20 --election 60000' -- a node that is a few election timeouts behind its log ends its watches
    local machines = '--machine examples/kv.lua --machine flood=' .. p:write('flood.lua', FLOOD)
    p:start(1, 'n1', ('%s --cluster %s --memory-bytes %d'):format(machines, p.line, MEMORY_BYTES))
    if unled then -- what comes while it still reads its log is refused in another way
      p:wait('the node has begun', function() return select(2, p:run 'call tidelock.status --json'):find('"role"', 1, true) end)
    else p:ready() end
    local status, said = P.sh(('timeout 600 %s run spec/live/limits.lua %s %d 2>&1'):format(P.BIN, what, p.ports[1]))
    assert.equal(0, status, said)
    local peak
    for line in io.lines(('/proc/%d/status'):format(p.pids[1].pid)) do peak = tonumber(line:match('^VmHWM:%s+(%d+)')) or peak end
    assert.is_true(peak < most * 1024, ('the node took %d MiB'):format(peak / 1024))
    return said
  end

  it('in one request', function() assert.equal('TOO_LARGE 1\nTOO_LARGE 1\n', try('request', 100)) end)
  it('in its words: nesting, a name, a time-out, a session', function() assert.equal(('BAD_REQUEST 1\n'):rep(5), try('words', 100)) end)
  it('in requests that never end', function()
    local open = tonumber((try('unfinished', 400)))
    assert.is_true(open >= 16 and open <= 32, open .. ' of 40 are kept')
  end)
  it('in requests of one client', function() assert.equal('NOT_FOUND 81920\n', try('calls', 100)) end)
  -- A node that gets little CPU also fills its 256 MiB for partly received requests.
  it('in the arguments of all clients', function() assert.equal('577\n', try('arguments', 400, true)) end)
  it('in watches', function() assert.equal('BUSY 90000, ok 10000\n', try('watches', 100)) end)
  it('in events that a watcher does not read', function() assert.equal('1\ttrue\t1\n', try('events', 200)) end)
  it('in invitations', function() assert.equal('CONFLICT 288, ok 32\n', try('members', 100)) end)
  it('in pieces of a snapshot', function() assert.equal('true\t400\n', try('pieces', 200)) end)
  it('in entries for a member that hangs #long', function() assert.is_true(tonumber((try('member', 100))) < 200) end)
  it('in a frame of a member', function() assert.equal('closed\n', try('frame', 100)) end)
end)
