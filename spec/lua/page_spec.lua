-- Loops that choose rows by a function, and maps that are given page by page: against a plain model, and as authors use them.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local OPEN = require 'spec.support.open_selector'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'

local function module(version, state, body)
  return ([[
local m = { name = 'm', version = %d, state = { %s }, commands = {}, queries = {} }
function m.commands.put(ctx, key, row, ttl) ctx.db.items:put(key, row, ttl and { ttl = ttl } or 'no_expiry') end
function m.commands.del(ctx, key) return ctx.db.items:del(key) end
function m.commands.fill(ctx, from, to) for i = from, to do ctx.db.items:put(i, { v = i, city = i %% 2 == 0 and 'Rome' or 'Oslo' }) end end
%s
return m]]):format(version, state, body or '')
end

local function deploy(m, text)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
    .. assert(machine.bundle('m', text)))
  assert.is_true(ok, ok or value.message)
  while m:status().sweeping or m:status().migrating do m:entry(9, machine.pack(core.ffi.string(m:status().migrating_mount))) end
end

local function error_of(_, err) return err and err.code .. ': ' .. err.message:gsub('^module.lua:%d+: ', '') end

-- --- random pages --------------------------------------------------------------------------------------------------------------------

local keys = { 0, -1.5, 7, 1e300, true, false, '', '\0', '\0\255', '\0\0', '\255', 'a', 'ab', 'a b', { 1, 2 }, { 1, 'a' }, { 1, 'a\0', 3 },
  { 'a', 1 }, { 'a', '' }, ('long'):rep(50), ('long'):rep(50) .. '1', ('long'):rep(50) .. '\0' }
for i = 1, 40 do keys[#keys + 1] = i * 3 end

local paged = OPEN .. [[
local function with_keys(ctx, o)
  o = o or {}
  if type(o) == 'table' then o.keys = ctx.all end
  return o
end
function m.queries.page(ctx, o)
  return ctx.db.items:page { limit = o.limit, page = o.page, reverse = o.reverse, by = o.by, keys = open(ctx, o.keys),
    where = o.even and function(_, row) return row.v % 2 == 0 end or nil }
end]]
local priced = "items = { row = '[price:any] [tags:any[]] ...', index = { price = 'price', tag = 'tags[]' } }"
local choices = { { map = true, prefix = 'h' }, 'hot', { map = true, from = 'hot' } } -- of tags

-- Rows in both machines, and in a model: { [packed key] = { key, row, till, since, even_since, keys_since } }: the steps since when it is
-- there, is even or not, and has its keys in each index.
local function change(random, both, rows, step)
  local key = keys[random(#keys)]
  local at = machine.pack(key)
  local was = rows[at]
  if random(3) == 1 then
    for _, m in ipairs(both) do m:call('m.del', key) end
    rows[at] = nil
    return
  end
  local row = { v = random(4), price = random(6) > 1 and random(5) or nil, tags = { n = 0 } }
  for i = 1, random(4) - 1 do row.tags[i], row.tags.n = ({ 'a', 'hot', 'hut', 'z' })[random(4)], i end
  if was and random(2) == 1 then row.price = was.row.price end
  if was and random(3) > 1 then row.tags = was.row.tags end
  local ttl = random(5) == 1 and random(60) or nil
  for _, m in ipairs(both) do assert.is_nil((select(2, m:call('m.put', key, row, ttl)))) end
  local tag_since = was and was.row.tags == row.tags and was.keys_since.tag or step
  rows[at] = { key = key, row = row, till = ttl and both[1].now + ttl or math.huge,
    even_since = was and (was.row.v % 2 == row.v % 2) and was.even_since or step,
    since = was and was.since or step,
    keys_since = { price = was and was.row.price == row.price and was.keys_since.price or step, tag = tag_since } }
end

-- Whether the row has a key among those that were chosen.
local function is_chosen(o, row)
  if o.by ~= 'tag' then return not o.by or row.price ~= nil end
  for _, tag in ipairs(row.tags) do
    if not o.keys or tag == o.keys or type(o.keys) == 'table' and (o.keys.prefix and tag:find '^h' or o.keys.from and tag >= 'hot') then
      return true
    end
  end
  return false
end

-- Takes one page after the other while rows change, and holds them against the model.
local function read_all(random, both, rows, disk, where)
  local o = { map = true, even = random(2) == 1, reverse = random(2) == 1, by = ({ 'price', 'tag' })[random(4)] }
  o.keys = o.by == 'tag' and choices[random(4)] or nil
  local first, step, shown, pages = both.step, both.step, {}, 0
  repeat
    o.limit = random(6)
    local m = both[random(2)]
    m.query_now = m.now
    local page, err
    if random(3) == 1 then page, err = snapshot.query(m, 'm.page', o) else page, err = m:query('m.page', o) end
    assert.is_nil(err, where)
    assert.is_true(#page.rows <= o.limit and (not page.next or #page.rows == o.limit), where)
    for _, row in ipairs(page.rows) do
      local at = machine.pack(row[1])
      assert.equal(machine.pack(rows[at].row), machine.pack(row[2]), where)
      local moved = o.by and rows[at].keys_since[o.by] > first
      assert.is_true(not shown[at] or moved, where .. ': a row comes twice')
      shown[at] = true
    end
    o.page, pages = page.next, pages + 1
    if page.next then
      assert.is_truthy(page.next:find '^[%w_-]+$')
      for _ = 1, random(4) - 1 do
        step = step + 1
        change(random, both, rows, step)
      end
      if random(4) == 1 then for _, one in ipairs(both) do one.now = one.now + 10 one:due() end end
      for at, one in pairs(rows) do if one.till <= m.now then rows[at] = nil end end
      if random(30) == 1 then
        assert.equal('OK', (snapshot.take(m, disk, 'a')))
        both[m == both[1] and 1 or 2] = assert(snapshot.build(disk, 'a'))
      end
      if random(20) == 1 then
        both.version = both.version + 1
        for _, one in ipairs(both) do deploy(one, module(both.version, priced, paged)) end
      end
    end
  until not page.next
  both.step = step
  for at, one in pairs(rows) do
    local always = one.since <= first and (not o.even or (one.row.v % 2 == 0 and one.even_since <= first))
      and is_chosen(o, one.row) and (not o.by or one.keys_since[o.by] <= first)
    assert.is_true(not always or shown[at] == true, where .. ': a row is left out')
  end
  return pages
end

describe('pages', function()
  it('never give a row twice, nor leave out one that was there all the time, while rows change: random histories on two nodes', function()
    local pages = 0
    snapshot.with_disk(function(disk)
      for seed in seeds.each(seeds.range(60)) do
        local random = core.random(seed)
        local both, rows = { machine.new { m = module(1, priced, paged) }, machine.new { m = module(1, priced, paged) } }, {}
        both.version, both.step = 1, 0
        for turn = 1, 6 do
          for _ = 1, random(60) do
            both.step = both.step + 1
            change(random, both, rows, both.step)
          end
          pages = pages + read_all(random, both, rows, disk, ('seed %d, turn %d'):format(seed, turn))
        end
        assert.equal(both[1]:digest(), both[2]:digest())
      end
    end)
    assert.is_true(pages > 20 * seeds.some(60))
  end)
end)

-- --- one page after the other ----------------------------------------------------------------------------------------------------------

local function keys_of(page)
  local out = {}
  for i, row in ipairs(page.rows) do out[i] = row[1] end
  return out
end

describe('a page', function()
  local m
  before_each(function()
    m = machine.new { m = module(1, priced .. ", plain = 'map'", paged
      .. " function m.queries.any(ctx, o) return ctx.db.items:page(with_keys(ctx, o)) end"
      .. ' function m.queries.plain(ctx, o) return ctx.db.plain:page(with_keys(ctx, o)) end') }
    for i = 1, 9 do m:call('m.put', i, { v = i, price = i % 3 }) end
  end)
  local function page(o) o.map = true return m:query('m.page', o) end

  it('ends with a token if there is more, and with none if there is not', function()
    local one = page { limit = 4 }
    assert.same({ 1, 2, 3, 4 }, keys_of(one))
    local two = page { limit = 5, page = one.next }
    assert.same({ 5, 6, 7, 8, 9 }, keys_of(two))
    assert.is_nil(two.next)
    assert.same({ rows = {} }, page { keys = 77 })
    assert.equal(9, #m:query('m.any').rows)
    assert.is_nil(page({ limit = 4, even = true }).next) -- 2 4 6 8, and no row behind them is even
    m:call('m.fill', 1, 130)
    assert.equal(100, #m:query('m.any').rows)
  end)

  it('chooses rows as by does, also without an index', function()
    assert.same({ 3, 6, 9 }, keys_of(page { by = 'price', keys = 0 }))
    assert.same({ 8, 5, 2, 7, 4, 1 }, keys_of(page { by = 'price', keys = { from = 1, to = 3 }, reverse = true }))
    assert.same({ 3, 4 }, keys_of(page { keys = { from = 3, to = 5 } }))
    m:call('m.put', { 'room', 1 }, { v = 1 })
    m:call('m.put', { 'rope', 2 }, { v = 2 })
    m:call('m.put', 'roof', { v = 2 })
    assert.same({ { 'room', 1 } }, keys_of(page { keys = 'room' }))
    assert.same({ 'roof', { 'room', 1 } }, keys_of(page { keys = { prefix = 'roo' } }))
    assert.same({ 'roof', { 'rope', 2 } }, keys_of(page { keys = { prefix = 'ro' }, even = true }))
  end)

  it('is of the keys that were chosen', function()
    local choices_of = { { false, 5, { map = true, from = 5 }, { map = true, to = 5 }, { map = true, prefix = 'a' } },
      { by = 'price', false, 0, 1, { map = true, from = 1 }, { map = true, to = 1 }, { map = true, from = 0 } } }
    m:call('m.fill', 10, 20)
    for i = 1, 9 do m:call('m.put', 'a' .. i, { v = 1, price = 0 }) end
    for _, of in ipairs(choices_of) do
      for i, chosen in ipairs(of) do
        for _, reverse in ipairs { false, true } do
          local first = page { by = of.by, keys = chosen or nil, limit = 1, reverse = reverse }
          for j, other in ipairs(first.next and of or {}) do
            local next, err = page { by = of.by, keys = other or nil, limit = 1, reverse = reverse, page = first.next }
            if i == j then assert.equal(1, #next.rows)
            else
              assert.equal('BAD_ARGS: items:page: the page token is of another choice: keys must stay as they were; without one, the first '
                .. 'page comes', error_of(nil, err))
            end
          end
        end
      end
    end
  end)

  it('refuses a token that is damaged, or belongs to something else', function()
    local token = page({ limit = 2 }).next
    local function why(name, o) o.map = true return (error_of(m:query(name, o)):gsub('; without one, the first page comes$', '')) end
    for i = 1, #token do
      local other = token:sub(i, i) == 'B' and 'C' or 'B'
      assert.equal('BAD_ARGS: items:page: the page token is damaged: pass it on as it came',
        why('m.page', { page = token:sub(1, i - 1) .. other .. token:sub(i + 1) }))
      assert.equal('BAD_ARGS: items:page: the page token is damaged: pass it on as it came', why('m.page', { page = token:sub(1, i - 1) }))
    end
    assert.equal('BAD_ARGS: items:page: the page token is a text, and this is none', why('m.page', { page = 5 }))
    assert.equal('BAD_ARGS: plain:page: the page token is of another map', why('m.plain', { page = token }))
    assert.equal('BAD_ARGS: items:page: the page token is of another map or index, or the index has changed',
      why('m.page', { by = 'price', page = token }))
    assert.equal('BAD_ARGS: items:page: the page token is of the other order: reverse must stay as it was',
      why('m.page', { reverse = true, page = token }))
  end)

  it('is of the mount that has the map, not of the one that asks', function()
    local store = module(1, 'items = "map"', 'function m.queries.map(ctx) return ctx.db.items end')
    local both = machine.new { a = store, b = store, reader = [[
return { name = 'reader', version = 1, commands = {},
  queries = { page = function(ctx, mount, token) return ctx.call(mount .. '.map'):page { keys = ctx.all, limit = 1, page = token } end } }]] }
    for _, mount in ipairs { 'a', 'b' } do both:call(mount .. '.fill', 1, 2) end
    local next = both:query('reader.page', 'a').next
    assert.equal(2, both:query('reader.page', 'a', next).rows[1][1])
    assert.equal('BAD_ARGS: items:page: the page token is of another map; without one, the first page comes',
      error_of(both:query('reader.page', 'b', next)))
  end)

  it('goes on after a deploy, unless that has changed the index', function()
    local rows, prices = page({ limit = 2 }).next, page({ limit = 2, by = 'price' }).next
    deploy(m, module(2, "more = 'map', items = { row = '[v:any] [price:any] ...', index = { other = 'v', price = 'price' } }", paged))
    assert.same({ 3, 4 }, keys_of(page { limit = 2, page = rows }))
    assert.same({ 9, 1 }, keys_of(page { limit = 2, by = 'price', page = prices }))
    deploy(m, module(3, "items = { row = '[v:any] ...', index = { price = 'v' } }", paged))
    assert.same({ 3, 4 }, keys_of(page { limit = 2, page = rows }))
    assert.is_truthy(error_of(page { limit = 2, by = 'price', page = prices }):find('or the index has changed', 1, true))
  end)

  it('says what is wrong with its options', function()
    local function why(name, o) return (error_of(m:query(name, o)):gsub('^SCRIPT_ERROR: %w+:page: ', '')) end
    assert.equal('a page has at least one row: limit is from 1 on', why('m.any', { limit = 0 }))
    assert.equal("there is no option 'after'; there are limit reverse where by keys page", why('m.any', { after = 1 }))
    assert.matches('the option keys is nil or missing', why('m.any', 5))
    assert.equal('the option where must be a function of key and row, got boolean', why('m.any', { where = true }))
    assert.equal('the option by is the name of an index, got number', why('m.any', { by = 5 }))
    assert.equal("there is no index 'prize'; there are price tag", why('m.any', { by = 'prize' }))
    assert.equal("this map has no index 'price'; declare one: state = { plain = { index = { ... } } }", why('m.plain', { by = 'price' }))
  end)
end)

-- --- where ----------------------------------------------------------------------------------------------------------------------------------

describe('where', function()
  local function new(go, state) return machine.new { m = module(1, state or "items = 'map'",
    ('function m.commands.go(ctx, a, b) %s end'):format(go)) } end

  it('keeps rows in every loop, and limit counts those', function()
    local m = new([[
      local out = {}
      local function all(...) for key in ... do out[#out + 1] = key end out[#out + 1] = 0 end
      local odd = function(key, row) return row.v % 2 == 1 and key end
      all(ctx.db.items:pairs(ctx.all, { where = odd, limit = 2 }))
      all(ctx.db.items:pairs(ctx.all, { where = odd, limit = 2, reverse = true, after = 7 }))
      all(ctx.db.items:range(4, 8, { where = odd }))
      all(ctx.db.items:by('city', 'Oslo', { where = function(key) return key > 2 end, limit = 3 }))
      all(ctx.db.items:pairs(ctx.all, { where = function() end }))
      return out]], "items = { row = '[city:any] ...', index = { city = 'city' } }")
    m:call('m.fill', 1, 9)
    assert.same({ 1, 3, 0, 5, 3, 0, 5, 7, 0, 3, 5, 7, 0, 0 }, m:call 'm.go')
  end)

  it('changes nothing: no row, timer, id or event, also through others; and the loop may go on', function()
    local m = new([[
      local out = {}
      local tries = { function(key) ctx.db.items:del(key) end, function() return ctx.id() end, function() ctx.emit('x') end,
        function() ctx.after(5, 't') end, function() ctx.cancel(1) end, function() ctx.call('m.del', 1) end,
        function(key) return pcall(ctx.db.items.put, ctx.db.items, key, 1) end }
      for i, where in ipairs(tries) do
        local ok, err = pcall(function() for _ in ctx.db.items:pairs(ctx.all, { where = where }) do end end)
        out[i] = ok or err.message
      end
      for key in ctx.db.items:pairs(ctx.all, { where = function(key) return ctx.db.items:has(key + 1) end }) do ctx.db.items:del(key) end
      out[#out + 1] = ctx.db.items:len()
      return out]])
    m:call('m.fill', 1, 3)
    local said = m:call 'm.go'
    for i = 1, 6 do assert.is_truthy(said[i]:find('where only looks at rows', 1, true), said[i]) end
    assert.same({ true, 1 }, { said[7], said[8] }) -- the last one has none behind it
  end)
end)

describe('a filter that finds little', function()
  local MORE = 'the budget of instructions is spent: where has looked at %d+ rows of items, and kept 0'
  local function spent(where, state)
    local m = machine.new { m = module(1, state or "items = 'map'", ([[
      function m.commands.go(ctx, city, opts)
        for key in ctx.db.items:pairs(ctx.all, { where = %s }) do ctx.log(key) end
      end]]):format(where)) }
    m:call('m.fill', 1, 5000)
    m:limit('budget', 100000)
    local _, err = m:call('m.go', 'Bonn', { map = true, city = 'Bonn' })
    assert.equal('BUDGET', err and err.code)
    local counts, rest = err.message:match('^module.lua:%d+: (' .. MORE .. ')(.*)$')
    assert.is_truthy(counts, err.message)
    return rest
  end

  it('names the index that has its rows', function()
    local one = ". An index would have these rows: state = { items = { index = { city = 'city' } } }, then items:by('city', ...)"
    assert.equal(one, spent 'function(_, row) return row.city == city end')
    assert.equal(one, spent "function(_, row) return 'Bonn' == row.city end")
    assert.equal(one, spent 'function(_, row) if row.city ~= city then return false end return true end')
    assert.equal(one, spent 'function(_, row) if row.city == city then return true end end')
    assert.equal(one, spent 'function(_, row) return row.city < "B" end')
    assert.equal(". An index would have these rows: state = { items = { index = { city_v = { 'city', 'v' } } } }, then items:by('city_v', ...)",
      spent 'function(_, row) return row.city == city and row.v > 5 end')
    assert.equal(". Its index has these rows: items:by('town', ...)",
      spent('function(_, row) return row.city == city end', "items = { row = '[city:any] ...', index = { town = 'city' } }"))
  end)

  it('names one that has its rows among others, where only a part of the function compares a field', function()
    local one = ". An index would leave fewer to look at: state = { items = { index = { city = 'city' } } }, then "
      .. "items:by('city', ..., { where = ... })"
    for _, where in ipairs { 'row.city == city and not row.paid', 'not row.paid and row.city == city', 'row.none ~= 5 and row.city == city',
      'row.city == city and row.city:lower() == city', 'row.city:lower() ~= city and row.city == city', 'row.v and row.city == city',
      'row.v < 0 and row.city == city', 'row.city == city and (row.a == 1 or row.b == 2)', 'row.city == city and row.none',
      '(row.v == 1 or row.v ~= 2) and city == row.city' } do
      assert.equal(one, spent(('function(_, row) return %s end'):format(where)), where)
    end
    assert.equal(one, spent 'function(_, row) if row.city ~= city then return end for i = 1, 2 do if row.v == i then return true end end end')
    assert.equal(one, spent 'function(_, row) if row.city == city then return row.v end end')
    assert.equal(one, spent 'function(key, row) local at = row.city if key > 0 then return at == city and key end end')
    assert.equal((one:gsub('city', 'v')), spent 'function(_, row) return row.v > 9000 and row.city:lower() == city end')
    assert.equal(". An index would leave fewer to look at: state = { items = { index = { city_v = { 'city', 'v' } } } }, then "
      .. "items:by('city_v', ..., { where = ... })", spent 'function(_, row) return row.city == city and row.v == 5 and not row.paid end')
    assert.equal(". Its index leaves fewer to look at: items:by('town', ..., { where = ... })", spent(
      'function(_, row) return row.city == city and not row.paid end',
        "items = { row = '[city:any] [v:any] ...', index = { town = { 'city', 'v' }, v = 'v' } }"))
  end)

  it('names only fields that each row has which is kept: conditions at random', function()
    local random, texts, body, advised = core.random(1), {}, {}, 0
    local function draw(depth)
      local roll = random(depth > 3 and 3 or 6)
      local field = ({ 'x', 'y', 'z' })[random(3)]
      if roll <= 2 then return ('row.%s == 1'):format(field) end
      if roll == 3 then return ('row.%s %s'):format(field, random(3) == 1 and '~= 1' or random(2) == 1 and '== nil' or '') end
      if roll == 4 then return ('not (%s)'):format(draw(depth + 1)) end
      return ('(%s) %s (%s)'):format(draw(depth + 1), random(3) > 1 and 'and' or 'or', draw(depth + 1))
    end
    for i = 1, seeds.most(150) do
      texts[i] = draw(0)
      body[i] = ([[function m.commands.q%d(ctx)
        for _ in ctx.db.items:pairs(ctx.all, { where = function(_, row) return (%s) and row.last end }) do end
      end]]):format(i, texts[i])
    end
    local m = machine.new { m = module(1, "items = 'map'", table.concat(body, '\n')) }
    m:call('m.fill', 1, 9000)
    m:limit('budget', 100000)
    for i, text in ipairs(texts) do
      local _, err = m:call('m.q' .. i)
      local fields = err.message:match 'index = { [%w_]+ = (.-) } } }' or ''
      local keeps = assert(loadstring('local row = ... return ' .. text))
      for field in fields:gmatch "'(%w+)'" do
        advised = advised + 1
        for n = 0, 26 do
          local row = { x = n % 3, y = math.floor(n / 3) % 3, z = math.floor(n / 9) }
          for name, is in pairs(row) do if is == 2 then row[name] = nil end end
          if field ~= 'last' and keeps(row) then assert.equal(1, row[field], text .. ': ' .. err.message) end
        end
      end
    end
    assert.is_true(advised > seeds.most(30), advised)
  end)

  it('names none that would be refused', function()
    local where = 'function(_, row) return row.%s == city end'
    assert.equal(". state.items: row has no field 'ctiy'; did you mean city?", spent(where:format 'ctiy', "items = { row = 'v:int city' }"))
    assert.equal(". An index would have these rows: state = { items = { index = { town2 = '_Town2' } } }, then items:by('town2', ...)",
      spent(where:format '_Town2'))
    assert.equal('', spent(where:format 'none', "items = { row = '[city:any] ...', index = { none = 'city' } }"))
    local many = {}
    for i = 1, 16 do many[i] = ('i%d = "city"'):format(i) end
    assert.equal('', spent(where:format 'none', ("items = { row = 'city ...', index = { %s } }"):format(table.concat(many, ', '))))
    local long = ('x'):rep(60) -- its name would be too long
    local name, by = spent(where:format(long)):match "index = { (x+) = '.*:by%('(x+)'"
    assert.same({ 45, name }, { #name, by })
  end)

  it('names none where an index would have other rows, or none is sure to help', function()
    for _, where in ipairs { 'function(_, row) return row.city:lower() == city end', 'function(key, row) return key == city end',
      'function(_, row) return row.city == row.v end', 'function(_, row) return row.city == city or row.v == 0 end',
      'function(_, row) return row.v < 0 or row.city == city end', 'function(_, row) return row.city == opts.city end',
      'function(_, row) return (row.a or row.city) == city end', 'function(_, row) return not (row.city ~= city or true) end',
      'function(_, row) return row.city ~= city and row.a end', 'function(_, row) return row.none == nil and not row.v end',
      'function(_, row) return row.none end', 'function(_, row) return row.none ~= nil end',
      'function() end', 'function(_, row) return row[1] == 5 end' } do
      assert.equal('', spent(where), where)
    end
  end)

  it('costs no less than a loop over the same rows', function()
    local m = machine.new { m = module(1, "items = 'map'", [[
      function m.commands.none(ctx) for _ in ctx.db.items:pairs(ctx.all, { where = function() end }) do end end
      function m.commands.all(ctx) for _ in ctx.db.items:pairs() do end end]]) }
    m:call('m.fill', 1, 2000)
    local function cost(name)
      local before = m:status().spent
      m:call(name)
      return tonumber(m:status().spent - before)
    end
    assert.is_true(cost 'm.none' > cost 'm.all')
  end)
end)

describe('the example of the manual', function()
  it('does what the manual says', function()
    local manual = assert(io.open 'lua/help/services.md'):read '*a'
    local shop = manual:match '## Add a schema and indexes.-```lua\n(.-)return shop\n```'
    local query = manual:match '## Return rows in pages.-```lua\n(.-)```'
    local m = machine.new { shop = shop .. query .. 'return shop' }
    for i = 1, 150 do m:call('shop.add', i, { name = 'Pear', tags = { 'green', i ~= 7 and 'hot' or nil }, code = i }) end
    local first = m:query 'shop.hot'
    assert.same({ 100, 101 }, { #first.rows, first.rows[100][1] })
    local second = m:query('shop.hot', first.next)
    assert.same({ 49, 102 }, { #second.rows, second.rows[1][1] })
    assert.is_nil(second.next)
  end)
end)

describe('by the rules of version 0.1.0', function()
  it('there is neither', function()
    local m = machine.new { runtime = 1, m = module(1, "items = 'map'", [[
      function m.commands.page(ctx) return ctx.db.items:page() end
      function m.commands.where(ctx) return ctx.db.items:pairs(nil, { where = 5 }) end]]) }
    assert.equal("SCRIPT_ERROR: a map has no method 'page'; there are get has put del take add update clear len first last pairs range",
      error_of(m:call 'm.page'))
    assert.equal("SCRIPT_ERROR: items:pairs: there is no option 'where'; there are limit reverse after", error_of(m:call 'm.where'))
  end)
end)
