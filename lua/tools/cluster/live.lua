-- tools/cluster/live.lua: the nodes of a cluster in mode 'live': processes on this machine that the script started.
--
-- A proxy process connects them. It can cut their links, slow them down and lose frames (tools/cluster/proxy.lua). cluster{ direct = true }
-- leaves it out. Only the simulator can cause faults of disks and clocks: here they are refused with an error that names it.
local sys, client, tasks, reasons = require 'tidelock.sys', require 'tidelock.client', require 'tools.cluster.tasks', require 'internal.reasons'
local world, proxy, node_facts = require 'tools.native.world', require 'tools.cluster.proxy', require 'tools.cluster.node_facts'
local setting = require 'tools.cluster.script_options'
local join_targets = require 'tools.cluster.join_targets'
local shell = require 'internal.shell'

local ffi = require 'ffi'

ffi.cdef 'int unsetenv(const char *name);'

local live, node = {}, {}
live.__index, node.__index = live, node

local STOP_MS, WATCH_MS, PEEK_MS, EVENTS_BYTES_MAX = 60000, 20, 2000, 1024 * 1024

local opened = {} -- the set of open clusters
local watch_at = 0

local driver = {}
function driver.now() return sys.now() * 1000 end
function driver.idle(at, waiting)
  local sockets = {}
  for _, waiter in ipairs(waiting) do sockets[#sockets + 1] = waiter.socket end
  sys.poll(sockets, (math.min(at, watch_at) - driver.now()) / 1000)
  if driver.now() < watch_at then return end
  watch_at = driver.now() + WATCH_MS
  for backing in pairs(opened) do backing:watch() end
end

-- --- clients: while one waits, other tasks run ---

local own = setmetatable({ now = driver.now, sleep = tasks.sleep }, { __index = client })
own.__index = own

function own.await(socket, ms)
  local got = tasks.wait(driver.now() + ms, function()
    local bytes, why, reason = socket:receive(-1)
    return (bytes or why ~= 'timeout') and { bytes, why, reason }
  end, socket)
  if not got then return nil, 'timeout' end
  return got[1], got[2], got[3]
end

local function new_client(addresses, timeout)
  return setmetatable(assert(client.new(addresses, { timeout = timeout, token = not client.token and client.given_token() or nil })), own)
end

-- --- nodes ---

--- Notes that an action begins. Nodes may react before cluster:happened records it, which then uses this time.
---@param cluster table
local function begin_action(cluster)
  if cluster.acted_at or not cluster.started then return end
  cluster.recording:poll()
  cluster.acted_at = cluster:time()
end

function node:address() return '127.0.0.1:' .. self.port end

--- Lets the node of a new directory found its cluster without `tidelock init` (src/storage/identity.h). If this fails, the node
--- cannot write there either, and says why.
---@param data string
local function mark_as_founder(data)
  if require 'tidelock.files'.who(data) then return end
  sys.mkdir(data)
  live.write_file(data .. '/founder', '')
end

function node:start()
  if self.pid then error(('node %d runs already'):format(self.id), 2) end
  local backing = self.live
  local words = { sys.exe(), 'start', '--id', tostring(self.id), '--data', self.data, '--listen', self:address(),
    '--record', backing.events_path, '--trust-local', '--dev-logins', '--no-link-deadlines' }
  if self.member ~= self:address() then
    words[#words + 1] = '--advertise'
    words[#words + 1] = self.member
  end
  for _, word in ipairs(backing.flags) do words[#words + 1] = word end
  for _, word in ipairs(node_facts.flags(node_facts.of(backing.options, self.id))) do words[#words + 1] = word end
  self.joined = true
  if self.left then error(('node %d was removed: its directory is of no use any more'):format(self.id), 2) end
  local targets = not self.formed and join_targets(self)
  if targets then
    local addresses = {}
    for i, target in ipairs(targets) do addresses[i] = target:address() end
    words[#words + 1] = '--join'
    words[#words + 1] = table.concat(addresses, ',')
    self.wiped = nil
  elseif not self.formed then
    mark_as_founder(self.data)
    words[#words + 1] = '--cluster'
    words[#words + 1] = backing.line
    for name, file in pairs(backing.machines) do
      words[#words + 1] = '--machine'
      words[#words + 1] = type(name) == 'string' and name .. '=' .. file or file
    end
    for _, word in ipairs(backing.options.accept) do words[#words + 1] = '--accept=' .. word end
    for kind, file in pairs(backing.hooks) do words[#words + 1] = ('--%s=%s'):format(kind, file) end
  end
  begin_action(self.cluster)
  self.pid = assert(sys.spawn(words, self.log))
  self.wanted = true
  self.cluster:happened('start', self.id)
  return self
end

-- With `what`, records the signal as that action of the script.
function node:signal(name, what)
  if not self.pid then error(('node %d does not run'):format(self.id), 3) end
  if what then self.cluster:happened(what, self.id) end
  assert(sys.kill(self.pid, name))
end

-- A node that ended before its first start was done has no data: the next start is the first again.
local function gone(self)
  local identity = io.open(self.data .. '/identity')
  if identity then identity:close() end
  self.pid, self.formed, self.paused, self.wanted, self.stopping = nil, identity ~= nil, nil, nil, nil
  self.cluster.recording:add('stopped', { node = self.id })
end

-- Sends kill -9. The process has ended on return.
function node:kill()
  self:signal('KILL', 'kill')
  sys.wait(self.pid, true)
  gone(self)
  return self
end

-- Sends SIGTERM, and returns the exit status.
function node:stop()
  if self.paused then error(('node %d is paused: resume it first'):format(self.id), 2) end
  self:signal('TERM', 'stop')
  self.stopping = true
  local deadline = driver.now() + STOP_MS
  local code
  repeat
    if driver.now() > deadline then error(('node %d did not stop within %d ms'):format(self.id, STOP_MS), 2) end
    tasks.sleep(5)
    code = sys.wait(self.pid, false)
  until code
  gone(self)
  return code
end

function node:pause()
  self:signal('STOP', 'pause')
  self.paused = true
  return self
end

function node:resume()
  self:signal('CONT', 'resume')
  self.paused = nil
  return self
end

function node:client(timeout) return new_client(self:address(), timeout or 5000) end

function node:status()
  local c = self:client(1000)
  local answer = c:status()
  c:close()
  return answer
end

-- Runs a query with packed arguments on the node's own state. -> packed value; nil, error; nothing if the node did not answer
function node:peek(name, args)
  self.peeker = self.peeker or self:client(PEEK_MS)
  local packed, err = self.peeker:raw(name, args, { query = true, read = 'stale' }, true)
  if packed or not client.may_pass(err) then return packed, err end
end

-- Makes the node take a snapshot now, within ms (60000). -> { bytes, index, term } | nil, error
function node:snapshot(within)
  local c = self:client(within or 60000)
  local answer, err = c:snapshot()
  c:close()
  return answer, err
end

-- True if the process still runs. Reaps it if it has ended.
function node:alive()
  if not self.pid then return false end
  local code = sys.wait(self.pid, false)
  if code == nil then return true end
  self.pid, self.exit = nil, code
  self.cluster.recording:add('stopped', { node = self.id })
  return false
end

-- Returns the node's whole log, if it has written one.
function node:said()
  local file = io.open(self.log)
  local text = file and file:read('*a') or ''
  if file then file:close() end
  return text
end

-- Explains an empty log.
function node:silence()
  local path = self.log .. '.probe'
  local ok, why = live.write_file(path, ('x'):rep(4096))
  os.remove(path)
  return ok and 'its log is empty' or ('its log cannot be written: %s; TMPDIR=DIR names another place'):format(why)
end

-- Explains why the process ended by itself. nil: it did not, or the cluster removed the node (then it has `left`).
function node:failed()
  if not self.wanted or self:alive() then return nil end
  if self.exit == 78 and reasons.match(self:said(), 'removed') then
    self.left, self.wanted = true, nil
    return nil
  end
  return ('node %d ended with %d: %s'):format(self.id, self.exit, self:said():match('([^\n]+)\n*$') or self:silence())
end

-- --- the cluster's part ---

-- A node with --http-files allows the pages of other members, which it recognizes by their member addresses. Those are the proxy's ports,
-- but a browser loads a page from the node's own port, so the nodes need that origin as a flag.
local function allow_pages(flags, nodes)
  if not (' ' .. table.concat(flags, ' ')):find ' %-%-http%-files' then return end
  for _, one in ipairs(nodes) do
    for host in ('http://127.0.0.1 http://localhost https://127.0.0.1 https://localhost'):gmatch '%S+' do
      flags[#flags + 1] = ('--http-origin=%s:%d'):format(host, one.port)
    end
  end
end

--- Returns the member ports of the first run. Nodes that are still forming the cluster can only finish that with those addresses, and
--- members that the user has added look for the others there. A cluster that has formed moves to other ports if one is in use.
---@param nodes integer
---@return table<integer, integer> ports by node; empty if any will do
---@return boolean? is_forming
local function first_ports(nodes)
  local ports, seen, formed, are_free = {}, {}, true, true
  for id = 1, setting.data and nodes or 0 do
    local who = require 'tidelock.files'.who(setting.data .. '/n' .. id)
    if not (who and who.address) then return {} end -- the others have agreed on nothing without this node
    ports[id] = tonumber(who.address:match '%d+$')
    formed = formed and who.formed
    local socket = not seen[ports[id]] and sys.listen(ports[id]) -- a copied directory names the port of another node
    seen[ports[id]] = true
    if socket then socket:close() else are_free = false end
  end
  if formed and not are_free then return {} end
  return ports, not formed
end

function live.open(cluster, options)
  local flags = {}
  for name, number in pairs(options.snapshots or {}) do
    flags[#flags + 1] = '--snapshot-' .. name
    flags[#flags + 1] = number == 0 and name ~= 'keep' and 'off' or ('%d'):format(number)
  end
  for _, word in ipairs(options.flags or {}) do flags[#flags + 1] = word end
  local self = setmetatable({ flags = flags, options = options, list = {}, cluster = cluster, warned = {},
    machines = options.machines or { options.machine }, founders = options.founders or options.nodes,
    hooks = { policy = options.policy, format = options.format } }, live)
  tasks.drive(driver)
  ffi.C.unsetenv 'TIDELOCK_CLUSTER_ID' -- it names another cluster, so nodes, workers and commands must not inherit it
  ffi.C.unsetenv 'TIDELOCK_RUNTIME' -- the tools run only the newest runtime
  local why
  self.dir, why = sys.tmpdir()
  if not self.dir then error(why, 0) end
  self.events_path, self.unread = self.dir .. '/events', ''
  self.events_file = assert(io.open(self.events_path, 'a+'))
  local addresses, members, doors, taken, given = {}, {}, {}, {}, options.ports or {}
  for _, port in ipairs(given) do taken[port] = true end
  local kept, is_forming = first_ports(options.nodes)
  for _, port in pairs(kept) do taken[port] = true end
  self.held = {} -- sockets: no other program gets the port of a node that is down, or has yet to start
  local function free_port()
    local port, socket
    repeat port, socket = sys.hold_port() until not taken[port]
    self.held[#self.held + 1] = port and socket or error(socket, 0)
    return port
  end
  for id = 1, options.nodes do
    local port = given[id] or free_port()
    doors[id] = { id = id, listen = port, port = port }
    if not options.direct then doors[id].listen = kept[id] or free_port() end
    self.list[id] = setmetatable({ id = id, port = port, member = '127.0.0.1:' .. doors[id].listen, cluster = cluster, live = self,
      data = (setting.data or self.dir) .. '/n' .. id, log = self.dir .. '/n' .. id .. '.log' }, node)
    self.list[id].formed = is_forming or false
    addresses[id] = self.list[id]:address()
    client.own_nodes[addresses[id]], client.own_nodes[self.list[id].member] = true, true
    if id <= self.founders then members[id] = id .. '=' .. self.list[id].member end
  end
  self.to, self.line = table.concat(addresses, ','), table.concat(members, ',')
  if not options.direct and options.nodes > 1 then
    local ok, got = pcall(proxy.start, doors, self.dir .. '/proxy.log')
    if not ok then
      self:close()
      error(got, 0)
    end
    self.proxy = got
    local words = ' ' .. table.concat(flags, ' ') .. ' '
    self.no_link_faults = (words:find ' %-%-key[ =]' or words:find ' %-%-tls%-ca[ =]') -- the proxy sees neither senders nor frames
      and 'the links between the nodes are encrypted; kill or pause a node instead, or start the nodes without --key and --tls-ca'
    allow_pages(flags, self.list)
  end
  opened[self] = true
  return self
end

-- Returns the new events of the nodes as JSON lines, or nil; and the time at which their clock began.
function live:events()
  -- A node may have opened the previous file just before it was removed.
  local text = self.unread .. (self.events_before and self.events_before:read '*a' or '') .. (self.events_file:read '*a' or '')
  if text == '' then return nil end
  if self.events_file:seek() > EVENTS_BYTES_MAX then
    os.remove(self.events_path)
    if self.events_before then self.events_before:close() end
    self.events_before, self.events_file = self.events_file, assert(io.open(self.events_path, 'a+'))
  end
  local lines = text:match '^.*\n' or ''
  self.unread = text:sub(#lines + 1)
  return lines, 0
end

--- Warns once if a node has ended by itself. The script's calls would only say that there is no leader.
---@param n table
local function warn_of_failed_start(n)
  if not setting.has_acted then return end -- only tidelock run sets it; dev handles such failures itself
  local warned = n.cluster.back.warned
  if warned.start or n.stopping or not n.pid or not sys.has_ended(n.pid) then return end
  warned.start = true
  live.warn(('warning: node %d ended before the cluster formed: %s\n'):format(n.id, n:said():match('([^\n]+)\n*$') or n:silence()))
end

-- Brings the recording up to date.
function live:watch()
  local recording = self.cluster.recording
  recording:poll()
  for id, n in ipairs(self.list) do
    if not recording.members then warn_of_failed_start(n) end
    if recording.up[id] and n.pid and sys.has_ended(n.pid) then recording:add('stopped', { node = id }) end
  end
  if self.cluster.pins then self.cluster.pins:refresh(tasks.go) end
end

-- Ends all nodes, and starts the founders again with the newest snapshot of one of them. -> true; nil, why
function live:restore(one)
  for _, n in ipairs(self.list) do if n:alive() then n:kill() end end
  local file = self.dir .. '/restored'
  -- Names of snapshots sort by index.
  local moved = os.execute(('set -- "%s"/snapshot-*[0-9a-f]; shift $(($# - 1)); mv "$1" "%s"'):format(one.data, file))
  if moved ~= 0 then return nil, 'the node has no snapshot' end
  for id, n in ipairs(self.list) do
    local command = 'rm -rf ' .. shell.quote(n.data)
    if id <= self.founders then
      command = ('%s; "%s" restore "%s" --data "%s" --keep-tokens >> "%s" 2>&1'):format(command, sys.exe(), file, n.data, n.log)
    end
    if os.execute(command) ~= 0 then return nil, n:said():match('([^\n]+)\n*$') end
  end
  return self:start_restored()
end

-- Starts the founders from directories that a restore has made. -> true
function live:start_restored()
  for _, n in ipairs(self.list) do n.formed, n.joined, n.left = nil, nil, nil end
  self.cluster.recording:restored()
  self.machines, self.hooks = {}, {} -- the snapshot has the code
  for id = 1, self.founders do self.list[id]:start() end
  for _, one in ipairs(self.cluster.single) do if one.follow_restore then one:follow_restore() end end
  return true
end

-- Makes a client of one node, or of all.
function live:client(one, timeout) return new_client(one and one:address() or self.to, timeout) end

function live.now() return driver.now() end

function live.say(text)
  io.stdout:write(text)
  io.stdout:flush()
end

function live.warn(text) io.stderr:write(text) end

function live.write_file(path, text)
  local file, why = io.open(path, 'wb')
  if not file then return nil, why end
  local written
  written, why = file:write(text)
  local closed, late = file:close()
  return written and closed, why or late
end

function live.corrupt(one, file, at, bytes)
  if one.pid then return nil, ('node %d runs: stop or kill it first'):format(one.id) end
  return world.damage(one.data, file, at, bytes)
end

function live.wipe(one)
  one.formed = nil
  one.wanted = nil
  one.wiped = true
  return os.execute('rm -rf ' .. shell.quote(one.data)) == 0, 'cannot remove ' .. one.data
end

local function refuse()
  return nil, "this fault is made on virtual time only: mode = 'sim', or tidelock run --mode sim"
end
live.skew, live.fill = refuse, refuse

local function order(self, ...)
  if not self.proxy then return nil, 'no proxy runs between the nodes: there is only one node, or cluster{} has direct = true' end
  begin_action(self.cluster)
  self.proxy:order(...)
  return true
end

function live:cut(from, to, on)
  if self.no_link_faults then return nil, self.no_link_faults end
  return order(self, 'cut %d %d %s', from.id, to.id, on and 'on' or 'off')
end

function live:lose(...)
  if self.no_link_faults and math.max(...) > 0 then return nil, self.no_link_faults end
  return order(self, 'lose %g %g %g', ...)
end

-- Can only slow down links.
function live:slow(of, how)
  if of and next(how) then return refuse() end
  return of ~= nil or order(self, 'delay %d', how.links or 0)
end

-- Ends all nodes and removes the directory.
function live:close()
  opened[self] = nil
  for _, n in ipairs(self.list) do if n:alive() then n:kill() end end
  self.events_file:close()
  if self.events_before then self.events_before:close() end
  if self.proxy then self.proxy:close() end
  for _, socket in ipairs(self.held) do socket:close() end
  os.execute('rm -rf ' .. shell.quote(self.dir))
end

return live
