-- tidelock/node.lua: a node inside a LuaJIT program, over libtidelock (tidelock help embedding).
--
-- C calls back only while tidelock_poll or tidelock_close runs, and the callbacks only copy into a list. Everything else happens after C
-- has returned, so no error of the program unwinds through the library.
local client, wire, stream = require 'tidelock.client', require 'tidelock.wire', require 'tidelock.node_stream'
local native = require 'tidelock.node_native'
if jit then jit.off(true, true) end -- a compiled loop over pairs() can miss keys: LuaJIT's issues 827 and 1510

---@class tidelock.node
---@field timeout number ms for a request
---@field read? 'linearizable'|'lease'|'stale' for queries
---@field traceparent? string a W3C trace context for the following requests
---@field on_change? fun(state: tidelock.node_state)
---@field new_state? tidelock.node_state the state that on_change has yet to get
---@field handle? tidelock.node_handle nil once closed
---@field stopped? tidelock.error why the node has stopped
---@field receivers table<number, fun(answer: tidelock.node_answer)> by request id
---@field callbacks { first: integer, last: integer, [integer]: function } those that wait for poll
local node = { now = native.now, sleep = native.sleep, call = client.call, query = client.query, session = client.session,
  status = client.status }
node.__index = node

local function failure(code, message) return wire.error { code = code, message = message, definite = true } end

--- Starts a node, and returns without waiting for an election.
---@param options table those of --config and of struct tidelock_options, with `services` as { FILE, MOUNT = FILE }, and `log` as a
--- level; also `timeout`, in ms (5000)
---@return tidelock.node? node
---@return tidelock.error? error its code is USAGE, CONFIG, LATER or FAILED
function node.open(options)
  local handle, code, message = native.open(options)
  if not handle then return nil, failure(code, message) end
  local self = { handle = handle, timeout = options.timeout or 5000, receivers = {}, callbacks = { first = 1, last = 0 },
    on_change = options.on_change }
  return setmetatable(self, node), nil
end

--- Fills an empty data directory from a backup, for a node of a new cluster.
---@param path string
---@param options table as for open, and keep_tokens, drop_tokens or keep_ids
---@return true? restored
---@return tidelock.error? error
local function restore(path, options)
  if type(path) ~= 'string' then error('restore takes the path of a backup, and then the options of open', 2) end
  local done, code, message = native.open(options, path)
  if not done then return nil, failure(code, message) end
  return true
end

--- Sends a request. `receive` gets its answers, and must not run code of the program.
---@return number? id
---@return tidelock.error? error
function node:send(kind, name, args, options, receive)
  if self.stopped then return nil, self.stopped end
  local id = native.send(self.handle, kind, name, args, options)
  if id == 0 then return nil, failure('BUSY', 'too many requests are open, or the node is stopping; poll, and try again') end
  self.receivers[id] = receive
  return id
end

--- Ends a stream, and discards its further answers.
---@param id number
function node:cancel(id)
  self.receivers[id] = nil
  if self.handle then native.cancel(self.handle, id) end
end

-- Blocking calls receive states too. Only the latest waits for poll, so that the program does not act on a role that is long gone.
local function note_state(self, state)
  if not self.new_state then
    self:defer(function()
      local latest = self.new_state
      self.new_state = nil
      self.on_change(latest)
    end)
  end
  self.new_state = state
end

local function receive_all(self, answers, stop)
  if stop then self.stopped = failure('STOPPED', stop == '' and 'the node was closed' or stop) end
  for _, answer in ipairs(answers) do
    local receive = self.receivers[answer.id]
    if answer.last then self.receivers[answer.id] = nil end
    if receive then receive(answer) end
    if answer.state then note_state(self, answer.state) end
  end
end

-- Callbacks may be waiting although the library has nothing more to deliver. The answer to a ping makes the descriptor readable.
function node:wake_event_loop()
  if self.callbacks.first <= self.callbacks.last and not self.pinging and self.has_event_loop then
    self.pinging = self:send('query', 'tidelock.ping', wire.pack {}, {}, function() self.pinging = nil end)
  end
end

--- Receives answers until `done` returns true, `ms` have passed, or the node has stopped.
---@param done fun(): any
---@param ms? number
function node:wait(done, ms)
  local deadline = self.now() + (ms or math.huge)
  while not done() and not self.stopped do
    local left = math.max(0, math.min(deadline - self.now(), 60000))
    receive_all(self, native.poll(self.handle, math.ceil(left)))
    if left == 0 then break end
  end
  self:wake_event_loop()
end

--- Queues a function of the program for poll.
---@param callback function
function node:defer(callback)
  self.callbacks.last = self.callbacks.last + 1
  self.callbacks[self.callbacks.last] = callback
end

-- The client's rules for retries, sessions and limits also hold here: this is its connection to a single node.
---@class tidelock.node_connection: tidelock.client
---@field node tidelock.node
local connection = setmetatable({ list = { 'this node' }, at = 1, now = native.now, sleep = native.sleep }, client)
connection.__index = connection

function connection:attempt(name, args, options)
  local answer
  local _, err = self.node:send(options.query and 'query' or 'call', name, args, options, function(got) answer = got end)
  self.node:wait(function() return answer end, err and 0)
  err = err or answer.error
  if err then return 'answered', wire.pack(err) end
  return 'answered', nil, answer.value, answer.index
end

function node:raw(...)
  return setmetatable({ node = self, timeout = self.timeout, traceparent = self.traceparent }, connection):raw(...)
end

--- Sends a command or a query once, without blocking. A later poll passes the results of `call` to the callback.
---@param callback fun(value: tidelock.value?, error: tidelock.error?, index: integer?)
---@param name string
---@param ... tidelock.value
---@return true? accepted nil if the node has stopped; the callback then never runs
---@return tidelock.error? error
function node:submit(callback, name, ...)
  if type(callback) ~= 'function' or type(name) ~= 'string' then error('submit takes a callback, and then a name and arguments', 2) end
  if self.stopped then return nil, self.stopped end
  local function receive(answer)
    self:defer(function() callback(client.results(name, not answer.error and answer.value or nil, answer.error, answer.index)) end)
  end
  local args, why = wire.pack { ... }
  local id, err = nil, failure('BAD_ARGS', why)
  local options = { timeout_ms = self.timeout, read = self.read, traceparent = self.traceparent }
  if args then id, err = self:send('call', name, args, options, receive) end
  if not id then receive { error = err } end
  self:wake_event_loop()
  return true
end

-- Runs an init, a deploy or a backup to its end.
local function operate(self, kind, first, second, options)
  local answer
  local _, err = self:send(kind, first, second, options, function(got) answer = got end)
  self:wait(function() return answer end, err and 0)
  if err or answer.error then return nil, err or answer.error end
  return select(2, wire.unpack(answer.value)), nil, answer.index
end

--- Founds the cluster, as `tidelock init` does, and waits up to a minute until it takes writes.
---@return true? serves
---@return tidelock.error? error
function node:init()
  local answer, err = operate(self, 'init', nil, nil, {})
  return answer and true, err
end

-- The FFI would ignore other fields, and so turn a `dry_run` into a deploy.
local function is_service(service)
  if type(service) ~= 'table' then return false end
  for name, value in pairs(service) do
    if name ~= 'path' and name ~= 'source' and name ~= 'mount' or type(value) ~= 'string' then return false end
  end
  return service.path or service.source
end

local function is_deploy_options(options)
  if type(options) ~= 'table' then return false end
  for name, value in pairs(options) do
    if type(value) ~= ({ drop = 'table', accept_misfits = 'boolean' })[name] then return false end
  end
  return true
end

--- Deploys a service, a snapshot format or a membership policy.
---@param service string|{ path?: string, source?: string, mount?: string } a string is the path
---@param options? { drop?: string[], accept_misfits?: boolean } the maps whose rows may be deleted; whether rows may stay that do not fit
---@return { mount: string, version: number, unchanged?: boolean, migrating?: boolean, removed?: table, misfits?: table }? outcome
---@return tidelock.error? error
function node:deploy(service, options)
  options = options or {}
  if type(service) == 'string' then service = { path = service } end
  if not (is_service(service) and is_deploy_options(options)) then
    return nil, failure('BAD_ARGS', 'deploy takes only a path, or { path = FILE or source = TEXT, mount = NAME }, and then '
      .. '{ drop = { MAP }, accept_misfits = true }; for options such as --dry-run, use `tidelock deploy`')
  end
  return operate(self, 'deploy', service, nil,
    { timeout_ms = self.timeout, drop = options.drop or {}, accept_misfits = options.accept_misfits })
end

--- Takes a snapshot, and copies it to a new file.
---@param path string
---@return { bytes: number, index: number, node: number, term: number }? facts
---@return tidelock.error? error
function node:backup(path)
  -- A snapshot may take minutes, but the wait for a leader should end after `timeout`.
  local _, err = self:query 'tidelock.code'
  if err then return nil, err end
  return operate(self, 'backup', nil, path, {})
end

function node.prefer_discovery() end -- for the worker: a node has no other address to move to

--- Runs tasks, as client:work does, and the node's callbacks between its turns. It also returns once the node has stopped.
---@param name string 'MOUNT.TASK'
---@param handler tidelock.handler
---@param options? tidelock.work_options
function node:work(name, handler, options)
  local worker = require 'tidelock.worker'.new(self --[[@as tidelock.client]], name, handler, options)
  repeat until not (self:poll() and worker:step(1000))
end

--- Follows a query, as client:live does.
---@param name string
---@param ... tidelock.value
---@return tidelock.node_stream? stream
---@return tidelock.error? error
function node:live(name, ...)
  local args, why = wire.pack { ... }
  if not args then return nil, failure('BAD_ARGS', why) end
  return stream.open(self, 'live', name, args, {})
end

--- Watches events, as client:watch does.
---@param what string 'MOUNT' or 'MOUNT.TOPIC'
---@param options? { prefix?: string, from?: string }
---@return tidelock.node_stream? stream
---@return tidelock.error? error
function node:watch(what, options)
  require 'tidelock.options'.check('client:watch', options)
  local mount, topic = what:match '^([^.]*)%.(.+)$'
  return stream.open(self, 'watch', mount or what, topic, options or {})
end

--- Runs the callbacks that are ready; if there are none, it first waits up to `ms`. An error in a callback is raised here, and the
--- remaining callbacks run in the next poll.
---@param ms? number default 0; math.huge: without limit
---@return integer? count nil once the node has stopped and all callbacks have run
---@return tidelock.error? error
function node:poll(ms)
  local queue = self.callbacks
  if not self.stopped then receive_all(self, native.poll(self.handle, 0)) end
  if queue.first > queue.last and (ms or 0) > 0 then self:wait(function() return queue.first <= queue.last end, ms) end
  local count, last, ok, err = 0, queue.last, true, nil
  while ok and queue.first <= (self.stopped and queue.last or last) do
    local callback = queue[queue.first]
    queue[queue.first], queue.first, count = nil, queue.first + 1, count + 1
    ok, err = xpcall(callback, debug.traceback)
  end
  self:wake_event_loop()
  if not ok then error(err, 0) end
  if self.stopped then return nil, self.stopped end
  return count
end

--- Returns a descriptor that is readable when poll should be called; nil once the node is closed.
---@return integer?
function node:fd()
  self.has_event_loop = true
  self:wake_event_loop()
  return self.handle and native.fd(self.handle)
end

--- Hands over leadership, stops the node, and runs the remaining callbacks. Garbage collection does the same without callbacks.
function node:close()
  local handle = self.handle
  self.handle = nil
  if handle then receive_all(self, native.close(handle)) end
  self:poll()
end

return { open = node.open, restore = restore }
