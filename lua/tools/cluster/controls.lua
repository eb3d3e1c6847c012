-- tools/cluster/controls.lua: the faults that a presenter causes by hand. A control that does not apply raises its reason.
local faults = require 'tools.cluster.faults'

local controls = {}

local function refuse_if(condition, format, ...)
  if condition then error(format:format(...), 0) end
end

local function node_of(c, id)
  local node = c:nodes()[id]
  refuse_if(not node, 'name a node from 1 to %d', #c:nodes())
  refuse_if(node.stopping, 'the script is stopping node %d', id)
  return node
end

local function running(c, id)
  local node = node_of(c, id)
  refuse_if(not node:alive(), 'node %d is not running', id)
  return node
end

local function link_of(c, control)
  local a, b = node_of(c, control.a), node_of(c, control.b)
  refuse_if(a == b, 'a link joins two different nodes')
  return a.id, b.id, c.cuts[a.id * 100 + b.id], c.cuts[b.id * 100 + a.id]
end

--- Lets the script's next call of this method do nothing if the node is still as the presenter has left it.
---@param node table
---@param method string
---@param alive boolean the state in which the call is done already
---@param result any
local function count_as_done(node, method, alive, result)
  node[method] = function(self)
    if self:alive() ~= alive then return getmetatable(self)[method](self) end
    self[method] = nil
    return result
  end
end

--- Notes a fault for tools/cluster/guard.lua, which repairs it after the prompt.
---@param c table
---@param fault { node: integer?, a: integer?, b: integer? }
local function note_fault(c, fault)
  if c.hand_faults then table.insert(c.hand_faults, fault) end
end

local function is_announced(c, verb, node) return c.hand_faults and c.back.announced[verb] == node end

--- Refuses a click that would end a fault of a guarded script on real processes, because Next could not undo that.
---@param c table
---@param fault { node: integer?, a: integer?, b: integer? } one that exists; empty for a sort that no click causes
local function protect(c, fault)
  if not c.hand_faults or c.mode == 'sim' then return end
  for _, own in ipairs(c.hand_faults) do
    local is_same = own.node == fault.node and own.a == fault.a and own.b == fault.b
    local is_reverse = own.a and own.a == fault.b and own.b == fault.a
    if is_same or is_reverse then return end
  end
  error('that would end a fault that the script has caused; click Next to continue', 0)
end

function controls.kill(c, control)
  local target = running(c, control.node)
  if target.paused and not is_announced(c, 'kill', target) then protect(c, { node = target.id }) end -- Next would start it without the pause
  local node = target:kill()
  count_as_done(node, 'kill', false, node)
  count_as_done(node, 'stop', false, 0)
  count_as_done(node, 'pause', false, node)
  count_as_done(node, 'resume', false, node)
  note_fault(c, { node = node.id })
end

function controls.pause(c, control)
  local node = running(c, control.node)
  refuse_if(node.paused, 'node %d is already paused', node.id)
  node:pause()
  note_fault(c, { node = node.id })
end

function controls.resume(c, control)
  local node = running(c, control.node)
  refuse_if(not node.paused, 'node %d is not paused', node.id)
  protect(c, { node = node.id })
  node:resume()
end

function controls.start(c, control)
  local node = node_of(c, control.node)
  refuse_if(node:alive(), 'node %d is already running', node.id)
  node:failed() -- notices a removal
  refuse_if(node.left, 'node %d was removed from the cluster', node.id)
  refuse_if(not node.joined, 'node %d has not joined yet; only the script can add it', node.id)
  if not is_announced(c, 'start', node) then protect(c, { node = node.id }) end
  node:start()
  count_as_done(node, 'start', true, node)
end

function controls.cut(c, control)
  local a, b, there, back = link_of(c, control)
  refuse_if(there and back, 'the link between %d and %d is already cut', a, b)
  if there or back then protect(c, { a = a, b = b }) end -- Next would reconnect both directions
  c:cut(a, b)
  note_fault(c, { a = a, b = b })
end

function controls.reconnect(c, control)
  local a, b, there, back = link_of(c, control)
  refuse_if(not there and not back, 'the link between %d and %d is not cut', a, b)
  protect(c, { a = a, b = b })
  c:reconnect(a, b)
end

function controls.heal(c)
  if faults.can_heal(c) then protect(c, {}) end
  for _, link in pairs(c.cuts) do protect(c, { a = link[1].id, b = link[2].id }) end
  c:heal()
end

return controls
