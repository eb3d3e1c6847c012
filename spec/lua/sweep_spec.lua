-- Each entry removes a little of the rows that deploys leave (machine/apply/sweep.h), and of those that a failed migration wrote
-- (machine/code/journal.c); a snapshot may be taken anywhere between.
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'
local C = machine.C

local ROWS = 23

local function module(version, here, more)
  return ([[
local m = { name = 'm', version = %d, state = { %s = 'map' }, commands = {}, queries = {} }
function m.commands.put(ctx, k, ttl) ctx.db.%s:put(k, k, ttl and { ttl = ttl }) end
function m.queries.len(ctx) return ctx.db.%s:len() end
function m.on_expire(ctx, map, key) ctx.emit('gone', tostring(key), map) end
%s
return m]]):format(version, here, here, here, more or '')
end

local move = [[
m.migrate = { [m.version] = function(ctx)
  local moved = 0
  for k, v, expires in ctx.db.a:pairs(ctx.all, { limit = 4 }) do
    ctx.db.b:put(k, v, expires and { expires = expires })
    ctx.db.a:del(k)
    moved = moved + 1
  end
  if FAILS and moved < 4 then error('at last') end
  return moved == 4 and 'more' or nil
end }]]

local function change(m, facts, bundle)
  facts.kind, facts.mount = 'machine', 'm'
  for _, one in ipairs(m:query('tidelock.code')) do if one.mount == 'm' then facts.expect = one.hash end end
  facts.expect = facts.expect or ''
  local ok, value = m:entry(8, machine.pack(facts) .. (bundle or ''))
  if ok then return value end
  return nil, value
end

local function deploy(m, text) return change(m, {}, assert(machine.bundle('m', text))) end

-- A snapshot gives a machine that goes on alike.
local function hold(m)
  snapshot.with_disk(function(disk)
    local taken, why = snapshot.take(m, disk, 'a')
    assert.equal('OK', taken, why)
    local built, wrong = snapshot.build(disk, 'a')
    assert.is_truthy(built, wrong)
    assert.equal(m:digest(), built:digest())
    assert.equal(m:status().sweeping, built:status().sweeping)
    assert.equal(m:status().migrating, built:status().migrating)
  end)
end

describe('what a deploy leaves', function()
  local m
  before_each(function()
    C.machine_sweep_rows = 5
    m = machine.new { m = module(1, 'a') }
    for i = 1, ROWS do m:call('m.put', i, i % 3 == 0 and 100000 or nil) end
  end)
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  -- Entries until nothing is left to do, with a snapshot after each. -> how many
  local function finish()
    local entries = 0
    while m:status().sweeping or m:status().migrating do
      local mount = require('ffi').string(m:status().migrating_mount)
      m:entry(9, machine.pack(mount))
      hold(m)
      entries = entries + 1
    end
    return entries
  end

  it('goes in many entries when a service is taken away, and is in nobody\'s way', function()
    local empty = machine.new { m = module(1, 'a') }
    assert.is_true(change(m, { undeploy = true }))
    assert.is_true(m:status().sweeping)
    hold(m)
    assert(deploy(m, module(1, 'a')))
    assert.equal(0, m:query('m.len'))
    m:call('m.put', 'new')
    assert.equal(math.ceil(ROWS / 5) - 1, finish())
    assert.equal(1, m:query('m.len'))
    assert.equal(tonumber(empty:status().rows) + 1 + 1, tonumber(m:status().rows)) -- the row, and the last id of what waits
    m.now = m.now + 200000
    m:due()
    assert.same({}, m.events)
  end)

  it('of a migration keeps the next deploy waiting until its journal is gone', function()
    assert.is_true(deploy(m, module(2, 'b', 'local FAILS = false ' .. move)).migrating)
    while m:status().migrating do m:entry(9, machine.pack 'm') end
    assert.equal(ROWS, m:query('m.len'))
    assert.is_true(m:status().clearing)
    assert.equal('BUSY', select(2, deploy(m, module(3, 'b'))).code)
    assert.is_true(finish() > 5)
    assert(deploy(m, module(3, 'b')))
    assert.equal(ROWS, m:query('m.len'))
  end)

  it('of a migration that failed is taken back a step in each entry', function()
    local digest_of = function() return m:query('m.len'), #m:query('tidelock.code') end
    assert.is_true(deploy(m, module(2, 'b', 'local FAILS = true ' .. move)).migrating)
    local failed
    repeat
      local ok, err = m:entry(9, machine.pack 'm')
      failed = not ok and err
    until failed
    assert.truthy(failed.message:find('at last', 1, true))
    assert.is_true(m:status().migrating)
    assert.equal('BUSY', select(2, m:query('m.len')).code)
    assert.is_true(finish() > 3)
    assert.same({ ROWS, 1 }, { digest_of() })
    m.now = m.now + 200000
    m:due()
    assert.equal(math.floor(ROWS / 3), #m.events)
  end)

  it('has rows that ran out meanwhile, which are told once, under the name that their map had', function()
    m.now = m.now + 100000
    assert.is_true(deploy(m, module(2, 'b', 'local FAILS = false ' .. move)).migrating)
    finish()
    m:due()
    local told = {}
    for _, event in ipairs(m.events) do told[#told + 1] = event[5] end
    assert.equal(math.floor(ROWS / 3), #told)
    for _, map in ipairs(told) do assert.equal('a', map) end
    hold(m)
    m:due()
    assert.same({}, m.events)
    assert.is_false(m:status().sweeping)
  end)
end)
