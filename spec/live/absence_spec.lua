-- Each protocol at a node that is frozen, unplugged, cut off or restarted during a deploy. The cases are in spec/live/absence.py.
-- Needs: tools python
local P = require 'spec.support.processes'
local crashing = require 'spec.support.crashing'

describe('a node that returns', function()
  it('runs no abandoned request, arranges no arguments by old code, and serves all other clients', function()
    if P.sh(P.APART .. 'ip link add switch type bridge 2> /dev/null') ~= 0 then return pending 'no network namespace may be made here' end
    local p = P.new(0)
    finally(function() p:close() end)
    local command = '%stimeout 300 /usr/bin/python3 spec/live/absence.py %s %s "%s" 2>&1'
    local status, said = P.sh(command:format(P.APART, P.BIN, p.dir, crashing(p)))
    assert.equal(0, status, said .. select(2, P.sh(('tail %s/n?.log'):format(p.dir))))
  end)
end)
