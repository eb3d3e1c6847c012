-- `allow` and `internal` in the machine, ctx.claims, and the errors that end users get (src/wire/user.h).
-- spec/live/end_users_spec.lua has the decisions of the node that is asked.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = core.load('wire/user.h')

local SERVICE = [[
local t = { name = 't', version = 1, state = { rows = { row = 'mail age:int', unique = { 'mail' } } }, commands = {}, queries = {} }
local function who(ctx) return { user = ctx.user, claims = ctx.claims, any = true } end
for name, rule in pairs { plain = {}, guests = { allow = 'guests' }, users = { allow = 'users' },
    staff = { allow = { role = 'staff' } }, hidden = { internal = true } } do
  t.commands[name] = { allow = rule.allow, internal = rule.internal, run = who }
  t.queries['get_' .. name] = { allow = rule.allow, internal = rule.internal, run = who }
end
t.commands.through = { allow = 'guests', run = function(ctx, name) return ctx.call(name) end }
local failures = {
  bug = function(ctx) return ctx.db.rows:get('nobody').secret end,
  raised = function() error('secret', 0) end,
  endless = function() while true do end end,
  unique = function(ctx) ctx.db.rows:put('secret', { mail = 'a', age = 1 }) ctx.db.rows:put('b', { mail = 'a', age = 1 }) end,
  schema = function(ctx) ctx.db.rows:put('secret', { mail = 'a', age = 'old' }) end,
  need = function(ctx) ctx.db.rows:need('secret') end,
  insert = function(ctx) for _ = 1, 2 do ctx.db.rows:insert('secret', { mail = 'a', age = 1 }) end end,
  worded = function(ctx) ctx.db.rows:need('secret', 'NO_SEAT', 'no such seat') end,
  own = function(ctx) ctx.fail('CLOSED', 'closed at 12:30: come back at 9:00:00: sharp', { key = 7 }) end,
}
t.commands.fail = { allow = 'guests', run = function(ctx, how) failures[how](ctx) end }
return t]]
local RAW = "return { name = 'raw', version = 1, apply = function() return 1 end, query = function() return 1 end }"

local CALLERS = {
  key = { '' }, token = { 'ops' }, guest = { 'guest|' .. ('0'):rep(32) }, user = { 'dev|ann' },
  staff = { 'dev|bob', { role = 'staff' } }, listed = { 'dev|cy', { a = { 'x' }, role = { 1, { 'x' }, 'cook', 'staff' } } },
  near = { 'dev|di', { group = 'staff', role = { 'staffer', 'Staff', { 'staff' } } } },
  guest_with_role = { 'guest|' .. ('1'):rep(32), { role = 'staff' } },
}
local ADMITTED = {
  plain = 'key token', guests = 'guest guest_with_role key listed near staff token user', users = 'key listed near staff token user',
  staff = 'key listed staff token', hidden = '',
}

---@param caller table
---@return string
local function ticket(caller)
  if caller[1] == '' then return '' end
  return machine.pack(caller[2] and { '', 0, 0, caller[1], '', caller[2] } or { '', 0, 0, caller[1] })
end

describe('the rule of a function', function()
  local m
  before_each(function() m = machine.new { t = SERVICE, raw = RAW } end)

  local function call(caller, name, ...) return m:entry(4, machine.pack(name) .. machine.pack { ... } .. ticket(caller)) end
  local function query(caller, name)
    local ok, bytes = m.own:query(name, machine.pack {}, 0, ticket(caller))
    return ok, (machine.unpack(bytes))
  end
  local function admitted(try)
    local names = {}
    for name, caller in pairs(CALLERS) do
      local ok, err = try(caller)
      if ok then names[#names + 1] = name else assert.equal('DENIED', err.code) end
    end
    table.sort(names)
    return table.concat(names, ' ')
  end

  it('is applied by the machine to commands, queries and each call of a batch', function()
    for name, expected in pairs(ADMITTED) do
      assert.equal(expected, admitted(function(caller) return call(caller, 't.' .. name) end), name)
      assert.equal(expected, admitted(function(caller) return query(caller, 't.get_' .. name) end), name)
      for _, second in ipairs { 't.' .. name, 't.get_' .. name } do
        local list = machine.pack { { 't.guests', {} }, { second, {} } }
        assert.equal(expected, admitted(function(caller) return m:entry(5, list .. ticket(caller)) end), second)
      end
    end
    assert.equal('key token', admitted(function(caller) return call(caller, 'raw.any') end))
    assert.equal('key token', admitted(function(caller) return query(caller, 'raw.any') end))
  end)

  it('does not apply to ctx.call, which keeps the user', function()
    for name in pairs(ADMITTED) do assert.equal(CALLERS.guest[1], select(2, call(CALLERS.guest, 't.through', 't.' .. name)).user) end
  end)

  it('leaves ctx.claims a table for end users, and nil for others', function()
    for name, caller in pairs(CALLERS) do
      local expected = caller[1]:find('|', 1, true) and (caller[2] or {}) or nil
      assert.same(expected, select(2, call(caller, 't.guests')).claims, name)
      assert.same(expected, select(2, query(caller, 't.get_guests')).claims, name)
    end
  end)

  it('takes no claims from a token, and none beyond the bound', function()
    for _, caller in ipairs { { 'ops', { role = 'staff' } }, { 'dev|ann', { role = ('x'):rep(1024) } }, { 'dev|ann', { 'staff' } } } do
      assert.equal('BAD_REQUEST', select(2, call(caller, 't.guests')).code)
    end
  end)

  it('is in the interface, of which end users see their own part', function()
    local commands = select(2, query(CALLERS.key, 'tidelock.commands')).t.commands
    assert.same({ {}, { allow = 'guests' }, { allow = 'users' }, { allow = { role = 'staff' } }, { internal = true } },
      { commands.plain, commands.guests, commands.users, commands.staff, commands.hidden })
    local guests, users = { allow = 'guests' }, { allow = 'users' }
    assert.same({ t = { name = 't', version = 1, open = false, maps = {}, queries = { get_guests = guests, get_users = users },
      commands = { guests = guests, users = users, through = guests, fail = guests } } },
      select(2, query(CALLERS.user, 'tidelock.commands')))
  end)

  it('is refused in another form, and before runtime 3', function()
    local function refusal(fields, runtime)
      return machine.refusal(("return { name = 't', version = 1, commands = { a = { %s, run = function() end } } }"):format(fields), runtime)
    end
    for _, allow in ipairs { "'all'", 'true', 'false', '{}', "{ 'staff' }", '{ role = 1 }', "{ role = '' }", "{ role = 'a\\0b' }",
      "{ role = 'a', email = 'b' }", "{ role = ('x'):rep(65) }" } do
      assert.matches("commands.a: allow must be 'guests', 'users' or", refusal('allow = ' .. allow, 3))
    end
    assert.is_nil(refusal("allow = { role = ('x'):rep(64) }, internal = false", 3))
    assert.matches('internal must be true or false', refusal('internal = 1', 3))
    assert.matches('remove allow or internal', refusal("internal = true, allow = 'users'", 3))
    assert.matches("there is no field 'allow'", refusal("allow = 'users'", 2))
    assert.matches("there is no field 'internal'", refusal('internal = true', 2))
    assert.matches("there is no field 'webhook'; .* allow internal$", refusal("webhook = {}, args = 'body'", 4))
    assert.is_nil(refusal("webhook = {}, args = 'body'", 5))
  end)

  it('goes with errors that show end users neither code nor rows', function()
    local function redacted(_, _, bytes)
      local out = core.buffer()
      return (machine.unpack(C.user_redact_error(core.slice(bytes), out) and core.buffer_text(out) or bytes))
    end
    local hidden = 'the service could not complete this call; only its operators can see why'
    local sentences = { EXISTS = 'this exists already', NOT_FOUND = 'this does not exist',
      BAD_ARGS = 'a value is not valid; check it and try again' }
    for how, code in pairs { bug = 'SCRIPT_ERROR', raised = 'SCRIPT_ERROR', endless = 'BUDGET', unique = 'EXISTS', schema = 'BAD_ARGS',
      need = 'NOT_FOUND', insert = 'EXISTS' } do
      assert.same({ code = code, message = sentences[code] or hidden }, redacted(call(CALLERS.user, 't.fail', how)), how)
    end
    assert.same({ code = 'NO_SEAT', message = 'no such seat' }, redacted(call(CALLERS.user, 't.fail', 'worded')))
    assert.same({ code = 'CLOSED', message = 'closed at 12:30: come back at 9:00:00: sharp', data = { key = 7 } },
      redacted(call(CALLERS.user, 't.fail', 'own')))
    assert.same({ code = 'SCRIPT_ERROR', message = hidden, command = 2 },
      redacted(m:entry(5, machine.pack { { 't.guests', {} }, { 't.fail', { 'bug' } } } .. ticket(CALLERS.user))))
  end)
end)
