-- cli/dev_script.lua: writes what the user did by hand in `tidelock dev` as a script for `tidelock run`.
local escape = require 'internal.escape'

local dev_script = {}
dev_script.__index = dev_script

local ACTIONS_MAX, GAP_MS_MAX, SETTLE_MS = 10000, 10000, 3000

local HEAD = [[
-- Saved from tidelock dev. Run it in the directory where dev ran: tidelock run [--mode sim] FILE [--show]
-- Elections are random, so another node may lead this time. c:leader() returns the current one.
local c = require 'tidelock.cluster' { nodes = %d, machines = { %s }%s }
c:wait_leader()
]]

---@param nodes integer
---@param words string[] [NAME=]FILE of each service
---@param hooks? { policy?: string, format?: string, zones?: string[] }
function dev_script.new(nodes, words, hooks)
  hooks = hooks or {}
  local machines, zones = {}, {}
  for i, word in ipairs(words) do machines[i] = escape.lua(word) end
  for i, zone in ipairs(hooks.zones or {}) do zones[i] = escape.lua(zone) end
  local more = (hooks.format and ', format = ' .. escape.lua(hooks.format) or '')
    .. (hooks.policy and (', policy = %s, zones = { %s }'):format(escape.lua(hooks.policy), table.concat(zones, ', ')) or '')
  return setmetatable({ head = HEAD:format(nodes, table.concat(machines, ', '), more), actions = {}, killed = {} }, dev_script)
end

-- Adds a control that was applied. Long pauses are shortened.
---@param control table
---@param at number ms
function dev_script:add(control, at)
  local verb, node = control['do'], control.node
  if #self.actions > ACTIONS_MAX then return end
  if verb == 'start' and not self.killed[node] then return end -- it ended by itself, and will not do so in the script
  if verb == 'start' or verb == 'kill' then self.killed[node] = verb == 'kill' end
  local args = verb == 'heal' and '' or (verb == 'cut' or verb == 'reconnect') and ('%d, %d'):format(control.a, control.b)
    or ('%d'):format(node)
  local gap = math.min(math.ceil((at - (self.at or at - 1000)) / 100) * 100, GAP_MS_MAX)
  self.at = at
  self.actions[#self.actions + 1] = #self.actions == ACTIONS_MAX and '-- Later actions were not saved.\n'
    or ("\nc:sleep(%d)\nc:step('%s', function() c:%s(%s) end)\n"):format(gap,
      verb:gsub('^.', string.upper) .. (args == '' and '' or (args:find ',' and ' nodes ' or ' node ') .. args:gsub(',', ' and')), verb, args)
end

---@return string
function dev_script:text() return ('%s%s\nc:sleep(%d)\n'):format(self.head, table.concat(self.actions), SETTLE_MS) end

return dev_script
