-- Random numbers follow from the cluster's secret (machine/apply/secret.h, script/language/random_stream.h).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local snapshot = require 'spec.support.snapshot'
local C, ffi = core.load('base/sha256.h', 'machine/apply/run_entry.h', 'machine/snapshot/compare.h'), core.ffi

local SECRET, OTHER = ('secret-1'):rep(4), ('secret-2'):rep(4)

local DICE = [[
  local function draws(ctx, count)
    local list = {}
    for i = 1, count or 5 do list[i] = i % 2 == 0 and math.random() or ctx.random() end
    return list
  end
  return { name = 'dice', version = 1, state = { rows = 'map' },
    commands = {
      draw = draws,
      uuid = function(ctx) return ctx.uuid() end,
      around = function(ctx, count) return { draws(ctx, count), ctx.call('b.draw'), ctx.call('b.peek'), ctx.call('b.draw'), draws(ctx) } end,
      arm = function(ctx) for key = 1, 2 do ctx.after(1, 'keep', key) end end,
      start = function(ctx) ctx.start('deal', 'one') end,
      go = function(ctx) ctx.signal('one', 'go') end },
    timers = { keep = function(ctx, key) ctx.db.rows:put(key, draws(ctx)) end },
    flows = { deal = function(flow)
      math.randomseed(7)
      local seeded, drawn = math.random(1e9), flow.step('draw', draws)
      flow.step('first', function(ctx) ctx.db.rows:put('first', { seeded, drawn }) end)
      flow.wait 'go'
      flow.step('second', function(ctx) ctx.db.rows:put('second', { seeded, drawn }) end)
    end },
    queries = { peek = draws, other = draws, row = function(ctx, key) return ctx.db.rows:get(key) end } }]]

---@param m table
---@param secret string
---@param runtime? integer
local function draw_secret(m, secret, runtime) assert(m:entry(C.ENTRY_RUNTIME, machine.pack(runtime or 10) .. machine.pack(secret))) end

---@param secret string
---@param runtime? integer
local function cluster(secret, runtime)
  local m = machine.new { a = DICE, b = DICE, runtime = 9 }
  draw_secret(m, secret, runtime)
  return m
end

local function run_timers(m)
  m.now = m.now + 10
  while m:status().next_due_ms <= m.now do m:due() end
end

local function dry_run(m, name)
  return machine.unpack(select(2, m.own:try(name, machine.pack { n = 0 }, nil, 0))).answer
end

local function query_as(m, user)
  return (machine.unpack(select(2, m.own:query('a.peek', machine.pack { n = 0 }, 0, machine.pack { '', 0, 0, user }))))
end

---@param lists any[] numbers, in nested lists
---@param seen? table<number, true>
---@return integer count
local function assert_distinct(lists, seen)
  local count = 0
  seen = seen or {}
  for _, item in ipairs(lists) do
    if type(item) == 'table' then
      count = count + assert_distinct(item, seen)
    else
      assert.is_nil(seen[item])
      seen[item], count = true, count + 1
    end
  end
  return count
end

-- Draws in every way that a service can.
local function all_draws(m)
  local lists = { dry_run(m, 'a.draw'), m:call 'a.draw', m:query 'a.peek', m:query 'b.peek', m:query 'a.other', m:query('a.peek', 5),
    query_as(m, 'ann'), query_as(m, 'bob'), m:call 'a.around', m:batch { { 'a.draw', {} }, { 'a.peek', {} }, { 'a.draw', {} } },
    m:query 'a.peek', (m:call 'a.uuid') }
  m:call 'a.arm'
  run_timers(m)
  return { lists, m:query('a.row', 1), m:query('a.row', 2), (m:query 'a.peek') }
end

describe('random numbers under runtime 10', function()
  it('are never shared by commands, queries, users, dry runs, mounts, parts of a batch or timers', function()
    assert.equal(5 * 20 + 1, assert_distinct(all_draws(cluster(SECRET))))
  end)

  it('all depend on the secret, and repeat with it', function()
    assert_distinct { all_draws(cluster(SECRET)), all_draws(cluster(OTHER)) }
    assert.same(all_draws(cluster(SECRET)), all_draws(cluster(SECRET)))
  end)

  it('of a callee do not depend on how many its caller has drawn', function()
    assert.same(cluster(SECRET):call('a.around', 1)[2], cluster(SECRET):call('a.around', 9)[2])
  end)

  it('of a policy depend on the secret, and are not those of its input', function()
    local function reviewed(secret)
      local m = membership.new { 1, policy = [[return { name = 'p', every = '1s', input = 'a.peek', review = function(ctx, view)
        return { wait = 1000, why = ('%.15f %.15f'):format(ctx.random(), view.input[1]) } end }]] }
      assert(m:entry(C.ENTRY_BUNDLE, machine.bundle('a', DICE)))
      draw_secret(m, secret)
      m:observe()
      return { m:membership().waiting.why:match '(%S+) (%S+)' }
    end
    assert.equal(4, assert_distinct { reviewed(SECRET), reviewed(OTHER) })
  end)

  it('are SHA-256 in counter mode, under an HMAC of the entry', function()
    local m, seed, key, block = cluster(SECRET), core.buffer(), ffi.new 'uint8_t[32]', ffi.new 'uint64_t[4]'
    local drawn = m:call('a.draw', 6)
    C.pack_u64(seed, C.machine_seed(m.m.cluster_id, m.index))
    local identity = '\0' .. core.buffer_text(seed) .. machine.pack(m.index) .. '\0'
    C.sha256_hmac(SECRET, #SECRET, identity, #identity, key)
    for i = 0, 5 do
      C.sha256(ffi.string(key, 32) .. ffi.string(ffi.new('uint64_t[2]', 1, i - i % 4), 16), 48, ffi.cast('uint8_t *', block))
      assert.equal(tonumber(block[i % 4] / 2048) / 2 ^ 53, drawn[i + 1])
    end
  end)

  it('of a query repeat on the same state, at any time and on any thread', function()
    local m = cluster(SECRET)
    local first = m:query 'a.peek'
    m.query_now = m.now + 5000
    assert.same(first, m:query 'a.peek')
    assert.same(first, snapshot.query(m, 'a.peek'))
  end)

  it('cost what they did', function()
    for _, name in ipairs { 'a.draw', 'a.uuid' } do assert.equal(cluster(SECRET, 9):cost(name), (cluster(SECRET):cost(name))) end
  end)

  it('do not change what a flow has drawn before the switch', function()
    local m = cluster(SECRET, 9)
    m:call 'a.start'
    run_timers(m)
    draw_secret(m, SECRET)
    m:call 'a.go'
    run_timers(m)
    assert.same(assert(m:query('a.row', 'first')), m:query('a.row', 'second'))
  end)
end)

describe('runtime 9', function()
  it('takes no secret, and a query repeats the numbers of the last command', function()
    local m, other = cluster(SECRET, 9), cluster(OTHER, 9)
    assert.equal(other:digest(), m:digest())
    assert.is_false(m:status().lacks_secret)
    assert.same(m:call 'a.draw', m:query 'b.peek')
  end)
end)

describe('the secret', function()
  it('is in a snapshot, and a restored cluster lacks one until it draws its own', function()
    local m = cluster(SECRET)
    snapshot.with_disk(function(disk)
      assert.equal('OK', (snapshot.take(m, disk, 'file')))
      local built = assert(snapshot.build(disk, 'file'))
      assert.is_false(built:status().lacks_secret)
      assert.same(all_draws(m), all_draws(built))
      C.machine_begin_anew(built.m, 0)
      built:entry(C.ENTRY_CONFIGURATION, 'other founders')
      assert.is_true(built:status().lacks_secret)
      draw_secret(built, OTHER)
      assert.is_false(built:status().lacks_secret)
    end)
  end)

  it('is not in an export', function()
    snapshot.with_disk(function(disk, path)
      for name, lossy in pairs { backup = false, export = true } do
        assert.equal('OK', (snapshot.take(cluster(SECRET), disk, name, { lossy = lossy })))
        assert.is_true(snapshot.inspect(disk, name).good)
        local file = assert(io.open(path .. '/' .. name, 'rb'))
        assert.equal(lossy, not file:read '*a':find(SECRET, 1, true))
        file:close()
      end
    end)
  end)

  it('is not in the report of a row that differs between nodes', function()
    local own, other = cluster(SECRET), cluster(OTHER)
    local own_state, other_state = snapshot.freeze(own), snapshot.freeze(other)
    local lo, hi, what = core.buffer(), core.buffer(), core.buffer()
    repeat
      local told = core.buffer()
      C.compare_tell(other_state, C.buffer_slice(lo), C.buffer_slice(hi), nil, told)
    until C.compare_with(own_state, lo, hi, C.buffer_slice(told), what) ~= C.COMPARE_PART
    snapshot.thaw(own, own_state)
    snapshot.thaw(other, other_state)
    assert.matches('"secret" is (concealed) here', core.buffer_text(what), 1, true)
  end)
end)
