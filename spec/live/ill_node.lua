-- ill_node.lua: every command of the shell, at the default addresses, while one node of three is of no use.
--
--   tidelock run spec/live/ill_node.lua frozen|dead|full|full_leader DIRECTORY     in namespaces of its own (spec/live/network_spec.lua)
local sys, cli = require 'tidelock.sys', require 'cli.cli'
local founder = require 'spec.support.founder'
local how, dir = arg[1], arg[2]
local has_small_disk = how:find('^full') ~= nil
local BIN = sys.exe()

local pids = {}

local function start(id, words)
  local line = { BIN, 'start', '--id', tostring(id), '--data', ('%s/n%d'):format(dir, id), '--listen', ('127.0.0.1:730%d'):format(id),
    '--trust-local', '--heartbeat', '50', '--election', '2000' }
  for word in words:gmatch('%S+') do line[#line + 1] = word end
  pids[id] = assert(sys.spawn(line, dir .. '/log' .. id))
end

-- -> exit status, all that was said
local function run(words)
  local pipe = assert(io.popen(('cd %s && timeout 600 %s %s 2>&1; echo "#!$?"'):format(dir, BIN, words)))
  local text = pipe:read('*a')
  pipe:close()
  local said, status = text:match('^(.*)#!(%d+)\n$')
  return tonumber(status), said
end

local function read(name)
  local file = assert(io.open(dir .. '/' .. name))
  local text = file:read('*a')
  file:close()
  return text
end

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  assert(file:write(text) and file:close())
end

write('note.lua', [[
return { name = 'note', version = 1, state = { rows = 'map' }, tasks = { send = {} },
  commands = { mail = function(ctx) return ctx.task('send') end,
    put = { args = 'key text', run = function(ctx, key, text) ctx.db.rows:put(key, text) ctx.emit('put', key, text) end } },
  queries = { get = { args = 'key', run = function(ctx, key) return ctx.db.rows:get(key) end } } }
]])
write('rows.csv', 'key,value\nc,green\n')
write('note2.lua', (read 'note.lua'):gsub('version = 1', 'version = 2'))
write('note3.lua', (read 'note.lua'):gsub('version = 1', 'version = 3'))
write('script.lua', "local c = require 'tidelock.client'.new('127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303') "
  .. "assert(c:query('note.get', 'a') == 'red') assert(c:session():call('note.put', 'b', 'blue') == nil)")

-- Per command what is typed, and how it ends (0 unless said). In order: later ones need what earlier ones did. Those that ask no node are
-- here to be complete.
local typed = {
  { 'status --wait --up any --timeout 20000' },
  { 'status', full_leader = 3 }, -- or so, while that leader hands over: nobody takes writes
  { 'call note.put a red' },
  { 'query note.get a' },
  { "watch note --from 1 -- sh -c 'exit 9'", 9 },
  { 'call note.mail' },
  { 'init' }, -- the cluster exists already
  { 'import note.rows rows.csv' },
  { 'export note.rows' },
  { 'tasks note' },
  { [[work note.send -- sh -c 'kill $(cut -d" " -f4 /proc/$PPID/stat)']] }, -- stops the worker, which is the parent of its supervisor
  { 'run script.lua' },
  { "repl -e 'row note.rows a'" },
  { 'why note.rows a' },
  { "at last -e 'row note.rows a'" },
  { 'incident' },
  { 'bench note.put key{n} red --keys 9 --clients 2 --warmup 0 --seconds 1' },
  { 'members' },
  { 'members history' },
  { 'members add 4=127.0.0.1:7304' },
  { 'start', join = true },
  { 'limits' },
  { 'limits quota 1000000000' },
  { 'doctor --timeout 500', 1 }, -- node 1 is a finding
  { 'users list' },
  { 'token list' },
  { 'token add anna --role read' },
  { 'audit' },
  { 'key new key' },
  { 'skip 5', 6 }, -- the leader is not parked there
  { 'code' },
  { 'deploy note=note2.lua --yes' },
  { 'transfer FOLLOWER' },
  { 'snapshot' },
  { 'backup copy' },
  { 'rehearse note=note3.lua --from copy --seeds 1..1' },
  { 'restore copy --data restored --keep-tokens' },
  { 'rebuild 4' },
  { 'undeploy note --yes' },
  { 'recover --data restored --force-new-cluster --yes', 5 }, -- it was never a node
  { 'log verify n4' },
  { 'history check nothing', 3 },
  { 'new thing' },
  { 'check note.lua' },
  { 'types note.lua' },
  { 'test thing_spec.lua' },
  { 'sim note.lua --seeds 1..1' },
  { 'version' },
  { 'help' },
  { 'lab --no-such-option', 2 }, -- serves until Ctrl-C
  { 'demo' },
  { 'dev', 2 }, -- three nodes of its own, until Ctrl-C
}

local function fill_disk() os.execute(('cat /dev/zero > %s/n1/junk 2> /dev/null'):format(dir)) end

-- The id, as text, of a node that has this role.
local function who_is(role, but)
  local _, said = run 'status'
  for id, what in said:gmatch('(%d)  127%.0%.0%.1:730%d +(%a+)') do
    if what == role and not (but or ''):find(id) then return id end
  end
end

-- Node 1, the first of the default addresses, is no good from now on.
local make_ill = {
  frozen = function() sys.kill(pids[1], 'STOP') end,
  dead = function()
    sys.kill(pids[1], 'KILL')
    sys.wait(pids[1], true)
  end,
  full = function() -- it follows, and its disk, which is small, takes no more entries: others have what is acknowledged from now on
    while who_is 'leader' == '1' do run 'transfer' end -- a busy machine may need more than one
    fill_disk()
    local noticed
    for i = 1, 1000 do
      assert(run('call note.put filling ' .. i) == 0)
      if noticed then return end -- node 1 lacks this one
      noticed = read 'log1':find('the disk is nearly full', 1, true)
    end
    error 'node 1 does not notice that its disk is full'
  end,
  full_leader = function() -- it leads, and notices while the commands come
    repeat until run 'transfer 1' == 0
    fill_disk()
  end,
}

local function try()
  if has_small_disk then assert(os.execute(('mkdir %s/n1 && mount -t tmpfs -o size=200m tmpfs %s/n1'):format(dir, dir)) == 0) end
  for id = 1, 3 do
    founder(dir .. '/n' .. id)
    start(id, '--cluster 1=127.0.0.1:7301,2=127.0.0.1:7302,3=127.0.0.1:7303 --machine ' .. dir .. '/note.lua')
  end
  local status, said = run 'status --wait --up all --timeout 20000'
  assert(status == 0, said)
  make_ill[how]()
  local tried, wrong = {}, {}
  for _, one in ipairs(typed) do
    local words, wanted = one[1], one[2] or 0
    tried[words:match('%a+')] = true
    if one.join then
      start(4, '--join 127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303')
      words = 'status --wait --up 4 --timeout 20000'
    end
    local began = sys.now()
    local got, told = run((words:gsub('FOLLOWER', function() return who_is('follower', '14') end)))
    if got ~= wanted and got ~= one[how] then wrong[#wrong + 1] = ('%s: exit %d, not %d: %s'):format(words, got, wanted, told) end
    if os.getenv('SHOW') then io.stderr:write(('%5.2f s  %d  %s\n'):format(sys.now() - began, got, words)) end
  end
  for _, name in ipairs(cli.commands()) do
    if not tried[name] then wrong[#wrong + 1] = name .. ' is not tried here' end
  end
  assert(#wrong == 0, table.concat(wrong, '\n'))
end

local ok, why = pcall(try)
for _, pid in pairs(pids) do
  sys.kill(pid, 'KILL')
  sys.wait(pid, true)
end
if has_small_disk then os.execute(('umount %s/n1'):format(dir)) end
if not ok then
  io.stdout:write(tostring(why), '\n')
  return 1
end
