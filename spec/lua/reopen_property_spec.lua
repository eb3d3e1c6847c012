-- Orders whose flows end with every kind of error, while operators reopen, retry, cancel and replace them, deploy, restart and restore.
-- A provider that honours keys must end with one charge for each booked order, and with a refund for each other charge.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local C = core.load('machine/work_counts.h', 'base/prng.h')

local OPERATIONS, IDS = 250, 6

-- Versions differ in the fault of the step `book`, and of `cancel`.
local FAULTS = {
  '',
  "ctx.fail('CLOSED', 'not today')",
  "ctx.call('m.book', order, 'surplus')",
  "ctx.db.booked:need 'nobody'",
  "do return nil, 'refused' end",
  "error 'a bug'",
}

local SHOP = [[
local m = { name = 'm', version = VERSION, state = { reserved = 'map', booked = 'map' }, commands = {}, queries = {}, flows = {},
  tasks = { charge = { tries = 2, backoff = '10ms' }, refund = { tries = 2, backoff = '10ms' }, pack = {}, label = {} } }
m.flows.checkout = { keep = '300d',
  run = function(flow, order)
    flow.step('reserve', function(ctx) ctx.db.reserved:add(order, 1) end)
    local _, err = flow.task('charge', order)
    if err then return nil, err end
    local _, errors = flow.tasks { { 'pack', order }, { 'label', order } }
    if errors then error(errors[1] or errors[2]) end
    flow.step('book', function(ctx) FAULT ctx.call('m.book', order) end)
  end,
  cancel = function(flow, order, steps)
    if steps[2] and (steps[2].result or not steps[2].error.definite) then
      local _, err = flow.task('refund', order)
      if err then return nil, err end
    end
    if steps[1] then flow.step('release', function(ctx) FAULT ctx.db.reserved:add(order, -1) end) end
  end }
m.commands.book = { args = 'order:int', run = function(ctx, order) ctx.db.booked:add(order, 1) end }
function m.commands.order(ctx, id, order) ctx.start('checkout', id, order, { replace = true }) end
function m.queries.rows(ctx, order) return { reserved = ctx.db.reserved:get(order) or 0, booked = ctx.db.booked:get(order) or 0 } end
return m]]

local TASKS = { 'charge', 'refund', 'pack', 'label' }

local Shop = {}
Shop.__index = Shop

function Shop:draw(most) return tonumber(C.prng_between(self.prng, 1, most)) end
function Shop:count(what) self.counts[what] = (self.counts[what] or 0) + 1 end
function Shop:show(id) return (self.m:query('m.tasks.history', id)) end

function Shop:call(...)
  local result = self.m:call(...)
  flows.settle(self.m)
  return result
end

function Shop:source(fault)
  self.version = self.version + 1
  return (SHOP:gsub('VERSION', self.version):gsub('FAULT', fault))
end

-- A key has its effect once. A refund has one only if the order was charged.
function Shop:provide(name, task)
  local effects = self.orders[task.input]
  if self.keys[task.key] or name == 'refund' and effects.charge == 0 then return end
  self.keys[task.key] = true
  effects[name] = effects[name] + 1
end

function Shop:report(name, task, err)
  return self:call('m.' .. name .. '.report', { { id = task.id, key = task.key, attempt = task.attempt, error = err } })
end

function Shop:work(name, outcome)
  for _, task in ipairs(self:call('m.' .. name .. '.take', 'lease' .. self.m.index, 3).tasks) do
    local how = outcome or ({ 'done', 'done', 'refused', 'lost', 'late', 'silent' })[self:draw(6)]
    if how == 'refused' and self.keys[task.key] then how = 'done' end
    if how ~= 'refused' and how ~= 'lost' then self:provide(name, task) end
    if how == 'done' then
      self:report(name, task)
    elseif how ~= 'silent' then
      self:report(name, task, { code = how:upper(), definite = how == 'refused', retry = self:draw(3) == 1 })
    end
    if how == 'late' or how == 'silent' then table.insert(self.late, { name, task }) end
  end
end

function Shop:reopen(id)
  local shown = self:show(id)
  if not (shown and shown.kept) then return end
  assert(self:call('m.tasks.reopen', id))
  self:count(shown.error.code)
  assert.same(shown.history, self:show(id).history)
end

-- Replacing a flow that has ended with an error gives its order up.
function Shop:order(id)
  local shown, order = self:show(id), #self.orders + 1
  if shown and shown.state ~= 'ended' then return end
  if shown and shown.kept then
    self.orders[shown.input].is_abandoned = true
    self:count 'replace'
  end
  self.orders[order] = { charge = 0, refund = 0, pack = 0, label = 0 }
  self:call('m.order', id, order)
end

-- The old cluster works on for a while, which the backup does not know.
function Shop:restore()
  local backup = flows.through_snapshot(self.m)
  for _, name in ipairs(TASKS) do self:work(name) end
  self.m = backup
  C.machine_hold_work(backup.m)
  self:call 'm.tasks.release'
end

local function work(shop) shop:work(TASKS[shop:draw(#TASKS)]) end

local MOVES = {
  work, work, work, work, work, work, work, work,
  Shop.order, Shop.reopen, Shop.reopen, Shop.reopen,
  function(shop, id) shop:call('m.tasks.retry', id) end,
  function(shop, id) shop:call('m.tasks.retry', id) end,
  function(shop, id) if shop:draw(2) == 1 then shop:call('m.tasks.cancel', id) end end,
  function(shop) flows.settle(shop.m, 6000) end,
  function(shop) if shop.late[1] then shop:report(unpack(table.remove(shop.late, shop:draw(#shop.late)))) end end,
  function(shop) assert.is_nil(flows.deploy(shop.m, shop:source(FAULTS[shop:draw(#FAULTS)]))) end,
  function(shop) if shop:draw(4) == 1 then shop.m = flows.through_snapshot(shop.m) end end,
}

function Shop:heal()
  assert.is_nil(flows.deploy(self.m, self:source ''))
  for _ = 1, 8 do
    flows.settle(self.m, 60000)
    for id = 1, IDS do
      self:reopen('id' .. id)
      self:call('m.tasks.retry', 'id' .. id)
    end
    for _, name in ipairs(TASKS) do self:work(name, 'done') end
  end
  local counts = self.m:query 'm.tasks.counts'
  assert.same({ 0, 0, 0 }, { counts.flows.open, counts.flows.failed, counts.endings.error })
end

function Shop:check_orders()
  for order, effects in ipairs(self.orders) do
    local rows = self.m:query('m.rows', order)
    for _, name in ipairs(TASKS) do assert(effects[name] <= 1, name .. ' is doubled') end
    assert(rows.booked <= 1 and rows.reserved <= 1, 'a step is doubled')
    if not effects.is_abandoned then
      assert.same({ rows.booked, rows.booked }, { effects.charge - effects.refund, rows.reserved }, 'order ' .. order)
      assert(effects.pack >= rows.booked and effects.label >= rows.booked, 'a task is lost')
      self:count(rows.booked == 1 and 'booked' or effects.refund == 1 and 'refunded' or 'never charged')
    end
  end
end

local function run_seed(seed, counts)
  local shop = setmetatable({ prng = core.ffi.new 'struct prng', version = 0, orders = {}, keys = {}, late = {}, counts = counts }, Shop)
  C.prng_seed(shop.prng, seed)
  shop.m = machine.new { m = shop:source(FAULTS[shop:draw(#FAULTS)]) }
  for id = 1, IDS do shop:order('id' .. id) end
  local restores_at = shop:draw(2 * OPERATIONS)
  for at = 1, OPERATIONS do
    MOVES[shop:draw(#MOVES)](shop, 'id' .. shop:draw(IDS))
    if at == restores_at then shop:restore() end
  end
  shop:heal()
  shop:check_orders()
end

describe('reopened flows', function()
  local first, last, is_enough = seeds.covering(30)
  local counts = {}

  it('lose and double no effect', function()
    for seed in seeds.each(first, last) do run_seed(seed, counts) end
  end)

  it('have ended in every way', function()
    if not is_enough then return pending(seeds.TOO_FEW) end
    for _, what in ipairs { 'CLOSED', 'BAD_ARGS', 'NOT_FOUND', 'FAILED', 'REFUSED', 'LOST', 'LATE', 'LEASE_EXPIRED', 'replace', 'booked',
      'refunded', 'never charged' } do
      assert(counts[what], what)
    end
  end)
end)
