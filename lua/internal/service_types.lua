-- internal/service_types.lua: writes the LuaCATS types of a service: its rows as it declares them, its maps, its variables and its ctx.
--
--   local text = require 'internal.service_types'.write('stock', { counts = 'map', users = 'name age:int [email]' })
local api, deploy, schema = require 'tidelock.api', require 'internal.deploy', require 'internal.schema'
local node, wire = require 'tidelock.node', require 'tidelock.wire'
local quote, sorted = require 'internal.escape'.lua, require 'internal.names'.sorted

local service_types = {}

local HEAD = '-- `tidelock types` has written this: types of the service' -- what begins otherwise is not overwritten

local SCOPES = { package = true, private = true, protected = true, public = true }

-- Returns the annotation of a field. lua-language-server reads the name of a scope as that scope, unless just one word follows it.
---@param name string
---@param text string the type, and a description
---@param optional? boolean
---@return string
local function field_line(name, text, optional)
  local is_word = name:find '^[%a_\128-\255][%w_.*\128-\255-]*$'
  local key = is_word and name or '[' .. quote(name) .. ']'
  if SCOPES[name] and (optional or text:find '[^%w_.]') then key = 'public ' .. name end
  return ('---@field %s%s %s'):format(key, optional and '?' or '', text)
end

-- Says the bounds of a field for people: 'from 1 to 80 bytes'.
local function bounds(field)
  local out = {}
  local function add(least, most, unit)
    if not least and not most then return end
    out[#out + 1] = (least and most and ('from %.14g to %.14g'):format(least, most) or least and ('at least %.14g'):format(least)
      or ('at most %.14g'):format(most)) .. unit .. (unit:find '^ [bce]' and (most or least) ~= 1 and 's' or '')
  end
  add(field.least, field.most, schema.type(field.of or field.type).unit)
  add(field.least_count, field.most_count, ' element')
  return #out > 0 and ' ' .. table.concat(out, '; ') or ''
end

-- Returns the type of a field, and adds the classes of the maps inside it to `out`.
local function type_of(field, class, out)
  local kind = field.of or field.type
  local name = kind == 'map' and field.fields and class or schema.type(kind).luacats
  if field.enum then name = "'" .. table.concat(field.enum, "'|'") .. "'" end
  if name == class then service_types.class(field, class, out) end
  if field.type ~= 'list' then return name end
  return name:find '[<|]' and '(' .. name .. ')[]' or name .. '[]'
end

-- Adds a class for a map with fields.
function service_types.class(map, class, out)
  local lines = { '---@class ' .. class }
  for _, name in ipairs(sorted(map.fields)) do
    local field = map.fields[name]
    lines[#lines + 1] = field_line(name, type_of(field, class .. '.' .. name, out) .. bounds(field), field.optional)
  end
  if map.open then lines[#lines + 1] = '---@field [string] tidelock.value' end
  out[#out + 1] = table.concat(lines, '\n')
end

local LAYERS = { list = '(%s)[]', map = 'table<string, %s>', optional = '%s|nil' }

-- As type_of, for a task's input or result in the interface of a service.
local function layered_type(field, class, out)
  if field.of then return LAYERS[field.type]:format(layered_type(field.of, class, out)) end
  return field.type == 'nil' and 'nil' or type_of(schema.arrange(field), class, out)
end

--- Returns the LuaCATS type of a member of tidelock.api.
---@param member { type: string }
---@param row? string the type of the map's rows, if it declares them
---@return string
function service_types.of_member(member, row)
  return (member.type:gsub('%u+', { ROW = row or 'tidelock.value', RECORD = row or 'table' }))
end

--- Returns the annotations of the members of an object. With `row`, it returns only those that depend on it.
---@param object 'ctx'|'flow'|'map'|'hooks'
---@param class string
---@param row? string
---@return string
function service_types.members(object, class, row)
  local lines = {}
  for _, member in ipairs(api[object]) do
    local text = service_types.of_member(member, row)
    if not row or text ~= member.type then
      if object == 'map' then text = 'fun(self: ' .. class .. (text:find '^fun%(%)' and '' or ', ') .. text:sub(#'fun(' + 1) end
      if object == 'hooks' and member.name == 'migrate' then text = ('table<integer, %s>'):format(text) end
      lines[#lines + 1] = ('--- %s\n---@field %s%s %s'):format(member.help, member.name, object == 'hooks' and '?' or '', text)
    end
  end
  return table.concat(lines, '\n')
end

--- Writes the types of a service. state: the schema of the rows of each map; anything but a text: it has none
---@param service string
---@param state table<string, string|any>
---@param vars? table<string, string> the Lua type of each variable's initial value
---@param classes? table<string, any> the maps whose rows have methods, which no schema names
---@param bundle? string the service, for the types of its tasks
---@return string
function service_types.write(service, state, vars, classes, bundle)
  local out, db, members = {}, { ('---@class %s.db'):format(service) }, { ('---@class %s.ctx.state'):format(service) }
  for _, name in ipairs(sorted(vars or {})) do -- false and nil stand for "none", so such a variable may get any value
    members[#members + 1] = field_line(name, (vars[name] == 'boolean' or vars[name] == 'nil') and 'any' or vars[name])
  end
  for _, map in ipairs(sorted(state)) do
    local class, row = service .. '.' .. map, 'any'
    if type(state[map]) == 'string' then
      row = type_of(schema.row(state[map], state), class .. '.row', out)
      if map == 'db' or map == 'ctx' or class == 'string.buffer' then class = class .. '.map' end -- taken below, or by LuaJIT
      out[#out + 1] = ('---@class %s: tidelock.map\n%s'):format(class, service_types.members('map', class, row))
    end
    db[#db + 1] = field_line(map, type(state[map]) == 'string' and class or 'tidelock.map')
    if map ~= 'vars' or not next(vars or {}) then
      members[#members + 1] = field_line(map, ('table<tidelock.key, %s>'):format(classes and classes[map] ~= nil and 'any' or row))
    end
  end
  local tasks = bundle and select(2, wire.unpack(assert(node.describe(bundle, true)))).tasks or {}
  for _, task in ipairs(sorted(tasks)) do
    for _, part in ipairs(sorted(tasks[task])) do
      local alias = ('%s.%s.%s'):format(service, task, part)
      local text = layered_type(tasks[task][part], alias .. '_fields', out)
      out[#out + 1] = ('---@alias %s %s'):format(alias, text)
    end
  end
  out[#out + 1] = table.concat(db, '\n')
  out[#out + 1] = table.concat(members, '\n')
  out[#out + 1] = ([[
--- The first argument of the functions of NAME: ---@param ctx NAME.ctx
---@class NAME.ctx: tidelock.ctx
---@field db NAME.db
---@field state NAME.ctx.state]]):gsub('NAME', service)
  return ('---@meta\n%s %s, for editors. No program loads this file.\n\n'):format(HEAD, service) .. table.concat(out, '\n\n') .. '\n'
end

--- Returns the path of the file with the types of a service: stock.lua -> stock_types.lua
function service_types.path(path) return (path:gsub('%.[lL][uU][aA]$', '')) .. '_types.lua' end

--- Writes the types of the service in a file beside it -> the path; nil, why
---@param path string
---@return string?, string?
function service_types.write_beside(path)
  local built, why = deploy.build(path)
  if not built then return nil, why end
  if not built.shape then return nil, path .. ': this is no service' end
  local to = service_types.path(path)
  local old = io.open(to, 'rb')
  if old then
    local text = old:read '*a'
    old:close()
    if not text or not text:find(HEAD, 1, true) then
      return nil, to .. ': there is such a file already, and `tidelock types` did not write it'
    end
  end
  local out, bad = io.open(to, 'wb')
  if not out then return nil, bad end
  local shape, bundle = built.shape, next(built.shape.tasks) and built.bundle
  local written, unwritten = out:write(service_types.write(shape.name, shape.state, shape.vars, shape.classes, bundle))
  local closed, late = out:close()
  if written and closed then return to end
  if not old then os.remove(to) end
  return nil, to .. ': ' .. (unwritten or late or 'cannot be written')
end

return service_types
