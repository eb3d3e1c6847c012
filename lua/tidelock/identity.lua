-- tidelock/identity.lua: decides which cluster a client belongs to, and explains why nodes of other clusters do not serve it.
local identity = {}

if jit then jit.off(true, true) end -- a compiled loop over pairs() can miss keys: LuaJIT's issues 827 and 1510

--- How long to wait for the other addresses once one has answered, in ms.
identity.BRIEF_MS = 200

---@param id any
---@return string? id in lower case
---@return string? why
function identity.read(id)
  if type(id) == 'string' and #id == 16 and not id:find '%X' and id:find '[^0]' then return id:lower() end
  return nil, ('%s is no cluster id: give the 16 hex digits that tidelock status shows'):format(id == '' and 'an empty value' or tostring(id))
end

--- Finds the id that most addresses have.
---@param seen table<string, string> ids by address
---@return string? id nil: there is none, or a tie
---@return integer count
function identity.most(seen)
  local counts, best, most = {}, nil, 0
  for _, id in pairs(seen) do
    counts[id] = (counts[id] or 0) + 1
    if counts[id] > most then best, most = id, counts[id] elseif counts[id] == most then best = nil end
  end
  return best, most
end

--- Finds the cluster that has replaced `own`: all given addresses answer with its id, and no other address with the old one.
---@param seen table<string, string>
---@param given { name: string }[]
---@param own? string
---@return string? id
function identity.successor(seen, given, own)
  local id = own and seen[given[1].name]
  for _, address in ipairs(given) do if seen[address.name] ~= id then return nil end end
  for _, other in pairs(seen) do if other == own then return nil end end
  return id
end

--- Names the addresses that are not of the cluster `own`.
---@param seen table<string, string>
---@param own? string
---@return string? text nil: there are none
function identity.strays(seen, own)
  local list = {}
  for address, id in pairs(seen) do list[#list + 1] = id ~= own and ('%s is of cluster %s'):format(address, id) or nil end
  table.sort(list)
  return list[1] and table.concat(list, ', ')
end

--- Returns the message of WRONG_CLUSTER.
---@param seen table<string, string>
---@param own? string
---@param is_pinned? any
---@return string
function identity.refusal(seen, own, is_pinned)
  local strays = identity.strays(seen, own)
  if not own then return ('the addresses are of different clusters: %s; correct them, or pin a cluster id'):format(strays) end
  return ('no node of cluster %s answers, and %s; %s'):format(own, strays,
    is_pinned and 'start its nodes, or correct the addresses or the pinned id'
      or 'if the cluster was replaced on purpose, connect again with a new client')
end

return identity
