-- tools/check/flow_object.lua: the `flow` argument of a function in `flows`, and its fields.
local value, words = require 'tools.check.value', require 'tools.check.words'

local flow_object = {}

local members = {}
for _, member in ipairs(require 'tidelock.api'.flow) do
  members[member.name] = member.kind == 'FUNCTION' or ({ string = value.text, integer = value.number })[member.type] or value.any
end

--- Returns the value of `flow.name`.
---@param say fun(text: string) reports an error
---@param of string 'step' inside the function of a step, 'cancel' inside a flow's `cancel`
---@param name string
---@param of_ctx table<string, true> the fields of ctx
---@return lint.value
function flow_object.field(say, of, name, of_ctx)
  if name == 'restart' and of == 'cancel' then
    say 'flow.restart: a cancelled flow cannot start over; start another flow in a step'
  elseif members[name] == true then
    if of ~= 'step' then return value.host('flow_function', name, of) end
    say(('flow.%s: a step cannot contain another step; call it after flow.step has returned'):format(name))
  elseif members[name] then
    return members[name]
  elseif of_ctx[name] then
    say(("a flow gets `flow` instead of ctx; use ctx.%s in a step: flow.step('NAME', function(ctx) ... end)"):format(name))
  else
    say(("flow has no field '%s'; %s"):format(name, words.instead(name, members)))
  end
  return value.any
end

return flow_object
