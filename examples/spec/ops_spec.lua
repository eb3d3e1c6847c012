-- tidelock test examples/spec/ops_spec.lua
local test = require 'tidelock.test'

describe('ops', function()
  it('answers with the last wishes', function()
    local h = test.host 'ops.lua'
    h:call('resize', 5)
    h:call('lead', 2)
    assert.same({ size = 5, leader = 2 }, h:query 'wishes')
  end)

  it('refuses a size that the policy cannot use', function()
    local h = test.host 'ops.lua'
    for size, code in pairs { [0] = 'BAD_ARGS', [4] = 'EVEN_SIZE' } do
      local _, err = h:call('resize', size)
      assert.equal(code, err.code)
    end
  end)
end)
