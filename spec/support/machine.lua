-- spec/support/machine.lua: a machine in a spec: a module from text, commands as Lua values.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('base/trace.h', 'cli/native.h', 'script/extension/bundle_build.h')
local machine = require 'tools.native.machine'

-- Each deploy says so, and each failure of a timer: not for the terminal.
C.log_setup(os.getenv('LOG') and C.LOG_DEBUG or C.LOG_ERROR, C.LOG_TEXT)

local M = { C = C }
M.__index = M

local function pack(buffer, value)
  local kind = type(value)
  if kind == 'nil' then C.pack_nil(buffer)
  elseif kind == 'boolean' then C.pack_boolean(buffer, value)
  elseif kind == 'number' then C.pack_number(buffer, value)
  elseif kind == 'string' then C.pack_text(buffer, core.slice(value))
  elseif value.n or #value > 0 or next(value) == nil then
    local n = value.n or #value
    C.pack_array(buffer, n)
    for i = 1, n do pack(buffer, value[i]) end
  else
    local keys = {}
    for k in pairs(value) do if k ~= 'map' then keys[#keys + 1] = k end end
    table.sort(keys)
    C.pack_map(buffer, #keys)
    for _, k in ipairs(keys) do
      pack(buffer, k)
      pack(buffer, value[k])
    end
  end
end

function M.pack(value)
  local buffer = core.buffer()
  pack(buffer, value)
  return core.buffer_text(buffer)
end

local item = ffi.new('struct pack_item[1]')

local function unpack_next(reader)
  assert(tonumber(C.pack_read(reader, item)) == 0)
  local i = item[0]
  local t = tonumber(i.type)
  if t == 0 then return nil
  elseif t == 1 then return i.boolean
  elseif t == 2 then return tonumber(i.integer)
  elseif t == 4 then return i.number
  elseif t == 5 or t == 6 then return core.text(i.bytes) end
  local out, count = {}, i.count
  for at = 1, count do
    if t == 7 then out[at] = unpack_next(reader)
    else
      local key = unpack_next(reader)
      out[key] = unpack_next(reader)
    end
  end
  return out
end

function M.unpack(bytes)
  local reader = ffi.new('struct pack_reader[1]')
  reader[0] = C.pack_reader_make(core.slice(bytes))
  local value = unpack_next(reader)
  return value, #bytes -- no tail call: the bytes must live as long as they are read
end

-- All values of a sequence.
function M.unpack_all(bytes)
  local reader, list = ffi.new('struct pack_reader[1]'), {}
  reader[0] = C.pack_reader_make(core.slice(bytes))
  while reader[0].at < reader[0]['end'] do list[#list + 1] = unpack_next(reader) end
  return list, #bytes
end

-- The bundle of a module's text; nil, why. With a runtime before 10, the text may have the forms that only stored code has today.
function M.bundle(mount, text, runtime)
  local file = M.pack { 1, 'machine', mount, 'module', { { 'module', text } } }
  local why = core.buffer()
  local status = runtime and runtime < 10 and C.bundle_interface(core.slice(file), core.buffer(), why) or C.bundle_check(core.slice(file), why)
  if tonumber(status) == 0 then return file end
  return nil, core.buffer_text(why)
end

-- The bundle of a snapshot format's text; nil, why.
function M.format(text)
  local file = M.pack { 1, 'format', '', 'format', { { 'format', text } } }
  local why = core.buffer()
  if tonumber(C.bundle_check(core.slice(file), why)) == 0 then return file end
  return nil, core.buffer_text(why)
end

-- Takes over a machine of lua/tools/native/machine.lua that has applied up to `index`, `now`.
function M.of(own, index, now)
  return setmetatable({ C = C, index = index, own = own, m = own.m, results = own.results, now = now }, M)
end

-- Nothing is applied yet. modules: lua_bytes_max, invariants, instruments, runtime (script/language/runtime.h).
function M.empty(modules)
  return M.of(machine.make { lua_bytes_max = modules.lua_bytes_max or 64 * 1024 * 1024, invariants = modules.invariants or false,
    instruments = modules.instruments or 0, runtime = modules.runtime or C.RUNTIME_NEWEST }, 0, 1700000000000)
end

-- The bundles of { mount = text of its module }, by mount, so that every run deploys them alike. It leaves out modules that are no text.
function M.bundles(modules)
  local mounts, list = {}, {}
  for mount, text in pairs(modules) do if type(text) == 'string' then mounts[#mounts + 1] = mount end end
  table.sort(mounts)
  for i, mount in ipairs(mounts) do list[i] = assert(M.bundle(mount, modules[mount], modules.runtime)) end
  return list
end

function M.new(modules)
  local self = M.empty(modules)
  self:entry(2, 'set')
  for _, bundle in ipairs(M.bundles(modules)) do self:entry(3, bundle) end
  return self
end

-- Returns why a state with this runtime refuses to load a service, or nil.
function M.refusal(text, runtime)
  local ok, err = M.new { runtime = runtime }:entry(8, M.pack { kind = 'machine', mount = 't', expect = '' }
    .. M.pack { 1, 'machine', 't', 'module', { { 'module', text } } })
  return not ok and err.message or nil
end

-- The hash of the code in force at a mount, which an order to deploy there names.
function M:code_hash(mount)
  for _, module in ipairs(self:query 'tidelock.code') do if module.mount == mount then return module.hash end end
  error('nothing is deployed at ' .. mount, 2)
end

-- Applies one entry, in term self.term or 1; -> ok, value, bytes of the answer | nil when the machine parked. self.events gets a
-- list { index, n, topic, key, data } for each of its events.
function M:entry(kind, payload)
  self.index = self.index + 1
  local ok, bytes, events = self.own:apply(self.index, self.term or 1, kind, self.now, payload)
  if ok == nil and bytes then return nil end
  self.events = events and M.unpack(events) or {}
  if ok == nil then return true end
  return ok, (M.unpack(bytes)), bytes
end

local function answer(ok, value)
  if ok == nil then return nil, { code = 'PARKED' } end
  if ok then return value end
  return nil, value
end

function M:call(name, ...) return answer(self:entry(4, M.pack(name) .. M.pack { n = select('#', ...), ... })) end

-- Calls a command, which must succeed. -> the units that it was charged, and its result
function M:cost(name, ...)
  local before = self:status().spent
  local got, err = self:call(name, ...)
  if err then error(('%s: %s: %s'):format(name, err.code, err.message), 2) end
  return tonumber(self:status().spent - before), got
end

function M:batch(list) return answer(self:entry(5, M.pack(list))) end

-- A command with a ticket; -> ok, value, bytes
function M:ticket(session, seq, done_below, name, ...)
  return self:entry(4, M.pack(name) .. M.pack { n = select('#', ...), ... } .. M.pack { session, seq, done_below })
end

function M:session(verb, what) return answer(self:entry(6, M.pack { verb, what })) end
function M:due() return self:entry(7, '') end
function M:limit(name, value) return answer(self:entry(10, M.pack { name, value })) end
function M:skip_entry(index) return answer(self:entry(11, M.pack { index })) end

function M:query(name, ...)
  local ok, bytes = self.own:query(name, M.pack { n = select('#', ...), ... }, self.query_now or 0)
  return answer(ok, (M.unpack(bytes)))
end

function M:status()
  local status = ffi.new 'struct machine_status'
  C.machine_get_status(self.m, status)
  return status
end

-- Returns the part of the status about services.
function M:info() return (M.unpack(self.own:info())) end

function M:digest()
  local d = self:status().digest
  return tostring(d.hi) .. tostring(d.lo)
end

return M
