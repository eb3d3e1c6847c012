-- tidelock sim with a service of the user's own: seeds, transcripts, shrinking.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local dir

local function sh(command)
  local pipe = assert(io.popen(command .. '; echo "#!$?"'))
  local text = pipe:read('*a')
  pipe:close()
  local body, status = text:match('^(.*)#!(%d+)\n$')
  return tonumber(status), body
end

local function sim(words) return sh(('timeout 600 %s sim %s 2>&1'):format(BIN, words)) end

local function read(path)
  local file = assert(io.open(path))
  local text = file:read('*a')
  file:close()
  return text
end

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

-- The cheapest run, for cases that are about what is reported and need no faults.
local CALM = ' --seed 1 --nodes 1 --faults none'

local function has(text, said) assert.truthy(said:find(text, 1, true), said) end

setup(function()
  local _, name = sh('mktemp -d')
  dir = name:gsub('%s', '')
  for _, service in ipairs { 'orders', 'tickets' } do
    write(service .. '.lua', read('spec/sim/services/' .. service .. '.lua'))
  end
end)

teardown(function() sh('rm -rf ' .. dir) end)

describe('tidelock sim with a service', function()
  it('says what it has tried where it finds nothing, and what became of each command', function() -- each example: random_calls_spec.lua
    local status, said = sim('examples/queue.lua --seeds 1..3')
    assert.equal(0, status, said)
    assert.truthy(said:find('^3 seeds, %d+ simulated seconds .* events; commands and queries: .* ok, .* faults struck: [%l-]+ %d+, '), said)
    assert.is_nil(said:find('no answer was ok', 1, true))
    local ok = {}
    for called, succeeded, name in said:gmatch '\n *(%d+) +(%d+) +%d+ +%d+  queue%.(%l+)' do
      assert.is_true(tonumber(called) > 100)
      ok[name] = tonumber(succeeded)
    end
    -- done and failed succeed only with a lease that the service answered.
    for _, name in ipairs { 'push', 'pull', 'done', 'failed', 'count' } do assert.is_true((ok[name] or 0) > 0, name .. '\n' .. said) end
  end)

  it('waits for a large snapshot that is still being fetched when the faults have ended', function()
    local booking = write('booking.lua', [[
local b = { name='booking', version=1, commands={}, queries={}, timers={} }
b.state = { bookings = { row = 'who room paid:bool reminded:bool' } }
b.commands.book = { allow='users', args='room', run=function(ctx, room)
  local id = ctx.id()
  ctx.state.bookings[id] = { who=ctx.user or 'desk', room=room, paid=false, reminded=false }
  ctx.call('pay.invoice', id, 50)
  ctx.after(30*86400*1000, 'remind', id)
  return id
end }
b.commands.paid = { args='id:int', run=function(ctx,id)
  local r = ctx.state.bookings[id] or ctx.fail('NOT_FOUND','no booking')
  r.paid = true
end }
b.commands.many = { args='n:int', run=function(ctx,n) for i=1,math.min(n,250) do ctx.call('booking.book',('r'):rep(100)..i) end end }
b.timers.remind = function(ctx,id) ctx.state.bookings[id].reminded=true; print('reminder',id) end
b.queries.get = { args='id:int', run=function(ctx,id) return ctx.state.bookings[id] end }
return b
]])
    local pay = write('pay.lua', [[
local json, hash = require 'tidelock.json', require 'tidelock.hash'
local p = { name='pay', version=1, commands={}, queries={} }
p.state = { invoices = { row='amount:int paid:bool' } }
p.commands.invoice = { args='id:int amount:int', run=function(ctx,id,a) ctx.state.invoices[id]={amount=a,paid=false} end }
p.commands.hook = { allow='guests', webhook={'X-Sig'}, args='body sig', run=function(ctx,body,sig)
  if not hash.equal(sig, hash.hmac_sha256('s',body)) then return ctx.fail('UNSIGNED','bad') end
  local e = json.parse(body)
  ctx.state.invoices[e.id].paid = true
  ctx.call('booking.paid', e.id)
end }
p.queries.get = { args='id:int', run=function(ctx,id) return ctx.state.invoices[id] end }
return p
]])
    local status, said = sim(('%s %s --call-all --seed 33'):format(booking, pay))
    assert.equal(0, status, said)
    assert(tonumber(said:match '1 seed, (%d+) simulated') > 35, 'this seed no longer has a slow transfer: find another')
  end)

  it('finds a mistake that shows when clients interleave, and says how to see it again', function()
    local status, said = sim("'" .. write("it's tickets.lua", read(dir .. '/tickets.lua')):gsub("'", "'\\''") .. "'")
    assert.equal(1, status)
    has('the invariant of tickets does not hold: row ', said)
    local line = said:match('\ntidelock (sim [^\n]*)\n')
    local again, same = sh(('%s %s'):format(BIN, line))
    assert.equal(1, again)
    assert.equal(said:match('^[^\n]*'), same:match('^[^\n]*'))
  end)

  it('makes a mistake that shows when a client retries a short script', function()
    local status, said = sim(dir .. '/orders.lua --seed 2 --shrink')
    assert.equal(1, status)
    has('the invariant of orders does not hold: an order is placed twice', said)
    local path = said:match('\ntidelock sim (%S*%.seed%d+%.lua)\n')
    assert.truthy(said:find('\nshrunk to %d strikes? and 1?%d commands on %d nodes?: %l'), said)
    has('again = true', read(path))
    local again, same = sim(path)
    assert.equal(1, again)
    has('the invariant of orders does not hold: an order is placed twice', same)
    local _, told = sim(path .. ' --trace')
    has('{"at":1000,"kind":"phase","phase":"forming"}\n', told)
    has('"kind":"failed","what":"', told)
    -- The script shows that a service without the mistake is well.
    write('orders.lua', (read(dir .. '/orders.lua'):gsub("local number = ctx.id%(%)", [[
for key in ctx.db.orders:pairs({ id, ctx.all }) do return key[2] end
  %0]])))
    again, same = sim(path)
    assert.same({ 0, '' }, { again, same })
    write('orders.lua', read('spec/sim/services/orders.lua'))
  end)

  it('tells what happened, the same each time', function()
    local file = dir .. '/trace.txt'
    local status = sh(('%s sim examples/bank.lua --seed 5 --trace > %s 2> %s.err'):format(BIN, file, file))
    assert.equal(0, status)
    local told = read(file)
    assert.equal('', read(file .. '.err'))
    sh(('%s sim examples/bank.lua --seed 5 --trace > %s'):format(BIN, file))
    assert.equal(told, read(file))
    local kinds = {}
    local code = "local wire = require 'tidelock.wire' for line in io.lines(%q) do local ok, value = "
      .. "wire.unpack(assert(wire.json_pack(line))) print(value.kind) end"
    local _, list = sh(("%s run -e '%s'"):format(BIN, code:format(file):gsub("'", "'\\''")))
    for kind in list:gmatch('%S+') do kinds[kind] = (kinds[kind] or 0) + 1 end
    for _, kind in ipairs { 'start', 'send', 'receive', 'state', 'write', 'synced', 'commit', 'apply', 'applied', 'request', 'reply',
      'begin', 'end', 'strike', 'phase', 'check' } do
      assert.is_true((kinds[kind] or 0) > 0, 'no ' .. kind)
    end
  end)

  it('strikes with what it is told to', function()
    local _, said = sim('examples/counter.lua --seeds 4..6 --faults crash,loss --nodes 3')
    assert.truthy(said:find('faults struck: crash %d+, loss %d+\n'), said)
    _, said = sim('examples/counter.lua --seed 1 --faults none')
    has('no fault struck', said)
  end)

  it('gives JSON', function()
    local status, said = sim(dir .. '/tickets.lua --json')
    assert.equal(1, status)
    for _, part in ipairs { '"failed":"the invariant of tickets', '"again":"tidelock sim ', '"phase":"', '"seed":' } do has(part, said) end
    status, said = sim('examples/counter.lua --seed 4 --json')
    assert.equal(0, status)
    has('"seeds":1', said)
    has('{"called":', said)
  end)

  it('names what is wrong with a service', function()
    for body, text in pairs {
      ["commands = { c = function() end }, workload = function() return { 'd' } end"] = "workload: there is no command or query 'd'",
      ["commands = { c = function() end }, workload = function() return 7 end"] = "workload: it returns { 'command', arguments... }, or nil",
      ["commands = { c = function() end }, workload = function() error('oh') end"] = 'workload: m.lua:1: oh',
      ["commands = { c = function() local s = 'x' while true do s = s .. s end end }"] = 'is parked at entry',
    } do
      local status, said = sim(write('m.lua', ("return { name = 'm', version = 1, %s }"):format(body)) .. ' --seed 1')
      assert.equal(1, status)
      has(text, said)
      assert.equal('seed 1, ', said:sub(1, 8), said) -- no node's own log before it
    end
    for body, text in pairs {
      ['apply = function() end'] = 'give it a function workload(ctx)',
      ["commands = { c = function() end }, init = function() error('no luck') end"] = 'init: m.lua:1: no luck',
      ['commands = { c = 1 }'] = 'commands.c: it must be a function',
    } do
      local status, said = sim(write('m.lua', ("return { name = 'm', version = 1, %s }"):format(body)) .. ' --seed 1')
      assert.equal(78, status, said)
      has(text, said)
    end
  end)

  local head = "local big = { name = 'big', version = 1, state = { rows = 'map' }, commands = {} }\n"
    .. "big.commands.set = { args = 'value', run = function(ctx, value) ctx.db.rows:put(1, value) end }\n"

  it('is not stopped by a log of many files #long', function()
    write('big.lua', head .. "local large = ('x'):rep(150000)\nfunction big.workload() return { 'set', large } end\nreturn big\n")
    local status, said = sim(dir .. '/big.lua' .. CALM)
    assert.equal(0, status, said)
  end)

  it('says when a workload only pauses', function()
    write('idle.lua', head .. 'function big.workload() end\nreturn big\n')
    local status, said = sim(dir .. '/idle.lua --seed 1')
    assert.equal(1, status)
    has('the workload made no calls', said)
    assert.truthy(said:find('%[%d up leader term %d'), said)
  end)

  it('says why, where no answer was ok', function()
    local service = write('dots.lua', "return { name = 'dots', version = 1, state = { m = 'map' },\n"
      .. '  commands = { put = function(ctx, k) ctx.db.m[k] = 1 end } }')
    local status, said = sim(service .. CALM)
    assert.equal(1, status)
    has('0 ok, ', said)
    has("no answer was ok; the first refusal: SCRIPT_ERROR: dots.lua:2: a map", said)
  end)

  it('only notes that no request succeeded', function()
    local shut = "return { name = 'm', version = 1, commands = { open = { args = 'word', run = function(ctx, word)\n"
      .. "  if word ~= '%s' .. 'same' then ctx.fail 'SHUT' end end } }, workload = function(ctx) return { 'open', 'sesame' } end }"
    local status, said = sim(write('m.lua', shut:format 'open-sesame') .. CALM)
    assert.equal(0, status, said)
    has('\nnote: no request succeeded, so nothing was tested\n', said)
    status, said = sim(write('m.lua', shut:format 'se') .. CALM)
    assert.equal(0, status, said)
    assert.is_nil(said:find('note:', 1, true), said)
  end)

  -- A service m of this body, with a map rows.
  local function service(body)
    return write('m.lua', "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }\n" .. body
      .. '\nreturn m\n')
  end

  it('names the timers that no seed has tried', function()
    local status, said = sim(service("m.commands.c = function(ctx) ctx.after(5, 'soon') ctx.after(86400000, 'late') end\n"
      .. 'function m.timers.soon() end\nfunction m.timers.late() end\nfunction m.on_expire() end\nfunction m.on_session_end() end')
      .. ' --seeds 1..2 --nodes 1 --faults none')
    assert.equal(0, status, said)
    assert.truthy(said:find('note: timer late never fired in 2 seeds of some %d+ simulated seconds; '), said)
    assert.is_nil(said:find('timer soon', 1, true), said)
    has('note: on_expire never ran in 2 seeds of ', said)
    has('note: on_session_end never ran in 2 seeds of ', said)
  end)

  it('does not name what has run when a row or a session ended', function()
    local status, said = sim(service("m.commands.c = { session = true, run = function(ctx) ctx.db.rows:put(ctx.id(), 1, { ttl = 5 }) end }\n"
      .. 'function m.on_expire() end\nfunction m.on_session_end() end') .. ' --seeds 1..2')
    assert.equal(0, status, said)
    assert.is_nil(said:find('never ran', 1, true), said)
  end)

  it('fails where a command fails that is called as it says, or a timer', function()
    for body, text in pairs {
      ["m.commands.c = { args = 'k n:int', run = function(ctx, k, n) ctx.db.rows:put(k, n.x.y) end }"]
        = '%["[^"]*",%d+%][^:]*: SCRIPT_ERROR: m.lua:2: ',
      ["m.queries.q = { args = 'k', run = function(ctx, k) return k + 1 end }\nm.commands.c = function() end"]
        = 'm.q %["[^"]*"%][^:]*: SCRIPT_ERROR: m.lua:2: ',
      ["m.commands.c = { args = 'k', run = function(ctx, k) ctx.after(5, 't', k) end }\nfunction m.timers.t(ctx, k) return k + 1 end"]
        = 'the timer m.t failed at entry %d+: SCRIPT_ERROR: m.lua:3: ',
      ["m.commands.c = function(ctx, k) ctx.db.rows:put(k, 1) return ctx.db.rows:get(k).x.y end"]
        = 'm.c%([^\n]*%) fails on the initial state: SCRIPT_ERROR: ',
    } do
      local status, said = sim(service(body) .. CALM)
      assert.equal(1, status, said)
      assert.truthy(said:find(text), said)
    end
  end)

  it('says what may be done where made-up arguments never fit, and fails no service for odd ones', function()
    local status, said = sim(service [[
      m.commands.open = { args = 'word', run = function(ctx, word) return word:reverse() == 'sesame' or ctx.fail('CLOSED', 'another word') end }
      m.commands.shut = { args = 'word', run = function(ctx) ctx.fail 'SHUT' end }
      function m.commands.store(ctx, order) ctx.db.rows:put(order.id, order) end
      m.queries.list = { args = 'n:int', run = function(ctx, n) for _ in ctx.db.rows:pairs(ctx.all, { limit = n }) do return 1 end end }
    ]] .. ' --seeds 1..3 --nodes 1 --faults none')
    assert.equal(0, status, said)
    assert.truthy(said:find 'note: m.store never succeeded in %d+ calls: SCRIPT_ERROR: [^\n]*; show a successful call', said)
    has('calls: SHUT; show a successful call', said)
    has('calls: CLOSED: another word; show a successful call in a spec or in workload(ctx), which can take ids from ctx.results\n', said)
  end)

  it('notes the commands that a workload leaves out', function()
    local status, said = sim(service [[
      m.commands.c = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, 1) end }
      m.commands.shut = { args = 'k', run = function(ctx) ctx.fail 'SHUT' end }
      function m.workload() return { 'c', 'k' } end]] .. CALM)
    assert.equal(0, status, said)
    has('\nnote: m.shut was never called: workload(ctx) leaves it out\n', said)
  end)

  it('ends soon where a command only ever takes its whole budget', function()
    local status, said = sim(service [[
      m.commands.spin = { args = 'k', run = function(ctx, k) while k do ctx.db.rows:get(k) end end }
      m.commands.c = function() end]])
    assert.equal(1, status, said)
    assert.truthy(('\n' .. said):find '\nseed 1, [^\n]*: m.spin %["[^\n]*"%][^:]*: BUDGET: m.lua:2: ', said)
    assert.is_true(tonumber(said:match '(%d+) +%d+ +%d+ +%d+  m.spin') < 20, said)
  end)

  it('takes a service whose init tells and arms', function()
    local status, said = sim(service [[
      function m.init(ctx) ctx.emit('began') ctx.after(5, 't') end
      function m.timers.t(ctx) ctx.db.rows:put(1, 1) end
      function m.commands.c() end]] .. CALM)
    assert.equal(0, status, said)
  end)

  it('says what reading the service finds, though no seed fails', function()
    local status, said = sim(service "function m.timers.never(ctx) ctx.db.row:clear(ctx.all) end\nfunction m.commands.c() end" .. CALM)
    assert.equal(1, status, said)
    has("\nm.lua:2: there is no map 'row'; did you mean rows?\n", said)
  end)

  it('takes services that it calls: named, or beside it', function()
    service "m.commands.c = { args = 'n:int', run = function(ctx, n) return ctx.call('till.pay', n) end }"
    local till = "return { name = 'till', version = 1, commands = { pay = { args = 'n:int', run = function(_, n) return n end } } }"
    assert.equal(1, (sim(dir .. '/m.lua' .. CALM)))
    write('till.lua', till)
    local status, said = sim(dir .. '/m.lua' .. CALM)
    assert.equal(0, status, said)
    sh(('mkdir %s/far && mv %s/till.lua %s/far/'):format(dir, dir, dir))
    status, said = sim(('%s/m.lua %s/far/till.lua'):format(dir, dir) .. CALM)
    assert.equal(0, status, said)
  end)

  it('takes no module without its last line for a script', function()
    local status, said = sim(write('bank.lua', (read 'examples/bank.lua':gsub('return bank%s*$', ''))))
    assert.equal(78, status)
    has('a module returns a table, not nothing; end the file with `return`', said)
  end)

  it('takes no module that never ends loading for a script', function()
    local status, said = sim(write('busy.lua', 'local n = 0 while true do n = n + 1 end'))
    assert.equal(78, status)
    has('the budget of instructions is spent while the module is loaded; do less outside of its functions', said)
  end)

  it('writes scripts that it takes, also of calls that leave something out', function()
    local status, said = sim(service [[
      m.commands.c = { args = '[a] [n:int] [b]', run = function(ctx, a, n, b)
        if not a and n and not b then ctx.db.rows:put(1, ctx.random()) end
      end }
      function m.invariant(ctx) return not ctx.db.rows:has(1) end]] .. ' --seed 1 --shrink')
    assert.equal(1, status, said)
    assert.truthy(read(dir .. '/m.seed1.lua'):find "'%[null,%-?%d+,null%]'")
    local again, same = sim(dir .. '/m.seed1.lua')
    assert.equal(1, again)
    has('the invariant of m does not hold', same)
  end)

  it('writes the short script elsewhere if there can be none beside the service', function()
    local words = service [[
      m.commands.put = { run = function(ctx) ctx.db.rows:put(1, 1) end }
      function m.invariant(ctx) return not ctx.db.rows:has(1) end]]
    sh(('rm -f %s/m.seed1.lua; mkdir %s/m.seed1.lua'):format(dir, dir))
    local status, said = sh(('TMPDIR=%s %s sim %s --seed 1 --shrink 2>&1; rmdir %s/m.seed1.lua'):format(dir, BIN, words, dir))
    assert.equal(0, status, said)
    has('m.seed1.lua: Is a directory; the script is in ' .. dir, said)
    local again, same = sim(said:match '\ntidelock sim (%S*/m%.seed1%.lua)\n')
    assert.equal(1, again)
    has('the invariant of m does not hold', same)
  end)

  it('refuses what makes no sense', function()
    for words, text in pairs {
      ['examples/kv.lua --faults crush'] = "--faults: there is no fault 'crush'; there are crash",
      ["examples/kv.lua --faults ''"] = "--faults: there is no fault ''",
      ['examples/kv.lua --faults none,crash'] = "there is no fault 'none'",
      ['examples/kv.lua --seed 9007199254740992'] = 'expects a whole number from 0 to 9007199254740991',
      ['examples/kv.lua --seeds 1..9007199254740992'] = 'wants A..B',
      ['examples/kv.lua --seeds 9'] = '--seeds 9: wants A..B, like 1..1000',
      ['examples/kv.lua --seeds 9..1'] = '--seeds 9..1: wants A..B',
      ['examples/kv.lua --seed 1 --seeds 1..2'] = 'say one of them',
      ['examples/kv.lua --trace'] = 'say --seed N',
      ['examples/kv.lua --nodes 8'] = '--nodes 8: expects a whole number from 1 to 7',
      ['spec/scenario/elect.txt --shrink'] = 'elect.txt is a scenario\n(--shrink is for a service)',
      ['nothere.lua'] = 'nothere.lua: No such file',
      ['README.md'] = 'a service or a script ends in .lua, a scenario in .txt',
      [''] = 'sim takes one file',
    } do
      local status, said = sim(words)
      assert.equal(2, status, said)
      has(text, said)
    end
  end)
end)

describe('tidelock sim with a script', function()
  it('runs it', function() assert.same({ 0, '7\n' }, { sim(write('plain.lua', 'print(7)')) }) end)

  it('ends as it ends', function() assert.equal(1, (sim(write('plain.lua', "error('no')")))) end)

  it('takes no options of a service', function()
    local status, said = sim(write('plain.lua', 'print(7)') .. ' --faults none')
    assert.equal(78, status)
    has('(--faults is for a service)', said)
  end)
end)

describe('tidelock.sim', function()
  local function script(text) return sim(write('script.lua', "local sim = require 'tidelock.sim'\n" .. text)) end

  it('runs seeds for a script', function()
    local status, said = script([[
      local sums = assert(sim.run('examples/counter.lua', { seeds = { 1, 2 }, nodes = 3, faults = { 'crash' } }))
      assert(sums.seeds == 2 and sums.ok > 100, 'sums')
      local nothing, failed, report = sim.run('spec/sim/services/tickets.lua', { seeds = { 1, 100 } })
      assert(nothing == nil and failed:find('is paid by another') and report.seed >= 1 and #report.requests > 1, failed)]])
    assert.same({ 0, '' }, { status, said })
  end)

  it('makes of a seed that failed a script that is the same run', function()
    local status, said = sh(('%s run %s 2>&1'):format(BIN, write('same.lua', [[
      local swarm, bundle = require 'tools.native.swarm', require 'tidelock.node'.bundle('', 'spec/sim/services/orders.lua')
      local tried = 0
      for seed = 4, 23 do -- seed 3 passes, and takes seconds
        local one = swarm.run { bundle = bundle, seed = seed }
        if one.failed then
          local two = swarm.run { bundle = bundle, seed = seed, nodes = one.nodes, form_ms = one.form_ms, strikes = one.strikes,
            requests = one.requests }
          assert(two.hash == one.hash and two.failed == one.failed, 'seed ' .. seed)
          tried = tried + 1
          if tried == 3 then return end
        end
      end
      error(tried .. ' seeds failed')]])))
    assert.same({ 0, '' }, { status, said })
  end)

  it('runs what a script says', function()
    local status, said = script([[
      local report = assert(sim.replay { service = 'tickets.lua', seed = 1, forms = 3000, lasts = 4000,
        strikes = { { at = 1000, fault = 'crash', node = 'leader', lasts = 500 }, { at = 2000, fault = 'pause', node = 2, lasts = 300 } },
        commands = { { at = 2000, client = 1, node = 1, name = 'tickets.hold', args = '["a","me"]' },
          { at = 2500, client = 2, node = 2, name = 'tickets.who', args = '["a"]', query = true } } })
      assert(report.ok == 2 and report.struck.crash == 1 and report.struck.pause == 1, 'report')
      local nothing, failed = sim.replay { service = 'tickets.lua', seed = 1, forms = 3000, lasts = 10, commands = {
        { at = 2000, client = 1, name = 'tickets.hold', args = '["a","me"]' },
        { at = 2500, client = 2, name = 'tickets.pay', args = '["a","you"]' } } }
      assert(nothing == nil and failed:find('a is paid by another than holds it'), failed)]])
    assert.same({ 0, '' }, { status, said })
  end)

  -- Seed 7 draws no faults. There no request may be lost, unless a script says more.
  it('lets a script end nodes where the seed would not', function()
    write('kv.lua', read('examples/kv.lua'))
    local status, said = script([[
      local report, failed = sim.replay { service = 'kv.lua', seed = 7, lasts = 3000,
        strikes = { { at = 500, fault = 'crash', node = 'leader' }, { at = 1500, fault = 'crash', node = 'leader' } } }
      assert(report and report.struck.crash == 2, failed)]])
    assert.same({ 0, '' }, { status, said })
  end)

  it('says what is wrong with a script', function()
    for text, wrong in pairs {
      ["sim.replay { service = 'tickets.lua', strikes = { { at = 1, fault = 'quake' } } }"] = "there is no fault 'quake'",
      ["sim.replay { service = 'tickets.lua', strikes = { { at = 1, fault = 'crash', node = 4 } } }"] = 'node: wants a whole number',
      ["sim.replay { service = 'tickets.lua', strikes = { { fault = 'crash' } } }"] = 'strikes[1]: at: wants ms',
      ["sim.replay { service = 'tickets.lua', commands = { { at = 1, name = 'a.b', args = '[' } } }"] = 'commands[1]: args: must be JSON',
      ["sim.replay { service = 'gone.lua' }"] = 'gone.lua',
      ["sim.run('gone.lua')"] = 'gone.lua',
    } do
      local status, said = script(text)
      assert.equal(1, status, said)
      has(wrong, said)
    end
  end)
end)
