-- How the Lua client tells an expired credential from a refused call, when the node does not say which it is (live/expired_login_spec.lua).
local login = require 'tidelock.login'

describe("the Lua client's login", function()
  local TOKEN = 'header.eyJleHAiOjEwMDB9.signature' -- {"exp":1000}
  local DENIED = { code = 'DENIED' }

  local function is_expired_at(now)
    local time = stub(os, 'time', 900)
    finally(function() time:revert() end)
    local one = login.new(function() return TOKEN end)
    assert.equal(TOKEN, one:current())
    time.returns(now)
    return one:has_expired(DENIED)
  end

  it('believes a refusal long before the expiry', function()
    assert.is_false(is_expired_at(998))
  end)

  it('renews after a refusal in the last second, when the node may already have seen the expiry', function()
    assert.is_true(is_expired_at(999))
  end)
end)
