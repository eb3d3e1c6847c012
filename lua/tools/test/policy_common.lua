-- tools/test/policy_common.lua: what the two hosts of a membership policy share: policy_host.lua and policy_cluster.lua.
local node, wire = require 'tidelock.node', require 'tidelock.wire'

local common = {}

-- Stands in for the service that a policy's `input` names. Its command also serves as an ordinary write.
local SERVICE = [[
return { name = 'stand_in', version = 1, state = { kept = 'map' },
  commands = { stand_in_put = function(ctx, key, value) ctx.db.kept:put(key, value) end },
  queries = { [%q] = function(ctx)
    local input = ctx.db.kept:get('input') or { failure = 'the spec has not called h:input' }
    if input.failure then error(input.failure, 0) end
    return input.value
  end } }]]

---@param bytes string
---@return any
function common.decode(bytes) return (select(2, wire.unpack(bytes))) end

---@param what string
---@param given any
---@param known string the names of the fields, separated by spaces
function common.check_fields(what, given, known)
  if type(given) ~= 'table' then error(('%s must be a table with any of: %s'):format(what, known), 0) end
  for name in pairs(given) do
    if not (' ' .. known .. ' '):find(' ' .. tostring(name) .. ' ', 1, true) then
      error(("%s has no field '%s'; use: %s"):format(what, tostring(name), known), 0)
    end
  end
end

---@param members tidelock.policy.member[]
---@param role string
---@return integer[]
function common.ids_of(members, role)
  local ids = {}
  for _, member in ipairs(members) do
    if member.role == role then table.insert(ids, member.id) end
  end
  return ids
end

--- Converts a stored decision to the form in which `review` returned it.
---@param stored { changes: any[][], why: string }
---@return table
function common.decision(stored)
  local operations = {}
  for i, change in ipairs(stored.changes) do
    local op, id, with, address = unpack(change)
    operations[i] = { op = op, id = id, with = with ~= 0 and with or nil, address = address ~= '' and address or nil }
  end
  local decision = operations[2] and operations or operations[1]
  if stored.why ~= '' then decision.why = stored.why end
  return decision
end

--- Raises a policy's failure. The alarm is replicated text, so advice is added here.
---@param alarm string
function common.fail(alarm)
  local advice = alarm:find 'there is no operation ;' and '. To change nothing, return nil instead of an empty list' or ''
  error('the policy failed: ' .. alarm .. advice, 0)
end

---@class tidelock.test.stand_in
---@field bundle string
---@field put string the name of its command, which takes a key and a value
---@field input string? the query that the policy names

---@param policy string a bundle
---@return tidelock.test.stand_in
function common.stand_in(policy)
  local input = common.decode(assert(node.describe(policy))).input
  local mount, query = (input or 'stand_in.input'):match '^([^.]*)%.(.*)$'
  local sources = { { 'stand_in', SERVICE:format(query) } }
  return { bundle = assert(wire.pack { 1, 'machine', mount, 'stand_in', sources }), put = mount .. '.stand_in_put', input = input }
end

--- Returns the arguments with which the stand-in's command sets the input.
---@param stand_in tidelock.test.stand_in
---@param value any
---@param failure string?
---@return any[]
function common.input_args(stand_in, value, failure)
  if not stand_in.input then error("input: the policy has no input; give it a field like input = 'ops.wishes'", 0) end
  local args = { 'input', { value = value, failure = failure } }
  local packed, why = wire.pack(args)
  if not packed then error('input: a query cannot return this value: ' .. tostring(why), 0) end
  return args
end

return common
