-- Three nodes with 256 MiB of address space each: no command ends them, and they keep serving without an operator.
local P = require 'spec.support.processes'

local GREEDY = [[
local function strings(count, size) local list, text = {}, ('x'):rep(size) for i = 1, count do list[i] = text .. i end return list end
return { name = 'm', version = 1, state = { rows = 'map' },
  commands = {
    heap = function(ctx) ctx.db.rows:put('heap', #strings(100000, 1000000)) end,
    rewrite = function(ctx) local text = ('x'):rep(1000000) for _ = 1, 150 do ctx.db.rows:put('one', text) end end,
    fill = function(ctx, from) local text = ('x'):rep(1000) for i = from, from + 7999 do ctx.db.rows:put(i, text) end end,
    clear = function(ctx) return ctx.db.rows:clear(ctx.all, { limit = 9000 }) end,
  },
  queries = {
    heap_query = function() return #strings(100000, 1000000) end,
    loops = function(ctx) local open, key = {}, ('k'):rep(1000) for i = 1, 1e6 do open[i] = ctx.db.rows:range(key, key .. 'z') end end,
    has = function(ctx, key) return ctx.db.rows:has(key) end,
  } }
]]

describe('a cluster of small nodes', function()
  local p

  local function start(id, limit)
    p.binary = ('prlimit --core=0 --as=%d %s'):format(limit or 256 * 2^20, P.BIN)
    p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(p:path 'm.lua', p.line))
    p.binary = P.BIN
  end

  local function state_bytes() return tonumber(p:says('limits state_bytes --timeout 60000', 0)) end

  before_each(function()
    p = P.new(3)
    p:write('m.lua', GREEDY)
    for id = 1, 3 do start(id) end
    p:ready()
  end)
  after_each(function() p:close() end)

  it('refuses what does not fit, and starts again afterwards', function()
    p:says('query --timeout 60000 m.heap_query', 1, 'more memory')
    p:says('query --timeout 60000 m.loops', 1, 'more memory')
    p:says('call --timeout 60000 m.rewrite', 2, 'TOO_LARGE', 'state_bytes')
    p:says('call --timeout 60000 m.heap', 1, 'BUDGET')
    p:says('query --timeout 60000 m.has heap', 0, 'false')
    local from = 0
    repeat
      local status, said = p:run('call --timeout 60000 m.fill ' .. from)
      assert.is_true(status == 0 or said:find('QUOTA', 1, true) ~= nil, said)
      from = from + 8000
      assert.is_true(from < 256000, 'the state has no bound')
    until status ~= 0
    p:says('status', 0, '% of the limit state_bytes')
    p:says('call tidelock.status --json', 0, '"limit":268435456,"source":"ulimit -v"')
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do start(id) end
    p:ready()
    p:says('query --timeout 60000 m.has 1', 0, 'true')
    p:says('call --timeout 60000 m.clear', 0, '9000')
    p:says('call --timeout 60000 m.fill 0', 0)
  end)

  it('raises the limit of the state once every voter has more memory', function()
    local small = state_bytes()
    for _, ids in ipairs { { 1, 2 }, { 3 } } do
      assert.equal(small, state_bytes())
      for _, id in ipairs(ids) do p:stop(id, 'KILL') end
      for _, id in ipairs(ids) do start(id, 2^30) end
      p:ready()
    end
    p:wait('the limit has grown', function() return state_bytes() > 3 * small end)
  end)
end)

describe('a node with less than the least memory', function()
  it('is refused at its first start, and only warns once it has data', function()
    local p = P.new(2)
    finally(function() p:close() end)
    local own, remedy = '127.0.0.1:' .. p.ports[1], 'has 100 MiB of memory, and under load it can take 128 MiB: give it'
    local founding = '--machine examples/kv.lua --cluster 1=' .. own
    for _, words in ipairs { founding, '--join 127.0.0.1:' .. p.ports[2] } do
      p:says(('start --trust-local --id 1 --data %s --listen %s --memory-bytes 100MiB %s'):format(p:path 'n1', own, words), 78, remedy)
    end
    for _, mib in ipairs { 128, 100 } do
      p:start(1, 'n1', ('--memory-bytes %dMiB %s'):format(mib, founding))
      p:says('status --wait --timeout 60s --to ' .. own, 0)
      assert.equal(mib == 100, p:read('n1.log'):find(remedy, 1, true) ~= nil)
      p:stop(1)
    end
  end)
end)

describe('a snapshot that is larger than the memory of a node', function()
  it('is refused at the start and when the leader sends it, and loads once the node has more', function()
    local p = P.new(3)
    finally(function() p:close() end)
    local service = p:write('m.lua', GREEDY)
    local function start(id, limit)
      p.binary = limit and ('prlimit --core=0 --as=%d %s'):format(limit, P.BIN) or P.BIN
      p:start(id, 'n' .. id, ('--machine %s --cluster %s --snapshot-keep 0'):format(service, p.line))
      p.binary = P.BIN
    end
    local function refuses(id)
      p:wait('the refusal', function() return p:read(('n%d.log'):format(id)):find('give the node more memory', 1, true) end)
    end
    for id = 1, 3 do start(id) end
    p:ready()
    p:stop(3)
    for i = 0, 14 do p:says('call --timeout 60000 m.fill ' .. i * 8000, 0) end
    p:background('snapshot --timeout 60000 --to 127.0.0.1:' .. p.ports[1], 'snapshot')
    p:says('snapshot --timeout 60000 --to 127.0.0.1:' .. p.ports[2], 0)
    p:wait('the snapshot of node 1', function() return P.sh('test -s ' .. p:path 'snapshot.status') == 0 end)
    assert.equal('0\n', p:read 'snapshot.status', p:read 'snapshot.said')
    p:stop(2)
    for id = 2, 3 do
      start(id, 128 * 2^20)
      refuses(id)
      p:stop(id)
      start(id)
    end
    p:ready()
    p:says('query --timeout 60000 m.has 1', 0, 'true')
  end)
end)
