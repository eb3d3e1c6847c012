-- The cases for the `hook` lines of a recording, which hold on virtual time and on real processes.
local P = require 'spec.support.processes'

local FILES = {}

FILES['shop.lua'] = [[
return {
  name = 'shop', version = 1, state = { seats = 'map' },
  commands = {
    hold = function(ctx, seat)
      ctx.db.seats:put(seat, true, { ttl = 50 })
      ctx.after(20, 'release', seat, 2)
      ctx.after(30, 'broken')
      ctx.emit('held', seat, { by = 'ann' })
      print('holding', { seat = seat })
    end,
    refuse = function(ctx)
      ctx.emit('never')
      print('refusing')
      error('no')
    end,
    say = function(ctx, text) ctx.log('%s', text) end,
    burn = function(ctx, rounds)
      print { list = { 1, 2 } }
      ctx.emit('burning', 'key', { 1 })
      for _ = 1, rounds do end
      return true
    end,
    flood = function(ctx, count)
      for i = 1, count do
        print { i }
        ctx.emit('tick')
      end
    end,
  },
  queries = { look = function() print('looking') return 1 end },
  timers = {
    release = function() end,
    broken = function(ctx)
      ctx.emit('never')
      error('out of\0\27order', 0)
    end,
  },
}]]

FILES['policy.lua'] = [[
return {
  name = 'patient', version = 1, state = { memory = 'map' },
  admit = function() return nil, 'not today' end,
  review = function(ctx)
    local round = (ctx.db.memory:get 'round' or 0) + 1
    ctx.db.memory:put('round', round)
    if round == 1 then print { round = round } end
    if round < 4 then return { wait = 100, why = 'too early' } end
    if round == 4 then return { op = 'demote', id = 3, why = 'it is time' } end
  end,
}]]

FILES['bad_policy.lua'] = "return { name = 'bad', version = 1, review = function() error('confused', 0) end }"

FILES['bad_format.lua'] = [[
return {
  name = 'bad', version = 1,
  write = function(_, view)
    for _, _, map in view:maps() do
      for _ in map:pairs() do error('no ink', 0) end
    end
  end,
  read = function() return true end,
}]]

local OPEN = [[
local c = open { machines = { shop = DIR .. 'shop.lua', kv = 'examples/kv.lua' }, may_fail = true, timeout = 60000 }
c:wait_equal()
local function lines(what)
  local found = {}
  c.recording:follow(function(line)
    if what ~= 'timer' and line.kind == what then found[#found + 1] = line end -- that kind is the election timer
    if line.kind == 'hook' and line.what == what then found[#found + 1] = line end
  end)()
  return found
end
local function await(what, count) c:wait(what, 60000, function() return #lines(what) >= (count or 1) end) end
local function list(...)
  for _, what in ipairs { ... } do
    for _, line in ipairs(lines(what)) do print(line.text or line.format) end
  end
end
local function restart()
  for id = 1, 3 do c:kill(id) end
  for id = 1, 3 do c:start(id) end
  assert(c:call('kv.set', 'restarted', 1))
  c:wait_equal()
end
]]

local hook_lines = {}

-- Runs a script after OPEN, and returns what it prints. `prefix` defines `open`, which makes the cluster.
function hook_lines.play(flags, code, prefix)
  local p = P.new(0)
  for name, text in pairs(FILES) do p:write(name, text) end
  p:write('script.lua', ('local DIR = %q\n'):format(p:path '') .. (prefix or "local open = require 'tidelock.cluster'\n") .. OPEN .. code)
  local status, said = P.sh(('timeout 300 %s %s %s 2>&1 < /dev/null'):format(P.BIN, flags, p:path 'script.lua'))
  p:close()
  assert(status == 0, said)
  return said
end

hook_lines.cases = {
  { title = 'tell once what a service did, and nothing of rollbacks, queries, dry runs or a replay', code = [[
    c:call('shop.hold', 'B3')
    await 'expiry'
    c:call 'shop.refuse'
    assert(c:query 'shop.look')
    local client = c:leader():client(60000)
    assert(client:raw('shop.hold', require 'tidelock.wire'.pack { 'dry' }, { dry_run = true }):find 'held')
    assert(not client:call('tidelock.batch', { 'shop.flood', { 1 } }, { 'shop.refuse', {} }))
    restart()
    c:call('shop.say', '"<b>%s\0\255')
    c:call('shop.say', ('é'):rep(5000))
    list('timer', 'expiry', 'failure', 'emit', 'print')]], said = [[
timer shop.release("B3", 2) fires
timer shop.broken() fires
row "B3" of shop.seats expires
the timer shop.broken fails: out of\x00\x1border
event shop.held for "B3": {"by":"ann"}
shop prints: holding { seat = "B3" }
shop prints: refusing
shop prints: { 1 }
shop prints: refusing
shop prints: "<b>%s\x00\xff
shop prints: ]] .. ('é'):rep(141) .. '...\n' },

  { title = 'tell what a policy and a format did, and a repair', code = [[
    c:stop(1)
    c:corrupt(1, { file = 'log', at = 4100, bytes = 4 })
    c:start(1)
    await 'repair'
    print((lines('repair')[1].text:gsub('%d+$', 'N')))
    c:wait_equal()
    assert(c:deploy(DIR .. 'policy.lua', { kind = 'policy' }))
    await('members', 2)
    c:wait_equal()
    assert(not c:change_members { promote = 3 })
    assert(c:deploy(DIR .. 'bad_policy.lua', { kind = 'policy', accept = { 'policy@1' } }))
    await 'failure'
    for i, format in ipairs { 'examples/formats/jsonl.lua', DIR .. 'bad_format.lua' } do
      assert(c:deploy(format, { kind = 'format' }))
      if i == 2 then assert(c:call('kv.set', 'a', 1)) end
      c:wait_equal()
      assert(c:snapshot(1))
      await('snapshot', i)
    end
    list('print', 'wait', 'decision', 'failure', 'snapshot')
    print(table.remove(lines 'deployed').name)]], said = [[
node 1 has repaired its damaged log up to entry N
policy patient prints: { round = 1 }
policy patient waits: too early
policy patient demotes node 3: it is time
request to promote node 3: the policy patient says no: not today
policy bad fails, and is not asked any more: review: confused
node 1 uses the default format: the format bad 1 failed to write: no ink (row 1 taken: kv.rows "a")
jsonl
rows
bad
]] },

  { title = 'are bounded under load, count the rest once, and keep a rare one', code = [[
    local told = {} -- the recording itself keeps only the latest
    c.recording:follow(function(line)
      if line.kind == 'hook' then told[line.what] = (told[line.what] or 0) + 1 end
    end)
    local function total(what)
      local count = told[what] or 0
      for _, line in ipairs(lines 'omitted') do count = count + (line.name == what and line.count or 0) end
      return count
    end
    local began = c:time()
    for i = 1, 200 do
      c:call('shop.flood', i % 2 == 0 and 247 or 3)
      if i == 100 then c:call('shop.hold', 'B3') end
    end
    local most = 200 * (math.ceil((c:time() - began) / 1000) + 1)
    c:wait('all counts', 60000, function() return total 'print' >= 25001 end)
    await 'expiry'
    restart()
    print(total 'print', total 'emit', told.print <= most, told.emit <= most, #lines 'timer')]],
    said = '25001\t25001\ttrue\ttrue\t2\n' },
}

return hook_lines
