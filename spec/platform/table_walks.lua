-- tidelock run spec/platform/table_walks.lua FROM TO RUNTIME: prints the charge and the steps of spec/support/table_walks.lua for each seed.
package.path = './?.lua;' .. package.path
local sys, test, wire = require 'tidelock.sys', require 'tidelock.test', require 'tidelock.wire'
local runtime = tonumber(arg[3])
local directory = assert(sys.tmpdir())
local path = directory .. '/walks.lua'
local file = assert(io.open(path, 'w'))
file:write((require 'spec.support.table_walks'))
file:close()
local host = test.host_of(test.bundles { walks = path }, { runtime = runtime, seed = 1 })
os.remove(path)
os.remove(directory)

for seed = tonumber(arg[1]), tonumber(arg[2]) do
  local before = host.machine:status()
  local ok, bytes = host.machine:apply(before.applied + 1, 1, 4, 1700000000000, wire.pack 'walks.walk' .. wire.pack { seed, runtime })
  assert(ok, wire.pack_json(bytes))
  print(seed, host.machine:status().spent - before.spent, wire.pack_json(bytes))
end
host:close()
