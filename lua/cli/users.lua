-- cli/users.lua: manages the issuers whose credentials log end users in.
local wire, base64, json = require 'tidelock.wire', require 'tidelock.base64', require 'tidelock.json'
local call, common, escape = require 'cli.call', require 'cli.common_options', require 'internal.escape'

local SETTINGS = 'audience-claim require refuse claims role-claim roles'

local users = {
  summary = 'trust, list and distrust the login providers of end users', part = 'Operate', pages = 'users',
  forms = {
    { 'tidelock users trust --issuer URL --audience NAME --keys FILE',
      'accept its credentials; if it is trusted already, replace its keys, and keep the settings that are not given' },
    { 'tidelock users list', 'list the trusted issuers and their keys' },
    { 'tidelock users distrust ISSUER', 'refuse its credentials from now on' },
  },
  examples = {
    { 'tidelock users trust --issuer https://login.example --audience shop --keys jwks.json --claims email,role',
      'trust a provider, and let services see two claims' },
  },
  options = {
    { '--issuer URL', "the claim iss of the provider's credentials, exactly" },
    { '--audience NAME', "the claim aud: your application's name or client ID at the provider", many = true },
    { '--audience-claim NAME', 'the claim that holds the audience (aud)' },
    { '--require NAME=VALUE', [[accept only credentials whose claim has this value; give it again for more claims, or other
      values]], many = true },
    { '--refuse NAME=VALUE', 'accept no credential whose claim has this value', many = true },
    { '--keys FILE', "the provider's public keys, as a JSON Web Key Set: the document at its jwks_uri" },
    { '--claims NAME,...', 'the claims that services see in ctx.claims; they are written to the log (none)' },
    { '--role-claim NAME', 'the claim that becomes ctx.claims.role, such as groups or realm_access.roles' },
    { '--roles ROLE,...', 'the roles that ctx.claims.role keeps, for users with many groups (all)' },
    { '--unset SETTING', 'remove audience-claim, require, refuse, claims, role-claim or roles', many = true, values = SETTINGS },
    common.to(), common.timeout '5s', common.json(),
  },
}

local KEYS_BYTES_MAX, DEV_EXPIRES = 1024 * 1024, 4102444800 -- the year 2100
local NOT_IN_EFFECT = 'not in effect: tidelock dev did not start this node'

--- Converts a JSON Web Key (RFC 7517) to the form of wire/issuer.h.
---@param jwk table
---@return string[]? key nil: it is not for RS256 or ES256 signatures
local function key_of(jwk)
  local algorithm = jwk.kty == 'RSA' and 'RS256' or jwk.kty == 'EC' and jwk.crv == 'P-256' and 'ES256'
  local verifies = jwk.key_ops == nil
  for _, operation in ipairs(type(jwk.key_ops) == 'table' and jwk.key_ops or {}) do verifies = verifies or operation == 'verify' end
  if not algorithm or (jwk.alg or algorithm) ~= algorithm or (jwk.use or 'sig') ~= 'sig' or not verifies then return nil end
  local key = { jwk.kid or '', algorithm }
  for i, name in ipairs(algorithm == 'RS256' and { 'n', 'e' } or { 'x', 'y' }) do
    local bytes = (type(jwk[name]) == 'string' and base64.decode(jwk[name]) or ''):gsub('^%z+', '') -- libraries differ in leading zeros
    key[2 + i] = algorithm == 'ES256' and bytes ~= '' and ('\0'):rep(32 - #bytes) .. bytes or bytes
  end
  return key
end

--- Reads the list of a JSON Web Key Set, or ends the command.
---@param path string
---@param cli table
---@return any[]
local function read_key_set(path, cli)
  local text, why = require 'tidelock.text_file'.read(path)
  if not text then return cli.stop(2, '--keys: ', why) end
  local _, set = pcall(json.decode, text:sub(1, KEYS_BYTES_MAX))
  if type(set) ~= 'table' or type(set.keys) ~= 'table' then
    return cli.stop(2, '--keys ', path, ': this is no JSON Web Key Set, {"keys": [...]}: save the document at the provider\'s jwks_uri')
  end
  return set.keys
end

--- Reads the usable keys of a JSON Web Key Set, or ends the command. One unusable key must not block the others (RFC 7517, section 5).
---@param path string
---@param cli table
---@return string[][]
local function read_keys(path, cli)
  local keys, seen, unusable = {}, {}, nil
  local fault_of = require 'tools.native.issuer'.key_fault
  for i, jwk in ipairs(read_key_set(path, cli)) do
    jwk = type(jwk) == 'table' and jwk or {}
    local key = key_of(jwk)
    if key and jwk.d then cli.stop(2, '--keys ', path, ': it has a private key: give only the public keys') end
    local fault = key and fault_of(key)
    if key and not fault then
      local id = key[2] .. key[1]
      if seen[id] then cli.stop(2, '--keys ', path, ': two keys have the same kid, or none: give each its own') end
      keys[#keys + 1], seen[id] = key, true
    else
      local kid = type(jwk.kid) == 'string' and (' (kid "%s")'):format(escape.line(jwk.kid)) or ''
      cli.say(('key %d%s of %s is left out: %s'):format(i, kid, path, fault or 'it is not for RS256 or ES256 signatures'))
      unusable = unusable or key
    end
  end
  keys[1] = keys[1] or unusable -- the node then refuses the set, and --json prints its error
  if #keys == 0 then cli.stop(2, '--keys ', path, ': it has no key for RS256 or ES256') end
  return keys
end

--- Reads --require or --refuse as a map of wire/issuer.h, or ends the command.
---@param options table
---@param option string
---@param old table<string, string>? the conditions on other claims are kept
---@param cli table
---@return table<string, string>
local function read_conditions(options, option, old, cli)
  local map = {}
  for _, word in ipairs(options[option] or {}) do
    local name, value = word:match '^([^%s=]+)=(%S+)$'
    if not name then cli.stop(2, '--', option, ' ', word, ': write NAME=VALUE without spaces, like email_verified=true') end
    map[name] = map[name] and map[name] .. ' ' .. value or value
  end
  for name, values in pairs(old or {}) do map[name] = map[name] or values end
  return map
end

--- Returns the arguments of tidelock.users that trust an issuer.
---@param options table
---@param keys string[][]
---@param trusted table[] the rows of tidelock.users, whose settings are kept unless an option changes them
---@param cli table
---@return table
local function trust(options, keys, trusted, cli)
  local old = { claims = {} }
  for _, one in ipairs(trusted) do old = one.issuer == options.issuer and one or old end
  old.role_claim, old.claims.role = old.claims.role, nil
  local no_roles = old.roles and '' -- removes them; runtime 9 takes no such element
  for _, setting in ipairs(options.unset or {}) do
    if not (' ' .. SETTINGS .. ' '):find(' ' .. setting .. ' ', 1, true) then cli.stop(2, '--unset ', setting, ': name one of ', SETTINGS) end
    old[setting:gsub('-', '_')] = nil
  end
  for _, one in ipairs(options.audience or {}) do
    if not one:find '^%S+$' then cli.stop(2, '--audience ', one, ': write one name without spaces, and repeat the option for more') end
  end
  local audience = options.audience and table.concat(options.audience, ' ') or old.audience
    or cli.stop(2, options.issuer, ' is not trusted yet, so users trust needs --audience')
  local claims = not options.claims and old.claims or {}
  for name in (options.claims or ''):gmatch '[^,%s]+' do claims[name] = name end
  claims.role = options['role-claim'] or claims.role or old.role_claim
  local roles = options.roles and options.roles:gsub('%s*,%s*', ',') or old.roles
  if roles and (',' .. roles .. ','):find ',,' then cli.stop(2, '--roles has an empty name: write ROLE,ROLE, or use --unset roles') end
  if roles and not claims.role then cli.stop(2, '--roles needs a claim with the roles: add --role-claim NAME, or use --unset roles') end
  return { options.issuer, audience, claims, keys, options['audience-claim'] or old.audience_claim or 'aud',
    read_conditions(options, 'require', old.require, cli), read_conditions(options, 'refuse', old.refuse, cli), roles or no_roles }
end

--- Describes a row of tidelock.users in one line.
---@param one table as machine/apply/issuers.h describes it
---@return string
local function describe(one)
  local claims, keys = {}, {}
  for name, source in pairs(one.claims) do claims[#claims + 1] = name == source and name or name .. '=' .. source end
  table.sort(claims)
  for i, key in ipairs(one.keys) do keys[i] = ('%s (%s)'):format(key.kid ~= '' and key.kid or '-', key.alg) end
  local conditions = {}
  for _, option in ipairs { 'require', 'refuse' } do
    for name, values in pairs(one[option] or {}) do conditions[#conditions + 1] = ('  %s %s=%s'):format(option, name, values) end
  end
  table.sort(conditions)
  conditions[#conditions + 1] = one.roles and '  roles ' .. escape.line(one.roles)
  return ('%s  audience %s%s%s  claims %s  keys %s'):format(one.issuer, one.audience,
    (one.audience_claim or 'aud') ~= 'aud' and ' in ' .. one.audience_claim or '', table.concat(conditions),
    claims[1] and table.concat(claims, ',') or '-', table.concat(keys, ', '))
end

--- Reads the value of dev --users, or ends the command.
---@param text string like ann,bob:staff
---@param cli table
---@return { name: string, role: string? }[]
function users.parse_for_dev(text, cli)
  local list = {}
  for word in (text .. ','):gmatch '([^,]*),' do
    local name, role = word:match '^([%w._@-]+):([%w._-]+)$'
    name = name or word:match '^[%w._@-]+$'
    if not name or #word > 64 then cli.stop(2, '--users ', text, ': write names with optional roles, like ann,bob:staff') end
    list[#list + 1] = { name = name, role = role }
  end
  return list
end

--- Trusts the issuer dev with a secret. The same secret gives the same credentials.
---@param to string the addresses of the nodes
---@param list cli.dev_user[] each gets its credential
---@param secret string
---@return string text a credential for each user, to print
function users.add_for_dev(to, list, secret)
  local c = assert(require 'tidelock.client'.new(to, { timeout = 20000 }))
  local added, err = c:call('tidelock.users', 'dev', 'dev', { role = 'role' }, { { 'dev', 'HS256', secret, '' } })
  c:close()
  if not added then error('dev could not make its users: ' .. tostring(err), 0) end
  local lines = { '\nTo act as a user, show the credential as a token:\n\n' }
  for _, one in ipairs(list) do
    local payload = json.encode { iss = 'dev', aud = 'dev', sub = one.name, role = one.role, exp = DEV_EXPIRES }
    one.credential = assert(require 'tidelock.cluster_key'.sign('dev', secret, payload))
    lines[#lines + 1] = ('  export TIDELOCK_TOKEN=%s   # dev|%s%s\n'):format(one.credential, one.name, one.role and ', role ' .. one.role or '')
  end
  return table.concat(lines)
end

--- Runs the command.
---@param options table
---@param rest string[]
---@param cli table
---@return integer status
function users.run(options, rest, cli)
  local action = rest[1]
  if #rest ~= ({ trust = 1, list = 1, distrust = 2 })[action or ''] then cli.stop(2, 'users wants trust, list, or distrust ISSUER') end
  if action == 'trust' and not (options.issuer and options.keys) then cli.stop(2, 'users trust needs --issuer and --keys') end
  local arguments, keys = { rest[2] }, action == 'trust' and read_keys(options.keys, cli)
  local c = call.client(options, cli, options.timeout or 5000)
  if keys then
    local trusted, err = c:raw('tidelock.users', wire.pack({}), {}, true)
    if not trusted then return call.refused(options, err, cli, true) end
    arguments = trust(options, keys, select(2, wire.unpack(trusted)), cli)
  end
  local value, err, index = c:raw('tidelock.users', wire.pack(arguments), {}, action == 'list')
  local status = action == 'list' and value and c:raw('tidelock.status', wire.pack({}), {}, true)
  local refuses_dev = status and select(2, wire.unpack(status)).refuses_dev_logins
  c:close()
  if not value then return call.refused(options, err, cli, action == 'list') end
  if options.json then
    call.print_answer(options, value, index)
    if refuses_dev then cli.say('the issuer dev is ', NOT_IN_EFFECT) end
  elseif action == 'list' then
    local _, list = wire.unpack(value)
    for _, one in ipairs(list) do io.stdout:write(describe(one), refuses_dev and one.issuer == 'dev' and '  ' .. NOT_IN_EFFECT or '', '\n') end
    if #list == 0 then cli.say('no issuer is trusted yet: tidelock users trust --issuer URL --audience NAME --keys FILE') end
  else
    cli.say(arguments[1], action == 'trust' and ' is trusted' or ' is no longer trusted')
  end
  return 0
end

return users
