-- Stored rows under a new schema: they get its defaults, and a deploy counts those that do not fit (machine/code/fitting.h).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'
local C = core.load 'machine/machine.h'

local DEPLOY, MIGRATE, RUNTIME = 8, 9, 14

local function module(version, declared, more)
  return ([[
local m = { name = 't', version = %d, state = { cards = %s, other = { row = 'n:int' } }, commands = {}, queries = {} }
function m.commands.put(ctx, key, row, ttl) ctx.db.cards:put(key, row, ttl and { ttl = ttl }) end
function m.commands.twice(ctx, key, row) ctx.db.cards:put(key, { room = 'x' }) ctx.db.cards:put(key, row) end
function m.commands.patch(ctx, key, fields) if ctx.db.cards:has(key) then ctx.db.cards:patch(key, fields) end end
function m.commands.del(ctx, key) ctx.db.cards:del(key) end
function m.queries.get(ctx, key) return ctx.db.cards:get(key) end
function m.queries.by(ctx, index, keys) return ctx.db.cards:list { by = index, keys = keys } end
function m.queries.count(ctx, index) return ctx.db.cards:count(index) end
%s
return m]]):format(version, declared, more or '')
end

local FIRST = module(1, "{ row = 'room [votes:int]', index = { votes = 'votes', f = function(_, row) return row.votes end } }")
local DEFAULT = [[{ row = 'room votes:int=7', index = { votes = 'votes', f = function(_, row) return row.votes end,
  both = { 'room', 'votes' } } }]]

local function start(rows, runtime)
  local m = machine.new { t = FIRST, runtime = runtime }
  for key = 1, rows do m:cost('t.put', key, { room = 'a', votes = key == 1 and 1 or nil }) end
  return m
end

local function send(m, text, strict)
  local facts = { kind = 'machine', mount = 't', expect = m:code_hash 't' }
  if m:info().limits.runtime < 10 then facts.strict = strict else facts.accept_misfits = not strict end
  return m:entry(DEPLOY, machine.pack(facts) .. assert(machine.bundle('t', text)))
end

local function is_busy(m) return m:status().migrating or m:status().sweeping end
local function step(m) return m:entry(MIGRATE, machine.pack(m:status().migrating and 't' or '')) end

-- Deploys, and applies the steps that follow. Returns the error, if there is one.
local function deploy(m, text, strict)
  local ok, err = send(m, text, strict)
  local failed = not ok and err or nil
  while is_busy(m) do
    ok, err = step(m)
    failed = failed or not ok and err or nil
  end
  return failed
end

local function misfits(m) return (m:query('tidelock.code', 't', 'misfits')) end

local function restarted(m)
  local built
  snapshot.with_disk(function(disk)
    assert.equal('OK', snapshot.take(m, disk, 'a'))
    built = assert(snapshot.build(disk, 'a'))
  end)
  built.now = m.now
  return built
end

for _, at_once in ipairs { 4000, 3 } do
  describe(('a new schema, with %d rows in an entry,'):format(at_once), function()
    before_each(function() C.machine_sweep_rows = at_once end)
    after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

    it('gives stored rows its defaults, also in old and new indexes, and for good', function()
      local m = start(10)
      m:cost('t.put', 11, { room = 'a' }, 1000)
      assert.is_nil(deploy(m, module(2, DEFAULT)))
      assert.same({ 10, 10, 11 }, { #m:query('t.by', 'votes', 7), #m:query('t.by', 'f', 7), #m:query('t.by', 'both', 'a') })
      assert.is_nil(deploy(m, module(3, "{ row = 'room votes:int=9' }")))
      assert.same({ 1, 7 }, { m:query('t.get', 1).votes, m:query('t.get', 10).votes })
      m.now = m.now + 1000
      assert(m:due())
      assert.is_nil(m:query('t.get', 11))
    end)

    it('shows migrate the rows without them, and keeps its old indexes until it ends', function()
      local m = start(10)
      assert.is_nil(deploy(m, module(2, DEFAULT, [[m.migrate = { [m.version] = function(ctx)
        assert(ctx.db.cards:count 'votes' == 1 and ctx.db.cards:get(2).votes == nil)
        ctx.db.cards:patch(2, { votes = 2 })
      end }]])))
      assert.same({ 2, 7, 10 }, { m:query('t.get', 2).votes, m:query('t.get', 3).votes, (m:query('t.count', 'votes')) })
    end)

    it('is refused for rows that do not fit, unless it accepts them', function()
      local m, required = start(10), "{ row = 'room votes:int' }"
      local err = deploy(m, module(2, required), true)
      assert.equal('CONFLICT', err.code)
      assert.matches('^9 rows do not fit the new schema, such as cards 2: votes is missing; .* add %-%-accept misfits@2$', err.message)
      assert.is_nil(deploy(m, module(2, required)))
      assert.equal(9, misfits(m).rows)
    end)

    for _, runtime in ipairs { 9, 10 } do
      it(('is not stopped by the misfits of runtime %d in a map whose schema stays'):format(runtime), function()
        local m, indexed = start(10, runtime), "{ row = 'room votes:int', index = { room = 'room' } }"
        assert.is_nil(deploy(m, module(2, "{ row = 'room votes:int' }")))
        assert(m:entry(C.ENTRY_RUNTIME, machine.pack(10)))
        assert.is_nil(deploy(m, module(3, indexed), true))
        assert.is_nil(deploy(m, module(4, indexed), true))
        assert.matches('misfits@5$', deploy(m, module(5, "{ row = 'room votes:int [more]' }"), true).message)
      end)
    end

    it('counts the rows that do not fit at each deploy under runtime 9, until they do; a strict deploy refuses', function()
      local m, strict = start(10, 9), "{ row = 'room votes:int' }"
      local err = deploy(m, module(2, strict), true)
      assert.equal('CONFLICT', err.code)
      assert.matches('^9 rows do not fit the new schema, such as cards 2: votes is missing', err.message)
      assert.equal(1, m:query 'tidelock.code'[1].version)
      assert.is_nil(deploy(m, module(2, strict)))
      assert.same({ rows = 9, example = 'cards 2: votes is missing' }, misfits(m))
      m:cost('t.del', 2)
      assert.is_nil(deploy(m, module(3, strict)))
      assert.equal(8, misfits(m).rows)
      assert.is_nil(deploy(m, module(4, DEFAULT), true))
      assert.is_nil(misfits(m))
    end)

    it('counts the rows as upgrade_row gives them', function()
      local m = start(10)
      assert.is_nil(deploy(m, module(2, "{ row = 'room votes:int' }",
        "function m.upgrade_row(_, key, row) assert(key ~= 4, 'four') row.votes = key ~= 5 and 0 or nil return row end")))
      assert.equal(2, misfits(m).rows)
      assert.matches('cards 4: .*four', misfits(m).example)
    end)

    it('lets migrate write rows that fit only at its end, and undoes it if they do not', function()
      local last = "{ row = 'room [votes:int] created:int owner' }"
      local blocks = [[m.migrate = { [m.version] = function(ctx)
        for key in ctx.db.cards:pairs() do ctx.db.cards:patch(key, { created = 1 }) end
        assert(not pcall(ctx.db.cards.put, ctx.db.cards, 1, {}))
        for key in ctx.db.cards:pairs() do if key ~= %d then ctx.db.cards:patch(key, { owner = 'x' }) end end
      end }]]
      local m = start(10)
      local err = deploy(m, module(3, last, blocks:format(9)))
      assert.equal('BAD_ARGS', err.code)
      assert.matches('^at the end of migrate, 1 row does not fit the new schema, such as cards 9: owner is missing', err.message)
      assert.same({ room = 'a' }, m:query('t.get', 2))
      assert.is_nil(deploy(m, module(3, last, blocks:format(0))))
      assert.same({ room = 'a', created = 1, owner = 'x' }, m:query('t.get', 9))
      assert.matches('other 1: n is missing', deploy(m, module(4, last, 'm.migrate = { [m.version] = function(ctx) \z
        ctx.db.other:put(1, {}) end }')).message)
    end)

    it('is refused if its defaults exceed the quota', function()
      local m = start(200)
      assert(m:limit('quota', 65536))
      assert.matches('beyond the limit quota', deploy(m,
        module(2, ("{ row = 'room [votes:int] note:text=%s' }"):format(('x'):rep(400)))).message)
    end)

    it('changes no row in runtime 3', function()
      local m = start(10, 3)
      assert.is_nil(deploy(m, module(2, DEFAULT)))
      assert.same({ room = 'a' }, m:query('t.get', 2))
    end)
  end)
end

describe('a new schema on a large map', function()
  before_each(function() C.machine_sweep_rows = 3 end)
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  it('is not checked again by a deploy that keeps it', function()
    assert.is_false(select(2, send(start(10), (FIRST:gsub('version = 1', 'version = 2')))).migrating)
  end)

  it('makes the next deploy wait until all defaults are stored', function()
    local m = start(20)
    assert(send(m, module(2, "{ row = 'room votes:int=7' }")))
    while m:status().waiting do step(m) end
    assert.equal('BUSY', select(2, send(m, module(3, "{ row = 'room votes:int=9' }"))).code)
    assert.equal(7, snapshot.query(m, 't.get', 20).votes)
  end)

  it('is exported with its defaults while they are being stored', function()
    local m = start(20)
    assert(send(m, module(2, "{ row = 'room votes:int=7' }")))
    while m:status().waiting do step(m) end
    snapshot.with_disk(function(disk)
      assert.equal('OK', snapshot.take(m, disk, 'a'))
      for _, from in ipairs { { machine = m }, { part = { disk = function() return disk, 'a' end } } } do
        local file = io.tmpfile()
        assert(require 'tools.native.map_export'(from, 't', 'cards', file, false))
        file:seek 'set'
        assert.equal(19, select(2, file:read '*a':gsub('"votes":7', '')))
        file:close()
      end
    end)
  end)

  it('is checked by the next deploy if the runtime has risen while it waited', function()
    local m = start(10, 3)
    assert(send(m, module(2, DEFAULT)))
    assert(m:entry(RUNTIME, machine.pack(4)))
    while is_busy(m) do step(m) end
    assert.is_nil(deploy(m, module(3, DEFAULT)))
    assert.same({ 7, 9 }, { m:query('t.get', 2).votes, #m:query('t.by', 'votes', 7) })
  end)

  it('keeps replicas equal if one restarts during a migration that is then undone', function()
    local m = start(10)
    assert(send(m, module(2, DEFAULT, 'm.migrate = { [m.version] = function() end }')))
    local other = restarted(m)
    for _, one in ipairs { m, other } do
      assert(one:entry(DEPLOY, machine.pack { kind = 'machine', mount = 't', expect = one:code_hash 't', abort = true }))
      while one:status().migrating do step(one) end
      assert(send(one, module(2, DEFAULT)))
      step(one)
    end
    assert.equal(m:digest(), other:digest())
  end)

  it('serves throughout, and ends with exact rows, indexes and counts, whatever is written or restarted meanwhile', function()
    local first, last = seeds.range(40)
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local m, other, model = start(0), start(0), {}
      local function both(f, ...)
        f(m, ...)
        f(other, ...)
        assert.equal(m:digest(), other:digest(), 'seed ' .. seed)
      end
      local function write(is_new)
        local key, votes, kind = math.random(20), math.random(0, 3), math.random(4)
        local row = { room = not is_new and math.random(8) == 1 and 'too long' or 'a', votes = votes > 1 and votes or nil }
        if kind == 1 then
          model[key] = nil
          both(m.cost, 't.del', key)
        elseif kind == 2 then
          if model[key] then model[key].room = 'b' end
          both(m.cost, 't.patch', key, { room = 'b' })
        else
          model[key] = row
          both(m.cost, kind == 3 and 't.put' or 't.twice', key, row)
        end
      end
      for _ = 1, 40 do write() end
      both(send, module(2, (DEFAULT:gsub("'room votes", "'room:text(1..1) votes"))))
      local counted
      while is_busy(m) or not counted do
        local is_new = not m:status().waiting
        if is_new and not counted then
          counted = 0
          for _, row in pairs(model) do counted = counted + (row.room == 'too long' and 1 or 0) end
          assert.equal(counted, (misfits(m) or { rows = 0 }).rows, 'seed ' .. seed)
        end
        write(is_new)
        local rows = 0
        for key, row in pairs(model) do
          rows = rows + 1
          assert.same({ room = row.room, votes = row.votes or is_new and 7 or nil }, m:query('t.get', key), 'seed ' .. seed)
        end
        for _, index in ipairs(is_new and { 'votes', 'f', 'both' } or {}) do assert.equal(rows, m:query('t.count', index), 'seed ' .. seed) end
        if math.random(6) == 1 then other = restarted(other) end
        both(step)
      end
    end
  end)
end)
