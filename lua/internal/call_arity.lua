-- internal/call_arity.lua: compares the number of arguments in a literal ctx.call with the callee's `args`, by the rules of
-- src/script/module/args_push.c.
local schema = require 'internal.schema'

local call_arity = {}

local TAKES_MAP = { any = true, json = true, map = true }

---@class internal.arity
---@field text string? the declaration; nil: there is none, so any arguments are passed on
---@field fields schema.Field[]
---@field least integer
---@field most number

---@param shape table
---@param name string a command or query
---@return internal.arity
function call_arity.of(shape, name)
  local text = shape.commands[name] or shape.queries[name]
  if not text then return { fields = {}, least = 0, most = math.huge } end
  local fields = schema.arguments(text)
  local arity = { text = text, fields = fields, least = 0, most = #fields }
  for i, field in ipairs(fields) do
    if field.rest then
      arity.most = math.huge
    elseif not field.optional then
      arity.least = i
    end
  end
  return arity
end

--- Whether a map at this position is one argument. Elsewhere, a final map holds arguments by name.
---@param arity internal.arity
---@param position integer
---@return boolean
local function takes_map(arity, position)
  local field = arity.fields[arity.most == math.huge and math.min(position, #arity.fields) or position]
  return not arity.text or field ~= nil and TAKES_MAP[field.type] ~= nil
end

--- Whether a final map that `old` has accepted can name all that `new` requires.
---@param position integer of the map
---@param old internal.arity
---@param new internal.arity
---@return boolean
local function can_name_required(position, old, new)
  if takes_map(old, position) then return true end
  local accepted = {}
  for i = position, #old.fields do accepted[old.fields[i].name] = true end
  for i = position, new.least do
    if not accepted[new.fields[i].name] then return false end
  end
  return true
end

--- Says how a call misses the allowed number of arguments. Returns nil if it does not, or if a map of named arguments may make it fit.
---@param call internal.literal_call
---@param arity internal.arity
---@param old internal.arity? the callee's previous one, if the call is unchanged
---@return 'few'|'many'|nil
function call_arity.mismatch(call, arity, old)
  local count = call.count
  if not count or old and (count < old.least or count > old.most) then return nil end
  local may_be_named = call.last ~= 'scalar' and not takes_map(arity, count)
  if may_be_named and call.last == 'table' then return nil end
  if count > arity.most then return 'many' end -- a map would find every argument given already
  if count >= arity.least then return nil end
  if may_be_named and (not old or can_name_required(count, old, arity)) then return nil end
  return 'few'
end

return call_arity
