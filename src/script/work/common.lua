-- What the files of this folder share. script/host/work.c applies them to each module that declares `tasks` or `flows`, and supplies `host`.
--
-- This is replicated code. Its results, rows and charges belong to a runtime, but its instructions do not, because it runs with the
-- budget paused: an operation costs its amount in COST, plus host.pack and host.unpack of the service's values. The service's functions
-- and metamethods must be reached through host.call, host.charged or host.replay.
--
-- The host does not restore the library after a call. A call must therefore not write to an upvalue or to a table that was made at load,
-- nor pass such a table to the service.
local host, module, work = ...
local at, now, floor = host.at, host.now, math.floor

local MESSAGE_BYTES, SHORT_BYTES, PREVIEW_BYTES = 1024, 60, 1024
local SECOND, HOUR, DAY = 1000, 3600000, 86400000

-- Units of the budget. `lua/help/limits.md` states them.
local COST = {
  order = 150, -- a task, a flow or a signal
  call = 50, -- any other call or timer; a method of `flow`, also when it is replayed
  item = 100, -- each task, lease, flow or step that such a call handles
}
work.COST = COST

-- Single values, by key:
--   'serial'      grows whenever a task becomes ready; no task's id is higher   'released'  the serial at the last release
--   'restored'    host.restored() at that release                               'signals'   the serial of the last buffered signal
--   'busy'        when the last migration began that made the service answer BUSY; the host writes it
--   'stalled'     work has failed for lack of space, and the timer `resume` is armed
--   'last_error'  of the flows that ended with one                              { flow, 'ended', how }  how many have ended so
-- tasks.lua keeps rows here too, because a service that is loaded again for a new runtime cannot get a new map.
work.tasks_map, work.payloads, work.leases, work.counters = host.map('tasks'), host.map('payloads'), host.map('leases'), host.map('work')
local counters = work.counters

---Registers an internal timer, or a function that C calls.
---@param name string
---@param f function
---@param cost? integer
function work.on(name, f, cost) host.on(name, host.operation(cost or COST.call, f)) end

---@param name string
---@param args string
---@param f function
function work.command(name, args, f) host.command(name, args, host.operation(COST.call, f)) end

---@param name string
---@param args string
---@param f function
function work.query(name, args, f) host.query(name, args, host.operation(COST.call, f)) end

-- Declarations -----------------------------------------------------------------------------------------------------------------------

---Refuses the module.
---@param message string
function work.refuse(message) error(host.main:sub(2) .. ': ' .. message, 0) end

if module.apply then work.refuse('tasks and flows need the tables commands and queries; a module with apply cannot have them') end

---Refuses the module unless `name` can be that of a task or flow.
---@param kind 'tasks'|'flows'
---@param name any
---@return fun(message: string) refuse for further faults of this declaration
function work.check_name(kind, name)
  if type(name) ~= 'string' or #name > 48 or not name:find('^%l[%l%d_]*$') then
    work.refuse(kind .. ': a name is made of at most 48 of a-z, 0-9 and _, and begins with a letter')
  end
  return function(message) work.refuse(('%s.%s: %s'):format(kind, name, message)) end
end

local UNITS = { [''] = 1, ms = 1, s = SECOND, m = 60 * SECOND, h = HOUR, d = DAY }

---@param value any milliseconds, or a string like '5s'
---@return integer? ms
function work.duration(value)
  if type(value) == 'string' then
    local digits, unit = value:match('^(%d+)(%l*)$')
    value = UNITS[unit] and tonumber(digits) * UNITS[unit]
  end
  return type(value) == 'number' and value >= 0 and value < 1e15 and value == floor(value) and value or nil
end

-- Values -----------------------------------------------------------------------------------------------------------------------------

---@param message string
---@param bytes? integer
---@return string shortened to a bounded length, between characters
function work.shorten(message, bytes)
  bytes = bytes or MESSAGE_BYTES
  return #message <= bytes and message or (message:sub(1, bytes):gsub('[\192-\255][\128-\191]*$', ''))
end

---Reduces an error to what the reserve of its task or flow pays for.
---@param err { message: string, data: any }
function work.abridge(err) err.message, err.data = work.shorten(err.message, SHORT_BYTES), nil end

---@param packed string|integer a packed value, or its size
---@param bytes? integer
---@return any value for a list: a large one is replaced by its size
function work.preview(packed, bytes)
  if type(packed) == 'string' and #packed <= (bytes or PREVIEW_BYTES) then return host.unpack(packed) end
  return ('(%d bytes)'):format(type(packed) == 'string' and #packed or packed)
end

---@param packed? string|false
---@return any
function work.unpack(packed)
  if packed then return host.unpack(packed) end
  return nil
end

-- Failures ---------------------------------------------------------------------------------------------------------------------------

---By the name of a timer that runs the service's code: keeps its work as failed.
---@type table<string, fun(err: table, ...)>
work.failed = {}

---Each runs failed work again: all of it, or what has failed with this code.
---@type fun(code?: string)[]
work.reruns = {}

-- The host calls this after an internal timer has failed or was skipped.
work.on('failed', function(_, timer, err, args)
  local keep = work.failed[timer]
  if not keep then return at(now() + 10 * SECOND, timer, unpack(args)) end
  local lacks_room = err.code == 'QUOTA' and host.met_full_state()
  if lacks_room and not counters:has('stalled') then
    counters:put('stalled', true)
    at(now() + 10 * SECOND, 'resume')
  end
  if host.room() < MESSAGE_BYTES then
    if lacks_room then err.message = 'the state was full; this runs again when there is room' end
    work.abridge(err)
  end
  keep(err, unpack(args))
end)

work.on('resume', function()
  counters:del('stalled')
  for _, rerun in ipairs(work.reruns) do rerun('QUOTA') end
end)

work.on('deployed', function()
  for _, rerun in ipairs(work.reruns) do rerun() end
end)

---Whether a pass over failed work should go on. One that waits for room stops at the first failure, and `resume` begins the next.
---@param code? string
---@return boolean
function work.may_rerun(code) return not (code and counters:has('stalled')) end
