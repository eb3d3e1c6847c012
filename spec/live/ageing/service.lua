-- The service of spec/live/ageing_spec.lua, which deploys it again in each round, with that round's number in the next line.
local ROUND = 1

local READINGS, CYCLE, HOUR = 10000, 30, 3600000
local AGE = (ROUND - 1) % CYCLE

-- Rows grow through the sizes of small blocks, and then start over. A few are larger than any block of the pool.
local SMALL_BYTES, LARGE_BYTES = 8 + 15 * AGE, 600 + 250 * AGE

local aged = { name = 'aged', version = ROUND, commands = {}, queries = {}, timers = {}, flows = {} }

-- Each version adds a field with a default, so its deploy rewrites all profiles.
local PROFILE = ('text [field%d:int] field%d:int=%d'):format(ROUND - 1, ROUND, ROUND)
aged.state = { counts = 'map', readings = 'map', documents = 'map', leases = 'map', visitors = 'map', passes = 'map',
  profiles = { row = PROFILE, index = { text = 'text' } } }

local function text(id, bytes) return ('%06d'):format(id) .. ('x'):rep(bytes) end

local function count(ctx, what) ctx.db.counts:add(what, 1) end

-- Holds 2 MiB of strings in the Lua heap of the thread that runs it.
local function fill_heap()
  local strings = {}
  for id = 1, 2 * 2 ^ 20 / (SMALL_BYTES + 32) do strings[id] = text(id, SMALL_BYTES) end
  return #strings
end

-- Each round of a cycle leaves another hundredth of the readings as they are, so a few rows of each earlier size stay between the new ones.
function aged.commands.rewrite(ctx)
  for id = 1, READINGS do
    if id % 100 >= AGE then ctx.db.readings:put(id, text(id, SMALL_BYTES)) end
  end
  for id = 1, 100 do ctx.db.documents:put(id, text(id, LARGE_BYTES)) end
  count(ctx, 'rewrites')
end

-- Returns how many of the old profiles had this version's default.
function aged.commands.replace_profiles(ctx, amount)
  local defaults = 0
  for id = 1, amount do
    local old = ctx.db.profiles:get(id)
    if old and old['field' .. ROUND] == ROUND then defaults = defaults + 1 end
    ctx.db.profiles:put(id, { text = text(id, SMALL_BYTES) })
  end
  return defaults
end

-- A node keeps metrics for each name of a command.
aged.commands['compute' .. ROUND] = function(ctx)
  fill_heap()
  count(ctx, 'computations')
end

function aged.queries.compute() return fill_heap() end

function aged.commands.set_timers(ctx, amount)
  for id = 1, amount do
    ctx.after(id % 20, 'ring', text(id, SMALL_BYTES))
    ctx.db.leases:put({ ROUND, id }, text(id, SMALL_BYTES), { ttl = 1 + id % 20 })
    if ctx.cancel(ctx.after(HOUR, 'ring', text(id, SMALL_BYTES))) then count(ctx, 'cancelled_timers') end
  end
  ctx.emit('timers_set', 'all', text(0, LARGE_BYTES)) -- only one event, because a node keeps up to 16 MiB of them
end

function aged.timers.ring(ctx) count(ctx, 'timers') end

function aged.on_expire(ctx) count(ctx, 'expired_rows') end

function aged.commands.visit(ctx, kind)
  ctx.db.visitors:put(ctx.session, kind)
  return text(0, LARGE_BYTES) -- the session keeps the answer
end

function aged.on_session_end(ctx, session)
  local kind = ctx.db.visitors:get(session)
  if not kind then return end
  ctx.db.visitors:del(session)
  count(ctx, kind)
end

-- A worker's lease is a row until it expires. On a busy machine, an attempt can outlast it.
aged.tasks = { echo = { lease = '3s', tries = 20, backoff = '10ms' } }

-- Every second flow ends with an error, because such a flow keeps its history.
aged.flows.order = { keep = '50ms', run = function(flow, order)
  local echoed = flow.task('echo', order.text)
  flow.sleep('5ms')
  local signal = flow.wait('finish', '1h')
  flow.step('count', function(ctx)
    if echoed == signal then count(ctx, 'flows') end
  end)
  if order.is_refused then flow.step('refuse', function(ctx) ctx.fail('REFUSED') end) end
  return echoed
end }

local function flow_id(id) return ('%d-%d'):format(ROUND, id) end

function aged.commands.start_flows(ctx, amount)
  for id = 1, amount do
    ctx.start('order', flow_id(id), { text = text(id, SMALL_BYTES), is_refused = id % 2 == 0 })
    ctx.signal(flow_id(id), 'finish', text(id, SMALL_BYTES))
  end
end

function aged.queries.has_flows(ctx, amount)
  for id = 1, amount do
    if ctx.flow(flow_id(id)) then return true end
  end
  return false
end

aged.flows.receipt = { keep = '1h', run = function() end }
aged.flows.reminder = { keep = '50ms', run = function(flow)
  flow.step('count', function(ctx) count(ctx, 'reminders') end)
end }

-- Leaves rows and ended flows that expire in an hour.
function aged.commands.issue_passes(ctx, batch, passes, receipts)
  for id = 1, passes do ctx.db.passes:put({ batch, id }, true, { ttl = HOUR }) end
  for id = 1, receipts do ctx.start('receipt', ('receipt-%d-%d'):format(batch, id)) end
end

-- The timer is due before the passes, so after a long stop it runs while the expired rows still await their removal.
function aged.commands.plan_reports(ctx, amount) ctx.after(HOUR / 2, 'report', amount) end

function aged.timers.report(ctx, amount)
  for id = 1, amount do
    ctx.db.counts:add('reported_documents', ctx.db.documents:len())
    ctx.start('reminder', 'reminder-' .. id)
  end
end

function aged.queries.document(ctx, id) return ctx.db.documents:get(id) or '' end

function aged.queries.counts(ctx)
  local counts = {}
  for what, amount in ctx.db.counts:pairs() do counts[what] = amount end
  return counts
end

return aged
