local sh = require 'spec.support.sh'

describe('the shell of the specs', function()
  it('never returns the empty name of a failed mktemp', function()
    assert.error_matches(function() sh 'mktemp -d -p /dev/null 2> /dev/null' end, 'mktemp failed')
  end)
end)
