-- Rows of ctx.state that a step returns: edition 2 fails a flow that changes one, and the tools report a lost change in any edition.
local machine = require 'spec.support.machine'

local WATCHES_COPIES = 1 -- INSTRUMENT_ROW_COPIES
local FIX = 'return the key, and read the row again in the step that changes it'

local MODULE = [[
local m = { name = 'm', version = 1, %s state = { orders = 'map' }, commands = {}, queries = {}, flows = {}, tasks = { job = {} } }
function m.flows.f(flow)
  for _ = 1, %d do flow.step('before', function() end) end
  local got = flow.step('load', function(ctx) local row = ctx.state.orders.a return %s end)
  %s
end
function m.commands.start(ctx) ctx.state.orders.a = { status = 'new', items = { { n = 1 } } } ctx.start('f', 'a') end
function m.queries.look(ctx) return { flow = ctx.flow 'a', order = ctx.state.orders.a } end
return m]]

-- Returns the flow, the order, the first remark of the tools, and the units that were spent.
local function run(case, edition, before, runtime)
  local m = machine.new { runtime = runtime or 9, instruments = WATCHES_COPIES,
    m = MODULE:format(edition and 'edition = 2,' or '', before, case[1], case[2]) }
  m:cost 'm.start'
  local remark
  while m:status().next_due_ms <= m.now do
    assert(m:due())
    remark = remark or m.own:remark()
  end
  local spent, seen = tonumber(m:status().spent), m:query 'm.look'
  return seen.flow, seen.order, remark, spent
end

local function step(body) return ("flow.step('next', function(ctx) %s end) "):format(body) end

local LOST = {
  ['a later step changes it'] = { 'row', step "got.status = 'paid'" },
  ['a later step adds a field'] = { 'row', 'flow.sleep(0) ' .. step 'got.paid = true' },
  ['a later step removes a field'] = { 'row', step 'got.status = nil' },
  ['a later step changes a table inside it'] = { 'row', step 'got.items[1].n = 2' },
  ['the step returns a table inside it'] = { 'row.items', step 'table.insert(got, 2)' },
  ['the step wraps it'] = { '{ first = {}, list = { {}, row } }', step "got.list[2].status = 'paid'" },
  ["the flow's function changes it"] = { 'row', "got.status = 'paid' flow.sleep(0)" },
  ['a second step passes it on'] = { 'row', "local items = flow.step('pass', function() return got.items end) " .. step 'items[1].n = 2',
    by = 'pass' },
}

-- These change the row's copy on purpose.
local USED = {
  ["the flow's function changes it, and a step stores it"] = { 'row', "got.status = 'paid' flow.sleep(0) " .. step 'ctx.state.orders.a = got' },
  ["the flow's function changes it, and returns it"] = { 'row', "got.status = 'paid' return got" },
  ['a step changes it, and puts it'] = { 'row', step "got.status = 'paid' ctx.db.orders:put('a', got)" .. step '' },
  ['it gets a field that is read'] = { 'row', "got.total = 5\nreturn got.total" },
}

local SOUND = {
  ['only reads it'] = { 'row', step 'ctx.state.orders.a.was = got.status' .. 'return got' },
  ['changes the table around it'] = { '{ row = row, more = {} }', 'got.n, got.more.n = 1, 2 ' .. step '' },
  ['changes what ctx.copy has returned'] = { 'ctx.copy(row)', step "got.status = 'paid'" },
  ['assigns it to ctx.state in the step that changes it'] = { 'row', step "got.status = 'paid' ctx.state.orders.a = got" .. step '' },
  ['changes it in a step that refuses'] = { 'row', "pcall(flow.step, 'no', function(ctx) got.status = 'paid' ctx.fail 'NO' end) " .. step '' },
}

-- After 16 steps, the steps of a flow run inside its replay.
for _, before in ipairs { 0, 20 } do
  describe(('a row that a flow carries after %d steps'):format(before), function()
    for name, case in pairs(LOST) do
      it('loses no write unseen if ' .. name, function()
        local says = ("a copy of a row, which the step '%s' has returned.*%s"):format(case.by or 'load', FIX)
        local flow, _, strict_remark = run(case, 2, before)
        assert.same({ 'failed', 'SCRIPT_ERROR' }, { flow.state, flow.error and flow.error.code })
        assert.matches(says, flow.error.message)
        assert.equal(flow.error.message, run(case, nil, before, 10).error.message)
        local old, _, remark = run(case, nil, before)
        assert.same({ 'ended' }, { old.state, old.error })
        assert.matches('^module.lua:5: .*' .. says, remark)
        assert.equal(remark, strict_remark)
        assert.equal('ended', run(case, nil, before, 4).state)
      end)
    end

    for name, case in pairs(USED) do
      it('is not reported in edition 1 if ' .. name, function()
        local flow, _, remark = run(case, nil, before)
        assert.same({ 'ended' }, { flow.state, flow.error, remark })
      end)
    end

    for name, case in pairs(SOUND) do
      it('has the same results and costs in both editions if the flow ' .. name, function()
        local old = { run(case, nil, before) }
        assert.same({ 'ended' }, { old[1].state, old[1].error, old[3] })
        assert.same(old, { run(case, 2, before) })
      end)
    end
  end)
end

describe("a row among the steps that a flow's cancel gets", function()
  it('cannot be changed in edition 2', function()
    local text = MODULE:format('edition = 2,', 0, 'row', "flow.wait 'never'"):gsub('return m$',
      "m.flows.f = { run = m.flows.f, cancel = function(_, _, steps) steps[1].result.status = 'void' end } return m")
    local m = machine.new { m = text }
    for _, call in ipairs { { 'm.start' }, { 'm.tasks.cancel', 'a' } } do
      m:cost(unpack(call))
      while m:status().next_due_ms <= m.now do assert(m:due()) end
    end
    assert.matches(FIX, m:query('m.look').flow.error.message)
  end)
end)
