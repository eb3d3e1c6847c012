-- rewind.lua: how soon `why` and `at` answer on a long log, and whether the replay has the digest that the cluster had.
--
--   make bench-rewind       (or: tidelock run spec/bench/rewind.lua ENTRIES ROWS)
--
-- Three nodes with the default options get ENTRIES commands kv.set over ROWS rows, in ten parts. After each part, the script notes the
-- index and the digest on which all nodes agree. Then it times the commands as a user types them, from their start to their first line.
local sys, client, bench = require 'tidelock.sys', require 'tidelock.client', require 'bench'
local past = require 'internal.past'
local entries, rows, PARTS = tonumber(arg[1]) or 1000000, tonumber(arg[2]) or 100000, 10

local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }

-- -> seconds until the first line, seconds until the end, all that it wrote
local function timed(line)
  local began = sys.now()
  local pipe = assert(io.popen(line))
  local first = pipe:read '*l'
  local answered = sys.now()
  local text = (first or '') .. '\n' .. pipe:read '*a'
  pipe:close()
  return answered - began, sys.now() - began, text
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
    local first, all, text = timed(('%s why kv.rows %s --json --to %s'):format(sys.exe(), case[1], address))
    assert(text:find '^{"index":' and text:find '"verified":%d', text)
    print(('why, %-36s first answer %.2f s, whole past %.2f s'):format(case[2] .. ':', first, all))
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
    local first, _, text = timed(("%s at %.0f -e 'kv.get part1' --to %s"):format(sys.exe(), mark.index, address))
    local answers = text:find '^1\n'
    print(('at %7.0f: digest as the cluster said; state in %.2f s; tidelock at %s'):format(mark.index, made,
      answers and ('answers in %.2f s'):format(first) or 'gives no answer'))
    worst = answers and math.max(worst, first) or math.huge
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
