-- tidelock/login.lua: gets a client's credential from the application's function, and gets another before it expires.
local ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

---@class tidelock.login
---@field package [string] any
local login = {}
login.__index = login

-- Reads the claims of a JWT without a JSON library, which plain Lua lacks.
---@param token string
---@return number exp in Unix seconds; 0 if there is none
---@return string user
local function read_claims(token)
  local bits, count = 0, 0
  local json = (token:match '^[^.]*%.([%w_-]*)%.' or ''):gsub('.', function(letter)
    bits, count = bits % 256 * 64 + ALPHABET:find(letter, 1, true) - 1, count + 6
    if count < 8 then return '' end
    count = count - 8
    return string.char(math.floor(bits / 2 ^ count) % 256)
  end)
  return tonumber(json:match '"exp"%s*:%s*(%d+)') or 0, (json:match '"iss"%s*:%s*(%b"")' or '') .. (json:match '"sub"%s*:%s*(%b"")' or '')
end

---@param source fun(old?: string): string?
---@return tidelock.login
function login.new(source) return setmetatable({ source = source, renew_at = 0, expires = 0 }, login) end

--- Returns the credential, which it renews first if that is due. If a renewal fails, the old one serves until nodes refuse it.
---@return string? token
---@return string? why
function login:current()
  if os.time() < self.renew_at then return self.token end
  local ok, token = pcall(self.source, self.token)
  local why = not ok and tostring(token) or 'the function returned none'
  token = ok and type(token) == 'string' and token:match '%S+'
  if token then
    local expires, user = read_claims(token)
    if user == (self.user or user) then self.token, self.user, self.expires, self.refused = token, user, expires, nil end
    why = "it is another user's; make a new client for that user"
  end
  if self.refused or not self.token then return nil, 'cannot get a token: ' .. why end
  local left = self.expires - os.time()
  self.renew_at = left > 0 and self.expires - math.min(60, math.ceil(left / 3), left - 1) or math.huge
  return self.token
end

--- Notes that a node has refused this credential.
---@param token string
function login:refuse(token)
  if token == self.token then self.renew_at, self.refused = 0, true end
end

--- Whether this refusal is due to the credential's expiry. A node does not say so for a request over 64 KiB, so then the clock decides.
---@param err table
---@return boolean
function login:has_expired(err)
  if err.code ~= 'DENIED' or (err.index or 0) > 0 then return false end
  if type(err.data) == 'table' and err.data.credential == 'expired' then return true end
  -- os.time lags the node's clock by some ms, so the node may already be in the next second.
  return self.renew_at < math.huge and os.time() + 1 >= self.expires
end

return login
