-- Clusters whose nodes have a machine each, all of which are network namespaces. Each ends with its processes.
-- Needs: tools
local P = require 'spec.support.processes'

local may = P.sh(P.APART .. 'ip link add switch type bridge 2> /dev/null') == 0

-- Runs a script there, with words before its directory.
local function try(script)
  if not may then return pending('no network namespace may be made here') end
  local p = P.new(0)
  finally(function() p:close() end)
  local status, said = P.sh(('%stimeout 300 %s run spec/live/%s %s 2>&1'):format(P.APART, P.BIN, script, p.dir))
  assert.equal(0, status, said)
end

describe('a cluster on several machines', function()
  it('changes machines, addresses, key and certificates while clients use it, and keeps out who lacks the key #long', function()
    try 'machines.lua'
  end)

  it('is operated by the commands that the manual and the messages print', function()
    local has_ipv6 = P.sh(P.APART .. 'ip address add fd00::1/64 dev lo 2> /dev/null') == 0
    if may and not has_ipv6 then return pending 'this machine has no IPv6' end
    try 'procedures.lua'
  end)

  it('notices a leader that is unplugged, and takes no stopped one for that', function() try 'unplugged.lua' end)
  it('leaves a link with echoes to its deadline while packets are lost, and any other to the kernel', function() try 'lost_packets.lua' end)
  it('finds a node whose name has moved away from a machine that hangs', function() try 'moved_name.lua' end)
end)

describe('the examples for containers', function()
  it('start, probe, scale and back up a cluster, as Compose does #long', function() try 'containers.lua compose.yaml' end)
  it('start, probe, scale and back up a cluster, as Kubernetes does', function() try 'containers.lua statefulset.yaml' end)
end)
