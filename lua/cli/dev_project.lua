-- cli/dev_project.lua: the directory in which `tidelock dev --data` keeps a cluster from one run to the next.
local sys, json, files, client = require 'tidelock.sys', require 'tidelock.json', require 'tidelock.files', require 'tidelock.client'
local write_atomically, quote = require 'tidelock.cluster_key'.save, require 'internal.shell'.quote
local node = require 'tidelock.node'

---@class cli.dev_backup the state of the cluster before a service got another version
---@field mount string
---@field from? integer the version in the backup; releases before 0.10.0 did not record it
---@field version integer the new version
---@field time string
---@field plain? boolean the code in the backup has no upgrade_row
---@field file? string nil: it could not be written

---@class cli.dev_state
---@field nodes? integer
---@field port? integer of node 1
---@field token? string dev's admin token, once the cluster has it
---@field secret? string signs the credentials of --users
---@field users? string the last --users
---@field seeded? table<string, boolean> by MOUNT.MAP
---@field backups? cli.dev_backup[] the latest of each service, oldest first
---@field pending? cli.dev_backup its deploy may not have happened
---@field before? cli.dev_backup older releases kept only this one, in before.snapshot
---@field backups_made? integer the last N of the files before-N.snapshot
---@field discarded? integer the number of files discarded-N.snapshot
---@field restoring? boolean the nodes' directories are being replaced by the last of `backups`
---@field holds_tasks? boolean the tasks have not been released since that restore

---@class cli.dev_project
---@field dir string without --data, dev sets it to the cluster's temporary directory
---@field state cli.dev_state
---@field ports? integer[] set by project.open
---@field resumed? boolean the cluster has had a leader in an earlier run, so its data is kept
local project = {}
project.__index = project

local STATE_FILE, STOP_SECONDS = 'tidelock-dev.json', 10
local FORMING_ENTRY = 1 -- each node writes it by itself; a leader writes all later ones

---@param first integer
---@param count integer
---@return integer[]? ports nil: one is in use
---@return integer? busy
local function free_ports(first, count)
  local ports = {}
  for port = first, first + count - 1 do
    local socket = sys.listen(port)
    if not socket then return nil, port end
    socket:close()
    ports[#ports + 1] = port
  end
  return ports
end

--- Returns the ports where commands look for nodes by default, unless a process listens on one of them.
---@param nodes integer
---@return integer[]?
function project.default_ports(nodes)
  local ports = free_ports(client.DEFAULT_PORTS[1], math.max(nodes, #client.DEFAULT_PORTS))
  return ports and { unpack(ports, 1, nodes) }
end

--- Replaces a file of the project. Only its owner can read it.
---@param name string
---@param text string
function project:write(name, text)
  local saved, why = write_atomically(self.dir .. '/' .. name, text, true)
  if not saved then error({ exit = 1, text = ('%s/%s: %s'):format(self.dir, name, why) }, 0) end
end

function project:save() self:write(STATE_FILE, json.encode(self.state)) end

---@param name string
function project:remove(name) os.execute('rm -rf -- ' .. quote(self.dir .. '/' .. name)) end

--- Replaces the directories of the stopped nodes with the last backup. If dev is killed meanwhile, its next start does it again.
function project:restore()
  local backups = assert(self.state.backups)
  self.state.restoring = true
  self.state.holds_tasks = true
  self:save()
  for id = 1, self.state.nodes do
    self:remove('n' .. id)
    local done, why = files.restore(self.dir .. '/' .. backups[#backups].file, self.dir .. '/n' .. id, nil,
      { keep_tokens = true, keep_ids = true })
    if not done then error({ exit = 1, text = why }, 0) end
  end
  self.state.restoring = nil
  self:save()
end

--- Creates the directory if necessary, locks it and reads its state.
---@param self cli.dev_project
---@param cli table
local function load(self, cli)
  local dir, path = self.dir, self.dir .. '/' .. STATE_FILE
  local made, why = sys.mkdir(dir)
  if not made then cli.stop(78, '--data ', why) end
  if os.execute('test -f ' .. quote(path)) ~= 0 then
    if os.execute(('test -d %s && test -z "$(ls -A -- %s 2>&1)"'):format(quote(dir), quote(dir))) ~= 0 then
      cli.stop(78, '--data ', dir, ': this is not a directory that dev has made; name a new or empty one')
    end
    write_atomically(path, '{}', false) -- of two devs that start at once, the lock admits one
  end
  local locked, refusal, status = files.lock(dir)
  if not locked then cli.stop(78, status == 'LOCKED' and refusal:gsub('that node', 'that dev') or refusal) end
  local read, state = pcall(function() return json.decode(assert(io.open(path)):read '*a') end)
  if not read or type(state) ~= 'table' then cli.stop(78, path, ' cannot be read; delete ', dir, ' to start again') end
  self.state = state --[[@as cli.dev_state]]
  self:write('.gitignore', '*\n')
  local deadline = sys.now() + STOP_SECONDS
  for id = 1, state.nodes or 0 do -- the nodes of a killed dev take a moment to stop
    repeat
      refusal, status = select(2, files.who(dir .. '/n' .. id))
      if status == 'LOCKED' and sys.now() > deadline then cli.stop(78, refusal) end
    until status ~= 'LOCKED'
  end
end

--- False only if a node's directory certainly holds no write: its log has at most the entry that forms the cluster.
---@param dir string
---@return boolean
local function may_hold_writes(dir)
  if os.execute('test -e ' .. quote(dir)) ~= 0 then return false end
  local last = 0
  local function reach(index)
    last = math.max(last, index)
    return last <= FORMING_ENTRY
  end
  local function on_entry(_, _, index) return reach(index) end
  local function on_frame(_, _, _, _, index) return reach(index) end
  local read, _, reason = node.walk_log(dir, on_entry, on_frame)
  local unreadable = not read and reason ~= 'empty'
  return unreadable or last > FORMING_ENTRY
end

--- True if an earlier start may have left data. Nodes acknowledge writes before dev has saved its token, so without one, their logs decide.
---@param self cli.dev_project
---@return boolean
local function has_data(self)
  if self.state.token then return true end
  for id = 1, self.state.nodes or 0 do
    if may_hold_writes(self.dir .. '/n' .. id) then return true end
  end
  return false
end

--- Opens the project of --data, --port, --nodes and --reset, or ends the command.
---@param options table
---@param cli table
---@return cli.dev_project
function project.open(options, cli)
  local nodes, port = cli.number(options, 'nodes', 1, 9), cli.number(options, 'port', 1, 65535 - 9)
  local self = setmetatable({ dir = options.data, state = {} }, project)
  if options.reset and not self.dir then cli.stop(2, '--reset needs --data DIR; without it, dev always starts empty') end
  if self.dir then load(self, cli) end
  local old, busy = self.state, nil
  nodes, port = nodes or old.nodes or 3, port or old.port
  self.resumed = not options.reset and has_data(self)
  if self.resumed and nodes ~= old.nodes then
    cli.stop(2, self.dir, ' has ', cli.count(old.nodes, 'node'), '; omit --nodes, or add --reset to delete its data')
  end
  if port then self.ports, busy = free_ports(port, nodes) else self.ports = project.default_ports(nodes) end
  if not (port or self.ports) then
    cli.stop(75, 'the default ports from 7301 are in use, so commands in this folder would reach another cluster. Stop that one, or choose ',
      'other ports with --port N, and set TIDELOCK_TO as dev then says')
  end
  if busy then cli.stop(75, 'cannot listen on port ', tostring(busy), '; stop the program that uses it, or choose other ports with --port') end
  if self.dir and not self.resumed then
    for id = 1, old.nodes or 0 do self:remove('n' .. id) end
    for i = 1, old.discarded or 0 do self:remove(('discarded-%d.snapshot'):format(i)) end
    for i = 1, old.backups_made or 0 do self:remove(('before-%d.snapshot'):format(i)) end
    self:remove 'before.snapshot'
    self.state = {}
  end
  local state = self.state
  state.nodes, state.port, state.secret = nodes, self.ports[1], state.secret or sys.secret()
  state.users = options.users or old.users
  state.seeded = state.seeded or {}
  state.backups = state.backups or {}
  if state.before then
    state.before.file = 'before.snapshot'
    state.backups = { state.before }
    state.before = nil
  end
  if state.restoring then self:restore() elseif self.dir then self:save() end
  return self
end

return project
