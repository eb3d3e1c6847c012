-- cli/bench_nodes.lua: finds the nodes that `tidelock bench` measures, or starts some, and keeps its load connected to them.
local client, sys, wire = require 'tidelock.client', require 'tidelock.sys', require 'tidelock.wire'
local address = require 'tidelock.address'

local nodes = {}

local AGAIN_MS = 200 -- to find a node during the run, and between two attempts
local SILENT_S = 1 -- without any answer: perhaps the node hangs
local LEADER_S, LOST_S = 3, 10 -- wait so long for a leader, then take any node; and for any node or answer, then give up

-- Returns the type of the file system of a directory, if its files are in memory only.
local function in_memory(directory)
  local mounts, longest, kind = io.open '/proc/self/mounts', '', nil
  for line in mounts and mounts:lines() or function() end do
    local place, type = line:match '^%S+ (%S+) (%S+)'
    if place and #place >= #longest and (directory .. '/'):sub(1, #place + 1) == (place == '/' and '/' or place .. '/') then
      longest, kind = place, type
    end
  end
  if mounts then mounts:close() end
  return (kind == 'tmpfs' or kind == 'ramfs') and kind
end

-- Starts nodes with these services; nil: with kv. -> the cluster
function nodes.start(count, files, cli)
  local written
  if files then require('cli.start').bundle(files, cli, 1, cli.say)
  else
    local why
    written, why = sys.tmpdir()
    if not written then cli.stop(1, why) end
    local file = assert(io.open(written .. '/kv.lua', 'wb'))
    file:write(require 'tidelock.pages'.file 'examples/kv.lua')
    file:close()
    files = { written .. '/kv.lua' }
  end
  local own, why = require('cli.dev').begin(count, files)
  if written then
    os.remove(written .. '/kv.lua')
    os.remove(written)
  end
  if not own then cli.stop(sys.interrupted() and 130 or 1, cli.lines(why)) end
  local kind = in_memory(own.dir)
  if kind then cli.say('note: ', own.dir, ' is in memory (', kind, '), so no write waits for a disk; choose another place by TMPDIR=DIR') end
  return own
end

-- True if a node answered with an error: it does not tell this client its status.
local function is_refusal(err)
  local ok, refused = wire.unpack(err or '')
  return ok and type(refused) == 'table'
end

-- Asks all nodes at the same time. -> the addresses that answer, the leader's first; true if one of them leads; why one cannot be reached;
-- true if none answers, and one has refused the token: `why` is that refusal then
---@param to string HOST:PORT,...
---@param ms number
function nodes.find(to, ms)
  local asked, found, led, why, denial = {}, {}, 0, nil, nil
  for _, one in ipairs(assert(address.list(to))) do
    local c = client.new(one.name, { timeout = ms })
    c:begin_status()
    asked[#asked + 1] = c
  end
  local deadline = sys.now() + ms / 1000
  for _, c in ipairs(asked) do
    local node, err = c:end_status(deadline)
    if node and c.link.pin and node.cluster ~= c.link.pin then node = nil end
    local leads = node and node.role == 'leader' and node.term > led
    if leads then led = node.term end
    if node or is_refusal(err) then table.insert(found, leads and 1 or #found + 1, c.list[1].name) end
    why, denial = why or c.unreached, denial or (c.denials or 0) > 0 and c.unreached
    c:close()
  end
  return found, led > 0, denial or why, denial and not found[1]
end

-- Opens the connections that the load lacks: to the first address, or with `spread` to all in turn. -> true; nil, why
local turn = 0
function nodes.connect(load, found, spread, ms)
  for _ = 1, load:missing() do
    turn = spread and turn % #found + 1 or 1
    local c = client.new(found[turn], { timeout = ms })
    c.link.follows = not c.link.pin -- the load takes the socket, so no answer to a ping may be pending
    local connected, why = c:connect(ms / 1000)
    if not connected then return nil, why end
    load:connect(c.socket)
    c.socket = nil
  end
  return true
end

-- Follows the leader as clients do: when a node ends, or answers nothing for long while another one leads.
-- at: the address that the load is connected to -> a function to call often; it returns why, once no node can be reached for long;
-- and why, true as soon as the nodes refuse the token
function nodes.follow(load, to, at, spread)
  local look_at, lost_at, heard, heard_at = 0, nil, 0, sys.now()
  return function()
    local now, all = sys.now(), load:counts().heard
    if all ~= heard then heard, heard_at = all, now end
    lost_at = load:missing() > 0 and (lost_at or now) or nil
    if now < look_at or not lost_at and (spread or now < heard_at + SILENT_S) then return end
    local found, leads, why, denied = nodes.find(to, AGAIN_MS)
    if denied then return why, true end
    look_at = sys.now() + AGAIN_MS / 1000
    if not lost_at and leads and found[1] ~= at then
      load:disconnect()
      lost_at = now
    end
    if lost_at and found[1] and (leads or spread or now > lost_at + LEADER_S) then
      at = found[1]
      nodes.connect(load, found, spread, AGAIN_MS)
    end
    local is_silent = not found[1] and now > heard_at + LOST_S
    if is_silent or load:missing() > 0 and now > lost_at + LOST_S then return why or 'no node answers at ' .. to end
  end
end

return nodes
