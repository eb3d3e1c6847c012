-- An operator holds the runtime during an upgrade, and then goes back to the released version or lifts the hold.
-- Needs: 0.11.0
local P = require 'spec.support.processes'

local RELEASE, HELD = '0.11.0', 9
local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

local BANK = [[
local bank = { name = 'bank', version = 1, state = { accounts = 'map' }, commands = {}, queries = {} }
function bank.queries.balance(ctx) return ctx.db.accounts:get 'ann' or 0 end
function bank.commands.deposit(ctx) return ctx.db.accounts:add('ann', 1) end
return bank]]

-- Uses the richer stored forms: objects, constants and a failed timer.
local ZOO = [[
local Cat, Size = {}, { small = {}, large = {} }
Cat.__index = Cat
function Cat:describe() return self.name .. (self.size == Size.large and ' is large' or ' is small') end
return { name = 'zoo', version = VERSION, edition = 2, state = { cats = 'map' }, constants = { Cat = Cat, Size = Size },
  timers = { feed = function(ctx) return ctx.fail 'NO_FOOD' end },
  commands = { add = { args = 'name', run = function(ctx, name)
    ctx.state.cats[name] = setmetatable({ name = name, size = Size.large }, Cat)
    ctx.after(1, 'feed')
  end } },
  queries = { describe = { args = 'name', run = function(ctx, name) return ctx.state.cats[name]:describe() end } } }]]

local p, balance

local function zoo(version) return p:write('zoo.lua', (ZOO:gsub('VERSION', version))) end
local function to(id) return ' --to 127.0.0.1:' .. p.ports[id] end
local function runtime() return tonumber(p:says('limits runtime', 0)) end

local function form(binary, nodes, words)
  p, balance = P.new(nodes), 0
  p.binary = binary
  local bank = p:write('bank.lua', BANK)
  for id = 1, nodes do p:start(id, 'n' .. id, ('--cluster %s --machine %s %s'):format(p.line, bank, words or '')) end
  p:ready()
end

local function deposit()
  balance = balance + 1
  assert.equal(balance .. '\n', p:says('call bank.deposit', 0))
end

-- The new command deploys nothing under a hold.
local function deploy_by_release(version)
  local binary = p.binary
  p.binary = P.released(RELEASE)
  p:says('deploy ' .. zoo(version), 0)
  p.binary = binary
end

local function restart_in_turn(binary, words, signal)
  p.binary = binary
  for id in ipairs(p.ports) do
    p:stop(id, signal)
    p:start(id, 'n' .. id, words)
    p:ready()
    deposit()
  end
end

local function kill_all_and_start(binary, words)
  p.binary = binary
  for id in ipairs(p.ports) do p:stop(id, 'KILL') end
  for id in ipairs(p.ports) do p:start(id, 'n' .. id, words) end
  p:ready()
end

local function snapshot_all()
  for id in ipairs(p.ports) do p:says('snapshot' .. to(id), 0) end
end

local function check_all_nodes()
  for id in ipairs(p.ports) do
    p:wait('the balance', function() return select(2, p:run('query bank.balance --read stale' .. to(id))) == balance .. '\n' end)
    assert.not_matches('parked', p:read(('n%d.log'):format(id)))
  end
end

describe('a hold of the runtime', function()
  after_each(function() p:close() end)

  local function holds_and_returns(go_back)
    local released = P.released(RELEASE)
    form(released, 3)
    deploy_by_release(1)
    p:says('call zoo.add tom', 0)
    restart_in_turn(P.BIN, '--runtime ' .. HELD)
    deploy_by_release(2)
    p:says('call zoo.add felix', 0)
    snapshot_all()
    kill_all_and_start(P.BIN, '--runtime ' .. HELD)
    deploy_by_release(3)
    p:says('call zoo.add kitty', 0)
    assert.equal(HELD, runtime())
    deposit()

    go_back(released)
    assert.equal(3, select(2, p:says('status --json', 0):gsub('"version":"' .. RELEASE, '')))
    for _, name in ipairs { 'tom', 'felix', 'kitty' } do p:says('query zoo.describe ' .. name, 0, name .. ' is large') end
    deposit()
    snapshot_all()
    check_all_nodes()
  end

  for how, go_back in pairs { ['node by node'] = restart_in_turn, ['after kill -9 of all'] = kill_all_and_start } do
    it('lets a cluster go back to #0.11.0 ' .. how, function() holds_and_returns(go_back) end)
  end

  it('of #0.11.0 at an old runtime ends when an upgraded node leads, and nothing is lost', function()
    form(P.released(RELEASE), 3, '--runtime 7')
    deposit()
    assert.equal(7, runtime())
    p:stop(1)
    p.binary = P.BIN
    p:start(1, 'n1')
    p:ready()
    p:wait('node 1 to lead', function() return p:run('transfer 1') == 0 end)
    deposit()
    assert.equal(HELD, runtime())
    check_all_nodes()
    restart_in_turn(P.BIN)
    p:wait('the newest runtime', function() return runtime() == NEWEST end)
  end)

  it('is named by doctor if the cluster has passed it', function()
    form(P.BIN, 1)
    restart_in_turn(P.BIN, '--runtime ' .. HELD)
    p:says('doctor', 1, ('held at runtime %d, but the cluster is already on runtime %d'):format(HELD, NEWEST))
  end)

  it('is refused below runtime 9, with the upgrade step', function()
    p = P.new(1)
    local start = ('start --id 1 --data %s --cluster %s'):format(p:path 'n1', p.line)
    for _, command in ipairs { ('%s %s --runtime 8'):format(P.BIN, start), ('env TIDELOCK_RUNTIME=4 %s %s'):format(P.BIN, start) } do
      local status, output = P.sh('timeout 60 ' .. command .. ' 2>&1')
      assert.equal(2, status, output)
      assert.matches('earlier runtimes only replay stored data, so raise or remove the hold', output)
    end
  end)
end)
