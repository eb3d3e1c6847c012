-- The rows that a prefix chooses, by each method that takes one, against a plain list. The texts begin alike, and have the bytes to which
-- the code of a key gives a meaning (state/key.h).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local OPEN = require 'spec.support.open_selector'
local seeds = require 'spec.support.seeds'

-- Each row holds its place in the order of keys.
local service = OPEN .. [[
local m = { name = 'm', version = 1, commands = {}, queries = {}, state = { rows = 'map' } }
function m.commands.put(ctx, key, place, ttl) ctx.db.rows:put(key, place, ttl and { ttl = ttl }) end
function m.commands.clear(ctx, prefix) return ctx.db.rows:clear(open(ctx, prefix, true)) end
local function loop(rows, prefix, options)
  local out = {}
  for _, place in rows:pairs(prefix, options) do out[#out + 1] = place end
  return out
end
function m.queries.pairs(ctx, prefix) return loop(ctx.db.rows, open(ctx, prefix, true)) end
function m.queries.look(ctx, prefix)
  local rows, paged, token = ctx.db.rows, {}, nil
  prefix = open(ctx, prefix, true)
  repeat
    local page = rows:page { keys = prefix, limit = 2, page = token }
    for _, row in ipairs(page.rows) do paged[#paged + 1] = row[2] end
    token = page.next
  until not token
  return { pairs = loop(rows, prefix), back = loop(rows, prefix, { reverse = true }), len = rows:len(prefix), page = paged,
    first = select(2, rows:first(prefix)), last = (select(2, rows:last(prefix))) }
end
function m.queries.listed(ctx, keys) return { ctx.db.rows:list { keys = open(ctx, keys) }, ctx.db.rows:sum { keys = open(ctx, keys) } } end
return m]]

local elements = { false, true, -1, 0, '', '\0', '\0\0', '\0\255', 'z', 'z\0', 'z\0\0', 'z\0a', 'z\1', 'z\255', '\255' } -- in order

-- All keys of one and two elements, in order.
local keys = {}
for _, first in ipairs(elements) do
  keys[#keys + 1] = { first }
  for _, second in ipairs(elements) do keys[#keys + 1] = { first, second } end
end

local function begins(key, prefix)
  if type(prefix) == 'string' then return type(key[1]) == 'string' and key[1]:sub(1, #prefix) == prefix end
  if type(prefix) ~= 'table' then return key[1] == prefix end
  return key[1] == prefix[1] and (prefix[2] == nil or key[2] == prefix[2])
end

local function chosen(there, prefix)
  local out = {}
  for place, key in ipairs(keys) do out[#out + 1] = there[place] and begins(key, prefix) and place or nil end
  return out
end

local function check(m, there, prefix, where)
  local want, back, sum = chosen(there, prefix), {}, 0
  for i, place in ipairs(want) do back[#want + 1 - i], sum = place, sum + place end
  assert.same({ pairs = want, back = back, page = want, len = #want, first = want[1], last = back[1] }, m:query('m.look', prefix), where)
  if type(prefix) == 'table' then assert.same({ want, sum }, m:query('m.listed', prefix), where) end
  if type(prefix) == 'table' and #prefix == 1 then assert.same({ want, sum }, m:query('m.listed', prefix[1]), where) end
end

describe('a prefix', function()
  it('chooses the keys that begin with it, and no others', function()
    for seed in seeds.each(seeds.range(10)) do
      local random, m, there = core.random(seed), machine.new { m = service }, {}
      for place, key in ipairs(keys) do
        local roll = random(4)
        if roll <= 3 then m:call('m.put', key, place, roll == 3 and 5 or nil) end
        there[place] = roll < 3
      end
      m.now = m.now + 10
      m:call('m.clear', 1) -- the time passes, and the rows that have expired stay in the tree
      for turn = 1, 40 do
        local element = elements[random(#elements)]
        local prefix = ({ element, { element }, keys[random(#keys)] })[random(3)]
        local where = ('seed %d, turn %d: %q'):format(seed, turn, machine.pack(prefix))
        check(m, there, prefix, where)
        if turn % 8 == 0 then
          local gone = chosen(there, prefix)
          assert.equal(#gone, m:call('m.clear', prefix), where)
          for _, place in ipairs(gone) do there[place] = false end
          check(m, there, '', where)
        end
      end
    end
  end)

  it('takes in texts that go on with a zero byte by the rules of version 0.1.0, so that an old log clears what it cleared', function()
    for runtime, left in ipairs { { 3 }, { 2, 3 } } do
      local m = machine.new { runtime = runtime, m = (service:gsub('open%(ctx, prefix, true%)', 'prefix')) }
      for place, first in ipairs { 'z', 'z\0', 'z\1' } do m:call('m.put', { first, 1 }, place) end
      assert.equal(3 - #left, m:call('m.clear', { 'z' }))
      assert.same(left, m:query('m.pairs'))
    end
  end)
end)
