-- Runs the timer and the worker of "Keys after a restore" in lua/help/tasks.md, as the page has them.
local P = require 'spec.support.processes'

local file = assert(io.open 'lua/help/tasks.md')
local TIMER, WORKER = file:read '*a':match '\n## Keys after a restore\n.-```lua\n(.-)```.-```lua\n(.-)```'
file:close()

local SHOP = [[
local shop = { name = 'shop', version = 1, commands = {}, timers = {}, tasks = { charge = {} } }
function shop.commands.subscribe(ctx) ctx.after(86400000, 'renew', 'ann', 'may') end
]] .. TIMER .. 'return shop'

local MOCK_PROVIDER = [[
local client, provider = assert(require 'tidelock.client'.new()), {}
function provider.charge(_, options)
  print('charged ' .. options.idempotency_key)
  os.exit(0)
end
]]

it("the manual's renewal keeps the provider's key after a restore, although its task gets a new one", function()
  local p = P.new(1)
  finally(function() p:close() end)
  local flags = ('--machine %s --cluster %s'):format(p:write('shop.lua', SHOP), p.line)
  local worker = p:write('worker.lua', MOCK_PROVIDER .. WORKER)

  local function renew()
    local key
    p:says('tasks shop --pending --run all --yes', 0)
    p:wait('the task is ordered', function()
      key = p:says('tasks shop', 0):match 'key (%S+)'
      return key
    end)
    p:says('run ' .. worker, 0, 'charged ann/may\n')
    return key
  end

  p:start(1, 'old', flags)
  p:ready()
  p:says('call shop.subscribe', 0)
  p:says('backup ' .. p:path 'backup', 0)
  local old_key = renew()
  p:stop(1)
  p:says(('restore %s --data %s'):format(p:path 'backup', p:path 'new'), 0)
  p:start(1, 'new', flags)
  p:ready()
  p:says('tasks shop --release', 0)
  assert.not_equal(old_key, renew())
end)
