-- spec/support/recorded.lua: runs real nodes on the recorded directories of a cluster.
--
-- The directories hold their members' addresses, and other specs may use those ports. So the nodes and commands get a network namespace
-- of their own.
local P = require 'spec.support.processes'

local recorded = { NO_NAMESPACE = 'no network namespace may be made here' }

local PORT_BASE = 27300
local HOLD_NETWORK = 'unshare -rn luajit spec/support/hold_network.lua'

---@param p table of spec/support/processes.lua
---@param archive string its path in spec/fixtures, without .tar.gz
---@param folder string? the one to take, if the archive has several
function recorded.unpack(p, archive, folder)
  local status, said = P.sh(('tar -C %s --strip-components=1 -xmzf spec/fixtures/%s.tar.gz %s 2>&1'):format(p.dir, archive, folder or ''))
  assert(status == 0, said)
end

--- Unpacks an archive for a `p` that has started nothing, and moves its nodes and commands to the recorded ports in a new namespace.
--- Other programs reach the nodes if their command begins with `p.inside`.
---@param p table of spec/support/processes.lua
---@param archive string its path in spec/fixtures, without .tar.gz
---@param folder string? as for `unpack`
---@return boolean opened false if this machine allows no namespace
function recorded.open(p, archive, folder)
  if P.sh(HOLD_NETWORK .. ' < /dev/null 2>&1') ~= 0 then return false end
  recorded.unpack(p, archive, folder)

  local keeper = assert(io.popen(('exec %s > %s'):format(HOLD_NETWORK, p:write('namespace', '')), 'w'))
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
