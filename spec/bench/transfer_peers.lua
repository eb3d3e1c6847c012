-- transfer_peers.lua: tidelock, Redis and etcd as banks, for transfers.lua. Each starts with accounts, runs transfers of 1, and ends.
--
--   local bank = peers.redis{ program = LOADGEN, accounts = 1000, balance = 1000000 }
--   bank:run{ alpha = 1.5, clients = 64, pipeline = 40, seconds = 10 }         -> { transfers_s, p50_us, p99_us }
--   bank:total()                                                               the sum of all accounts
--   peers.close()                                                              ends the one that was started last, also if it failed to
local sys, json, measure = require 'tidelock.sys', require 'tidelock.json', require 'measure'

local peers, opened = {}, nil

function peers.close()
  if opened then opened:close() end
  opened = nil
end

local output, wait = measure.output, measure.wait

-- --- tidelock: examples/bank.lua ---

--- Runs `tidelock bench`. Raises an error if a request failed.
---@param words string
---@return table result
local function bench(words)
  local said = output(('%s bench --json %s'):format(sys.exe(), words))
  local read, result = pcall(json.decode, said)
  if not read or not result.requests_s or result.failed > 0 then error(('bench %s: %s'):format(words, said), 0) end
  return result
end

local tidelock = {}
tidelock.__index = tidelock

function peers.tidelock(how)
  local c = require 'tidelock.cluster' { nodes = 3, machines = { bank = 'examples/bank.lua' }, mode = 'live', direct = true }
  local self = setmetatable({ c = c, how = how }, tidelock)
  opened = self
  c:wait_leader {}
  bench(('--to %s --each --keys %d --pipeline 64 bank.open k000000000{n} %d'):format(c.to, how.accounts, how.balance))
  return self
end

function tidelock:run(load)
  local drawn = ('--keys %d %s'):format(self.how.accounts, load.alpha > 0 and '--zipf ' .. load.alpha or '')
  local found = bench(('--to %s %s --clients %d --pipeline %d --seconds %d bank.transfer k000000000{n} k000000000{n} 1'):format(self.c.to,
    drawn, load.clients, load.pipeline, load.seconds))
  return { transfers_s = found.requests_s, p50_us = found.latency_us.p50, p99_us = found.latency_us.p99 }
end

function tidelock:total() return assert(self.c:query 'bank.total') end
function tidelock:close() self.c:close() end

-- --- peers that the load generator calls ---

local process = {}
process.__index = process

function process:run(load)
  local drawn = ('-K %d %s'):format(self.how.accounts, load.alpha > 0 and '-z ' .. load.alpha or '')
  local shape = ('%s %s -c %d -d %d'):format(self.transfer, drawn, load.clients, load.pipeline)
  measure.run(self.how.program, shape .. ' -t 1') -- to warm up
  local found = measure.run(self.how.program, ('%s -t %d'):format(shape, load.seconds))
  return { transfers_s = found.ops_s, p50_us = found.p50_us, p99_us = found.p99_us }
end

function process:close()
  for _, pid in ipairs(self.pids) do
    sys.kill(pid, 'KILL')
    sys.wait(pid, true)
  end
  os.execute('rm -rf "' .. self.dir .. '"')
end

local function open(how)
  opened = setmetatable({ how = how, dir = assert(sys.tmpdir()), pids = {} }, process)
  return opened
end

local function fill(self, to, action)
  self.transfer = to .. ' ' .. self.transfer
  measure.run(self.how.program, ('%s -a "%s" -q -K %d -n %d -V %d -c 8 -d 64 -t 3600'):format(to, action, self.how.accounts,
    self.how.accounts, self.how.balance))
end

-- --- Redis: one node, every write synced ---

local SCRIPT = [[
local from, to, amount = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]), tonumber(ARGV[1])
if not from or not to then return redis.error_reply('NOT_FOUND') end
if tonumber(from) < amount then return redis.error_reply('NO_FUNDS') end
redis.call('DECRBY', KEYS[1], amount)
return redis.call('INCRBY', KEYS[2], amount)]]

function peers.redis(how)
  local self, port = open(how), assert(sys.free_port())
  self.pids[1] = assert(sys.spawn({ 'redis-server', '--port', tostring(port), '--bind', '127.0.0.1', '--save', '', '--dir', self.dir,
    '--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0' }, self.dir .. '/log'))
  self.cli = ('redis-cli -h 127.0.0.1 -p %d '):format(port)
  wait('Redis answers', 60, function() return output(self.cli .. 'ping 2> /dev/null') == 'PONG\n' end)
  local sha = output(('%s script load "%s"'):format(self.cli, SCRIPT)):match '%x+'
  self.transfer = ('-a "EVALSHA %s 2 {k} {o} 1"'):format(sha)
  fill(self, '-p resp -P ' .. port, 'SET {k} {v}')
  self.total = function()
    return tonumber(output(self.cli .. [[eval "local sum = 0
      for _, key in ipairs(redis.call('KEYS', 'k*')) do sum = sum + redis.call('GET', key) end
      return string.format('%.0f', sum)" 0]]))
  end
  return self
end

-- --- etcd: three nodes. Its clients read two accounts, and write both if nobody has changed them meanwhile ---

function peers.etcd(how)
  local self, ports, members, addresses = open(how), {}, {}, {}
  for i = 1, 6 do ports[i] = assert(sys.free_port()) end
  for i = 1, 3 do
    members[i] = ('n%d=http://127.0.0.1:%d'):format(i, ports[i + 3])
    addresses[i] = 'http://127.0.0.1:' .. ports[i]
  end
  for i = 1, 3 do
    local member = members[i]:match '=(.*)'
    self.pids[i] = assert(sys.spawn({ 'etcd', '--name', 'n' .. i, '--data-dir', self.dir .. '/n' .. i,
      '--listen-client-urls', addresses[i], '--advertise-client-urls', addresses[i],
      '--listen-peer-urls', member, '--initial-advertise-peer-urls', member, '--initial-cluster', table.concat(members, ','),
      '--quota-backend-bytes', '8000000000', '--logger', 'zap', '--log-level', 'error' }, self.dir .. '/log'))
  end
  self.cli = 'ETCDCTL_API=3 etcdctl --endpoints ' .. table.concat(addresses, ',') .. ' '
  local port = wait('etcd has a leader', 60, function()
    return output(self.cli .. 'endpoint status 2> /dev/null'):match '127%.0%.0%.1:(%d+), [^,]+, [^,]+, [^,]+, true'
  end)
  self.transfer = '-a transfer'
  fill(self, '-p etcd -P ' .. port, 'put')
  self.total = function()
    local sum = 0
    for balance in output(self.cli .. 'get --prefix k --print-value-only'):gmatch '%d+' do sum = sum + balance end
    return sum
  end
  return self
end

return peers
