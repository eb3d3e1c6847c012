-- tools/check/second_result.lua: tells a `return` of two results from a refusal, `return nil, reason`.
--
-- The host answers with the first result of a command or query, and drops the second unless the first is nil. After false, a second
-- result fails a function that can write (script/host/false_result.h).
local value = require 'tools.check.value'

local second_result = {}

---@param first lint.value
---@return boolean
local function may_be_nil(first)
  for _, one in value.each(first) do
    if value.is_nil(one) or not value.type_of(one) then return true end
  end
  return false
end

--- An unknown value counts only if a variable holds it, as in `return ok, err`. A field, as in `return s.low, s.high`, is data.
---@param second lint.value
---@param is_variable boolean
---@return boolean
local function may_be_reason(second, is_variable)
  for _, one in value.each(second) do
    local is_error = value.type_of(one) == 'string' or value.fields(one).code ~= nil
    if is_error or is_variable and one == value.any then return true end
  end
  return false
end

--- True if a `return` gives a second result that is no refusal.
---@param code lint.function
---@param at integer the instruction that returns
---@param results lint.values
---@return boolean
function second_result.is_given(code, at, results)
  -- A tail call leaves the decision to the callee, because `results` joins the values of all its paths.
  if code.code[at].op:find '^CALL' then return results.second_at ~= nil end
  local first, second = results[1], results[2]
  if not second or value.type_of(first) == 'nil' or value.type_of(second) == 'nil' then return false end
  local is_variable = code.code[at - 1].op == 'MOV'
  return not (may_be_nil(first) and may_be_reason(second, is_variable))
end

second_result.AFTER_FALSE = ' returns false and a second value; to refuse and undo its changes, write `return nil, reason`; to keep them, '
  .. 'return one value, such as false or a table'

--- True if a `return` certainly gives false and a second value. A tail call does not count, because its caller may have excluded that case.
---@param code lint.function
---@param at integer the instruction that returns
---@param results lint.values
---@return boolean
function second_result.follows_false(code, at, results)
  local kind = results[2] and value.type_of(results[2])
  return results[1] == value.known(false) and kind ~= nil and kind ~= 'nil' and not code.code[at].op:find '^CALL'
end

return second_result
