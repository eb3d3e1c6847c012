-- tidelock/watch.lua: a client that watches events at any node. If that node is lost, it continues at the same place at another one.
--
--   local watch, err = client:watch('lock.granted', { prefix = 'db', from = id })
--   local event, err = watch:next(1000)     within ms; without an argument, it waits without limit
--   watch:close()
--
-- event: { id, topic, key, data, packed = data as bytes }. err: { code = 'TIMEOUT' }: there was no event; call next again. COMPACTED: no node
-- has the next events any more; data.first is an id after which all events exist. Other codes: the request is invalid.
local subscription, wire = require 'tidelock.subscription', require 'tidelock.wire'

---@class tidelock.event
---@field id string goes on after it: client:watch(what, { from = id })
---@field topic string
---@field key string
---@field data? tidelock.value
---@field packed string the data, as MessagePack

---@class tidelock.watch
---@field next fun(self: tidelock.watch, ms?: number): tidelock.event?, tidelock.error? waits for an event; without ms: without limit
---@field close fun(self: tidelock.watch) ends it
local watch = subscription.kind { request = 'tidelock.watch', ending = 'tidelock.watch_end', nothing = 'no event came' }

-- Begins a watch. -> a watch; nil, error: the request is invalid, or no node answered within the client's time-out
function watch.new(client, what, options)
  options = options or {}
  local mount, topic = what:match('^([^.]*)%.(.+)$')
  return subscription.new(watch, client, { mount = mount or what, topic = topic, prefix = options.prefix, from = options.from,
    gone = 0, lacking = {} })
end

local nothing = string.char(0xC0)

-- The last argument asks for positions.
function watch:args()
  local function word(text) return text and wire.pack(text) or nothing end
  return string.char(0x95) .. word(self.mount) .. word(self.topic) .. word(self.prefix) .. word(self.from) .. wire.pack(true)
end

local function unpacked(bytes) return select(2, wire.unpack(bytes)) end

function watch:began(value)
  self.gone, self.lacking = 0, {}
  self.from = self.from or unpacked(value).from
end

local LOOK_MS = 1000

-- COMPACTED is final after as many such answers as there are addresses. A node counts more than once only while it knows a leader: so the watch
-- waits for a cluster that is down, but not for a single node that may never return.
function watch:is_final(err)
  local c = self.client
  if err.code == 'COMPACTED' then
    if not self.lacking[c.at] or c:is_well(c.now() + LOOK_MS) then self.gone = self.gone + 1 end
    self.lacking[c.at] = true
    return self.gone >= #c.list
  end
  return err.code == 'BAD_ARGS' or err.code == 'UNKNOWN_COMMAND' or err.code == 'DENIED'
end

function watch:take(method, parts)
  if method == 'tidelock.position' then self.from = unpacked(parts[1]) end
  if method ~= 'tidelock.event' then return nil end
  self.from = unpacked(parts[1])
  return { id = self.from, topic = unpacked(parts[2]), key = unpacked(parts[3]), data = unpacked(parts[4]), packed = parts[4] }
end

function watch.ended(_, parts) return unpacked(parts[1]) end

return watch
