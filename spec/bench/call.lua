-- call.lua: the CPU time of one `tidelock call`, from the start of its process to the end, by perf.
--
--   make bench-call
local sys = require 'tidelock.sys'
local c = require 'tidelock.cluster' { nodes = 1, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true }
local command = ('perf stat -r 200 -e task-clock %s call --to %s kv.set a b > /dev/null'):format(sys.exe(), c:wait_leader {}:address())
local status = os.execute(command)
c:close()
return status == 0 and 0 or 1
