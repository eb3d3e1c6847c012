-- cli/dev_users.lua: lets `tidelock call --as NAME`, or a page, act as an end user of `tidelock dev`.
--
-- dev writes its users' credentials to a file, and --as only reads one from there. A node verifies it like any other, so it is worthless
-- in a cluster that does not trust the secret of this dev.
local escape, json, quote = require 'internal.escape', require 'tidelock.json', require 'internal.shell'.quote

local dev_users = {}

local VARIABLE, DEFAULT_NAME = 'TIDELOCK_DEV_USERS', 'ann'
local LINK_PARAMETER = 'tidelock_dev_login' -- the page of cli/new.lua reads it

---@alias cli.dev_user { name: string, role: string?, credential: string? }
---@alias cli.dev_link { page: string, user: string, url: string }

--- Returns the first user whom a function admits.
---@param list cli.dev_user[]
---@param allow string|{ role: string }|false|nil as the function declares it
---@return cli.dev_user?
function dev_users.admitted(list, allow)
  for _, one in ipairs(allow and list or {}) do
    if type(allow) ~= 'table' or allow.role == one.role then return one end
  end
end

--- Adds users to those of --users until each function with `allow` admits one: ann, and one named after each missing role.
---@param list cli.dev_user[]
---@param services table[] their builds
---@return cli.dev_user[] list
function dev_users.complete(list, services)
  local names = {}
  for _, one in ipairs(list) do names[one.name] = true end
  for _, built in ipairs(services) do
    local shape = built.shape
    for _, rules in ipairs { shape.allow_of_commands, shape.allow_of_queries } do
      for _, allow in pairs(rules) do
        if allow and not list[1] then list[1], names[DEFAULT_NAME] = { name = DEFAULT_NAME }, true end
        if type(allow) == 'table' and not dev_users.admitted(list, allow) then
          local name = allow.role
          while names[name] do name = name .. '_' end
          list[#list + 1], names[name] = { name = name, role = allow.role }, true
        end
      end
    end
  end
  return list
end

--- Writes the users' credentials to a file that only its owner can read.
---@param list cli.dev_user[]
---@param dir string
---@return string line the shell command that lets --as find the file
function dev_users.save(list, dir)
  local credentials, path = {}, dir .. '/users.json'
  for _, one in ipairs(list) do credentials[one.name] = one.credential end
  local saved, why = require 'tidelock.cluster_key'.save(path, json.encode(credentials), true)
  if not saved then error(path .. ': ' .. why, 0) end
  if path:sub(1, 1) ~= '/' then path = (require 'tidelock.sys'.cwd() or '.') .. '/' .. path end
  return ('export %s=%s\n'):format(VARIABLE, quote(path))
end

--- Returns a login link for each user and page. A page that does not mention the link's parameter gets none, because it would run as the
--- operator. The credential is in the fragment, which browsers do not send.
---@param list cli.dev_user[]
---@param files string[][] the name and the bytes of each file of --http-files
---@param address string of cli/dev_prototype.lua
---@return cli.dev_link[]
function dev_users.links(list, files, address)
  local links = {}
  for _, file in ipairs(files) do
    local name, bytes = file[1], file[2]
    if name:find '%.html$' and bytes:find(LINK_PARAMETER, 1, true) then
      local path = name:gsub('[^%w/._-]', function(letter) return ('%%%02X'):format(letter:byte()) end)
      for _, one in ipairs(list) do
        local url = ('http://%s/files/%s#%s=%s'):format(address, path, LINK_PARAMETER, one.credential)
        table.insert(links, { page = escape.line(name), user = one.name, url = url })
      end
    end
  end
  return links
end

--- Tells whether a function is meant for end users, and runs on a node of dev.
---@param client table without a credential
---@param name string MOUNT.NAME
---@return boolean
function dev_users.expects_user(client, name)
  -- Other nodes may refuse the list of tokens, and would log and count that as a denial.
  local status = client:status()
  if not (status and status.dev_logins) then return false end
  local has_dev_token = false
  for _, token in ipairs(client:query 'tidelock.tokens' or {}) do
    if token.name == require 'cli.token'.DEV then has_dev_token = true end
  end
  if not has_dev_token then return false end
  local mount, function_name = name:match '^([^.]+)%.(.+)$'
  local service = (client:query 'tidelock.commands' or {})[mount]
  local offer = service and (service.commands[function_name] or service.queries[function_name])
  return offer ~= nil and offer.allow ~= nil
end

--- Returns the credential for --as, or ends the command.
---@param options table
---@param cli table
---@return string
function dev_users.credential(options, cli)
  if options['token-file'] then cli.stop(2, '--as and --token-file both say who calls; give only one') end
  local file = io.open(os.getenv(VARIABLE) or '', 'rb')
  local _, credentials = pcall(json.decode, file and file:read '*a' or '')
  if file then file:close() end
  if type(credentials) ~= 'table' then
    return cli.stop(78, '--as needs the users of tidelock dev; run dev with --users ', options.as, ', and export ', VARIABLE, ' as it prints')
  end
  if type(credentials[options.as]) == 'string' then return credentials[options.as] end
  local names = {}
  for name in pairs(credentials) do names[#names + 1] = tostring(name) end
  table.sort(names)
  return cli.stop(2, '--as ', options.as, ': dev has only the users ', table.concat(names, ', '), '; add others with dev --users')
end

return dev_users
