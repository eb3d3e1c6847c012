-- Makes each slip with each option of the Lua client and the test host, for option_slips_spec.lua.
local known, clients, test = require 'tidelock.options', require 'tidelock.client', require 'tidelock.test'
local BOX = 'spec/live/python/box.lua'

local function succeeds(_, err) assert(not err, err) end
local function ordered()
  local h = test.host(BOX)
  return h, assert(h:call('order', 'job', 'a'))
end
local function on_task(method)
  return function(o)
    local h, id = ordered()
    h[method](h, id, o)
  end
end

io.stdout:setvbuf 'line' -- the log goes to the same pipe

local function try_all(_, task)
  local client = assert(clients.new(nil, { timeout = 60000 }))
  local calls = {
    ['client.new'] = function(o) assert(clients.new(nil, o)) end,
    ['client.connect_visitor'] = function(o) assert(clients.connect_visitor(nil, 'token', o)) end,
    ['client:session'] = function(o) assert(client:session(o)):close() end,
    ['client:watch'] = function(o) assert(client:watch('box', o)):close() end,
    ['client:work'] = function(o) require 'tidelock.worker'.new(client, 'box.job', print, o) end,
    ['task.fail'] = function(o) assert(type(select(2, pcall(task.fail, 'NO', 'no', o))) == 'table') end,
    ['test.host'] = function(o) test.host(BOX, o) end,
    ['test.policy'] = function(o) test.policy('examples/policy_autopilot.lua', o) end,
    ['h:advance'] = function(o) test.host(BOX):advance(1, o) end,
    ['h:deploy'] = function(o) succeeds(test.host(BOX):deploy('examples/counter.lua', o)) end,
    ['h:session'] = function(o) test.host(BOX):session(o) end,
    ['h:cancel'] = on_task 'cancel', ['h:retry'] = on_task 'retry', ['h:show'] = on_task 'show',
    ['h:reopen'] = function(o)
      local h = test.host 'spec/cli/tester/mailer.lua'
      h:call 'greet'
      h:take 'mail':refuse 'CLOSED'
      h:reopen('ann', o)
    end,
    ['h:with'] = function(o)
      if o.session == nil then o.session = 'any' end
      test.host(BOX):with(o)
    end,
    ['attempt:fail'] = function(o) ordered():take 'job':fail(o) end,
  }
  for name, list in pairs(known.OF) do
    for option, kind in list:gmatch '(%S+):(%S+)' do
      for slip, given in pairs { absent = {}, ['false'] = { [option] = false }, empty = { [option] = '' }, name = { [option .. 'x'] = true },
        type = { [option] = (kind:find 'text' or kind:find 'string') and 5 or '5000' }, unit = kind == 'ms' and { [option] = 5 } or nil } do
        print(name, option, kind, slip, pcall(calls[name], given) and 'silent' or 'told')
      end
    end
  end
end

local client, done = assert(clients.new(nil, { timeout = 60000 })), false
assert(client:call('box.order', 'job', 'slips'))
client:work('box.job', function(...)
  done = true
  try_all(...)
end, { stop = function() return done end })
