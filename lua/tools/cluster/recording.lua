-- tools/cluster/recording.lua: the recording of a cluster, `c.recording`: what its nodes, its script and its clients did, in order of time.
--
-- Every view of a run is a function of these lines. lua/help/scripts.md describes their kinds. The nodes report their own events
-- (src/replica/event_log.c), in both modes as JSON lines. This file merges them with the lines that the script adds.
local logs, wire = require 'tools.cluster.logs', require 'tidelock.wire'

local recording = {}
recording.__index = recording

-- The number of lines that are kept of the frequent kinds, and separately of all other kinds, so that load does not displace roles.
local LINES_MAX = 200000
local frequent = { request = true, reply = true, progress = true, shown = true, timer = true, unsynced = true, refusal = true }
local MESSAGES_MAX = 20000
local HOOKS_MAX = 1000 -- for each `what`, so that prints do not displace a decision

---@param line table
---@return string class
---@return integer most how many lines of the class are kept
local function class_of(line)
  if line.kind == 'message' then return 'message', MESSAGES_MAX end
  if line.kind == 'hook' then return line.what, HOOKS_MAX end
  return frequent[line.kind] and 'frequent' or 'rare', LINES_MAX
end

--- Makes an empty recording.
---@param now fun(): number ms since the cluster was opened
---@param read fun(): string?, number? the lines that the nodes have written since the last call, and what to add to their times
---@param has_frames boolean? the nodes are simulated, and report their progress together
function recording.new(now, read, has_frames)
  return setmetatable({ now = now, read = read, lines = {}, calls = {}, followers = {}, counts = { frequent = 0, rare = 0, message = 0 },
    at = 0, up = {}, logs = logs.new(), code = {}, members_index = -1, service_index = -1, removed = {}, hooks = {}, views = {},
    has_frames = has_frames }, recording)
end

-- Returns the part of the cluster's current state that a line sets. A later line with the same subject replaces it.
local function subject(line)
  local kind = line.kind == 'stopped' and 'state' or line.kind
  if kind == 'reply' then return ('reply %s %s'):format(line.ok, line.definite) end
  if kind == 'hook' or kind == 'step_end' then return nil end
  if kind == 'request' or kind == 'script' or kind == 'snapshot' or kind == 'overwritten' or kind == 'message' then return nil end
  return ('%s %s %s'):format(kind, line.node or '', line.pin or line.mount or '')
end

-- Drops the first `count` lines for which matches(line) is true, except those that describe the state at the end of them. The last reply
-- with each outcome is kept too, and counts the dropped ones.
---@param self table
local function drop(self, count, matches)
  local subjects, last, kept = {}, {}, {}
  for i, line in ipairs(self.lines) do
    if count > 0 and matches(line) then
      local name = subject(line)
      if line.kind == 'reply' and last[name] then line.count = (line.count or 1) + (last[name].count or 1) end
      if name then last[name] = line end
      subjects[i], count = name or '', count - 1
    end
  end
  for i, line in ipairs(self.lines) do
    if not subjects[i] or last[subjects[i]] == line then kept[#kept + 1] = line
    else self.counts[class_of(line)] = self.counts[class_of(line)] - 1 end
  end
  self.lines = kept
end

---@param self table
local function append(self, line, at)
  if self.ended then return end
  self.at = math.max(self.at, math.floor(at)) -- a process can be delayed between reading the clock and writing its line
  line.at, self.ended = self.at, line.kind == 'ended'
  local class, most = class_of(line)
  self.lines[#self.lines + 1], self.counts[class] = line, (self.counts[class] or 0) + 1
  if self.counts[class] > most then
    drop(self, most / 2, function(one) return class_of(one) == class end)
    self.lines[1].thinned = true
  end
  for _, follower in ipairs(self.followers) do follower(line) end
  for _, view in ipairs(self.views) do view(line) end
end

-- Every node reports each configuration, deploy and hook, and again after a restart. The first report of the highest index counts.
local merge = {}

function merge.members(self, event, at)
  if event.index <= self.members_index then return end
  self.members_index = event.index
  local names = table.concat(event.voters, ' ') .. ',' .. table.concat(event.learners, ' ')
  if names == self.members then return end
  self.members = names
  for id in pairs(self.removed) do self.removed[id] = true end
  for id in names:gmatch '%d+' do self.removed[tonumber(id)] = false end
  append(self, { kind = 'members', index = event.index, voters = event.voters, learners = event.learners }, at)
end

-- A node that catches up passes through changes that have ended.
function merge.joint(self, event, at)
  if not event.index or event.index > self.members_index then append(self, event, at) end
end

function merge.service(self, event, at)
  if event.index <= self.service_index then return end
  local initial, before, code, mounts = self.service_index < 0, self.code, event.service.mounts, {}
  code['(policy)'], code['(format)'] = event.service.policy, event.service.format
  self.service_index, self.code = event.index, code
  for mount in pairs(code) do mounts[#mounts + 1] = mount end
  for mount in pairs(before) do mounts[#mounts + 1] = not code[mount] and mount or nil end
  table.sort(mounts)
  for _, mount in ipairs(mounts) do
    local old, new = before[mount] or {}, code[mount] or {}
    if old.hash ~= new.hash and not (initial and mount:find '^%(') then -- nobody has deployed the defaults
      append(self, { kind = 'deployed', mount = mount, version = new.version, name = new.name }, at)
    end
  end
end

local PLURALS = { timer = 'timers', expiry = 'expiries', failure = 'failures', emit = 'events', print = 'printed lines',
  decision = 'decisions', wait = 'waits' }

-- Nodes report a running total for each second, each at its own moments.
local function add_omitted(self, event, at)
  local key = event.log .. ' omitted ' .. event.what
  local last = self.hooks[key] or { index = 0 }
  local count = event.omitted - (last.second == event.second and last.omitted or 0)
  if event.index <= last.index or count <= 0 then return end
  self.hooks[key] = event
  local text = ('further %s are not shown'):format(PLURALS[event.what])
  append(self, { kind = 'hook', node = event.node, what = 'omitted', name = event.what, count = count, text = text }, at)
end

function merge.hook(self, event, at)
  if not event.log then return append(self, event, at) end -- it does not come from a node
  if event.omitted > 0 then return add_omitted(self, event, at) end
  local key = event.log .. ' ' .. event.what
  local last = self.hooks[key] or { index = 0 }
  if event.index < last.index then return end
  if event.index == last.index and event.number <= last.number then return end
  self.hooks[key] = event
  append(self, { kind = 'hook', node = event.node, what = event.what, index = event.index, text = event.text }, at)
end

local REPAIRS = {
  entries = 'node %d has repaired its damaged log up to entry %d',
  snapshot = "node %d has repaired its damaged files with a peer's snapshot at entry %d",
  tail = 'node %d has regained all entries that its log may have lost',
}

function merge.repaired(self, event, at)
  local text = REPAIRS[event.how]:format(event.node, event.index)
  append(self, { kind = 'hook', node = event.node, what = 'repair', index = event.index, text = text }, at)
end

function merge.snapshot(self, event, at)
  if event.error and event.error ~= '' then
    local text = ('node %d uses the default format: %s'):format(event.node, event.error)
    append(self, { kind = 'hook', node = event.node, what = 'failure', index = event.index, text = text }, at)
    event.format = 'rows'
  end
  event.error = nil
  append(self, event, at)
end

function merge.state(self, event, at)
  self.up[event.node] = true
  self.logs:state(event)
  append(self, event, at)
end

local function append_logs(self, at)
  for _, line in ipairs(self.logs:changes()) do append(self, line, at) end
end

function merge.progress(self, event, at)
  self.logs:progress(event, self.has_frames)
  if not self.has_frames then append_logs(self, at) end
end

function merge.frame(self, event, at)
  self.logs:frame(event.applied)
  append_logs(self, at)
end

function merge.message(self, event, at)
  event.arrives = event.arrives + at - event.at
  append(self, event, at)
end

function merge.stopped(self, event, at)
  if not self.up[event.node] then return end
  self.up[event.node] = nil
  append(self, event, at)
end

--- Takes in what the nodes have reported, and merges it by time with the calls since the last poll. The cluster calls this while the script
--- waits. After a frame it calls `on_frame`, while the nodes are still in that state.
function recording:poll()
  if self.polling then return end -- a follower may add a line
  local calls, next_call, text, offset = self.calls, 1, self.read()
  if not text and not calls[1] then return end
  self.polling, self.calls = true, {}
  local has_frame = false
  for json in (text or ''):gmatch '[^\n]+' do
    local ok, event = wire.unpack(wire.rough(wire.json_pack(json, true) or '\192'))
    if ok and type(event) == 'table' then -- a full disk can leave a part of a line
      local at, take = event.at + offset, merge[event.kind] or append
      while calls[next_call] and calls[next_call].at <= at do
        append(self, calls[next_call], calls[next_call].at)
        next_call = next_call + 1
      end
      take(self, event, at)
      has_frame = has_frame or event.kind == 'frame'
    end
  end
  for i = next_call, #calls do append(self, calls[i], calls[i].at) end
  self.polling = false
  if has_frame and self.on_frame then self.on_frame() end
end

--- Adds a line at the current time, after all that the nodes have reported so far.
---@param kind string
---@param fields? table becomes the line
---@param at? number the time of the last poll, for a line that must precede what the nodes have reported since
function recording:add(kind, fields, at)
  if not at then self:poll() end
  local line, take = fields or {}, merge[kind] or append
  line.kind = kind
  take(self, line, at or self.now())
end

--- Adds a request or a reply, which has its `kind` and `at`, with the next poll. Reading the nodes' events for each call would slow clients.
---@param line table
function recording:add_call(line) self.calls[#self.calls + 1] = line end

--- Calls f for all lines so far, and then for each new one. f must not wait, and must not change the line.
---@param f fun(line: table)
---@return fun() stop
function recording:follow(f)
  self:poll()
  for _, line in ipairs(self.lines) do f(line) end
  self.followers[#self.followers + 1] = f
  return function()
    local others = {}
    for _, follower in ipairs(self.followers) do others[#others + 1] = follower ~= f and follower or nil end
    self.followers = others
  end
end

--- Calls f for each new line. Unlike a follower, it does not make a simulation record its messages.
---@param f fun(line: table)
function recording:add_view(f) self.views[#self.views + 1] = f end

--- Keeps only the current state, and moves it to time 0. Call it after poll(), when the cluster's time starts again.
function recording:rewind()
  drop(self, math.huge, function() return true end)
  for _, line in ipairs(self.lines) do line.at = 0 end
  self.at = 0
end

--- Records that a node's log is empty now.
---@param id integer
function recording:wiped(id)
  self:poll()
  self.logs:progress { node = id, last = 0, commit = 0, applied = 0, runs = {}, commands = {} }
  append_logs(self, self.now())
end

--- Prepares for a restored cluster, whose log can be shorter than the previous one.
function recording:restored()
  self.members_index, self.service_index, self.members, self.removed, self.logs = -1, 0, nil, {}, logs.new()
  self.hooks = {}
end

-- A call is recorded even if its arguments cannot be sent.
local function json(value)
  local packed = wire.pack(value)
  return packed and wire.pack_json(packed) or 'null'
end

-- These fields come first, in the order of `tidelock sim --trace`. The others follow in alphabetical order.
local ranks = { at = '1', node = '2', kind = '3', what = '4', role = '5', request = '6' }

--- Returns a line as JSON, without a newline.
---@param line table
---@return string
function recording.encode(line)
  local names = {}
  for name in pairs(line) do names[#names + 1] = name end
  table.sort(names, function(a, b) return (ranks[a] or a) < (ranks[b] or b) end)
  for i, name in ipairs(names) do names[i] = ('"%s":%s'):format(name, json(line[name])) end
  return '{' .. table.concat(names, ',') .. '}'
end

--- Returns all lines as the text of a file.
---@return string
function recording:text()
  self:poll()
  local texts = {}
  for i, line in ipairs(self.lines) do texts[i] = recording.encode(line) .. '\n' end
  return table.concat(texts)
end

return recording
