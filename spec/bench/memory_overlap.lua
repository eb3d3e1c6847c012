-- memory_overlap.lua: follows the status of a node under load, for memory_peaks.lua. It counts the entries that the node applies while a
-- snapshot holds its state, because a peak proves nothing if the snapshots fell between the writes.

---@class bench.overlap
---@field node table of memory_servers.lua
---@field entries integer the most that were applied during one snapshot
---@field snapshots integer that have ended, and during which entries were applied
---@field state_bytes integer the largest state
---@field pauses? integer nil: this version has none
---@field pause_ms? integer the longest; the status leaves out those below 100 ms
---@field private taking? { taken: integer, first?: integer, last: integer } the applied indexes that were seen during the present snapshot
local overlap = {}
overlap.__index = overlap

---@return bench.overlap
function overlap.new(node)
  return setmetatable({ node = node, entries = 0, snapshots = 0, state_bytes = 0 }, overlap)
end

---@private
function overlap:note_pauses(pauses)
  self.pauses = pauses.count
  self.pause_ms = math.max(self.pause_ms or 0, pauses.last_ms, pauses.present_ms)
end

-- A full node can fill its room and pause between two samples. So only the snapshot's index tells when it began.
---@private
function overlap:note_end(snapshot)
  local entries = self.taking.last - snapshot.index
  self.taking = nil
  if entries <= 0 then return end
  self.entries = math.max(self.entries, entries)
  self.snapshots = self.snapshots + 1
end

---@private
function overlap:note_progress(status)
  local taking = self.taking or { taken = status.snapshot.taken, last = 0 }
  self.taking = taking
  taking.last = status.applied
  -- Until the state is frozen, the percentage is 0 or still that of the previous snapshot.
  local is_frozen = taking.first or status.snapshot.percent % 100 > 0
  if not is_frozen then return end
  taking.first = taking.first or status.applied
  self.entries = math.max(self.entries, taking.last - taking.first)
end

--- Takes one sample.
---@param counts? fun(status: table): boolean whether the entries at this moment count; by default all do
---@return table status
function overlap:sample(counts)
  local status = self.node:status()
  self.state_bytes = math.max(self.state_bytes, status.memory.state)
  if status.memory_pauses then self:note_pauses(status.memory_pauses) end
  if self.taking and status.snapshot.taken > self.taking.taken then self:note_end(status.snapshot) end
  local is_counted = not counts or counts(status)
  if status.snapshot.doing == 'taking' and is_counted then self:note_progress(status) end
  return status
end

return overlap
