-- Tasks through the machine alone: ctx.task, the protocols of workers and operators, and the host's internal maps and timers.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'
local C = core.load('machine/work_counts.h')

local SHOP = [[
local calls = 0
local shop = { name = 'shop', version = 1, state = { ended = 'map', rows = 'map' }, commands = {}, queries = {}, timers = {} }
local function done(ctx, input, result, err)
  calls = calls + 1
  ctx.db.ended:put(ctx.id(), { input = input, result = result, err = err, calls = calls })
  if input == 'bug' then error('broken') end
  while input == 'endless' do end
end
shop.tasks = { charge = { tries = 3, done = done }, mail = { tries = 1 }, quick = { backoff = 0, lease = '1s', timeout = '2s', done = done } }
function shop.commands.order(ctx, name, input, count)
  for _ = 2, count or 1 do ctx.task(name, input) end
  local id = ctx.task(name, input)
  return id
end
function shop.commands.run(ctx, what, ...) return ACTIONS[what](ctx, ...) end
function shop.queries.ask(ctx, what, ...) return ACTIONS[what](ctx, ...) end
function shop.queries.ended(ctx) return ctx.db.ended:list() end
function shop.timers.tick() end
ACTIONS = {
  refuse = function(ctx) ctx.task('mail') ctx.fail('NO') end,
  caught = function(ctx) pcall(function() ctx.task('mail') error('no') end) end,
  no_value = function(ctx) ctx.task('mail', { f = print }) end,
  task = function(ctx, ...) ctx.task(...) end,
  deep = function(ctx, levels) local t = 1 for _ = 1, levels do t = { t } end ctx.task('mail', t) end,
  db = function(ctx, name) return ctx.db[name]:len() end,
  after = function(ctx, name) return ctx.after(1000000, name) end,
  cancel = function(ctx) for id = 2, 20 do if ctx.cancel(id) then return id end end return false end, -- 1 is the task's id
  call = function(ctx, name) return ctx.call(name) end,
  put = function(ctx, key, value) ctx.db.rows:put(key, value) end,
  vandal = function(ctx) type, ipairs, math.min, string.format, table.concat = nil return ctx.task('mail', 1) end,
}
return shop
]]

local m

local function must(value, err)
  if err then error(err.code .. ': ' .. err.message, 2) end
  return value
end
local function refusal(_, err) return err and err.code .. ': ' .. err.message end
local function order(name, input, count) return must(m:call('shop.order', name, input, count)) end
local leases = 0
local function take(name, most, lease)
  leases = leases + 1
  return must(m:call('shop.' .. name .. '.take', lease or 'lease' .. leases, most or 1000)).tasks
end
local function item(task, result, err) return { id = task.id, key = task.key, attempt = task.attempt, result = result, error = err } end
local function report(name, task, result, err) return must(m:call('shop.' .. name .. '.report', { item(task, result, err) }))[1] end
local function advance(ms)
  m.now = m.now + ms
  while m:status().next_due_ms <= m.now do assert(m:due()) end
end
local function ended()
  advance(0)
  return must(m:query('shop.ended'))
end
-- Returns the states of a task that have rows, with their numbers.
local function counts(name)
  local found = must(m:query('shop.tasks.counts')).tasks[name]
  for state, count in pairs(found) do found[state] = count > 0 and count or nil end
  return found
end
local function list(options) return must(m:query('shop.tasks.list', options)) end
local function deploy(text)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'shop', expect = m:code_hash('shop') } .. machine.bundle('shop', text))
  assert(ok, value.message)
end
local function set_limit(name, value)
  if name == 'quota' then return must(m:limit(name, value)) end
  assert(m:entry(14, machine.pack(4) .. machine.pack(value))) -- only the leader's entry RUNTIME sets state_bytes
end
local function version_2(addition)
  return (SHOP:gsub('version = 1', 'version = 2'):gsub("input == 'bug'", 'false'):gsub('return shop\n', (addition or '') .. ' return shop'))
end

describe('tasks', function()
  before_each(function() m = machine.new { shop = SHOP } end)

  describe('in a service', function()
    it('go from the order through a worker to done, once', function()
      assert.is_false(m:query('shop.charge.ready'))
      local id = order('charge', { cents = 995 })
      assert.is_number(m:query('shop.charge.ready'))
      local answer = must(m:call('shop.charge.take', 'a', 10))
      local task = answer.tasks[1]
      assert.same({ id = id, key = task.key, attempt = 1, input = { cents = 995 } }, task)
      assert.same({ lease_ms = 10000, timeout_ms = 60000, tasks = { task } }, answer)
      assert.is_false(m:query('shop.charge.ready'))
      assert.same({ running = 1 }, counts('charge'))
      assert.is_true(report('charge', task, false))
      assert.is_false(report('charge', task, 'second'))
      assert.same({ finishing = 1 }, counts('charge'))
      assert.same({ { input = { cents = 995 }, result = false, calls = 1 } }, ended())
      assert.is_false(report('charge', task, 'third'))
      assert.same({}, counts('charge'))
    end)

    it('exist only if the order takes effect', function()
      assert.equal('NO: ', refusal(m:call('shop.run', 'refuse')))
      must(m:call('shop.run', 'caught'))
      assert.same({}, counts('mail'))
    end)

    it('undo what done writes to its module, and give it true for no result', function()
      order('charge', nil, 2)
      for _, task in ipairs(take('charge')) do report('charge', task) end
      assert.same({ { result = true, calls = 1 }, { result = true, calls = 1 } }, ended())
    end)

    it('have keys that differ within an entry, between mounts and between times', function()
      local seen, count = {}, 0
      for later = 0, 1 do
        m = machine.new { shop = SHOP, twin = SHOP }
        m.now = m.now + later
        must(m:batch { { 'shop.order', { 'mail', 1, 2 } }, { 'twin.order', { 'mail', 1, 2 } } })
        for _, mount in ipairs { 'shop', 'twin' } do
          for _, task in ipairs(m:call(mount .. '.mail.take', 'a', 9).tasks) do
            count, seen[task.key] = count + (seen[task.key] and 0 or 1), true
          end
        end
      end
      assert.equal(8, count)
    end)

    it("refuse a wrong order at the service's line", function()
      assert.equal("SCRIPT_ERROR: module.lua:23: there is no task 'x'; the module declares charge mail quick",
        refusal(m:call('shop.run', 'task', 'x')))
      assert.equal('SCRIPT_ERROR: module.lua:22: ctx.task: the input of mail: value.f: a function is no value',
        refusal(m:call('shop.run', 'no_value')))
      assert.matches('module.lua:23: ctx.task: the options are { priority, group }', refusal(m:call('shop.run', 'task', 'mail', 1, 2)))
      assert.matches('module.lua:23: ctx.task: a query changes nothing', refusal(m:query('shop.ask', 'task', 'mail')))
      assert.matches('^BUDGET: module.lua:11: ', refusal(m:call('shop.order', 'mail', 1, 1e6)))
      m = machine.new { shop = SHOP:gsub('shop.tasks =', 'local _ =') .. '' }
      assert.matches('module.lua:12: ctx.task: the module declares no tasks', refusal(m:call('shop.order', 'mail')))
    end)

    it('accept only inputs that a take can answer', function()
      assert.matches('^TOO_LARGE: .*the limit is 262144', refusal(m:call('shop.order', 'mail', ('x'):rep(262144))))
      assert.matches('^TOO_LARGE: .*deeper than 27', refusal(m:call('shop.run', 'deep', 28)))
      must(m:call('shop.run', 'deep', 27))
      assert.equal(1, #list().rows)
      assert.equal(1, #take('mail'))
    end)

    it('leave no rows behind, also with large inputs and results', function()
      order('mail')
      report('mail', take('mail')[1])
      advance(10000)
      local rows, large = m:status().rows, ('x'):rep(200000)
      order('mail', large)
      order('charge', large)
      report('mail', take('mail')[1], large)
      report('charge', take('charge')[1], large .. 'y')
      assert.same({ { input = large, result = large .. 'y', calls = 1 } }, ended())
      advance(10000)
      assert.equal(rows + 2, m:status().rows) -- of `ended` and ctx.id
    end)
  end)

  describe('are declared', function()
    for fields, wanted in pairs {
      ['tasks = 1'] = 'module.lua: tasks must be a table',
      ['tasks = { {} }'] = 'tasks: the names must be text',
      ['tasks = { ["a.b"] = {} }'] = 'tasks: a name is made of',
      ['tasks = { tasks = {} }'] = 'tasks.tasks: this name is reserved',
      ['tasks = { a = print }'] = 'tasks.a: it must be a table',
      ['tasks = { a = { retries = 1 } }'] = "tasks.a: there is no field 'retries'",
      ['tasks = { a = { done = 1 } }'] = 'tasks.a: done must be a function',
      ['tasks = { a = { tries = 0 } }'] = 'tasks.a: tries must be an integer',
      ['tasks = { a = { tries = "5s" } }'] = 'tasks.a: tries must be an integer',
      ['tasks = { a = { timeout = "soon" } }'] = 'tasks.a: timeout must be a duration',
      ['tasks = { a = { lease = "99ms" } }'] = 'tasks.a: lease must be a duration from 100 ms',
      ['tasks = { a = { backoff = 0/0 } }'] = 'tasks.a: backoff must be a duration',
    } do
      it('not as ' .. fields, function()
        assert.matches(wanted, machine.refusal("return { name = 't', version = 1, commands = {}, " .. fields .. ' }'), 1, true)
      end)
    end

    it('neither with apply nor before runtime 3', function()
      assert.matches('with apply cannot', machine.refusal("return { name = 't', version = 1, apply = print, flows = {} }"))
      assert.matches("there is no field 'tasks'", machine.refusal("return { name = 't', version = 1, commands = {}, tasks = {} }", 2))
    end)
  end)

  describe('at a worker', function()
    it('come again for the same lease, and for no other', function()
      order('charge', 1, 3)
      local first = take('charge', 2, 'a')
      assert.same(first, take('charge', 2, 'a'))
      assert.equal(3, take('charge', 2, 'b')[1].id)
      local rows = m:status().rows
      assert.same({}, take('charge'))
      assert.equal(rows, m:status().rows)
    end)

    it('change the value of ready whenever one becomes ready', function()
      order('quick')
      local before = m:query('shop.quick.ready')
      report('quick', take('quick')[1], nil, { code = 'DOWN' })
      assert.is_true(m:query('shop.quick.ready') > before)
    end)

    it('come in answers of a bounded size', function()
      order('mail', ('x'):rep(250000), 10)
      assert.equal(3, #take('mail'))
      m:limit('answer_bytes', 300000)
      assert.equal(1, #take('mail'))
    end)

    it('are retried with the same key after a backoff that doubles', function()
      order('charge', 1)
      local task = take('charge')[1]
      for attempt, backoff in ipairs { 1000, 2000 } do
        assert.is_true(report('charge', task, nil, { code = 'DOWN', definite = true }))
        assert.is_false(report('charge', task, nil, { code = 'DOWN' }))
        advance(backoff * 3 / 4 - 1)
        assert.same({ delayed = 1 }, counts('charge'))
        advance(backoff / 4 + 1)
        local again = take('charge')[1]
        assert.same({ task.key, attempt + 1 }, { again.key, again.attempt })
        task = again
      end
      report('charge', task, nil, { code = 'DOWN', message = 'still', data = { 7 }, definite = true })
      assert.same({ code = 'DOWN', message = 'still', data = { 7 }, definite = true }, ended()[1].err)
    end)

    it('have no definite error after an attempt with an unknown outcome', function()
      order('quick', 1, 2)
      report('quick', take('quick')[1], nil, { code = 'LOST' })
      advance(1000) -- the lease of the second
      for _, task in ipairs(take('quick')) do report('quick', task, nil, { code = 'NO', definite = true, retry = false }) end
      assert.same({ false, false }, { ended()[1].err.definite, ended()[2].err.definite })
    end)

    it('stay leased while they are renewed, up to the timeout', function()
      order('quick', 1, 2)
      report('quick', take('quick', 2, 'a')[1])
      for _ = 1, 3 do
        advance(600)
        assert.same({ 2 }, m:call('shop.quick.renew', { 'a', 'unknown' }))
      end
      advance(200)
      assert.equal('TIMED_OUT', list().rows[1].error.code)
      take('quick', 1, 'b')
      assert.same({}, m:call('shop.quick.renew', { 'a' }))
      advance(1000)
      assert.equal('LEASE_EXPIRED', list().rows[1].error.code)
    end)

    it('get one more lease in a new term, also beyond the timeout', function()
      order('quick')
      take('quick')
      m.term = 2
      advance(60000)
      advance(999)
      assert.same({ running = 1 }, counts('quick'))
      advance(1)
      assert.same({ ready = 1 }, counts('quick'))
    end)

    it('get that lease also if a renewal overtakes the expiry', function()
      order('quick')
      take('quick', 1, 'a')
      m.term, m.now = 2, m.now + 60000
      must(m:call('shop.quick.renew', { 'a' }))
      advance(0)
      assert.same({ running = 1 }, counts('quick'))
    end)

    it('keep their error if a deploy removes done before it has run', function()
      order('charge')
      report('charge', take('charge')[1], nil, { code = 'NO', retry = false })
      deploy(version_2 'shop.tasks.charge.done = nil')
      advance(0)
      assert.same({ failed = 1 }, counts('charge'))
    end)

    for outcome, ending in pairs { succeeds = '', fails = "error('bug')" } do
      it('get one more lease after a migration that ' .. outcome .. ', during which workers got BUSY', function()
        order('quick')
        take('quick', 1, 'a')
        deploy(version_2("shop.migrate = { [shop.version] = function(ctx) \z
          if ctx.db.rows:add('steps', 1) < 2 then return 'more' end " .. ending .. ' end }'))
        assert.matches('^BUSY', refusal(m:call('shop.quick.renew', { 'a' })))
        m.now = m.now + 60000
        while m:status().migrating do m:entry(9, machine.pack 'shop') end
        advance(0)
        advance(999)
        assert.same({ running = 1 }, counts('quick'))
        advance(1)
        assert.same({ ready = 1 }, counts('quick'))
      end)
    end

    it('count a late result, but neither a late error nor another key', function()
      order('quick', 1)
      local first = take('quick')[1]
      advance(1000)
      local second = take('quick')[1]
      assert.is_false(report('quick', first, nil, { code = 'NO', retry = false }))
      assert.is_false(report('quick', { id = first.id, key = 'other', attempt = 2 }, 'forged'))
      assert.is_false(report('charge', first, 'of another task'))
      assert.is_true(report('quick', first, 'late'))
      assert.is_false(report('quick', second, 'second'))
      assert.equal('late', ended()[1].result)
      order('mail')
      local mail = take('mail')[1]
      advance(10000)
      assert.same({ failed = 1 }, counts('mail'))
      assert.is_true(report('mail', mail))
      assert.same({}, counts('mail'))
    end)

    it('lose the null fields of a result', function()
      order('charge')
      local args = machine.pack { { item(take('charge')[1], { kept = 1, gone = 'NULL' }) } }
      assert.is_true((m:entry(4, machine.pack 'shop.charge.report' .. args:gsub('\164NULL', '\192'))))
      assert.same({ kept = 1 }, ended()[1].result)
    end)

    it('refuse a malformed report as a whole', function()
      order('charge')
      local task = take('charge')[1]
      for _, bad in ipairs { 1, { id = 1 }, item(task, nil, 'text'), item(task, nil, { code = 1 }),
        item(task, nil, { code = 'A', message = 1 }) } do
        assert.matches('^BAD_ARGS: [^(]*$', refusal(m:call('shop.charge.report', { item(task), bad })))
      end
      assert.matches('^TOO_LARGE', refusal(m:call('shop.charge.report', { item(task, ('x'):rep(262144)) })))
      assert.same({ running = 1 }, counts('charge'))
    end)
  end)

  describe('whose done fails', function()
    it('keep their result, and do not affect the others', function()
      for _, input in ipairs { 'bug', 'endless', 'fine' } do order('charge', input) end
      for _, task in ipairs(take('charge')) do report('charge', task, 'paid') end
      assert.same({ { input = 'fine', result = 'paid', calls = 1 } }, ended())
      local rows = list({ state = 'failed' }).rows
      assert.same({ code = 'SCRIPT_ERROR', message = 'module.lua:6: broken' }, rows[1].error)
      assert.same({ 'paid', 'BUDGET' }, { rows[2].result, rows[2].error.code })
    end)

    it('do not affect the others of their report, which continue in later entries', function()
      local items = {}
      for i = 1, 40 do order('charge', ({ [3] = 'bug', [5] = 'endless' })[i] or i) end
      for i, task in ipairs(take('charge')) do items[i] = item(task, 'paid') end
      must(m:call('shop.charge.report', items))
      assert(m:due())
      assert.same({ failed = 2, finishing = 35 }, counts('charge')) -- the endless one has spent the budget of the entry
      local rows = ended()
      assert.same({ 38, { failed = 2 } }, { #rows, counts('charge') })
      assert.same({ input = 40, result = 'paid', calls = 1 }, rows[38])
    end)

    it('run it again after a deploy, in portions', function()
      order('mail')
      report('mail', take('mail')[1], nil, { code = 'NO' })
      order('charge', 'bug', 600)
      order('charge', 'endless')
      for _, task in ipairs(take('charge')) do report('charge', task, 'paid') end
      assert.same({}, ended())
      deploy(version_2())
      assert.equal(600, #ended())
      assert.same({ { failed = 1 }, { failed = 1 } }, { counts('charge'), counts('mail') })
    end)

    for what, part in pairs { entry = 0, part = 1 } do
      it('because its ' .. what .. ' is skipped run it again at a retry', function()
        local id = order('charge', 1)
        report('charge', take('charge')[1], 'paid')
        if part == 0 then machine.C.machine_skip(m.m, m.index + 1) else machine.C.machine_skip_part(m.m, m.index + 1, part) end
        assert.same({}, ended())
        assert.equal('SKIPPED', list().rows[1].error.code)
        assert.is_true(m:call('shop.tasks.retry', id))
        assert.equal('paid', ended()[1].result)
      end)
    end
  end)

  describe('for an operator', function()
    it('are listed by pages, with large inputs shortened', function()
      order('mail', ('x'):rep(2000))
      order('charge', 1, 4)
      local task = take('charge', 1)[1]
      local ids, page = {}, nil
      repeat
        local answer = list { limit = 2, page = page }
        for _, row in ipairs(answer.rows) do ids[#ids + 1] = row.id end
        page = answer.next
      until not page
      assert.same({ 3, 4, 5, 2, 1 }, ids)
      assert.same({ rows = { { id = 2, name = 'charge', state = 'running', key = task.key, attempts = 1, since = m.now, input = 1 } } },
        list { state = 'running' })
      assert.equal('(2003 bytes)', list({ name = 'mail' }).rows[1].input)
      assert.matches('^BAD_ARGS', refusal(m:query('shop.tasks.list', { state = 'lost' })))
      assert.matches('^BAD_ARGS', refusal(m:query('shop.tasks.list', { page = 'x' })))
      assert.matches('^NOT_FOUND', refusal(m:query('shop.tasks.list', { name = 'x' })))
    end)

    it('get new tries, or end their backoff, at a retry', function()
      order('mail')
      report('mail', take('mail')[1], nil, { code = 'NO' })
      assert.is_true(m:call('shop.tasks.retry', 1))
      assert.equal(2, take('mail')[1].attempt)
      assert.is_false(m:call('shop.tasks.retry', 1))
      local id = order('charge')
      report('charge', take('charge')[1], nil, { code = 'NO' })
      assert.is_true(m:call('shop.tasks.retry', id))
      take('charge')
      advance(1000)
      assert.same({ running = 1 }, counts('charge'))
      assert.matches('^NOT_FOUND', refusal(m:call('shop.tasks.retry', 99)))
    end)

    it('end definitely at a cancel only if no attempt can have had an effect', function()
      order('charge', 1, 2)
      take('charge', 1)
      for id = 1, 2 do assert.is_true(m:call('shop.tasks.cancel', id)) end
      assert.is_false(m:call('shop.tasks.cancel', 1))
      assert.same({ 'CANCELLED', false, true }, { ended()[1].err.code, ended()[1].err.definite, ended()[2].err.definite })
      local id = order('mail')
      report('mail', take('mail')[1], nil, { code = 'NO' })
      assert.is_true(m:call('shop.tasks.cancel', id))
      assert.same({}, counts('mail'))
    end)
  end)

  describe('after a restore', function()
    local function refuse_all()
      for _, task in ipairs(take('charge')) do report('charge', task, nil, { code = 'NO', definite = true, retry = false }) end
    end

    it('are held until they are released, and only later ones fail definitely', function()
      order('charge', 'before')
      C.machine_hold_work(m.m)
      order('charge', 'held')
      assert.same({ true, false, {} }, { m:query('shop.tasks.counts').held, m:query('shop.charge.ready'), take('charge') })
      assert.same({ true, false }, { m:call('shop.tasks.release'), (m:call('shop.tasks.release')) })
      order('charge', 'after')
      refuse_all()
      assert.same({ false, false, true }, { ended()[1].err.definite, ended()[2].err.definite, ended()[3].err.definite })
    end)

    it('are not cancelled definitely while they are held', function()
      order('charge')
      C.machine_hold_work(m.m)
      m:call('shop.tasks.cancel', 1)
      assert.is_false(ended()[1].err.definite)
    end)

    it('are held if a timer orders the first one, which the old cluster has run too', function()
      deploy(version_2 "function shop.timers.tick(ctx) ctx.task('charge') end")
      must(m:call('shop.run', 'after', 'tick'))
      C.machine_hold_work(m.m)
      advance(1000000)
      assert.same({ { ready = 1 }, {} }, { counts('charge'), take('charge') })
    end)

    it('are held by each restore, but not in a service that is deployed later', function()
      C.machine_hold_work(m.m)
      assert.is_true(m:call('shop.tasks.release'))
      C.machine_hold_work(m.m)
      assert(m:entry(8, machine.pack { kind = 'machine', mount = 'late', expect = '' } .. machine.bundle('late', SHOP)))
      assert.same({ true, false }, { m:query('shop.tasks.counts').held, m:query('late.tasks.counts').held })
      C.machine_hold_work(m.m)
      assert.is_true(m:query('late.tasks.counts').held)
    end)
  end)

  describe('in a snapshot', function()
    local function copy(format)
      return snapshot.with_disk(function(disk)
        local status, why = snapshot.take(m, disk, 'a', { format = format })
        assert.equal('OK', status, why)
        return (assert(snapshot.build(disk, 'a')))
      end)
    end

    for _, name in ipairs { 'jsonl', 'sorted_text', 'csv_orders' } do
      it('survive the format ' .. name, function()
        m:limit('row_bytes', 300)
        m:limit('key_bytes', 16)
        for _, input in ipairs { 'bug', { 1.5, '\255\0\n' }, ('\200'):rep(999), false } do order('charge', input) end
        local tasks = take('charge', 3)
        report('charge', tasks[1], ('y'):rep(999))
        report('charge', tasks[2], nil, { code = 'DOWN', data = { a = {} } })
        advance(0)
        local file = assert(io.open('examples/formats/' .. name .. '.lua'))
        local format = assert(machine.format(file:read '*a'))
        file:close()
        assert.equal(m:digest(), copy(format):digest())
      end)
    end

    it('continue with the same results and costs as where they never stopped', function()
      for seed in seeds.each(seeds.range(5)) do
        math.randomseed(seed)
        m = machine.new { shop = SHOP }
        local other, taken = copy(), {}
        local function both(method, ...)
          other.now, other.term = m.now, m.term
          local spent, other_spent = m:status().spent, other:status().spent
          local value = m[method](m, ...)
          other[method](other, ...)
          assert.equal(m:digest(), other:digest())
          assert.is_true(m:status().spent - spent == other:status().spent - other_spent)
          return value
        end
        for step = 1, 200 do
          local task = taken[math.random(math.max(#taken, 1))] or { id = 1, key = '', attempt = 1 }
          both('call', 'shop.order', 'quick', ({ 1, 'bug', ('x'):rep(300) })[math.random(3)])
          for _, new in ipairs(both('call', 'shop.quick.take', 'l' .. step, math.random(2)).tasks) do taken[#taken + 1] = new end
          both('call', 'shop.quick.report', { item(task, nil, math.random(2) == 1 and { code = 'NO' } or nil) })
          both('call', math.random(2) == 1 and 'shop.tasks.retry' or 'shop.tasks.cancel', math.random(step))
          m.now, m.term = m.now + math.random(300), 1 + math.floor(step / 50)
          both('due')
          list()
          if step % 70 == 0 then other = copy() end
        end
        assert.is_true(#ended() > 20)
      end
    end)
  end)

  it('are bounded at 1,000,000 #long', function()
    for _ = 1, 100 do order('mail', nil, 10000) end
    assert.matches('^QUOTA: module.lua:12: the service has 1,000,000 open tasks', refusal(m:call('shop.order', 'charge')))
    report('mail', take('mail', 1)[1])
    order('charge')
  end)

  describe('in a full state', function()
    for _, limit in ipairs { 'quota', 'state_bytes' } do
      it('are refused, but the open ones end (' .. limit .. ')', function()
        set_limit(limit, 200000)
        local count = 0
        while m:call('shop.order', 'charge', 1) do count = count + 1 end
        assert.matches('^QUOTA: module.lua:12: ', refusal(m:call('shop.order', 'charge', 1)))
        set_limit(limit, 190000)
        local tasks = take('charge', 50)
        assert.is_true(report('charge', table.remove(tasks), ('x'):rep(1000)))
        repeat
          for _, task in ipairs(tasks) do assert.is_true(report('charge', task)) end
          advance(0)
          tasks = take('charge', 50)
        until not tasks[1]
        assert.equal(count, #ended())
      end)
    end
  end)

  describe('keep their internals', function()
    it('out of reach of the service', function()
      order('charge')
      take('charge')
      assert.matches("there is no map '_tasks'", refusal(m:call('shop.run', 'db', '_tasks')))
      assert.matches("there is no timer '_lease'; there are tick$", refusal(m:call('shop.run', 'after', '_lease')))
      assert.is_false(m:call('shop.run', 'cancel'))
      assert.matches('there is no shop.tasks.release', refusal(m:call('shop.run', 'call', 'shop.tasks.release')))
      assert.equal(3, must(m:call('shop.run', 'vandal'))) -- the lease's timer has the id 2
    end)

    it('out of the limits timers and row_bytes', function()
      m:limit('timers', 1)
      m:limit('row_bytes', 64)
      order('charge', ('x'):rep(200), 2)
      take('charge', 1)
      must(m:call('shop.run', 'after', 'tick'))
      assert.matches('^QUOTA', refusal(m:call('shop.run', 'after', 'tick')))
      assert.equal(1, #take('charge', 1))
    end)

    it('out of the interface', function()
      local interface = must(m:query('tidelock.code', 'shop', 'interface'))
      assert.is_table(interface.commands.order)
      assert.is_nil(machine.pack(interface):find('take') or machine.pack(interface):find('_leases'))
    end)

    it('away from the migrate of a version without tasks', function()
      order('mail')
      report('mail', take('mail')[1])
      deploy [[return { name = 'shop', version = 2, state = { rows = 'map' }, queries = { seen = function(ctx) return ctx.db.rows:get(1) end },
        migrate = { [2] = function(ctx) ctx.db.rows:put(1, (pcall(function() return ctx.db._leases end))) end } }]]
      advance(10000)
      assert.same({ false, 0 }, { m:query('shop.seen'), tonumber(m:status().timers_failed) })
    end)

    it('away from upgrade_row', function()
      order('charge', 1)
      deploy(version_2("function shop.upgrade_row(map) error('saw ' .. map) end"))
      report('charge', take('charge')[1], 'paid')
      assert.equal('paid', ended()[1].result)
    end)
  end)
end)
