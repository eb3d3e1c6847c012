-- cli/token.lua: makes, lists and revokes the tokens that clients show.
local sys, wire, common = require 'tidelock.sys', require 'tidelock.wire', require 'cli.common_options'
local call, hash, interface = require 'cli.call', require 'tidelock.hash', require 'internal.interface'

local token = {
  summary = 'create, list and revoke client tokens', part = 'Operate', pages = 'security',
  forms = {
    { 'tidelock token add NAME --role ROLE', 'make a token, and print it; nobody can read it later' },
    { 'tidelock token list', 'list the names and roles of all tokens' },
    { 'tidelock token revoke NAME', 'refuse it from now on' },
  },
  examples = {
    { 'tidelock token add shop --role kv=write --role stock=read --days 90', 'write in kv and read in stock, for 90 days' },
    { 'tidelock token add anna --role admin', 'an administrator' },
    { 'tidelock token add support --role shop=browse', 'see the rows of shop, and change nothing' },
    { 'tidelock token add mailer --role shop.mail=work', 'a worker for one task; shop=work: for all tasks of shop' },
    { 'tidelock token add anonymous --role kv=read', 'what clients without a token may do; it replaces what they could do before' },
  },
  paragraphs = { [[If the cluster has a key, the first token needs it (--cluster-key FILE), or a member's certificate. Save an admin token
    before you add `anonymous`, because clients without a token then lose all other rights.]] },
  options = {
    { '--role [MOUNT=]ROLE', [[read, write, deploy, browse or work, in one service or in all; admin: everything; backup: take
      backups]], many = true, values = 'read write deploy browse work admin backup' },
    { '--days TIME', 'how long the token is valid (no end; a bare number is days)' },
    common.to(), common.timeout '5s', common.json(),
  },
}

-- The name of the admin token that `tidelock dev` makes for itself.
token.DEV = 'tidelock-dev'

local LOOK_MS = 2000 -- to look for the services of roles
local ROLES = { none = 0, backup = 0, read = 1, write = 2, deploy = 3, admin = 4 }
local APART = { browse = true, work = true } -- a mount may have one of them beside another role, under a second key

-- Reads the words of --role. -> { mount = role }
local function roles_of(words, cli)
  local roles = {}
  for _, word in ipairs(words or {}) do
    local mount, role = word:match('^([a-z][a-z0-9_]*)=(%l+)$')
    if not mount then mount, role = word:match('^([a-z][a-z0-9_]*%.[%w_*]+)=(work)$') end
    mount, role = (mount or '*'):gsub('%.%*$', ''), role or word -- MOUNT.*=work means MOUNT=work
    if not ROLES[role] and not APART[role] then
      cli.stop(2, '--role ', word, ': write read, write, deploy, browse, admin or backup, MOUNT=read for one service, '
        .. 'or MOUNT.TASK=work for a worker')
    end
    if role == 'admin' and mount ~= '*' then cli.stop(2, '--role ', word, ': an administrator is one of the whole cluster: --role admin') end
    if role == 'backup' and (mount ~= '*' or #words > 1) then
      cli.stop(2, '--role backup covers the whole cluster, and takes no other role: make a token with this role alone')
    end
    local other, second = roles[mount], roles[mount .. '.*']
    if other and other ~= role and (APART[other] or APART[role]) then
      if other == 'work' or not APART[role] then role, other = other, role end -- browse includes read only under the first key
      if second and second ~= role then cli.stop(2, '--role ', word, ': one service takes browse, work and a third role only in two tokens') end
      roles[mount .. '.*'], role = role, other
    end
    roles[mount] = role
  end
  if next(roles) == nil then cli.stop(2, 'token add needs --role: read, write, deploy or admin, or MOUNT=read for one service') end
  for mount, role in pairs(roles) do
    if not APART[role] and ROLES[role] < (ROLES[roles['*']] or 0) then
      cli.stop(2, ('--role %s=%s would restrict nothing, because roles add up and --role %s covers %s too: leave it out, or name each '
        .. 'service with its role'):format(mount, role, roles['*'], mount))
    end
  end
  return roles
end

local function ask(options, arguments, cli)
  local c = call.client(options, cli, options.timeout or 5000)
  local value, err, index = c:raw('tidelock.tokens', wire.pack(arguments), {}, #arguments == 0)
  c:close()
  if not value then return nil, call.refused(options, err, cli, #arguments == 0) end
  return value, index
end

-- Ends the command if a token cannot have this name (machine/apply/tokens.c).
local function check_name(name, action, cli)
  if not name then cli.stop(2, 'token ', action, ' wants a name') end
  if name:find '[^%w._@+-]' or name == '' or #name > 64 then
    cli.stop(2, 'token ', action, ': a name has 1 to 64 of the characters a-z A-Z 0-9 . _ - @ +, not "', name, '"')
  end
end

-- A role may be given before its service is deployed, or for one that was mistyped.
local function warn_of_strangers(options, roles, cli)
  local c = call.client(options, cli, LOOK_MS)
  for name in pairs(roles) do
    local mount = name:match '^[^.]*'
    if mount ~= '*' and interface.of(c, mount) == false then
      cli.say('no service runs as ', mount, ': the role counts once one is deployed under this name')
    end
  end
  c:close()
end

-- True if the cluster has a key, or its members have certificates. -> boolean; nil, error
local function has_key(c)
  local metrics, err = c:query 'tidelock.metrics'
  if not metrics then return nil, err end
  return metrics:find('\ntidelock_members_proven 1', 1, true) ~= nil
end

-- True if somebody can administer once the row `name` has these roles; nil: it is revoked. -> boolean; nil, error
local function leaves_admin(c, name, roles)
  local list, err = c:query 'tidelock.tokens'
  if not list then return nil, err end
  local valid = {}
  for _, one in ipairs(list) do
    valid[one.name] = (one.ends_ms == 0 or one.ends_ms > sys.wall() * 1000) and one.roles or {}
  end
  valid[token.DEV] = nil -- only `tidelock dev` knows that token
  if name ~= 'anonymous' and (valid[name] or {})['*'] ~= 'admin' then return true end -- it takes nothing from an administrator
  if not (valid[name] or roles) then return true end -- the cluster answers NOT_FOUND
  valid[name] = roles or {}
  for _, one in pairs(valid) do
    if one['*'] == 'admin' then return true end
  end
  if not valid.anonymous then return true end -- then the key may do everything; or everybody, if there is none
  return has_key(c)
end

-- Refuses a change that would shut out all administrators. The cluster itself takes such a change. -> exit status; nil: it may be made
local function refuse_lockout(name, roles, options, cli)
  local c = call.client(options, cli, options.timeout or 5000)
  local leaves, err = leaves_admin(c, name, roles)
  c:close()
  if leaves then return nil end
  return call.refused(options, err or { code = 'CONFLICT', definite = true, message = 'after this change nobody could administer the cluster, '
    .. 'which has no key: first make an admin token by tidelock token add NAME --role admin (tidelock help security)' }, cli, true)
end

local actions = {}

function actions.add(name, options, cli)
  check_name(name, 'add', cli)
  local lifetime = cli.quantity('days', options, 'days', 1000, 36500 * 86400000)
  local anonymous = name == 'anonymous'
  local secret = anonymous and '' or sys.secret()
  local ends = lifetime and math.floor(sys.wall() * 1000) + lifetime or 0
  local roles = roles_of(options.role, cli)
  local refused = anonymous and refuse_lockout(name, lifetime and {} or roles, options, cli) -- a row that expires keeps nobody in
  if refused then return refused end
  local value, index = ask(options, { name, anonymous and '' or hash.sha256(secret), roles, ends }, cli)
  if not value then return index end
  warn_of_strangers(options, roles, cli)
  if options.json then call.print_answer(options, wire.pack(secret), index)
  elseif not anonymous then io.stdout:write(secret, '\n') end
  return 0
end

--- Describes a row of tidelock.tokens in one line.
---@param one { name: string, roles: table<string, string>, ends_ms: integer }
---@return string
function token.describe(one)
  local list = {}
  for mount, role in pairs(one.roles) do list[#list + 1] = (mount == '*' and '' or mount .. '=') .. role end
  table.sort(list)
  local word = one.ends_ms > sys.wall() * 1000 and 'until' or 'ENDED'
  local ends = one.ends_ms > 0 and os.date('!  ' .. word .. ' %Y-%m-%d %H:%M UTC', one.ends_ms / 1000) or ''
  return ('%-20s %s%s'):format(one.name, table.concat(list, ' '), ends)
end

function actions.list(name, options, cli)
  if name then cli.stop(2, 'token list takes no name') end
  local value, index = ask(options, {}, cli)
  if not value then return index end
  if options.json then call.print_answer(options, value, index) return 0 end
  local _, list = wire.unpack(value)
  for _, one in ipairs(list) do io.stdout:write(token.describe(one), '\n') end
  if #list == 0 then cli.say('there are no tokens yet: tidelock token add NAME --role ROLE') end
  return 0
end

function actions.revoke(name, options, cli)
  check_name(name, 'revoke', cli)
  local refused = refuse_lockout(name, nil, options, cli)
  if refused then return refused end
  local value, index = ask(options, { name }, cli)
  if not value then return index end
  if options.json then call.print_answer(options, value, index) else cli.say(name, ' is revoked') end
  return 0
end

--- Makes the admin token of `tidelock dev`, in a cluster that is still open to all.
---@param to string the addresses of the nodes
---@return string secret
function token.add_for_dev(to)
  local c, secret = assert(require 'tidelock.client'.new(to, { timeout = 20000 })), sys.secret()
  local function add() return c:call('tidelock.tokens', token.DEV, hash.sha256(secret), { ['*'] = 'admin' }, 0) end
  local added, err = add()
  if not added and err.code == 'EXISTS' then -- an earlier dev was killed before it saved the secret
    added, err = c:call('tidelock.tokens', token.DEV)
    if added then added, err = add() end
  end
  c:close()
  if not added then error('dev could not make its token: ' .. tostring(err), 0) end
  return secret
end

function token.run(options, rest, cli)
  local action = actions[rest[1] or '']
  if not action then cli.stop(2, 'token wants add, list or revoke', rest[1] and ', not ' .. rest[1] or '') end
  if rest[3] then cli.stop(2, 'tidelock token ', rest[1], ' takes one name') end
  return action(rest[2], options, cli)
end

return token
