-- tools/cluster/join_targets.lua: decides whether a node with an empty disk founds its cluster or joins it.

--- Returns the nodes that it asks to let it in; nil if it starts as a founder.
---@param node table
---@return table[]?
return function(node)
  local cluster = node.cluster
  local founders = cluster.back.founders
  cluster.recording:poll()
  local removed = cluster.recording.removed
  if removed[node.id] then
    local members = {}
    for id, other in ipairs(cluster.list) do
      if removed[id] == false and not other.wiped then members[#members + 1] = other end
    end
    if members[1] then return members end -- otherwise no cluster is left to join
  end
  if node.id > founders then return { unpack(cluster.list, 1, founders) } end
end
