-- One collection of awkward values, and a service that puts each into every place that can hold it.
local Vec = {}
Vec.__index = Vec
local KINDS = { sword = { weight = 6 } }
local function red() return 'red' end

local function nested(levels) return levels == 0 and 'end' or { nested(levels - 1) } end

-- These can also be arguments, inputs, results and events.
local function sendable()
  return {
    binary = 'a\0\255\27[2J\n',
    binary_field = { ['\255\0'] = '\254' },
    constant = KINDS.sword,
    deep = nested(24),
    empty = {},
    ['false'] = false,
    large = { text = ('large '):rep(5000) },
    long_ids = { 2 ^ 53 - 1, -2 ^ 53, 2 ^ 63, 1e300, '18446744073709551615' },
    object = setmetatable({ x = 1 }, Vec),
    tags = { ['%ref'] = 1, ['$bytes'] = 'AA==' },
  }
end

local function storable()
  local values, cycle = sendable(), {}
  cycle.next = cycle
  values.cycle = cycle
  values.deeper = nested(100)
  values.deepest_imported = nested(29)
  values.func = red
  values.holes = { 1, nil, 3, [2 ^ 53 - 1] = 4 }
  values.infinity = 1 / 0
  values.mark = { '\1v', {}, 1 }
  values.not_finite = { best = -1 / 0, mean = 0 / 0 }
  values.table_keys = { [{}] = true, [KINDS.sword] = 1 }
  return values
end

local odd = { name = 'odd', version = 1, constants = { Vec = Vec, KINDS = KINDS, red = red }, commands = {}, queries = {},
  state = { rows = 'map', keys = 'map', expiring = 'map' }, vars = { 'all', 'deepest', 'unset', broken = false }, timers = {}, flows = {} }

local function may_fail(ctx, data)
  if ctx.state.broken then ctx.fail('BROKEN', 'on purpose \255\27', data) end
end

function odd.timers.ring(ctx, value) may_fail(ctx, value) end
function odd.on_expire(ctx) may_fail(ctx) end

odd.tasks = { idle = {}, echo = { done = function(ctx, input) may_fail(ctx, input) end } }

function odd.flows.waits(flow, input)
  flow.step('first', function() return input end)
  flow.step('nothing', function() end)
  flow.wait 'never'
end
function odd.flows.ends(_, input) return input end
function odd.flows.fails(flow, input)
  flow.step('fail', function(ctx) assert(not ctx.state.broken, 'on purpose \255\27') return input end)
end

local function send(ctx, name, value)
  ctx.emit('sent', name, value)
  ctx.after(1, 'ring', value)
  ctx.after(1, 'ring', nil, value, nil)
  ctx.after(86400000, 'ring', nil, value)
  ctx.task('idle', value)
  ctx.task('echo', value)
  for _, flow in ipairs { 'waits', 'ends', 'fails' } do
    ctx.start(flow, flow .. '-' .. name, value, { replace = true })
    ctx.signal(flow .. '-' .. name, 'unread', value, { buffer = true })
  end
end

function odd.commands.fill(ctx)
  if ctx.state.all then return end
  ctx.state.all = storable()
  ctx.state.deepest = nested(31)
  for name, value in pairs(storable()) do ctx.state.rows[name] = value end
  for name, value in pairs(storable()) do ctx.db.expiring:put(name, value, { ttl = 1 }) end
  for _, key in ipairs { '\255\0', '', 2 ^ 53 - 1, 0.1, false, { '\255', 2 ^ 53 - 1, true } } do ctx.db.keys:put(key, key) end
  for name, value in pairs(sendable()) do send(ctx, name, value) end
  send(ctx, 'nil', nil)
end

-- The password keeps generated calls from causing failures.
odd.commands.sabotage = { args = 'password', run = function(ctx, password) ctx.state.broken = password == 'sesame' end }
function odd.commands.announce(ctx)
  for name, value in pairs(sendable()) do ctx.emit('sent', name, value) end
end
odd.commands.clear = { args = 'map', run = function(ctx, map)
  if map == 'rows' or map == 'keys' then ctx.db[map]:clear(ctx.all) end
end }
odd.commands.touch = { args = '[note] [value:any]', run = function(ctx, _, value)
  if ctx.state.rows.cycle then ctx.state.rows.cycle.note = value end
  return sendable()
end }

function odd.queries.sendable() return sendable() end
odd.queries.not_finite = { args = 'password', run = function(ctx, password) return password == 'sesame' and ctx.state.rows.not_finite end }

return odd
