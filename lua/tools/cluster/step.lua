-- tools/cluster/step.lua: c:step, which sets the caption, and can choose what the audience looks at and how fast time passes.
local options, presenter = require 'tidelock.options', require 'tools.cluster.presenter'
local setting = require 'tools.cluster.script_options'

local PARTS = 'nodes, logs, replicas, code, messages, calls, events, timeline'
local SPEED_MIN = 0.001
local FRAME_MS = 50 -- between the frames of a slow step, on the audience's clock

---@param focus string|string[]
---@return string[]? parts nil if it names none
---@return string? why a part is refused
local function parts_of(focus)
  local words, parts = {}, {}
  for i, word in ipairs(type(focus) == 'table' and focus or { focus }) do words[i] = tostring(word) end
  for word in table.concat(words, ' '):gmatch '[^%s,]+' do
    if not (' ' .. PARTS .. ','):find(' ' .. word .. ',', 1, true) then
      return nil, ('focus has no part %s; there are %s'):format(word, PARTS)
    end
    parts[#parts + 1] = word
  end
  return parts[1] and parts or nil
end

--- Returns the options, or raises an error at the script's line.
---@param given any
---@return { focus: string[]?, speed: number? }
local function read_options(given)
  local function wrong(text) error('step: ' .. text, 4) end
  if given == nil then return {} end
  if type(given) ~= 'table' then wrong "the options must be a table, like { focus = 'nodes' }" end
  local unknown = options.fault(given, 'focus:any speed:any')
  if unknown then wrong(unknown) end
  local speed = given.speed or nil
  if speed and not (type(speed) == 'number' and speed >= SPEED_MIN and speed <= 1) then
    wrong(('speed must be a number from %g to 1'):format(SPEED_MIN))
  end
  local focus, why = parts_of(given.focus or {})
  if why then wrong(why) end
  return { focus = focus, speed = speed }
end

--- Returns a function that calls f at this speed, and marks its end in the recording, also after an error.
---@param c table
---@param f? function
---@param speed number
---@return function
local function slowed(c, f, speed)
  local restore_speed = presenter.slow(c, speed)
  local stop_following = c.recording:follow(function() end) -- messages are recorded while something follows
  local outer_frame_ms = c.back.frame_ms
  c.back.frame_ms = math.ceil(FRAME_MS * speed)
  c.slow_steps = (c.slow_steps or 0) + 1 -- those of several tasks can end in any order
  local function finish(ok, ...)
    c.slow_steps = c.slow_steps - 1
    c.back.frame_ms = c.slow_steps > 0 and (outer_frame_ms or c.back.frame_ms) or nil
    c.recording:add('step_end', { speed = speed })
    stop_following()
    if restore_speed then restore_speed() end
    if not ok then error((...), 0) end
    return ...
  end
  return function() return finish(pcall(f or function() end)) end
end

---@param c table
local function close(c, ...)
  c.open_steps = c.open_steps - 1
  return ...
end

---@param c table
---@param title string
---@param f? function
---@param given? { focus: (string|string[])?, speed: number? }
return function(c, title, f, given)
  if type(f) == 'table' and not getmetatable(f) then error('step: the options come third; write c:step(title, nil, { ... })', 2) end
  local fields = read_options(given)
  if c.mode ~= 'sim' then fields.speed = nil end
  c:happened('step', nil, title, fields)
  c.back.say(('%6.2f s  %s\n'):format(c:time() / 1000, title))
  if fields.speed then f = slowed(c, f, fields.speed) end
  if not f then return end
  if not setting.audience then return f() end -- a tail call keeps this function out of tracebacks
  c.open_steps = c.open_steps + 1
  return close(c, f())
end
