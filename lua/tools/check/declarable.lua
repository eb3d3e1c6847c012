-- tools/check/declarable.lua: lists the variables that `constants` could name, and estimates which of them rows use.
--
-- Generated calls do not reach all code, so the estimate comes from reading. It may be wrong: tools/check/constants.lua lets the host
-- correct it. It leaves out aliases, lists and defaults, because a row stores the shortest path to a table, which could be theirs.
local bytecode, module, source_names = require 'tools.check.bytecode', require 'tools.check.module', require 'internal.source_names'
local node, sorted, wire = require 'tidelock.node', require 'internal.names'.sorted, require 'tidelock.wire'

local declarable = {}

---@class lint.declarable
---@field name string
---@field code string the expression that has its value at the end of the main file
---@field value table|function
---@field owns table<string, true> the types of the tables and functions in it that no earlier variable reaches
---@field is_likely boolean rows are expected to use it

---@class lint.ending a file, split at its last `return`
---@field head string
---@field result string the rest of the file

local DATA_FIELDS = { vars = true, constants = true, classes = true } -- of a service; no row uses what its other fields hold

--- Returns a bundle whose main file has another text from its last `return` on.
---@param bundle string
---@param ending lint.ending
---@param text string
---@return string
function declarable.with_ending(bundle, ending, text)
  local _, opened = wire.unpack(bundle)
  for _, file in ipairs(opened[5]) do
    if file[1] == opened[4] then file[2] = ending.head .. text end
  end
  return wire.pack(opened)
end

---@param source string
---@return lint.ending? nil: the file has no `return` outside a block
function declarable.split(source)
  for from_end in source:reverse():gmatch '%f[%w_]nruter()%f[^%w_]' do
    local head = source:sub(1, #source + 1 - from_end)
    local is_top_level = bytecode.load(head) and not bytecode.load(head .. ')') -- a comment would hide the parenthesis
    if is_top_level then return { head = head, result = source:sub(#head + #'return' + 1):gsub(';%s*$', '') } end
  end
end

---@param bundle string
---@return lint.ending? nil: the file returns from inside a block, or fails before it returns
function declarable.ending_of(bundle)
  local _, opened = wire.unpack(bundle)
  for _, file in ipairs(opened[5]) do
    local ending = file[1] == opened[4] and declarable.split(file[2])
    if ending then
      -- Only code that has run to its end in the sandbox may be loaded into this process.
      local emptied = ("local _ = %s\nreturn { name = 'empty', version = 1, commands = { f = function() end } }"):format(ending.result)
      return not node.refusal(declarable.with_ending(bundle, ending, emptied)) and ending or nil
    end
  end
end

--- Returns the names of the locals that a file has at its `return`, in their order.
---@param ending lint.ending
---@return string[]
function declarable.locals_of(ending)
  local chunk, names = bytecode.read(assert(bytecode.load(ending.head .. 'return 0'))), {}
  for register = 0, chunk.frame - 1 do names[#names + 1] = bytecode.variable(chunk, register, #chunk.code) end
  return names
end

-- Loads the module. Returns it, and its variables: the main file's locals in their order, globals, and required files.
---@return lint.module is, lint.declarable[] variables
local function load_variables(bundle, ending)
  local names = declarable.locals_of(ending)
  local spy = ('return { locals = { %s }, service = %s\n}'):format(table.concat(names, ', '), ending.result)
  local locals, variables = {}, {}
  local is = module.load(declarable.with_ending(bundle, ending, spy), function(result)
    locals = result.locals
    return result.service
  end)
  local function add(name, code, value)
    local is_new = type(name) == 'string' and name:find '^[%a_][%w_]*$' and not variables[name]
    if is_new and (type(value) == 'table' or type(value) == 'function') then
      variables[name] = { name = name, code = code, value = value, owns = {} }
      variables[#variables + 1] = variables[name]
    end
  end
  for i, name in ipairs(names) do add(name, name, locals[i]) end
  for name, value in is.env.pairs(is.env) do add(name, name, value) end
  for _, path in ipairs(sorted(is.env.package.loaded)) do
    local file = source_names.shown(path)
    local is_own = file ~= is.main and is.third_party[file] == false
    if is_own then add(path:match '[%w_]*$', ("require '%s'"):format(path), is.env.package.loaded[path]) end
  end
  return is, variables
end

-- Gives the tables and functions within `value` that have no owner yet to `owner`.
---@param owners table<any, { owns: table<string, true> }>
local function claim_contents(owners, value, owner)
  for _, inner in next, type(value) == 'table' and value or {} do
    if (type(inner) == 'table' or type(inner) == 'function') and not owners[inner] then
      owners[inner], owner.owns[type(inner)] = owner, true
      claim_contents(owners, inner, owner)
    end
  end
end

-- Removes from source text the mentions of a variable that cannot put it into a row.
---@param source string
---@return string
function declarable.without_harmless_uses(source)
  local code = source:gsub('%-%-[^\n]*', '')
  code = code:gsub('%.copy%s*%(%s*[%w_]+%s*%)', ''):gsub('#%s*[%w_]+', '')
  for _, reader in ipairs { 'pairs', 'concat', 'unpack' } do code = code:gsub(reader .. '%s*%(%s*([%w_]+)', '(%1[]') end
  code = code:gsub('%f[%w_.][%w_.]+ ?[({\'"]', '(') -- what is called
  return (code:gsub('local%s[%w_, ]+=', '='):gsub('%f[%w_][%w_]+%s*=%f[^=]', '=')) -- what is assigned
end

---@param variable lint.declarable
---@param name string under which `code` knows it
---@param code string of without_harmless_uses
---@param owners table<any, lint.declarable>
---@return boolean
local function is_likely(variable, name, code, owners)
  local value, mention = variable.value, '%f[%w_.]' .. name .. '%f[^%w_]'
  local is_passed = code:find(mention .. '[^.[]') ~= nil
  if type(value) == 'function' then return is_passed end
  if getmetatable(value) then return true end
  local is_alias_holder = false
  for key, inner in next, value do
    if type(key) == 'string' and key:find '^__' then return true end -- a class
    local owner = type(inner) == 'table' and owners[inner]
    if owner and owner ~= variable and not rawequal(owner.value, inner) then is_alias_holder = true end
  end
  if code:find('[=~]=%s*' .. mention .. '[^.[]') or code:find(mention .. '%s*[=~]=') then return true end
  if is_alias_holder and not variable.owns['function'] then return false end
  if variable.code ~= variable.name then return variable.owns.table == true end -- the main file does not mention it
  return is_passed or next(variable.owns) ~= nil and code:find(mention) ~= nil
end

--- Loads a module into this process.
---@param bundle string
---@param ending lint.ending
---@param origins table<string, lint.origin>? by name, the globals that stand for locals of required files
---@return lint.declarable[] variables one for each value
---@return lint.module is the instance of the module that has these values
function declarable.list(bundle, ending, origins)
  local is, variables = load_variables(bundle, ending)
  local service = is.table
  local tidelock, owners, list = { owns = {} }, {}, {}
  owners[service] = tidelock
  for value in pairs(is.standard) do owners[value] = tidelock end
  for field, value in next, service do
    owners[value] = tidelock
    if not DATA_FIELDS[field] then claim_contents(owners, value, tidelock) end
  end
  for _, variable in ipairs(variables) do
    local is_alias = ending.head:find('%f[%w_]local%s+' .. variable.name .. '%s*=%s*[%w_]+%.[%w_.]+%f[^%w_.] *[-;\r\n]')
    if not owners[variable.value] and not is_alias then
      owners[variable.value] = variable
      list[#list + 1] = variable
    end
  end
  local code = declarable.without_harmless_uses(ending.head .. ending.result .. '\n')
  for _, variable in ipairs(list) do
    claim_contents(owners, variable.value, variable)
    local origin = origins and origins[variable.name] or { name = variable.name, code = code }
    variable.is_likely = is_likely(variable, origin.name, origin.code, owners)
  end
  return list, is
end

return declarable
