-- Every function and operator gives the same results, errors, events and costs on two hosts with different heaps and histories.
-- The spec finds the functions by itself (spec/support/sandbox_calls.lua). SEEDS=1..100 runs more seeds.
local calls = require 'spec.support.sandbox_calls'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local progress = require 'spec.support.progress'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'

local BATCH, BUDGET = 32, 2000000
-- Odd seeds have a call_bytes near what the service holds. The hosts then walk the stack every few hundred units, and must agree on
-- which calls exceed it.
local TIGHT_BYTES = 80000

local function neighbour(version, bytes)
  return ([[local kept = ('x'):rep(%d)
    return { name = 'other', version = %d, queries = { litter = function(_, count)
      local t = {}
      for i = 1, count do t['key' .. i] = { i, function() return kept end } end
    end } }]]):format(bytes, version)
end

-- Returns a host that has applied the whole log, and one that was restored from its snapshot.
local function two_hosts(probe, runtime, call_bytes)
  local veteran = machine.new { runtime = runtime }
  assert(calls.deploy(veteran, 'other', neighbour(1, 5000)))
  assert.is_nil((select(2, veteran:query('other.litter', 3000))))
  probe:install(veteran)
  assert(calls.deploy(veteran, 'other', neighbour(2, 1)))
  veteran:limit('budget', BUDGET)
  if call_bytes then assert(veteran:entry(machine.C.ENTRY_RUNTIME, machine.pack(runtime) .. machine.pack(0) .. machine.pack(call_bytes))) end
  assert(veteran:call('probe.run', probe.functions[1].path, { {} }), 'the service has outgrown TIGHT_BYTES')
  local restored = snapshot.with_disk(function(disk)
    assert.equal('OK', (snapshot.take(veteran, disk, 'a')))
    return (assert(snapshot.build(disk, 'a')))
  end)
  if runtime >= 3 then -- costs do not depend on the other services either
    assert(calls.deploy(veteran, 'other', neighbour(3, 5000)))
    assert(calls.deploy(restored, 'other', neighbour(3, 1)))
  end
  return veteran, restored
end

local function apply(host, payload)
  local before = host:status().spent
  local ok, value, bytes = host:entry(4, payload)
  return { ok = ok, value = value, bytes = bytes, events = machine.pack(host.events), cost = tonumber(host:status().spent - before) }
end

local function show(f, call) return ('%s(%s)'):format(f.name, table.concat(call, ', ')) end

-- Runs the calls in one command on both hosts, and appends those that succeed to `accepted`. A batch that differs, or ends with an error
-- that pcall cannot catch, is split to find the call.
local function compare(world, f, batch, accepted)
  local encoded = {}
  for i, call in ipairs(batch) do encoded[i] = world.probe:encode(call) end
  local payload = machine.pack 'probe.run' .. machine.pack { f.path, encoded }
  local a, b = apply(world.veteran, payload), apply(world.restored, payload)
  local same = a.ok ~= nil and a.bytes == b.bytes and a.events == b.events and a.cost == b.cost
  if same and a.ok then
    for i, outcome in ipairs(a.value.outcomes) do
      if outcome:find '^true' then accepted[#accepted + 1] = batch[i] end
    end
  elseif #batch > 1 then
    compare(world, f, { unpack(batch, 1, math.floor(#batch / 2)) }, accepted)
    compare(world, f, { unpack(batch, math.floor(#batch / 2) + 1) }, accepted)
  end
  if not same then
    local where = ('seed %d: %s%s'):format(world.seed, show(f, batch[1]), #batch > 1 and ' and the calls after it' or '')
    assert(a.ok ~= nil, where .. ' parks the host')
    a.bytes, b.bytes = nil, nil
    assert.same(a, b, where)
    error(where .. ' gives different bytes')
  end
end

local is_long, all_values = {}, {}
for _, list in ipairs { calls.plain, calls.values, calls.long, calls.operands } do
  for _, value in ipairs(list) do all_values[#all_values + 1], is_long[value] = value, list == calls.long end
end

-- Calls with a long argument go last, because it would hide a long result that the host has overlooked in the rest of the command.
local function compare_all(world, f, list, accepted)
  local groups = { {}, {} }
  for _, call in ipairs(list) do
    local long = false
    for _, value in ipairs(call) do long = long or is_long[value] end
    table.insert(groups[long and 2 or 1], call)
  end
  for _, group in ipairs(groups) do
    for from = 1, #group, BATCH do compare(world, f, { unpack(group, from, math.min(from + BATCH - 1, #group)) }, accepted) end
  end
end

local function with_receiver(f, ...) return f.receiver and { f.receiver, ... } or { ... } end

-- Each value is the only argument, then the first of several, then takes a random place in a call that has succeeded.
local function explore(world, f)
  local salt = world.seed
  for i = 1, #f.name do salt = (salt * 31 + f.name:byte(i)) % 1000003 end -- a new function leaves the calls of the others as they are
  local random = core.random(salt)
  local function pick(list) return list[random(#list)] end
  local values, accepted, first, changed = {}, {}, { with_receiver(f) }, {}
  for _, value in ipairs(all_values) do
    if random() < world.share then values[#values + 1] = value end
  end
  for _, value in ipairs(values) do
    first[#first + 1] = with_receiver(f, value)
    for _ = 1, value:find '%%' and 4 or 1 do -- a format or pattern decides what the other arguments mean
      local call = with_receiver(f, value)
      for _ = 1, pick { 1, 1, 1, 2, 2, 3, 4 } do call[#call + 1] = pick(random(2) == 1 and calls.plain or all_values) end
      first[#first + 1] = call
    end
  end
  for _, left in ipairs(f.name:find '^operator%.' and calls.operands or {}) do
    for _, right in ipairs(calls.operands) do
      if random() < 3 * world.share then first[#first + 1] = { left, right, pick(calls.operands) } end
    end
  end
  compare_all(world, f, first, accepted)
  for i, value in ipairs(#accepted > 0 and values or {}) do
    changed[i] = { unpack(pick(accepted)) }
    changed[i][random(#changed[i] + 1)] = value
  end
  world.veteran:query('probe.look', f.path, { world.probe:encode(pick(first)) })
  world.veteran:query('other.litter', random(50))
  compare_all(world, f, changed, accepted)
end

-- `share`: the part of the values that each function gets in a seed.
local function check(runtime, share, first_seed, last_seed)
  local probe, found = calls.probe(runtime), {}
  for _, f in ipairs(probe.functions) do found[f.name] = true end
  for name in ('operator.concat ipairs string.format utf8.codes json.decode hash.sha256 ctx.uuid '
    .. 'ctx.db.rows.page ctx.db.indexed.by'):gmatch '%S+' do
    assert(found[name], name .. ' was not discovered')
  end
  for seed = first_seed, last_seed do
    local tight = runtime >= 4 and seed % 2 == 1
    local world = { seed = seed, share = share, probe = probe }
    world.veteran, world.restored = two_hosts(probe, runtime, tight and TIGHT_BYTES + seed * 7919 % TIGHT_BYTES)
    for _, f in ipairs(probe.functions) do
      progress.report(('in %s, with seed %d under runtime %d'):format(f.name, seed, runtime)) -- under ASan, a case takes minutes of CPU
      explore(world, f)
    end
  end
end

describe('each function of the sandbox has the same results, errors and costs on two hosts,', function()
  it('for a sample of the values', function() check(machine.C.RUNTIME_NEWEST, 0.1, seeds.range(10)) end)
  it('for all values under runtime 2 #long', function() check(2, 1, seeds.range(2)) end)
  it('for all values under the newest runtime #long', function() check(machine.C.RUNTIME_NEWEST, 1, seeds.range(2)) end)
end)
