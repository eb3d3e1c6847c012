-- tools/replay/past_node.lua: reads the past from a running node, for tools/replay/past.lua. tools/native/past.lua does the same for a
-- directory.
local wire, native, reasons = require 'tidelock.wire', require 'tools.native.past', require 'internal.reasons'

local past_node, methods = {}, {}
methods.__index = methods

local PIECE_BYTES, READY_MS = 1024 * 1024, 1000

-- True if the client's node has all that was acknowledged. One whose disk is full is ready, too: the leader answers for it.
local function is_current(client)
  local function attempt(name)
    local how, err, value, index = client:attempt(name, wire.pack {}, { timeout_ms = READY_MS }, client.now() + READY_MS, { again = true })
    if how == 'answered' and not err then return value, index end
  end
  local _, acknowledged = attempt 'tidelock.ready'
  local list = acknowledged and attempt 'tidelock.past'
  return list and select(2, wire.unpack(list)).last >= acknowledged
end

-- Reads from the first of the client's nodes that is up to date; if none is, from the first that answers. tell(sentence), if given, hears
-- when it goes on with another node.
function past_node.new(client, tell)
  local nodes = #client.list
  for _ = 1, nodes > 1 and nodes or 0 do
    if is_current(client) then break end
    client:close()
    client.at = client.at % nodes + 1
  end
  return setmetatable({ client = client, inbox = native.inbox(), tell = tell, at = client.at }, methods)
end

function methods:close() self.ahead = nil end

-- Sends a request whose answer is read later, so that the node works while this process does. Another request of the client drops it.
local function ask_ahead(self, name, args)
  local client, packed = self.client, wire.pack(args)
  local id, sent = client:post(name, packed, { timeout_ms = math.ceil(client.timeout) }, client.timeout)
  self.ahead = sent and { id = id, socket = client.socket, request = name .. packed } or nil
end

-- Returns the piece that was asked for ahead, until the next call, and its index; nil: ask again.
local function answer_ahead(self, request)
  local client, ahead = self.client, self.ahead
  self.ahead = nil
  if not ahead or ahead.request ~= request or ahead.id ~= client.id or ahead.socket ~= client.socket or client.input ~= '' then return nil end
  local inbox = self.inbox
  local piece, index
  inbox:clear()
  repeat
    local bytes = client.await(client.socket, client.timeout)
    if not bytes or bytes == '' then return client:close() end
    inbox:add(bytes)
    piece, index = inbox:answer(ahead.id)
  until piece ~= nil
  if piece then return piece, index end
  client.input = inbox:text()
end

-- Asks the client's other nodes for records, first those that are up to date. Committed entries are the same on all. The client stays with
-- the node that has them. -> the packed records, the last index; nil: none has them
local function ask_others(client, packed)
  local first, nodes = client.at, #client.list
  for _, any in ipairs { false, true } do
    for step = 1, nodes - 1 do
      client:close()
      client.at = (first + step - 1) % nodes + 1
      if any or is_current(client) then
        local how, err, value, index = client:attempt('tidelock.past_log', packed, { timeout_ms = math.ceil(client.timeout) },
          client.now() + client.timeout, { again = true, patience = READY_MS, leave_at = math.huge })
        if how == 'answered' and not err and select(2, wire.unpack(value)) ~= '' then return value, index end
      end
    end
  end
  client:close()
  client.at = first
end

-- Tells that the client has left a node, if it has. `lack`: the error of the node at `lacking`
local function tell_move(self, lack, lacking)
  local list, at = self.client.list, self.client.at
  if self.tell and (lack or at ~= self.at) then
    self.tell(('%s: %s; going on with %s'):format(list[lack and lacking or self.at].name,
      lack and (reasons.match(lack.message, 'archived_elsewhere') or lack.message) or 'it does not serve now', list[at].name))
  end
  self.at = at
end

-- -> the answer, its index; or nil, why
local function ask(self, name, args)
  local client, packed = self.client, wire.pack(args)
  local value, err, index = client:raw(name, packed, {}, true)
  local lacks, asked = err and err.code == 'NOT_FOUND' and reasons.match(err.message, 'archived_elsewhere'), client.at
  if lacks then value, index = ask_others(client, packed) end
  self.error = not value and err or nil
  if value then
    tell_move(self, err, asked)
    return select(2, wire.unpack(value)), index
  end
  if lacks then
    return nil, ('NOT_FOUND: %s%s (tidelock help debugging)'):format(err.message,
      #client.list > 1 and ', but no other listed node gave it: start those that are down' or ': ask that one with --to')
  end
  return nil, err.code .. ': ' .. (err.message or '')
end

-- As `ask`, for a caller that takes the piece as a slice, too.
local function ask_piece(self, name, args)
  local piece, index = answer_ahead(self, name .. wire.pack(args))
  if piece then return piece, index end
  return ask(self, name, args)
end

local doubts = { NO_LEADER = 'has no leader', PARKED = 'is parked' }

-- -> { base, last, node, snapshots = { { index, bytes }, ... }, warning }. warning: a sentence, if the node may lack acknowledged entries
function methods:list()
  local client = self.client
  for try = 1, 2 do -- again if another node gave the list
    -- Lets a follower catch up with what was acknowledged. A node that cannot still has a past.
    local how, err = client:attempt('tidelock.ready', wire.pack {}, { timeout_ms = READY_MS }, client.now() + READY_MS, { again = true })
    local asked = client.at
    local list, why = ask(self, 'tidelock.past', {})
    if not list then return nil, why end
    self.listed_at = client.at
    local same = how == 'answered' and client.at == asked
    if same and not err then return list end
    if same or try == 2 then
      list.warning = ('node %.0f %s, so newer entries may exist: ask another node with --to'):format(list.node,
        same and doubts[select(2, wire.unpack(err)).code] or 'did not catch up with a leader in time')
      return list
    end
  end
end

-- True if the client has gone to another node since the last list.
function methods:has_moved() return self.client.at ~= self.listed_at end

-- Returns records from `from` on; '': there are none yet. `upto`: the caller will ask for all up to this index, and
-- gives them to tools/native/past.lua alone.
function methods:records(from, bytes, upto)
  local records, last = (upto and ask_piece or ask)(self, 'tidelock.past_log', { from, bytes })
  if not records then return nil, last end
  if upto and last >= from and last < upto then ask_ahead(self, 'tidelock.past_log', { last + 1, bytes }) end
  return records
end

function methods:wait(ms)
  self.client.sleep(ms)
  return true
end

-- Returns the first bytes of a snapshot's file.
function methods:snapshot_front(index) return ask(self, 'tidelock.past_snapshot', { index, 0, 64 * 1024 }) end

function methods:load(start, options)
  local file, offset = native.snapshot_file(), 0
  while offset < start.bytes do
    local piece, why = ask_piece(self, 'tidelock.past_snapshot', { start.index, offset, PIECE_BYTES })
    if not piece then return nil, why end
    if native.size(piece) == 0 then break end
    offset = offset + native.size(piece)
    if offset < start.bytes then ask_ahead(self, 'tidelock.past_snapshot', { start.index, offset, PIECE_BYTES }) end
    file:add(piece)
  end
  return file:build(start.index, options)
end

-- Returns the node's digest after an entry; false: it cannot say.
function methods:digest(index)
  local told, why = ask(self, 'tidelock.past_digest', { index })
  if not told then return nil, why end
  return told.digest ~= '' and told.digest
end

-- Returns { index, part } of what was skipped after the entry `after`.
function methods:skipped(after)
  local told, why = ask(self, 'tidelock.past_digest', { after })
  if not told then return nil, why end
  return told.skipped
end

return past_node
