-- tools/native/diagnostics.lua: the tracebacks (script/language/traceback.h) and line counts (tools/test/line_counts.h) of the services
-- in this process.
local native, wire = require 'tools.native', require 'tidelock.wire'
local ffi, C = native.ffi, native.C
if jit then jit.off(true, true) end

local diagnostics = {}

local SPENDERS = 3 -- lines that describe_spenders names

--- Records the tracebacks of script errors from now on.
function diagnostics.keep_tracebacks() C.traceback_keep(true) end

--- Returns the traceback of a recent script error that a text quotes, to be appended to it; or ''. If the text names an entry, that
--- entry's error is preferred.
---@param text string
---@return string
function diagnostics.traceback(text)
  local found = ffi.string(C.traceback_find(tonumber(text:match ' failed at entry (%d+): ') or 0, native.slice(text)))
  return found ~= '' and found or ffi.string(C.traceback_find(0, native.slice(text)))
end

--- Starts new line counts, or stops counting.
---@param on boolean
---@param exact? boolean counts every line, which is slow; otherwise long calls are sampled
function diagnostics.count_lines(on, exact) C.line_counts_switch(on, exact or false) end

---@return any[][] counts { mount, file, line, first line of its function, runs, units }
function diagnostics.line_counts()
  local out = native.buffer()
  C.line_counts_pack(out)
  return (select(2, wire.unpack(native.text(out))))
end

--- Names the counted lines that spent most of the budget, to be appended to an error.
---@return string
function diagnostics.describe_spenders()
  local units, places, total, text = {}, {}, 0, ''
  for _, count in ipairs(diagnostics.line_counts()) do
    local place = count[2] .. ':' .. count[3]
    if not units[place] then places[#places + 1] = place end
    units[place], total = (units[place] or 0) + count[6], total + count[6]
  end
  table.sort(places, function(a, b) return units[a] > units[b] or units[a] == units[b] and a < b end)
  for i = 1, math.min(#places, SPENDERS) do
    local percent = 100 * units[places[i]] / total
    if percent >= 1 then text = ('%s\n  %s: %.0f%%'):format(text, places[i], percent) end
  end
  return text ~= '' and '\nthe budget was spent at:' .. text or ''
end

return diagnostics
