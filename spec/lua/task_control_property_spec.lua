-- Random orders, limits, pauses, cancellations and lost leases give the takes and outcomes of a small model.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local LEASE_MS, MINUTE, TRIES, WHOLE = 100000, 60000, 4, '*'
local DECLARED = { running = 3 }

local SERVICE = [[
local m = { name = 'm', version = 1, state = { ended = 'map' }, commands = {}, queries = {} }
m.tasks = { job = { tries = 4, backoff = 0, lease = '100s', timeout = '30d', per_group = { running = 3 },
  done = function(ctx, input, result, err) ctx.db.ended:insert(input, result or err.code) end } }
function m.commands.order(ctx, input, options) return ctx.task('job', input, options) end
function m.commands.limit(ctx, group, limits) ctx.task_limit('job', group or ctx.all, limits) end
function m.commands.cancel(ctx, id) return ctx.cancel_task(id) end
function m.queries.ended(ctx, input) return ctx.db.ended:get(input) end
return m]]

local Model = {}
Model.__index = Model

local function new_model() return setmetatable({ tasks = {}, groups = {}, turns = { ['5 '] = 0 }, clock = 0, now = 0 }, Model) end

function Model:group(name)
  self.groups[name] = self.groups[name] or { limits = {}, starts = {} }
  return self.groups[name]
end

function Model:limit(name, field) return self:group(name).limits[field] or name ~= WHOLE and DECLARED[field] end

function Model:count(test)
  local count = 0
  for _, task in ipairs(self.tasks) do count = count + (test(task) and 1 or 0) end
  return count
end

function Model:may_run(name)
  local running = self:count(function(task) return task.state == 'running' and (name == WHOLE or task.group == name) end)
  local started = 0
  for _, start in ipairs(self:group(name).starts) do started = started + (start + MINUTE > self.now and 1 or 0) end
  return not self:group(name).paused and running < (self:limit(name, 'running') or math.huge)
    and started < (self:limit(name, 'per_minute') or math.huge)
end

function Model:to_end_of_round(queue)
  self.clock = self.clock + 1
  self.turns[queue] = self.clock
end

-- Plain tasks keep their turn while there are none.
function Model:make_ready(task)
  local is_first = self:count(function(other) return other.state == 'ready' and other.queue == task.queue end) == 0
  if is_first and task.queue ~= '5 ' then self:to_end_of_round(task.queue) end
  task.state = 'ready'
end

function Model:next_task()
  local best
  for _, task in ipairs(self:may_run(WHOLE) and self.tasks or {}) do
    local is_better = not best or task.priority > best.priority
      or task.priority == best.priority and (self.turns[task.queue] or 0) < self.turns[best.queue]
    if task.state == 'ready' and is_better and (not task.group or self:may_run(task.group)) then best = task end
  end
  return best
end

function Model:begin(task, lease)
  task.state, task.attempt, task.lease = 'running', task.attempt + 1, lease
  self:to_end_of_round(task.queue)
  for _, name in ipairs { WHOLE, task.group } do
    if self:limit(name, 'per_minute') then table.insert(self:group(name).starts, self.now) end
  end
end

function Model:fail(task, code)
  if not task.stopped and task.attempt < TRIES then return self:make_ready(task) end
  task.state, task.outcome = 'ended', task.stopped and 'CANCELLED' or code
end

local function run(seed, reached)
  local random, m, model, leases = core.random(seed), machine.new { m = SERVICE }, new_model(), {}
  local function pick(list) return list[random(#list)] end
  local function any_group() return ({ 'a', 'b', 'c', 'd' })[random(5)] end
  local function in_state(state)
    local list = {}
    for _, task in ipairs(model.tasks) do list[#list + 1] = task.state == state and task or nil end
    return list[1] and pick(list)
  end
  local function outcome_of(task)
    local item = { id = task.id, key = task.key, attempt = task.attempt }
    task.lost = nil
    if random(3) == 1 then
      item.error = { code = 'BROKEN' }
      model:fail(task, 'BROKEN')
    else
      item.result, task.state, task.outcome = 'fine', 'ended', 'fine'
    end
    return { item }
  end
  local steps = {}

  function steps.order()
    local task = { input = #model.tasks + 1, group = any_group(), priority = pick { 5, 5, 5, 0, 7, 9 }, attempt = 0 }
    task.queue = task.priority .. ' ' .. (task.group or '')
    task.id = flows.call(m, 'order', task.input, { group = task.group, priority = task.priority })
    model:make_ready(task)
    table.insert(model.tasks, task)
  end

  function steps.take()
    local lease, max, ended = { name = 'lease' .. #leases, expires = model.now + LEASE_MS }, random(4), random(2) == 1 and in_state 'running'
    lease.step = ended and LEASE_MS / 10 or 1
    local taken = ended and flows.call(m, 'job.exchange', outcome_of(ended), lease.name, max)[2] or flows.call(m, 'job.take', lease.name, max)
    for i = 1, max do
      local task, got = model:next_task(), taken.tasks[i]
      assert.equal(task and task.id, got and got.id)
      if not task then break end
      task.key, lease[i] = got.key, task
      model:begin(task, lease)
    end
    lease.due = lease.expires + -lease.expires % lease.step
    table.insert(leases, lease)
  end

  function steps.report()
    local task = in_state 'running'
    if task then assert.same({ true }, flows.call(m, 'job.report', outcome_of(task))) end
  end

  function steps.limit()
    local group, limits = any_group(), { running = ({ 0, 1, 2, 6 })[random(7)], per_minute = ({ 1, 3, 8 })[random(6)] }
    flows.call(m, 'limit', group, limits)
    model:group(group or WHOLE).limits = limits
  end

  function steps.pause()
    local group, pauses = any_group(), random(3) == 1
    local has_changed = flows.call(m, pauses and 'tasks.pause' or 'tasks.resume', 'job', group)
    assert.equal(pauses ~= (model:group(group or WHOLE).paused or false), has_changed)
    model:group(group or WHOLE).paused = pauses
  end

  function steps.cancel()
    local task = model.tasks[1] and pick(model.tasks)
    if not task then return end
    assert.equal(task.state ~= 'ended', flows.call(m, 'cancel', task.id))
    task.stopped = true
    if task.state == 'ready' then model:fail(task) end
  end

  -- One lease at a time is abandoned, and never one with a task that has just lost a lease: that would become a suspect.
  function steps.wait()
    local dead = leases.dead or random(3) == 1 and (in_state 'running' or {}).lease
    for _, task in ipairs(dead or {}) do dead = not (task.lost and task.lease == dead) and dead end
    leases.dead = dead
    for _, lease in ipairs(leases) do
      local wanted = {}
      for _, task in ipairs(lease) do
        if task.state == 'running' and task.lease == lease and not task.stopped then table.insert(wanted, task.id) end
      end
      if wanted[1] and lease ~= dead then
        assert.same(wanted, flows.call(m, 'job.renew', { lease.name }))
        lease.expires = model.now + LEASE_MS
      end
    end
    local ms = 1000 * random(45)
    flows.settle(m, ms)
    model.now = model.now + ms
    for _, lease in ipairs(leases) do
      if model.now >= math.max(lease.due, lease.expires) then
        for _, task in ipairs(lease) do
          if task.state == 'running' and task.lease == lease then
            task.lost, reached.lost = true, true
            model:fail(task, 'LEASE_EXPIRED')
          end
        end
        leases.dead = lease ~= leases.dead and leases.dead or nil
      end
    end
  end

  m.now = m.now + -m.now % 1000
  model.now = m.now
  local seen = m:query 'm.job.ready'
  for step = 1, 250 do
    steps[pick { 'order', 'order', 'order', 'take', 'take', 'take', 'report', 'report', 'limit', 'pause', 'cancel', 'wait' }]()
    if step % 100 == 0 then m = flows.through_snapshot(m) end
    local ready = m:query 'm.job.ready'
    assert.equal(model:next_task() ~= nil, ready ~= false, ('seed %d, step %d'):format(seed, step))
    if ready and seen and seen.ended then assert(ready ~= seen.number, 'a worker that has missed the false would not wake') end
    seen = ready and { number = ready } or seen and { number = seen.number, ended = true }
    reached.held_back = reached.held_back or not ready and in_state 'ready' ~= nil
  end
  for _, task in ipairs(model.tasks) do assert.equal(task.outcome, (m:query('m.ended', task.input))) end
end

it('tasks are taken and end as the model says', function()
  local reached, first, last, are_enough = {}, seeds.covering(60)
  for seed in seeds.each(first, last) do run(seed, reached) end
  if not are_enough then return pending(seeds.TOO_FEW) end
  assert.same({ held_back = true, lost = true }, reached)
end)
