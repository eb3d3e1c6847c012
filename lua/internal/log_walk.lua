-- internal/log_walk.lua: walks the log in a directory whose node may run meanwhile.
--
-- A running node packs, reuses and removes files while they are read, and that can look like damage. Damage stays where it is, so an error
-- counts when the next walk has the same one. Packing keeps the records, cuts and resets of a file, and their order. So their number
-- within their file says where a walk goes on.
local node = require 'tidelock.node'

local log_walk = { WALKS_MAX = 20 }

log_walk.RESTLESS = 'the files change faster than they can be read: try again under less load, or stop the node'

local COUNTED = { cut = true, reset = true }

-- As node.walk_log, but `record` gets one more first argument: the record's number in its file. `frame` gets only segments, cuts and resets,
-- and the kind 'gone' with the first and last entry that the node has given back before they were read. Each is told once.
function log_walk.run(dir, record, frame)
  local at_file, told, last = '', 0, nil -- the file that was reached, its items that were told, and the last entry then
  local number, before
  local function is_new(file)
    number = number + 1
    if file < at_file or number <= told then return false end
    told = number
    return true
  end
  local function on_record(file, offset, index, ...)
    if not is_new(file) then return true end
    last = index
    return record(number, file, offset, index, ...)
  end
  local function on_frame(file, offset, kind, first, ends)
    if kind == 'segment' then
      number = 0
      if file <= at_file then return true end
      if last and last < ends and not frame(file, offset, 'gone', last + 1, ends) then return false end
      at_file, told = file, 0
    elseif not COUNTED[kind] or not is_new(file) then
      return true
    end
    last = ends
    return frame(file, offset, kind, first, ends)
  end
  for _ = 1, log_walk.WALKS_MAX do
    local ok, walked, reason = node.walk_log(dir, on_record, on_frame)
    if ok or walked == before then return ok, walked, reason end
    before = walked
  end
  return nil, log_walk.RESTLESS
end

return log_walk
