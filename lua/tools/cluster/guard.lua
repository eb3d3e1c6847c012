-- tools/cluster/guard.lua: c:guard, which keeps a presenter from breaking a script, by mouse or by a long pause.
--
-- The mouse then works only at prompts, and on real processes each prompt ends by repairing what was broken during it. On virtual time
-- clicks change only a copy of the script (tools/cluster/presenter.lua). While nobody does anything at a prompt, the script's tasks slow
-- down, so that its data and its history stay small.
local tasks = require 'tools.cluster.tasks'

local guard = { on = false }

local QUIET_MS, SLEEP_MS, SETTLE_MS, RECOVER_MS, POLL_MS = 20000, 1000, 250, 20000, 20

---@alias tools.announcement { verb: 'kill'|'start', node: table } what the script does next, unless the presenter does it first

local rehearsal_ms = 0
local quiet_since ---@type number? set during a prompt

--- c:guard { rehearse = ms }
---@param options? { rehearse: number? } how long a prompt lasts without an audience
function guard.enable(_, options)
  for key, ms in pairs(type(options) == 'table' and options or { options }) do
    if key ~= 'rehearse' or type(ms) ~= 'number' or not (ms >= 0 and ms < 2^53) then error('guard: takes nothing, or { rehearse = ms }', 2) end
  end
  guard.on, rehearsal_ms = true, options and options.rehearse or 0
end

--- Returns how long c:sleep(ms) lasts.
---@param ms number
---@return number
function guard.stretch(ms) return quiet_since and tasks.now() - quiet_since > QUIET_MS and math.max(ms, SLEEP_MS) or ms end

--- Brings the tasks back to full speed, so that the audience sees what a control does to them.
function guard.wake() quiet_since = quiet_since and tasks.now() end

--- Returns a function that repairs what the mouse breaks from now on. It leaves a node down whose kill was announced.
---@param c table
---@param announced tools.announcement?
---@return fun()
local function checkpoint(c, announced)
  local spared = announced and announced.verb == 'kill' and announced.node
  c.hand_faults, c.back.announced = {}, announced and { [announced.verb] = announced.node } or {}
  return function()
    local faults, nodes = c.hand_faults, {}
    c.hand_faults = nil
    if c.recording.ended or not faults[1] then return end
    for _, fault in ipairs(faults) do
      local node = c.list[fault.node]
      if fault.a and c.cuts[fault.a * 100 + fault.b] then c:reconnect(fault.a, fault.b)
      elseif node and node.paused then node:resume()
      elseif node and node ~= spared and not node:alive() and not node.left then node:start() end
    end
    for _, node in ipairs(c.list) do nodes[#nodes + 1] = node:alive() and not node.paused and node or nil end
    -- The script expects nodes that answer and know their leader. Its own faults may prevent that, so the deadline is no error.
    local deadline = tasks.now() + RECOVER_MS
    for _, node in ipairs(nodes) do
      while tasks.now() < deadline and node:alive() do
        local status = node:status()
        if status and (status.leader ~= 0 or next(c.cuts) or spared) then break end
        tasks.sleep(POLL_MS)
      end
    end
  end
end

--- Lets followers and pins catch up before a prompt, because a report stops there with the picture of that moment.
function guard.settle()
  if guard.on then tasks.sleep(SETTLE_MS) end
end

--- Runs a prompt.
---@param clusters table[] the open ones
---@param wait fun()? waits for the audience, if there is one
---@param announced tools.announcement?
---@param continued fun() is called before the repairs
---@return table? node the announced one, if the presenter has killed or started it
function guard.prompt(clusters, wait, announced, continued)
  local repairs = {}
  for i, c in ipairs(guard.on and clusters or {}) do repairs[i] = checkpoint(c, announced) end
  quiet_since = guard.on and tasks.now() or nil
  if wait then wait() end
  local since, is_virtual = tasks.now(), clusters[1] and clusters[1].mode == 'sim'
  for left = wait and 0 or rehearsal_ms, 1, -SLEEP_MS do
    if is_virtual and not tasks.is_busy(since) then break end -- the clock would stand still before an audience, too
    tasks.sleep(math.min(left, SLEEP_MS))
  end
  quiet_since = nil
  continued()
  for _, repair in ipairs(repairs) do repair() end
  if not announced then return nil end
  local is_down = not announced.node:alive()
  return is_down == (announced.verb == 'kill') and announced.node or nil
end

return guard
