-- cli/members_majority.lua: finds out whether new addresses would cut off running voters that the majority needs.
--
-- The leader cannot know this: it sees a voter as up until the change has taken effect, and then it is too late to undo.
local client, sys = require 'tidelock.client', require 'tidelock.sys'
local overview, status = require 'cli.overview', require 'cli.status'
local clean = require 'internal.escape'.line

local majority = {}

---@alias cli.member_change { op: string, id: integer, with: integer?, address: string? }

--- Returns the ids of the voters after the changes, as a set.
---@param nodes table[] the statuses of all nodes
---@param changes cli.member_change[]
---@return table<integer, true>
local function voters_after(nodes, changes)
  local voters = {}
  for _, node in ipairs(nodes) do voters[node.id] = node.voter or nil end
  for _, change in ipairs(changes) do
    if change.with then voters[change.with] = voters[change.id] end
    if change.op ~= 'address' then voters[change.id] = change.op == 'promote' or nil end
  end
  return voters
end

--- Whether the node answers at the address already, as with a second name for its machine.
---@param node table its status
---@param address string
---@param timeout number ms
---@return boolean
local function answers_at(node, address, timeout)
  local c = client.new(address, { timeout = timeout })
  if not c then return false end
  c:begin_status()
  local answer = c:end_status(sys.now() + timeout / 1000)
  c:close()
  return answer ~= nil and answer.id == node.id
end

--- Returns an error if the changes cut off running voters, and leave no majority.
---@param changes cli.member_change[]
---@param addresses string of the cluster
---@param timeout number ms for each answer
---@return tidelock.error?
function majority.refusal(changes, addresses, timeout)
  local moves = {}
  for _, change in ipairs(changes) do
    if change.op == 'address' then moves[change.id] = change.address end
  end
  local nodes = next(moves) and status.gather(addresses, timeout)
  if not nodes then return nil end
  overview.mark_unreached(nodes)
  local voters = voters_after(nodes, changes)
  local count, left, cut_off = 0, 0, {}
  for _, node in ipairs(nodes) do
    local target = moves[node.id] or node.address
    local counts = voters[node.id] and overview.is_linked_with_leader(node, nodes)
    if counts and target ~= node.address and not answers_at(node, target, timeout) then
      cut_off[#cut_off + 1] = ('node %.0f runs at %s, and does not answer at %s'):format(node.id, clean(node.address), clean(target))
    elseif counts then
      left = left + 1
    end
    count = count + (voters[node.id] and 1 or 0)
  end
  -- A sole voter needs no link to itself.
  if not cut_off[1] or left * 2 > count or count == 1 then return nil end
  local message = 'this change gives up the majority: %s. That leaves %d of %d voters, so writes would stop until the moved nodes restart at '
    .. 'their new addresses. Bring the other voters up first, or add --force (tidelock help members)'
  return { code = 'CONFLICT', message = message:format(table.concat(cut_off, '; '), left, count), definite = true }
end

return majority
