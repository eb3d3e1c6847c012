-- An operator holds the runtime during an upgrade, and then goes back to the released version or lifts the hold.
-- Needs: 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 0.9.0 0.10.0 0.11.0
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local releases = require 'spec.support.releases'

local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

local BANK = [[
local bank = { name = 'bank', version = 1, state = { accounts = 'map' }, commands = {}, queries = {} }
function bank.queries.balance(ctx) return ctx.db.accounts:get 'ann' or 0 end
function bank.commands.deposit(ctx) return ctx.db.accounts:add('ann', 1) end
function bank.commands.checked_deposit(ctx)
  ctx.call 'bank.balance'
  return ctx.db.accounts:add('ann', 1)
end
return bank]]

-- Uses what runtime 5 added to the stored forms: objects, constants and a failed timer.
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

local function deposit(command)
  balance = balance + 1
  assert.equal(balance .. '\n', p:says('call bank.' .. (command or 'deposit'), 0))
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

  local function holds_and_returns(version, go_back)
    local held = releases.RUNTIMES[version]
    local released = P.released(version)
    form(released, 3)
    p:says('deploy ' .. zoo(1), 0)
    p:says('call zoo.add tom', 0)
    restart_in_turn(P.BIN, '--runtime ' .. held)
    p:says('deploy ' .. zoo(2), 0)
    p:says('call zoo.add felix', 0)
    snapshot_all()
    kill_all_and_start(P.BIN, '--runtime ' .. held)
    p:says('deploy ' .. zoo(3), 0)
    p:says('call zoo.add kitty', 0)
    assert.equal(held, runtime())
    deposit()

    go_back(released)
    assert.equal(3, select(2, p:says('status --json', 0):gsub('"version":"' .. version, '')))
    for _, name in ipairs { 'tom', 'felix', 'kitty' } do p:says('query zoo.describe ' .. name, 0, name .. ' is large') end
    deposit()
    snapshot_all()
    check_all_nodes()
  end

  for _, version in ipairs { unpack(needs.VERSIONS, 5) } do
    for how, go_back in pairs { ['node by node'] = restart_in_turn, ['after kill -9 of all'] = kill_all_and_start } do
      it(('at %d lets a cluster go back to #%s %s'):format(releases.RUNTIMES[version], version, how), function()
        holds_and_returns(version, go_back)
      end)
    end
  end

  it('at 4 parks no node for a call of a service\'s own query, and lets the cluster go back to 0.4.0 #0.4.0', function()
    local released = P.released '0.4.0'
    form(released, 3)
    restart_in_turn(P.BIN, '--runtime 4')
    deposit 'checked_deposit'
    kill_all_and_start(P.BIN, '--runtime 4')
    deposit 'checked_deposit'
    assert.equal(4, runtime())
    check_all_nodes()
    snapshot_all() -- 0.4.0 must not replay those calls
    deposit()
    restart_in_turn(released)
    check_all_nodes()
  end)

  it('at 8 changes no exit code of doctor or status, also not of those of #0.9.0', function()
    local released = P.released '0.9.0'
    local function exit_codes(binary)
      p.binary = binary
      return { doctor = p:run 'doctor', status = p:run 'status', wait = p:run 'status --wait' }
    end
    form(released, 1, '--runtime 8')
    local before = exit_codes(released)
    restart_in_turn(P.BIN, '--runtime 8')
    assert.same(before, exit_codes(released))
    assert.same(before, exit_codes(P.BIN))
  end)

  it('is named by doctor and by a refused deploy, until it is lifted', function()
    form('env TIDELOCK_RUNTIME=4 ' .. P.BIN, 1)
    p.binary = P.BIN
    local function doctor() return (select(2, p:run 'doctor')) end
    assert.matches('node 1 holds the cluster at runtime 4, which has known faults: a failed timer', doctor())
    p:says('deploy ' .. zoo(1), 1, 'needs runtime 5, and the cluster is on runtime 4; node 1 holds it there')

    restart_in_turn(P.BIN, '--runtime 5')
    p:wait('runtime 5', function() return runtime() == 5 end)
    assert.matches('at runtime 5, which has known faults: a deploy may change', doctor())
    p:says('deploy ' .. zoo(1), 0)

    for held = 6, 8 do
      restart_in_turn(P.BIN, '--runtime ' .. held)
      p:wait('runtime ' .. held, function() return runtime() == held end)
      assert.matches(('at runtime %d, which has known faults: `len` and `count` pay'):format(held), doctor())
      assert.equal(held == 8, doctor():find 'late result' ~= nil)
    end

    restart_in_turn(P.BIN)
    p:wait('the newest runtime', function() return runtime() == NEWEST end)
    assert.not_matches('runtime', doctor())

    restart_in_turn(P.BIN, '--runtime 4 --machine ' .. zoo(1))
    p:says('doctor', 1, ('held at runtime 4, but the cluster is already on runtime %d'):format(NEWEST))
    assert.equal(NEWEST, runtime())
  end)
end)
