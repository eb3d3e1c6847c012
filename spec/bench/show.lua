-- show.lua [SECONDS [ROUNDS]]: what `tidelock run --show` costs. A demo calls a counter as fast as it can on three real processes, with and
-- without a viewer, in turns. The viewer reads the page's event stream, and measures how late each call and each change of role arrives.
local sys = require 'tidelock.sys'

local SECONDS, ROUNDS = tonumber(arg[1]) or 2, tonumber(arg[2]) or 5

-- The note ties the cluster's time to the monotonic clock, which all processes share.
local DEMO = [[
local sys, clients, seconds = require 'tidelock.sys', tonumber(arg[1]), tonumber(arg[2])
local c = require 'tidelock.cluster' { machines = { counter = 'examples/counter.lua' } }
c:wait_equal()
c:show('counter.value', 'votes')
c:note('origin %.3f', sys.now() * 1000 - c:time())
local count, began, cpu, loads = 0, sys.now(), os.clock(), {}
for i = 1, clients do
  loads[i] = c:go(function()
    while sys.now() < began + seconds do
      if c:call('counter.add', 'votes') then count = count + 1 end
    end
  end)
end
for _, load in ipairs(loads) do load:wait() end
c:note('rate %.0f cpu %.1f', count / (sys.now() - began), (os.clock() - cpu) * 1e6 / count)
c:wait_leader { not_node = c:leader():kill() }
]]

-- Reads events until the script's end. Looks at them only afterwards, to leave the cores to the cluster.
local function view(port, delays)
  local socket
  for _ = 1, 1000 do
    socket = sys.connect('127.0.0.1', port, 1)
    if socket then break end
    sys.sleep(0.01)
  end
  assert(socket:send 'GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n')
  local chunks, times, tail, origin = {}, {}, '', nil
  repeat
    local bytes = assert(socket:receive(60))
    chunks[#chunks + 1], times[#times + 1], tail = bytes, sys.now() * 1000, tail:sub(-400) .. bytes:sub(-400)
  until bytes == '' or tail:find('"ended"', 1, true)
  socket:close()
  local rest = ''
  for i, bytes in ipairs(chunks) do
    rest = (rest .. bytes):gsub('.-data: ([^\n]*)\n\n', function(message)
      for _, line in ipairs(require 'tidelock.json'.decode(message)) do
        if origin and delays[line.kind] then table.insert(delays[line.kind], times[i] - origin - line.at) end
        origin = origin or line.text and tonumber(line.text:match '^origin (.*)')
      end
      return ''
    end)
  end
end

-- Runs the demo once. -> calls a second, µs of the script's CPU for each call
local function run(clients, delays)
  local port, held = assert(sys.hold_port())
  local log = os.tmpname()
  local pid = assert(sys.spawn({ sys.exe(), 'run', '-e', DEMO, tostring(clients), tostring(SECONDS), delays and '--show=' .. port }, log))
  local ok, why = pcall(delays and view or tostring, port, delays)
  if delays then sys.kill(pid, 'INT') end
  sys.wait(pid, true)
  held:close()
  local file = assert(io.open(log))
  local said = file:read '*a'
  file:close()
  os.remove(log)
  assert(ok, why)
  local rate, cpu = said:match 'rate (%S+) cpu (%S+)'
  return assert(tonumber(rate), said), tonumber(cpu)
end

local function quantile(list, share)
  table.sort(list)
  return list[math.max(1, math.ceil(#list * share))]
end

for _, clients in ipairs { 1, 16 } do
  local delays, alone, watched, ratios, cpu_alone, cpu_watched = { reply = {}, state = {} }, {}, {}, {}, {}, {}
  for round = 1, ROUNDS do
    alone[round], cpu_alone[round] = run(clients)
    watched[round], cpu_watched[round] = run(clients, delays)
    ratios[round] = watched[round] / alone[round]
  end
  print(('%d clients: %.0f calls/s alone, %.0f watched; ratio %.2f (%.2f to %.2f); CPU of the script for a call: %.0f and %.0f us'):format(
    clients, quantile(alone, 0.5), quantile(watched, 0.5), quantile(ratios, 0.5), ratios[1], ratios[ROUNDS], quantile(cpu_alone, 0.5),
    quantile(cpu_watched, 0.5)))
  for _, kind in ipairs { 'reply', 'state' } do
    local list = delays[kind]
    print(('  %-5s to the viewer: median %.0f ms, 99 %% %.0f ms, maximum %.0f ms (%d lines)'):format(kind, quantile(list, 0.5),
      quantile(list, 0.99), list[#list], #list))
  end
end
