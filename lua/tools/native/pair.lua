-- tools/native/pair.lua: two machines side by side on one log, and what differs between them (tools/replay/pair.h).
--
-- That header describes differences and findings. Their values stay packed. Close a pair before its machines.
local native, wire = require 'tools.native', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local COMPARE_BYTES = 256 * 1024

local pair, methods = {}, {}
methods.__index = methods

--- Makes a pair. Its machines are of tools/native/machine.lua.
---@param real table the machine that applies the log as it is
---@param how { shadow?: boolean, bundle?: string, without?: integer } the code that the other machine tries, or the entry that it misses
function pair.new(real, how)
  local self = setmetatable({ p = C.pair_new(real.m, how.shadow or false), real = real, out = native.buffer() }, methods)
  if how.bundle then C.pair_try_code(self.p, native.slice(how.bundle)) end
  if how.without then C.pair_leave_out(self.p, native.whole('without', how.without, 1, 2 ^ 53)) end
  return self
end

-- Returns the kind and the payload of the first of some records.
function pair.first_entry(records)
  local entry = ffi.new 'struct entry'
  if C.entry_decode(native.slice(records), entry) ~= C.STATUS_OK then return nil end
  return ffi.string(C.entry_kind_name(entry.kind)), native.text(entry.payload)
end

-- Gives the pair its other machine, which has the state of the real one.
function methods:join(other)
  self.other = other
  C.pair_join(self.p, other.m)
end

-- Of a shadow: goes on with another real machine, and closes the one before. The pair needs a new other machine then.
function methods:replace_real(real)
  C.pair_replace_real(self.p, real.m)
  self.real:close()
  self.real = real
end

-- Calls `each` with each value in self.out, and empties it.
local function hand_over(self, each)
  if self.out.size == 0 then return end
  local reader, value = ffi.new('struct pack_reader[1]', { { self.out.data, self.out.data + self.out.size } }), ffi.new 'struct slice'
  while C.pack_skip(reader, C.PACK_DEPTH_MAX, value) == C.STATUS_OK do each((select(2, wire.unpack(native.text(value))))) end
  self.out.size = 0
end

local stops = { [C.PAIR_DONE] = 'done', [C.PAIR_MORE] = 'more', [C.PAIR_ALONE] = 'alone', [C.PAIR_REFUSED] = 'refused',
  [C.PAIR_REAL_PARKED] = 'real parked', [C.PAIR_OTHER_PARKED] = 'other parked', [C.PAIR_BAD_RECORD] = 'bad record' }

--- Applies records, and calls `each` with each difference.
---@param records string
---@param each fun(difference: table)
---@param from? integer how many bytes of the records are applied already
---@return 'done'|'more'|'alone'|'refused'|'real parked'|'other parked'|'bad record' stop after 'more' and 'alone', call it again
---@return integer|string from for that call; after a failure: why
function methods:apply(records, each, from)
  local all = native.slice(records)
  local rest = ffi.new('struct slice', { all.data + (from or 0), all.size - (from or 0) })
  local stop = stops[tonumber(C.pair_apply(self.p, rest, self.out))]
  hand_over(self, each)
  if stop == 'done' or stop == 'more' or stop == 'alone' then return stop, #records - tonumber(rest.size) end
  local why = native.text(C.pair_why(self.p))
  if stop == 'real parked' then return stop, self.real:status().parked or why end
  if stop ~= 'refused' then return stop, why end
  local _, err = wire.unpack(why)
  return stop, ('%s: %s'):format(err.code, err.message)
end

-- Applies all records. -> true; or nil, the stop, why
function methods:apply_all(records, each)
  local stop, from = 'more', 0
  while stop == 'more' do stop, from = self:apply(records, each, from) end
  if stop == 'done' then return true end
  return nil, stop, from
end

-- Returns the entry that the real machine has applied last.
function methods:applied() return tonumber(C.machine_applied(self.real.m)) end

-- Returns whether the code to be tried has taken its place.
function methods:has_code() return C.pair_has_code(self.p) end

-- Returns { commands, left_out, own_steps, alone }.
function methods:counts()
  local counts, out = C.pair_counts(self.p), {}
  for _, name in ipairs { 'commands', 'left_out', 'own_steps', 'alone' } do out[name] = tonumber(counts[name]) end
  return out
end

-- Of a shadow: returns a list of { name, calls, alike, was, with }. The last two are { sum, most }, in units of the budget.
function methods:costs()
  local list = {}
  while true do
    local cost = C.pair_cost(self.p, #list)
    if cost == nil then return list end
    local function side(i) return { sum = tonumber(cost.sum[i]), most = tonumber(cost.most[i]) } end
    list[#list + 1] = { name = ffi.string(cost.name), calls = tonumber(cost.calls), alike = tonumber(cost.alike), was = side(0),
      with = side(1) }
  end
end

-- Of a shadow: returns the names of the maps whose rows are not compared.
function methods:own_maps()
  local out = native.buffer()
  C.pair_pack_own_maps(self.p, out)
  return (select(2, wire.unpack(native.text(out))))
end

-- Of a replay that has ended: calls `each` with a finding for each row and timer in which the two states differ.
function methods:compare_states(each)
  repeat
    local more = C.pair_compare_states(self.p, COMPARE_BYTES, self.out)
    hand_over(self, each)
  until not more
end

function methods:close()
  C.pair_free(self.p)
  native.close(self, 'the pair')
end

return pair
