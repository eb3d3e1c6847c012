-- tools/check/redefined.lua: finds a command or query that a later statement replaces, so that it can never run.
--
-- The loaded module has only the last definition, so this reads tokens. tools/check/slips.lua notes the same inside one constructor.
local bytecode = require 'tools.check.bytecode'

local NESTING = { ['do'] = 1, ['if'] = 1, ['repeat'] = 1, ['function'] = 1, ['{'] = 1, ['end'] = -1, ['until'] = -1, ['}'] = -1 }

-- Adds everything that `one` reaches to the set, and for each function also its place, as 'kv.lua:12'.
local function reach(one, set)
  if type(one) ~= 'table' and type(one) ~= 'function' or set[one] then return set end
  set[one] = true
  if type(one) == 'table' then
    for key, field in next, one do reach(field, reach(key, set)) end
    return reach(debug.getmetatable(one), set)
  end
  local info = debug.getinfo(one, 'Su')
  set[('%s:%d'):format(info.source:sub(2), info.linedefined)] = true
  for i = 1, info.nups do reach(select(2, debug.getupvalue(one, i)), set) end
  return set
end

-- A node checks its first modules, and would keep the memory of the lexer's FFI declarations. Most sources need no lexer.
local function repeats_a_name(source)
  local seen = {}
  for kind, name in source:gmatch '%f[%w_]([cq]%l+s)%.([%w_]+)' do
    if seen[kind .. name] then return true end
    seen[kind .. name] = kind == 'commands' or kind == 'queries'
  end
  return false
end

-- Lists the statements `function M.commands.NAME` and `M.commands.NAME =` outside of any block, and the same for queries.
---@param source string
---@return { path: string, line: integer, function_line: integer? }[]
local function definitions(source)
  local tokens, lines = require 'tools.native.tokens'(source)
  local list, depth, open = {}, 0, nil
  for at, token in ipairs(tokens) do
    if (token == 'commands' or token == 'queries') and tokens[at + 1] == '.' then
      local first = tokens[at - 1] == '.' and at - 2 or at
      local is_function = depth == 1 and tokens[first - 1] == 'function' and tokens[at + 3] == '('
      if is_function or depth == 0 and tokens[first - 1] ~= '.' and tokens[at + 3] == '=' and tokens[at + 4] ~= 'nil' then
        open = { path = table.concat(tokens, '', first, at + 2), line = lines[at], function_line = is_function and lines[at] or nil }
        list[#list + 1] = open
      end
    end
    -- Other functions of the statement may have done their work while the module loaded.
    local is_run = token == 'function' and tokens[at - 1] == '=' and (depth == 0 or tokens[at - 2] == 'run')
    if open and is_run then open.function_line = open.function_line or lines[at] end
    depth = depth + (NESTING[token] or 0)
    if open and depth == 0 and (NESTING[token] or lines[at] > open.line) then open = nil end
  end
  return list
end

---@param is lint.module
---@return lint.finding[]
return function(is)
  local found, reached = {}, nil
  for file, source in pairs(is.sources) do
    local latest = {}
    -- A file that is never required need not compile.
    local is_read = not is.third_party[file] and repeats_a_name(source) and bytecode.load(source, file)
    for _, one in ipairs(is_read and definitions(source) or {}) do
      local earlier = latest[one.path]
      latest[one.path] = one
      if earlier and earlier.function_line then
        reached = reached or reach(is.env, reach(is.table, {})) -- the later definition may wrap the earlier one
        local text = ('%s is defined twice, and the definition in line %d never runs; remove or rename one'):format(one.path, earlier.line)
        if not reached[file .. ':' .. earlier.function_line] then
          found[#found + 1] = { key = ('%s:%d:%s'):format(file, one.line, text), file = file, line = one.line, text = text }
        end
      end
    end
  end
  return found
end
