-- What each kind of call may do (script/language/frame.h). The cases are the rows of script/host/ctx.h, times the kinds of call.
local machine = require 'spec.support.machine'

-- A valid use of each member. Tables have one that reads, and several that write.
local USES = {
  index = 'ctx.index', term = 'ctx.term', now = 'ctx.now', session = 'ctx.session', user = 'ctx.user', claims = 'ctx.claims',
  id = 'ctx.id()', at = "ctx.at(1800000000000, 'tick')", after = "ctx.after(100000, 'tick')", cancel = 'ctx.cancel(1)',
  emit = "ctx.emit('topic')", fail = "assert(select(2, pcall(ctx.fail, 'NO')).code == 'NO', \"an index's function sees its row alone\")",
  call = "ctx.call 'other.look'", log = "ctx.log ''", random = 'ctx.random()', uuid = 'ctx.uuid()', task = "ctx.task 'job'",
  start = "ctx.start('wait', 'new')", signal = "ctx.signal('old', 'go')", flow = "ctx.flow 'old'", map = 'ctx.map()', copy = 'ctx.copy {}',
  all = 'ctx.all',
  db = { "ctx.db.rows:get 'a'", "ctx.db.rows:put('b', 1)", "ctx.db.rows:del 'a'" },
  state = { 'ctx.state.rows.a', 'nil ctx.state.rows.b = 1', 'table.insert(ctx.state.rows.a, 1)',
    'table.insert(ctx.state.list, 1)' },
  client = false, results = false, -- only workloads have these (spec/cli/sim_spec.lua)
}

-- How the command `run` gets to `use(ctx)`, and the words of that kind's refusals.
local KINDS = {
  ['a command'] = { 'use(ctx)' },
  ['a command, after its own query'] = { "ctx.call 'm.look' use(ctx)" },
  ['a command, after a query and a filter have failed'] = {
    "pcall(ctx.call, 'm.raise') "
      .. "pcall(ctx.db.rows.list, ctx.db.rows, { keys = ctx.all, where = function(k) error(ctx.state.rows[k]) end }) use(ctx)" },
  ['a called command'] = { "ctx.call 'm.inner'" },
  ['a timer'] = { "ctx.after(0, 'timer')", later = true },
  ['a step of a flow'] = { "ctx.start('step', 'step')", later = true },
  ['a query'] = { '', query = true, refusal = 'a query' },
  ['a called query'] = { "ctx.call 'm.use'", refusal = 'a query' },
  ['a called query, with the ctx of the command'] = { "kept = ctx ctx.call 'm.use'", refusal = 'a query' },
  ['a filter'] = { 'ctx.db.rows:list { keys = ctx.all, where = function() use(ctx) end }', refusal = 'where' },
  ['a filter of open rows'] = {
    'ctx.state.rows.a[1], ctx.state.list[1] = 0, 0 ctx.db.rows:list { keys = ctx.all, where = function() use(ctx) end }',
    refusal = 'where' },
  ['the function of an index'] = { "kept = ctx ctx.db.indexed:put('a', 1)", refusal = 'index', is_blind = true },
}

local SERVICE = [[
local kept
local function use(ctx) ctx = kept or ctx local _ = %s end
local function use_later(ctx) use(ctx) ctx.db.done:put(1, true) end
return { name = 'm', version = 1, vars = { list = {} }, tasks = { job = {} },
  state = { rows = 'map', done = 'map', indexed = { index = { key = function() use() return 1 end } } },
  flows = { wait = function(flow) flow.wait 'go' end, step = function(flow) flow.step('one', use_later) end },
  timers = { tick = function() end, timer = use_later },
  commands = { inner = use, run = function(ctx) %s end, fill = function(ctx) ctx.db.rows:put('a', {}) ctx.start('wait', 'old') end },
  queries = { use = use, look = function() end, raise = function() error 'no' end, done = function(ctx) return ctx.db.done:get(1) end } }]]

local OTHER = "return { name = 'other', version = 1, queries = { look = function() end } }"

local function members()
  local file = assert(io.open 'src/script/host/ctx.h')
  local rows = file:read '*a':match 'define CTX_MEMBERS(.-)\n\n'
  file:close()
  return rows:gmatch 'X%((%w+), (%u+), %d+, ([^,]+),'
end

-- Returns the error of a use, or nil.
local function try(kind, use, runtime)
  local m = machine.new { m = SERVICE:format(use, kind[1]), other = OTHER, runtime = runtime }
  m:cost 'm.fill'
  local _, err = (kind.query and m.query or m.call)(m, kind.query and 'm.use' or 'm.run')
  for _ = 1, kind.later and 3 or 0 do m:due() end
  if kind.later and not m:query 'm.done' then err = { message = 'it did not finish' } end
  m.own:close()
  return err and err.message
end

describe('the rights of a call', function()
  for name, what, places in members() do
    it('decide on ctx.' .. name, function()
      assert(USES[name] ~= nil, 'add a use of this member to USES')
      for i, use in ipairs(type(USES[name]) == 'table' and USES[name] or { USES[name] or nil }) do
        local writes = i > 1 or places == 'CTX_COMMAND'
        for title, kind in pairs(KINDS) do
          local message = try(kind, use)
          if kind.refusal and (writes or kind.is_blind and (what ~= 'FIELD' or name == 'now')) then
            assert(message and message:find(kind.refusal, 1, true), ('%s in %s: %s'):format(use, title, message or 'it was allowed'))
          else
            assert(not message, ('%s in %s: %s'):format(use, title, message))
          end
        end
      end
    end)
  end

  it('stay as they were under runtime 4', function()
    assert.is_nil(try({ 'ctx.db.rows:list { where = function() use(ctx) end }' }, USES.state[3], 4))
    assert.is_nil(try(KINDS['a called query, with the ctx of the command'], USES.emit, 4))
  end)

  it('let a loop change the rows that its filter reads, at a cost that grows with the rows', function()
    local m = machine.new { m = [[return { name = 'm', version = 1, state = { rows = 'map', seen = 'map' }, commands = {
      fill = function(ctx, n) for i = 1, n do ctx.db.rows:put(i, true) ctx.db.seen:put(i, { n = 0 }) end end,
      count = function(ctx)
        local seen = ctx.state.seen
        for i in ctx.db.rows:pairs(ctx.all, { where = function(i) return seen[i].n + seen[1].n >= 0 end }) do seen[i].n = seen[i].n + 1 end
        return seen[1].n
      end } }]] }
    m:cost('m.fill', 500)
    local small, n = m:cost 'm.count'
    assert.equal(1, n)
    m:cost('m.fill', 2000)
    assert.is_true(m:cost 'm.count' < 5 * small)
  end)
end)
