-- tools/cluster/pins.lua: the queries that c:show has pinned. Each node answers them from its own state, and each change is recorded.
--
-- The nodes are asked together, so that their answers can be compared, and only after one of them has reported something. So an idle cluster
-- costs nothing. A node that has not answered is left alone until it reports something itself.
local wire = require 'tidelock.wire'

local pins = {}
pins.__index = pins

local PINS_MAX, VALUE_BYTES_MAX, ROUND_MS = 16, 4096, 40

--- Starts to follow the recording of a cluster.
---@param cluster table
function pins.new(cluster)
  local self = setmetatable({ cluster = cluster, list = {}, busy = {}, silent = {}, next_at = 0 }, pins)
  cluster.recording:follow(function(line)
    if line.kind == 'progress' or line.kind == 'state' or line.what == 'resume' then self.due, self.silent[line.node] = true, nil end
  end)
  require 'tools.cluster.terminal_view'.start(cluster)
  return self
end

--- Pins a query. Raises errors at the line of the script.
---@param name string
---@return integer pin
function pins:add(name, ...)
  if type(name) ~= 'string' then error("show: takes the name of a query and its arguments, like c:show('kv.get', 'colour')", 3) end
  if #self.list == PINS_MAX then error(('show: at most %d queries can be pinned'):format(PINS_MAX), 3) end
  local args, why = wire.pack { ... }
  if not args then error('show: ' .. why, 3) end
  local words = { name }
  for i = 1, select('#', ...) do
    local word = select(i, ...)
    words[i + 1] = type(word) == 'string' and word or wire.pack_json(wire.pack(word))
  end
  self.list[#self.list + 1] = { name = name, args = args, answers = {} }
  self.cluster.recording:add('pin', { pin = #self.list, label = table.concat(words, ' ') })
  self.due = true
  return #self.list
end

local function ask(self, node)
  for number, pin in ipairs(self.list) do
    local packed, err = node:peek(pin.name, pin.args)
    self.silent[node.id] = not packed and not err
    if self.silent[node.id] then break end
    if packed and #packed > VALUE_BYTES_MAX then
      packed, err = nil, { code = 'TOO_LARGE', message = ('a pinned answer can have at most %d bytes'):format(VALUE_BYTES_MAX) }
    end
    local problem = err and ('%s: %s'):format(err.code, err.message)
    if (packed or problem) ~= pin.answers[node.id] then
      pin.answers[node.id] = packed or problem
      local _, value = wire.unpack(wire.rough(packed or '\192'))
      self.cluster.recording:add('shown', { node = node.id, pin = number, value = value, error = problem })
    end
  end
  self.busy[node.id] = nil
end

--- Asks the nodes, if their answers may have changed.
---@param run fun(f: function, ...) calls f(...); as a task if node:peek can wait
function pins:refresh(run)
  if not self.due or self.cluster:time() < self.next_at then return end
  self.due, self.next_at = false, self.cluster:time() + ROUND_MS
  for id, node in ipairs(self.cluster.list) do
    if self.busy[id] then self.due = true -- its answer may be outdated when it arrives
    elseif self.cluster.recording.up[id] and not node.paused and not self.silent[id] then
      self.busy[id] = true
      run(ask, self, node)
    end
  end
end

return pins
