-- tidelock run spec/live/random_services.lua FROM TO RUNTIME [show]: what services made at random (spec/support/programs.lua) do by these rules
-- (src/script/language/runtime.h), a line each: the answer, its cost and the state after it, or a hash of them.
package.path = './?.lua;' .. package.path
local programs = require 'spec.support.programs'
local sys, test, wire = require 'tidelock.sys', require 'tidelock.test', require 'tidelock.wire'
local directory = assert(sys.tmpdir())

for seed = tonumber(arg[1]), tonumber(arg[2]) do
  local path = directory .. '/m.lua'
  local file = assert(io.open(path, 'w'))
  file:write(programs.module(seed, 1))
  file:close()
  local h = test.host_of(test.bundles { m = path }, { runtime = tonumber(arg[3]), seed = seed })
  os.remove(path)
  local before = h.machine:status()
  local ok, bytes = h.machine:apply(before.applied + 1, 1, 4, 1700000000000, wire.pack 'm.c1' .. wire.pack {})
  local after = h.machine:status()
  local said = ('%s %s\ncost %d, digest %s'):format(tostring(ok), bytes and wire.pack_json(bytes) or '', after.spent - before.spent,
    after.digest)
  local sum = 0
  for at = 1, #said do sum = (sum * 31 + said:byte(at)) % 4503599627370496 end
  print(seed, arg[4] and said or ('%.0f'):format(sum))
  h:close()
end
os.remove(directory)
