-- The time that one unit of the budget takes, for each thing that a service can do (`make bench-prices ROWS="1000 100000"`).
--
-- Each case is a loop that never ends, in a command of a machine alone, with a map of ROWS rows. Its budget ends it; so the time
-- holds what the undo of its changes takes. The list is sorted by nanoseconds a unit: 50 of them are half a second for the standard
-- budget of 10 million units. ONLY=pattern: those cases alone. BUDGET=10000000: a longer look. SECONDS=60: each case in a process of its
-- own, which ends then (what it writes to is copied first, so times are somewhat longer).
local ffi = require 'ffi'
local cases = require 'spec.bench.cases'
local machine = require 'spec.support.machine'

ffi.cdef [[
  struct timer { long again_s, again_us, s, us; };
  int setitimer(int, const struct timer *, struct timer *);
  int fork(void); int waitpid(int, int *, int); void _exit(int);
]]

local BUDGET = tonumber(os.getenv('BUDGET')) or 200000
local chosen, bodies = {}, {}
for _, list in ipairs { cases.cases, cases.indexed } do
  for _, case in ipairs(list) do
    if case[1]:find(os.getenv('ONLY') or '') then
      chosen[#chosen + 1] = case
      bodies[#bodies + 1] = ('%s while true do i = i + 1 %s end'):format(case[2], case[3])
    end
  end
end

-- Seconds of a case, units, and the code that it ended with.
local function run(host, i, rows)
  local began, spent = os.clock(), tonumber(host:status().spent)
  local _, why = host:call('p.c' .. i, rows)
  return os.clock() - began, tonumber(host:status().spent) - spent, why and why.code or 'OK'
end

local function run_apart(host, i, rows)
  local C = ffi.C
  local path = os.tmpname()
  local child = C.fork()
  if child == 0 then
    C.setitimer(2, ffi.new('struct timer', 0, 0, tonumber(os.getenv('SECONDS')), 0), nil) -- of its CPU time
    local file = assert(io.open(path, 'w'))
    file:write(('%.9f %.0f %s'):format(run(host, i, rows)))
    file:close()
    C._exit(0)
  end
  C.waitpid(child, nil, 0)
  local file = assert(io.open(path))
  local took, spent, code = file:read('*a'):match('(%S+) (%S+) (%S+)')
  file:close()
  os.remove(path)
  if not took then return tonumber(os.getenv('SECONDS')), BUDGET, 'and more' end
  return tonumber(took), tonumber(spent), code
end

local function measure(rows)
  local host = machine.new { p = cases.module(bodies, true), lua_bytes_max = 1024 * 1024 * 1024 }
  for from = 1, rows, 10000 do
    for _, name in ipairs { 'p.fill', 'p.fill_items' } do assert(host:call(name, from, math.min(from + 9999, rows)) == nil) end
  end
  host:limit('budget', BUDGET)
  local found = {}
  for i, case in ipairs(chosen) do
    local took, spent, code = (os.getenv('SECONDS') and run_apart or run)(host, i, rows)
    found[i] = { case[1], took * 1e9 / spent, code }
    if code == 'PARKED' then error(case[1] .. ': parked') end
  end
  table.sort(found, function(a, b) return a[2] > b[2] end)
  print(('%d rows: ns a unit, and seconds for 10 million units'):format(rows))
  for _, one in ipairs(found) do
    local ended = one[3] == 'BUDGET' and '' or (' (%s)'):format(one[3])
    print(('%10.1f %8.2f  %s%s'):format(one[2], one[2] / 100, one[1], ended))
  end
end

for _, rows in ipairs(#arg > 0 and arg or { 1000, 100000 }) do
  collectgarbage() -- the last machine: 10 million rows take seconds to free, which would count for some case
  measure(tonumber(rows))
end
