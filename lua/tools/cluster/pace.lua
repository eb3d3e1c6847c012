-- tools/cluster/pace.lua: ties virtual time to the wall clock, so that people can follow it: hold, play, step and speed.
local pace, controls = {}, {}
pace.__index, pace.controls = pace, controls

local LAG_MS, WAIT_MS = 100, 50 -- of the wall clock
local STEP_MS = 5000 -- virtual time after which a step ends if nothing happens
local SPEED_MIN, SLOW, SPEED_MAX = 0.001, 0.25, 100

-- Kinds of lines that do not end a step.
local routine = { request = true, reply = true, progress = true, message = true, timer = true, unsynced = true }

---@param changed fun(speed: number, paused: boolean)
function pace.new(changed) return setmetatable({ speed = 1, paused = false, now = 0, due = 0, changed = changed, wishes = {} }, pace) end

local function set(self, speed, paused)
  self.speed, self.paused, self.step_end, self.due = speed, paused, nil, 0
  self.changed(speed, paused)
end

local function hold(self, by_prompt)
  self.by_prompt = by_prompt
  set(self, self.speed, true)
end

function controls.hold(self) hold(self, false) end
function controls.play(self) set(self, self.speed, false) end

-- Holds the clock for a prompt, unless the presenter holds it already.
function pace:stand()
  if not self.paused then hold(self, true) end
end

-- Ends the hold of a prompt, but not one that the presenter has asked for.
function pace:release()
  if self.paused and self.by_prompt then controls.play(self) end
end

function controls.step(self)
  if not self.paused then controls.hold(self) end
  self.step_end = self.now + STEP_MS
end

function controls.speed(self, control)
  local speed = control.speed
  if type(speed) ~= 'number' or not (speed >= SPEED_MIN and speed <= SPEED_MAX) then
    error(('speed is a number from %g to %g'):format(SPEED_MIN, SPEED_MAX), 0)
  end
  self.is_chosen = true
  set(self, speed, self.paused)
end

local function follow_wishes(self)
  local newest = self.wishes[#self.wishes]
  if not self.is_chosen then set(self, newest and newest.speed or 1, self.paused) end
end

--- Sets the speed of a script's step, unless the presenter has chosen one. Steps of several tasks can end in any order.
---@param speed number
---@return fun() restore
function pace:slow(speed)
  local wish = { speed = speed }
  table.insert(self.wishes, wish)
  follow_wishes(self)
  return function()
    for i = #self.wishes, 1, -1 do
      if self.wishes[i] == wish then table.remove(self.wishes, i) end
    end
    follow_wishes(self)
  end
end

-- Starts pacing at this virtual time, so that the wall clock need not catch up with time that has passed unpaced.
---@param now number virtual ms
function pace:restart(now) self.now, self.due = now, 0 end

-- Returns true if people can follow single messages.
function pace:is_slow() return self.paused or self.speed <= SLOW end

---@param kind string of a line that was just recorded
function pace:recorded(kind)
  if self.step_end and not routine[kind] then self.step_end = 0 end
end

-- Returns how many ms to wait before asking again; nil: virtual time may go on.
---@param now number virtual ms
---@param wall number ms
---@return number?
function pace:delay(now, wall)
  self.due, self.now = self.due + (now - self.now) / self.speed, now
  if self.step_end and now >= self.step_end then hold(self, self.by_prompt) end
  if self.step_end then return nil end
  if self.paused then return WAIT_MS end
  if self.due < wall - LAG_MS then self.due = wall end -- time that was lost is not made up in a burst
  return self.due > wall and math.min(self.due - wall, WAIT_MS) or nil
end

return pace
