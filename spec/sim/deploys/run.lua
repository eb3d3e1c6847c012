-- deploys/run.lua: tidelock sim spec/sim/deploys/run.lua --seeds 1..1000
--
-- A service is deployed, aborted, undeployed and restored over and over, in the company of everything else: clients with and without
-- sessions, rows with a ttl, timers, watches, another service that asks it, snapshots in formats good and bad, policies, nodes that
-- die, are cut off and join. model.lua judges the results. One seed is one such life.
local company, model = require 'company', require 'model'
local HERE = 'spec/sim/deploys/'
-- The seed chooses how few rows an entry sweeps, so that small maps take many entries.
local c = require 'tidelock.cluster'.open_prepared { world = { sweep_rows = false },
  nodes = 4, founders = 3, timeout = 4000,
  machines = { tenant = HERE .. 'first.lua', beside = HERE .. 'beside.lua' },
  snapshots = { entries = 20 + math.random(60), keep = math.random(60) } }

-- By version. Rows move back and forth between two maps, but a migration runs only if the version rises, so the same ways come three times.
local versions = { 'first', 'at_once', 'in_steps', 'back_at_once', 'back_in_steps', 'at_once_2', 'in_steps_2', 'back_at_once_2',
  'back_in_steps_2', 'at_once_3', 'in_steps_3', 'back_at_once_3', 'back_in_steps_3', 'fails', 'fails_late', 'back_fails_late' }

local serial, listening = 0, true
local anew = false -- a new cluster has begun, and nobody has heard of its events yet

local function pick(list) return list[math.random(#list)] end
local function next_key(name)
  serial = serial + 1
  return name .. serial
end

-- --- who uses the service ---

local function use_once(session, who)
  local what, node = math.random(10), c:node(math.random(3))
  local some = c:with { node = math.random(2) == 1 and node or nil, timeout = 200 + math.random(2000) }
  if what <= 2 then model.put(some:call('tenant.put', next_key 'p'))
  elseif what == 3 then
    local key, ttl = next_key 'l', math.random(3000)
    model.wait('gone', key, some:call('tenant.lease', key, ttl))
  elseif what == 4 then
    local key = next_key 'a'
    model.wait('rang', key, some:call('tenant.alarm', key, math.random(3000)))
  elseif what == 5 then some:call 'tenant.id'
  elseif what == 6 then model.paid(who, c:with { session = session }:call('tenant.pay_' .. pick { 'odd', 'even' }, who))
  elseif what == 7 and model.waits[1] then
    local wait = pick(model.waits)
    if wait.topic == 'gone' and wait.index then model.looked(wait, some:query('tenant.has', wait.key)) end
  else
    local name = pick { 'tenant.count', 'beside.count', 'beside.long' }
    local value, err, index = some:query(name)
    model.counted(value, err, index, name)
  end
end

local function use(who)
  local session
  return company.again(c, 60, function()
    session = session or c:session { ttl = 60000 }
    if session then use_once(session, who) end
  end)
end

-- --- who changes it ---

-- Returns the version in force; nil: there is none.
local function in_force()
  while true do
    local list, _, index = c:query 'tidelock.code'
    for _, one in ipairs(list or {}) do
      if one.mount == 'tenant' then return one.version, index end
    end
    if list then return nil, index end
  end
end

local function deploy(label)
  local answer, err = c:deploy('tenant=' .. HERE .. label .. '.lua')
  model.deployed(label, answer, err)
  return answer
end

local function choose_next()
  local now = in_force()
  if not now then return 'first' end
  local at_once = now + 2 - now % 2 -- the next version that has the other map; after the last round, only those that fail are left
  local failing = at_once % 4 == 0 and 'back_fails_late' or pick { 'fails', 'fails_late' }
  return pick { versions[at_once], versions[at_once + 1], versions[at_once + 1], failing }
end

local function deploy_next() deploy(choose_next()) end

local function is_migrating()
  for _, status in ipairs(c:status()) do
    local migration = status.service and status.service.migration
    if migration and migration.mount then return true end
  end
end

local function abort()
  local task, since = c:go(deploy_next), c:time()
  repeat c:sleep(1) until is_migrating() or c:time() > since + 300
  c:sleep(math.random(60))
  local done, _, index = c:undeploy('tenant', { abort = true })
  if done then
    model.saw 'aborted'
    model.aborted(index)
  end
  task:wait()
end

-- Until it is known.
local function undeploy()
  local _, from = in_force()
  local done, _, index = c:undeploy 'tenant'
  if done then model.reset(index - 1, index)
  else
    c:sleep(5000) -- what is on its way arrives, or never does
    local now, to = in_force()
    if not now then model.reset(from, to) end
  end
  c:sleep(math.random(300))
  repeat
    deploy 'first'
  until in_force()
end

local function two_at_once()
  local one, two = c:go(deploy_next), c:go(deploy_next)
  one:wait()
  two:wait()
end

-- A client that deploys the code to which a migration leads learns how that ends: not before, and not otherwise.
local function same_twice()
  local label, since = choose_next(), c:time()
  local task = c:go(function() deploy(label) end)
  repeat c:sleep(1) until is_migrating() or c:time() > since + 300
  if deploy(label) then
    local value, err
    repeat value, err = c:query 'tenant.count' until value or err.code == 'BUSY' and err.message:find('migrated', 1, true)
    local now = value and value[2] or err.message
    if now ~= label then error(('who deployed %s was told that it is in force, and then: %s'):format(label, now), 0) end
    model.saw 'joined'
  end
  task:wait()
end

local function change_format()
  local file = pick { 'format.lua', 'lossy.lua' }
  if c:deploy(HERE .. file, { kind = 'format', any_version = true }) then
    model.saw 'formats'
    if c:snapshot(math.random(3), 1000) then model.saw 'snapshots' end
  end
  if math.random(2) == 1 then
    repeat local done, err = c:undeploy(nil, { kind = 'format' }) until done or err.definite and err.code ~= 'BUSY'
  end
end

local function change_policy()
  if c:deploy(HERE .. 'policy.lua', { kind = 'policy' }) then model.saw 'policies' end
  c:sleep(math.random(500))
  c:undeploy(nil, { kind = 'policy' })
end

-- Every watch has told all events: it may have been at a node that was cut off, and events end with their cluster.
local function catch_up()
  c:heal()
  local id
  repeat
    id = c:call 'tenant.id'
    if not id then c:sleep(100) end
  until id
  c:wait('the watch', 20000, function() return model.has_id(id) end)
  model.check_deploys()
end

-- A new cluster begins with a snapshot of this one, perhaps of the midst of a migration.
local function restore()
  company.rest(c)
  catch_up()
  local task = math.random(2) == 1 and c:go(deploy_next)
  c:sleep(math.random(100))
  anew = true
  local snapshot = c:restore(math.random(3))
  anew = anew and snapshot ~= nil
  if snapshot then
    model.restored(snapshot.index)
    model.saw 'restored'
    c:leader()
  end
  if task then task:wait() end
  company.go_on()
end

local changes = { deploy_next, deploy_next, deploy_next, abort, abort, undeploy, two_at_once, same_twice, change_format, change_policy,
  restore }

-- --- who breaks it ---

local function strike()
  local joins = math.random(4) == 1 and not c:node(4):alive() and not c:node(4).joined
  if not joins then return company.strike(c, model.saw) end
  c:call('tidelock.members_change', { { op = 'add', id = 4, address = 'h:7303' } }, c.none)
  c:node(4):start()
end

-- All nodes are down for minutes: what was due meanwhile is made up for.
local function black_out()
  local down, fourth = {}, c:node(4)
  catch_up()
  -- A node that is on its way in is refused while others are down.
  c:wait('node 4 to join', 20000, function() return not fourth.joined or fourth:alive() or fourth.left end)
  for id = 1, 4 do
    local node = c:node(id)
    if node:alive() then
      node:kill()
      down[#down + 1] = node
    end
  end
  local minutes = math.random(5)
  c:sleep(60000 * minutes)
  model.dark = minutes
  for _, node in ipairs(down) do node:start() end
  c:leader()
end

-- --- one life ---

local function listen()
  local from
  while listening do
    local watch, err = c:watch('tenant', { from = from })
    while watch do
      local event
      event, err = watch:next(500)
      if event then
        model.event(event)
        from = event.id
      elseif err.code ~= 'TIMEOUT' or not listening then break end
    end
    if err and err.code == 'COMPACTED' then
      -- A new cluster has all events since its beginning; who is asked before it has begun names the beginning of all.
      if not anew and from:sub(1, 4) ~= '0.0-' then model.blind = true end
      anew, from = false, err.data.first
    end
    c:sleep(20)
  end
end

-- Follows the count over deploys, restores and dead nodes. Each answer is held against the model, and the last one against a query.
local followed
local function follow()
  while listening do
    local live = c:live 'tenant.count'
    while live do
      local answer, err = live:next(500)
      if answer then
        followed = answer
        model.counted(answer.value, answer.error, answer.index, 'a live query')
        model.saw 'followed'
      elseif err.code ~= 'TIMEOUT' or not listening then break end
    end
    c:sleep(20)
  end
end

model.deployed('first', nil, { code = 'FORMED', message = 'perhaps before anybody watched' })
c:leader()
local hears, follows = c:go(listen), c:go(follow)
c:sleep(50)
for _ = 1, 10 + math.random(30) do model.put(c:call('tenant.put', next_key 'p')) end
local tasks = {}
for i = 1, 3 do tasks[i] = use('user ' .. i) end
if math.random(3) > 1 then tasks[4] = company.again(c, 2000, strike) end
for _ = 1, 4 + math.random(4) do
  pick(changes)()
  c:sleep(math.random(500))
end
company.ending = true
for _, task in ipairs(tasks) do task:wait() end
c:heal()
c:wait('the end of all migrations', 20000, function()
  local migration = c:leader():status().service.migration
  return not migration or migration.failed
end)
if math.random(2) == 1 then black_out() end
c:sleep(4500)
local last = c:wait_equal()
local value, err, index = c:query 'tenant.count'
assert(value, err and err.message)
model.counted(value, err, index, 'the last look')
c:wait('the live query', 5000, function()
  return followed and followed.value and followed.value[1] == value[1] and followed.value[2] == value[2]
end)
listening = false
hears:wait()
follows:wait()
model.check(last)
print(model.said())
