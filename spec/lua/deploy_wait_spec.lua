-- How a deploy waits for its migration (lua/internal/deploy.lua), with a client whose nodes give fixed answers.
package.loaded['tidelock.node'] = {} -- only the binary has it
package.loaded['tidelock.wire'] = package.loaded['tidelock.wire'] or dofile 'src/package/client/tidelock/wire.lua'
local deploy = require 'internal.deploy'

---@param steps integer
---@return table status of a node that has paused within the migration
local function paused_at(steps)
  return { parked_at = 0, applied = 10 + steps, memory_pauses = { present_ms = 500 }, service = { migration = { mount = 't', steps = steps } } }
end

-- Like a real client, this one stays with its node until the connection is closed.
---@param statuses table[]
local function wait(statuses)
  local now, connected = 0, nil
  local client = { list = statuses, at = 1, timeout = 1000, now = function() return now end, close = function() connected = nil end }
  function client.sleep(ms)
    now = now + ms
    assert(now < 10 * client.timeout, 'the deploy waits for ever')
  end
  function client:status()
    connected = connected or self.list[self.at]
    return connected
  end
  return deploy.wait(client, { mount = 't' }, {}, 10)
end

describe('a deploy through a node that pauses for memory', function()
  it('learns from another node that its migration has ended', function()
    assert.is_true((wait { paused_at(1), { parked_at = 0, applied = 20, service = { migrations = { { mount = 't', entry = 10 } } } } }))
  end)

  it('gives up if all nodes stay paused, even at different steps', function()
    assert.equal('LOST', select(2, wait { paused_at(1), paused_at(2) }).code)
  end)
end)
