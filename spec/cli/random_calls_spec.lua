-- Calls that are made up get past the door: ids, names and amounts that a service answered come back, in the simulator and in the tester of
-- determinism alike. So each command that can succeed does.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

-- Prints a line for each file: how many commands and queries it has, and those that were called and never succeeded.
local SCRIPT = [[
  local determinism, random_calls = require 'tidelock.determinism', require 'tools.test.random_calls'
  local sim, test = require 'tidelock.sim', require 'tidelock.test'
  local where, files = arg[1], { unpack(arg, 2) }
  local function calls_of(file)
    if where == 'sim' then return assert(sim.run(file, { seeds = { 1, 2 } })).calls end
    local bundles, runs = test.bundles(file), {}
    for seed = 1, 8 do
      local steps = random_calls.steps(bundles, seed, 120)
      runs[seed] = { modules = bundles, seed = seed, now = steps[1].at, steps = steps }
    end
    return (determinism.told(runs))
  end
  for _, file in ipairs(files) do
    local calls, never = calls_of(file), {}
    for _, call in ipairs(calls) do if call.begun > 0 and call.ok == 0 then never[#never + 1] = call.name end end
    table.sort(never)
    print(file, #calls, table.concat(never, ' '))
  end]]

local services = { 'spec/sim/services/accounts.lua' }
for name in ('bank counter guests kv kv_v2 leaderboard lock meter orders queue rate_limiter session_store'):gmatch '%S+' do
  services[#services + 1] = ('examples/%s.lua'):format(name)
end

describe('a random call', function()
  local script = os.tmpname()
  setup(function()
    local file = assert(io.open(script, 'wb'))
    file:write(SCRIPT)
    file:close()
  end)
  teardown(function() os.remove(script) end)

  for where, name in pairs { sim = 'the simulator', tester = 'the tester of determinism' } do
    it('succeeds now and then for each command in ' .. name, function()
      local pipe, seen = io.popen(('%s run %s %s %s 2>&1'):format(BIN, script, where, table.concat(services, ' '))), 0
      for line in pipe:lines() do
        local file, count, never = line:match '^(%S+)\t(%d+)\t(.*)$'
        assert.truthy(file, line)
        assert.is_true(tonumber(count) >= 2, line)
        assert.equal('', never, line)
        seen = seen + 1
      end
      pipe:close()
      assert.equal(#services, seen)
    end)
  end
end)
