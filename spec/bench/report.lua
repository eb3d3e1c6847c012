-- report.lua: what all benchmarks need to print their figures: medians, Markdown tables, and the conditions of a run.
local measure, sys = require 'measure', require 'tidelock.sys'

local report = { thousands = require 'cli.cli'.thousands }

-- Takes numbers, or tables and the name of their field. -> the median, the lowest, the highest; nothing for an empty list
function report.spread(list, field)
  local sorted = {}
  for i, value in ipairs(list or {}) do sorted[i] = field and value[field] or value end
  table.sort(sorted)
  local n = #sorted
  if n == 0 then return nil end
  return (sorted[math.floor((n + 1) / 2)] + sorted[math.floor(n / 2) + 1]) / 2, sorted[1], sorted[n]
end

-- -> the median as a whole number, with the lowest and highest behind it if they differ
function report.whole(list, field)
  local mid, low, high = report.spread(list, field)
  if low == high then return report.thousands(mid) end
  return ('%s (%s to %s)'):format(report.thousands(mid), report.thousands(low), report.thousands(high))
end

function report.row(cells) print('| ' .. table.concat(cells, ' | ') .. ' |') end

function report.head(cells)
  report.row(cells)
  print(('|---'):rep(#cells) .. '|')
end

-- Prints the first conditions of each table: day, binary, machine, and the disk of TMPDIR.
function report.machine()
  local function line(command) return (measure.output(command):gsub('%s+', ' '):gsub(' $', '')) end
  print(('\nConditions:\n\n- %s, %s (%s); %s, %s; %s cores (%s), %s GiB; disk %s'):format(os.date '!%F',
    line(sys.exe() .. ' version | head -n 1'), sys.exe(), line 'uname -sr',
    line '. /etc/os-release; echo "$PRETTY_NAME"', line 'nproc',
    line "sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1", line [[awk '/^MemTotal/{printf "%.0f", $2/1048576}' /proc/meminfo]],
    line 'findmnt -n -o SOURCE,FSTYPE -T "${TMPDIR:-/tmp}"'))
end

return report
