-- Specs, `check`, the simulator and `types` know end users and the rules of functions.
local checker = require 'spec.support.checker'
local dir, write = checker.dir, checker.write

teardown(checker.close)

local CALM = ' --seed 1 --nodes 1 --faults none'

-- Runs a command in the directory, and checks its exit status and parts of its output.
local function says(words, expected, ...)
  local status, said = checker.sh(('bin=$(realpath %s) && cd %s && timeout 600 "$bin" %s 2>&1'):format(checker.BIN, dir, words))
  assert.equal(expected, status, said)
  for _, part in ipairs { ... } do assert.truthy(said:find(part, 1, true), part .. ' is not in\n' .. said) end
  return said
end

local function service(body, name)
  name = name or 'm'
  write(name .. '.lua',
    ("local m = { name = '%s', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n%s\nreturn m\n"):format(name, body))
end

-- Each function crashes for a caller for whom it is not meant.
local NOTES = [[
m.commands.add = { allow = 'users', session = true, args = 'text', run = function(ctx, text)
  assert(ctx.user:find '^dev|')
  ctx.db.rows:put({ ctx.user, text }, ctx.call 'm.next') end }
m.commands.visit = { allow = 'guests', session = true, args = '', run = function(ctx)
  return ctx.user:find '^guest|' or ctx.fail 'NO_GUEST' end }
m.commands.purge = { allow = { role = 'staff' }, args = '', run = function(ctx) assert(ctx.claims.role) ctx.db.rows:clear(ctx.all) end }
m.commands.next = { internal = true, args = '', run = function(ctx) return ctx.id() end }
m.queries.mine = { allow = 'users', args = '', run = function(ctx) return ctx.db.rows:list { keys = { ctx.user .. '', ctx.all } } end }
m.queries.count = { args = '', run = function(ctx) assert(not ctx.claims) return ctx.db.rows:len() end }]]

before_each(function() checker.sh(('rm -rf %s/*'):format(dir)) end)

describe('a spec', function()
  it('calls as an end user, with the rules applied', function()
    service(NOTES .. [[

      m.tasks = { mail = {} }
      m.commands.mail = { allow = 'users', run = function(ctx) ctx.task('mail', ctx.claims.email) end }]])
    write('m_spec.lua', [[
      local h = require 'tidelock.test'.host 'm.lua'
      h:always(function(query) return query 'count' ~= nil end)
      local function code(_, err) return err and err.code end
      it('applies allow and internal', function()
        for user, denied in pairs { ['guest|1'] = 'mine purge next count', ['dev|ann'] = 'purge next count', anna = 'next' } do
          h.user = user
          for name, how in pairs { mine = h.query, count = h.query, purge = h.call, next = h.dry_run } do
            assert.equal(denied:find(name) ~= nil, code(how(h, name)) == 'DENIED', user .. ' ' .. name)
          end
        end
        h.user, h.claims = 'dev|bob', { role = { 'x', 'staff' } }
        assert.is_nil(code(h:batch { { 'purge' } }))
      end)
      it('keeps sessions apart', function()
        h.user, h.claims = 'dev|ann', {}
        local session = h:session()
        assert.is_nil(code(h:with { session = session }:call('add', 'a')))
        h.user = 'dev|bob'
        assert.equal('SESSION_EXPIRED', code(h:with { session = session, seq = 1 }:call('add', 'a')))
      end)
      it('plays the worker as an operator', function()
        h.user, h.claims = 'dev|ann', { email = 'ann@example.com' }
        h:call 'mail'
        assert.equal('DENIED', code(h:call('m.mail.take', 'lease', 1)))
        assert.equal('ann@example.com', h:take 'mail'.input)
      end)
      it('refuses claims that no request can carry', function()
        for _, caller in ipairs { { 'anna', { a = 1 } }, { 'dev|a', 'staff' }, { 'dev|a', { 'staff' } },
          { 'dev|a', { a = ('x'):rep(1024) } } } do
          h.user, h.claims = caller[1], caller[2]
          assert.truthy(select(2, pcall(h.call, h, 'purge')):find 'only an end user has claims')
        end
      end)]])
    says('test m_spec.lua', 0, '4 ')
  end)
end)

describe('tidelock check', function()
  it('lists what the public can reach, and calls each function as a user whom it admits', function()
    service(NOTES)
    assert.equal('public: command m.add for users; it calls m.next\npublic: command m.purge for the role staff\n'
      .. 'public: command m.visit for guests\npublic: query m.mine for users\n',
      (says('check --strict m.lua', 0)))
  end)

  it('follows ctx.call through helpers, pcall and other services', function()
    service([[m.commands.debit = { internal = true, run = function(ctx) ctx.call 'bank.note' end }
      m.commands.note = { internal = true, run = function(ctx) if ctx.db.rows:has 'x' then ctx.call 'bank.debit' end end }]], 'bank')
    service [[local function pay(ctx) return ctx.call 'bank.debit' end
      m.commands.buy = { allow = 'guests', run = function(ctx) return (pcall(pay, ctx)) end }
      m.commands.any = { allow = 'users', args = 'name:enum(note)', run = function(ctx, name) ctx.call('bank.' .. name) end }]]
    assert.equal('public: command m.any for users; it calls a computed name\n'
      .. 'public: command m.buy for guests; it calls bank.debit, bank.note\n',
      says('check m.lua bank.lua', 0))
  end)
end)

describe('the simulator', function()
  it('calls each function as a user whom it admits, also in sessions and under faults', function()
    service(NOTES)
    local said = says('sim m.lua --seed 1 --nodes 3 --strict', 0)
    assert.falsy(said:find '%d  m%.next', said)
    says('sim m.lua --exhaustive 2', 0)
  end)

  it('takes claims from a workload, and keeps them in a shrunk script', function()
    local text = "m.commands.c = { allow = 'users', run = function(ctx) if ctx.claims.n == 2 then error 'boom' end end }\n"
      .. "function m.workload(ctx) return { call = { 'c' }, claims = { n = ctx.client }, user = '%s' } end"
    service(text:format 'dev|ann')
    says('sim m.lua --shrink' .. CALM, 1, 'm.c [] as "dev|ann": SCRIPT_ERROR: m.lua:2: boom')
    says('sim m.seed1.lua', 1, 'boom')
    service(text:format 'anna')
    says('sim m.lua' .. CALM, 1, 'may also have claims')
  end)

  it('takes claims from the specs', function()
    write('m_spec.lua', "local h = require 'tidelock.test'.host 'm.lua' h.user, h.claims = 'dev|ann', { plan = 'gold' } h:call 'c'")
    service [[m.commands.c = { allow = 'users', args = '', run = function(ctx)
      if ctx.claims.plan == 'gold' and ctx.db.rows:add('n', 1) == 2 then error 'boom' end end }]]
    says('sim m.lua' .. CALM, 1, 'boom')
    says('sim m.lua --examples m.seed1.examples.lua' .. CALM, 1, 'boom')
  end)

  it('finds an order that needs two users', function()
    service [[m.commands.put = { allow = 'users', args = '', run = function(ctx) ctx.db.rows:put('last', ctx.user) end }
      m.queries.get = { allow = 'users', args = '', run = function(ctx) assert((ctx.db.rows:get 'last' or ctx.user) == ctx.user) end }]]
    local said = says('sim m.lua --exhaustive 2', 1, 'client 1: m.put', 'client 2: m.get')
    says('sim ' .. assert(said:match 'm%.order[%w.]*lua', said), 1, 'client 2: m.get')
  end)
end)

describe('types', function()
  it('omit internal functions', function()
    service(NOTES)
    for _, language in ipairs { 'ts', 'python' } do assert.falsy(says(('types --%s m.lua'):format(language), 0, 'purge'):find 'next') end
  end)
end)
