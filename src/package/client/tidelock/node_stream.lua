-- tidelock/node_stream.lua: a live query or a watch of tidelock.node. Its items are those of tidelock/live.lua and tidelock/watch.lua.
local wire = require 'tidelock.wire'

---@class tidelock.node_stream
---@field node tidelock.node
---@field kind 'live'|'watch'
---@field name string
---@field args? string
---@field prefix? string
---@field from? string the position of the newest item that was received
---@field id? number of its request; nil while it is paused, and after its end
---@field begun? boolean the node has accepted it
---@field items table[] those from `first` to `last` are unread
---@field first integer
---@field last integer
---@field error? tidelock.error why it has ended
local stream = {}
stream.__index = stream

-- A watch with this many unread events pauses, and continues from the node's log once they are read.
local UNREAD_MAX = 4096

-- A stream continues after these errors, unless they come so quickly that it would spin.
local TRANSIENT, RETRY_MS = { NO_LEADER = true, TIMEOUT = true, LOST = true, BUSY = true }, 50

local function unpacked(bytes) return (select(2, wire.unpack(bytes))) end

local function item_of(self, answer)
  if self.kind == 'watch' then
    local parts = wire.parts(answer.value)
    return parts and { id = self.from, topic = unpacked(parts[1]), key = unpacked(parts[2]), data = unpacked(parts[3]), packed = parts[3] }
  end
  if answer.error then
    answer.error.definite, answer.error.index = nil, nil
    return { id = self.from, index = answer.index, error = answer.error }
  end
  return { id = self.from, index = answer.index, value = unpacked(answer.value), packed = answer.value }
end

local function cancel(self)
  if self.id then self.node:cancel(self.id) end
  self.id = nil
end

local start

local function take(self)
  local item = self.items[self.first]
  if not item then return nil, self.error end
  self.items[self.first], self.first = nil, self.first + 1
  if self.first > self.last and not self.id and not self.error then start(self) end
  return item
end

local function notify(self)
  if self.callback then self.node:defer(function() if self.callback then self.callback(take(self)) end end) end
end

local function finish(self, err)
  self.error = err
  notify(self)
end

local function receive(self, answer)
  if answer.last then
    self.id = nil
    local continues = self.begun and TRANSIENT[answer.error.code] and self.node.now() >= self.retry_at
    if continues or self.node.stopped then return start(self) end
    return finish(self, answer.error)
  end
  self.from, self.begun, self.retry_at = answer.position or self.from, true, 0
  local item = not answer.unchanged and item_of(self, answer)
  if not item then return end
  if self.kind == 'watch' or self.first > self.last then -- a live query keeps only its newest result
    self.last = self.last + 1
    notify(self)
  end
  self.items[self.last] = item
  if self.last - self.first + 1 >= UNREAD_MAX then cancel(self) end
end

function start(self)
  local node = self.node
  local options = { timeout_ms = node.timeout, read = node.read, prefix = self.prefix, from = self.from }
  self.retry_at = node.now() + RETRY_MS
  local id, err = node:send(self.kind, self.name, self.args, options, function(answer) receive(self, answer) end)
  self.id = id
  if err then finish(self, err) end
end

--- Starts a stream, and waits until the node has accepted it.
---@return tidelock.node_stream? stream
---@return tidelock.error? error
function stream.open(node, kind, name, args, options)
  local self = setmetatable({ node = node, kind = kind, name = name, args = args, prefix = options.prefix, from = options.from, items = {},
    first = 1, last = 0 }, stream)
  start(self)
  node:wait(function() return self.begun or self.error end)
  if not self.begun then return nil, self.error end
  return self
end

--- Returns the next result or event. After any error but TIMEOUT, the stream has ended.
---@param ms? number the longest time to wait; without it: no limit
---@return (tidelock.live_answer|tidelock.event)? item
---@return tidelock.error? error
function stream:next(ms)
  self.node:wait(function() return self.first <= self.last or self.error end, ms)
  local item, err = take(self)
  if item or err then return item, err end
  local message = self.kind == 'watch' and 'no event came' or 'the answer has not changed'
  return nil, wire.error { code = 'TIMEOUT', message = message, definite = true }
end

--- Has node:poll pass each item to a callback, in place of `next`. If the stream fails, the last call has nil and the error.
---@param callback fun(item: (tidelock.live_answer|tidelock.event)?, error: tidelock.error?)
---@return tidelock.node_stream self
function stream:each(callback)
  assert(not self.callback, 'this stream already has a callback')
  self.callback = callback
  for _ = self.first, self.last + (self.error and 1 or 0) do notify(self) end
  self.node:wake_event_loop()
  return self
end

--- Ends the stream. Its callback does not run again.
function stream:close()
  cancel(self)
  self.items, self.last, self.callback = {}, self.first - 1, nil
  self.error = wire.error { code = 'CANCELLED', message = 'the stream was closed', definite = true }
end

return stream
