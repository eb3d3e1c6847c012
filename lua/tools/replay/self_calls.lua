-- tools/replay/self_calls.lua: lets a replay pass old entries with two possible outcomes, if the seals confirm that they succeeded
-- (src/machine/apply/self_calls.h).
local native, machine = require 'tools.native.past', require 'tools.native.machine'

local self_calls = {}

--- Returns the index that the last seal after an entry covers, or 0.
---@param source table of tools/replay/past.lua
---@param after number
---@return number
local function sealed_to(source, after)
  local index = 0
  while after < source.last do
    local records, last = source:records(after + 1)
    if not records or records == '' then break end
    for _, seal in ipairs(native.seals(records)) do index = seal.index end
    after = last
  end
  return index
end

--- Resumes a machine that has parked at such an entry, after a second machine has replayed the log up to its last seal.
---@param source table
---@param m table a machine of source:load
---@return boolean resumed
function self_calls.resume(source, m)
  local index = m.start and native.is_ambiguous(m) and sealed_to(source, native.applied(m)) or 0
  local trial = index > native.applied(m) and source:load(m.start)
  if not trial then return false end
  native.read_sealed(trial, index)
  local confirmed = machine.silently(source.advance, source, trial, index) and not source:broken_seal(trial)
  trial:close()
  if confirmed then native.read_sealed(m, index) end
  return confirmed or false
end

return self_calls
