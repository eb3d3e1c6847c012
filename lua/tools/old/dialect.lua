-- tools/old/dialect.lua: finds the dialect of old entries for a replay (src/script/old/dialect.h). Like a node, it never guesses.
local native, machine = require 'tools.native.past', require 'tools.native.machine'
local C = require 'tools.native'.C --[[@as table]]

local dialect = {}

local NAME_IT = 'set TIDELOCK_WRITTEN_ON to debian12 or debian13, the system on which the old version ran (tidelock help old-versions)'

---@param source table of tools/replay/past.lua
---@param after number an index
---@return integer? dialect nil if no later entry is a seal
local function of_seal(source, after)
  while after < source.last do
    local records, last = source:records(after + 1)
    if not records or records == '' then return nil end
    local seal = native.seals(records)[1]
    if seal then return seal.dialect end
    after = last
  end
end

--- Replays all entries in both dialects. If the states differ, the cluster's digest decides.
---@param source table
---@param load fun(): table?, string?
---@return integer? dialect
---@return string? why
local function by_trial(source, load)
  local digests, confirmed, last = {}, nil, source.last
  for i, tried in ipairs { C.DIALECT_DEBIAN_12, C.DIALECT_DEBIAN_13 } do
    local m, why = load()
    if not m then return nil, why end
    native.set_dialect(m, tried)
    if machine.silently(source.advance, source, m, last) and source:verify(m) == last then confirmed = tried end
    digests[i] = m:status().digest
    m:close()
  end
  if digests[1] == digests[2] then return C.DIALECT_NONE end
  return confirmed, 'these entries are from tidelock 0.3.0 or older, and give another state on Debian 12 than on 13: ' .. NAME_IT
end

--- Returns the dialect of the entries after a start. DIALECT_NONE keeps the one that the machine has.
---@param source table
---@param index number of the start
---@param load fun(): table?, string? makes a machine with the state of the start
---@return integer? dialect
---@return string? why
function dialect.find(source, index, load)
  local named = os.getenv 'TIDELOCK_WRITTEN_ON' or ''
  if named ~= '' and named ~= 'debian12' and named ~= 'debian13' then
    return nil, ('%q is not a known system: %s'):format(named, NAME_IT)
  end
  local found = of_seal(source, index) or (named ~= '' or index >= source.last) and C.DIALECT_NONE
  if found then return found end
  return by_trial(source, load)
end

return dialect
