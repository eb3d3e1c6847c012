-- tools/native/branch.lua: applies entries to a machine, and goes back to try others (tools/test/branch.h).
local native = require 'tools.native'
local C = native.C
if jit then jit.off(true, true) end

local branch, methods = { NOOP = C.ENTRY_NOOP, COMMAND = C.ENTRY_COMMAND, SESSION = C.ENTRY_SESSION, DUE = C.ENTRY_DUE }, {}
methods.__index = methods

local apply, query, visit, deadline = C.branch_apply, C.branch_query, C.branch_visit, C.branch_deadline

branch.text = native.text

--- Returns whether a mount of a machine has the function 'workload', or 'invariant'.
function branch.has_hook(machine, mount, name) return C.branch_has_hook(machine.m, native.slice(mount), name == 'invariant') end

--- Takes over a machine of tools/native/machine.lua. Call `close` in the end.
---@param prunes boolean invariants are checked once for equal levels
function branch.new(machine, prunes) return setmetatable({ b = C.branch_new(machine.m, prunes), machine = machine }, methods) end

--- Applies an entry to a level, which makes the next. -> struct branch_result, valid until the next call; branch.text reads its slices
function methods:apply(level, kind, term, stamp_ms, payload) return apply(self.b, level, kind, term, stamp_ms, payload, #payload) end

--- Runs a query that the machine has. -> struct branch_result
function methods:query(level, now_ms, payload) return query(self.b, level, now_ms, payload, #payload) end

--- Returns the first deadline at a level, or the last one, in ms; 0: nothing waits.
function methods:deadline(level, last) return deadline(self.b, level, last) end

--- Returns whether a level, with a time, a whole number and a text beside it, is noted for the first time.
function methods:visit(level, clock_ms, number, text) return visit(self.b, level, clock_ms, number, text, #text) end

--- Frees the branch and its machine.
function methods:close()
  C.branch_free(self.b)
  self.machine:close()
  native.close(self, 'the branch')
end

return branch
