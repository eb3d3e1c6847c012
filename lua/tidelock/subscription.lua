-- tidelock/subscription.lua: receives notifications from any node. If that node is lost, it continues at the same place at another one.
--
-- tidelock/watch.lua and tidelock/live.lua are kinds of it. A kind has:
--   request, ending            names of the request, and of the notification with which a node ends it
--   args(self)                 its packed arguments, from self.from on
--   began(self, packed answer) -> a first item, if the answer has one
--   take(self, method, parts)  a notification and its packed parameters -> an item, if it has one
--   is_final(self, err)        true: no other node would do better than the current one, which gave this error
--   nothing                    the sentence for a time-out
--   answer_ms                  how long one node may take to answer the request, if that is more than ANSWER_MS
local wire = require 'tidelock.wire'

local subscription = {}

local QUIET_MS, ANSWER_MS, PATIENCE_MS, RETRY_MS = 2000, 2000, 250, 100
local OUTAGE_MS = 5000 -- an ordinary failover is shorter, and is not reported

local function unpacked(bytes) return select(2, wire.unpack(bytes)) end

-- Closes a useless connection, and moves to the next node.
local function leave(self)
  self.client:unwatch()
  self.open = nil
  if not self.client:retry_given() then self.client.at = self.client.at % #self.client.list + 1 end
end

-- Pauses after a failed attempt. The first pauses are short, because another node or a new leader is usually ready within milliseconds.
local function back_off(self)
  self.pause_ms = math.min(RETRY_MS, 2 * (self.pause_ms or 1))
  self.client.sleep(self.pause_ms)
end

-- Decides about a node's error. -> the error, if it is for the caller; nil: another node may succeed
local function judge(self, err)
  local final = self.client.reason == 'stray' or self:is_final(err)
  leave(self)
  return final and err or nil
end

-- Records why an attempt failed. Once a stream that had started has been down for OUTAGE_MS, the client's function `report` gets each
-- cause once per address.
---@param cause string an error code, or the transport's reason
---@param why string
local function note_failure(self, cause, why)
  local now = self.client.now()
  self.outage = self.outage or { since = now, reported = {} }
  local outage = self.outage
  if cause == 'tls' then outage.tls_error = why end
  outage.why = outage.tls_error or why -- a node that is down must not hide an error that waiting will not cure
  local key = self.client.at .. cause
  if not self.report or outage.reported[key] or now < outage.since + OUTAGE_MS then return end
  outage.reported[key] = true
  self.report('cannot reconnect: ' .. why .. '; trying again')
end

-- Begins at the current node. The attempt gets self.patience even if the deadline is nearer, and that doubles with each attempt that uses it
-- up: so a caller that polls with short waits resumes, too. -> true, a first item if there is one; nil, an error for the caller, or nil to try
-- the next node
local function begin(self, deadline)
  local now = self.client.now
  local began = now()
  local within = math.max(self.patience, math.min(deadline - began, math.max(self.answer_ms or 0, ANSWER_MS * self.client:slowness())))
  local how, err, value = self.client:subscribe(self.request, self:args(), began + within)
  if how == 'answered' and not err then
    self.open, self.heard_at, self.patience, self.pause_ms = true, now(), PATIENCE_MS, nil
    if self.outage and next(self.outage.reported) then self.report 'reconnected' end
    self.outage = nil
    return true, self:began(value)
  end
  if now() - began >= self.patience then self.patience = math.min(2 * self.patience, math.max(self.client.timeout, PATIENCE_MS)) end
  local link = self.client.link
  if how == 'timeout' and link and within >= ANSWER_MS then link.silences = link.silences + 1 end
  if how ~= 'answered' then
    note_failure(self, self.client.reason or how, err or how)
    return leave(self)
  end
  self.refusal = wire.error(unpacked(err))
  note_failure(self, self.refusal.code, tostring(self.refusal.message))
  return nil, judge(self, self.refusal)
end

-- True for a BUSY that lasts until end users close something. Nodes tell it from others only by its text.
---@param err? tidelock.error
local function is_user_limit(err)
  return err and err.code == 'BUSY' and (err.message:find '^this user has %d+ live queries' or err.message:find '^too many connections of end')
end

-- Begins one of this kind, with these fields. It gives up after the client's time-out. Exception: the client has a function `waits`, and a node
-- is there but cannot serve yet; then it calls that once with the error, and keeps trying. -> it; nil, error
function subscription.new(kind, client, self)
  -- A separate client, because this connection receives notifications.
  self.client = setmetatable({ list = client.list, at = client.at, id = 0, timeout = client.timeout, read = client.read,
    seeds = client.seeds, parent = client, dial = client.dial, token = client.token, now = client.now, sleep = client.sleep,
    login = client.login, link = client.link }, getmetatable(client))
  self.patience = PATIENCE_MS
  setmetatable(self, kind)
  local own = self.client
  local deadline, limited = own.now() + own.timeout, 0
  while true do
    local began, item = begin(self, deadline)
    if began then
      self.first = item
      self.report = client.report
      return self
    end
    if item then return nil, item end
    if is_user_limit(self.refusal) then limited = limited + 1 end
    if limited > #own.list then return nil, self.refusal end -- each node counts for itself
    back_off(self)
    if own.now() >= deadline + (own.looked_up or 0) then
      local why = self.refusal and self.refusal.message or self.outage.why
      local err = wire.error { code = 'NO_LEADER', message = 'no node could be watched: ' .. why, definite = true }
      if not (client.waits and own.reached) then return nil, err end
      client.waits(err)
      deadline = math.huge
    end
  end
end

-- Waits for a notification. A node ends a stream that it cannot keep current, but not if it hangs: so this checks a node that was silent for
-- QUIET_MS, over however many calls. -> an item; nil, an error for the caller, or nil to continue
local function hear(self, deadline)
  local now = self.client.now
  local method, params = self.client:hear(math.min(deadline, math.max(self.heard_at + QUIET_MS, now() + 1)))
  if method == self.ending then return nil, judge(self, wire.error(self:ended(wire.parts(params)))) end
  if method then
    self.heard_at = now()
    return self:take(method, wire.parts(params))
  end
  if params == 'timeout' and now() < self.heard_at + QUIET_MS then return nil end
  if params == 'timeout' and self.client:is_well(now() + ANSWER_MS * self.client:slowness()) then self.heard_at = now() else leave(self) end
end

-- Returns the next item, within ms; without an argument, it waits without limit. -> item; nil, error
function subscription:next(ms)
  local now = self.client.now
  local deadline = ms and now() + ms or math.huge
  while true do
    local item, err = self.first, nil
    self.first = nil
    if not item and self.open then
      item, err = hear(self, deadline)
    elseif not item then
      local began
      began, item = begin(self, deadline)
      if not began then
        item, err = nil, item
        if not err and now() < deadline then back_off(self) end
      end
    end
    if item or err then return item, err end
    if now() >= deadline then return nil, wire.error { code = 'TIMEOUT', message = self.nothing, definite = true } end
  end
end

-- Sends a request on the subscription's connection, and takes the notifications that arrive before its answer. After any failure,
-- the next read resumes at another node. -> true if the request succeeded and the subscription is still open
function subscription:catch_up(name, args, deadline)
  local client = self.client
  local ms = math.max(1, math.floor(math.min(deadline - client.now(), ANSWER_MS * client:slowness())))
  local id, sent = client:post(name, args, { timeout_ms = ms }, ms)
  local got, err
  if sent then got, err = client:receive(id, client.now() + ms) end
  if not got or err then return leave(self) end
  while self.open and client.heard[1] do hear(self, deadline) end
  return self.open
end

function subscription:close() self.client:unwatch() end

-- Makes a class of this kind.
function subscription.kind(fields)
  fields.__index = fields
  fields.next, fields.close = subscription.next, subscription.close
  return fields
end

return subscription
