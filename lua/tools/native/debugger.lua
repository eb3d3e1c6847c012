-- tools/native/debugger.lua: stops the services of a machine at lines of their Lua (src/tools/replay/debugger.h).
--
--   local d = debugger.new(function() print(d:stack().frames[1].line) end)      the function runs before the line does
--   d:attach(m); d:set_breakpoints { { file = 'kv.lua', line = 12 } }
--   d:run('breakpoints', m.apply_record, m, record)
--
-- While a machine is stopped, debugger.look is the only way to ask it.
local native, machine, wire = require 'tools.native', require 'tools.native.machine', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local debugger, methods = {}, {}
methods.__index = methods

local PACES = { nowhere = C.DEBUGGER_NOWHERE, breakpoints = C.DEBUGGER_BREAKPOINTS, step = C.DEBUGGER_STEP, next = C.DEBUGGER_NEXT,
  out = C.DEBUGGER_OUT }

-- Makes a debugger, which lasts as long as the process: a machine may point at it until the collector frees that. on_stop() returns the pace at
-- which to go on: a name in PACES.
function debugger.new(on_stop)
  local self = setmetatable({}, methods)
  self.d = C.debugger_new(function()
    self.is_stopped = true
    local ok, pace = pcall(on_stop) -- an error must not unwind the machine: methods:run raises it
    self.is_stopped, self.failure = false, not ok and pace or nil
    C.debugger_set_pace(self.d, ok and PACES[pace] or PACES.nowhere)
  end)
  return self
end

function methods:attach(m) C.machine_set_debugger(m.m, self.d) end

-- list: of { file, line }, in place of those that it had
function methods:set_breakpoints(list)
  C.debugger_clear_breakpoints(self.d)
  for _, one in ipairs(list) do C.debugger_add_breakpoint(self.d, one.file, native.whole('line', one.line, 1, 2 ^ 31 - 1)) end
end

local function finish(self, ...)
  local failure = self.failure
  self.failure = nil
  C.debugger_set_pace(self.d, PACES.nowhere)
  if failure then error(failure, 0) end
  return ...
end

-- Returns the results of f(...), which enters an attached machine. That stops as `pace` says, and logs nothing.
function methods:run(pace, f, ...)
  if self.is_stopped then error('run: the machine is stopped within a call', 0) end
  C.debugger_set_pace(self.d, PACES[pace])
  return finish(self, machine.silently(f, ...))
end

local function unpacked(out) return (select(2, assert(wire.unpack(native.text(out))))) end

-- Returns { mount, frames = { { file, line, name, begins, level }, ... } }, the innermost frame first.
function methods:stack()
  if not self.is_stopped then error('the machine is not stopped', 0) end
  local out = native.buffer()
  C.debugger_pack_stack(self.d, out)
  return unpacked(out)
end

local function level_of(self, frame) return assert(self:stack().frames[frame], 'there is no such frame').level end

-- Returns the locals or the upvalues of a frame, from 1 on, as { name, value }. Values are as in src/tools/replay/peek.h, `depth` tables
-- deep.
function methods:variables(frame, upvalues, depth)
  local out = native.buffer()
  C.debugger_pack_variables(self.d, level_of(self, frame), upvalues, depth, out)
  return unpacked(out)
end

-- Returns the value at { variable, key, ... } in a frame; nil: it has no such variable.
function methods:value(frame, path)
  local out = native.buffer()
  return C.debugger_pack_value(self.d, level_of(self, frame), native.slice(wire.pack(path)), out) and unpacked(out) or nil
end

-- Answers tidelock.code or tidelock.rows, also while the machine is stopped. -> as its query does
function debugger.look(m, name, args)
  local out = native.buffer()
  return C.machine_look(m.m, native.slice(name), native.slice(args), out), native.text(out)
end

local decoded = ffi.new 'struct entry'

-- Reads the record that begins at byte `at`, from 1, of some. -> { index, term, stamp, kind, payload, record }; nil: there is no whole one
function debugger.entry(records, at)
  local bytes = native.slice(records)
  if at < 1 or at > #records then return nil end
  bytes.data, bytes.size = bytes.data + (at - 1), #records - at + 1
  if C.entry_decode(bytes, decoded) ~= C.STATUS_OK then return nil end
  return { index = tonumber(decoded.index), term = tonumber(decoded.term), stamp = tonumber(decoded.stamp_ms),
    kind = ffi.string(C.entry_kind_name(decoded.kind)), payload = native.text(decoded.payload),
    record = records:sub(at, at + decoded.size - 1) }
end

return debugger
