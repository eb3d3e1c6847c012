-- tools/cluster/logs.lua: combines the nodes' reports of their logs into states that Raft allows.
--
-- Each node reports at its own times, so the latest reports side by side would show followers ahead of their leader, and entries that are
-- committed before a majority has them. Three rules prevent that:
--   1. The leader of a term has each entry of that term that another node has, and has committed each that its followers have committed.
--   2. A follower has every entry that the leader reports as acknowledged by it.
--   3. An entry counts as committed once a leader has reported that, together with the acknowledgements.
-- So a log is never longer, and a commit index never higher, than it really was.
-- Simulated nodes report together, in frames, so there the rules matter only for a node that has ended by itself.
local logs = {}
logs.__index = logs

---@class ReportedLog
---@field last integer
---@field runs integer[][] the first index and the term of the last runs of entries
---@field commands? string[] of the last entries
---@field details? { [1]: integer, [2]: string }[] index and text, for some of those entries

function logs.new() return setmetatable({ nodes = {}, ids = {}, committed = 0 }, logs) end

---@param log ReportedLog
---@param index integer
---@return integer? term
local function term_at(log, index)
  local term
  for _, run in ipairs(log.runs) do term = run[1] <= index and run[2] or term end
  return term
end

--- Makes a node's log the part of `log` up to `last`, unless it is that long already.
---@param node table
---@param log ReportedLog
---@param last integer
local function extend(node, log, last)
  if not node.log or node.log.last >= last then return end
  local runs = {}
  for _, run in ipairs(log.runs) do runs[#runs + 1] = run[1] <= last and run or nil end
  node.log = { last = last, runs = runs, details = log.details,
    commands = { unpack(log.commands, 1, math.max(0, #log.commands - (log.last - last))) } }
end

---@param id integer
---@return table
function logs:node(id)
  if not self.nodes[id] then self.nodes[id], self.ids[#self.ids + 1] = { shown = {}, commit = 0, applied = 0 }, id end
  return self.nodes[id]
end

--- Notes a node's role and term. A leader that has died keeps them, because its followers may yet report its last entries.
---@param event table
function logs:state(event)
  local node = self:node(event.node)
  node.leads, node.term = event.role == 'leader', event.term
end

--- Takes a node's report.
---@param event table
---@param has_frames boolean? a frame will say what the node has applied
function logs:progress(event, has_frames)
  local from = self:node(event.node)
  from.log, from.commit = event, event.commit
  if not has_frames then from.applied = event.applied end
  for _, node in pairs(self.nodes) do
    if node.leads and node.term == term_at(event, event.last) then extend(node, event, event.last) end
    if node.leads and node.log and node.term == from.term and node.term == term_at(event, event.commit) then
      node.commit = math.max(node.commit, event.commit)
    end
  end
  for _, match in ipairs(event.matches or {}) do
    local node = self.nodes[match[1]]
    -- Older acknowledgements were handled before, and the follower may have lost its disk since.
    if node and node.term == from.term and match[2] > self.committed then extend(node, event, match[2]) end
  end
  if from.leads and term_at(event, event.commit) == from.term then self.committed = math.max(self.committed, event.commit) end
end

--- Takes a frame: a moment at which the reports of all running nodes are current.
---@param applied integer[][] the id of each, and the last entry that it has applied
function logs:frame(applied)
  for _, pair in ipairs(applied) do
    local node = self:node(pair[1])
    node.applied = pair[2]
    node.commit = math.max(node.commit, node.applied)
    if node.commit > 1 then self.committed = math.max(self.committed, node.commit) end -- each founder commits entry 1 alone
  end
end

--- Returns a `progress` line for each node that has changed since the last call. All but the last are `partial`.
---@return table[] lines
function logs:changes()
  local lines = {}
  for _, id in ipairs(self.ids) do
    local node = self.nodes[id]
    local log, shown = node.log, node.shown
    local commit = log and math.min(node.commit, self.committed, log.last)
    local applied = log and math.min(node.applied, commit)
    if log and (log ~= node.shown_log or commit ~= shown.commit or applied ~= shown.applied) then
      node.shown_log, node.shown = log, { kind = 'progress', node = id, last = log.last, commit = commit,
        applied = applied, runs = log.runs, commands = log.commands,
        details = log.details and log.details[1] and log.details }
      if lines[1] then lines[#lines].partial = true end
      lines[#lines + 1] = node.shown
    end
  end
  return lines
end

return logs
