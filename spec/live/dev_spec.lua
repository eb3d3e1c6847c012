-- `tidelock dev` and whoever looks for it: at the default ports, so in a network namespace that is made for it.
-- Needs: tools
local P = require 'spec.support.processes'

describe('the first commands of the README', function()
  it('work as pasted in a second terminal, a second dev leaves them alone, and dev deploys when a missing file appears', function()
    if P.sh('unshare -rn ip link set lo up 2> /dev/null') ~= 0 then return pending('no network namespace may be made here') end
    local p = P.new(0)
    local status, said = P.sh(('unshare -rn sh -c "ip link set lo up; exec timeout 600 sh spec/live/dev.sh %s %s" 2>&1'):format(P.BIN, p.dir))
    p:close()
    assert.equal(0, status, said)
  end)
end)
