-- tools/cluster/users.lua: the credentials with which a script calls as an end user.
--
-- Real nodes verify a signed credential of the issuer dev, as under `tidelock dev --users`. Simulated nodes have no port at which to verify
-- one, so their cluster keeps the user of each credential (tools/cluster/sim.lua).
local users = {}

local EXPIRES = 253402214400 -- in the year 9999

local function sign(c, name, role)
  c.user_secret = c.user_secret or require 'tidelock.sys'.secret()
  if not c.trusts_users then
    local client = c.back:client(nil, c.timeout)
    local args = require 'tidelock.wire'.pack { 'dev', 'dev', { role = 'role' }, { { 'dev', 'HS256', c.user_secret, '' } } }
    local stored, err = client:raw('tidelock.users', args, {}, true) -- it may be sent twice, because it sets the same key
    client:close()
    if not stored then return nil, 'the cluster could not store the key for its users: ' .. tostring(err) end
    c.trusts_users = true
  end
  local payload = require 'tidelock.json'.encode { iss = 'dev', aud = 'dev', sub = name, role = role, exp = EXPIRES }
  return require 'tidelock.cluster_key'.sign('dev', c.user_secret, payload)
end

--- Returns the token for the options of c:with.
---@param c table the cluster
---@param options { user?: string, role?: string, token?: string }
---@return string? token nil for the script's own identity
---@return string? why the options are refused
function users.token(c, options)
  local user, role, token = options.user, options.role, options.token
  if token ~= nil and (type(token) ~= 'string' or token == '' or user) then return nil, 'token is a string, and excludes user' end
  if role ~= nil and (type(role) ~= 'string' or #role > 64 or not user) then return nil, 'role is a string of at most 64 bytes, for a user' end
  if user == nil then return token end
  local name = type(user) == 'string' and #user <= 68 and user:match '^dev|([%w._@-]+)$'
  if not name then return nil, "user is a name like 'dev|ann'; for a guest, give token = c:call('tidelock.guest').token" end
  if c.mode == 'sim' then return c.back:credential(user, role) end
  return sign(c, name, role)
end

return users
