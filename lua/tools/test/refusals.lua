-- tools/test/refusals.lua: counts how the calls of a command were refused. That tells whether it can ever succeed.
local clients = require 'tools.native.random_calls'

local refusals = {}

-- Returns the message without the values of this call: the key of the row that the host names, and what is there already.
local function without_values(code, message)
  local place, why = message:match '^([^:\n]+:%d+: )(.*)$'
  if not place then return message end
  if code == 'TOO_LARGE' then return place end
  return place .. why:gsub(': row .-: ', ': row: ', 1):gsub('the row .* has the ([%w_]+) .*$', 'the row has the %1', 1)
end

--- Counts one refusal, and keeps the text of the one that says most; of those that say as much, the most frequent one.
---@param call tidelock.sim.call also gets `texts`: how often each error came that weighs like the one kept, by its text without keys;
--- and `usual`, the most frequent of these texts
---@param err { code: string, message: string }
function refusals.add(call, err)
  local weight = clients.weight(err.code, err.message)
  if not call.refusal or weight > call.weight then
    call.weight, call.alike, call.texts, call.usual = weight, 0, {}, nil
  end
  if weight < call.weight then return end
  local text = err.code .. ': ' .. without_values(err.code, err.message)
  call.alike, call.texts[text] = call.alike + 1, (call.texts[text] or 0) + 1
  if not call.usual or call.texts[text] > call.texts[call.usual] then
    call.refusal, call.usual = ('%s: %s'):format(err.code, err.message), text
  end
end

return refusals
