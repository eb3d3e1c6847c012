-- A client that may only read never writes, also while a deploy makes a command of a query (replica/requests/access.c).
local core = require 'spec.support.core'
local W = require 'spec.support.replicas'
local C = core.load('replica/replica.h', 'tools/sim/cluster/world_private.h')

local TOKEN = core.ffi.new('uint8_t[32]', ('\171'):rep(32))
local CLIENTS = {
  { 'a token', row = 'anna', hash = ('ab'):rep(32), caller = { closed = true, token = TOKEN } },
  { 'no token, in a cluster with a key', row = 'anonymous', hash = '', caller = { closed = true } },
  { 'no token, in a cluster without a key', row = 'anonymous', hash = '', caller = {} },
}

-- The version 1 has the query `look`. In later ones it is a command, which `seen` counts.
local function shop(version, state)
  local look = "look = function(ctx) return ctx.db.seen:add('x', 1) end"
  return ([[return { name = 'shop', version = %d, state = { seen = 'map', items = %s },
    commands = { fill = function(ctx) for i = 1, 200 do ctx.db.items:put(i, { tag = i }) end return true end, %s },
    queries = { seen = function(ctx) return ctx.db.seen:get 'x' or 0 end, %s } }]])
    :format(version, state or "'map'", version > 1 and look or '', version > 1 and '' or "look = function() return 'read' end")
end
local INDEXED, LOOK = "{ row = '[tag:any] ...', index = { tag = 'tag' } }", { 'shop.look', {} }
local RAW = [[return { name = 'raw', version = 1, apply = function() return 'command' end, query = function() return 'query' end }]]

-- The client may read `shop` and `raw`, and write `counter`. -> the world, its leader, how the client asks
local function world(client, seed)
  local bundles = W.bundles { counter = W.counter, shop = shop(1), raw = RAW }
  local w = W.formed { seed = seed, bundles = bundles, sweep_rows = 4, gathers = true }
  local roles = { shop = 'read', raw = 'read', counter = 'write' }
  assert.is_true(w:call(w:leader(), 'tidelock.tokens', client.row, client.hash, roles, 0).ok)
  assert.is_true(w:call(w:leader(), 'shop.fill').ok)
  w:run(1000)
  return w, w:leader(), { caller = core.ffi.new('struct replica_caller', client.caller), timeout = 20000 }
end

-- Begins a deploy. -> its request
local function deploy(w, node, code)
  for _, one in ipairs(w:query(node, 'tidelock.code').value) do
    if one.mount == 'shop' then
      return w:ask(node, { timeout = 20000 }, 'tidelock.deploy', { kind = 'machine', mount = 'shop', expect = one.hash },
        (W.bundle('shop', code)))
    end
  end
end

local function with(how, more) return setmetatable(more, { __index = how }) end
local function hang(w, node, ms) C.replica_world_hang_machine(w.world, node, ms) end
local function never_wrote(w)
  w:equal()
  assert.equal(0, w:query(w:leader(), 'shop.seen').value)
end

for _, client in ipairs(CLIENTS) do
  describe('a reader with ' .. client[1], function()
    it('runs no command by a batch that comes behind a deploy', function()
      for seed = 1, 8 do -- in some, the leader proposes both in one turn
        local w, leader, how = world(client, seed)
        assert.same({ 'read' }, w:wait(w:ask(leader, how, 'tidelock.batch', LOOK)).value)
        local deployed = deploy(w, leader, shop(2))
        for node = 0, 2 do hang(w, node, 100) end
        local asked = { w:ask(leader, how, 'tidelock.batch', LOOK), w:ask((leader + 1) % 3, how, 'tidelock.batch', LOOK),
          w:ask(leader, how, 'tidelock.batch', { 'counter.add', { 'x' } }, LOOK) }
        assert.is_true(w:wait(deployed).ok)
        never_wrote(w)
        for _, one in ipairs(asked) do assert.equal('DENIED', w:wait(one).code) end
      end
    end)

    it('runs none at a leader that has started with the deploy in its log', function()
      local w, leader, how = world(client)
      for node = 0, 2 do assert.is_true(w:snapshot(node).ok) end
      assert.is_true(w:wait(deploy(w, leader, shop(2))).ok)
      for node = 0, 2 do w:crash(node) end
      for node = 0, 2 do
        w:start(node)
        hang(w, node, 3000)
      end
      w:until_true('one leads', function() return w:leader() ~= W.NOBODY end)
      assert.equal('DENIED', w:wait(w:ask(w:leader(), how, 'tidelock.batch', LOOK)).code)
      never_wrote(w)
    end)
  end)
end

describe('a reader', function()
  -- Begins a request, and adds it to a list. False: the node has refused it at once.
  local function admitted(asked, w, ...)
    local ok, number = pcall(w.ask, w, ...)
    if ok then asked[#asked + 1] = number else assert.matches('not admitted', number) end
    return ok
  end

  it('is served between the steps that build an index, and runs no command behind the last', function()
    local w, leader, how = world(CLIENTS[1])
    assert.is_true(w:wait(deploy(w, leader, shop(2, INDEXED))).ok)
    local asked, served = {}, 0
    while #asked < 2000 and admitted(asked, w, leader, how, 'tidelock.batch', LOOK) do w:run(1) end
    never_wrote(w)
    for _, one in ipairs(asked) do served = served + (w:wait(one).ok and 1 or 0) end
    assert.is_true(served > #asked / 2 and served < #asked, served .. ' of ' .. #asked)
  end)

  it('is served while deploys follow each other without a pause', function()
    local w, leader, how = world(CLIENTS[1])
    local bundle, asked = W.bundle('shop', shop(2)), {}
    for i = 1, 300 do
      w:ask(leader, {}, 'tidelock.deploy', { kind = 'machine', mount = 'shop', expect = '' }, bundle) -- the machine refuses it
      if i % 20 == 0 then asked[#asked + 1] = w:ask(leader, with(how, { timeout = 100 }), 'counter.add', 'x') end
      w:run(1)
    end
    for i, one in ipairs(asked) do assert.equal(i, w:wait(one).value, w:reply(one).message) end
  end)

  it('holds up no writer while it waits for a deploy', function()
    local w, leader, how = world(CLIENTS[1])
    deploy(w, leader, shop(2))
    local first, second = w:ask(leader, how, 'counter.add', 'x'), w:ask(leader, {}, 'counter.add', 'x')
    assert.same({ 2, 1 }, { w:wait(first).value, w:wait(second).value })
  end)

  it('keeps the order of its commands while a batch waits for a deploy', function()
    local w, leader, how = world(CLIENTS[1])
    deploy(w, leader, shop(2))
    local first = w:ask(leader, how, 'tidelock.batch', { 'counter.add', { 'x' } }, { 'shop.seen', {} })
    local second = w:ask(leader, how, 'counter.add', 'x')
    assert.same({ { 1, 0 }, 2 }, { w:wait(first).value, w:wait(second).value })
  end)

  it('gets no answer of the new command by a single call, a live query or a dry run', function()
    for seed = 1, 10 do
      local w, leader, how = world(CLIENTS[1], seed)
      local deployed = deploy(w, leader, shop(2))
      local asked, dry = {}, with(how, { dry_run = true })
      C.replica_world_slow(w.world, leader, 2, 10)
      while not C.replica_world_settled(w.world, deployed) do
        for node = 0, 2 do
          admitted(asked, w, node, how, 'shop.look')
          admitted(asked, w, node, how, 'tidelock.live', 'shop.look')
          admitted(asked, w, node, dry, 'shop.look')
          admitted(asked, w, node, dry, 'tidelock.batch', LOOK)
        end
        w:run(1)
      end
      for _, one in ipairs(asked) do
        local reply = w:wait(one)
        local answer = type(reply.value) == 'table' and reply.value.answer or reply.value
        assert.not_equal(1, type(answer) == 'table' and answer[1] or answer)
      end
      never_wrote(w)
    end
  end)

  it('tries no command of a service that dispatches itself, by a dry run that it calls a query', function()
    local w, leader, how = world(CLIENTS[1])
    assert.equal('query', w:wait(w:ask(leader, with(how, { query = true }), 'raw.any')).value)
    assert.has_error(function() w:ask(leader, with(how, { query = true, dry_run = true }), 'raw.any') end, 'not admitted')
    assert.equal('DENIED', w:wait(w:ask((leader + 1) % 3, { user = 'anna', query = true, dry_run = true }, 'raw.any')).code)
  end)
end)
