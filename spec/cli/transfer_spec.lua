-- `tidelock transfer` to a node that has yet to answer the leader, over a made-up cluster whose time passes at once.
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

-- Runs `transfer 3` with these options, if node 3 answers after so many ms. needs: the least time-out that the leader meets
-- -> what it said, its exit code, the ms that it took
local function transfer(options, answers_at, needs)
  p = P.new(1)
  p:write('transfer.lua', ([[
local now, call, wire = 0, require 'cli.call', require 'tidelock.wire'
function call.client()
  return { clock = function() return now end, sleep = function(ms) now = now + ms end, close = function() end, raw = function(self)
    if (self.timeout or math.huge) < %d then return nil, wire.error { code = 'TIMEOUT', message = 'no answer in time', definite = false } end
    if now >= %d then return wire.pack(true), nil, 1 end
    return nil, wire.error { code = 'CONFLICT', message = 'node 3 does not answer: this node leads on', definite = true }
  end }
end
print(require 'cli.transfer'.run(%s, { '3' }, require 'cli.cli'), now)]]):format(needs or 0, answers_at, options))
  return select(2, p:run('run ' .. p:path 'transfer.lua'))
end

describe('transfer', function()
  it('waits for a node that does not answer, for as long as --timeout says', function()
    local waits, refusal = 'tidelock: node 3 has yet to answer; waiting for it\n', 'CONFLICT: node 3 does not answer: this node leads on\n'
    assert.equal(waits .. 'true\n0\t20000\n', transfer("{ timeout = '60000' }", 20000))
    assert.equal(waits .. refusal .. '6\t59900\n', transfer("{ timeout = '60000' }", 70000))
    assert.equal(waits .. refusal .. '6\t4900\n', transfer('{}', 20000))
  end)

  it('leaves the leader time to refuse the last attempt, too', function()
    assert.matches('\nCONFLICT: node 3 does not answer[^\n]*\n6\t', transfer('{}', 20000, 500))
  end)
end)
