-- Three nodes with 256 MiB each, under the loads of spec/live/overload.lua: clients wait or are refused, no node ends, and no acknowledged
-- write is lost. The suite runs some trials with a fraction of the load. `make overload` runs all in full, and prints the peak memory.
local P = require 'spec.support.processes'

local FULL = os.getenv('OVERLOAD') ~= nil
local ONLY = os.getenv('ONLY')
local BYTES = 256 * 2 ^ 20

local LOAD = [[
local FULL = ('x'):rep(1000000) .. 'END!'
local function text(bytes) return bytes == 1000000 and FULL or FULL:sub(-bytes - 4) end
return { name = 'load', version = 1, state = { rows = 'map', count = 'map' },
  commands = {
    make = { args = 'bytes:int', run = function(ctx, bytes) return text(bytes) end },
    take = { args = 'value', run = function(ctx) return 'END!' end },
    store = { args = 'value', run = function(ctx, value)
      ctx.db.rows:put('row' .. ctx.db.count:add('stored', 1) % 10, value)
      return 'END!'
    end },
    emit = { args = 'count:int bytes:int', run = function(ctx, count, bytes)
      ctx.db.count:add('emitted', 1)
      for _ = 1, count do ctx.emit('from', 'k', text(bytes)) end
    end } },
  queries = {
    echo = { args = 'key:any', run = function(ctx) return 'END!' end },
    grown = { args = 'key', run = function(ctx, key) return key .. text(math.min(1000000, (ctx.db.count:get('emitted') or 0) * 100000)) end },
    controls = { args = 'key:int', run = function(ctx, megabytes)
      local list = {}
      for i = 1, megabytes do list[i] = ('\1'):rep(1000):rep(1000) end
      return { list, 'END!' }
    end },
    slow = { args = 'key:int', run = function(ctx, bytes)
      local sum = 0
      for i = 1, 300000 do sum = sum + i end
      return text(bytes)
    end } } }]]

-- Makes a memory cgroup below this process's own. -> its directory; nil: that is not possible here
local function make_group(name)
  for line in io.lines('/proc/self/cgroup') do
    local controllers, path = line:match '^%d+:([^:]*):(.*)$'
    local v1 = controllers:find('memory', 1, true)
    if v1 or controllers == '' then
      local dir = ('/sys/fs/cgroup%s%s/%s'):format(v1 and '/memory' or '', path, name)
      local limit = dir .. (v1 and '/memory.limit_in_bytes' or '/memory.max')
      if P.sh(('(mkdir %s && test -e %s && echo %d > %s) 2> /dev/null'):format(dir, limit, BYTES, limit)) == 0 then return dir end
      P.sh(('rmdir %s 2> /dev/null'):format(dir))
    end
  end
end

describe('three nodes with 256 MiB each', function()
  local p, groups

  local function start()
    p, groups = P.new(3), {}
    p.times = '--heartbeat 100 --election 2000' -- the load, not an election, is the subject
    local words = ('--machine examples/kv.lua --machine %s --resp kv --cluster %s'):format(p:write('load.lua', LOAD), p.line)
    for id = 1, 3 do
      groups[id] = os.getenv('OVERLOAD') ~= 'rlimit' and make_group(('tidelock-%s-%d'):format(p.dir:match '%w+$', id)) or nil
      local enter = groups[id] and ('echo $$ > %s/cgroup.procs'):format(groups[id]) or ('ulimit -v %d'):format(BYTES / 1024)
      p.binary = ('sh %s %s'):format(p:write(id .. '.sh', enter .. ' && exec "$@"'), P.BIN)
      p:start(id, 'n' .. id, words)
    end
    p.binary = P.BIN
    p:ready()
  end

  local function stop()
    p:close()
    for _, group in pairs(groups) do P.sh('rmdir ' .. group) end
  end

  -- The full run gives each trial new nodes, so that the peaks are its own.
  local begin, finish = FULL and before_each or lazy_setup, FULL and after_each or lazy_teardown
  begin(start)
  finish(stop)

  -- Runs a trial. -> how many outcomes of each kind its clients saw
  local function run(trial, scale)
    local to, pids, peaks, counts = {}, {}, {}, {}
    for id = 1, 3 do to[id], pids[id] = '127.0.0.1:' .. p.ports[id], p.pids[id].pid end
    local status, said = P.sh(('ulimit -n $(ulimit -Hn); timeout 600 %s run spec/live/overload.lua %s %s %s %s 2>&1'):format(P.BIN, trial,
      FULL and 1 or scale, table.concat(to, ','), table.concat(pids, ',')))
    for id = 1, 3 do
      assert(not io.open(p.pids[id].ended), ('node %d has ended:\n%s'):format(id, p:read('n' .. id .. '.log'):sub(-1000)))
      local _, lines = P.sh(('cat /proc/%d/status'):format(pids[id]))
      peaks[id] = math.floor(lines:match(groups[id] and 'VmHWM:%s+(%d+)' or 'VmPeak:%s+(%d+)') / 1024)
    end
    if FULL then
      print(('%-22s %s MiB %s  %s'):format(trial, table.concat(peaks, ' '), groups[1] and 'resident' or 'mapped', said:gsub('\n$', '')))
    end
    assert.equal(0, status, said)
    for outcome, n in said:gmatch '(%S+) (%d+)' do counts[outcome] = tonumber(n) end
    return counts
  end

  -- `scale`: the part of the load that the suite runs; nil: none. `allowed`: the outcomes that clients may see, of which the first must occur.
  local function try(title, trial, scale, allowed)
    if FULL and ONLY and not ONLY:find('%f[%w_]' .. trial .. '%f[^%w_]') then return end
    if not (FULL or scale) then return it(title, function() pending 'only `make overload` runs it' end) end
    it(title, function()
      local counts = run(trial, scale)
      assert.is_true(counts[allowed:match '%S+'] ~= nil, 'no outcome was ' .. allowed:match '%S+')
      counts.TIMEOUT, counts.UNKNOWN = nil, nil -- these depend on the machine's speed
      for outcome, n in pairs(counts) do assert(allowed:find(outcome, 1, true), ('%d outcomes were %s'):format(n, outcome)) end
    end)
  end

  try('answer pipelines of queries with large answers in full', 'query_pipelines', 0.2, 'ok')
  try('answer many such pipelines at once', 'many_query_pipelines', nil, 'ok')
  try('answer pipelines of commands with large answers in full', 'command_pipelines', 0.1, 'ok BUSY')
  try('take or refuse pipelines of commands with large arguments', 'upload_pipelines', 0.1, 'ok BUSY')
  try('take more pipelined commands than may be in progress', 'small_pipelines', 0.05, 'ok')
  try('take or refuse large requests of many clients', 'uploads', 0.1, 'ok BUSY')
  try('answer or refuse commands of many clients with large answers', 'large_command_answers', nil, 'ok BUSY LOST closed')
  try('keep one large answer for all its followers', 'followers', 0.2, 'ok')
  try('keep one large event for all its watchers', 'watchers', 0.1, 'ok')
  try('serve others while clients do not read their answers', 'unread_answers', 0.1, 'ok')
  try('answer queries behind which other answers fill the memory', 'waiting_answers', 0.1, 'ok')
  try('serve others while clients leave transactions open', 'open_transactions', 1, 'ok queued')
  try('serve others while clients do not read their streams', 'unread_streams', nil, 'ok')
  try('serve others while clients do not finish their requests', 'unfinished_requests', 0.1, 'ok')
  try('refuse requests that are too large', 'oversized_requests', nil, 'TOO_LARGE closed')
  try('refuse large deploys that are no bundles', 'deploys', nil, 'BAD_ARGS BUSY SCRIPT closed')
  try('refuse answers that grow too much as JSON', 'json_expansion', nil, 'TOO_LARGE ok')
  try('refuse clients beyond the limit, but not operators', 'clients', nil, 'BUSY ok')
  try('refuse watches and live queries beyond the limits', 'subscriptions', 0.05, 'BUSY ok began')
  try('bound what long queries keep of the state', 'long_queries', nil, 'ok BUSY')
  try('bound what waits for a member that hangs', 'hanging_member', nil, 'ok BUSY')
  try('stay within their memory when several limits are reached together', 'together', nil, 'ok')
end)
