-- Mistakes as people make them, and what only looks like one.
local planted = {}

local placed = 'return ctx.db.orders:insert(ctx.id(), order)\n' -- the last line of orders.place

-- Each mistake is a change of one place in an example: { what, example, text that is there, text in its place, words of the
-- finding; at: text of the line that is to be named, if it is not where the change begins }. spec/cli/check_spec.lua finds each.
local mistakes = {
  { 'a map that the state does not name', 'counter', 'ctx.db.count:add', 'ctx.db.counts:add', "no map 'counts'; did you mean count?" },
  { 'a map with a letter too many, in a helper', 'lock', 'ctx.db.held:get(name)\n  if lease then', 'ctx.db.helld:get(name)\n  if lease then',
    "no map 'helld'; did you mean held?" },
  { 'a map that is named in another case', 'bank', 'ctx.db.accounts:need(name)', 'ctx.db.Accounts:need(name)', 'did you mean accounts?' },
  { 'a map in a local', 'kv', 'local rows = ctx.db.rows', 'local rows = ctx.db.row', 'did you mean rows?' },
  { 'a state that names nothing', 'rate_limiter', "state = { buckets = 'map' }", 'state = {}', "name it in the module's state",
    at = 'local bucket = ctx.db.buckets:get(key)' },
  { 'a method of other stores', 'kv', 'ctx.db.rows:del(key)', 'ctx.db.rows:remove(key)', "no method 'remove'; did you mean del?" },
  { 'a mistyped method', 'orders', 'ctx.db.orders:patch(id', 'ctx.db.orders:pach(id', 'did you mean patch?' },
  { 'a method that maps do not have, in a query', 'lock', 'ctx.db.waiting:len {', 'ctx.db.waiting:size {', 'did you mean len?' },
  { 'a method with a dot', 'session_store', 'ctx.db.sessions:del(id)', 'ctx.db.sessions.del(id)', 'with a colon: map:del(...)' },
  { 'a row as a field of its map', 'kv', "ctx.db.rows:put(key, new, 'keep_expiry')", 'ctx.db.rows[key] = new',
    "rows of the map 'rows' are put" },
  { 'ctx.fail with a colon', 'bank', "ctx.fail('NO_FUNDS'", "ctx:fail('NO_FUNDS'", 'call it with a dot, ctx.fail(...)' },
  { 'a field that ctx does not have', 'rate_limiter', 'at = ctx.now }', 'at = ctx.time }', "no field 'time'; did you mean now?" },
  { 'a field of ctx that is called', 'rate_limiter', '(ctx.now - bucket.at)', '(ctx.now() - bucket.at)', 'ctx.now is no function' },
  { 'a mistyped function of ctx', 'queue', "ctx.emit('dead'", "ctx.emmit('dead'", 'did you mean emit?' },
  { 'a timer that is called otherwise', 'queue', "ctx.after(delay, 'ready', id)", "ctx.after(delay, 'redy', id)",
    "no timer 'redy'; did you mean ready?" },
  { 'a timer that nobody wrote', 'queue', 'function queue.timers.ready(ctx, id) ready(ctx, id, ctx.db.jobs:get(id)) end', '',
    "no timer 'ready'; write it", at = "ctx.after(delay, 'ready', id)" },
  { 'a timer without a name', 'queue', "ctx.after(delay, 'ready', id)", 'ctx.after(delay)', 'takes at least 2 arguments, and gets 1' },
  { 'an index of a mistyped field', 'lock', "row = 'owner ttl:ms'", "row = '[onwer] ...', index = { owner = 'onwer' }",
    'did you mean owner?', at = 'ctx.db.waiting:put' },
  { 'a field that the schema of its map lacks', 'lock', 'one.owner == owner', 'one.onwer == owner',
    "has no field 'onwer'; did you mean owner?" },
  { 'a row with a field that the schema lacks', 'orders', 'paid = false', 'payed = false', "has no field 'payed'; did you mean paid?",
    at = 'ctx.db.orders:insert' },
  { 'a time in words', 'queue', "ctx.after(delay, 'ready', id)", "ctx.after('5s', 'ready', id)", 'must be a number of milliseconds' },
  { 'a mistake in the body of a timer', 'queue', 'ready(ctx, id, ctx.db.jobs:get(id))', 'ready(ctx, id, ctx.db.job:get(id))',
    'did you mean jobs?' },
  { 'a mistake in a timer on a schedule', 'meter', 'ctx.db.now:clear(ctx.all)', 'ctx.db.now:clean()', 'did you mean clear?' },
  { 'a cron text that is wrong', 'meter', "every = '1m'", "every = '0 25 * * *'", "timers.close: every: the hour is '25'" },
  { 'a schedule that is never due', 'meter', "every = '1m'", "every = '0 0 31 6 *'", 'timers.close: every: it is never due' },
  { 'a mistake in on_expire', 'kv', "ctx.emit('expired', key, value)", "ctx.send('expired', key, value)", "no field 'send'" },
  { 'a topic that is no word', 'lock', "ctx.emit('granted'", "ctx.emit('Lock-Granted'", "write 'lock_granted'" },
  { 'a code that is none', 'lock', "ctx.fail('NOT_FOUND'", "ctx.fail('not found'", "write 'NOT_FOUND'" },
  { "a code of the host's own", 'lock', "ctx.fail('HELD'", "ctx.fail('BUSY'", "the code BUSY is the host's own" },
  { 'a refusal without a code', 'bank', "ctx.fail('NO_FUNDS', from .. ' has too little')", 'ctx.fail()', 'takes at least 1 argument' },
  { 'a query that writes', 'counter', 'ctx.db.count:get(name) or 0', 'ctx.db.count:add(name, 0)', 'a query does not write' },
  { 'a query that tells', 'leaderboard', 'return rank(ctx, name, player, ctx.db.scores:need { name, player })\n  end,\n}\n\nfunction',
    "ctx.emit('asked', name) return 1\n  end,\n}\n\nfunction", 'a query changes nothing' },
  { 'a query that calls what writes', 'lock', 'run = function(ctx, name) return ctx.db.held:get(name) end',
    'run = function(ctx, name) return holder(ctx, name) end', 'a query does not write', at = 'ctx.db.waiting:del(key)' },
  { 'an invariant that mends', 'bank', "if amount < 0 then return false, name .. ' is overdrawn' end",
    'if amount < 0 then ctx.db.accounts:put(name, 0) end', 'an invariant does not write' },
  { 'a workload that reads the state', 'leaderboard', "'player ' .. ctx.random(5)", 'ctx.db.scores:first()', "workload has no field 'db'" },
  { 'put without a value', 'session_store', 'ctx.db.sessions:put(id, session, { ttl = session.ttl })\n    return',
    'ctx.db.sessions:put(id)\n    return',
    'put takes at least 2 arguments, and gets 1' },
  { 'add without a number', 'bank', 'accounts:add(to, amount)', 'accounts:add(to)', 'add takes at least 2 arguments' },
  { 'too much for get', 'queue', 'ctx.db.leased:get(id)', 'ctx.db.leased:get(id, nil)', 'get takes at most 1 argument, and gets 2' },
  { 'an option that put does not have', 'lock', 'ctx.db.held:put(name, lease, { ttl = ttl })',
    'ctx.db.held:put(name, lease, { lifetime = ttl })', "no option 'lifetime'" },
  { 'an option that pairs does not have', 'kv', '{ limit = limit, after = after }', '{ limit = limit, from = after }', "no option 'from'" },
  { 'an argument that is needed and not declared', 'bank', "args = 'from to amount:int(1..)'", "args = 'from to'",
    'commands.transfer takes an argument 3, and its args declare 2', at = 'accounts:add(from, -amount)' },
  { 'a function that was never written', 'lock', 'return grant(ctx, name, next_one.owner, next_one.ttl)',
    'return lock.grant(ctx, name, next_one.owner, next_one.ttl)', "no 'grant' in 'lock'" },
  { 'a function that is defined further down', 'queue', 'local function ready(ctx, id, job)',
    'local ready\nlocal function make_ready(ctx, id, job)',
    "'ready' is nil when the file has been loaded", at = 'return ready(ctx, id, job)' },
  { 'a helper that gets too little', 'session_store', 'find(ctx, id)\n    ctx.db.sessions:del', 'find(ctx)\n    ctx.db.sessions:del',
    'is nil', at = 'ctx.db.sessions:need(id' },
  { 'an update that returns nothing', 'kv', "ctx.db.rows:put(key, new, 'keep_expiry')",
    'ctx.db.rows:update(key, function(row) row.value = new end)', 'returns nothing, which deletes the row' },
  { 'what the module remembers', 'queue', "ctx.emit('ready', job.queue, id)", 'queue.state.last = id', "writes to the table 'queue.state'",
    passes = true },
  { 'a default row that is written to', 'session_store', 'local session = find(ctx, id)\n    session.data[field]',
    'local session = ctx.db.sessions:get(id) or store.state.sessions.index\n    session[field]', "may write to the table 'store.state",
    at = 'session[field] = value', passes = true },
  { 'a list of the module that grows', 'queue', 'ctx.db.jobs:put(id, job)', 'ctx.db.jobs:put(id, job) table.insert(queue.state, id)',
    'writes to the table', passes = true },
  { 'a service that is not there', 'orders', placed, "ctx.call('stok.take', item, count) " .. placed,
    "no service 'stok'", passes = true }, -- it may be deployed beside this one
  { 'a command of itself that is not there', 'orders', placed, "return ctx.call('orders.pai', ctx.id())\n",
    "no 'orders.pai'; did you mean pay?" },
  { 'a command of itself that gets too little', 'orders', placed,
    "return ctx.call('orders.place', customer, item, count)\n", "'orders.place' wants price, too" },
  { 'a number that is cut out of nothing', 'rate_limiter', 'return math.min(size, bucket.level',
    'local last\n  return math.min(size, last + bucket.level',
    "'last' is nil here", at = 'last + bucket.level' },
  { 'a map that pairs is given', 'bank', 'in ctx.db.accounts:pairs()', 'in pairs(ctx.db.accounts)',
    "the map 'accounts' is no table; write for key, value in ctx.db.accounts:pairs() do" },
  { 'a map that ipairs is given', 'bank', 'in ctx.db.accounts:pairs()', 'in ipairs(ctx.db.accounts)', 'ctx.db.accounts:pairs()' },
  { 'a map that a loop is given', 'bank', 'in ctx.db.accounts:pairs()', 'in ctx.db.accounts', 'ctx.db.accounts:pairs()' },
  { 'a map that next is given', 'lock', 'ctx.db.waiting:first { name, ctx.all }', 'next(ctx.db.waiting)', 'ctx.db.waiting:first()' },
  { 'the length of a map', 'kv', 'ctx.db.rows:len()', '#ctx.db.rows', 'write ctx.db.rows:len()' },
  { 'a map as a list', 'orders', placed, 'table.insert(ctx.db.orders, order)\n',
    'write ctx.db.orders:put(key, value)' },
  { 'a row by its number', 'orders', 'ctx.db.orders:need(id) end', 'ctx.db.orders[1] end', 'write ctx.db.orders:get(1)' },
  { 'a row by its key', 'kv', 'local value = ctx.db.rows:get(key)', 'local value = ctx.db.rows[key]', 'write ctx.db.rows:get(key)' },
  { 'a row by its name', 'kv', 'ctx.db.rows:len()', 'ctx.db.rows.colour', "ctx.db.rows:get('colour')" },
  { 'a map as an answer', 'kv', 'ctx.db.rows:len()', 'ctx.db.rows', "the answer is the map 'rows'" },
  { 'a time to live that is no option', 'lock', '{ ttl = ttl }', '500', 'are a table, and this is a number; write { ttl = 500 }' },
  { 'a time to live in words', 'lock', '{ ttl = ttl }', "{ ttl = '5s' }", 'the option ttl must be a number of milliseconds, and is text' },
  { 'a time to live that is a time', 'lock', '{ ttl = ttl }', '{ ttl = ctx.now + 5000 }', 'is counted from now on, and this is a time' },
  { 'options in a local', 'lock', 'ctx.db.held:put(name, lease, { ttl = ttl })',
    "local options = { ttl = '5s' }\n  ctx.db.held:put(name, lease, options)", 'a number of milliseconds', at = 'ctx.db.held:put(name' },
  { 'options in place of the prefix', 'kv', 'pairs({ prefix = prefix or ctx.all }, {', 'pairs({', 'write (ctx.all, { after = ... })' },
  { 'a number as the key of an event', 'orders', placed, "ctx.emit('placed', ctx.id())\n",
    "the key must be text, and is a number; write ('%d'):format(...)" },
  { 'a function for a timer', 'queue', "ctx.after(delay, 'ready', id)", 'ctx.after(delay, function() ready(ctx, id, job) end)',
    'a timer is given by its name' },
  { 'a timer after a time', 'queue', 'ctx.after(delay', 'ctx.after(ctx.now + delay', 'leave out ctx.now' },
  { 'a timer at a duration', 'queue', 'ctx.after(delay', 'ctx.at(5000', 'write ctx.now + 5000' },
  { 'a row in place of the function that changes it', 'kv', "ctx.db.rows:put(key, new, 'keep_expiry')",
    'ctx.db.rows:update(key, { value = new })', 'must be a function' },
  { 'a key with names', 'orders', 'ctx.db.orders:insert(ctx.id(),', 'ctx.db.orders:insert({ id = 1 },',
    'this is a table with names' },
  { 'a function in a row', 'orders', 'paid = false', 'paid = function() return false end', "the value has a field 'paid' that is a function",
    at = 'ctx.db.orders:insert' },
  { 'a number as a code', 'kv', "ctx.fail('EXISTS'", 'ctx.fail(409', "must be text, and is a number; write one like 'NOT_FOUND'" },
  { 'a number that is declared as text', 'rate_limiter', "args = 'key cost:number(0..)=1", "args = 'key cost:text=1",
    'declare it as cost:number', at = 'if cost > size' },
  { 'a text that is added', 'counter', "args = 'name n:int=1'", "args = 'name n:text=1'", 'declare it as n:number' },
  { 'a list that is declared as text', 'orders', 'local order = {', 'for _ in ipairs(item) do end\n    local order = {',
    'declare it as item:json' },
  { 'a method that text does not have', 'kv', 'local value = ctx.db.rows:get(key)', 'local value = ctx.db.rows:get(key:trim())',
    "text has no 'trim'" },
  { 'a method that lists do not have', 'kv', 'out[#out + 1] = { key, value }', 'out:insert(key)', 'write table.insert(...)' },
  { 'texts that are added', 'kv', 'ctx.db.rows:len()', "'there are ' + ctx.db.rows:len()", 'texts are joined with ..' },
  { 'whether put went well', 'kv', "rows:put(key, value, ttl and { expires = ctx.now + ttl } or 'no_expiry')",
    "local ok = rows:put(key, value)\n    if not ok then ctx.fail('FULL') end", 'put gives nothing back', at = 'if not ok' },
  { 'the most of a loop', 'bank', 'return ctx.db.accounts:sum() end', 'return math.max(ctx.db.accounts:pairs()) end',
    'math.max wants a number' },
  { 'what put gives', 'leaderboard', 'ctx.db.scores:put({ name, player }, score)',
    'local row = ctx.db.scores:put({ name, player }, score)\n      ctx.log(row.n)', 'put gives nothing back', at = 'row.n' },
}
for i, one in ipairs(mistakes) do planted[i] = one end

-- Bodies of a module m, of version 2, with a map rows.
planted.right = {
  { 'a map that is one of two', [[
    m.state.others = 'map'
    function m.commands.run(ctx, kind, key)
      local map = kind == 'row' and ctx.db.rows or ctx.db.others
      return { map:get(key) or 0, map:len() }
    end]] },
  { 'a function that may be there', [[
    local more = {}
    function m.commands.run(ctx, n) if more.look then more.look(ctx) end return more.n or n end]] },
  { 'a default row that is replaced before it is written to', [[
    local NEW = { n = 0 }
    function m.commands.run(ctx, key)
      local row = ctx.db.rows:get(key) or NEW
      if row == NEW then row = { n = row.n } end
      row.n = row.n + 1
      ctx.db.rows:put(key, row)
    end]] },
  { 'an update that returns nil when a row has run out', [[
    function m.commands.run(ctx, key)
      ctx.db.rows:update(key, function(n) n = (n or 3) - 1 return n > 0 and n or nil end)
      ctx.db.rows:update(key, function() return nil end)
    end]] },
  { 'a look at what a later version may have', [[
    function m.commands.run(ctx, key)
      local ok, every = pcall(function() return ctx.every end)
      if ok then every(1000, key) end
      pcall(ctx.call, 'audit.note', key)
    end]] },
  { 'a migrate that reads maps of the version before', [[
    m.migrate = { [m.version] = function(ctx) for key, row in ctx.db.old:pairs() do ctx.db.rows:put(key, row) end end }]] },
  { 'functions that call each other, and closures that count', [[
    local odd
    local function even(n) if n == 0 then return true end return odd(n - 1) end
    function odd(n) if n == 0 then return false end return even(n - 1) end
    function m.commands.run(ctx)
      local seen, found = 0, nil
      local function note(key) seen = seen + 1 found = found or { key = key } end
      for key in ctx.db.rows:pairs() do note(key) end
      return { even(ctx.random(9)), seen, found and found.key }
    end]] },
  { 'commands that are made in a loop, and called as tables', [[
    for _, name in ipairs { 'one', 'two' } do
      m.commands[name] = { args = 'key', run = function(ctx, key) ctx.db.rows:put(key, name) return name end }
    end
    function m.commands.both(ctx, key) return { m.commands.one(ctx, key), m.commands.two.run(ctx, key) } end]] },
  { 'objects that live as long as a command', prints = '^note: [^\n]*\n    m.constants = { List = List }\n$', [[
    local List = {}
    List.__index = List
    function List.new() return setmetatable({ n = 0 }, List) end
    function List:add(one) self.n = self.n + 1 self[self.n] = one return self end
    function m.commands.run(_, ...) local list = List.new() for _, one in ipairs { ... } do list:add(one) end return list.n end]] },
  { 'json, and arguments that nobody declared', [[
    local json = require 'tidelock.json'
    local START = json.decode '{"n":1}'
    function m.commands.run(ctx, key, ...) ctx.db.rows:put(key, json.encode { ... }) return START.n + select('#', ...) end]] },
  { 'types that are asked for', [[
    local function size(v)
      if type(v) == 'number' then return v > 5 end
      if type(v) == 'table' then return v.n > 5 end
      return #v > 5
    end
    m.commands.run = { args = 'key n:int more:json', run = function(_, key, n, more) return { size(key), size(n), size(more) } end }]] },
  { 'options that are mended before they are used', [[
    m.commands.run = { args = 'key n:int [brief:flag]', run = function(ctx, key, n, brief)
      local a = {}
      local same = a
      same.ttl = '5s'
      a.ttl = 5
      ctx.db.rows:put(key, n, same)
      local b = { ttl = '5s' }
      if brief then b = { ttl = 5 } end
      if not brief then b.ttl = 7 end
      ctx.db.rows:put(key, n, b)
      local c = { ttl = '5s' }
      local function mend() c.ttl = 5 end
      mend()
      ctx.db.rows:put(key, n, c)
      local d = { ttl = '5s' }
      local list = { d }
      list[1].ttl = 5
      ctx.db.rows:put(key, n, d)
    end }]] },
  { 'methods by their name, and loops over what was collected', [[
    function m.queries.ask(ctx, method, key)
      local out = {}
      for k in ctx.db.rows:pairs() do out[#out + 1] = k end
      table.sort(out)
      for _, k in ipairs(out) do if k == key then return ctx.db.rows[method](ctx.db.rows, key) end end
      return next(out) and out[#out]
    end]] },
  { 'times that are counted with', [[
    function m.timers.go() end
    m.commands.run = { args = 'key ms:ms', run = function(ctx, key, ms)
      local began = ctx.db.rows:get(key) or ctx.now
      ctx.after(math.max(0, began + ms - ctx.now), 'go')
      ctx.at(ctx.now + ms, 'go')
      ctx.at(0, 'go')
      ctx.db.rows:put(key, ctx.now, { expires = ctx.now + ms })
      ctx.emit('begun', key .. ctx.now, ctx.now - began)
    end }]] },
  { 'names that are compared before they are used', [[
    local mode
    function m.commands.run(ctx, key)
      if mode == 'loud' then return mode:upper() .. key end
      return ctx.db.rows:get(key)
    end]] },
  { 'an answer in place of what put gives', [[
    function m.commands.run(ctx, key) return ctx.db.rows:put(key, 1) or true end]] },
  { 'tables whose fields are called like anything', [[
    function m.commands.run(ctx, key)
      local ok, err = pcall(function() error { code = 'MINE', message = 'no', fields = 1, upvalues = 2, kind = 'made', place = 3 } end)
      return ok or { code = err.code, key = key, list = { n = 1, fields = {} }, now = ctx.now }
    end]] },
  { 'a line that is meant so', "function m.commands.run(ctx) return ctx.db.other:len() end -- check: as it is" },
}

return planted
