-- What a count pays while expired rows await their removal.
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local ROW_UNITS, HOUR = 10, 3600000

local COUNTER = [[
local m = { name = 'm', version = 1, edition = 2, commands = {} }
m.state = { rows = { row = 'tag:int', index = { tag = 'tag' } }, others = 'map' }
function m.commands.put(ctx, key, tag, ttl) ctx.db.rows:put(key, { tag = tag }, ttl and { ttl = ttl }) end
function m.commands.others(ctx, count) for i = 1, count do ctx.db.others:put(i, i, { ttl = 1000 }) end end
function m.commands.len(ctx, group) return ctx.db.rows:len(group and { group, ctx.all } or ctx.all) end
function m.commands.count(ctx, tag) return ctx.db.rows:count('tag', tag) end
function m.commands.clear(ctx, group) return ctx.db.rows:clear { group, ctx.all } end
return m]]

local function call(m, name, ...)
  local spent = m.own:spent()
  local result, err = m:call('m.' .. name, ...)
  assert(not err, err and err.message)
  return result, m.own:spent() - spent
end

-- Group 1 has `timed` rows that expire much later, and group 2 has ten rows without an expiry.
local function after_outage(runtime, timed, expired)
  local m = machine.new { runtime = runtime, m = COUNTER }
  for i = 1, timed do call(m, 'put', { 1, i }, 1, 2 * HOUR) end
  for i = 1, 10 do call(m, 'put', { 2, i }, 2) end
  call(m, 'others', expired)
  m.now = m.now + HOUR
  return m
end

local function extra_rows(runtime, timed, expired, name, argument)
  local _, quiet = call(after_outage(runtime, timed, 0), name, argument)
  local _, charge = call(after_outage(runtime, timed, expired), name, argument)
  return (charge - quiet) / ROW_UNITS
end

describe('a count', function()
  for _, name in ipairs { 'len', 'count', 'clear' } do
    it(('by %s pays for the smaller of the expired rows and its own rows with an expiry'):format(name), function()
      assert.equal(0, extra_rows(9, 0, 500, name, 2))
      assert.equal(20, extra_rows(9, 20, 500, name, 1))
      assert.equal(5, extra_rows(9, 20, 5, name, 1))
      assert.equal(name == 'count' and 20 or 0, extra_rows(9, 20, 500, name, 2))
      assert.equal(500, extra_rows(8, 0, 500, name, 2))
    end)
  end

  it('gives the number of visible rows, and never pays more than under runtime 8', function()
    local GROUPS = { 1, 2, true, '', 'z', 'z\0', 'z\255' }
    for seed in seeds.each(seeds.range(40)) do
      math.randomseed(seed)
      local old, new = machine.new { runtime = 8, m = COUNTER }, machine.new { runtime = 9, m = COUNTER }
      local rows = {}
      local function both(name, ...)
        local expected, most = call(old, name, ...)
        local result, charge = call(new, name, ...)
        assert.equal(expected, result)
        assert(charge <= most, ('seed %d: %s pays %d instead of %d'):format(seed, name, charge, most))
        return result
      end
      local function visible(field, value)
        local count = 0
        for _, row in pairs(rows) do
          if row[field] == value and row.expires > new.now then count = count + 1 end
        end
        return count
      end
      both('others', math.random(0, 30))
      for _ = 1, 150 do
        local group, tag, id = GROUPS[math.random(#GROUPS)], math.random(3), math.random(6)
        local ttl = math.random(3) > 1 and math.random(2000) or nil
        both('put', { group, id }, tag, ttl)
        rows[tostring(group) .. id] = { group = group, tag = tag, expires = new.now + (ttl or math.huge) }
        new.now = new.now + math.random(0, 100)
        old.now = new.now
        local length = both('len', group)
        assert.equal(visible('group', group), length, 'seed ' .. seed)
        local count = both('count', tag)
        assert.equal(visible('tag', tag), count, 'seed ' .. seed)
      end
      for _, group in ipairs(GROUPS) do both('clear', group) end
      assert.equal(0, (both 'len'))
    end
  end)
end)

-- The library's own counts are not charged, but they have a limit, so only many of them in one command show what they examine.
describe('starting and signalling flows', function()
  local SIGNALS = "function m.commands.signals(ctx, count) for i = 1, count do ctx.signal(('%06d'):format(i), 'other') end end"
  local MANY = 2000

  -- Returns the outcomes of a command that starts many flows, and of one that signals many.
  local function outcomes_after(runtime, ended)
    local m = machine.new { runtime = runtime, m = flows.module(("if input <= %d then flow.wait 'never' end"):format(MANY), 1, SIGNALS) }
    for first = 1, MANY + ended, 500 do flows.call(m, 'many', first, first + 499) end
    flows.call(m, 'signals', MANY) -- a count of an empty range examines nothing
    m.now = m.now + 48 * HOUR
    local started = flows.code(m:call('m.many', MANY + ended + 1, 2 * MANY + ended))
    local signalled = flows.code(m:call('m.signals', MANY))
    return { started or 'ok', signalled or 'ok' }
  end

  it('succeeds while many ended flows have expired, where runtime 8 runs out of budget', function()
    assert.same({ 'BUDGET', 'BUDGET' }, outcomes_after(8, 20000))
    assert.same({ 'ok', 'ok' }, outcomes_after(9, 20000))
  end)

  it('succeeds while 100,000 ended flows have expired #long', function()
    assert.same({ 'ok', 'ok' }, outcomes_after(9, 100000))
  end)
end)
