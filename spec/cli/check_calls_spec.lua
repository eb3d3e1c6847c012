-- `tidelock check` calls commands and timers with made-up arguments, and names those that can never succeed.
local checker = require 'spec.support.checker'
local change, check, write = checker.change, checker.check, checker.write

teardown(checker.close)

describe('tidelock check', function()
  local function judges(line, text)
    local status, said = check(write('m.lua', text))
    assert.equal(line and 1 or 0, status, said)
    local named = said:match '^(.-) fails here in %d+ of %d+ calls with made%-up arguments, and never succeeds: '
    assert.equal(line and 'm.lua:' .. line or '', named or said)
  end
  local m = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n"
    .. 'function m.commands.put(ctx, key) ctx.db.rows:put(key, 1) end\n'

  -- Each is right as far as reading tells.
  it('calls commands, and names those that can never succeed', function()
    judges('3: m.never', m .. 'function m.commands.never(ctx, key) return ctx.db.rows:get(key).v.w end\nreturn m\n')
    local status, said = check(write('m.lua', m .. "function m.init(ctx) ctx.db.rows:put('a', ctx.db.rows:get('b') + 1) end\nreturn m\n"))
    assert.equal(1, status)
    assert.truthy(said:find('m.lua:3: attempt to perform arithmetic on a nil value', 1, true), said)
    judges(nil, m .. 'function m.commands.never(ctx, key) return ctx.db.rows:get(key).v.w end -- check: as it is\nreturn m\n')
  end)

  it('names queries and loops that can never succeed, and no command that may be right #long', function()
    judges('4: m.never', m .. "m.queries.never = { args = 'key n:int', run = function(ctx, key, n)\n"
      .. "  return n + #ctx.db.rows:get('it' .. key).list end }\nreturn m\n")
    judges('3: m.spin', m .. 'function m.commands.spin() local n = 0 while n >= 0 do n = n + 1 end end\nreturn m\n')
    judges('3: m.read', m .. "m.commands.read = { args = 'text', run = function(_, text)"
      .. " local json = require 'tidelock.json' return json.decode(text) end }\nreturn m\n")
    -- Made-up arguments do not suit these, so they may be right.
    judges(nil, m .. 'function m.commands.ship(ctx, order) ctx.db.rows:put(order.id, order.address.street) end\nreturn m\n')
    judges(nil, m:gsub('1%) end', '{ size = 1 }) end') .. "m.state.rows = { index = { size = 'size' } }\n"
      .. "m.queries.by = { args = 'index', run = function(ctx, index) return ctx.db.rows:count(index, 'x') end }\nreturn m\n")
    judges(nil, m .. 'function m.migrate(ctx) end\nfunction m.commands.add(ctx, key) return ctx.db.rows:get(key).v.w end\nreturn m\n')
  end)

  it('ends soon though a command works for long #long', function()
    local text = "local m = { name = 'm', version = 1, state = {}, commands = {} }\n"
      .. "function m.commands.work(ctx) local n = 0 for i = 1, 2500000 do n = n + i end return ctx.fail('NO') end\nreturn m\n"
    local status, said = checker.sh(('timeout 100 %s check %s'):format(checker.BIN, write('m.lua', text)))
    assert.same({ 0, '' }, { status, said })
  end)

  -- The host refuses a line whatever the arguments are: a row, a second one with the same unique key, arguments of another service.
  it('names commands that the host always refuses #long', function()
    write('till.lua', "return { name = 'till', version = 1, commands = { pay = { args = 'cents:int', run = function(_, n) return n end } } }\n")
    local head = "local m = { name = 'm', version = 1, commands = {} } "
      .. "m.state = { rows = { row = 'name state:text(4..6)', unique = { 'name' } } }\n"
      .. "m.commands.add = { args = 'name', run = function(ctx, name) ctx.db.rows:put(ctx.id(), { name = name, state = 'open' }) end }\n"
    for body, why in pairs {
      ["'k', run = function(ctx, k) ctx.db.rows:put(k, { name = k, state = 'is shut' })"] = 'state must have from 4 to 6 bytes, got 7',
      ["'k', run = function(ctx, k) for i = 1, 2 do ctx.db.rows:put({ k, i }, { name = k .. '!', state = 'open' }) end"] = 'has the name ',
      ["'id:int', run = function(ctx, id) local r = ctx.db.rows:need(id) ctx.db.rows:put(ctx.id(), r)"] = 'has the name ',
      ["'n:int', run = function(ctx, n) ctx.call('till.pay', 'EUR ' .. n)"] = "till.pay: argument 'cents': ",
      ["'k', run = function(ctx, k) for i = 1, 1200 do ctx.emit('page', k, i) end"] = 'more than 1000 events',
    } do
      local status, said = check(write('m.lua', head .. 'm.commands.bad = { args = ' .. body .. ' end }\nreturn m\n'))
      assert.equal(1, status, body)
      assert.truthy(said:find '^m.lua:3: m.bad fails here in %d+ of %d+ calls with made%-up arguments, and never succeeds: ', said)
      assert.truthy(said:find(why, 1, true), said)
    end
    -- These succeed with a date, a word that the service knows, an amount in text, another state, a table with the right fields, and time.
    for _, body in ipairs {
      "'day', run = function(ctx, day) ctx.db.rows:put(ctx.id(), { name = day:match '^%d+%-(%d+)%-%d+$', state = 'open' })",
      "'k', run = function(ctx, k) ctx.db.rows:put(ctx.id(), { name = k, state = ({ shut = 'shut' })[k] })",
      "'k', run = function(ctx, k) ctx.db.rows:put(ctx.id(), { name = k:match '^%d%d%d%d(%d%d)%d%d$', state = 'open' })",
      "'order:map', run = function(ctx, order) ctx.call('till.pay', order.cents)",
      "'order:map', run = function(ctx, order) ctx.db.rows:put(order.address.street, order)",
      "'k', run = function(ctx, k) ctx.call('till.pay', ctx.db.rates:get 'eur') end }\nm.state.rates, m.timers = 'map', {}\n"
        .. "m.timers.t = { every = '1d', run = function(ctx) ctx.db.rates:put('eur', 1)",
      "'amount', run = function(ctx, amount) ctx.call('till.pay', tonumber(amount))",
    } do
      local status, said = check(write('m.lua', head .. 'm.commands.good = { args = ' .. body .. ' end }\nreturn m\n'))
      assert.same({ 0, '' }, { status, said }, body)
    end
    os.remove(checker.dir .. '/till.lua')
  end)

  -- Each row: the last command refuses all calls; what must be in its place for the service to work; the line that is named; and the error.
  local refusing = {
    { "m.commands.take = { args = 'id:int', run = function(ctx, id) if ctx.db.jobs:need(id).state ~= 'done' then ctx.fail 'EARLY' end end }",
      "'done'", "'mended'", 'EARLY; mend it' },
    { "m.commands.undo = { args = 'who what', run = function(ctx, who, what) ctx.db.links:need { who, 'link', what } end }",
      "who, 'link', what", "'link', who, what", 'NOT_FOUND: links has no row ' },
    { "m.commands.ship = { args = 'id:int', run = function(ctx, id) if ctx.db.jobs:need(id).votes < 9 then return ctx.fail('MORE') end end }",
      '< 9', '< 3', 'MORE; ' },
    { "m.commands.late = { args = 'id:int', run = function(ctx, id) if ctx.now < ctx.db.jobs:need(id).made then ctx.fail 'LATER' end\n"
      .. "  if ctx.now - ctx.db.jobs:need(id).made > -9 then ctx.fail 'LATE' end end }", '> -9', '< 86400000', 'LATE; ' },
    { "m.commands.code = { args = 'code', run = function(ctx, code)"
      .. " if not code:match '^%u%u%-%d+$' or ctx.user ~= 'ann' or ctx.user == 'ann' then ctx.fail 'NO' end end }",
      " or ctx.user == 'ann'", '', 'NO; ' },
  }
  table.insert(refusing, { "local least = { gold = 400 } m.commands.rise = { args = 'id:int level', run = function(ctx, id, level)"
    .. " if ctx.db.jobs:need(id).votes < (least[level] or 401) then ctx.fail 'LOW' end end }", '400', '2', 'LOW; ' })
  local jobs = [[
local hash = require 'tidelock.hash'
local m = { name = 'm', version = 1, state = { jobs = 'map', links = 'map' }, commands = {}, queries = {} }
m.commands.add = { args = 'what', run = function(ctx, what)
  local id = ctx.id()
  ctx.db.jobs:put(id, { what = what, state = 'new', votes = 0, made = ctx.now })
  return id end }
m.commands.link = { args = 'who what', run = function(ctx, who, what) ctx.db.links:put({ 'link', who, what }, 1) end }
m.commands.mend = { args = 'id:int', run = function(ctx, id) ctx.db.jobs:patch(id, { state = 'mended' }) end }
m.commands.vote = { args = 'id:int', run = function(ctx, id)
  local n = ctx.db.jobs:need(id).votes
  if n == 3 then return ctx.fail('ENOUGH') end
  ctx.db.jobs:patch(id, { votes = n + 1 }) end }
]]

  it('searches for calls that succeed, and names commands that refuse them all #long', function()
    local mended = {}
    for _, one in ipairs(refusing) do
      local body, from, to, why = unpack(one)
      local status, said = check(write('m.lua', jobs .. body .. '\nreturn m\n'))
      assert.equal(1, status, body)
      assert.truthy(said:find '^m.lua:1[34]: m.%l+ fails here in %d+ of %d+ calls with made%-up arguments, and never succeeds: ', said)
      assert.truthy(said:find(why, 1, true), said)
      assert.truthy(said:find('; mend it, or end this line with `-- check: as it is` if it is right\n', 1, true), said)
      mended[#mended + 1] = change(body, from, to)
    end
    assert.same({ 0, '' }, { check(write('m.lua', jobs .. table.concat(mended, '\n') .. '\nreturn m\n')) })
  end)

  it('reports no command whose refusal is intended, or whose success is hard to reach #long', function()
    -- These cannot be judged, or are meant.
    for _, body in ipairs { refusing[1][1] .. ' -- check: as it is',
      "m.commands.old = { args = 'id', run = function(ctx) ctx.fail('GONE', 'add') end }",
      "m.commands.open = { args = 'key', run = function(ctx, key) if hash.sha256(key) ~= 'ab' then ctx.fail 'NO' end end }",
      "m.commands.start = { args = '', run = function(ctx) if ctx.db.links:len() < 400 then ctx.fail 'MORE' end end }",
      "m.commands.pay = { args = 'n:int', run = function(ctx, n) if n % 99999 ~= 98 then ctx.fail 'NUMBER' end end }",
      "m.commands.collect = { args = 'id', run = function(ctx, id) ctx.db.links:put(id, { sum = 0, goal = 400 }) end }\n"
        .. "m.commands.give = { args = 'id', run = function(ctx, id) ctx.db.links:patch(id, { sum = ctx.db.links:need(id).sum + 1 }) end }\n"
        .. "m.commands.close = { args = 'id', run = function(ctx, id) local one = ctx.db.links:need(id)"
        .. " if one.sum < one.goal then ctx.fail 'SHORT' end end }",
      -- These succeed: with a text that they look for, a row that they name, capitals, a good password, all of a range, and after ten years.
      "m.commands.name = { args = 'key', run = function(ctx, key) if key:find('user:', 1, true) ~= 1 then ctx.fail 'KEY' end end }",
      "m.commands.set = { args = 'flag value', run = function(ctx, flag, value) ctx.db.links:put(flag, value) end }\n"
        .. "m.commands.mend = { args = '', run = function(ctx) if ctx.db.links:get 'closed' ~= 'yes' then ctx.fail 'OPEN' end end }",
      "local flow = { new = { pay = 'paid' }, paid = { pack = 'packed' }, packed = { send = 'sent' } }\n"
        .. "m.commands.order = { args = 'id', run = function(ctx, id) ctx.db.links:insert(id, { state = 'new' }) end }\n"
        .. "m.commands.step = { args = 'id what', run = function(ctx, id, what) local one = ctx.db.links:need(id)\n"
        .. "  one.state = (flow[one.state] or {})[what] or ctx.fail 'WHAT' ctx.db.links:put(id, one) end }\n"
        .. "m.commands.close = { args = 'id', run = function(ctx, id) if ctx.db.links:need(id).state ~= 'sent' then ctx.fail 'STATE' end end }",
      "function m.commands.host(ctx, game, seats) ctx.db.links:insert(game, { seats = seats, players = {} }) end\n"
        .. "function m.commands.join(ctx, game) local g = ctx.db.links:need(game) if #g.players >= g.seats then ctx.fail 'FULL' end\n"
        .. "  for _, one in ipairs(g.players) do if one == ctx.user then ctx.fail 'TWICE' end end\n"
        .. "  table.insert(g.players, ctx.user or ctx.fail 'WHO') ctx.db.links:put(game, g) end",
      "m.commands.cut = { args = 'percent:int(1..100)', run = function(ctx, percent) if percent / 100 < 1 then ctx.fail 'PAY' end end }",
      "m.commands.trade = { args = 'share', run = function(ctx, share)"
        .. " if #share ~= 4 or share ~= share:upper() or share:find '%A' then ctx.fail 'SHARE' end end }",
      "m.commands.join = { args = 'word', run = function(ctx, word)"
        .. " if not (word:find '%u' and word:find '%l' and word:find '%d') or #word < 8 then ctx.fail 'WEAK' end end }",
      -- These need much at once: six points that others add up, an empty purse, a row of each kind, and what only a hash lets in.
      "m.commands.guess = { args = 'id word', run = function(ctx, id, word) local one = ctx.db.links:get(id) or { streak = 0, points = 0 }\n"
        .. "  one.streak = word == ({ 'rome', 'oslo', 'bern' })[ctx.random(3)] and one.streak + 1 or 0 one.points = one.points + one.streak\n"
        .. "  ctx.db.links:put(id, one) end }\nm.commands.prize = { args = 'id', run = function(ctx, id)"
        .. " if ctx.db.links:need(id).points < 10 then ctx.fail 'POINTS' end end }",
      "local kinds = { rye = 1, roll = 2, cake = 3, bun = 4, pie = 5 }\nm.commands.bake = { args = 'kind', run = function(ctx, kind)"
        .. " if not kinds[kind] then ctx.fail 'KIND' end ctx.db.links:put(kind, 1, { ttl = 1 }) end }\n"
        .. "m.commands.feast = { args = '', run = function(ctx) for kind in pairs(kinds) do ctx.db.links:need(kind) end end }",
      "m.commands.mine = { args = 'text', run = function(ctx, text) if hash.sha256(text):sub(1, 4) ~= '0000' then ctx.fail 'WORK' end"
        .. " ctx.db.links:put(text, 1) end }\nm.commands.spend = { args = 'text', run = function(ctx, text) ctx.db.links:need(text) end }",
      "m.commands.move = { args = 'id n:int', run = function(ctx, id, n) if n == 0 then ctx.fail 'ZERO' end ctx.db.links:add(id, n) end }\n"
        .. "m.commands.scrap = { args = 'id', run = function(ctx, id) if ctx.db.links:need(id) ~= 0 then ctx.fail 'LEFT' end end }",
      "local YEAR = 365 * 86400000\nm.commands.redeem = { args = 'id:int', run = function(ctx, id)"
        .. " if ctx.now < ctx.db.jobs:need(id).made + 10 * YEAR then ctx.fail 'EARLY' end end }" } do
      assert.same({ 0, '' }, { check(write('m.lua', jobs .. body .. '\nreturn m\n')) }, body)
    end
  end)

  local lots = [[
local m = { name = 'm', version = 1, state = { lots = 'map', purses = 'map' }, commands = {}, timers = {} }
local function rich(purse) return purse.free < -1 end
local function pay(ctx, purse)
  if not rich(purse) then return ctx.fail('POOR', 'save first') end
end
m.commands.fill = { args = 'who', run = function(ctx, who) ctx.db.purses:put(who, { free = 5 }) end }
m.commands.offer = { args = 'lot', run = function(ctx, lot) ctx.db.lots:put(lot, { open = true }) end }
m.commands.close = { args = 'lot', run = function(ctx, lot) ctx.db.lots:patch(lot, { open = false }) end }
m.commands.bid = { args = 'lot who', run = function(ctx, lot, who)
  local purse = ctx.db.purses:need(who)
  if not ctx.db.lots:need(lot).open then ctx.fail('CLOSED', 'it is over') end
  pay(ctx, purse)
  ctx.db.lots:patch(lot, { by = who })
end }
]]

  it('names the refusal that stops the calls which get furthest #long', function()
    local closed, poor = "'it is over') end", "'save first') end"
    local function says(text)
      local status, said = check(write('m.lua', text .. 'return m\n'))
      return { status, (said:gsub(' fails here in %d+ of %d+ calls .*: (%u+): .*', ' %1')) }
    end
    assert.same({ 1, 'm.lua:4: m.bid POOR' }, says(lots))
    assert.same({ 1, 'm.lua:4: m.bid POOR' }, says((change(lots, closed, closed .. ' -- check: as it is'))))
    assert.same({ 0, '' }, says((change(lots, poor, poor .. ' -- check: as it is')))) -- all got past the others
  end)

  it('names changes to copies of rows that are lost, as a spec does', function()
    local head = "local m = { name = 'm', version = 1, state = { rows = 'map', log = 'map' }, commands = {} }\n"
      .. "m.commands.add = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { n = 1 }) end }\n"
      .. "m.commands.more = { args = 'k', run = function(ctx, k) local row = ctx.db.rows:need(k)\n  row.n = row.n + 1\n  "
    local lost = 'm.lua:4: this writes to the copy of a row that rows gave at m.lua:3, and the row is never put: what was written is lost; '
      .. 'put it back, or write to a table of your own\n'
    for ends, want in pairs {
      ['return true'] = { 1, lost },
      ['ctx.db.log:put(k, 1)'] = { 1, lost },
      ["ctx.db.rows:put(k .. '2', { n = 1 })"] = { 1, lost },
      -- The row may be put, though these calls ended before.
      ['if row.n < 9 then return false end ctx.db.rows:put(k, row)'] = { 0, 'note: ' .. lost },
      ['ctx.db.rows:put(k, row)'] = { 0, '' },
      ['return true -- check: as it is\n'] = { 1, lost },
    } do
      assert.same(want, { check(write('m.lua', head .. ends .. ' end }\nreturn m\n')) }, ends)
    end
    assert.same({ 0, '' }, { check(write('m.lua', (change(head, 'row.n + 1', 'row.n + 1 -- check: as it is')) .. 'end }\nreturn m\n')) })
  end)

  local scheduled = "local m = { name = 'm', version = 1, state = { rows = 'map', rates = 'map' }, commands = {}, timers = {} }\n"
    .. "m.commands.add = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { n = 1 }) end }\n"
    .. "m.commands.rate = { args = 'n:int', run = function(ctx, n) ctx.db.rates:put('rate', n) end }\nm.timers.fine = { every = '%s', run = "
    .. 'function(ctx)\n  for k, row in ctx.db.rows:pairs() do row.n = row.n %s ctx.db.rows:put(k, row) end\nend }\nreturn m\n'

  for _, every in ipairs { '1d', '100ms', '366d', '0 5 1 * *' } do
    it('lets the schedule ' .. every .. ' run, and names it if it fails each time' .. (every == '1d' and '' or ' #long'), function()
      assert.same({ 1, "m.lua:5: the timer fine fails here each time that it is due: SCRIPT_ERROR: attempt to index field 'sum' "
        .. '(a nil value); mend it\n' }, { check(write('m.lua', scheduled:format(every, '+ row.sum.x'))) }, every)
      assert.same({ 0, '' }, { check(write('m.lua', scheduled:format(every, "+ (ctx.db.rates:get 'rate' or 1)"))) }, every)
    end)
  end

  it('names a schedule that is refused each time #long', function()
    local status, said = check(write('m.lua', scheduled:format('1d', "+ ctx.db.rates:need 'rates'")))
    assert.equal(1, status)
    assert.truthy(said:find 'm.lua:%d: the timer fine fails here each time that it is due: NOT_FOUND: rates has no row [^\n]*; mend it\n', said)
  end)
end)
