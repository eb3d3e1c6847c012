-- tools/incident/record.lua: checks a node's answer to tidelock.recorded (src/replica/shared/recorder.c), before anything reads it.
--
-- Fields and kinds of events that this version does not know are allowed: the node may be newer.
local record = {}

local LIST_MAX = 2048 -- no ring of the recorder holds more

local function whole(low, high)
  return function(value) return type(value) == 'number' and value % 1 == 0 and value >= low and value <= high end
end

local number, id, time = whole(0, 2 ^ 53), whole(0, 2 ^ 53), whole(0, 2 ^ 47) -- a time is ms
local function text(value) return type(value) == 'string' end
local function flag(value) return type(value) == 'boolean' end

-- A shape is a function that tests a value, a list of one shape, or a map of shapes.
local event = { at = time, kind = text, number = number, peer = id, role = text }
local second = { at = time, stamp = time, commands_failed = number, others_failed = number, received = number, sent = number, writes = number,
  writes_ms = time }
local request = { args = text, args_crc = number, batch = flag, began = number, by_name = flag, code = text, definite = flag, ended = time,
  index = number, name = text, number = number, term = number, ticket = text, timeout = time }
local all = { began = time, now = time, wall = time, id = id, election = whole(1, 2 ^ 32), heartbeat = whole(1, 2 ^ 32), linked = { id },
  events = { event }, delays = { event }, seconds = { second }, commands = { request }, deploys = { request },
  events_lost = time, delays_lost = time, commands_lost = time, deploys_lost = time }

-- Returns the path of a part of the value that does not fit the shape: '.events[3].at'; nil: all fits.
local function misfit(value, shape)
  if type(shape) == 'function' then return not shape(value) and '' or nil end
  if type(value) ~= 'table' or shape[1] and #value > LIST_MAX then return '' end
  for i = 1, shape[1] and #value or 0 do
    local path = misfit(value[i], shape[1])
    if path then return ('[%d]%s'):format(i, path) end
  end
  for name, one in pairs(shape[1] and {} or shape) do
    local path = misfit(value[name], one)
    if path then return '.' .. name .. path end
  end
end

-- Checks the record of the node with this id. -> the record; nil, why
function record.check(value, node)
  local path = misfit(value, all) or value.id ~= node and '.id'
  if not path then return value end
  return nil, ('its answer cannot be read at record%s; use the version of tidelock that the nodes run'):format(path)
end

return record
