-- tidelock/session.lua: a client's session: each command runs exactly once, even if it is sent again after a failure.
--
--   local session, err = client:session{ ttl = 30000 }
--   local value, err = session:call('queue.push', 'a')    sent again until there is an answer, or the client's time-out has passed
--   session:keep()                                        needed within each ttl, if there was no call
--   session:alive()                                       false from before the cluster can let it expire
--   session:close()
--
-- It numbers its commands, and each command says which answers have arrived. Several commands may be in progress at once.
local wire = require 'tidelock.wire'

---@class tidelock.session
local session = {}
session.__index = session

-- The client relies on this share of the ttl. Cluster time may run a tenth fast, and the application needs time to stop.
local TRUSTED_SHARE = 0.8

-- Reads two clocks, in ms, because the client's may stop while the machine sleeps. A simulated client has only its own.
local function moment(client) return { steady = client.now(), wall = client.dial and os.time() * 1000 or 0 } end

local function age(self)
  local now, since = moment(self.client), self.renewed_at
  return math.max(now.steady - since.steady, now.wall - since.wall - 1000) -- os.time counts whole seconds
end

local function lose(self)
  if self.lost then return end
  self.lost = true
  if self.on_lost then self.on_lost() end
end

-- Sends a call, or without a ticket a renewal, unless the session was reported as lost. Without `on_lost`, only session:alive reports that
-- by the clock, so other programs can use the whole ttl. Only a renewal counts for that clock: a call may be a query, which renews nothing.
local function use(self, client, ticket, ...)
  if self.on_lost then self:alive() end
  if self.lost then return nil, wire.error { code = 'SESSION_EXPIRED', message = 'the session was lost: open another', definite = true } end
  local id, sent_at, before = self.id, moment(client), client.ticket
  client.ticket = ticket
  local value, err, index = client:call(...)
  client.ticket = before
  if self.id == id and not err and not ticket and sent_at.steady > self.renewed_at.steady then self.renewed_at = sent_at end
  if self.id == id and err and err.code == 'SESSION_EXPIRED' and client == self.client then lose(self) end
  return value, err, index
end

-- Returns an object for an existing session, by its text. `seq`: the last number that was used (0).
function session.of(text, seq)
  return setmetatable({ id = text, seq = seq or 0, waiting = {}, renewed_at = { steady = -math.huge, wall = 0 } }, session)
end

-- Opens a session. -> a session | nil, error. If the answer is lost, an unused session remains until its ttl has passed.
function session.open(client, options)
  local ttl, deadline = (options or {}).ttl or 30000, client.now() + client.timeout
  repeat
    local sent_at = moment(client)
    local text, err = client:call('tidelock.session_open', ttl)
    if text then
      local self = session.of(text)
      self.client, self.ttl, self.renew = client, ttl, (options or {}).renew
      self.renewed_at, self.on_lost = sent_at, (options or {}).on_lost
      return self
    end
    if err.definite and err.code ~= 'NO_LEADER' or client.now() >= deadline then return nil, err end
    client.sleep(20)
  until false
end

-- Returns the ticket for a command. Call `done` with it afterwards.
function session:ticket()
  self.seq = self.seq + 1
  self.waiting[self.seq] = true
  local lowest = self.seq
  for seq in pairs(self.waiting) do if seq < lowest then lowest = seq end end
  return { session = self.id, seq = self.seq, done_below = lowest }
end
if jit then jit.off(session.ticket) end -- a compiled loop over pairs() can miss keys: LuaJIT's issues 827 and 1510

function session:done(ticket) self.waiting[ticket.seq] = nil end

local function call_once(self, client, name, ...)
  if (self.on_lost or self.watched) and age(self) >= self.ttl / 4 then self:keep(client) end
  local ticket = self:ticket()
  local value, err, index = use(self, client, ticket, name, ...)
  self:done(ticket)
  return value, err, index
end

-- Works like client:call. `client`: may be another client than the one that opened the session, with the same token or key.
function session:call_by(client, name, ...)
  local id = self.id
  local value, err, index = call_once(self, client, name, ...)
  -- This code means that no attempt has run. After an attempt that may have, the client reports LOST.
  if not (self.renew and err and err.code == 'SESSION_EXPIRED') or self.closed then return value, err, index end
  if self.id == id then
    lose(self)
    local new, why = session.open(client, { ttl = self.ttl })
    if not new then
      why.definite = true -- the command was not sent
      return nil, why
    end
    self.id, self.renewed_at, self.lost = new.id, new.renewed_at, nil
  end
  return call_once(self, client, name, ...)
end

--- Works like client:call, but the command runs once, however often it is sent.
---@param ... tidelock.value the command's name and its arguments
---@return tidelock.value? value
---@return tidelock.error? error
---@return integer? index
function session:call(...) return self:call_by(self.client, ...) end

--- Renews the ttl.
---@param client? tidelock.client another client with the same token or key
---@return true? kept
---@return tidelock.error? error
function session:keep(client) return use(self, client or self.client, nil, 'tidelock.session_keep', self.id) end

--- Whether the cluster must still have the session, by this machine's clocks. Once that is false, the session is not used again.
---@return boolean
function session:alive()
  self.watched = true
  if not self.closed and age(self) >= self.ttl * TRUSTED_SHARE then lose(self) end
  return not (self.lost or self.closed)
end

--- Ends the session, which calls on_session_end.
---@return true? ended
---@return tidelock.error? error
function session:close()
  self.closed = true
  return self.client:call('tidelock.session_end', self.id)
end

return session
