-- Code that is stored under runtime 9 keeps its results under runtime 10, except for the three rules that apply to all code.
-- New code has other rules, so entries that bring code run only under runtime 9. The later steps of their deploys are compared.
local comparison = require 'spec.support.runtime_comparison'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local reached = require 'spec.support.reached'
local services = require 'spec.support.random_services'
local C = require 'spec.support.vm_internals'
local ffi = core.ffi

ffi.cdef [[
int luaL_loadbuffer(lua_State *, const char *, size_t, const char *);
void lua_call(lua_State *, int, int), lua_pushnumber(lua_State *, double), lua_pushcclosure(lua_State *, lua_CFunction, int);
void lua_rawgeti(lua_State *, int, int), lua_getfield(lua_State *, int, const char *), lua_setfield(lua_State *, int, const char *);
]]

local REGISTRY, TABLE = -10000, 5 -- of Lua's C API

local DRAWS_A_UUID = [[
return { name = 'x', version = 1, commands = { run = function(ctx) return '~' .. ctx.uuid() end } }]]

local ORDERS_A_TASK_BETWEEN_TIMERS = [[
return { name = 'x', version = 1, tasks = { job = {} }, timers = { tick = function() end },
  commands = { run = function(ctx) return { ctx.after(1, 'tick'), ctx.task('job', 1), ctx.after(1, 'tick') } end } }]]

local FAILS_A_LARGE_TIMER = [[
return { name = 'x', version = 1, timers = { tick = function() error 'no' end },
  commands = { run = function(ctx) ctx.after(1, 'tick', ('x'):rep(2000)) end } }]]

-- --- one counter, under runtime 9 ---
--
-- Runtime 9 takes a task's id by adding 1 to the row `serial` of its service. This model replaces host.next_task_id, and adds the distance
-- to the next id of timers instead. So the write and its charge are still those of runtime 9.
local NEXT_TASK_ID = "local distance = ... return function(_, _, counters) return counters:add('serial', distance()) end"

local modelled -- the machine that has the model

-- LuaJIT reads the whole register of a C function's result, and a callback that returns an int sets only half of it.
local DISTANCE = ffi.cast('int64_t (*)(lua_State *)', function(L)
  local tree = modelled.tree
  local mount = ffi.string(modelled.vm.frame.mount.name)
  local head = ffi.new 'uint8_t[4]'
  C.row_number_write(head, C.machine_find_map(modelled, core.slice(mount), core.slice '_work'))
  local key = ffi.string(head, 4) .. '\4serial\0'
  local row = ffi.new 'struct slice'
  local serial = C.tree_get(tree, core.slice(key), row) and machine.unpack(core.text(row)) or 0
  local id = math.max(serial, tonumber(C.host_counter(tree, 'due'))) + 1
  C.host_counter_set(tree, 'due', id)
  C.lua_pushnumber(L, id - serial)
  return 1
end)

-- Whether the value at the top is the table `host` of the library for tasks and flows, or reaches it by so many upvalues. If so, `host` is
-- left at the top.
local function finds_host(L, depth)
  local top = C.lua_gettop(L)
  if C.lua_type(L, top) == TABLE then
    C.lua_getfield(L, top, 'next_task_id')
    local is_host = C.lua_toboolean(L, -1) ~= 0
    C.lua_settop(L, top)
    return is_host
  end
  local upvalue = 1
  while depth > 0 and C.lua_getupvalue(L, top, upvalue) ~= nil do
    if finds_host(L, depth - 1) then return true end
    C.lua_settop(L, top)
    upvalue = upvalue + 1
  end
  return false
end

local function share_counter(m)
  modelled = m.m
  local L = m.m.vm.L
  local top = C.lua_gettop(L)
  for _, name in ipairs(services.MOUNTS) do
    local mount = C.vm_mount_find(m.m.vm, core.slice(name))
    if mount ~= nil and mount.work ~= nil then
      C.lua_rawgeti(L, REGISTRY, mount.work[0].ref)
      assert(finds_host(L, 4), 'the first hook of the library no longer reaches `host`')
      assert(C.luaL_loadbuffer(L, NEXT_TASK_ID, #NEXT_TASK_ID, '=(tidelock)') == 0)
      C.lua_pushcclosure(L, DISTANCE, 0)
      C.lua_call(L, 1, 1)
      C.lua_setfield(L, -2, 'next_task_id')
      C.lua_settop(L, top)
    end
  end
end

-- --- the rules ---

local function always() return true end

local function fails_under_a_limit(case)
  local key = '\0\0\0\11\4failed\0' -- the counter of failures
  return case.before.m.limits.state_bytes > 0 and case.old.rows[key] ~= reached.rows(case.before)[key]
end

-- Only a rule for all code may have a row here. spec/support/runtime_comparison.lua describes the fields.
---@type comparison.exception[]
local EXCEPTIONS = {
  {
    -- RULE_SECRET_RANDOM. The copy is raised without the row of the secret, as a tool's machine is, so its secret is zero.
    name = 'secret random numbers',
    example = { service = DRAWS_A_UUID },
    applies = always,
    synonyms = { [services.MARKED_RANDOM] = '~' },
  },
  {
    -- RULE_ONE_COUNTER. one_counter_spec.lua checks the counters that the raise sets.
    name = 'a task that takes its id from the counter of timers',
    example = { service = ORDERS_A_TASK_BETWEEN_TIMERS },
    applies = always,
    prepare = share_counter,
  },
  {
    -- RULE_FAILURES_BY_BYTES. failed_timers_spec.lua checks the bound, and schedules with missed = 'all', which these logs lack.
    name = 'failures that are limited by their bytes',
    example = { service = FAILS_A_LARGE_TIMER, free_bytes = 10000 },
    applies = fails_under_a_limit,
    prepare = function(m) m.m.limits.runtime = 10 end,
  },
}

local function without_failed_bytes(key, bytes)
  local is_sum = reached.map_of(key) == C.HOST_MEMBERSHIP and key:find('\4failed_bytes\0', 5, true) == 5
  return not is_sum and bytes or nil
end

local function brings_code(entry) return entry.kind == C.ENTRY_DEPLOY and not machine.unpack(entry.payload).undeploy end

---@type comparison.rules
local RULES = {
  old = 9,
  exceptions = EXCEPTIONS,
  with_changed_forms = true,
  raised_counters = { 'due', 'old_task_ids' },
  comparable_row = without_failed_bytes,
  is_left_out = brings_code,
  left_out_states = {
    ['a switch at a DEPLOY entry'] = true,
    ['a refused deploy'] = true,
    ['a row that stores an alias'] = true, -- mostly in init
    ['a deploy that is refused for a moved name'] = true,
    ['an accepted deploy with `was`'] = true,
  },
  ordinary = { service = FAILS_A_LARGE_TIMER },
}

local RUNS_A_FORM = [[
m.version, m.constants, m.init = 1, nil, nil
function m.commands.run(ctx)
  local say, _, finish = begin(ctx)
  local rows = ctx.db.rows
  %s
  return finish()
end
return m]]

local function service_with(form)
  local command = RUNS_A_FORM:format((form:gsub('%$mount', 'x')))
  return services.expand(table.concat({ services.HEAD, services.DECLARES_CHANGED_FORMS, command }, '\n'))
end

local function as_new_code(copy) C.vm_set_deployed_in(copy.m.vm, core.slice 'x', 10) end

describe('runtime 10', function()
  comparison.declare_cases(RULES)

  -- Otherwise the logs would prove nothing about that form.
  for _, form in ipairs(services.CHANGED_FORMS) do
    it('would differ if stored code had the new rule for ' .. form, function()
      math.randomseed(1)
      local needs_a_step = form:find '^ctx%.start%b()$'
      local example = { service = service_with(form), free_bytes = needs_a_step and 100000 or nil }
      assert.is_nil(comparison.unexplained(RULES, example, function() end))
      assert.is_string(comparison.unexplained(RULES, example, as_new_code))
    end)
  end
end)
