-- damage_loop.lua: damages logs and snapshots of three nodes under load, and starts them again. All must heal without a command, every
-- acknowledged write must be there, and what clients of a few keys did and were told must be linearizable.
--
--   tidelock run spec/live/damage_loop.lua DAMAGES [SEED]
--
-- A round stops or kills one node, two or all, and damages a file of each. It leaves a copy of everything: no two nodes lose the same entry,
-- only a node that is down alone loses a file or the end of its log, and snapshots are damaged only while a node runs on. It spares the last
-- two frames of a log that it does not cut: a crash may tear those.
-- Two rounds in ten erase the last writes instead, which leaves no evidence. A node that has all committed entries runs on, or starts first.
-- Every tenth round destroys one entry on all nodes. Each must then wait, and name file and offset, until two have their files back.
local sys, history, bit = require 'tidelock.sys', require 'tidelock.history', require 'bit'
local BLOCK, SECTOR, CLIENTS, SNAPSHOT_HEAD = 4096, 512, 3, 1024
local wanted, seed = tonumber(arg[1]), tonumber(arg[2] or 1)
local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', timeout = 3000, direct = true,
  flags = { '--snapshot-entries', '500', '--snapshot-keep', '100', '--election', '400', '--heartbeat', '50' } }
math.randomseed(seed)

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local bytes = file:read('*a')
  file:close()
  return bytes
end

local function write(path, mode, at, bytes)
  local file = assert(io.open(path, mode))
  assert(file:seek('set', at) and file:write(bytes) and file:close())
end

local function number(bytes, at, size)
  local value = 0
  for i = size, 1, -1 do value = value * 256 + bytes:byte(at + i) end
  return value
end

local function files(node, prefix)
  local pipe, paths = assert(io.popen(("ls '%s'/%s* 2>/dev/null"):format(node.data, prefix))), {}
  for path in pipe:lines() do paths[#paths + 1] = path end
  pipe:close()
  return paths
end

-- Lists the frames of a segment (storage/log/log.h): { at, bytes, first, last, term }. Its header counts as one.
local function frames_of(bytes)
  local frames, at = { { at = 0, bytes = 72, first = 1, last = 0 } }, BLOCK
  while at + BLOCK <= #bytes and bytes:sub(at + 9, at + 16) == bytes:sub(17, 24) and number(bytes, at + 32, 4) >= 72 do
    local frame = { at = at, bytes = number(bytes, at + 32, 4), first = 1, last = 0, term = number(bytes, at + 56, 8) }
    if number(bytes, at + 4, 4) == 1 then frame.first, frame.last = number(bytes, at + 40, 8), number(bytes, at + 48, 8) end
    frames[#frames + 1], at = frame, at + math.ceil(frame.bytes / BLOCK) * BLOCK
  end
  return frames
end

local function flip(path, bytes, at) write(path, 'r+b', at, string.char(bit.bxor(bytes:byte(at + 1), 2 ^ math.random(0, 7)))) end

-- Notes the entries of the frames that begin in a range of bytes. -> false if this round has damaged one of them elsewhere
local function claim(struck, frames, from, to)
  for _, frame in ipairs(frames) do
    for index = frame.first, frame.at >= from and frame.at < to and frame.last or 0 do
      if struck[index] then return false end
      struck[index] = true
    end
  end
  return true
end

-- Damages the log of a node that is down. `struck`: the entries that this round has damaged elsewhere. -> whether it did
local function damage_log(node, kind, struck)
  local paths = files(node, 'log-0')
  local path = paths[math.random(#paths)]
  local bytes = read(path)
  local frames = frames_of(bytes)
  local frame = #frames > 2 and frames[math.random(#frames - 2)]
  if kind == 'missing' then return os.remove(path) end
  if not frame then return false end
  local size = kind == 'zeros' and math.min(math.random(8) * BLOCK, frames[#frames - 1].at - frame.at) or 1
  if not claim(struck, frames, frame.at, frame.at + size) then return false end
  if kind == 'cut' then write(path, 'wb', 0, bytes:sub(1, frame.at + math.random(0, BLOCK)))
  elseif kind == 'zeros' then write(path, 'r+b', frame.at, ('\0'):rep(size))
  else flip(path, bytes, frame.at + math.random(frame.bytes) - 1) end
  return true
end

-- Damages the newest snapshot of a node that is down. So many bytes at the beginning are `spared`: they name the members.
local function damage_snapshot(node, kind, spared)
  local path = table.remove(files(node, 'snapshot-0'))
  local bytes = path and read(path) or ''
  if #bytes <= spared then return false end
  local at = math.random(spared, #bytes - 1)
  if kind == 'missing' then return os.remove(path) end
  if kind == 'cut' then write(path, 'wb', 0, bytes:sub(1, at))
  elseif kind == 'zeros' then write(path, 'r+b', at, ('\0'):rep(math.min(BLOCK, #bytes - at)))
  else flip(path, bytes, at) end
  return true
end

local KINDS = { 'flip', 'zeros', 'cut', 'missing' }
local counts = { log = { flip = 0, zeros = 0, cut = 0, missing = 0 }, snapshot = { flip = 0, zeros = 0, cut = 0, missing = 0 } }
local done, written, together, lost, erased = 0, 0, 0, 0, 0

local function count(file, kind) counts[file][kind], done = counts[file][kind] + 1, done + 1 end

-- -> so many nodes, which are down
local function take_down(number_of_nodes)
  local down, first = {}, math.random(3)
  for i = 1, number_of_nodes do down[i] = c:node((first + i) % 3 + 1) end
  for _, node in ipairs(down) do
    if math.random(2) == 1 then node:kill() else node:stop() end
  end
  return down
end

local spoiled = {} -- nodes whose snapshot was damaged. They serve before they have replaced the file.

local function is_whole(node)
  local status = os.execute(("'%s' log verify '%s' >/dev/null 2>&1"):format(sys.exe(), node.data))
  return status == true or status == 0
end

-- -> the entries to spare, as a set: where several nodes are down, those that not all of them have. They may have no other copy.
local function only_copies(down)
  local common = math.huge
  for _, node in ipairs(#down > 1 and down or {}) do
    local last = 0
    for _, path in ipairs(files(node, 'log-0')) do
      local frames = frames_of(read(path))
      for k = 1, #frames do last = frames[k].last > 0 and frames[k].last or last end
    end
    common = math.min(common, last)
  end
  return setmetatable({}, { __index = function(_, index) return index > common end })
end

local function damage_some()
  local down, before = take_down(math.max(1, math.random(5) - 2)), done
  local struck = only_copies(down)
  for _, node in ipairs(down) do
    local alone = #down == 1
    if #down < 3 and math.random(3) == 1 then
      local kind = KINDS[math.random(alone and 4 or 3)]
      if damage_snapshot(node, kind, alone and 0 or SNAPSHOT_HEAD) then
        count('snapshot', kind)
        spoiled[#spoiled + 1] = node
      end
    else
      local kind = KINDS[math.random(alone and 4 or 2)]
      if damage_log(node, kind, struck) then count('log', kind) end
    end
  end
  if done - before > 1 then together = together + 1 end
  for _, node in ipairs(down) do node:start() end
end

-- -> the appends that a node's last file ends with, the newest first; that file
local function last_appends(node)
  local path = table.remove(files(node, 'log-0'))
  local frames, appends = frames_of(read(path)), {}
  while frames[#frames].last > 0 do appends[#appends + 1] = table.remove(frames) end
  return appends, path
end

-- Zeroes the last appends, or one sector of the last one, on the nodes that are down. Of several, it spares the most up-to-date one.
local function erase_tails()
  local down, tails = take_down(math.random(3)), {}
  for _, node in ipairs(down) do
    local appends, path = last_appends(node)
    tails[#tails + 1] = appends[1] and { node = node, appends = appends, path = path, term = appends[1].term, last = appends[1].last }
  end
  table.sort(tails, function(a, b) return a.term > b.term or (a.term == b.term and a.last > b.last) end)
  for i, tail in ipairs(#tails == #down and tails or {}) do
    local newest, oldest = tail.appends[1], tail.appends[math.random(math.min(4, #tail.appends))]
    local from, size = oldest.at, newest.at + newest.bytes - oldest.at
    if math.random(3) == 1 then from, size = newest.at + math.random(0, math.floor((newest.bytes - 1) / SECTOR)) * SECTOR, SECTOR end
    if i > 1 or #down == 1 then
      write(tail.path, 'r+b', from, ('\0'):rep(size))
      done, erased = done + 1, erased + 1
    end
    down[i] = tail.node
  end
  for _, node in ipairs(down) do node:start() end
end

-- Lists the frames with entries in all segments of a node, each with the path of its file.
local function appends_of(node)
  local appends = {}
  for _, path in ipairs(files(node, 'log-0')) do
    for _, frame in ipairs(frames_of(read(path))) do
      frame.path = path
      if frame.last > 0 then table.insert(appends, frame) end
    end
  end
  return appends
end

-- Returns the newest entry that all logs have before their last two appends, if no snapshot includes it, and the appends of each node.
-- Those two tell a node which entry it lacks. A segment that was being created when the node was killed does not.
local function common_entry(nodes)
  local index, included, logs = math.huge, 0, {}
  for i, node in ipairs(nodes) do
    local appends = appends_of(node)
    local target = appends[#appends - 2]
    for _, path in ipairs(files(node, 'snapshot-0')) do included = math.max(included, tonumber(path:match '%x+$', 16)) end
    index = math.min(index, target and target.last or 0)
    logs[i] = appends
  end
  return index > included and index, logs
end

local function destroy_every_copy()
  local down, copies = take_down(3), { {}, {}, {} }
  local index, logs = common_entry(down)
  for i = 1, index and 3 or 0 do
    for _, frame in ipairs(logs[i]) do
      if frame.first <= index and index <= frame.last then
        copies[i][frame.path] = copies[i][frame.path] or read(frame.path)
        write(frame.path, 'r+b', frame.at, ('\0'):rep(frame.bytes))
      end
    end
    count('log', 'zeros')
  end
  for _, node in ipairs(down) do node:start() end
  if not index then return end
  c:wait('all wait, and name file and offset', 60000, function()
    for _, node in ipairs(down) do
      local status = node:status()
      assert(not status or status.leader == 0, 'a node leads without an entry')
      if not status or not status.damage:find 'file log%-%x+, offset %d+.*2 of the other nodes said that they lack it' then return false end
    end
    return true
  end)
  for i = 1, 2 do down[i]:kill() end
  for i = 1, 2 do
    for path, bytes in pairs(copies[i]) do write(path, 'r+b', 0, bytes) end
    down[i]:start()
  end
  lost = lost + 1
end

local function round()
  if written % 10 == 9 then destroy_every_copy()
  elseif written % 5 == 2 then erase_tails()
  else damage_some() end
  c:wait('all have healed', 60000, function()
    for _, node in ipairs(c:nodes()) do
      assert(not node:failed(), node:failed())
      local status = node:status()
      if not status or status.damage ~= '' or status.parked_at ~= 0 or status.ending or status.leader == 0 then return false end
    end
    return true
  end)
  for _, node in ipairs(spoiled) do c:wait('its files are whole', 60000, function() return is_whole(node) end) end
  spoiled = {}
  c:wait('a write is acknowledged', 60000, function() return c:call('kv.set', ('key-%06d'):format(written + 1), written + 1) end)
  written = written + 1
end

local pids, parts = {}, {}

local function stop_clients()
  for _, pid in ipairs(pids) do
    sys.kill(pid, 'KILL')
    sys.wait(pid, true)
  end
  pids = {}
end

local ok, why = pcall(function()
  c:wait_leader {}
  for i = 1, CLIENTS do
    local client = arg[0]:gsub('damage_loop', 'history_client')
    pids[i] = assert(sys.spawn({ sys.exe(), 'run', client, c.to, seed .. '-' .. i, c.dir .. '/history.' .. i }))
  end
  assert(c:call('kv.set', 'begun', true))
  while done < wanted do round() end
  stop_clients()
  c:wait_equal { within = 30000 }
  for i = 1, written do assert(c:query('kv.get', ('key-%06d'):format(i)) == i, 'a write is lost') end
  for i = 1, CLIENTS do parts[i] = read(c.dir .. '/history.' .. i) end
  local verdict = assert(history.check(table.concat(parts)))
  io.stdout:write(history.explain('history', verdict))
  for _, file in ipairs { 'log', 'snapshot' } do
    local n = counts[file]
    io.stdout:write(('%ss: %d flips, %d runs of zeros, %d cut files, %d missing files\n'):format(file, n.flip, n.zeros, n.cut, n.missing))
  end
  io.stdout:write(('%d logs lost their last writes without evidence\n'):format(erased))
  io.stdout:write(('%d rounds: %d damaged several nodes, and %d more left no copy of an entry\n'):format(written, together, lost))
  assert(verdict.verdict == 'linearizable' and verdict.operations > 0, 'the history is not known to be linearizable')
end)
stop_clients()
if not ok then
  io.stdout:write(('failed after %d damages: %s\n'):format(done, tostring(why)))
  for _, node in ipairs(c:nodes()) do io.stdout:write('--- node ', node.id, '\n', node:said():sub(-3000), '\n') end
end
c:close()
return ok and 0 or 1
