-- What a node logs while it has no leader (replica/leadership_log.c).
local W = require 'spec.support.replicas'
local ffi = require 'ffi'

-- Returns a list that gets the warnings of Raft until the case ends.
local function capture_warnings()
  local lines, was_compiling = {}, jit.status()
  jit.off() -- compiled code must not call a C function that calls back
  jit.flush()
  local write = ffi.cast('void (*)(void *, enum log_level, const char *, const char *)', function(_, _, component, message)
    if ffi.string(component) == 'raft' then lines[#lines + 1] = ffi.string(message) end
  end)
  W.C.log_redirect { used = true, level = W.C.LOG_WARN, write = write }
  finally(function()
    W.C.log_redirect { used = false }
    write:free()
    if was_compiling then jit.on() end
  end)
  return lines
end

describe('a node without a leader', function()
  it('reports a lost majority if a voter dies during the election', function()
    local w = W.formed()
    w:settle()
    local leader = w:leader()
    local last, other = (leader + 1) % 3, (leader + 2) % 3
    local lines = capture_warnings()
    w:cut(last, other) -- `last` hears the requests for votes, but nobody can win
    w:crash(leader)
    w:run(100)
    w:crash(other)
    w:run(2000)
    assert.same({ ('writes stop here: no leader, and no majority to elect one; no answer from node %d, node %d'):format(
      math.min(leader, other) + 1, math.max(leader, other) + 1) }, lines)
  end)
end)
