-- recorder.lua [SECONDS]: which share of a node's instructions the recorder takes. Three nodes run under callgrind, and get kv.set with 1 and
-- with 64 requests outstanding. Needs valgrind.
local sys, client = require 'tidelock.sys', require 'tidelock.client'

local SECONDS = tonumber(arg[1]) or 2

local function output(command)
  local pipe = assert(io.popen(command))
  local text = pipe:read '*a'
  pipe:close()
  return text
end

-- Returns the instructions of a node in all, and those of the recorder's functions with all that they call.
local function count(file)
  local all, recorder = 0, 0
  for line in output('callgrind_annotate --inclusive=yes --threshold=100 --auto=no ' .. file):gmatch '[^\n]+' do
    local number = tonumber((line:match '^%s*([%d,]+)' or ''):gsub(',', ''), 10)
    if line:find 'PROGRAM TOTALS' then all = number elseif line:find 'recorder%.c:recorder_[%l_]+ %[' then recorder = recorder + number end
  end
  return all, recorder
end

local dir, ports, held, members, pids = assert(sys.tmpdir()), {}, {}, {}, {}
for id = 1, 3 do
  ports[id], held[id] = assert(sys.hold_port())
  members[id] = ('%d=127.0.0.1:%d'):format(id, ports[id])
end
local to = table.concat(members, ','):gsub('%d=', '')
for id = 1, 3 do
  pids[id] = assert(sys.spawn({ '/usr/bin/env', 'valgrind', '--tool=callgrind', '--callgrind-out-file=' .. dir .. '/out' .. id, sys.exe(),
    'start', '--id', tostring(id), '--data', dir .. '/n' .. id, '--listen', '127.0.0.1:' .. ports[id], '--cluster', table.concat(members, ','),
    '--machine', 'examples/kv.lua', '--election', '3000' }, dir .. '/log' .. id))
end

local function measure()
  local c = assert(client.new(to, { timeout = 60000 }))
  assert(select(3, c:call('kv.set', 'a', 1)))
  local leader = c:status().leader
  for round, outstanding in ipairs { 1, 64 } do
    output(('callgrind_control -z %s 2>&1'):format(table.concat(pids, ' ')))
    output(('%s bench --to 127.0.0.1:%d --clients 1 --pipeline %d --seconds %d 2>&1'):format(sys.exe(), ports[leader], outstanding, SECONDS))
    output(('callgrind_control -d %s 2>&1'):format(table.concat(pids, ' ')))
    for id = 1, 3 do
      local all, recorder = count(('%s/out%d.%d'):format(dir, id, round))
      print(('%2d outstanding, %-8s %11.0f instructions, %9.0f of the recorder: %.2f %%'):format(outstanding,
        id == leader and 'leader' or 'follower', all, recorder, 100 * recorder / all))
    end
  end
end

local ok, why = pcall(measure)
for _, pid in ipairs(pids) do
  sys.kill(pid, 'KILL')
  sys.wait(pid, true)
end
for _, socket in ipairs(held) do socket:close() end
os.execute('rm -rf "' .. dir .. '"')
assert(ok, why)
