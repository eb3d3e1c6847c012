-- tidelock/live.lua: a client that follows a query: it gets the answer at once, and again whenever that has changed. If the node is lost, it
-- continues at another one, and does not get the same answer twice.
--
--   local live, err = client:live('kv.get', 'a')
--   local answer, err = live:next(1000)     within ms; without an argument, it waits without limit
--   answer, err = live:at_least(index)      the current answer, which includes the command that returned this index
--   live:close()
--
-- answer: { value, index, id, packed = value as bytes }; if the service refused: { error = { code, message, data }, index, id }. A slow reader
-- misses answers in between, and gets the newest one. err: { code = 'TIMEOUT' }: there was no new answer; call next again. Other codes: there
-- is no such query, or the request is invalid.
local subscription, wire = require 'tidelock.subscription', require 'tidelock.wire'

---@class tidelock.live
---@field close fun(self: tidelock.live) ends it
local live = subscription.kind { request = 'tidelock.live', ending = 'tidelock.live_end', nothing = 'the answer has not changed' }

---@class tidelock.live_answer
---@field value tidelock.value? the query's answer
---@field error? { code: string, message: string, data: tidelock.value? } the service's refusal, in place of a value; prints as CODE: message
---@field index integer it is the answer over the state at this index
---@field id string names the answer, in tidelock.live and as Last-Event-ID
---@field packed? string the value, as MessagePack

-- Follows a query. `args` is the packed list of its arguments. -> a tidelock.live; nil, error: it is invalid, or no node answered in time
function live.new(client, name, args, from)
  return subscription.new(live, client, { name = name, packed_args = args, from = from, answer_ms = client.timeout / #client.list })
end

function live:args()
  return string.char(0x93) .. wire.pack(self.name) .. self.packed_args .. (self.from and wire.pack(self.from) or string.char(0xC0))
end

-- Finds a field of a packed map. -> its value, packed
local function field(map, name)
  local parts = wire.parts(map)
  for i = 1, #parts, 2 do if parts[i] == wire.pack(name) then return parts[i + 1] end end
end

local function unpacked(bytes) return select(2, wire.unpack(bytes)) end

function live:began(answer)
  self.from = unpacked(field(answer, 'id'))
  self.index = unpacked(field(answer, 'index'))
  if field(answer, 'known') then return nil end
  local value, err = field(answer, 'value'), field(answer, 'error')
  self.latest = { id = self.from, index = self.index, packed = value, value = value and unpacked(value),
    error = err and wire.error(unpacked(err)) }
  return self.latest
end

function live:take(method, parts) return method == 'tidelock.live' and self:began(parts[1]) or nil end

function live.ended(_, parts) return unpacked(field(parts[1], 'error')) end

-- A node that is parked, ends or waits for a leader is not the end.
function live:is_final(err) return err.code ~= 'PARKED' and err.code ~= 'WRONG_CLUSTER' and not self.client.may_pass(err) end

---@param ms? number the longest time to wait; without it: no limit
---@return tidelock.live_answer? answer
---@return table? error
function live:next(ms) return subscription.next(self, ms) end

--- Returns the answer as of a log index or later, even if it has not changed. `next` continues after that answer.
---@param index integer the third result of a command
---@return tidelock.live_answer? answer
---@return table? error TIMEOUT after the client's timeout
function live:at_least(index)
  local now = self.client.now
  local deadline = now() + self.client.timeout
  -- If this request fails, the query starts again, and the answer to that has a current index.
  while self.index < index and not (self.open and subscription.catch_up(self, 'tidelock.live_sync', wire.pack { index }, deadline)) do
    if now() >= deadline then return nil, wire.error { code = 'TIMEOUT', message = 'no node has reached that index', definite = true } end
    local _, err = self:next(1)
    if err and err.code ~= 'TIMEOUT' then return nil, err end
  end
  self.first = nil
  return self.latest
end

return live
