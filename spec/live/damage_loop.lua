-- damage_loop.lua: damages the logs of three nodes under load, and starts them again. All must heal without a command, every acknowledged
-- write must be there, and what clients of a few keys did and were told must be linearizable.
--
--   tidelock run spec/live/damage_loop.lua DAMAGES [SEED]
--
-- A round stops or kills one node, two or all, and damages each. It leaves a copy of every entry: only one node of a round loses more than
-- a bit, and no two lose a bit of the same entry. It spares the last two frames of a file that it does not cut: a crash may tear those.
local sys, history, bit = require 'tidelock.sys', require 'tidelock.history', require 'bit'
local BLOCK, CLIENTS = 4096, 3
local wanted, seed = tonumber(arg[1]), tonumber(arg[2] or 1)
local c = require 'tidelock.cluster' { nodes = 3, machines = { kv = 'examples/kv.lua' }, mode = 'live', timeout = 3000, direct = true,
  flags = { '--snapshot-entries', '3000', '--snapshot-keep', '100', '--election', '400', '--heartbeat', '50' } }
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

local function segments(node)
  local pipe, paths = assert(io.popen(("ls '%s'/log-0*"):format(node.data))), {}
  for path in pipe:lines() do paths[#paths + 1] = path end
  pipe:close()
  return paths
end

-- Lists the frames of a segment (storage/log.h): { at, bytes, first, last }. Its header counts as one.
local function frames_of(bytes)
  local frames, at = { { at = 0, bytes = 72, first = 1, last = 0 } }, BLOCK
  while at + BLOCK <= #bytes and bytes:sub(at + 9, at + 16) == bytes:sub(17, 24) and number(bytes, at + 32, 4) >= 72 do
    local frame = { at = at, bytes = number(bytes, at + 32, 4), first = 1, last = 0 }
    if number(bytes, at + 4, 4) == 1 then frame.first, frame.last = number(bytes, at + 40, 8), number(bytes, at + 48, 8) end
    frames[#frames + 1], at = frame, at + math.ceil(frame.bytes / BLOCK) * BLOCK
  end
  return frames
end

-- Damages a node that is down. `struck`: the entries that this round has damaged elsewhere. -> whether it did
local function damage(node, kind, struck)
  local paths = segments(node)
  local path = paths[math.random(#paths)]
  local bytes = read(path)
  local frames = frames_of(bytes)
  local frame = #frames > 2 and frames[math.random(#frames - 2)]
  if kind == 'missing' then return os.remove(path) end
  if not frame then return false end
  if kind == 'cut' then
    write(path, 'wb', 0, bytes:sub(1, frame.at + math.random(0, BLOCK)))
  elseif kind == 'zeros' then
    write(path, 'r+b', frame.at, ('\0'):rep(math.min(math.random(8) * BLOCK, frames[#frames - 1].at - frame.at)))
  else
    for index = frame.first, frame.last do
      if struck[index] then return false end
      struck[index] = true
    end
    local at = frame.at + math.random(frame.bytes) - 1
    write(path, 'r+b', at, string.char(bit.bxor(bytes:byte(at + 1), 2 ^ math.random(0, 7))))
  end
  return true
end

local counts, done, written = { flip = 0, zeros = 0, cut = 0, missing = 0 }, 0, 0

local function round()
  local down, first, struck = {}, math.random(3), {}
  for i = 1, math.max(1, math.random(12) - 9) do down[i] = c:node((first + i) % 3 + 1) end
  for _, node in ipairs(down) do
    if math.random(2) == 1 then node:kill() else node:stop() end
  end
  for _, node in ipairs(down) do
    local kind = #down > 1 and 'flip' or ({ 'zeros', 'cut', 'missing' })[math.random(3)]
    if damage(node, kind, struck) then counts[kind], done = counts[kind] + 1, done + 1 end
  end
  for _, node in ipairs(down) do node:start() end
  c:wait('all have healed', 60000, function()
    for _, node in ipairs(c:nodes()) do
      assert(not node:failed(), node:failed())
      local status = node:status()
      if not status or status.damage ~= '' or status.ending or status.leader == 0 then return false end
    end
    return true
  end)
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
  local mended = 0
  for _, node in ipairs(c:nodes()) do mended = mended + node:status().mended end
  io.stdout:write(history.explain('history', verdict), ('%d flips, %d runs of zeros, %d cut files, %d missing files; %d logs were mended\n')
    :format(counts.flip, counts.zeros, counts.cut, counts.missing, mended))
  assert(verdict.verdict == 'linearizable' and verdict.operations > 0, 'the history is not known to be linearizable')
end)
stop_clients()
if not ok then
  io.stdout:write(('failed after %d damages: %s\n'):format(done, tostring(why)))
  for _, node in ipairs(c:nodes()) do io.stdout:write('--- node ', node.id, '\n', node:said():sub(-3000), '\n') end
end
c:close()
return ok and 0 or 1
