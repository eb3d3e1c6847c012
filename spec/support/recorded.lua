-- spec/support/recorded.lua: runs real nodes on the recorded directories of a cluster (spec/fixtures/make_cases.sh).
--
-- The directories hold their members' addresses, and other specs may use those ports. So the nodes and commands get a network namespace
-- of their own. This needs `tools`.
local P = require 'spec.support.processes'

local recorded = { NO_NAMESPACE = 'no network namespace may be made here' }

local PORT_BASE = 27300

---@param p table of spec/support/processes.lua
---@param archive string its path in spec/fixtures, without .tar.gz
function recorded.unpack(p, archive)
  local status, said = P.sh(('tar -C %s --strip-components=1 -xzf spec/fixtures/%s.tar.gz 2>&1'):format(p.dir, archive))
  assert(status == 0, said)
end

--- Unpacks an archive for a `p` that has started nothing, and moves its nodes and commands to the recorded ports in a new namespace.
--- Other programs reach the nodes if their command begins with `p.inside`.
---@param p table of spec/support/processes.lua
---@param archive string its path in spec/fixtures, without .tar.gz
---@return boolean opened false if this machine allows no namespace
function recorded.open(p, archive)
  if P.sh 'unshare -rn ip link set lo up 2> /dev/null' ~= 0 then return false end
  recorded.unpack(p, archive)

  -- cat keeps the namespace alive while no node runs, and ends when its pipe is closed.
  local pid_file = p:write('namespace', '')
  local keeper = assert(io.popen(("exec unshare -rn sh -c 'ip link set lo up && echo $$ > %s && exec cat'"):format(pid_file), 'w'))
  function p:close()
    self.close = nil
    self:close() -- first, because the nodes have inherited the pipe
    keeper:close()
  end
  p:wait('the namespace', function() return p:read 'namespace':find '\n' end)
  p.inside = ('nsenter --target %d --user --net --preserve-credentials '):format(tonumber(p:read 'namespace'))

  for id in ipairs(p.ports) do p.ports[id] = PORT_BASE + id end
  p.line = p.line:gsub('(%d+)=[^,]+', function(id) return ('%d=127.0.0.1:%d'):format(id, PORT_BASE + id) end)

  function p:run(words, before) return P.run(self, words, (before or '') .. self.inside .. 'env ') end
  function p:start(...)
    local binary = self.binary
    self.binary = self.inside .. 'env ' .. binary
    P.start(self, ...)
    self.binary = binary
  end
  return true
end

return recorded
