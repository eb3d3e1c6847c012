-- Real nodes refuse the replay of a build in which one price differs (replica/state/seals.c).
local P = require 'spec.support.processes'

local SERVICE = [[
return { name = 'n', version = 1, state = { n = 'map' }, flows = { f = function(flow) flow.wait 'go' end },
  commands = { start = function(ctx) for i = 1, 50 do ctx.start('f', 'f' .. i) end ctx.db.n:put('n', 50) end },
  queries = { n = function(ctx) return ctx.db.n:get 'n' or 0 end } }]]

local DIFFERS = 'differs from what the cluster acknowledged'

local p

-- The price of ctx.start is embedded as Lua source (script/work/common.lua), so a copy of the binary can have a higher one.
local function mutant()
  local line = 'order = 150,'
  local file = assert(io.open(P.BIN, 'rb'))
  local bytes = file:read '*a'
  file:close()
  local first, last = assert(bytes:find(line, 1, true))
  local path = p:write('mutant', bytes:sub(1, first - 1) .. 'order = 5e3,' .. bytes:sub(last + 1))
  P.sh('chmod +x ' .. path)
  return path
end

local function start_all(binary, words)
  p.binary = binary
  for id in ipairs(p.ports) do p:start(id, 'n' .. id, words) end
end

local function stop_all(signal)
  for id in ipairs(p.ports) do p:stop(id, signal) end
end

local function has_seal_of_command(id)
  local _, log = p:run('log cat ' .. p:path('n' .. id))
  return tonumber(log:match '.*seal of entry (%d+)' or 0) >= tonumber(log:match '(%d+) +term[^\n]*n%.start' or math.huge)
end

local function write_and_stop(nodes, signal)
  p = P.new(nodes)
  p.times = '--heartbeat 20 --election 1000' -- The election timeout bounds the wait of a stopping node.
  start_all(P.BIN, ('--cluster %s --machine %s'):format(p.line, p:write('n.lua', SERVICE)))
  p:ready()
  p:says('limits budget 100000', 0)
  p:says('call n.start', 0)
  for id = 1, signal == 'KILL' and nodes or 0 do p:wait('the seal', function() return has_seal_of_command(id) end) end
  stop_all(signal)
end

describe('a build with another price', function()
  after_each(function() p:close() end)

  for _, nodes in ipairs { 1, 3 } do
    for _, signal in ipairs { 'TERM', 'KILL' } do
      it(('parks %d of %d nodes after SIG%s, and the original build still has the write'):format(nodes, nodes, signal), function()
        write_and_stop(nodes, signal)
        start_all(mutant())
        for id = 1, nodes do
          p:wait('the node parks', function() return p:read(('n%d.log'):format(id)):find 'this node parked' end)
        end
        local status, said = p:run 'query n.n --read stale --timeout 300'
        assert.not_equal(0, status, said)
        assert.matches(DIFFERS, (select(2, p:run 'doctor')))
        stop_all()
        start_all(P.BIN)
        p:ready()
        assert.equal('50\n', p:says('query n.n', 0))
      end)
    end
  end

  it('recovers a directory only with --ignore-seals', function()
    write_and_stop(1, 'TERM')
    p.binary = mutant()
    local recover = 'recover --force-new-cluster --data ' .. p:path 'n1'
    local status, said = p:run(recover)
    assert.not_equal(0, status)
    assert.matches(DIFFERS, said)
    p:says(recover .. ' --ignore-seals', 0, 'NOT CHECKED')
    start_all(p.binary)
    p:ready()
    assert.equal('0\n', p:says('query n.n', 0))
  end)
end)
