-- Follows lua/help/tutorial.md in an empty directory.
local P, follow_tutorial = require 'spec.support.processes', require 'spec.support.tutorial'

describe('the tutorial', function()
  it('works as printed', function()
    local p = P.new(3)
    finally(function() p:close() end)
    P.sh(('mkdir %s/bin && ln -s "$(realpath %s)" %s/bin/tidelock'):format(p.dir, P.BIN, p.dir))
    assert.equal('', follow_tutorial(p))
  end)
end)
