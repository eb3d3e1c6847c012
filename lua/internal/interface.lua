-- internal/interface.lua: reads the interface of a running service: its commands and queries with their arguments, and the topics of its
-- events.
--
--   local kv, err = require 'internal.interface'.of(client, 'kv')
--   kv.commands.set.args                  'key value:any [nx:flag] [ttl:ms]'; nil where it declares nothing
--
-- It is read from the active code. For code that only a newer version can load, the node describes it.
local deploy, schema, wire = require 'internal.deploy', require 'internal.schema', require 'tidelock.wire'
local nearest = require 'internal.names'.nearest

local interface = {}

---@class tidelock.Offer
---@field args? string
---@field help? string

---@class tidelock.Interface
---@field name string of the module
---@field version number
---@field commands table<string, tidelock.Offer>
---@field queries table<string, tidelock.Offer>
---@field schedule table<string, string> by the name of a timer, when it is due: '5m', '30 6 * * mon-fri'
---@field open boolean it has `apply` or `query`, which take any name
---@field rows table<string, string> by the name of a map, the schema that it declares: 'name age:int'
---@field vars? table<string, string> by the name of a variable, the Lua type of its initial value, or 'nil'; nil: no variables
---@field topics? string[] sorted; nil: they cannot be read from the code
---@field unloadable? string why the code cannot be loaded here; then only the commands and queries are known

local function offers(declared, help)
  local out = {}
  for name, text in pairs(declared or {}) do out[name] = { args = text or nil, help = help[name] or nil } end
  return out
end

local function rows(state)
  local out = {}
  for map, text in pairs(state or {}) do out[map] = text or nil end
  return out
end

-- Returns the arguments of a command or query; nil: it declares nothing, or does not exist.
---@param offer? tidelock.Offer
---@return schema.Field[]?
function interface.arguments(offer) return offer and offer.args and schema.arguments(offer.args) or nil end

-- Finds the topics in source files, from calls ctx.emit('topic', ...). nil: a file uses `emit` in another way, so the topics are unknown.
---@param files { [1]: string, [2]: string }[] name and source
---@return string[]?
function interface.topics(files)
  local found, list = {}, {}
  for _, file in ipairs(files) do
    local source = file[2]
    for at in source:gmatch('%f[%w_]emit()%f[^%w_]') do
      local _, topic = source:match('^%s*%(%s*([\'"])([a-z][a-z0-9_]*)%1%s*[,)]', at)
      if not topic then return nil end
      if not found[topic] then found[topic], list[#list + 1] = true, topic end
    end
  end
  table.sort(list)
  return list
end

-- End users may not read code. tidelock.commands tells them the names and types of the arguments, which is enough to make a call.
---@return tidelock.Interface?
local function public_interface(client, mount, read)
  local value = client:raw('tidelock.commands', wire.pack {}, { query = true, read = read }, true)
  local found = value and select(2, wire.unpack(value))[mount]
  for _, kind in ipairs(found and { 'commands', 'queries' } or {}) do
    for _, offer in pairs(found[kind]) do
      local list = {}
      for i, arg in ipairs(offer.args or {}) do
        list[i] = (arg.rest and '%s:%s%s...' or arg.optional and '[%s:%s%s]' or '%s:%s%s'):format(arg.name, arg.enum and 'text' or arg.type,
          arg.list and '[]' or '')
      end
      local text = table.concat(list, ' ')
      offer.args = offer.args and pcall(schema.arguments, text) and text or nil -- a newer node may know more types
    end
  end
  return found and { name = mount, version = found.version, commands = found.commands, queries = found.queries, schedule = {}, rows = {} }
end

-- Reads the interface of a mount. read: the consistency of the read (linearizable). -> tidelock.Interface; false: there is no such mount; nil,
-- error
---@param mount string
---@param read? 'linearizable'|'lease'|'stale'
---@return tidelock.Interface|false|nil, table?
function interface.of(client, mount, read)
  local value, err = client:raw('tidelock.code', wire.pack { mount }, { query = true, read = read }, true)
  if not value then
    if err.code == 'NOT_FOUND' then return false end
    local public = err.code == 'DENIED' and public_interface(client, mount, read)
    if public then return public end
    return nil, err
  end
  local bundle = select(2, wire.unpack(value))
  local shape, why = deploy.deployed_shape(mount, bundle)
  if not shape then
    local public = public_interface(client, mount, read)
    if not public then return nil, wire.error { code = 'BAD_ANSWER', message = why, definite = true } end
    public.unloadable = why
    return public
  end
  return { name = shape.name, version = shape.version, open = shape.apply or shape.query,
    commands = offers(shape.commands, shape.help_of_commands),
    queries = offers(shape.queries, shape.help_of_queries),
    schedule = shape.schedule or {}, rows = rows(shape.state), vars = next(shape.vars) and shape.vars or nil,
    topics = interface.topics(select(2, wire.unpack(bundle))[5]) }
end

-- Says what was probably meant by MOUNT.NAME, which does not exist -> a text; nil: it is there after all, or no node could tell.
---@param name string
---@return string?
function interface.instead(client, name)
  local mount, command = name:match '^([^.]+)%.(.+)$'
  local found = mount and mount ~= 'tidelock' and interface.of(client, mount)
  if found then
    local all = {}
    for _, kind in ipairs { 'commands', 'queries' } do for other in pairs(found[kind]) do all[other] = kind end end
    if all[command] then return nil end
    local near = nearest(command, all)
    return ('%stidelock code %s lists what there is'):format(near and ('did you mean %s %s.%s? '):format(
      all[near] == 'queries' and 'query' or 'call', mount, near) or '', mount)
  end
  local list = found == false and deploy.list(client)
  if not list then return nil end
  local mounts = {}
  for _, one in ipairs(list) do if one.kind == 'machine' then mounts[one.mount] = true end end
  local near = nearest(mount, mounts)
  return ('there is no mount %s; %stidelock code lists them'):format(mount, near and 'did you mean ' .. near .. '? ' or '')
end

return interface
