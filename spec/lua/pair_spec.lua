-- Two machines of a shadow on one log (tools/replay/pair.h), with entries and times that the spec makes.
local core, machine, seeds = require 'spec.support.core', require 'spec.support.machine', require 'spec.support.seeds'
local changes = require 'spec.live.shadow.changes'
local ffi, C = core.ffi, machine.C

local shadow = {}
shadow.__index = shadow

local open
after_each(function() open = open and C.pair_free(open.p) end)

-- Applies records to both machines, and notes each finding in self.found, as 'NAME: WHAT'.
function shadow:apply(records)
  local rest, out, stop = ffi.new('struct slice', core.slice(records)), core.buffer(), C.PAIR_MORE
  while stop == C.PAIR_MORE do
    out.size = 0
    stop = C.pair_apply(self.p, rest, out)
    for _, difference in ipairs(machine.unpack_all(core.buffer_text(out))) do
      for _, finding in ipairs(difference.findings) do self.found[#self.found + 1] = difference.name .. ': ' .. finding.what end
    end
  end
  assert.equal(C.PAIR_DONE, tonumber(stop), core.text(C.pair_why(self.p)))
  return #records -- they must live as long as they are read
end

-- Lets `text` run beside the code of the mount `s` of a machine.
local function begin(real, text)
  if open then C.pair_free(open.p) end
  local bundle = assert(machine.bundle('s', text))
  open = setmetatable({ real = real, other = machine.of(assert(real.own:through())), p = C.pair_new(real.m, true), found = {} }, shadow)
  C.pair_try_code(open.p, core.slice(bundle))
  C.pair_join(open.p, open.other.m)
  open:apply ''
  return open, #bundle
end

function shadow:entry(kind, payload)
  local real, record = self.real, core.buffer()
  real.index = real.index + 1
  C.entry_encode(record, ffi.new('struct entry', { index = real.index, term = 1, stamp_ms = real.now, kind = kind,
    payload = core.slice(payload) }), 0)
  return self:apply(core.buffer_text(record)), #payload
end

function shadow:call(name, ...) self:entry(C.ENTRY_COMMAND, machine.pack('s.' .. name) .. machine.pack { n = select('#', ...), ... }) end

-- Lets time pass, with the entries DUE that the real machine's leader makes.
function shadow:pass(ms)
  local real, ends = self.real, self.real.now + ms
  while (real.own:next_due() or math.huge) <= ends do
    real.now = math.max(real.now + 1, real.own:next_due())
    self:entry(C.ENTRY_DUE, '')
  end
  real.now = math.max(real.now, ends)
  self:entry(C.ENTRY_NOOP, '')
end

local LAMP = [[
local s = { name = 'lamp', version = 1, state = { rows = 'map', spare = 'map' }, commands = {}, timers = {} }
function s.commands.arm(ctx, key, ms) ctx.db.rows:put(key, ctx.after(ms, 'ring', key)) end
function s.commands.stop(ctx, key) return ctx.cancel(ctx.db.rows:get(key)) end
function s.commands.spare(ctx) ctx.db.spare:put('a', 1) end
function s.commands.say(ctx, text) return ctx.fail('NO', text, { text }) end
function s.timers.ring(ctx, key) ctx.db.rows:del(key) end
function s.commands.chain(ctx) ctx.after(10, 'link', 3) end
function s.timers.link(ctx, left) ctx.db.rows:put('link', left > 0 and ctx.after(0, 'link', left - 1)) end
function s.commands.twice(ctx)
  pcall(function() ctx.after(5, 'ring', 'never') error 'no' end)
  return ctx.after(5, 'ring', 'once')
end
function s.commands.note(ctx, text) ctx.db.rows:put('note', text) ctx.emit('notes', 'key', text) return text end
function s.commands.catch(ctx) return s.commands.note(ctx, 'caught ' .. select(2, pcall(function() local row return row.x end)).message) end
local function wrap(ctx, pattern, err) return s.commands.note(ctx, 'error="' .. err.message:match(pattern) .. '"') end
function s.commands.wrap(ctx, pattern) return wrap(ctx, pattern, select(2, pcall(function() error 'no' end))) end
]]

local function lamp(more)
  local real = machine.new { s = LAMP .. 'return s' }
  real:call('s.arm', 'old', 1e6)
  return begin(real, LAMP .. 's.version = 2\n' .. more .. '\nreturn s')
end

describe('the timers that migrate arms', function()
  it('take no id from a real timer, and keep their own', function()
    local both = lamp [[
      s.state.own = 'map'
      s.migrate = { [s.version] = function(ctx) ctx.db.own:put('timer', ctx.after(1000, 'ring', 'nobody')) end }
      local stop = s.commands.stop
      function s.commands.stop(ctx, key) assert(ctx.cancel(ctx.db.own:get 'timer')) return stop(ctx, key) end]]
    for i = 1, 5 do both:call('arm', 'key ' .. i, 100 * i) end
    both:call('stop', 'key 2')
    both:pass(2000)
    assert.same({}, both.found)
  end)

  it('go on arming themselves, also in an entry with real timers', function()
    local both = lamp [[
      s.state.own = 'map'
      s.migrate = { [s.version] = function(ctx) ctx.after(100, 'tick') end }
      function s.timers.tick(ctx) ctx.db.own:add('ticks', 1) ctx.after(100, 'tick') end
      s.queries = { ticks = function(ctx) return ctx.db.own:get 'ticks' end }]]
    for i = 1, 3 do both:call('arm', 'key ' .. i, 150 * i) end
    both:pass(1000)
    assert.same({}, both.found)
    assert.equal(10, (both.other:query 's.ticks'))
  end)

  it('differ by what they do to shared rows', function()
    local both = lamp "s.migrate = { [s.version] = function(ctx) ctx.after(100, 'ring', 'old') end }"
    both:pass(1000)
    assert.same({ 's.ring: row' }, both.found)
  end)
end)

describe('the flows of a shadow', function()
  local FLOWS = [[
local s = { name = 's', version = 1, state = { rows = 'map' }, commands = {}, flows = {}, timers = {} }
function s.commands.start(ctx, id) ctx.start('order', id, { rounds = 2 }) end
function s.commands.arm(ctx) ctx.after(0, 'ring') end
function s.timers.ring(ctx) ctx.db.rows:put('bell', 'ding') end
function s.flows.order(flow, input)
  flow.sleep(100)
  flow.step('pay', function(ctx) ctx.db.rows:put(flow.id, 'paid') end)
  flow.sleep(100)
  if input.rounds > 1 then return flow.restart { rounds = 1 } end
end
return s]]

  -- Runs a flow that began before the shadow, and one that begins in it. Each restarts once, and so takes the new version.
  local function found_with(from, to)
    local real = machine.new { s = FLOWS }
    real:call('s.start', 'old')
    local both = begin(real, (FLOWS:gsub('version = 1', 'version = 200'):gsub(from, to)))
    both:pass(50)
    both:call('start', 'new')
    both:call 'arm'
    both:pass(1000)
    return both.found
  end

  it('do not differ by their version alone', function() assert.same({}, found_with('^', '')) end)

  it('differ where flow.version changes what they do, however late', function()
    local row = 's._flow.order: row'
    assert.same({ row, row, row }, found_with("'paid'", "flow.version > 1 and 'PAID' or 'paid'"))
  end)

  it('take the real version with the real steps, so that an added step causes no failure', function()
    local found = table.concat(found_with('flow.step', "if flow.version > 1 then flow.step('new', function() end) end %0"), '\n')
    assert.matches('s._flow.order: row', found)
    assert.not_matches('failure', found)
  end)

  it('take the real version with the real input', function()
    local checked = "{ rounds = 2, new = true }%1 assert(input.new or input.rounds == 1 or flow.version == 1)"
    assert.same({ 's.start: row' }, found_with('{ rounds = 2 }(.*input%))', checked))
  end)

  it('are not blamed for a timer in the same entry', function() assert.same({ 's.ring: row' }, found_with('ding', 'dong')) end)
end)

describe('a shadow', function()
  local TRIP = [[
local s = { name = 's', version = 1, state = { rows = 'map' }, commands = {}, flows = {}, tasks = { book = {} } }
function s.commands.order(ctx) return { ctx.task 'book', ctx.task 'book' } end
function s.commands.start(ctx) ctx.start('trip', 'a') ctx.signal('a', 'go') end
function s.flows.trip(flow, again)
  if again then return flow.tasks { { 'book', 1 }, { 'book', 2 } } end
  flow.wait 'go'
  flow.restart(true)
end
]]

  it('gives tasks the real ids, though only the new version has rows with a ttl', function()
    local both = begin(machine.new { s = TRIP .. 'return s' }, TRIP .. [[
      s.version, s.state.own = 2, 'map'
      local order = s.commands.order
      function s.commands.order(ctx) ctx.db.own:put(ctx.index, 1, { ttl = 1000 }) return order(ctx) end
      return s]])
    for _, name in ipairs { 'order', 'start', 'order' } do both:call(name) end
    both:pass(2000)
    assert.same({}, both.found)
  end)

  it('gives the real ids to tasks with a group, and to what `done` orders within an exchange', function()
    local ranked = TRIP .. [[
      function s.commands.order(ctx) return { ctx.task('book', 1, { group = 'a' }), ctx.task 'book', ctx.task('book', 1, { priority = 9 }) } end
      function s.tasks.book.done(ctx) ctx.db.rows:put(ctx.id(), s.commands.order(ctx)) end ]]
    local both = begin(machine.new { s = ranked .. 'return s' }, ranked .. [[
      s.version, s.state.own = 2, 'map'
      s.migrate = { [2] = function(ctx) for i = 1, 99 do ctx.db.own:put(i, 1, { ttl = 1000 }) end end }
      return s]])
    both:call 'order'
    for i = 1, 4 do
      local task = both.real:query('s.tasks.list', false, 'running').rows[1]
      both:call('book.exchange', { task and { id = task.id, key = task.key, attempt = 1, result = i } }, 'lease ' .. i, 1)
    end
    both:pass(20000)
    assert.same({ {}, 9 }, { both.found, both.other:query('s.tasks.counts').tasks.book.ready })
  end)

  it('ignores what only code of runtime 10 saves in flows and steps', function()
    local real = machine.new { runtime = 9, s = TRIP .. 'return s' }
    real:entry(C.ENTRY_RUNTIME, machine.pack(10))
    local both = begin(real, TRIP .. 's.version = 2 return s')
    both:call 'start'
    both:pass(100)
    assert.same({}, both.found)
    assert.equal(2, both.other:query('s.tasks.counts').tasks.book.ready)
  end)

  it('reports a timer of a new function that a command arms', function()
    local both = lamp "function s.timers.tick() end function s.commands.stop(ctx) ctx.after(5, 'tick') return false end"
    both:call('stop', 'none')
    both:pass(100)
    assert.same({ 's.stop: timer' }, both.found)
  end)

  it('gives a timer that is due at once the real id, though only the new version has rows with a ttl', function()
    local both = lamp "s.state.own = 'map' s.migrate = { [s.version] = function(ctx) ctx.db.own:put('a', 1, { ttl = 1000 }) end }"
    both:call('arm', 'now', 0)
    both:pass(2000)
    assert.same({}, both.found)
  end)

  for name, timers in pairs { chain = 'timers that timers arm for now', twice = 'a timer behind one that was taken back' } do
    it('gives the real ids to ' .. timers, function()
      local both = lamp "s.state.own = 'map' s.migrate = { [s.version] = function(ctx) \z
        for i = 1, 9 do ctx.db.own:put(i, 1, { ttl = 1000 }) end end }"
      both:call(name)
      both:pass(100)
      assert.same({}, both.found)
    end)
  end

  it('sees a difference in a value that only looks like a place in a Lua file', function()
    for _, text in ipairs { 'see x.lua:12', 's.lua:12: no', "attempt to call local 'a1'" } do
      local both = lamp "local note = s.commands.note function s.commands.note(ctx, text) return note(ctx, (text:gsub('1', '2'))) end"
      both:call('note', text)
      assert.same({ 's.note: answer', 's.note: row', 's.note: events' }, both.found)
    end
  end)

  it('sees none in the place and the variable of an error that the service has caught', function()
    local both = lamp [[function s.commands.catch(ctx)
      return s.commands.note(ctx, 'caught ' .. select(2, pcall(function() local other return other.x end)).message) end]]
    both:call 'catch'
    assert.same({}, both.found)
  end)

  it('sees none in such a place if the service puts it in quotes, or cuts it out', function()
    local both = lamp [[function s.commands.wrap(ctx, pattern) return wrap(ctx, pattern, select(2, pcall(function() error 'no' end))) end]]
    both:call('wrap', '.*')
    both:call('wrap', '^.-:%d+')
    assert.same({}, both.found)
  end)

  it('gives the real rows the defaults of the new version', function()
    local text = [[
      local s = { name = 's', version = %d, state = { rows = { row = 'name %s', index = { name = 'name' } } }, commands = {} }
      function s.commands.put(ctx) ctx.db.rows:put(1, { name = 'a' }) end
      function s.commands.votes(ctx) return %s end
      return s]]
    local both = begin(machine.new { s = text:format(1, '', '0') }, text:format(2, 'votes:int=0', 'ctx.db.rows:get(1).votes + 0'))
    both:call 'put'
    both.found = {}
    both:call 'votes'
    assert.same({}, both.found)
  end)

  it('goes on when the real code writes to a map that the new version does not name', function()
    local both = lamp 's.state.spare = nil function s.commands.spare() return 1 end'
    both:call 'spare'
    both:call('arm', 'a', 5)
    both:pass(100)
    assert.same({ 's.spare: answer' }, both.found)
  end)

  it('sees a difference in texts that are made of places, names of variables and any bytes', function()
    local parts = { ' ', ':', '(', '\n', '\0', '\255', '.lua', 'a', '12', ': ', 'attempt to ', "local '", "'", 'a.lua:1' }
    local both = lamp [[function s.commands.say(ctx, text) return ctx.fail('NO', '!' .. text, { '!' .. text }) end]]
    math.randomseed(1)
    for _ = 1, seeds.some(2000) do
      local text = {}
      for i = 1, math.random(0, 8) do text[i] = parts[math.random(#parts)] end
      both.found = {}
      both:call('say', '? ' .. table.concat(text))
      assert.same({ 's.say: answer' }, both.found)
    end
  end)

  it('finds nothing in versions that are only rewritten, under random calls', function()
    local file = assert(io.open 'spec/live/shadow/shop.lua')
    local shop = file:read '*a'
    file:close()
    local function draw(both)
      local who, item, id = 'user ' .. math.random(3), 'item ' .. math.random(3), math.random(30)
      local calls = { { 'restock', item, 9 }, { 'deposit', who, 60 }, { 'place', who, item, 2 }, { 'pay', id }, { 'cancel', id },
        { 'bill', who }, { 'register', who, item }, { 'hold', item, who }, { 'note', who, 'no' } }
      both:call(unpack(calls[math.random(#calls)]))
    end
    for number, edit in ipairs(changes.rewritten) do
      local text = shop:gsub('version = 1', 'version = 2')
      for i = 1, #edit, 2 do
        local from, to = text:find(edit[i], 1, true)
        text = text:sub(1, from - 1) .. edit[i + 1] .. text:sub(to + 1)
      end
      math.randomseed(number)
      local real = machine.new { s = shop }
      for _, call in ipairs { { 's.restock', 'item 1', 9 }, { 's.place', 'user 1', 'item 1', 1 }, { 's.hold', 'item 1', 'user 1' } } do
        real:call(unpack(call))
      end
      local both = begin(real, text)
      for _ = 1, 300 do
        draw(both)
        if math.random(3) == 1 then both:pass(math.random(20)) else real.now = real.now + math.random(0, 3) end
      end
      assert.same({}, both.found, edit[2])
    end
  end)
end)
