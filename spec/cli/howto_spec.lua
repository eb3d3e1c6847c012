-- Runs the snippets of lua/help/howto.md. Those marked `sh` need a cluster with the examples, so spec/live/manual_spec.lua runs them.
-- Needs: node
local P, users = require 'spec.support.processes', require 'spec.support.users'

local file = assert(io.open 'lua/help/howto.md')
local PAGE = file:read '*a'
file:close()

local SERVICE = PAGE:match '```lua\n(.-)return app\n```'

-- By the start of its heading, what a snippet must do. `h` hosts the service with all snippets but the migration.
local CHECKS = {
  ['Paginate'] = [[
    for i = 1, 25 do call('post', 'p' .. i) end
    local first = query 'posts'
    assert.same({ 20, 5 }, { #first.rows, #query('posts', first.next).rows })]],
  ['Show a live feed'] = [[
    local ids = {}
    for i = 1, 25 do ids[i] = call('post', 'p' .. i) end
    assert.same({ ids[6], 0 }, { query 'feed_start', query('feed_start', ids[6]) })
    assert.same({ 20, 5 }, { #query('feed', ids[6]), #query('feed', 0, ids[6]) })]],
  ['Generate'] = [[assert.is_true(call('post', 'a') < call('post', 'b'))]],
  ['Update a row'] = [[
    call('tag', call('post', 'a'), 'hot')
    assert.same({ 'hot' }, only_post().tags)]],
  ['Delete or remove'] = [[
    call('remove', call('post', 'a'))
    assert.is_nil(only_post())]],
  ['Delete old rows'] = [[
    call('story', 'a')
    h:advance(24 * 3600 * 1000 - 1)
    assert.equal('a', only_post().text)
    h:advance(1)
    assert.is_nil(only_post())]],
  ["Delete one user's"] = [[
    for _, key in ipairs { { 'dev|ann', 1 }, { 'dev|ann', 2 }, { 'dev|anna', 1 } } do call('put', 'notes', key, 'a') end
    call('forget', 'dev|ann')
    assert.holds(h, 'app.notes', { ['["dev|anna",1]'] = 'a' })]],
  ['Reset'] = [[
    call('post', 'a')
    assert.equal(1, call 'reset')
    assert.is_nil(only_post())]],
  ['Sort'] = [[
    for name, points in pairs { a = 2, b = 5, c = 1 } do call('rate', name, points) end
    assert.same({ { name = 'b', points = 5 }, { name = 'a', points = 2 }, { name = 'c', points = 1 } }, query 'top')]],
  ['Filter'] = [[
    call('post', 'red fox')
    call('post', 'owl')
    assert.same({ { text = 'red fox', tags = {} } }, query('search', 'fox'))]],
  ['Relate rows'] = [[
    call('put', 'accounts', 'ann', { email = 'a' })
    call('put', 'posts', 1, { author = 'ann' })
    assert.equal('a', query('author', 1).email)
    assert.is_nil(query('author', call('post', 'anonymous')))]],
  ['Keep several rooms'] = [[
    call('say', 'red', 'a')
    call('say', 'redder', 'b')
    call('say', 'red', 'c')
    assert.is_nil(only_post())
    assert.same({ { text = 'c' }, { text = 'a' } }, query('chat', 'red'))]],
  ['Keep a queue'] = [[
    call('post', 'kept')
    call('push', 2, 'a')
    call('push', 1, 'b')
    call('push', 1, 'c')
    for _, text in ipairs { 'b', 'c', 'a' } do assert.equal(text, call 'pop'.text) end
    assert.is_nil(call 'pop')
    assert.equal('kept', only_post().text)]],
  ['Make a field unique'] = [[
    call('put', 'accounts', 1, { email = 'a' })
    assert.equal('EXISTS', refusal('put', 'accounts', 2, { email = 'a' }))]],
  ['Validate'] = [[assert.equal('BAD_ARGS', refusal('rate', 'ann', 6))]],
  ['Run a transaction'] = [[
    call('put', 'accounts', 'a', { email = 'a', balance = 5 })
    call('put', 'accounts', 'b', { email = 'b' })
    call('transfer', 'a', 'b', 3)
    assert.equal('NO_FUNDS', refusal('transfer', 'a', 'b', 3))
    assert.holds(h, 'app.accounts', { a = { email = 'a', balance = 2 }, b = { email = 'b', balance = 3 } })]],
  ['Compare and set'] = [[
    local id = call('post', 'a')
    call('edit', id, 'a', 'b')
    assert.equal('CONFLICT', refusal('edit', id, 'a', 'c'))
    assert.equal('b', only_post().text)]],
  ['Get the current time'] = [[
    local roll = call 'roll'
    assert.same({ h:now(), os.date('!%F', h:now() / 1000) }, { roll.at, roll.day })
    assert.is_true(roll.dice >= 1 and roll.dice <= 6)]],
  ['Schedule'] = [[
    call('rate', 'ann', 1)
    h:advance(24 * 3600 * 1000)
    assert.holds(h, 'app.scores', {})]],
  ['End a turn'] = [[
    call('move', 'g')
    h:advance(20000)
    call('move', 'g')
    h:advance(29999)
    assert.is_nil(h:state 'app.turns'.g.forfeited)
    h:advance(1)
    assert.is_true(h:state 'app.turns'.g.forfeited)
    assert.equal('TOO_LATE', refusal('move', 'g'))]],
  ['Rate limit'] = [[
    h.user = 'guest|1'
    for _ = 1, 10 do call 'ping' end
    assert.equal('TOO_OFTEN', refusal 'ping')
    h:advance(60000)
    call 'ping']],
  ['Print'] = [[query('inspect', call('post', 'printed'))]], -- its output is checked below
  ['Share code'] = [[assert.equal(120, query('quote', 100))]],
  ['Call an external'] = [[
    call('welcome', 'ann')
    h:take 'send':succeed 'queued'
    assert.holds(h, 'app.sent', { ann = 'queued' })]],
  ['Check a charge'] = [[
    for _, id in ipairs { 'paid', 'declined', 'unknown' } do call('start', 'pay', id) end
    h:take 'charge':succeed 'receipt'
    h:take 'charge':refuse 'DECLINED'
    local charge = h:take 'charge'
    charge:fail { code = 'TIMED_OUT', retry = false }
    assert.same({ 'receipt', 'DECLINED' }, { h:show 'paid'.result, h:show 'declined'.error.code })
    h:take 'find_charge':refuse 'NOT_FOUND'
    call('app.tasks.reopen', 'unknown')
    h:retry 'unknown'
    local question = h:take 'find_charge'
    question:succeed 'found'
    assert.same({ charge.key, 'found', {} }, { question.input, h:show 'unknown'.result, h:tasks 'find_charge' })
    assert.is_nil(h:take 'charge')]],
  ['Wait for another'] = [[
    call('start', 'parent', 'p')
    h:advance(0)
    assert.equal(42, h:show 'p'.result)]],
  ['Rename or remove'] = [[
    call('post', 'a')
    assert(h:deploy 'app=Rename.lua')
    assert.same({ body = 'a', tags = {} }, only_post())]],
  ['Convert the input'] = [[
    call('start', 'refund', 'old', { amount = 2500 })
    h:advance(0)
    assert(h:deploy 'app=Rename.lua')
    call('start', 'refund', 'new', { cents = 700 })
    h:advance(0)
    h:advance(24 * 3600 * 1000)
    assert.same({ { cents = 2500 }, { cents = 700 } }, { h:take 'refund'.input, h:take 'refund'.input })]],
  ["Change a call's arguments"] = [[
    h = require 'tidelock.test'.host { app = 'app.lua', shop = 'shop1.lua' }
    call 'shop.sell'
    assert(h:deploy 'shop=shop2.lua')
    call 'shop.sell'
    assert(h:deploy 'app=required.lua')
    call 'shop.sell'
    assert.holds(h, 'app.totals', { EUR = 5, USD = 10 })
    assert.equal('BAD_ARGS', refusal('app.book', 5))]],
  ['Run a game loop'] = [[
    call 'play'
    for _ = 1, 10 do h:advance(100) end
    assert.equal(10, h:state 'app.vars'.ticks)]],
  ['Notice that a player'] = [[
    local session = h:session { ttl = 5000 }
    succeeds(h:with { session = session }:call('join', 'ann'))
    assert.equal('ann', select(2, next(h:state 'app.online')))
    h:advance(6000)
    assert.holds(h, 'app.online', {})]],
}

local PRELUDE = [[
local h
before_each(function() h = require 'tidelock.test'.host 'app.lua' end)
local function succeeds(result, err)
  assert.is_nil(err)
  return result
end
local function call(name, ...) return succeeds(h:call(name, ...)) end
local function query(name, ...) return succeeds(h:query(name, ...)) end
local function refusal(name, ...) return select(2, h:call(name, ...)).code end
local function only_post() return select(2, next(h:state 'app.posts')) end
]]

local HELPERS = [[
function app.commands.put(ctx, map, key, row) ctx.db[map]:put(key, row) end
function app.commands.start(ctx, name, id, input) ctx.start(name, id, input) end
]]

local CALLER = "return { name = 'shop', version = %d, commands = { sell = function(ctx) ctx.call('app.book', %s) end } }"

-- Returns the page's snippets in one language: a list of { heading, code }.
local function snippets(language)
  local list = {}
  for heading, text in PAGE:gsub('\n## ', '\n\1'):gmatch '\1([^\n]+)([^\1]*)' do
    for code in text:gmatch('```' .. language .. '\n(.-)```') do list[#list + 1] = { heading = heading, code = code } end
  end
  return list
end

local function check_of(heading)
  for start, check in pairs(CHECKS) do
    if heading:sub(1, #start) == start then return check end
  end
  error('no check runs the snippet of: ' .. heading)
end

describe('the how-tos', function()
  local p
  before_each(function()
    p = P.new(1)
    p:write('prices.lua', 'return { gross = function(net) return net * 1.2 end }\n')
  end)
  after_each(function() p:close() end)

  it('have Lua that does what they say', function()
    local service, migrations, spec = SERVICE .. HELPERS, {}, PRELUDE
    for _, one in ipairs(snippets 'lua') do
      if one.code:find 'app%.migrate' then migrations[one.heading:match '%a+'] = one.code else service = service .. one.code end
      spec = spec .. ('it(%q, function()\n%s\nend)\n'):format(one.heading, check_of(one.heading))
    end
    for name, migration in pairs(migrations) do p:write(name .. '.lua', service .. migration .. 'return app\n') end
    p:write('shop1.lua', CALLER:format(1, '5'))
    p:write('shop2.lua', CALLER:format(2, "5, 'USD'"))
    p:write('required.lua', service:gsub('=EUR', '') .. 'app.version = 2\nreturn app\n')
    p:says('check ' .. p:write('app.lua', service .. 'return app\n'), 0)
    p:says('test ' .. p:write('app_spec.lua', spec), 0, 'text = "printed"')
  end)

  it('declare the arguments of each command and query, so that a mistyped option is refused', function()
    local source = SERVICE
    for _, one in ipairs(snippets 'lua') do source = source .. one.code end
    local app = assert(load(source .. 'return app', 'howto', 't', { require = function() end }))()
    for _, functions in ipairs { app.commands, app.queries } do
      for name, declared in pairs(functions) do assert.truthy(type(declared) == 'table' and declared.args, name) end
    end
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('app.lua', source .. 'return app')))
    p:ready()
    local id = p:says('call app.post 007', 0):match '%d+'
    p:says('call --dry_run app.reset', 2)
    p:says('call app.tag ' .. id .. ' hot', 0)
    p:says('query app.search 007', 0, 'hot')
  end)

  it('have a live feed that loses and repeats no row #node', function()
    local service, feed = SERVICE, snippets 'js'[1]
    for _, one in ipairs(snippets 'lua') do
      if one.heading == feed.heading or one.heading:find '^Generate' or one.heading:find '^Delete or' then service = service .. one.code end
    end
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('app.lua', service .. 'return app')))
    p:ready()
    local status, said = P.sh(('node spec/live/clients/feed.mjs 127.0.0.1:%d %s 2>&1'):format(p.ports[1], p:write('feed.mjs', feed.code)))
    assert.equal(0, status, said)
  end)

  it('have a worker that posts its input to a webhook', function()
    local service, worker = SERVICE, snippets 'bash'[1]
    for _, one in ipairs(snippets 'lua') do
      if one.heading == worker.heading then service = service .. one.code end
    end
    local app = p:write('app.lua', service .. [[
      app.commands.hook = { args = 'to', run = function(ctx, to) ctx.state.posts[to] = 'posted' end }
      function app.queries.outcome(ctx, to) return { ctx.state.posts[to], ctx.state.sent[to] } end
      return app]])
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, app))
    p:ready()
    local script = p:write('send.sh', worker.code)
    P.sh('chmod +x ' .. script)
    local command = PAGE:match '`tidelock (work .-)`':gsub('%./send%.sh', script)
    p:background(command, 'worker', ('WEBHOOK_URL=http://127.0.0.1:%d/v1/app/hook '):format(p.ports[1]))
    p:says('call app.welcome ann', 0)
    p:wait('the result', function() return p:says('query app.outcome ann', 0) == '["posted",true]\n' end)
  end)

  it("start a node that allows an origin, and refresh a provider's keys", function()
    local _, refresh, start = unpack(snippets 'bash')
    assert.equal(3, #snippets 'bash')
    local address = '127.0.0.1:' .. p.ports[1]
    local config = p:write('node.lua', ("return { cluster = '1=%s', machine = { kv = 'examples/kv.lua' } }"):format(address))
    P.mark_as_founder(p:path 'n1')
    p:start(1, 'n1', (start.code:match '^tidelock start (.-)\n':gsub('node%.lua', config)))
    p:ready()
    for origin, is_allowed in pairs { ['https://shop.example'] = true, ['https://other.example'] = false } do
      local _, answer = P.sh(("curl -si -H 'Origin: %s' http://%s/v1/kv/count"):format(origin, address))
      assert.equal(is_allowed, answer:find('Access-Control-Allow-Origin', 1, true) ~= nil, answer)
    end

    users.trust(p)
    local published = p:write('published.json', (p:read 'jwks.json':gsub('"spec"', '"rotated"')))
    local binary = select(2, P.sh('realpath ' .. P.BIN)):match '%S+'
    local script = p:write('refresh.sh', (refresh.code:gsub('tidelock', binary)))
    local status, said = P.sh(('cd %s && JWKS_URI=file://%s TIDELOCK_TO=%s sh %s 2>&1'):format(p.dir, published, address, script))
    assert.equal(0, status, said)
    p:says('users list --json', 0, 'rotated')
  end)
end)
