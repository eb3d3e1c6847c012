-- durable.lua: shows by a trace of the disk that each write is durable on two of three nodes before the leader begins to send its answer.
--
--   make bench-durable         (or: tidelock run spec/bench/durable.lua); WRITES=2000 for each row. It ends with 1 if an answer was early
--
-- Each client has one write out, so the leader's nth send on its socket is its nth answer. Each key is written once, so its place in a node's
-- log says which sectors hold the write. disk_trace.lua says when those were durable.
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local disk_trace, measure, report = require 'disk_trace', require 'measure', require 'report'

local WRITES, VALUE = measure.setting('WRITES', 2000), ('v'):rep(64)
local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true,
  snapshots = { bytes = 0 } }
local rows, trace = { { count = 1 }, { count = 16 } }, nil

local function sockets_of(pid)
  local all = {}
  for fd, inode in measure.output(('ls -l /proc/%d/fd 2> /dev/null'):format(pid)):gmatch '(%d+) %-> socket:%[(%d+)%]' do all[inode] = fd end
  return all
end

-- -> { client, fd: its socket in the leader, keys: of its writes }
local function connect(leader)
  local before, one = sockets_of(leader.pid), { client = leader:client(), keys = {} }
  assert(one.client:status())
  for inode, fd in pairs(sockets_of(leader.pid)) do
    if not before[inode] then one.fd = not one.fd and tonumber(fd) or error('somebody else has connected to the leader', 0) end
  end
  return one
end

local keys_count = 0
local function write(one, count)
  for i = 1, count do
    keys_count = keys_count + 1
    one.keys[i] = ('traced-%09d'):format(keys_count)
    local id = one.client:post('kv.set', wire.pack { one.keys[i], VALUE }, { timeout_ms = 10000 }, 10000)
    local got, err = one.client:receive(id, one.client.now() + 10000)
    if not got or err then error('a write was not acknowledged', 0) end
  end
end

-- -> for each key, when it was durable in the log of this node, with its value; false: the trace cannot tell
local function durable_at(node)
  local times = {}
  for _, path in ipairs(assert(sys.files(node.data))) do
    if path:find '/log%-%x+$' then
      for from, key, past in measure.output(('cat "%s"'):format(path)):gmatch('()(traced%-%d+)..' .. VALUE .. '()') do
        times[key] = trace:durable(path, from - 1, past - from) or false
      end
    end
  end
  return times
end

-- -> when two nodes had the key durable. unknown: the time of a node of which the trace cannot tell
local function on_majority(durable, key, unknown)
  local times = {}
  for id = 1, 3 do times[id] = durable[id][key] == false and unknown or durable[id][key] or math.huge end
  table.sort(times)
  return times[2]
end

-- -> for the writes of a row that were in time, the us from durable on a majority to the answer; how many were early; how many may be either
local function judge(row, durable)
  local margins, early, open = {}, 0, 0
  for _, one in ipairs(row) do
    local sends = trace.sends[one.fd] or {}
    if #sends ~= #one.keys then error(('the trace has %d sends for %d answers'):format(#sends, #one.keys), 0) end
    for i, key in ipairs(one.keys) do
      local margin = sends[i] - on_majority(durable, key, math.huge)
      if margin > 0 then margins[#margins + 1] = margin * 1e6
      elseif sends[i] > on_majority(durable, key, 0) then open = open + 1
      else early = early + 1 end
    end
  end
  return margins, early, open
end

local function run()
  local leader = c:wait_leader {}
  c:wait_equal {}
  for _, row in ipairs(rows) do
    for i = 1, row.count do row[i] = connect(leader) end
  end
  trace = disk_trace.begin(c.dir, leader.pid)
  for _, row in ipairs(rows) do
    local tasks = {}
    for i, one in ipairs(row) do tasks[i] = c:go(function() write(one, math.ceil(WRITES / row.count)) end) end
    for _, task in ipairs(tasks) do task:wait() end
  end
  c:wait_equal {}
  trace:finish()
  local durable, all_early, all_open = { durable_at(c:node(1)), durable_at(c:node(2)), durable_at(c:node(3)) }, 0, 0
  report.head { 'clients', 'durable on a majority, then answered', 'answered earlier', 'the trace lacks an event',
    'us between, least', 'p50' }
  for _, row in ipairs(rows) do
    local margins, early, open = judge(row, durable)
    local mid, low = report.spread(margins)
    report.row { row.count, report.thousands(#margins), report.thousands(early), open, mid and report.thousands(low) or '-',
      mid and report.thousands(mid) or '-' }
    all_early, all_open = all_early + early, all_open + open
  end
  report.machine()
  print('- three nodes on one disk, ' .. (trace.has_cache and 'with a write cache: a write counts once it is flushed' or 'without a cache'))
  if all_early > 0 then error(all_early .. ' writes were answered before they were durable on a majority', 0) end
  if all_open > keys_count / 50 then error('the trace lacks too many events: try again on an idle machine', 0) end
end

local ok, why = pcall(run)
io.stdout:flush()
if not ok then io.stderr:write(tostring(why), '\n') end
if trace then trace:stop() end
c:close()
return ok and 0 or 1
