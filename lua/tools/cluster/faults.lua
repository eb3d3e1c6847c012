-- tools/cluster/faults.lua: the table of faults and controls, and the marks that lasting faults leave in the picture.
--
-- A row has a verb of the lab, a method of a script and a mark, or says why it lacks one. spec/sim/faults_spec.lua checks that, and
-- spec/live/page/marks.mjs finds each mark in a browser.
local faults = {}

---@class Fault
---@field lab? string verbs of a scenario, between spaces
---@field method? string of a cluster
---@field mark? string a class in the picture, with spaces for hyphens. A badge shows these words.
---@field no_lab? string
---@field no_method? string
---@field no_mark? string
---@field undo? string the method that ends the fault
---@field steered? integer tools/cluster/steering.lua has the method, on virtual time only; it takes at most this many arguments

local UNTIMED, NO_FILES = 'nothing takes time in the lab: it holds instead', "the lab's disks have no bytes"
local NO_CLOCK, REPAIR = 'a Raft core reads no wall clock', 'it removes a mark'

---@type Fault[]
faults.rows = {
  -- Nodes
  { lab = 'crash', method = 'kill', mark = 'down', undo = 'start' },
  { lab = 'crash', method = 'crash', mark = 'lost', undo = 'start', steered = 2 },
  { no_lab = 'a core has nothing to finish', method = 'stop', mark = 'down', undo = 'start' },
  { lab = 'restart', method = 'start', no_mark = REPAIR },
  { no_lab = UNTIMED, method = 'pause', mark = 'paused', undo = 'resume' },
  { no_lab = UNTIMED, method = 'resume', no_mark = REPAIR },
  { no_lab = UNTIMED, method = 'slow', mark = 'slow script', undo = 'heal' },
  { no_lab = NO_CLOCK, method = 'skew', mark = 'clock ahead', undo = 'skew' },
  { no_lab = NO_CLOCK, method = 'skew', mark = 'clock behind', undo = 'skew' },
  { lab = 'park unpark', no_method = 'a replica parks when its service cannot continue', no_mark = 'no script causes it' },
  -- Elections
  { lab = 'campaign timeout', method = 'campaign', mark = 'candidate', steered = 1 },
  { no_lab = 'no timeout fires by itself', method = 'hold_timeouts', mark = 'timeouts held', undo = 'release_timeouts', steered = 0 },
  { lab = 'advance', method = 'release_timeouts', no_mark = REPAIR, steered = 0 },
  { lab = 'transfer step-down', no_method = "a request does it: c:call('tidelock.transfer', ...)", mark = 'leader' },
  -- Links
  { lab = 'cut', method = 'cut', mark = 'cut', undo = 'reconnect' },
  { lab = 'cut', method = 'partition', mark = 'cut', undo = 'heal' },
  { lab = 'heal', method = 'reconnect', no_mark = REPAIR },
  { lab = 'heal', method = 'heal', no_mark = REPAIR },
  { no_lab = UNTIMED, method = 'slow', mark = 'slow link', undo = 'heal' },
  { no_lab = UNTIMED, method = 'slow', mark = 'slow network', undo = 'heal' },
  { lab = 'drop duplicate', method = 'lose', mark = 'lossy network', undo = 'heal' },
  { lab = 'hold', method = 'hold', mark = 'held', undo = 'release', steered = 1 },
  { lab = 'release', method = 'release', no_mark = REPAIR, steered = 1 },
  { lab = 'hold-entries', method = 'hold_entries', mark = 'entries held', undo = 'release_entries', steered = 2 },
  { lab = 'release-entries', method = 'release_entries', no_mark = REPAIR, steered = 1 },
  { lab = 'deliver', method = 'deliver', no_mark = 'it removes a message', steered = 2 },
  { lab = 'drop', method = 'drop', no_mark = 'it removes a message', steered = 2 },
  { lab = 'link raw', no_method = 'replicas make their own connections and messages', no_mark = 'no script causes it' },
  -- Disks
  { lab = 'hold-disk', method = 'hold_disk', mark = 'disk held', undo = 'release_disk', steered = 1 },
  { lab = 'release-disk persist', method = 'release_disk', no_mark = REPAIR, steered = 1 },
  { lab = 'wipe', method = 'wipe', mark = 'disk wiped' },
  { no_lab = UNTIMED, method = 'slow', mark = 'slow disk', undo = 'heal' },
  { no_lab = UNTIMED, method = 'slow', mark = 'slow snapshots', undo = 'heal' },
  { no_lab = NO_FILES, method = 'fill_disk', mark = 'disk full', undo = 'heal' },
  { no_lab = NO_FILES, method = 'corrupt', no_mark = 'the node shows what follows: it repairs its log, or stays down' },
  { lab = 'fail-disk fail-read', no_method = 'the node stops, as after c:crash', mark = 'down' },
  { lab = 'copy-disk set-back', no_method = 'only a new cluster may start from an old copy: c:restore', no_mark = 'no script causes it' },
  -- Requests and time
  { lab = 'nodes node set', no_method = 'the options of tidelock.cluster set a cluster up', mark = 'node' },
  { lab = 'propose', method = 'call', mark = 'entry' },
  { lab = 'read', method = 'query', mark = 'caller' },
  { lab = 'change abort-change', method = 'change_members', mark = 'learner' },
  { lab = 'compact', method = 'snapshot', mark = 'snapshot' },
  { lab = 'install', no_method = 'a replica installs a snapshot as it arrives', mark = 'snapshot' },
  { lab = 'advance run stabilize', method = 'sleep', no_mark = 'the clock shows it' },
  { lab = 'expect status log wire trace watch', method = 'status', no_mark = 'it changes nothing' },
}

--- Returns the methods of tools/cluster/steering.lua, each with the most arguments that it takes.
---@return table<string, integer>
function faults.steered()
  local methods = {}
  for _, row in ipairs(faults.rows) do
    if row.steered then methods[row.method] = row.steered end
  end
  return methods
end

--- Sets or removes a mark. The next cluster:happened records it.
---@param c table
---@param mark string of a row
---@param node integer? nil for the whole cluster
---@param value boolean|{ ms: number?, share: number? }|nil
function faults.mark(c, mark, node, value)
  c.marks[mark] = c.marks[mark] or {}
  c.marks[mark][node or 0] = value == true and {} or value or nil
end

---@param c table
---@param mark string
---@return boolean
function faults.has(c, mark) return next(c.marks[mark] or {}) ~= nil end

--- Returns true if c:heal would end a fault other than a cut.
---@param c table
---@return boolean
function faults.can_heal(c)
  for _, row in ipairs(faults.rows) do
    if row.undo == 'heal' and faults.has(c, row.mark) then return true end
  end
  for _, ms in pairs(c.links.slowed) do
    if ms > 0 then return true end
  end
  return c.losing == true
end

--- Removes the marks of all faults that a method ends.
---@param c table
---@param method string
function faults.unmark(c, method)
  for _, row in ipairs(faults.rows) do
    if row.undo == method then c.marks[row.mark] = nil end
  end
end

--- A restored cluster has new disks. On virtual time its network and clocks are new, too.
---@param c table
function faults.restored(c)
  c.marks['disk wiped'] = nil
  if c.mode == 'sim' then c.marks = {} end
end

--- Records all marks, if they have changed.
---@param c table
---@param at number? as for recording:add
function faults.record(c, at)
  local marks = {}
  for id = 0, #c.list do
    for _, row in ipairs(faults.rows) do
      local value = (c.marks[row.mark] or {})[id]
      if value then marks[#marks + 1] = { mark = row.mark, node = id > 0 and id or nil, ms = value.ms, share = value.share } end
    end
    for to = 1, #c.list do
      local ms = c.links.slowed[id * 100 + to] or 0
      if ms > 0 then marks[#marks + 1] = { mark = 'slow link', from = id, to = to, ms = ms } end
    end
  end
  local text = marks[1] and c.recording.encode { marks = marks }
  if text ~= c.recorded_marks then c.recording:add('marks', { marks = marks }, at) end
  c.recorded_marks = text
end

return faults
