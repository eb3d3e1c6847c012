-- A call leaves nothing behind: between two calls, the Lua host is as if it had just loaded its modules. history_spec.lua tests the effect.
local core = require 'spec.support.core'
local pack = require 'spec.support.machine'.pack
local random_log = require 'spec.support.random_log'
local residue = require 'spec.support.residue'
local seeds = require 'spec.support.seeds'
local services = require 'spec.support.random_services'
local C = core.load('machine/code/waiting.h')

-- What may differ, each with the reason why it reaches no result, cost or counted memory. Before you add a field, try to reset it when the call
-- ends, or move it into struct frame or struct vm_progress.
local HARMLESS = {
  ['vm_begin assigns it'] = 'vm.entry vm.progress vm.limits vm.budget vm.runtime vm.rows.now_ms vm.rows.timed vm.rows.counted vm.objects_made',
  ['heavy_begin assigns it'] = 'vm.longest_text vm.heavy_on vm.heavy_ref.__index',
  ['only the text in them is read, and that never changes'] = 'vm.metamethods',
  ['the call, flow or step that uses it assigns it first'] = 'vm.callers vm.streams vm.seeded vm.flow_seeded vm.step_copy vm.traceparent',
  ['it is valid only while vm.serial is the same'] = 'vm.parent',
  ['an internal timer resets it, and only the hook for its failure reads it'] = 'vm.met_full_state mount.work_step',
  ['only a step that builds indexes reads it, and fitting_load assigns it before'] = 'mount.maps.unchecked',
  ['it is output, which the machine takes when the call ends'] = 'vm.events vm.events_count vm.usage vm.why vm.starved',
  ['it is scratch space'] = 'vm.key vm.value vm.filled vm.scratch vm.open vm.copies.ref vm.copies.words vm.copies.capacity',
  ['it only decides where objects lie'] = 'vm.pool vm.lua_bytes vm.gave_large vm.slots_drawn',
  ['it is a counter, whose value no call sees'] = 'vm.serial vm.spent vm.work vm.mounts_made vm.failed_timers_cancelled mount.number',
  ['it only decides how fast a name is found'] = 'vm.recent mount.next',
}

-- Caches in the environment of a module. A call pays the same with and without them, and held.c does not count them.
local CACHES = {
  '%(environment%)%.\1<%x+$',              -- the comparisons of heavy.h
  '%(environment%)%.%(metatable%)%[8%]$', -- ENVIRONMENT_COMPILED
}

local harmless_fields = {}
for _, fields in pairs(HARMLESS) do
  for field in fields:gmatch '%S+' do harmless_fields[field] = true end
end

local function is_harmless(place)
  if place:find(CACHES[1]) or place:find(CACHES[2]) then return true end
  if place:find '^registry%.tidelock%.latest_keys' then return true end -- it only keeps strings alive (script/module/parse.h)
  if place:find '^mount%(waiting%).*%.unchecked$' then return false end -- each write that it follows reads it
  local field = place:gsub('^mount%b()', 'mount'):gsub('%[%d+%]', '')
  return harmless_fields[field] or harmless_fields[field:match '^[^.]+%.[^.]+']
end

local function describe_host(m)
  if m.m.waiting.mount[0] ~= 0 then C.waiting_prepare(m.m, core.buffer()) end -- a version that waits is loaded at its first use
  return residue.describe(m, is_harmless)
end

local function assert_no_residue(expected, m, where)
  local differences = residue.differences(expected, describe_host(m))
  assert(#differences == 0, where .. ', the machine\n' .. table.concat(differences, '\n', 1, math.min(#differences, 20)))
end

describe('the Lua host', function()
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  it('is the same after calls as before', function()
    local first, last = seeds.range(40)
    for seed in seeds.each(first, last) do
      local warm = random_log.new_machine()
      for _, entry in ipairs(random_log.make(seed, 0)) do random_log.apply(warm, entry) end
      local m = random_log.reloaded(warm)
      local before = describe_host(m)
      for i = 1, services.FUNCTIONS do
        for _, mount in ipairs(services.MOUNTS) do
          m.now = m.now + 2
          m:query(mount .. '.q' .. i, 0)
          m:call(mount .. '.c' .. i, 0)
          m:due()
          random_log.do_chore(m)
        end
        assert_no_residue(before, m, ('seed %d, after round %d'):format(seed, i))
      end
      for _, one in ipairs { warm, m } do one.own:close() end
    end
  end)

  it('keeps nothing of a module that is refused late in its load', function()
    local m = random_log.new_machine()
    for _, entry in ipairs(random_log.make(1, 0)) do random_log.apply(m, entry) end
    local source = [[return { name = 'late', version = 1, was = { A = {} }, commands = { get = function() end },
      state = { rows = { index = { by = function(_, row) return row.n end } } } }]]
    local payload = pack { kind = 'machine', mount = 'late', expect = '' } .. pack { 1, 'machine', 'late', 'module', { { 'module', source } } }
    local _, answer = random_log.apply(m, { index = m.index + 1, term = 1, now = m.now + 1, kind = C.ENTRY_DEPLOY, payload = payload })
    assert.matches('was renames constants', answer)
    local fresh = random_log.reloaded(m)
    assert_no_residue(describe_host(fresh), m, 'after the refusal')
    for _, one in ipairs { fresh, m } do one.own:close() end
  end)

  it('is the same after a log as when it is loaded from the snapshot', function()
    local first, last = seeds.range(20)
    for seed in seeds.each(first, last) do
      local m = random_log.new_machine()
      for _, entry in ipairs(random_log.make(seed, 50)) do
        if random_log.attempt(m, entry) == nil then random_log.apply(m, entry) end
        if math.random(2) == 1 then random_log.do_chore(m) end
        if entry.index % 8 == 0 or m:status().waiting then
          local fresh = random_log.reloaded(m)
          assert_no_residue(describe_host(fresh), m, ('seed %d, after entry %d'):format(seed, entry.index))
          fresh.own:close()
        end
      end
      m.own:close()
    end
  end)
end)
