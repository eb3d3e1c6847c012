-- tools/cluster/pins.lua: the queries that c:show has pinned. Each node answers them from its own state, and each change is recorded.
--
-- The nodes are asked together, so that their answers can be compared, and only after one of them has reported something. So an idle cluster
-- costs nothing. A node that has not answered is left alone until it reports something itself.
-- On virtual time they are asked in the frames of the recording, so an answer belongs to the entry that its node is shown to have applied.
local escape, wire = require 'internal.escape', require 'tidelock.wire'

local pins = {}
pins.__index = pins

local PINS_MAX, VALUE_BYTES_MAX, ROUND_MS = 16, 4096, 40
-- Other errors, such as NOT_FOUND, can be what a talk wants to show.
local BROKEN = { UNKNOWN_COMMAND = true, BAD_ARGS = true, BAD_REQUEST = true, SCRIPT_ERROR = true,
  BAD_PIN = true, TOO_LARGE = true, DENIED = true }

local function call(f, ...) f(...) end

--- Starts to follow the recording of a cluster.
---@param cluster table
function pins.new(cluster)
  local self = setmetatable({ cluster = cluster, list = {}, busy = {}, silent = {}, next_at = 0 }, pins)
  cluster.recording:follow(function(line)
    if line.kind == 'progress' or line.kind == 'state' or line.what == 'resume' then self.due, self.silent[line.node] = true, nil end
    -- Pictures clear the answers of a wiped node, so its next ones must be recorded even if they are the same.
    if line.kind == 'script' and line.what == 'wipe' then
      for _, pin in ipairs(self.list) do pin.answers[line.node] = nil end
    end
  end)
  function cluster.recording.on_frame() self:refresh(call, true) end
  return self
end

local option_types = { field = 'string', text = 'function', label = 'string' }

--- Pins a query. Raises errors at the line of the script.
---@param first string|table its name, which its arguments follow; or { name, args..., field = NAME, text = function, label = TEXT }
---@return integer pin
function pins:add(first, ...)
  local how = type(first) == 'table' and first or { first, ... }
  local name, count = how[1], how == first and #how or 1 + select('#', ...)
  if type(name) ~= 'string' or how == first and ... ~= nil then
    error("show: takes the name of a query and its arguments, like c:show('kv.get', 'colour')", 3)
  end
  for key, value in pairs(how) do
    if type(key) ~= 'number' and type(value) ~= option_types[key] then
      error(('show: cannot use %s; the options are field = NAME, text = function(answer), label = TEXT'):format(tostring(key)), 3)
    end
  end
  if #self.list == PINS_MAX then error(('show: at most %d queries can be pinned'):format(PINS_MAX), 3) end
  local args, why = wire.pack { unpack(how, 2, count) }
  if not args then error('show: ' .. why, 3) end
  local words = {}
  for i = 1, count do words[i] = type(how[i]) == 'string' and how[i] or wire.pack_json(wire.pack(how[i])) end
  self.list[#self.list + 1] = { name = name, args = args, answers = {}, field = how.field, text = how.text }
  self.cluster.recording:add('pin', { pin = #self.list, label = how.label or how.field or table.concat(words, ' ') })
  self.due = true
  self.cluster.back.wants_frame = true
  return #self.list
end

--- Returns what a pin shows of an answer. Nil stays nil, because a replica may not have the row yet.
---@param pin table
---@param packed string
---@return string? packed
---@return table? err
local function choose(pin, packed)
  local _, value = wire.unpack(wire.rough(packed))
  local ok, result = pcall(function()
    if value ~= nil and pin.field then
      if type(value) ~= 'table' then error('the answer has no fields', 0) end
      value = value[pin.field]
    end
    if value ~= nil and pin.text then value = pin.text(value) end
    return assert(wire.pack(value))
  end)
  if ok then return result end
  return nil, { code = 'BAD_PIN', message = tostring(result) }
end

local function ask(self, node)
  for number, pin in ipairs(self.list) do
    local packed, err = node:peek(pin.name, pin.args)
    self.silent[node.id] = not packed and not err
    if self.silent[node.id] then break end
    if packed and (pin.field or pin.text) then packed, err = choose(pin, packed) end
    -- A pin's `text` may need what the script has closed at its end. The last picture then keeps the earlier value.
    local keeps_value = self.script_has_ended and pin.answers[node.id] and err and err.code == 'BAD_PIN'
    if packed and #packed > VALUE_BYTES_MAX then
      packed, err = nil, { code = 'TOO_LARGE', message = ('a pinned answer can have at most %d bytes'):format(VALUE_BYTES_MAX) }
    end
    local problem = err and ('%s: %s'):format(err.code, err.message)
    pin.problem = problem
    if not (err and BROKEN[err.code]) then pin.has_worked = true end
    if not keeps_value and (packed or problem) ~= pin.answers[node.id] then
      pin.answers[node.id] = packed or problem
      local _, value = wire.unpack(wire.rough(packed or '\192'))
      self.cluster.recording:add('shown', { node = node.id, pin = number, value = value, error = problem })
    end
  end
  self.busy[node.id] = nil
end

--- Asks the nodes, if their answers may have changed.
---@param run fun(f: function, ...) calls f(...); as a task if node:peek can wait
---@param at_once? boolean even if the last round was only a moment ago
function pins:refresh(run, at_once)
  if not self.due or not at_once and self.cluster:time() < self.next_at then return end
  self.due, self.next_at = false, self.cluster:time() + ROUND_MS
  for id, node in ipairs(self.cluster.list) do
    if self.busy[id] then self.due = true -- its answer may be outdated when it arrives
    elseif self.cluster.recording.up[id] and not node.paused and not self.silent[id] then
      self.busy[id] = true
      run(ask, self, node)
    end
  end
end

--- Warns of each pin that has only failed. Call it at the end, because a pin may precede the deploy of its query.
function pins:warn_of_broken()
  for _, pin in ipairs(self.list) do
    if pin.problem and not pin.has_worked then
      self.cluster.back.warn(escape.line(('warning: the pin %s has shown only errors: %s'):format(pin.name, pin.problem)) .. '\n')
    end
  end
end

return pins
