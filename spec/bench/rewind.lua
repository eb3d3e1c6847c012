-- rewind.lua: how soon `why` and `at` answer on a long log, and whether the replay has the digest that the cluster had.
--
--   make bench-rewind       (or: tidelock run spec/bench/rewind.lua ENTRIES ROWS)
--
-- Three nodes with the default options get ENTRIES commands kv.set over ROWS rows, in ten parts. After each part, the script notes the
-- index and the digest on which all nodes agree. Then it times the commands as a user types them, from their start to their first answer.
-- That of `why` is the first line that names the command which wrote the row.
local sys, client, bench = require 'tidelock.sys', require 'tidelock.client', require 'bench'
local past = require 'tools.replay.past'
local entries, rows, PARTS = tonumber(arg[1]) or 1000000, tonumber(arg[2]) or 100000, 10

local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }

-- -> the seconds until the first line that fits each pattern, the seconds until the end, all that it wrote
local function timed(line, ...)
  local began, times, lines = sys.now(), {}, {}
  local pipe = assert(io.popen(line))
  for one in pipe:lines() do
    lines[#lines + 1] = one
    for i, pattern in ipairs { ... } do times[i] = times[i] or one:find(pattern) and sys.now() - began end
  end
  pipe:close()
  return times, sys.now() - began, table.concat(lines, '\n') .. '\n'
end

local function fill(address)
  local marks, each = {}, math.ceil(entries / PARTS)
  for part = 1, PARTS do
    local prefix = part % math.max(1, math.floor(rows / each + 0.5))
    assert(c:call('kv.set', 'part' .. part, part))
    for left = each, 1, -rows do
      bench(('--to %s --each --keys %d --size 16 --pipeline 64 kv.set k%d-{n} %d.%d{value}'):format(address, math.min(left, rows), prefix,
        part, left))
    end
    local index, digest = c:wait_equal { within = 60000 }
    marks[part] = { index = index, digest = digest }
  end
  return marks
end

local function measure_why(address)
  for _, case in ipairs { { 'k0-1', 'a row that is often set' }, { 'part' .. PARTS, 'a row set once, in the last tenth' },
    { 'part' .. PARTS / 2 + 1, 'in the middle' }, { 'part1', 'at the very beginning' } } do
    local times, all, text = timed(('%s why kv.rows %s --to %s 2>&1'):format(sys.exe(), case[1], address), 'kv%.set', '^entry %d+  ')
    assert(times[2] and text:match 'entry (%d+) [m ]' == ('\n' .. text):match '\nentry (%d+)  ' and text:find "the cluster's digest", text)
    print(('why, %-36s the cause after %.2f s, the list from %.2f s to %.2f s'):format(case[2] .. ':', times[1], times[2], all))
  end
end

local function measure_at(address, marks)
  local source, worst = assert(past.open { client = assert(client.new(address, { timeout = 60000 })) }), 0
  for _, mark in ipairs(marks) do
    local began = sys.now()
    local m = assert(source:machine_at(mark.index))
    local made, digest = sys.now() - began, m:status().digest
    m:close()
    assert(digest == mark.digest, ('entry %.0f: the replay has %s, and the cluster said %s'):format(mark.index, digest, mark.digest))
    local answers = timed(("%s at %.0f -e 'kv.get part1' --to %s"):format(sys.exe(), mark.index, address), '^1$')[1]
    print(('at %7.0f: digest as the cluster said; state in %.2f s; tidelock at %s'):format(mark.index, made,
      answers and ('answers in %.2f s'):format(answers) or 'gives no answer'))
    worst = answers and math.max(worst, answers) or math.huge
  end
  return worst
end

local ok, why = pcall(function()
  local address = c:wait_leader {}:address()
  local marks = fill(address)
  local source, starts = assert(past.open { client = assert(client.new(address, { timeout = 60000 })) }), {}
  for i, start in ipairs(source.starts) do starts[#source.starts + 1 - i] = ('%.0f'):format(start.index) end
  print(('%.0f entries over %.0f rows; a replay can begin at %s'):format(source.last, rows, table.concat(starts, ', ')))
  measure_why(address)
  assert(measure_at(address, marks) < math.huge, 'tidelock at gave no answer')
end)
c:close()
if not ok then error(why, 0) end
