-- shadow.lua: the speed of kv.set on three nodes with and without `deploy --shadow` on the same machine, in turns.
--
--   make bench-shadow       (or: tidelock run spec/bench/shadow.lua SECONDS ROUNDS [WORDS OF tidelock bench])
--
-- Each round measures without a shadow, with one, with it, and without, so that a machine that gets faster or slower favours neither. A shadow
-- that gets no CPU slows nothing down: so each round also says how many commands it compared, and how many it left.
local json, sys, bench, measure = require 'tidelock.json', require 'tidelock.sys', require 'bench', require 'measure'
local seconds, rounds, words = tonumber(arg[1]) or 2, tonumber(arg[2]) or 5, table.concat(arg, ' ', 3)

local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }
local next_version, out, pid = c.dir .. '/kv_next.lua', c.dir .. '/shadow.out', nil

local function said() return measure.output('cat ' .. out) end

local function begin_shadow()
  os.remove(out)
  pid = assert(sys.spawn({ sys.exe(), 'deploy', 'kv=' .. next_version, '--shadow', '10m', '--json', '--to', c.to }, out))
  measure.wait('a shadow', 120, function() return said():find 'runs beside' end)
end

-- -> its report
local function end_shadow()
  sys.kill(pid, 'INT')
  local exit = sys.wait(pid, true)
  pid = nil
  return (exit == 0 or exit == 3) and json.decode(said():match '\n({.*})\n$') or error(said(), 0)
end

local ok, why = pcall(function()
  measure.output(("sed 's/version = 3/version = 4/' examples/kv.lua > %s"):format(next_version))
  local address, ratios = c:wait_leader {}:address(), {}
  local function load() return bench(('--to %s --warmup 0 --seconds %d %s'):format(address, seconds, words)) end
  c:wait_equal {}
  load() -- for all of them to be warm
  for round = 1, rounds do
    local first = load()
    begin_shadow()
    local second, third = load(), load()
    local report = end_shadow()
    local without, with = (first.requests_s + load().requests_s) / 2, (second.requests_s + third.requests_s) / 2
    ratios[round] = with / without
    print(('with a shadow: %.0f commands a second; without: %.0f; ratio %.3f; it compared %.0f commands, and left %.0f'):format(with, without,
      ratios[round], report.commands, report.behind + report.missed))
  end
  table.sort(ratios)
  print(('median ratio of commands a second: %.3f (%.3f to %.3f)'):format(ratios[math.ceil(rounds / 2)], ratios[1], ratios[rounds]))
end)
if pid then
  sys.kill(pid, 'KILL')
  sys.wait(pid, true)
end
if not ok then io.stderr:write(tostring(why), '\n') end
c:close()
return ok and 0 or 1
