-- tidelock run spec/platform/workloads.lua WHAT: the calls that spec/platform/arm64.lua compares between processors.
--   machines            prints the options of `tidelock start` for the services
--   numbers, examples   runs the calls in this process, and prints each answer, cost and digest
--   send SEED           sends both kinds of calls to the cluster at TIDELOCK_TO
local random_calls, test, wire = require 'tools.test.random_calls', require 'tidelock.test', require 'tidelock.wire'

local NUMBERS = 'spec/platform/numbers.lua'
local examples = {}
for name in ('bank checkout counter guests kv kv_v2 leaderboard lock meter mock_bank orders queue rate_limiter session_store'):gmatch '%S+' do
  examples[name] = 'examples/' .. name .. '.lua'
end

local actions = {}

function actions.machines()
  io.write('--machine ', NUMBERS)
  for mount, path in pairs(examples) do io.write(' --machine ', mount, '=', path) end
end

function actions.numbers()
  local h = test.host_of(test.bundles(NUMBERS), { seed = 1 })
  for _, case in ipairs(h:query 'numbers.cases') do
    for _, line in ipairs(assert(h:call('numbers.compute', unpack(case)))) do print(('%q'):format(line)) end
    print(case[1], case[2], h.machine:spent(), h:digest())
  end
end

-- The steps include timers, sessions, and the workers of tasks and flows.
function actions.examples()
  local bundles = test.bundles(examples)
  local h = test.host_of(bundles, { seed = 1 })
  for _, step in ipairs(random_calls.steps(bundles, 1, 5000)) do
    h.clock = step.at
    local ok, answer = h:step(step)
    print(step.op, step.name, ok, ('%q'):format(answer or ''), h.machine:spent(), h:digest())
  end
end

function actions.send(seed)
  local client = assert(require 'tidelock.client'.new(os.getenv 'TIDELOCK_TO', { timeout = 60000 }))
  local session, succeeded = assert(client:session { ttl = 600000 }), {}
  for _, case in ipairs(assert(client:query 'numbers.cases')) do assert(session:call('numbers.compute', unpack(case))) end
  for _, step in ipairs(random_calls.steps(test.bundles(examples), tonumber(seed), 1000)) do
    -- Tasks are left to real workers, and a client cannot send NaN.
    if step.op == 'call' and not step.name:find '%..*%.' and wire.pack { unpack(step.list, 1, step.list.n) } then
      local _, err = session:call(step.name, unpack(step.list, 1, step.list.n))
      assert(not err or err.definite, err)
      if not err then succeeded[step.name:match '^[^.]+'] = true end
    end
  end
  succeeded.guests = true -- its commands need a user, which this client is not
  for mount in pairs(examples) do assert(succeeded[mount], 'no command succeeded in ' .. mount) end
end

actions[arg[1]](arg[2])
