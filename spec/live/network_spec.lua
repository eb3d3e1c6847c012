-- Real nodes on networks that fail: each in a network namespace that is made for it, so that nothing else on this machine is touched. It is a
-- process namespace, too: when the script there ends, however it ends, the kernel ends all that it started.
-- Needs: tools python
local P = require 'spec.support.processes'

local may = P.sh(P.APART .. 'ip link set lo up 2> /dev/null') == 0

-- Runs a script there, with a word that says which part.
local function try(name, script)
  if not may then return pending('no network and process namespace may be made here') end
  local p = P.new(0)
  local status, said = P.sh((P.APART .. 'sh -c "ip link set lo up; exec timeout 600 %s run spec/live/%s.lua %s %s" 2>&1')
    :format(P.BIN, script or 'network', name, p.dir))
  p:close()
  assert.equal(0, status, said)
end

describe('real nodes', function()
  it('give up their links while no packet arrives, and are together again soon after', function() try 'outage' end)
  it('never keep the port of a dead one by being connected with themselves', function() try 'own_port' end)
  it('keep within bounds when many clients read nothing', function() try 'unread' end)
  it('find each other again while no name server answers', function() try 'lost_names' end)
  it('find each other by names whose first address leads nowhere', function() try 'names' end)
end)

describe('every command of the shell serves, at the default addresses, while the first of three nodes', function()
  it('is frozen #long', function() try('frozen', 'ill_node') end)
  it('is dead', function() try('dead', 'ill_node') end)
  it('has a full disk #long', function() try('full', 'ill_node') end)
  it('has a full disk, and leads #long', function() try('full_leader', 'ill_node') end)
end)
