-- The three directories of a cluster that a released version wrote (spec/fixtures/make_tails.sh) open whole, although their logs end at
-- different entries. Node 3 lacks acknowledged writes, and only node 1 has a last write that was never acknowledged.
-- Needs: tools
local P = require 'spec.support.processes'
local releases = require 'spec.support.releases'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

-- The directories hold their members' addresses, and other specs may use those ports.
local has_namespaces = P.sh(P.APART .. 'ip link set lo up 2> /dev/null') == 0

local function open(recording, nodes)
  if not has_namespaces then return pending 'no network and process namespace may be made here' end
  local p = P.new(0)
  finally(function() p:close() end)
  assert.equal(0, (P.sh(('tar -C %s --strip-components=1 -xzf spec/fixtures/%s/tails.tar.gz'):format(p.dir, recording.folder))))
  local environment = recording.debian and 'TIDELOCK_WRITTEN_ON=' .. recording.debian or ''
  local script = ('%s run spec/live/released_tails.lua %s/tidelock %s %d %s'):format(P.BIN, P.NODE_BUILD, p.dir, NEWEST, nodes)
  local status, said = P.sh(('%s %ssh -c "ip link set lo up && exec timeout 600 %s" 2>&1'):format(environment, P.APART, script))
  local _, logs = P.sh(('tail -n +1 %s/*.log 2>&1'):format(p.dir))
  assert.equal(0, status, said .. logs)
  -- A node whose state differs can repair itself from the leader, and then only the logs show it.
  assert.not_matches('differs from the majority', logs)
end

for _, recording in ipairs(releases.RECORDINGS) do
  describe('a cluster of ' .. recording.folder .. ' with unequal log tails', function()
    it('keeps every acknowledged write, and reaches the newest runtime', function() open(recording, '123') end)
    it('serves with only the lagging node and the old leader', function() open(recording, '13') end)
    it("serves with only the lagging node and the other follower, and then discards the old leader's last write", function()
      open(recording, '23 1')
    end)
  end)
end
