-- tools/check/private.lua: finds the tables and functions that a required file keeps private, and that rows may still need as constants.
--
-- The host names an undeclared value only if a variable of the main file or a global holds it. So each candidate is put into a global,
-- and the host's objection then tells which one a row needs.
local declarable, source_names = require 'tools.check.declarable', require 'internal.source_names'
local sorted, test, wire = require 'internal.names'.sorted, require 'tidelock.test', require 'tidelock.wire'

local private = {}

local PREFIX = 'private_of_library_'
local EXPOSURE = 'do local seen_by_check = {} local function expose_for_check(name, value) '
  .. 'rawset(_G, name, not seen_by_check[value] and value or nil) seen_by_check[value] = true end %s end'

-- A service that calls the exported functions of a library twice, and lists the expressions for what both results share. It runs in the
-- sandbox, whose budget ends a function that does not return.
local PROBE = [[
local function is_object(value) return type(value) == 'table' or type(value) == 'function' end
local declared = {}
local function mark_declared(value)
  if type(value) ~= 'table' or declared[value] then return end
  declared[value] = true
  for _, inner in next, value do mark_declared(inner) end
end
mark_declared(_.constants)
local function index(code, key)
  local is_name = type(key) == 'string' and key:find '^[%a_][%w_]*$' and loadstring('local ' .. key)
  return (is_name and '%s.%s' or type(key) == 'string' and '%s[%q]' or '%s[%s]'):format(code, type(key) == 'string' and key or tostring(key))
end
local function compare(one, other, code, name, depth, found)
  if is_object(one) and rawequal(one, other) then return table.insert(found, { name = name, code = code, is_declared = declared[one] }) end
  if type(one) ~= 'table' or type(other) ~= 'table' or depth == 0 then return end
  compare(getmetatable(one), getmetatable(other), ('getmetatable(%s)'):format(code), name .. '_metatable', depth - 1, found)
  local next_key = ('next(%s)'):format(code)
  for key, inner in next, one do
    if is_object(key) and rawget(other, key) == nil then break end
    if is_object(key) then table.insert(found, { name = name .. '_key', code = next_key }) end
    if not is_object(key) then compare(inner, rawget(other, key), index(code, key), name .. '_' .. tostring(key), depth - 1, found) end
    local key_code = is_object(key) and next_key or type(key) == 'string' and ('%q'):format(key) or tostring(key)
    next_key = ('next(%s, %s)'):format(code, key_code)
  end
end
local function list_exports(_, path)
  local keys = {}
  for key in pairs(type(require(path)) == 'table' and require(path) or {}) do
    if type(key) == 'string' and is_object(rawget(require(path), key)) then table.insert(keys, key) end
  end
  return keys
end
local function list_shared(_, path, code, key)
  local export, found = key and require(path)[key] or require(path), {}
  local name = path:match '[^./]*$' .. (key and '_' .. key or '')
  compare(export(), export(), (key and index(code, key) or code) .. '()', name, 4, found)
  return found
end
return { name = 'probe', version = 1, commands = { idle = function() end }, queries = { exports = list_exports, shared = list_shared } }]]

--- Lists the expressions that lead from an exported function without arguments to a value that outlives the call.
---@param is lint.module
---@param ending lint.ending
---@param variables table<string, lint.declarable> of the main file; their names are avoided
---@return { name: string, code: string, is_declared: boolean? }[] the shortest first, each with a name of its own
function private.expressions(is, ending, variables)
  local sources, found, is_taken = {}, {}, {}
  for _, file in ipairs(select(2, wire.unpack(is.bundle))[5]) do sources[file[1]] = true end
  local probe = declarable.with_ending(is.bundle, ending, ('local _ = %s\n%s'):format(ending.result, PROBE))
  local has_started, h = pcall(test.host_of, { [is.mount] = probe }, {})
  if not has_started then return found end -- the main file may have no room for more locals
  local function add_shared(path, code, key)
    for _, one in ipairs(h:query(is.mount .. '.shared', path, code, key) or {}) do
      local name = one.name:gsub('[^%w]+', '_'):gsub('^%d', '_%0')
      while is_taken[name] or variables[name] or rawget(is.env, name) or rawget(is.table.constants or {}, name) do name = name .. '_' end
      is_taken[name] = true
      table.insert(found, { name = name, code = one.code, is_declared = one.is_declared })
    end
  end
  for _, path in ipairs(sorted(is.env.package.loaded)) do
    local source = source_names.find(path, sources)
    if source and source .. '.lua' ~= is.main then
      local variable = ending.head:match('%f[%w_]local ([%w_]+) = require ?%(?[\'"]' .. path:gsub('%p', '%%%0') .. '[\'"]%)?\r?\n')
      local code = variables[variable] and variable or ("require('%s')"):format(path)
      add_shared(path, code, false)
      for _, key in ipairs(h:query(is.mount .. '.exports', path) or {}) do add_shared(path, code, key) end
    end
  end
  h:close()
  table.sort(found, function(a, b) return #a.code < #b.code or #a.code == #b.code and a.code < b.code end)
  return found
end

--- Returns one line of code that puts the values of expressions into globals. Of several with one value, it takes the first.
---@param expressions { name: string, code: string }[] one that fails is left out
---@return string
function private.exposure(expressions)
  local statements = {}
  for i, one in ipairs(expressions) do
    statements[i] = ("pcall(function() expose_for_check('%s', %s) end)"):format(one.name, one.code)
  end
  return EXPOSURE:format(table.concat(statements, ' '))
end

---@class lint.origin a file-level local of a required file
---@field name string
---@field file string as the bundle names it
---@field code string the file, as declarable.without_harmless_uses returns it

---@class lint.export a statement with which a required file puts some of its locals into a global
---@field name string of the global
---@field statement string
---@field place string FILE:LINE of the file's `return`

--- Returns a bundle in which each required file runs more statements before its `return`. All lines keep their numbers.
---@param bundle string
---@param statements_of fun(file: string, ending: lint.ending): string?
---@return string
local function with_statements(bundle, statements_of)
  local _, opened = wire.unpack(bundle)
  for _, file in ipairs(opened[5]) do
    local ending = file[1] ~= opened[4] and declarable.split(file[2])
    local statements = ending and statements_of(file[1], ending)
    if ending and statements then file[2] = ('%s %s return %s'):format(ending.head, statements, ending.result) end
  end
  return wire.pack(opened)
end

--- Returns a bundle whose required files put their file-level locals into globals.
---@param bundle string
---@return string bundle
---@return table<string, lint.origin> origins by global
function private.with_locals_exposed(bundle)
  local origins, count = {}, 0
  local exposed = with_statements(bundle, function(file, ending)
    local locals, code = {}, declarable.without_harmless_uses(ending.head)
    for i, name in ipairs(declarable.locals_of(ending)) do
      count = count + 1
      origins[PREFIX .. count] = { name = name, file = file, code = code }
      locals[i] = { name = PREFIX .. count, code = name }
    end
    return private.exposure(locals)
  end)
  return exposed, origins
end

--- Returns a bundle whose required files export some of their locals. A global suits every file, whatever the file returns.
---@param is lint.module
---@param wanted table<string, table<string, true>> by file, the names of its locals
---@return string bundle
---@return lint.export[]
function private.with_exports(is, wanted)
  local exports = {}
  local bundle = with_statements(is.bundle, function(file, ending)
    if not wanted[file] then return nil end
    local path = source_names.shown(file)
    local global = path:gsub('%.lua$', '_constants'):gsub('[^%w]+', '_'):gsub('^%d', '_%0')
    local earlier, fields = rawget(is.env, global), {}
    for _, name in ipairs(declarable.locals_of(ending)) do
      local is_exported = type(earlier) == 'table' and earlier[name] ~= nil -- rows may already have its name
      if is_exported or wanted[file][name] then table.insert(fields, name .. ' = ' .. name) end
    end
    local statement = ('%s = { %s }'):format(global, table.concat(fields, ', '))
    local _, newlines = ending.head:gsub('\n', '')
    table.insert(exports, { name = global, statement = statement, place = ('%s:%d'):format(path, newlines + 1) })
    return statement
  end)
  return bundle, exports
end

return private
