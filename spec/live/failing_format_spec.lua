-- Real nodes whose snapshot format fails on every row. spec/sim/replica_format_spec.lua has the kinds of failure.
local P = require 'spec.support.processes'

local FORMAT = [[return { name = 'f', version = 1, read = function() return true end,
  write = function(_, view) for _, _, map in view:maps() do for _ in map:pairs() do error 'no ink' end end end }]]

local SERVICE = [[
return { name = 'm', version = 1, state = { rows = 'map' },
  commands = { put = function(ctx, key) ctx.db.rows:put(key, true) end },
  queries = { count = function(ctx) return ctx.db.rows:len() end } }]]

local LOAD = [[
local client, words = assert(require 'tidelock.client'.new(os.getenv 'TIDELOCK_TO', { timeout = 60000 })), {}
for i = 1, 25000 do words[i] = ('%08x'):format(math.random(2 ^ 31)) end
local padding = table.concat(words)
for key = tonumber(arg[1]), tonumber(arg[2]) do
  for attempt = 1, 600 do
    local _, err = client:call('m.put', key, padding)
    if not err then break end
    assert(attempt < 600, err.message)
    require 'tidelock.sys'.sleep(0.1)
  end
end]]

describe('a cluster whose format fails on every row', function()
  local p, flags
  before_each(function()
    p = P.new(3)
    p.times = '--heartbeat 50 --election 500'
    flags = ('--cluster %s --machine %s --format %s --snapshot-keep 0'):format(p.line, p:write('m.lua', SERVICE), p:write('f.lua', FORMAT))
  end)
  after_each(function() p:close() end)

  local function at(id) return ' --to 127.0.0.1:' .. p.ports[id] end
  local function log_of(id) return p:read(('n%d.log'):format(id)) end
  local function has(id, query, value)
    local words = 'query --read stale ' .. query .. at(id)
    p:wait(('%s at node %d'):format(query, id), function() return select(2, p:run(words)) == value .. '\n' end)
  end

  it('loses nothing on small volumes, with a lagging follower and kill -9 of all nodes #long', function()
    if P.sh('unshare -rm true 2> /dev/null') ~= 0 then return pending 'no volume may be made here' end
    -- The volumes must outlive the nodes, so another process holds their namespace.
    local holder = select(2, P.sh((([[unshare -rm sh -c 'for n in n1 n2 n3; do mkdir DIR/$n && mount -t tmpfs -o size=48m none DIR/$n; done
      touch DIR/mounted; while test -d DIR; do sleep 0.2; done' > /dev/null 2>&1 & echo $!]]):gsub('DIR', p.dir)))):match '%d+'
    p:wait('the volumes', function() return P.sh('test -e ' .. p:path 'mounted') == 0 end)
    local function start(id)
      p.binary = ('nsenter -t %s -U -m --preserve-credentials --wd=. %s'):format(holder, P.BIN)
      p:start(id, 'n' .. id, flags)
      p.binary = P.BIN
    end
    for id = 1, 3 do start(id) end
    p:says('init', 0) -- the volumes hide what p:start writes into the directories
    p:ready()
    p:stop(3, 'KILL')
    local load = p:write('load.lua', LOAD)
    p:says(('run %s 1 1000'):format(load), 0) -- four times the volume
    for id = 1, 2 do assert.is_true(select(2, log_of(id):gsub('took a snapshot', '')) >= 10) end
    start(3)
    has(3, 'm.count', 1000)
    p:says(('run %s 1001 1200'):format(load), 0)
    P.sh(('kill -KILL %d %d %d'):format(p.pids[1].pid, p.pids[2].pid, p.pids[3].pid))
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do start(id) end
    for id = 1, 3 do has(id, 'm.count', 1200) end
    for id = 1, 2 do assert.matches('no ink', log_of(id)) end -- node 3 may only have received snapshots
  end)
end)
