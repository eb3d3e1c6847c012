-- What a machine has done before must not reach a result. This spec looks for the effect, and residue_spec.lua for the cause.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local random_log = require 'spec.support.random_log'
local reached = require 'spec.support.reached'
local seeds = require 'spec.support.seeds'
local services = require 'spec.support.random_services'
local C = require 'spec.support.vm_internals'
core.load 'tools/test/instrument.h'

local LOGS, ENTRIES = 60, 50

-- Runs `call(m, ...)`, and returns all that replicas must agree on.
local function observe(m, call, ...)
  local spent, held = m.own:spent(), core.ffi.new 'uint64_t[1]'
  m.m.vm.held_sum = held
  local ok, answer = call(m, ...)
  m.m.vm.held_sum = nil
  return { ok = ok, answer = answer, digest = m:digest(), cost = m.own:spent() - spent, counted_memory = tonumber(held[0]) }
end

local function apply_busily(m, entry)
  for _ = 1, math.random(0, 3) do random_log.do_chore(m) end
  local attempt = observe(m, random_log.attempt, entry)
  return attempt.ok ~= nil and attempt or observe(m, random_log.apply, entry)
end

-- Returns the names in a table like CTX_MEMBERS.
local function names_in(path, macro)
  local file, names = assert(io.open(path)), {}
  for name in file:read '*a':match('#define ' .. macro .. '%(X%)(.-[^\\])\n'):gmatch 'X%(([%w_]+),' do table.insert(names, name) end
  file:close()
  assert(#names > 0, macro .. ' has no rows')
  return names
end

describe('the history of a machine', function()
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  it('is tested with every member of ctx and of a flow, and every method of a map', function()
    local unused = {}
    for prefix, names in pairs {
      ['ctx.'] = names_in('src/script/host/ctx.h', 'CTX_MEMBERS'),
      ['flow.'] = names_in('src/script/host/ctx.h', 'FLOW_MEMBERS'),
      ['rows:'] = names_in('src/script/host/map_methods.h', 'MAP_METHODS'),
    } do
      for _, name in ipairs(names) do
        if not services.TEMPLATES:find(prefix:gsub('%p', '%%%0') .. name .. '%f[^%w_]') then table.insert(unused, prefix .. name) end
      end
    end
    assert.same({}, unused, 'add a statement for each to spec/support/random_services.lua')
  end)

  it('is tested with logs that reach every state often', function()
    local first, last, is_enough = seeds.covering(LOGS)
    if not is_enough then return pending(seeds.TOO_FEW) end
    local counts = {}
    for seed in seeds.each(first, last) do
      for _, entry in ipairs(random_log.make(seed, ENTRIES)) do reached.count(counts, entry.reached) end
    end
    reached.assert_often(counts, reached.names(C.RUNTIME_NEWEST), (last - first + 1) / 6)
  end)

  it('is tested with a waiting version that has read a converted row, at any share of seeds', function()
    local counts = {}
    for _, entry in ipairs(random_log.make(1, ENTRIES)) do reached.count(counts, entry.reached) end
    assert.truthy(counts['a restart after a waiting version without constants has read a converted row'])
  end)

  it('changes no answer, digest, cost or counted memory', function()
    local first, last = seeds.range(LOGS)
    local entries, measured = 0, 0
    for seed in seeds.each(first, last) do
      local layout = ({ 0, C.INSTRUMENT_TABLES_HASHED, C.INSTRUMENT_TABLES_OVERSIZED })[seed % 3 + 1]
      local fresh, warm, busy = random_log.new_machine(), random_log.new_machine(layout), random_log.new_machine()
      for _, entry in ipairs(random_log.make(seed, ENTRIES)) do
        local old = fresh
        fresh = random_log.reloaded(old)
        old.own:close()
        local expected, where = observe(fresh, random_log.apply, entry), ('seed %d, entry %d, on the '):format(seed, entry.index)
        assert.same(expected, observe(warm, random_log.apply, entry), where .. 'warm machine')
        assert.same(expected, apply_busily(busy, entry), where .. 'busy machine')
        entries, measured = entries + 1, measured + (expected.ok and expected.counted_memory > 0 and 1 or 0)
      end
      for _, m in ipairs { fresh, warm, busy } do m.own:close() end
    end
    assert(measured > entries / 20, 'too few entries succeeded and had their memory measured')
  end)
end)

describe('a version that waits, and has read a converted row', function()
  local SERVICE = [[
    local m = { name = 'm', version = %d, state = { rows = %s }, commands = {} }
    function m.init(ctx) for n = 1, 9 do ctx.state.rows[n] = { n = n, seen = n == 1 and { [70] = true } or nil } end end
    function m.upgrade_row(_, _, row) row.tags = {} return row end
    return m]]

  -- Returns a machine after the first step of the build.
  local function building(runtime)
    C.machine_sweep_rows = 2
    local m = machine.new { runtime = runtime, m = SERVICE:format(1, "'map'") }
    local order = machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
    assert(m:entry(C.ENTRY_DEPLOY, order .. machine.bundle('m', SERVICE:format(2, "{ index = { n = 'n' } }"), runtime)))
    assert(m:entry(C.ENTRY_MIGRATE, ''))
    assert.is_true(m:status().waiting)
    return m
  end

  local function step(m) return observe(m, m.entry, C.ENTRY_MIGRATE, '') end

  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  it('remembers that under runtime 5, whose logs depend on it', function()
    local warm = building(5)
    local restarted = random_log.reloaded(warm)
    assert.is_true(step(warm).cost > step(restarted).cost)
  end)

  it('forgets that when the runtime becomes 6 during the build', function()
    local warm = building(5)
    local restarted_before = random_log.reloaded(warm)
    for _, m in ipairs { warm, restarted_before } do assert(m:entry(C.ENTRY_RUNTIME, machine.pack(6))) end
    while warm:status().waiting do
      local expected = step(random_log.reloaded(warm))
      assert.same(expected, step(warm))
      assert.same(expected, step(restarted_before))
    end
    assert.equal(2, warm:query 'tidelock.code'[1].version)
  end)
end)
