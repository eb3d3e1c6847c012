-- `tidelock check` finds the one command of a service that can never succeed, and accuses no service that is right.
local checker = require 'spec.support.checker'
local change, check, write = checker.change, checker.check, checker.write

teardown(checker.close)

-- Right services. Some commands wait for what a search hardly ever reaches: many points, a full list, a job that failed twice.
local right = {}

right.library = [[
local library = { name = 'library', version = 1, state = { books = 'map', loans = 'map' }, commands = {}, queries = {} }
local WEEK = 7 * 24 * 60 * 60 * 1000
library.commands.add = { args = 'isbn title copies:int(1..)=1', run = function(ctx, isbn, title, copies)
  ctx.db.books:insert(isbn, { title = title, copies = copies, lent = 0 })
  return isbn
end }
library.commands.lend = { args = 'isbn reader', run = function(ctx, isbn, reader)
  local book = ctx.db.books:need(isbn)
  if book.lent >= book.copies then return ctx.fail('ALL_LENT', 'no copy is left') end
  ctx.db.books:patch(isbn, { lent = book.lent + 1 })
  ctx.db.loans:insert({ reader, isbn }, { due = ctx.now + 2 * WEEK, renewed = 0 })
  return ctx.now + 2 * WEEK
end }
library.commands.renew = { args = 'isbn reader', run = function(ctx, isbn, reader)
  local loan = ctx.db.loans:need { reader, isbn }
  if loan.due < ctx.now then return ctx.fail('LATE', 'bring it back') end
  if loan.renewed >= 2 then return ctx.fail('TOO_OFTEN', 'renewed twice already') end
  ctx.db.loans:put({ reader, isbn }, { due = loan.due + WEEK, renewed = loan.renewed + 1 })
  return loan.due + WEEK
end }
library.commands.give_back = { args = 'isbn reader', run = function(ctx, isbn, reader)
  if not ctx.db.loans:del { reader, isbn } then return ctx.fail('NOT_LENT') end
  ctx.db.books:add(isbn, -1, 'lent')
end }
function library.queries.of(ctx, reader) return ctx.db.loans:list { keys = { reader } } end
return library
]]

right.party = [[
local party = { name = 'party', version = 1, commands = {}, queries = {}, state = {
  events = { row = 'title places:int(1..) taken:int(0..) open:bool' }, guests = 'map', waiting = 'map' } }
party.commands.plan = { args = 'title places:int(1..5)', run = function(ctx, title, places)
  return ctx.db.events:insert(ctx.id(), { title = title, places = places, taken = 0, open = true })
end }
party.commands.register = { args = 'event:int guest', run = function(ctx, event, guest)
  local it = ctx.db.events:need(event)
  if not it.open then return ctx.fail('CLOSED') end
  if it.taken >= it.places then return ctx.fail('FULL', 'use wait') end
  ctx.db.guests:insert({ event, guest }, ctx.now)
  return ctx.db.events:add(event, 1, 'taken')
end }
party.commands.wait = { args = 'event:int guest', run = function(ctx, event, guest)
  local it = ctx.db.events:need(event)
  if it.taken < it.places then return ctx.fail('NOT_FULL', 'use register') end
  if ctx.db.guests:has { event, guest } then return ctx.fail('REGISTERED') end
  ctx.db.waiting:put({ event, ctx.id() }, guest)
end }
party.commands.leave = { args = 'event:int guest', run = function(ctx, event, guest)
  if not ctx.db.guests:del { event, guest } then return ctx.fail('NOT_REGISTERED') end
  local key, following = ctx.db.waiting:first { event }
  if not key then ctx.db.events:add(event, -1, 'taken') return end
  ctx.db.waiting:del(key)
  ctx.db.guests:put({ event, following }, ctx.now)
end }
party.commands.close = { args = 'event:int', run = function(ctx, event)
  if not ctx.db.events:need(event).open then return ctx.fail('CLOSED') end
  ctx.db.events:patch(event, { open = false })
end }
return party
]]

right.loyalty = [[
local loyalty = { name = 'loyalty', version = 1, state = { members = 'map', rewards = 'map' }, commands = {}, queries = {} }
loyalty.commands.join = { args = 'member', run = function(ctx, member)
  if ctx.db.members:has(member) then return ctx.fail('EXISTS') end
  ctx.db.members:put(member, { points = 0, level = 'basic', since = ctx.now })
end }
loyalty.commands.reward = { args = 'name cost:int(1..10000)', run = function(ctx, name, cost) ctx.db.rewards:put(name, cost) end }
loyalty.commands.shop = { args = 'member cents:int(1..)', run = function(ctx, member, cents)
  local row = ctx.db.members:need(member)
  local points = math.floor(cents / 100)
  if row.level == 'gold' then points = points * 2 end
  row.points = row.points + points
  if row.points >= 1000 then row.level = 'gold' end
  ctx.db.members:put(member, row)
  return row.points
end }
loyalty.commands.redeem = { args = 'member reward', run = function(ctx, member, reward)
  local row, cost = ctx.db.members:need(member), ctx.db.rewards:need(reward)
  if row.points < cost then return ctx.fail('TOO_FEW', 'you need ' .. cost - row.points .. ' more') end
  return ctx.db.members:add(member, -cost, 'points')
end }
loyalty.commands.lounge = { args = 'member', run = function(ctx, member)
  if ctx.db.members:need(member).level ~= 'gold' then return ctx.fail('NOT_GOLD', 'for gold members') end
  ctx.emit('lounge', member)
end }
return loyalty
]]

right.jobs = [[
local jobs = { name = 'jobs', version = 1, state = { jobs = { index = { next = { 'state', 'prio' } } } },
  commands = {}, queries = {}, timers = {} }
jobs.commands.add = { args = 'what prio:int(1..9)=5', run = function(ctx, what, prio)
  return ctx.db.jobs:insert(ctx.id(), { what = what, prio = prio, state = 'ready', tries = 0 })
end }
jobs.commands.fetch = { args = 'worker', run = function(ctx, worker)
  local id, job = ctx.db.jobs:one('next', 'ready')
  if not id then return ctx.fail('EMPTY', 'nothing to do') end
  job.state, job.worker, job.tries = 'running', worker, job.tries + 1
  job.timer = ctx.after(60000, 'lost', id)
  ctx.db.jobs:put(id, job)
  return { id = id, what = job.what }
end }
jobs.commands.done = { args = 'id:int worker', run = function(ctx, id, worker)
  local job = ctx.db.jobs:need(id)
  if job.state ~= 'running' or job.worker ~= worker then return ctx.fail('NOT_YOURS') end
  ctx.cancel(job.timer)
  ctx.db.jobs:del(id)
end }
jobs.commands.retry = { args = 'id:int', run = function(ctx, id)
  local job = ctx.db.jobs:need(id)
  if job.state ~= 'failed' then return ctx.fail('NOT_FAILED', 'it has not failed') end
  ctx.db.jobs:patch(id, { state = 'ready', tries = 0 })
end }
function jobs.timers.lost(ctx, id)
  local job = ctx.db.jobs:get(id)
  if job then ctx.db.jobs:patch(id, { state = job.tries >= 2 and 'failed' or 'ready' }) end
end
return jobs
]]

-- A function of the service compares a role or a state with what its callers want.
right.roles = [[
local M = { name = 'roles', version = 1, state = { people = { row = 'role' }, texts = { row = 'by state' } }, commands = {}, queries = {} }
local function only(ctx, name, role)
  if ctx.db.people:need(name).role ~= role then return ctx.fail('DENIED', 'only for ' .. role) end
  return true
end
M.commands.hire = { args = 'name role', run = function(ctx, name, role) ctx.db.people:put(name, { role = role }) end }
M.commands.write = { args = 'name', run = function(ctx, name)
  local ok, err = only(ctx, name, 'author')
  if not ok then return nil, err end
  return ctx.db.texts:insert(ctx.id(), { by = name, state = 'draft' })
end }
M.commands.print = { args = 'text:int name', run = function(ctx, id, name)
  local ok, err = only(ctx, name, 'printer')
  if not ok then return nil, err end
  if ctx.db.texts:need(id).state ~= 'draft' then return ctx.fail('PRINTED') end
  ctx.db.texts:patch(id, { state = 'printed' })
end }
return M
]]

right.steps = [[
local M = { name = 'steps', version = 1, state = { parcels = { row = 'state at:int' } }, commands = {}, queries = {} }
local function move(ctx, id, from, to)
  local one = ctx.db.parcels:need(id)
  if one.state ~= from then return ctx.fail('CONFLICT', 'it is ' .. one.state) end
  ctx.db.parcels:put(id, { state = to, at = ctx.now })
  return true
end
M.commands.pack = { args = '', run = function(ctx) return ctx.db.parcels:insert(ctx.id(), { state = 'packed', at = ctx.now }) end }
M.commands.send = { args = 'id:int', run = function(ctx, id) return move(ctx, id, 'packed', 'sent') end }
M.commands.arrive = { args = 'id:int', run = function(ctx, id) return move(ctx, id, 'sent', 'there') end }
M.commands.fetch = { args = 'id:int', run = function(ctx, id) return move(ctx, id, 'there', 'fetched') end }
M.commands.complain = { args = 'id:int', run = function(ctx, id) return move(ctx, id, 'fetched', 'broken') end }
M.commands.refund = { args = 'id:int', run = function(ctx, id) return move(ctx, id, 'broken', 'refunded') end }
return M
]]

-- Two editors approve a paper, then a clerk pays exactly what it costs. No search finds this sum, so nothing can be said of what comes after.
right.papers = [[
local papers = { name = 'papers', version = 1, commands = {}, queries = {}, state = {
  people = { row = 'role' }, papers = { row = 'text state at:int votes:map' } } }
local function only(ctx, name, role)
  if ctx.db.people:need(name).role ~= role then return ctx.fail('DENIED', 'only for ' .. role) end
  return true
end
papers.commands.hire = { args = 'name role', run = function(ctx, name, role) ctx.db.people:insert(name, { role = role }) end }
papers.commands.submit = { args = 'author text:text(10..10000)', run = function(ctx, author, text)
  local ok, err = only(ctx, author, 'author')
  if not ok then return nil, err end
  return ctx.db.papers:insert(ctx.id(), { text = text, state = 'new', at = ctx.now, votes = ctx.map() })
end }
papers.commands.approve = { args = 'paper:int editor', run = function(ctx, id, editor)
  local ok, err = only(ctx, editor, 'editor')
  if not ok then return nil, err end
  local paper, count = ctx.db.papers:need(id), 0
  if paper.state ~= 'new' or paper.votes[editor] then return ctx.fail('CONFLICT') end
  paper.votes[editor] = true
  for _ in pairs(paper.votes) do count = count + 1 end
  if count >= 2 then paper.state = 'approved' end
  ctx.db.papers:put(id, paper)
end }
papers.commands.pay = { args = 'paper:int clerk cents:int(1..)', run = function(ctx, id, clerk, cents)
  local ok, err = only(ctx, clerk, 'clerk')
  if not ok then return nil, err end
  local paper = ctx.db.papers:need(id)
  if paper.state ~= 'approved' then return ctx.fail('CONFLICT') end
  if cents ~= #paper.text * 10 then return ctx.fail('WRONG_SUM', 'ten cents a letter') end
  ctx.db.papers:patch(id, { state = 'paid', at = ctx.now })
end }
papers.commands.archive = { args = 'paper:int', run = function(ctx, id)
  local paper = ctx.db.papers:need(id)
  if paper.state ~= 'paid' then return ctx.fail('CONFLICT') end
  if ctx.now - paper.at < 30 * 86400000 then return ctx.fail('TOO_EARLY') end
  ctx.db.papers:del(id)
end }
return papers
]]

-- All other commands need the loans that `borrow` makes.
right.loans = [[
local loans = { name = 'loans', version = 1, commands = {}, queries = {}, state = {
  books = { row = 'copies:int(0..)' }, loans = { row = 'book reader due:int', index = { reader = 'reader' } } } }
loans.commands.add = { args = 'isbn copies:int(1..50)=1', run = function(ctx, isbn, copies) ctx.db.books:insert(isbn, { copies = copies }) end }
loans.commands.borrow = { args = 'isbn reader days:int(1..60)=14', run = function(ctx, isbn, reader, days)
  if ctx.db.books:need(isbn).copies < 1 then return ctx.fail('OUT') end
  if ctx.db.loans:count('reader', reader) >= 5 then return ctx.fail('TOO_MANY') end
  ctx.db.books:add(isbn, -1, 'copies')
  return ctx.db.loans:insert(ctx.id(), { book = isbn, reader = reader, due = ctx.now + days * 86400000 })
end }
loans.commands.extend = { args = 'loan:int days:int(1..30)', run = function(ctx, id, days)
  local loan = ctx.db.loans:need(id)
  if loan.due < ctx.now then return ctx.fail('LATE') end
  ctx.db.loans:patch(id, { due = loan.due + days * 86400000 })
end }
loans.commands.give_back = { args = 'loan:int', run = function(ctx, id)
  local loan = ctx.db.loans:take(id)
  if not loan then return ctx.fail('NO_LOAN') end
  ctx.db.books:add(loan.book, 1, 'copies')
end }
loans.commands.pay_fine = { args = 'loan:int cents:int(1..)', run = function(ctx, id, cents)
  if ctx.db.loans:need(id).due >= ctx.now then return ctx.fail('NOT_LATE') end
  ctx.db.loans:patch(id, { due = ctx.now + cents * 3600000 })
end }
return loans
]]

-- A rollback names a version that the map `old` has. These are all older than the present one.
right.settings = [[
local M = { name = 'settings', version = 1, state = { now = 'map', old = 'map' }, commands = {}, queries = {} }
M.commands.create = { args = 'key value', run = function(ctx, key, value) ctx.db.now:insert(key, { value = value, version = 1 }) end }
M.commands.set = { args = 'key value version:int', run = function(ctx, key, value, version)
  local row = ctx.db.now:need(key)
  if row.version ~= version then return ctx.fail('CONFLICT', 'it has changed') end
  ctx.db.old:put({ key, version }, row.value)
  ctx.db.now:put(key, { value = value, version = version + 1 })
end }
M.commands.rollback = { args = 'key to:int', run = function(ctx, key, to)
  local row = ctx.db.now:need(key)
  if to >= row.version then return ctx.fail('BAD_VERSION', 'that is not old') end
  ctx.db.now:put(key, { value = ctx.db.old:need { key, to }, version = row.version + 1 })
end }
return M
]]

-- A title needs two numbers that grow slowly, and `simul` needs the title.
right.ratings = [[
local M = { name = 'ratings', version = 1, commands = {}, queries = {}, state = {
  players = { row = 'rating:number games:int(0..) [title]' }, open = 'map' } }
M.commands.join = { args = 'name', run = function(ctx, name) ctx.db.players:insert(name, { rating = 1200, games = 0 }) end }
M.commands.pair = { args = 'white black', run = function(ctx, white, black)
  if white == black then return ctx.fail('ALONE') end
  ctx.db.players:need(white)
  ctx.db.players:need(black)
  return ctx.db.open:insert(ctx.id(), { white = white, black = black })
end }
M.commands.result = { args = 'game:int winner', run = function(ctx, game, winner)
  local g = ctx.db.open:need(game)
  if winner ~= g.white and winner ~= g.black then return ctx.fail('NOT_THERE') end
  local loser = winner == g.white and g.black or g.white
  local a, b = ctx.db.players:need(winner), ctx.db.players:need(loser)
  local gain = math.max(1, math.min(31, 16 + math.floor((b.rating - a.rating) / 25)))
  a.rating, a.games, b.rating, b.games = a.rating + gain, a.games + 1, b.rating - gain, b.games + 1
  ctx.db.players:put(winner, a)
  ctx.db.players:put(loser, b)
  ctx.db.open:del(game)
end }
M.commands.title = { args = 'name', run = function(ctx, name)
  local p = ctx.db.players:need(name)
  if p.rating < 1400 or p.games < 20 then return ctx.fail('TOO_WEAK') end
  ctx.db.players:patch(name, { title = 'master' })
end }
M.commands.simul = { args = 'name', run = function(ctx, name)
  if ctx.db.players:need(name).title ~= 'master' then return ctx.fail('NO_MASTER') end
  ctx.emit('simul', name)
end }
return M
]]

-- The first job can only have an empty list.
right.builds = [[
local M = { name = 'builds', version = 1, state = { jobs = { row = 'state needs[] tries:int(0..)' } }, commands = {}, queries = {} }
M.commands.add = { args = 'job needs[]', run = function(ctx, job, needs)
  for _, one in ipairs(needs) do ctx.db.jobs:need(one, 'NO_JOB') end
  ctx.db.jobs:insert(job, { state = 'waiting', needs = needs, tries = 0 })
end }
M.commands.start = { args = 'job', run = function(ctx, job)
  local it = ctx.db.jobs:need(job)
  if it.state ~= 'waiting' and it.state ~= 'failed' then return ctx.fail('STARTED') end
  for _, one in ipairs(it.needs) do if ctx.db.jobs:need(one).state ~= 'done' then return ctx.fail('BLOCKED', one) end end
  ctx.db.jobs:patch(job, { state = 'running', tries = it.tries + 1 })
end }
M.commands.finish = { args = 'job ok:bool', run = function(ctx, job, ok)
  if ctx.db.jobs:need(job).state ~= 'running' then return ctx.fail('NOT_RUNNING') end
  ctx.db.jobs:patch(job, { state = ok and 'done' or 'failed' })
end }
M.commands.give_up = { args = 'job', run = function(ctx, job)
  local it = ctx.db.jobs:need(job)
  if it.state ~= 'failed' or it.tries < 5 then return ctx.fail('TRY_AGAIN') end
  ctx.db.jobs:del(job)
end }
M.commands.ship = { args = 'job', run = function(ctx, job)
  local it = ctx.db.jobs:need(job)
  if #it.needs < 2 or it.state ~= 'done' then return ctx.fail('NO_RELEASE') end
  ctx.emit('ship', job)
end }
return M
]]

-- Each row: what is wrong, the service, the command that is dead then, and the change that kills it.
local dead = {
  { 'a condition that is the wrong way round', 'library', 'lend', 'book.lent >= book.copies', 'book.lent <= book.copies' },
  { 'a limit that is reached at once', 'library', 'renew', 'loan.renewed >= 2', 'loan.renewed >= 0' },
  { 'a time in seconds', 'library', 'renew', 'due = ctx.now + 2 * WEEK, renewed', 'due = (ctx.now + 2 * WEEK) / 1000, renewed' },
  { 'a key that no row has', 'library', 'give_back', 'ctx.db.loans:del { reader, isbn }', 'ctx.db.loans:del(isbn)' },
  { 'a number that is always one less', 'party', 'wait', 'it.taken < it.places', 'it.taken <= it.places' },
  { 'a field under another name', 'loyalty', 'lounge', "then row.level = 'gold'", "then row.status = 'gold'" },
  { 'a state that nobody sets', 'jobs', 'retry', "job.state ~= 'failed'", "job.state ~= 'dead'" },
  { 'a limit that nobody keeps, though others need its rows', 'loans', 'borrow', '>= 5', '>= 0' },
  { 'a limit that no row reaches', 'loans', 'borrow', 'copies < 1 ', 'copies < 100 ' },
  { 'a version that is older than all others', 'settings', 'rollback', 'to >= row.version', 'to <= row.version' },
}

-- A search that finds no call that succeeds takes a second or more, so only a few cases run by default.
local QUICK = { library = true, jobs = true, builds = true, ['a condition that is the wrong way round'] = true }
local function tagged(title) return QUICK[title] and title or title .. ' #long' end

describe('tidelock check', function()
  for name, text in pairs(right) do
    it('accuses nobody in the service ' .. tagged(name), function() assert.same({ 0, '' }, { check(write(name .. '.lua', text)) }) end)
  end

  for _, one in ipairs(dead) do
    local what, name, command, from, to = unpack(one)
    it('names a command that is dead by ' .. tagged(what), function()
      local status, said = check(write(name .. '.lua', (change(right[name], from, to))))
      assert.equal(1, status)
      assert.truthy(said:find((': %s.%s fails here in '):format(name, command), 1, true), said)
      assert.equal(1, select(2, said:gsub(' fails here in ', '')), said)
    end)
  end

  it('names all commands of which none can be the first to succeed #long', function()
    local text = [[
return { name = 'desk', version = 1, state = { tools = { row = 'copies:int lent:int' }, loans = { row = 'tool renewed:int' } }, commands = {
  add = { args = 'tool copies:int=1', run = function(ctx, name, copies)
    if copies < 1 then return ctx.fail('BAD_COPIES') end
    ctx.db.tools:put(name, { copies = copies, lent = 0 })
  end },
  lend = { args = 'tool reader', run = function(ctx, name, reader)
    local tool = ctx.db.tools:get(name)
    if not tool then return ctx.fail('NO_TOOL') end
    if ctx.db.loans:get(name .. '/' .. reader) then return ctx.fail('HAS_IT') end
    if tool.lent >= tool.copies then return ctx.fail('ALL_LENT') end
    tool.lent = tool.lent + 1
    ctx.db.tools:put(name, tool)
    ctx.db.loans:put(name .. '/' .. reader, { tool = name, renewed = 0 })
  end },
  renew = { args = 'tool reader', run = function(ctx, name, reader)
    local loan = ctx.db.loans:get(name .. '/' .. reader)
    if not loan then return ctx.fail('NO_LOAN') end
    if loan.renewed >= 1 then return ctx.fail('RENEWED') end
    loan.renewed = loan.renewed + 1
    ctx.db.loans:put(name .. '/' .. reader, loan)
  end } } }
]]
    assert.same({ 0, '' }, { check(write('desk.lua', text)) })
    local status, said = check(write('desk.lua', (change(text, 'tool.lent >=', 'tool.lent <='))))
    assert.equal(1, status, said)
    assert.truthy(said:find('desk.lend fails here in ', 1, true) and said:find('; mend it or desk.renew, or ', 1, true), said)
  end)

  it('lets no command pass with --strict of which no call was seen to succeed, nor do sim and the tester of determinism', function()
    local text = [[
local hash = require 'tidelock.hash'
local m = { name = 'door', version = 1, state = { rows = 'map' }, commands = {} }
m.commands.knock = { args = 'who', run = function(ctx, who) ctx.db.rows:put(who, ctx.now) end }
m.commands.enter = { args = 'word', run = function(ctx, word)
  if hash.sha256(word) ~= 'cde48537ca2c28084ff560826d0e6388b7c57a51497a6cb56f397289e52ff41b' then return ctx.fail('WRONG') end
end }
]]
    local file = write('door.lua', text .. 'return m\n')
    assert.same({ 0, '' }, { check(file) }) -- the other two without --strict: sim_spec.lua, determinism_spec.lua
    for _, tool in ipairs { 'check', 'sim --seed 1 --nodes 1 --faults none', 'test --check-determinism --runs 1 --commands 30' } do
      local status, said = checker.sh(('timeout 600 %s %s --strict %s 2>&1'):format(checker.BIN, tool, file))
      assert.equal(1, status, said)
      assert.truthy(said:find('door.lua:4: no call of door.enter was seen to succeed: WRONG; ', 1, true), said)
    end
    write('door.lua', text .. "function m.workload(ctx) return { ctx.random(2) == 1 and 'knock' or 'enter', 'friend' } end\nreturn m\n")
    assert.same({ 0, '' }, { check('--strict ' .. file) })
  end)
end)
