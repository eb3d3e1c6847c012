-- An error is public or private by its origin (src/script/language/error_origin.h): each origin through each route, as a guest and as
-- a token.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = core.load 'wire/user.h'

local HIDDEN = 'the service could not complete this call; only its operators can see why'
-- A node sends these instead. An error that a service catches is replicated, and always has HIDDEN.
local SENTENCES = { EXISTS = 'this exists already', NOT_FOUND = 'this does not exist',
  BAD_ARGS = 'a value is not valid; check it and try again' }
local GUEST, TOKEN = 'guest|' .. ('0'):rep(32), 'ops'
local OWN = 'seat A:12: taken'

local SERVICE = [[
local t = { name = 't', version = 1, commands = {}, queries = {}, flows = {}, tasks = { job = {} },
  state = { rows = { row = 'mail age:int', unique = { 'mail' } }, seen = 'map' } }
local ROW = { mail = 'a', age = 1 }
local origins = {
  bug = function() local secret return secret.field end,
  need = function(ctx) ctx.db.rows:need('secret') end,
  unique = function(ctx) ctx.db.rows:put('secret', ROW) ctx.db.rows:put('b', ROW) end,
  schema = function(ctx) ctx.db.rows:put('secret', { mail = 'a', age = 'old' }) end,
  arguments = function(ctx) ctx.call('t.secret', 'x') end,
  worded = function(ctx) ctx.db.rows:need('secret', 'NO_SEAT', 'seat A:12: taken') end,
  fail = function(ctx) ctx.fail('TAKEN', 'seat A:12: taken', { map = 'seat', key = 12 }) end,
  returned = function() return nil, 'seat A:12: taken' end,
}
local function raise(ctx, origin) return ctx.call('t.direct', origin) end
local function catch(...) return (select(2, pcall(...))) end
-- What a service does with an error that it has got.
local uses = {
  rethrow = function(err) error(err, 0) end,
  refuse = function(err) return nil, err end,
  copy = function(err) return nil, { code = err.code, message = err.message } end,
  quote = function(err) return nil, 'sorry: ' .. err.message end,
  reword = function(err) err.code, err.message = 'SORRY', 'sorry: ' .. err.message error(err) end,
  answer = function(err) return { error = err } end,
}
local function open(run) return { allow = 'guests', run = run } end
t.commands.secret = { args = 'n:int', run = function() end }
t.commands.direct = open(function(ctx, origin) return origins[origin](ctx) end)
t.commands.call = open(raise)
t.commands.pcall = open(function(ctx, origin, use) return uses[use](catch(raise, ctx, origin)) end)
t.commands.concat = open(function(ctx, origin) return nil, 'sorry: ' .. catch(raise, ctx, origin) end)
t.commands.xpcall = open(function(ctx, origin) return nil, select(2, xpcall(raise, tostring, ctx, origin)) end)
t.commands.inspect = open(function(ctx, origin)
  local err = catch(raise, ctx, origin)
  return { detail = err.detail or err.message, field = err.data.field }
end)
t.queries.query = open(function(ctx, origin) return origins[origin](ctx) end)

function t.flows.f(flow, input)
  local function step() flow.step('s', function(ctx) return raise(ctx, input.origin) end) end
  if input.origin == 'worker' then return uses[input.use or 'refuse']((select(2, flow.task('job')))) end
  if input.use then return uses[input.use](catch(step)) end
  step()
end
t.commands.start = open(function(ctx, id, origin, use) ctx.start('f', id, { origin = origin, use = use }) end)
t.queries.flow = open(function(ctx, id) return ctx.flow(id) end)
t.tasks.kept = { done = function(ctx, _, _, err) ctx.db.seen:put('last', { error = err, text = 'sorry: ' .. err.message }) end }
t.commands.order = open(function(ctx) ctx.task('kept') end)
t.queries.seen = open(function(ctx) return ctx.db.seen:get('last') end)
return t]]

-- The private origins have the word "secret" in their messages. The others have the message OWN.
local ORIGINS = {
  bug = { code = 'SCRIPT_ERROR' }, need = { code = 'NOT_FOUND' }, unique = { code = 'EXISTS' }, schema = { code = 'BAD_ARGS' },
  arguments = { code = 'BAD_ARGS' }, worded = { code = 'NO_SEAT', public = true }, returned = { code = 'FAILED', public = true },
  fail = { code = 'TAKEN', public = true, data = { map = 'seat', key = 12 } },
}

describe('the origin of an error', function()
  local m, serial
  before_each(function() m, serial = machine.new { t = SERVICE }, 0 end)

  -- Returns what the caller gets from a node, and what operators see.
  local function deliver(user, ok, bytes)
    local out = core.buffer()
    local redacted = not ok and user == GUEST and C.user_redact_error(core.slice(bytes), out)
    return machine.unpack(redacted and core.buffer_text(out) or bytes), (machine.unpack(bytes))
  end
  local function ticket(user, session) return machine.pack { session or '', session and 1 or 0, 0, user } end
  local function apply(user, kind, payload, session)
    local ok, _, bytes = m:entry(kind, payload .. ticket(user, session))
    while m:status().next_due_ms <= m.now do assert(m:due()) end
    return deliver(user, ok, bytes)
  end
  local function call(user, name, ...) return apply(user, 4, machine.pack('t.' .. name) .. machine.pack { ... }) end
  local function query(user, name, ...) return deliver(user, m.own:query('t.' .. name, machine.pack { ... }, 0, ticket(user))) end
  local function fail_task(name)
    local task = call(TOKEN, name .. '.take', 'lease' .. m.index, 1).tasks[1]
    call(TOKEN, name .. '.report', { { id = task.id, key = task.key, attempt = task.attempt,
      error = { code = 'DECLINED', message = 'secret', data = { card = 'secret' }, definite = true, retry = false } } })
  end
  local function flow(starter, reader, origin, use)
    serial = serial + 1
    call(starter, 'start', 'f' .. serial, origin, use)
    if origin == 'worker' then fail_task 'job' end
    local seen = query(reader, 'flow', 'f' .. serial)
    return seen.error or seen.result.error, query(TOKEN, 'flow', 'f' .. serial).error
  end

  -- `quotes`: the service writes a message of its own around the error's. `bare`: it drops the data.
  local ROUTES = {
    command = { function(user, origin) return call(user, 'direct', origin) end },
    ['ctx.call'] = { function(user, origin) return call(user, 'call', origin) end },
    batch = { function(user, origin) return apply(user, 5, machine.pack { { 't.seen', {} }, { 't.direct', { origin } } }) end },
    ['a stored answer'] = { function(user, origin)
      local session = select(2, m:entry(6, machine.pack { 'open', 60000, user }))
      apply(user, 4, machine.pack 't.direct' .. machine.pack { origin }, session)
      return apply(user, 4, machine.pack 't.seen' .. machine.pack {}, session)
    end },
    concatenation = { function(user, origin) return call(user, 'concat', origin) end, quotes = true },
    ['a step'] = { function(user, origin) return flow(user, user, origin) end },
  }
  for use, traits in pairs { rethrow = {}, refuse = {}, copy = { bare = true }, quote = { quotes = true }, reword = { quotes = true },
    answer = { answers = true } } do
    ROUTES['pcall and ' .. use] = setmetatable({ function(user, origin)
      local got, full = call(user, 'pcall', origin, use)
      return got.error or got, full
    end }, { __index = traits })
    ROUTES['a flow and ' .. use] = setmetatable({ function(user, origin) return flow(user, user, origin, use) end }, { __index = traits })
  end

  local function has_secret(value) return machine.pack(value):find('secret', 1, true) ~= nil end

  for name, route in pairs(ROUTES) do
    local is_sent = not name:find 'flow' and name ~= 'a step'
    it('decides what comes through ' .. name, function()
      for origin, expected in pairs(ORIGINS) do
        local guests, operators = route[1](GUEST, origin)
        local tokens = route[1](TOKEN, origin)
        assert.is_false(has_secret(guests), origin)
        assert.is_nil(guests.public, origin)
        assert.equal(tokens.code, guests.code, origin)
        assert.matches(expected.public and OWN or 'secret', tokens.message, 1, true, origin)
        if expected.public then
          assert.equal(tokens.message, guests.message, origin)
        elseif is_sent and not route.quotes and not route.answers then
          assert.equal(SENTENCES[expected.code] or HIDDEN, guests.message, origin)
        else
          assert.matches(HIDDEN, guests.message, 1, true, origin)
        end
        if not route.quotes then
          assert.same({ expected.code, not route.bare and expected.data or nil }, { guests.code, guests.data }, origin)
          if not route.answers then assert.equal(tokens.message, operators.message, origin) end
        end
      end
    end)
  end

  it('decides in queries and for the handler of xpcall', function()
    assert.same({ code = 'NOT_FOUND', message = SENTENCES.NOT_FOUND }, (query(GUEST, 'query', 'need')))
    assert.same({ code = 'FAILED', message = OWN }, (query(GUEST, 'query', 'returned')))
    assert.same({ code = 'FAILED', message = HIDDEN }, (call(GUEST, 'xpcall', 'bug')))
    assert.is_true(has_secret((call(TOKEN, 'xpcall', 'bug'))))
  end)

  it("keeps a worker's error from guests, through a flow and through done", function()
    for _, use in ipairs { 'rethrow', 'refuse', 'copy', 'quote', 'reword', 'answer' } do
      assert.is_false(has_secret((flow(GUEST, GUEST, 'worker', use))), use)
      assert.is_true(has_secret((flow(TOKEN, TOKEN, 'worker', use))), use)
    end
    assert.same({ { code = 'DECLINED', message = HIDDEN, definite = true },
      { code = 'DECLINED', message = 'secret', data = { card = 'secret' }, definite = true } }, { flow(GUEST, GUEST, 'worker') })
    for user, is_full in pairs { [GUEST] = false, [TOKEN] = true } do
      call(user, 'order')
      fail_task 'kept'
      local seen = query(user, 'seen')
      assert.same({ 'DECLINED', is_full }, { seen.error.code, has_secret(seen) })
    end
  end)

  it("hides from guests what a token's flow may have quoted", function()
    for _, origin in ipairs { 'need', 'worker' } do
      assert.same({ code = 'FAILED', message = HIDDEN }, (flow(TOKEN, GUEST, origin, 'quote')))
    end
    assert.equal('sorry: ' .. OWN, flow(TOKEN, GUEST, 'fail', 'quote').message)
  end)

  it('leaves the details to code that asks for them', function()
    local seen = call(GUEST, 'inspect', 'schema')
    assert.equal('age', seen.field)
    assert.same(call(TOKEN, 'inspect', 'schema'), seen)
  end)

  it('is guessed from the wording under runtime 3', function()
    m = machine.new { t = SERVICE, runtime = 3 }
    assert.same({ { code = 'FAILED', message = HIDDEN }, { code = 'FAILED', message = OWN } }, { call(GUEST, 'direct', 'returned') })
    assert.is_true(has_secret((call(GUEST, 'concat', 'need'))))
  end)

  it('is still guessed for a service with flows that loads only by the rules of runtime 3', function()
    local relay = "t.queries.relay = open(function(ctx, id) return nil, ctx.flow(id).error end) assert(not table.new) return t"
    m = machine.new { runtime = 3 }
    assert(m:entry(3, machine.pack { 1, 'machine', 't', 'module', { { 'module', (SERVICE:gsub('return t$', relay)) } } }))
    assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(4)))
    call(GUEST, 'start', 'f', 'need')
    local got, full = query(GUEST, 'relay', 'f')
    assert.same({ { code = 'NOT_FOUND', message = SENTENCES.NOT_FOUND }, true }, { got, has_secret(full) })
  end)
end)
