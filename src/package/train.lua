-- package/train.lua: the load from which the compiler learns which code is hot (PGO in package/package.mk).
--
-- gcc optimizes code that never ran here as usual, but code that ran only a little for size. So each step must be long enough to matter.
local sys = require 'tidelock.sys'

local dir = assert(sys.tmpdir())
local c = require 'tidelock.cluster' { nodes = 3, direct = true, flags = { '--election', '5000' }, machines = {
  kv = 'examples/kv.lua', bank = 'examples/bank.lua', orders = 'examples/orders.lua', queue = 'examples/queue.lua' } }

--- Runs a command against the cluster.
---@param line string its words; DIR is a temporary directory
local function run(line)
  local words = { sys.exe() }
  for word in line:gmatch '%S+' do words[#words + 1] = word:gsub('DIR', dir) end
  words[#words + 1] = '--to=' .. c.to
  if sys.wait(assert(sys.spawn(words, dir .. '/log')), true) == 0 then return end
  error(('tidelock %s failed: %s'):format(line, assert(io.open(dir .. '/log')):read '*a'), 0)
end

local ok, why = pcall(function()
  c:wait_leader { within = 60000 }
  for _, load in ipairs {
    '--pipeline 128 --size 100 --keys 200000',
    '--pipeline 128 --size 20 --keys 200000 --reads 80 --spread',
    '--pipeline 4 --size 2000 --keys 1000 --reads 50',
    '--pipeline 1 --clients 1',
    '--pipeline 1 --clients 100 --reads 50',
    '--pipeline 64 --keys 20000 --fill bank.open a{n} 1000000 + bank.transfer a{n} a{n} 1',
    '--pipeline 64 --keys 5000 orders.place c{n} lamp 2 19.5 + orders.of c{n}',
    '--pipeline 64 --keys 100 queue.push q{n} {value} + queue.pull q{n}',
  } do run('bench --warmup 0 --seconds 3 ' .. load) end
  run 'export orders.orders -o DIR/orders.csv'
  run 'export kv.rows -o DIR/rows.jsonl'
  run 'import kv.rows DIR/rows.jsonl'
  -- A node writes its counts when it exits. These restarts replay the log, and then load a snapshot.
  for round = 1, 2 do
    for _, node in ipairs(c:nodes()) do
      if round == 2 then assert(c:snapshot(node.id)) end
      node:stop()
      node:start()
      c:wait_equal()
    end
  end
  for _, node in ipairs(c:nodes()) do node:stop() end
end)
c:close()
os.execute('rm -rf ' .. require 'internal.shell'.quote(dir))
if not ok then error(why, 0) end
