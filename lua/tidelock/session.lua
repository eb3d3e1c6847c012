-- tidelock/session.lua: a client's session: each command runs exactly once, even if it is sent again after a failure.
--
--   local session, err = client:session{ ttl = 30000 }
--   local value, err = session:call('queue.push', 'a')    sent again until there is an answer, or the client's time-out has passed
--   session:keep()                                        needed within each ttl, if there was no call
--   session:close()
--
-- It numbers its commands, and each command says which answers have arrived. Several commands may be in progress at once.

---@class tidelock.session
local session = {}
session.__index = session

-- Returns an object for an existing session, by its text. `seq`: the last number that was used (0).
function session.of(text, seq) return setmetatable({ id = text, seq = seq or 0, waiting = {} }, session) end

-- Opens a session. -> a session | nil, error. If the answer is lost, an unused session remains until its ttl has passed.
function session.open(client, options)
  local ttl, deadline = (options or {}).ttl or 30000, client.now() + client.timeout
  repeat
    local text, err = client:call('tidelock.session_open', ttl)
    if text then
      local self = session.of(text)
      self.client, self.ttl, self.renew = client, ttl, (options or {}).renew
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
  local before, ticket = client.ticket, self:ticket()
  client.ticket = ticket
  local value, err, index = client:call(name, ...)
  client.ticket = before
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
    local new, why = session.open(client, { ttl = self.ttl })
    if not new then
      why.definite = true -- the command was not sent
      return nil, why
    end
    self.id = new.id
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
---@return true? kept
---@return tidelock.error? error
function session:keep() return self.client:call('tidelock.session_keep', self.id) end

--- Ends the session, which calls on_session_end.
---@return true? ended
---@return tidelock.error? error
function session:close()
  self.closed = true
  return self.client:call('tidelock.session_end', self.id)
end

return session
