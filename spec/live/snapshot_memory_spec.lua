-- A snapshot in a format whose reader holds much memory: nodes read it, or say how to go on.
local P = require 'spec.support.processes'

-- The reader holds as many MiB as the row `held` says, so the state itself stays small.
local FORMAT = [=[return { name = 'heavy', version = 1,
  write = function(out, view) for m, n, map in view:maps() do for k, v in map:pairs() do out:pack { m, n, k, v } end end end,
  read = function(inp, ctx)
    local held, piece = {}, ('x'):rep(2 ^ 18)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      for i = 1, row[3] == 'held' and row[4] * 4 or 0 do held[i] = i .. piece end
      ctx.db[row[1]][row[2]]:put(row[3], row[4])
    end
  end }]=]

local ADVICE = 'give the node more memory (--memory-bytes), or replace the snapshot with one in the default format'

local p

local function address(id) return '127.0.0.1:' .. p.ports[id] end

local function alone(words) return ('--cluster 1=%s %s'):format(address(1), words) end

local function with_format(words) return ('--machine examples/kv.lua --format %s %s'):format(p:write('heavy.lua', FORMAT), words) end

local function publish(mib)
  p:says('call kv.set held ' .. mib, 0)
  assert.not_matches('format_failed', (p:says('snapshot --to ' .. address(1), 0)))
end

local function serves(id, mib)
  p:wait('the node has the row', function()
    assert.is_nil(io.open(p:path 'small.ended'), p:read 'small.log')
    return select(2, p:run('query kv.get held --read stale --timeout 2s --to ' .. address(id))) == mib .. '\n'
  end)
end

local function restore_from_large_node(mib)
  p:start(1, 'large', alone(with_format '--memory-bytes 4GiB'))
  p:ready()
  publish(mib)
  p:says('backup ' .. p:path 'file', 0, '"format":"heavy"')
  p:stop(1)
  p:says(('restore %s --data %s'):format(p:path 'file', p:path 'small'), 0)
end

after_each(function() p:close() end)

describe('a published snapshot', function()
  it('is read by a smaller node, in three times the memory that verifying has there', function()
    p = P.new(1)
    restore_from_large_node(45)
    p:start(1, 'small', alone '--memory-bytes 256MiB')
    serves(1, 45)
  end)

  it('is read by the node that verified it, whatever --lua-bytes-max says', function()
    p = P.new(1)
    local words = alone(with_format '--memory-bytes 256MiB --lua-bytes-max 2MiB')
    p:start(1, 'small', words)
    p:ready()
    publish(10)
    p:stop(1)
    p:start(1, 'small', words)
    serves(1, 10)
  end)

  it('is read by a smaller node whose deployed format holds much once it is loaded', function()
    p = P.new(1)
    local tables = "local tables = {} for i = 1, 80 do tables[i] = i .. ('x'):rep(2 ^ 18) end "
    local format = p:write('heavy.lua', tables .. FORMAT:gsub('local held, piece = {},', 'local held, piece = { #tables },'))
    p:start(1, 'small', alone('--memory-bytes 8GiB --machine examples/kv.lua --format ' .. format))
    p:ready()
    publish(1)
    for _ = 1, 2 do -- The first start lowers call_bytes, which the second one finds in its snapshot.
      p:stop(1)
      p:start(1, 'small', alone '--memory-bytes 256MiB')
      serves(1, 1)
      p:wait('call_bytes is lowered', function() return tonumber(p:says('limits --json', 0):match '"call_bytes":(%d+)') < 2 ^ 26 end)
      p:says('snapshot', 0)
    end
    p:stop(1)
    p:says(('start --trust-local --id 1 --data %s --listen %s --memory-bytes 80MiB'):format(p:path 'small', address(1)), 78,
      'loading it', ADVICE)
  end)

  it('that is too much for a start names a way out', function()
    p = P.new(1)
    restore_from_large_node(80)
    p:says(('start --trust-local --id 1 --data %s --listen %s %s'):format(p:path 'small', address(1), alone '--memory-bytes 256MiB'), 78,
      'UNREADABLE, written by the format heavy 1: out of memory', ADVICE)
    p:start(1, 'small', alone '--memory-bytes 512MiB')
    serves(1, 80)
    p:says('deploy --format default --yes', 0)
    p:says('snapshot', 0)
    p:stop(1)
    p:start(1, 'small', alone '--memory-bytes 256MiB')
    serves(1, 80)
  end)

  for title, mib in pairs { ['is read by a smaller follower'] = 45, ['that is too much for a follower names a way out #long'] = 80 } do
    it(title, function()
      p = P.new(2)
      p.times = '--heartbeat 20 --election 200' -- the leader offers a newer snapshot after 20 election timeouts without progress
      p:start(1, 'large', alone(with_format '--memory-bytes 4GiB --snapshot-keep 0'))
      p:wait('the service is there', function() return p:run('call kv.set colour teal --to ' .. address(1)) == 0 end)
      publish(mib)
      p:says(('members add 2=%s --no-wait --to %s'):format(address(2), address(1)), 0)
      p:start(2, 'small', '--memory-bytes 256MiB --join ' .. address(1))
      if mib == 80 then
        p:wait('the follower says what to do', function() return p:read('small.log'):find(ADVICE, 1, true) end)
        p:says('deploy --format default --yes --to ' .. address(1), 0)
        p:says('snapshot --to ' .. address(1), 0)
      end
      serves(2, mib)
    end)
  end
end)
