-- ctx.state: variables and maps as Lua tables. ctx_state_property_spec.lua compares random programs with plain tables.
local machine = require 'spec.support.machine'

-- A service whose command `run` and query `look` have these bodies, with `s` as ctx.state. `more` is further source.
local function module(run, look, more)
  return ([[
local m = { name = 't', version = 1, vars = { turn = 0, line = {}, winner = false }, commands = {}, queries = {}, state = { players = 'map',
  users = { row = 'name [age:int] role:text=guest', unique = { 'name' }, index = { age = 'age' } } } }
function m.commands.run(ctx, a, b) local s = ctx.state %s end
function m.queries.look(ctx, a) local s = ctx.state %s end
function m.commands.put(ctx, map, key, value, ttl) ctx.db[map]:put(key, value, ttl and { ttl = ttl } or nil) end
function m.queries.get(ctx, map, key) return ctx.db[map]:get(key) end
%s
return m]]):format(run or '', look or '', more or '')
end

local function start(...)
  local m = machine.new { t = module(...) }
  m:cost('t.put', 'players', 'ann', { score = 1, bag = { 'key' } })
  m:cost('t.put', 'players', 'bob', { score = 2, bag = {} })
  return m
end

local function ran(...)
  local m = start(...)
  return m, select(2, m:cost 't.run')
end

local function get(m, map, key) return (m:query('t.get', map, key)) end

local function refused(pattern, ...)
  local m = start(...)
  local _, err = m:call 't.run'
  assert.matches(pattern, err and err.message or 'no error')
  assert.same({ score = 1, bag = { 'key' } }, get(m, 'players', 'ann'))
end

local function deploy(m, text)
  local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = m:code_hash 't' } .. assert(machine.bundle('t', text)))
  assert(ok, not ok and err.message)
end

local PLAYER = [[
local Player = {} Player.__index = Player
function Player:win(n) self.score = self.score + n return self end
m.classes = { players = Player, winner = Player }
function m.commands.new(ctx, key) ctx.state.players[key] = setmetatable({ score = 0 }, Player) end
Class = Player]]

describe('ctx.state', function()
  it('stores variables and the rows that a command changes', function()
    local m = start 's.players[a].score = s.players[a].score + 2 s.turn = s.turn + 1 table.insert(s.line, a) return s.turn'
    assert.same({ 1, 2 }, { m:call('t.run', 'ann'), (m:call('t.run', 'bob')) })
    assert.same({ 3, 4, { 'ann', 'bob' } }, { get(m, 'players', 'ann').score, get(m, 'players', 'bob').score, get(m, 'vars', 'line') })
  end)

  it('reads back numbers of every packed size, and one-byte values', function()
    local m = start 's.turn = a return s.turn'
    for _, value in ipairs { 0, 127, 128, 255, 256, 65535, 65536, 2 ^ 32 - 1, 2 ^ 32, -1, -128, -32768, 0.5, '', 'a', true } do
      assert.equal(value, (m:call('t.run', value)))
    end
  end)

  it('counts the escapes of a key against key_bytes', function()
    local m = start 's.players[a] = 1 return true'
    m:limit('key_bytes', 16)
    for key, fits in pairs { [('\0'):rep(7)] = true, [('\0'):rep(8)] = false, [('k'):rep(14)] = true, [('k'):rep(15)] = false } do
      local ok, err = m:call('t.run', key)
      assert.equal(fits or 'TOO_LARGE', ok or err.code)
    end
  end)

  it('writes no row that is as it was', function()
    local m = start 'local p = s.players.ann p.score = a p.extra = 1 p.extra = nil'
    assert.is_true(m:cost('t.run', 1) + 35 < m:cost('t.run', 2))
  end)

  it('costs the same however many rows there are', function()
    local m = start('s.players.ann.score = a', nil, 'function m.commands.fill(ctx) for i = 1, 5000 do ctx.state.players[i] = { n = i } end end')
    local few = m:cost('t.run', 5)
    m:cost 't.fill'
    assert.equal(few, (m:cost('t.run', 6)))
  end)

  it('walks a map with pairs and next, which see the changes of the call', function()
    local m, seen = ran [[
      local seen = {}
      s.players[{ 'cy', 1 }], s.players.al = { score = 3 }, 7
      for key, p in pairs(s.players) do
        s.players.bob, s.players.zed = nil, 1
        if type(p) == 'table' then p.score = p.score * 10 end
        seen[#seen + 1] = key
      end
      return { seen, { next(s.players) }, (next(s.players, 'ann')), next(s.players, 'zed') == nil, next(s.users) == nil }]]
    assert.same({ { 'al', 'ann', { 'cy', 1 } }, { 'al', 7 }, { 'cy', 1 }, true, true }, seen)
    assert.same({ 10, 30 }, { get(m, 'players', 'ann').score, get(m, 'players', { 'cy', 1 }).score })
  end)

  it('does not take next on a large table for a change', function()
    local m = ran("for i = 1, 100 do s.line['k' .. i] = true end", 'next(s.line) local key = next(s.line) return key')
    assert.equal('k1', m:query 't.look')
  end)

  it('agrees with ctx.db, also in the tables that the call has', function()
    local m, got = ran [[
      local p = s.players.ann
      local bag = p.bag
      p.score = 5
      local sum = ctx.db.players:sum { keys = ctx.all, field = 'score' }
      ctx.db.players:add('ann', 1, 'score')
      bag[2] = p.score
      return { sum, ctx.db.players:get 'ann', ctx.db.players:take 'bob', s.players.bob == nil }]]
    assert.same({ 7, { score = 6, bag = { 'key', 6 } }, { score = 2, bag = {} }, true }, got)
    assert.same({ 'key', 6 }, get(m, 'players', 'ann').bag)
  end)

  it('is undone by pcall in place, and keeps a row that was first read inside it', function()
    local m, got = ran [[
      local bag, bob = s.players.ann.bag
      bag[2], s.turn = 'before', 1
      pcall(function()
        bag[3], s.players.ann.bag, s.turn, s.players.cy = 'lost', {}, 2, {}
        ctx.db.players:patch('bob', { score = 50 })
        bob = s.players.bob
        bob.bag[1] = 'lost'
        ctx.fail 'NO'
      end)
      bag[#bag + 1], bob.score = 'after', bob.score + 1
      return { s.turn, s.players.cy == nil }]]
    assert.same({ 1, true }, got)
    assert.same({ { 'key', 'before', 'after' }, { score = 3, bag = {} } }, { get(m, 'players', 'ann').bag, get(m, 'players', 'bob') })
  end)

  it('tells 0 from -0', function()
    local m, got = ran "local p = s.players.ann p.score = 0 pcall(function() p.score = -p.score error 'no' end) return 1 / p.score > 0"
    assert.same({ true, 0 }, { got, get(m, 'players', 'ann').score })
  end)

  it('lets a row be incomplete while pcall or another map is used', function()
    local m = ran "s.users.u = { name = 'u' } s.users.u.name = nil pcall(type, 1) ctx.db.players:get 'x' s.users.u.name = 'v'"
    assert.equal('v', get(m, 'users', 'u').name)
  end)

  it('moves and swaps rows', function()
    local m = ran 's.players.ann, s.players.bob = s.players.bob, s.players.ann s.winner = s.players.ann s.players.ann = nil s.winner.score = 9'
    assert.same({ nil, 1, 9 }, { get(m, 'players', 'ann'), get(m, 'players', 'bob').score, get(m, 'vars', 'winner').score })
  end)

  it('treats a constant as any other table in edition 1, and restores it after the call', function()
    local m = machine.new { runtime = 9,
      t = module('local p = s.players[a] or NEW s.players[a] = p p.score = p.score + 5', nil, 'NEW = { score = 0 }') }
    for _, who in ipairs { 'cy', 'di', 'cy' } do m:cost('t.run', who) end
    assert.same({ 10, 5 }, { get(m, 'players', 'cy').score, get(m, 'players', 'di').score })
  end)

  it('checks schemas, adds defaults and keeps indexes', function()
    local m, role = ran("s.users[1], s.users[2] = { name = 'a' }, { name = 'b' } s.users[1].age = 30 return s.users[1].role",
      "return (ctx.db.users:one('age', 30))", [[
      function m.commands.swap(ctx) local a, b = ctx.state.users[1], ctx.state.users[2] a.name, b.name = b.name, a.name end
      function m.commands.set(ctx, field, value) ctx.state.users[1][field] = value end
      function m.commands.reuse(ctx) ctx.state.users[1].name = 'c' ctx.state.users[3] = { name = 'b' } end]])
    assert.same({ 'guest', 1 }, { role, (m:query 't.look') })
    m:cost 't.swap'
    assert.same({ 'b', 'a' }, { get(m, 'users', 1).name, get(m, 'users', 2).name })
    assert.equal('EXISTS', select(2, m:call('t.set', 'name', 'a')).code)
    assert.equal('BAD_ARGS', select(2, m:call('t.set', 'age', 'old')).code)
    m:cost 't.reuse'
  end)

  it('keeps the expiry of a row', function()
    local m = start("s.players.x.score = 2 s.players.y = s.players.y + 1 s.users[1].name, s.users[2].name = 'b', 'a'")
    m:cost('t.put', 'players', 'x', { score = 1 }, 1000)
    m:cost('t.put', 'players', 'y', 1, 1000)
    m:cost('t.put', 'users', 1, { name = 'a' }, 1000)
    m:cost('t.put', 'users', 2, { name = 'b' })
    m:cost 't.run'
    assert.same({ { score = 2 }, 2 }, { get(m, 'players', 'x'), get(m, 'players', 'y') })
    m.now = m.now + 1000
    assert(m:due())
    assert.same({ [4] = 'a' }, { get(m, 'players', 'x'), get(m, 'players', 'y'), get(m, 'users', 1), get(m, 'users', 2).name })
  end)

  it('gives rows their class, and accepts such objects as values', function()
    local m, answer = ran("s.players.cy = { score = 1 } s.players.cy:win(1) ctx.emit('won', nil, s.players.cy) return s.players.ann:win(2)",
      'return getmetatable(s.players[a]) == Class', PLAYER)
    m:cost('t.new', 'di')
    assert.same({ 3, 2, true }, { answer.score, get(m, 'players', 'cy').score, (m:query('t.look', 'di')) })
  end)

  it('undoes what the methods of a class assign in the module', function()
    local m = start('return s.players.ann:count()', nil, [[
      local n, Player = 0, {} Player.__index = Player function Player.count() n = n + 1 return n end m.classes = { players = Player }]])
    assert.same({ 1, 1 }, { m:call 't.run', (m:call 't.run') })
  end)

  for pattern, source in pairs {
    ['module.lua:3: ctx.state has no \'tunr\'; declare'] = { 's.tunr = 1' },
    ['ctx.state.players is a map, and cannot be replaced'] = { 's.players = {}' },
    ['ctx.state.players: the key must be'] = { 's.players[print] = 1' },
    ['ctx.state.winner: it shares a table with ctx.state.players%["ann"%]'] = { 's.winner = s.players.ann' },
    ['%["bob"%].bag: it shares a table with ctx.state.players%["ann"%].bag'] = { 'local bag = s.players.ann.bag s.players.bob.bag = bag' },
    ['count the rows of a map with'] = { 'return #s.players' },
    ['the answer: value: a whole map is no value'] = { 'return s.players' },
    ['ctx.state is no value'] = { 'return { s }' },
    ['a map is not a list'] = { 'table.insert(s.players, 1)' },
    ['itself cannot be walked'] = { 'for _ in pairs(s) do end' },
    ['%["ann"%]: a query has changed it'] = { "s.players.ann.bag[2] = 'mine' ctx.call 't.look'", 's.players.ann.score = 0' },
    ['ctx.state.turn: a query does not write'] = { "ctx.call 't.look'", 's.turn = 1' },
  } do
    it('refuses: ' .. source[1], function() refused(pattern, unpack(source, 1, 3)) end)
  end

  it('refuses one table of the module in two rows of edition 1', function()
    local m = machine.new { runtime = 9, t = module('s.players.ann, s.players.bob = { bag = EMPTY }, { bag = EMPTY }', nil, 'EMPTY = {}') }
    assert.matches('%.bag: it shares a table.*`constants`', select(2, m:call 't.run').message)
  end)

  -- any_data_spec.lua has what runtime 5 does instead.
  for pattern, source in pairs {
    ['ctx.state.turn: a variable cannot be nil'] = { 's.turn = nil' },
    ['module.lua:3: ctx.state.turn: value: a function is no value'] = { 's.turn = print' },
    ['ctx.state.players%["ann"%]: value.f: a function is no value'] = { 's.players.ann.f = print' },
    ['ctx.state.line: value: a list with holes'] = { 's.line[2] = 1' },
    ['%["ann"%]: it contains itself, or one table twice'] = { 'local p = s.players.ann p.bag.owner = p' },
    ['ctx.state.line: it contains itself, or one table twice'] = { 'local t = {} s.line = { t, t }' },
    ['value.1.class: a table with a metatable'] = { 's.line[1] = { class = setmetatable({}, { __index = {} }) }' },
    ['only a whole row can have a class'] = { 's.line[1] = setmetatable({}, Class)', nil, PLAYER },
    ['ctx.state.line: the table has a metatable that'] = { 's.line = setmetatable({}, Class)', nil, PLAYER },
    ['%["ann"%]: the table has a metatable that'] = { 'setmetatable(s.players.ann, { __index = {} })' },
  } do
    it('refuses in runtime 4: ' .. source[1], function()
      local m = machine.new { runtime = 4, t = module(unpack(source, 1, 3)) }
      m:cost('t.put', 'players', 'ann', { score = 1, bag = { 'key' } })
      local _, err = m:call 't.run'
      assert.matches(pattern, err and err.message or 'no error')
    end)
  end

  it('refuses a change in a query, and allows one to a copy', function()
    local m = start(nil, 'local p = a and ctx.copy(s.players.ann) or s.players.ann p.bag[1] = 1 return p.bag')
    assert.matches('a query has changed it; change ctx.copy', select(2, m:query 't.look').message)
    assert.same({ 1 }, m:query('t.look', true))
  end)

  for pattern, more in pairs {
    ['vars must be a table like'] = 'm.vars = { 1 }',
    ['vars.f: value: a function is no value'] = 'm.vars.f = print',
    ["'players' is both a variable"] = 'm.vars.players = 1',
    ['remove it from state'] = "m.state.vars = 'map'",
    ['classes.nobody: there is no such'] = 'm.classes = { nobody = {} }',
    ['classes.line: a class is a metatable with __index'] = 'm.classes = { line = {} }',
    ['vars.deck is an object; name its class'] = 'm.vars.deck = setmetatable({}, { __index = {} })',
  } do
    it('refuses the declaration ' .. more, function() assert.matches(pattern, machine.refusal(module(nil, nil, more), 4)) end)
  end

  it('does not exist in runtime 3', function()
    assert.matches("there is no field 'vars'", machine.refusal(module(), 3))
    local m = machine.new { runtime = 3, t = "return { name = 't', version = 1, commands = { run = function(ctx) return ctx.state end } }" }
    assert.matches("ctx has no field 'state'; there are .* map db$", select(2, m:call 't.run').message)
  end)

  it('gives a new variable its row at the deploy, and keeps the values of the others', function()
    local m = start()
    deploy(m, module(nil, nil, 'm.version, m.vars.turn, m.vars.round = 2, 50, { n = 1 } m.migrate = { [m.version] = function(ctx) \z
      ctx.state.round.n = 2 end }'))
    deploy(m, module('ctx.db.vars:clear(ctx.all) return s.turn', nil, 'm.version, m.vars.turn, m.vars.limit = 3, 70, 10'))
    assert.same({ 0, { n = 2 }, 10 }, { get(m, 'vars', 'turn'), get(m, 'vars', 'round'), get(m, 'vars', 'limit') })
    assert.equal(70, m:call 't.run')
  end)

  it('sees rows through upgrade_row', function()
    local m = start()
    deploy(m, module('s.players.ann.level = s.players.ann.level + 1', nil,
      "m.version = 2 function m.upgrade_row(map, _, row) if map == 'players' then row.level = 1 end return row end"))
    m:cost 't.run'
    m:cost 't.run'
    assert.same({ 3, 1 }, { get(m, 'players', 'ann').level, get(m, 'players', 'bob').level })
  end)

  it('undoes a pcall that has read many rows, whose upgrade_row catches an error', function()
    local m = ran 'for i = 1, 500 do s.players[i] = { score = i } end'
    deploy(m, module("return (select(2, pcall(function() for _ in pairs(s.players) do end ctx.fail 'NO' end)).code)", nil,
      'm.version = 2 function m.upgrade_row(_, _, row) pcall(error) return row end'))
    assert.equal('NO', select(2, m:cost 't.run'))
  end)

  it('stores the rows of a service that ctx.call has run, and gives the caller only copies', function()
    local m = machine.new { t = module('s.line[1] = a return s.line'), caller = [[
      return { name = 'caller', version = 1, commands = { run = function(ctx)
        ctx.call('t.run', 'good')[1] = 'stolen'
        return (select(2, pcall(ctx.call, 't.bad')).code)
      end } }]] }
    deploy(m, module('s.line[1] = a return s.line', nil, 'm.version = 2 function m.commands.bad(ctx) ctx.state.line[1] = print end'))
    assert.equal('SCRIPT_ERROR', m:call 'caller.run')
    assert.same({ 'good' }, get(m, 'vars', 'line'))
  end)

  it('works in the steps of a flow, each of which is atomic', function()
    local m = ran("ctx.start('f', 'a', { n = 1 })", "return ctx.flow 'a'", [[
      m.flows = { f = function(flow, input)
        flow.step('assign', function(ctx) ctx.state.players.cy = input input.n = 2 end)
        input.n = 99
        pcall(flow.step, 'refuse', function(ctx) ctx.state.players.cy.n = 50 return nil, { code = 'NO' } end)
        pcall(flow.step, 'fail', function(ctx) ctx.state.players.cy.n = 60 ctx.fail 'NO' end)
        return flow.step('add', function(ctx) local cy = ctx.state.players.cy cy.n = cy.n + 1 return cy end)
      end }]])
    while m:status().next_due_ms <= m.now do assert(m:due()) end
    assert.same({ { n = 3 }, { n = 3 } }, { m:query('t.look').result, get(m, 'players', 'cy') })
  end)

  it('counts open rows as memory of the call', function()
    local m = start('for _, p in pairs(a and s.players or {}) do end for _ in ctx.db.players:pairs() do end')
    for i = 1, 60 do m:cost('t.put', 'players', i, { text = i .. ('x'):rep(400000) }) end
    assert(m:entry(14, machine.pack(4) .. machine.pack(0) .. machine.pack(16 * 1024 * 1024))) -- sets call_bytes
    m:cost 't.run'
    assert.matches('call_bytes', select(2, m:call('t.run', true)).message)
  end)

  it('counts the same memory whatever the order of the fields', function()
    -- The order of a hash table cannot be chosen, so the large table is the first or the last of a list.
    local m = start([[
      local row, large = {}, {}
      for i = 1, 500 do row[i], large[i] = {}, i end
      row[a] = large
      s.line = row
      local texts = { ('x'):rep(b), ('a'):rep(30000), ('b'):rep(30000), ('c'):rep(30000) }
      for _ = 1, 20000 do end]])
    assert(m:entry(14, machine.pack(4) .. machine.pack(0) .. machine.pack(256 * 1024))) -- sets call_bytes
    local function longest_text(place)
      local fits, fails = 0, 100000
      while fails - fits > 1 do
        local size = math.floor((fits + fails) / 2)
        local _, err = m:call('t.run', place, size)
        if err and assert(err.message:find 'call_bytes') then fails = size else fits = size end
      end
      assert.is_true(fits > 0 and fails < 100000)
      return fits
    end
    assert.equal(longest_text(1), longest_text(500))
  end)
end)
