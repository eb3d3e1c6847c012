-- Entries that the node's loop applies (machine/brief.h) end as on the machine's thread. A command that takes longer is taken back, whole.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local programs, seeds = require 'spec.support.programs', require 'spec.support.seeds'
local ffi = core.ffi
local C = core.load('machine/brief.h', 'machine/reader.h', 'replica/jobs.h', 'base/memory.h', 'wire/entry.h')

local COMMAND, BATCH, SESSION, DUE, MIB = 4, 5, 6, 7, 1024 * 1024

local SERVICE = [[
  local function fill(ctx, n)
    for i = 1, n do ctx.db.rows:put('k' .. i, { n = i, text = ('x'):rep(i % 50) }) end
    return n
  end
  return { name = 'm', version = 1, state = { rows = 'map', soon = 'map' },
    on_session_end = function(ctx, id) ctx.db.rows:put(id, 'ended') end,
    timers = { ring = function(ctx, n) ctx.db.rows:add('rung', n) end },
    commands = {
      fill = fill,
      clear = function(ctx) return ctx.db.rows:clear() end,
      all = function(ctx, n)
        ctx.db.soon:put('s' .. n, n, { ttl = 1000 + n })
        ctx.after(n, 'ring', n)
        ctx.emit('said', n, { n = n })
        return { ctx.id(), ctx.uuid(), ctx.random(1, 1000), math.random(), ctx.now, fill(ctx, n) }
      end,
      spin = function(_, n) local sum = 0 for i = 1, n do sum = sum + i % 7 end return sum end,
      answer = function(_, n) local t = {} for i = 1, n do t[i] = { i } end return t end,
      shared = function(_, n) local t = { 1 } for _ = 1, n do t = { t, t } end return t end,
      fail = function(ctx, n) fill(ctx, n) error { code = 'NO', message = 'after ' .. n } end,
      hold = function(ctx, n) local ok, why = pcall(fill, ctx, n) return { ok, ok or why } end,
      call = function(ctx, n) return ctx.call('m.fill', n) end,
      deep = function(_, n) local function go(i) if i == 0 then return 0 end return 1 + go(i - 1) end return go(n) end,
      burst = function(_, n) local s = 'x' while #s < n do s = s .. s end return #s end,
      sort = function(_, n) local t = {} for i = 1, n do t[i] = i * 7 % 101 end table.sort(t) return t[1] end,
      log = function(ctx, n) fill(ctx, n) ctx.log('filled %d', n) return n end,
      grow = function(ctx, n) local t = {} for i = 1, n do t[i] = i end ctx.db.rows:put('large', t) end,
      change = function(ctx) ctx.db.rows:update('large', function(row) return row end) end },
    queries = {
      sum = function(ctx) local n = 0 for _, row in ctx.db.rows:pairs() do n = n + (type(row) == 'table' and row.n or 1) end return n end,
      get = function(ctx, key) return ctx.db.rows:get(key) end } }
]]

local function record(index, term, kind, now, payload)
  local bytes, entry = core.buffer(), ffi.new 'struct entry'
  entry.index, entry.term, entry.stamp_ms, entry.kind, entry.payload = index, term, now, kind, core.slice(payload)
  C.entry_encode(bytes, entry, 0)
  return core.buffer_text(bytes)
end

-- Applies records, with so many units on the loop first; nil: on the thread alone. -> what a node could see of it, and whether the loop did all
local function apply(m, records, units)
  local results, left = m.results, ffi.new('struct slice[1]', { core.slice(records) })
  results.count, results.bytes.size, results.events.size = 0, 0, 0
  if units then C.machine_apply_briefly(m.m, left, units, true, results) end
  local all = left[0].size == 0
  if not all then C.machine_apply(m.m, left[0], true, results) end
  local status, ends = m:status(), {}
  for i = 0, tonumber(results.count) - 1 do
    local one = results.list[i]
    ends[#ends + 1] = { tonumber(one.index), one.ok, (machine.unpack(ffi.string(results.bytes.data + one.offset, one.size))) }
  end
  return { ends = ends, events = ffi.string(results.events.data, results.events.size), digest = m:digest(), applied = tonumber(status.applied),
    spent = tonumber(status.spent), timers = tonumber(status.timers), parked = tonumber(status.parked_at) }, all
end

local function command(name, ...) return machine.pack('m.' .. name) .. machine.pack { n = select('#', ...), ... } end

describe('a command that the loop begins', function()
  it('ends as on the thread, wherever its part of the budget ends', function()
    local loop, thread, random = machine.new { m = SERVICE }, machine.new { m = SERVICE }, core.random(3)
    local names = { 'fill', 'clear', 'all', 'spin', 'answer', 'fail', 'hold', 'call', 'deep', 'sort', 'burst' }
    local term, here, there = 1, 0, 0
    for at = 1, seeds.most(1500) do
      local name, n = names[random(#names)], random(1, random(8) == 1 and 2000 or 60)
      if at % 100 == 0 then name, n = 'shared', 40 elseif name == 'deep' then n = n * 3 end
      local kind, payload = COMMAND, command(name, n)
      if at % 7 == 0 then kind, payload = BATCH, machine.pack { { 'm.all', { n } }, { 'm.' .. name, { n } } } end
      if at % 50 == 0 then kind, payload, term = DUE, '', term + at / 50 % 2 end
      local records = record(loop.index + at, term, kind, loop.now + 10 * at, payload)
      local expected, got, all = apply(thread, records), apply(loop, records, random(1, 2 ^ random(1, 13)))
      assert.same(expected, got, ('%s(%d)'):format(name, n))
      here, there = here + (all and 1 or 0), there + (all and 0 or 1)
    end
    assert.is_true(math.min(here, there) > seeds.most(300), here .. ' ended on the loop, ' .. there .. ' did not')
  end)

  it('of a service made at random does the same there, and leaves nothing behind', function()
    local random, here, there = core.random(7), 0, 0
    for seed in seeds.each(seeds.range(200)) do
      local modules = { m = programs.module(seed, 3) }
      local loop, thread = machine.new(modules), machine.new(modules)
      for at = 1, 12 do
        local kind, payload = COMMAND, command('c' .. random(1, 3))
        if random(1, 4) == 1 then kind, payload = BATCH, machine.pack { { 'm.c' .. random(1, 3), {} }, { 'm.c' .. random(1, 3), {} } } end
        local records = record(loop.index + at, 1, kind, loop.now + at, payload)
        local expected, got, all = apply(thread, records), apply(loop, records, random(1, 2 ^ random(5, 16)))
        assert.same(expected, got, ('service %d, entry %d'):format(seed, at))
        here, there = here + (all and 1 or 0), there + (all and 0 or 1)
      end
    end
    assert.is_true(here > there / 4 and there > here / 4, here .. ' ended on the loop, ' .. there .. ' did not')
  end)

  it('of a session runs once, and its answer is kept once', function()
    local loop, thread = machine.new { m = SERVICE }, machine.new { m = SERVICE }
    local opened = record(loop.index + 1, 1, SESSION, loop.now, machine.pack { 'open', 60000 })
    local expected = apply(thread, opened)
    assert.same(expected, apply(loop, opened, 4000))
    local session, at = expected.ends[1][3], 1
    if type(session) == 'table' then session = session.session or session.id end
    for seq = 1, 200 do
      for _ = 1, 2 do -- the second one is a repetition
        at = at + 1
        local ticket = machine.pack { session, seq, seq > 150 and 140 or 0 }
        local records = record(loop.index + at, 1, COMMAND, loop.now, command('all', seq % 20) .. ticket)
        assert.same(apply(thread, records), (apply(loop, records, 20 * seq)))
      end
    end
  end)

  it('leaves to the thread the wait for a huge page, once for each', function()
    if core.preloaded ~= '' then return pending 'under a sanitizer a pool has no slabs' end
    local m, left = machine.new { m = [[return { name = 'm', version = 1, state = { rows = 'map' },
      commands = { put = function(ctx, n) for i = 1, 4 do ctx.db.rows:put(4 * n + i, ('x'):rep(450)) end end } }]] }, 0
    for at = 1, 2500 do -- 5 MB: small slabs, and two huge pages
      local bytes = record(m.index + at, 1, COMMAND, m.now, command('put', at))
      local records = ffi.new('struct slice[1]', { core.slice(bytes) })
      C.machine_apply_briefly(m.m, records, 4000, false, m.results)
      left = left + (records[0].size > 0 and 1 or 0)
      if records[0].size > 0 then C.machine_apply(m.m, core.slice(bytes), false, m.results) end
    end
    assert.equal(2, left)
  end)

  it('logs on the thread alone, for a line cannot be taken back', function()
    local m = machine.new { m = SERVICE }
    local _, all = apply(m, record(m.index + 1, 1, COMMAND, m.now, command('log', 1)), 4000)
    assert.is_false(all)
    _, all = apply(m, record(m.index + 2, 1, COMMAND, m.now, command('fill', 1)), 4000)
    assert.is_true(all)
  end)

  it('changes what its module keeps once, as on nodes whose thread runs it alone', function()
    local words = [[
      local next_word = ('a b c d e f g h i j k l m n o p q r s t u v w x y z'):gmatch '%a'
      return { name = 'w', version = 1, state = { rows = 'map' }, commands = { next = function(ctx, n)
        local word = next_word()
        for i = 1, n do ctx.db.rows:put(i, word) end
        return word
      end } }]]
    local keeper = [[
      local Counter = {}
      Counter.__index = Counter
      function Counter:up() self.n = self.n + 1 return self.n end
      local one = setmetatable({ n = 0 }, Counter)
      return { name = 'k', version = 1, state = { rows = 'map' }, commands = { up = function(ctx, n)
        local count = one:up()
        for i = 1, n do ctx.db.rows:put(i, count) end
        return count
      end } }]]
    local caller = [[return { name = 'm', version = 1, commands = { up = function(ctx, n) return ctx.call('k.up', n) end } }]]
    local modules = { k = keeper, m = caller, w = words }
    local loop, thread = machine.new(modules), machine.new(modules)
    for at = 1, 30 do
      local kind, payload = COMMAND, command('up', 5 * at)
      if at % 3 == 1 then payload = machine.pack(at % 2 == 0 and 'k.up' or 'w.next') .. machine.pack { 5 * at }
      elseif at % 3 == 2 then kind, payload = BATCH, machine.pack { { 'k.up', { 5 * at } }, { 'm.up', { 1 } } } end
      local records = record(loop.index + at, 1, kind, loop.now, payload)
      assert.same(apply(thread, records), (apply(loop, records, 1000)))
    end
  end)

  it('holds the loop up for a moment, however long it is', function()
    local m = machine.new { m = SERVICE }
    m:call('m.grow', 2e5)
    for at, name in ipairs { 'change', 'fill', 'answer', 'sort', 'burst', 'spin' } do
      local n = name == 'burst' and 16 * MIB or 1e5
      local records, before = core.slice(record(m.index + at, 1, COMMAND, m.now, command(name, n))), m:status()
      local steps, given, left = before.steps, before.lua_bytes_given, ffi.new('struct slice[1]', { records })
      C.machine_apply_briefly(m.m, left, C.BRIEF_UNITS, true, m.results)
      local after = m:status()
      assert.equal(records.size, left[0].size, name)
      assert.is_true(after.steps - steps < 2 * C.BRIEF_UNITS, name)
      assert.is_true(after.lua_bytes_given - given < MIB, name)
      assert.equal(before.spent, after.spent)
      C.machine_apply(m.m, left[0], true, m.results)
    end
  end)
end)

describe('a job that the loop runs in steps', function()
  -- Applies commands as one job: steps on the loop while it may go on, the rest on the thread. -> the entries of each step
  local function run(payloads)
    local loop, thread, records = machine.new { m = SERVICE }, machine.new { m = SERVICE }, {}
    for at, payload in ipairs(payloads) do records[at] = record(loop.index + at, 1, COMMAND, loop.now, payload) end
    records = table.concat(records)
    local job = ffi.gc(ffi.cast('struct machine_job *', C.mem_zalloc(1, ffi.sizeof 'struct machine_job')), C.machine_job_free)
    job.type, job.records, job.want_results = C.MACHINE_JOB_APPLY, core.slice(records), true
    local steps, done = {}
    repeat
      local before = job.results.count
      done = C.machine_job_run_briefly(job, loop.m, C.BRIEF_UNITS)
      steps[#steps + 1] = tonumber(job.results.count - before)
    until done or not job.steps_on or #steps > #payloads
    if not done then C.machine_job_run(job, loop.m) end
    assert.equal(apply(thread, records).digest, loop:digest())
    assert.equal(#payloads, tonumber(job.results.count))
    return steps
  end

  local function short(count, padding)
    local payloads = {}
    for at = 1, count do payloads[at] = command('spin', 1, ('x'):rep(padding or 0)) end
    return payloads
  end

  it('is done there if all its commands are short, a bounded part at a time', function()
    assert.same({ C.BRIEF_ENTRIES, C.BRIEF_ENTRIES, 5 }, run(short(2 * C.BRIEF_ENTRIES + 5)))
    assert.same({ 2, 2, 1 }, run(short(5, math.floor(C.BRIEF_BYTES / 3))))
  end)

  it('goes to the thread from the first command on that is long, or large', function()
    for _, payload in ipairs { command('spin', 1e5), short(1, C.BRIEF_BYTES)[1] } do
      local payloads = short(2 * C.BRIEF_ENTRIES)
      payloads[C.BRIEF_ENTRIES + 4] = payload
      assert.same({ C.BRIEF_ENTRIES, 3, 0 }, run(payloads))
    end
  end)
end)

describe('a query that the loop begins', function()
  it('answers as on the thread, or leaves no trace', function()
    local m, used = machine.new { m = SERVICE }, ffi.new 'uint64_t[1]'
    m:call('m.fill', 300)
    local ended, spent = {}, m:status().spent
    for name, args in pairs { ['m.get'] = { 'k7' }, ['m.sum'] = {}, ['tidelock.code'] = {}, ['m.fill'] = { 1 }, ['m.none'] = {} } do
      local results, packed = m.results, machine.pack(args)
      results.count, results.bytes.size = 0, 0
      ended[name] = C.machine_query_at_once(m.m, core.slice(name), core.slice(packed), 0, 1000, used, results)
      if ended[name] then
        assert.same(m:query(name, unpack(args)), (machine.unpack(ffi.string(results.bytes.data, results.bytes.size))))
        spent = m:status().spent
      end
      assert.equal(spent, m:status().spent, name)
    end
    assert.same({ ['m.get'] = true, ['m.sum'] = false, ['tidelock.code'] = false, ['m.fill'] = false, ['m.none'] = false }, ended)
  end)

  it('may be live, and then is hit by writes only if it has ended there', function()
    local m = machine.new { m = SERVICE }
    m:call('m.fill', 300)
    local function run(number, name, ...)
      local job = ffi.gc(ffi.cast('struct machine_job *', C.mem_zalloc(1, ffi.sizeof 'struct machine_job')), C.machine_job_free)
      local bytes = name .. machine.pack { ... }
      C.buffer_append(job.bytes, bytes, #bytes)
      job.type, job.queries, job.queries_count = C.MACHINE_JOB_QUERY, C.mem_zalloc(1, ffi.sizeof 'struct machine_query_item'), 1
      job.queries[0] = { name_size = #name, args_offset = #name, args_size = #bytes - #name, live = true, live_number = number }
      return C.machine_job_run_briefly(job, m.m, 1000), tonumber(job.results.count)
    end
    assert.same({ true, 1 }, { run(1, 'm.get', 'k1') })
    assert.same({ true, 1 }, { run(2, 'm.get', 'k2') })
    local spent, hits = m:status().spent, core.buffer()
    assert.same({ false, 0 }, { run(3, 'm.sum') })
    assert.equal(spent, m:status().spent)
    m:query('m.get', 'k1') -- it must not count as a read of a live query
    m:call('m.fill', 1)
    C.machine_live_hits(m.m, hits)
    assert.same({ 4, 1 }, { tonumber(hits.size), ffi.cast('uint32_t *', hits.data)[0] })
  end)
end)
