-- A policy's `input`, through the machine alone (src/machine/membership/input.c).
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'

local DEPLOY, MIGRATE, RUNTIME = 8, 9, 14

local SERVICE = [[
  local calls = { count = 0 }
  local function wishes(ctx, ...)
    assert(ctx.user == nil and select('#', ...) == 0)
    calls.count = calls.count + 1
    local wish = ctx.db.rows:get 'wish'
    if wish == 'fail' then error(('é'):rep(500)) end
    if wish == 'write' then ctx.db.rows:put('wish', 1) end
    while wish == 'loop' do end
    if wish == 'large' then return ('x'):rep(65536) end
    if wish == 'random' then return { ctx.random(1000), ctx.now, ctx.index, calls.count } end
    %s
    return wish
  end
  local version = %d
  return { name = 'ops', version = version, state = { rows = 'map' },
    commands = { set = function(ctx, wish) ctx.db.rows:put('wish', wish) end },
    queries = { wishes = { internal = true, run = wishes }, open = wishes },
    migrate = version > 1 and { [version] = function(ctx) return ctx.db.rows:add('steps', 1) %% 3 ~= 0 and 'more' or nil end } or nil }
]]

local SHOW = "return { wait = 1000, why = json.encode(view.input):sub(1, 50) .. ' ' .. (view.input_error or 'ok') }"

local function policy(input, review)
  return ([[local json = require 'tidelock.json'
    return { name = 'p', every = '1s', input = %q, state = { seen = 'map' }, review = function(ctx, view) %s end,
      admit = function(ctx, view) return view.input == 'open', 'closed' end }]]):format(input, review or SHOW)
end

local function deploy_service(m, version, more)
  local order = machine.pack { kind = 'machine', mount = 'ops', expect = version > 1 and m:code_hash 'ops' or '' }
  local ok, answer = m:entry(DEPLOY, order .. assert(machine.bundle('ops', SERVICE:format(more or '', version))))
  assert(ok, answer.message)
end

local function steered(review, more)
  local m = membership.new { 1, 2, 3, { id = 4, roles = membership.LEARNER }, policy = policy('ops.wishes', review) }
  deploy_service(m, 1, more)
  return m
end

-- Returns why the policy waits after a review.
local function review(m, wish)
  if wish then assert.is_nil((select(2, m:call('ops.set', wish)))) end
  assert.is_true(m:observe())
  local state = m:membership()
  assert.is_nil(state.alarm)
  return state.waiting and state.waiting.why
end

describe("a policy's input", function()
  it('is the current answer of an internal query, in review and in admit', function()
    local m = steered()
    assert.equal('null ok', review(m))
    assert.equal('{"size":5} ok', review(m, { size = 5 }))
    assert.matches('closed', select(2, m:join(5)).message)
    m:call('ops.set', 'open')
    assert(m:join(5))
    assert.equal('DENIED', select(2, m:query 'ops.wishes').code)
  end)

  it('can come from a service that dispatches its queries', function()
    local m = membership.new { 1, policy = policy 'raw.size' }
    assert(m:entry(3, machine.bundle('raw', [[return { name = 'raw', version = 1, apply = function() end,
      query = function(ctx, name) return name end }]])))
    assert.equal('"size" ok', review(m))
  end)

  for wish, code in pairs { fail = 'SCRIPT_ERROR', write = '[%u_]+', loop = 'BUDGET', large = 'TOO_LARGE' } do
    it('is the last good answer if the query fails, also after a snapshot: ' .. wish, function()
      local m = steered()
      review(m, 5)
      assert.matches('^5 ' .. code .. ': ', review(m, wish))
      m = m:through()
      assert.matches('^5 ' .. code .. ': ', review(m))
      assert.matches(code, m:membership().input_error)
      assert.equal('7 ok', review(m, 7))
      assert.is_nil(m:membership().input_error)
    end)
  end

  it('is refused if it is too deep for a view', function()
    local m = steered("return { wait = 1000, why = view.input_error or 'ok' }", 'local t = 1 for _ = 1, wish do t = { t } end wish = t')
    for depth = 28, 34 do
      assert.equal(depth <= 30, review(m, depth) == 'ok', depth)
      assert.equal(m:digest(), m:through():digest())
    end
  end)

  it('survives unusual answers', function()
    for _, value in ipairs { 'false', '0/0', '1/0', '2^63', '-2^53', "'\\255\\0'", '{ 1, nil, 3 }', '{ [5] = true }', '{ calls, calls }',
      'wishes', 'ctx.db.rows', "{ require('tidelock.json').null }", "('x'):rep(65000)" } do
      local m = steered('return nil', 'wish = ' .. value)
      review(m)
      review(m:through())
    end
  end)

  it('fails at the replicated limit of memory, and never makes a result of the memory of one node', function()
    local hog = "if wish == 'hog' then local t = {} for i = 1, 1000 do t[i] = ('x'):rep(500000) .. i end end"
    local m = steered(nil, hog)
    m:limit('budget', 1e9)
    review(m, 5)
    m:call('ops.set', 'hog')
    local limited = m:through()
    assert(limited:entry(RUNTIME, machine.pack(7) .. machine.pack(2 ^ 30) .. machine.pack(2 ^ 23)))
    assert.matches('^5 BUDGET: .*memory', review(limited))
    assert(m:ask('operator', { op = 'promote', id = 4 }, { force = true }))
    assert.is_nil(m:observe())
  end)

  it('makes review wait and refuses uninvited joins until it has answered, but admits operators', function()
    local m = membership.new { 1, 2, 3, policy = policy 'ops.wishes' }
    assert.matches('ops.wishes has not answered yet: UNKNOWN_COMMAND', review(m))
    assert.equal(m.now + 1000, tonumber(m:status().review_due_ms))
    assert.matches('has not answered yet', select(2, m:join(4)).message)
    assert(m:ask('operator', { op = 'add', id = 4, address = '127.0.0.1:7304' }))
    assert(m:join(4))
    m:carry_out()
    assert(m:ask('operator', { op = 'remove', id = 4 }))
    m:carry_out()
    deploy_service(m, 1)
    assert.equal('3 ok', review(m, 3))
  end)

  it('keeps its answer only for a policy with the same input', function()
    local m = steered()
    review(m, 5)
    assert(m:entry(DEPLOY, machine.pack { kind = 'machine', mount = 'ops', expect = m:code_hash 'ops', undeploy = true }))
    assert(m:deploy(policy 'ops.wishes' .. ' -- edited'))
    assert.matches('^5 UNKNOWN_COMMAND', review(m))
    local other, without = m:through(), m:through()
    assert(other:deploy(policy 'ops.open'))
    assert.matches('ops.open has not answered yet', review(other))
    assert(without:deploy((policy(''):gsub('input = "",', ''))))
    assert.equal('null ok', review(without))
    m:undeploy()
    assert(m:deploy(policy 'ops.wishes'))
    assert.matches('has not answered yet', review(m))
  end)

  it('never runs a command', function()
    local m = steered()
    assert(m:deploy(policy 'ops.set'))
    assert.matches('is a command', review(m))
  end)

  it('gives one digest on a warm, a rebuilt and a queried machine, also during a migration', function()
    local warm, rebuilt, queried = steered(), steered(), steered()
    local function step(expected, action)
      rebuilt = rebuilt:through()
      for _, m in ipairs { warm, rebuilt, queried } do
        m.now = m.now + 1000
        action(m)
        if m == queried then m:query 'ops.open' end
        m:join(9)
        assert.matches(expected, review(m))
        assert.equal(warm:digest(), m:digest())
      end
    end
    for version, wish in ipairs { 'loop', 'fail', 'write' } do
      step('1%] ok', function(m) m:call('ops.set', 'random') end)
      step('1%] BUSY', function(m) deploy_service(m, version + 1) end)
      step('1%] BUSY', function() end)
      while warm:status().migrating do step('1%] ', function(m) assert(m:entry(MIGRATE, machine.pack 'ops')) end) end
      step('1%] ok', function() end)
      step('1%] %u', function(m) m:call('ops.set', wish) end)
    end
  end)

  it('has invalid decisions undone and tried again', function()
    local m = steered [[local count = ctx.db.seen:add('reviews', 1)
      return view.input == 'good' and { op = 'transfer', id = 2, why = 'review ' .. count } or view.input]]
    for _, decision in ipairs { { op = 'transfer', id = 9 }, { op = 'promote', id = 1 }, { op = 'grow', id = 1 }, { op = 'remove', id = '2' },
      { op = 'remove', id = 0 }, { op = 'remove' }, { op = 'add', id = 1, address = 'h:1' }, { wait = -1 }, { size = 3 }, 7 } do
      assert.matches('^its decision is invalid: ', review(m, decision))
      assert.is_nil(m:decision())
      assert.equal(m.now + 1000, tonumber(m:status().review_due_ms))
    end
    assert.is_nil(review(m, 'good'))
    assert.equal('review 1', m:decision().why)
  end)

  it('does not excuse an error of the policy', function()
    local m = steered "error 'a bug'"
    m:observe()
    assert.matches('a bug', m:membership().alarm)
  end)

  it('needs the name of a query, every, and runtime 7', function()
    for _, name in ipairs { '', 'ops', 'ops.', '.x', 'a.b.c', 'a.b\0', 'a.' .. ('b'):rep(200) } do
      assert.matches('input must be the name of a query', (select(2, membership.bundle(policy(name)))))
    end
    assert.matches('input needs every', (select(2, membership.bundle((policy('a.b'):gsub("every = '1s',", ''))))))
    assert.matches('input', select(2, membership.new { 1, runtime = 6 }:deploy(policy 'a.b')).message)
  end)
end)
