-- spec/support/newer_relay.lua: makes a node look like one of a later release. Run it with `tidelock run FILE PORT NODE_PORT DIRECTORY`.
--
-- It raises the newest runtime in answers, log entries and snapshots, adds a field to every record, and adds values to the sets that may grow.
-- The service `future` gets an edition that this version cannot load. The values of users pass unchanged.
-- With a further argument `held`, the runtime stays as it is, and the next change of a limit looks like the switch to a later one.
local native, sys, wire = require 'tools.native', require 'tidelock.sys', require 'tidelock.wire'
local ffi, C = native.ffi, native.C

local port, node_port, directory = tonumber(arg[1]), tonumber(arg[2]), arg[3]
local is_held = arg[4] == 'held'
local SEND_S = 60
local NIL = '\192'

-- A path is the request's name, followed by `/FIELD` for each map and `/*` for each list on the way. These lists have Lua patterns of its end.
local USER_VALUES = { 'timers.*/args', '/input', '/result', '/value', '/key', '/data', '/after', '/default', '^tidelock%.batch' }
local MAPS_BY_NAME = { '^tidelock%.commands', '^tidelock%.reach', '/mounts', '/work', '/tasks', '/outcomes', '/rows', '/variables', '/commands',
  '/queries', '/maps', '/indexes', '/roles', '/tags', '/claims', '/require', '/refuse' }
local MAPS_OF_NUMBERS = { '/limits', '^tidelock%.limits', '/tasks/[%w_]+', '/outcomes/[%w_]+', '/flows', '/endings' }

local LATER_RUNTIME = wire.pack(C.RUNTIME_NEWEST + 1)
local NEW_FIELD = wire.pack { text = 'new', list = { 1, 2 } }
local NEW_NOTIFICATION = wire.pack { 2, 'tidelock.later', {} }
local NEW_ERROR = wire.pack { code = 'LATER', message = 'a later error', definite = false }

-- What a list gets as its last element.
local NEW_ELEMENTS = {
  ['tidelock.status/problems'] = { code = 'later', severity = 'later', scope = 'later', message = 'a later problem', advice = 'a later remedy',
    subject = {} },
  ['tidelock.audit'] = { action = 'later', detail = 'a later action', index = 1, time_ms = 1, who = 'somebody' },
  ['tidelock.members_history'] = { index = 1, by = 'later', changes = { { 'later', 1, 0, '' } }, why = 'a later change', done = true,
    configuration = 1 },
  ['shop.tasks.show/history'] = { position = 9, at = 1, kind = 'later' },
}

-- What replaces a value.
local NEW_VALUES = {
  ['tidelock.status/version'] = '9.0.0',
  ['tidelock.commands/future/queries/get/returns'] = { type = 'later', of = { type = 'text' } },
}

local function matches(path, patterns)
  for _, pattern in ipairs(patterns) do
    if path:find(pattern .. '$') then return true end
  end
  return false
end

local function value_of(bytes) return (select(2, wire.unpack(bytes))) end

local function raise_runtime(runtime) return runtime == C.RUNTIME_NEWEST and not is_held and runtime + 1 or runtime end

-- --- MessagePack ---

local function is_map(head) return head >= 0x80 and head <= 0x8F or head == 0xDE or head == 0xDF end
local function is_list(head) return head >= 0x90 and head <= 0x9F or head == 0xDC or head == 0xDD end

local function join(head, count, parts) return string.char(head, math.floor(count / 256), count % 256) .. table.concat(parts) end
local function pack_list(parts) return join(0xDC, #parts, parts) end
local function pack_map(parts) return join(0xDE, #parts / 2, parts) end

local rewrite

local function rewrite_map(parts, path)
  for i = 1, #parts, 2 do parts[i + 1] = rewrite(parts[i + 1], path .. '/' .. value_of(parts[i])) end
  if not matches(path, MAPS_BY_NAME) then
    table.insert(parts, wire.pack 'later')
    table.insert(parts, matches(path, MAPS_OF_NUMBERS) and wire.pack(7) or NEW_FIELD)
  end
  return pack_map(parts)
end

local function rewrite_list(parts, path)
  for i, part in ipairs(parts) do parts[i] = rewrite(part, path .. '/*') end
  if NEW_ELEMENTS[path] then table.insert(parts, wire.pack(NEW_ELEMENTS[path])) end
  return pack_list(parts)
end

function rewrite(bytes, path)
  if matches(path, USER_VALUES) then return bytes end
  if NEW_VALUES[path] then return wire.pack(NEW_VALUES[path]) end
  if is_map(bytes:byte()) then return rewrite_map(wire.parts(bytes), path) end
  if is_list(bytes:byte()) then return rewrite_list(wire.parts(bytes), path) end
  if path:find '/runtime$' then return wire.pack(raise_runtime(value_of(bytes))) end
  -- Commands connect to the addresses that a node names, and must not bypass the relay.
  if value_of(bytes) == '127.0.0.1:' .. node_port then return wire.pack('127.0.0.1:' .. port) end
  return bytes
end

-- --- answers that are bytes ---

local chains = {} -- by index, of the rewritten entries

local function raise_log(records)
  local rest, entry, out = native.slice(records), ffi.new 'struct entry', native.buffer()
  while rest.size > 0 do
    assert(C.entry_decode(rest, entry) == C.STATUS_OK)
    rest.data, rest.size = rest.data + entry.size, rest.size - entry.size
    if entry.kind == C.ENTRY_RUNTIME then
      local _, runtime, others = wire.unpack_first(native.text(entry.payload))
      entry.payload = native.slice(wire.pack(raise_runtime(runtime)) .. others)
    elseif entry.kind == C.ENTRY_LIMIT and is_held then
      entry.kind, entry.payload = C.ENTRY_RUNTIME, native.slice(LATER_RUNTIME)
    end
    local index = tonumber(entry.index)
    C.entry_encode(out, entry, chains[index - 1] or 0)
    chains[index] = entry.chain
  end
  return native.text(out)
end

-- The snapshot must fit into one answer.
local function raise_snapshot(bytes)
  if is_held then return bytes end
  local file = assert(io.open(directory .. '/snapshot.older', 'wb'))
  file:write(bytes)
  file:close()
  os.remove(directory .. '/snapshot.newer')
  assert(os.execute(('%s spec/support/newer_snapshot.lua %s snapshot.older snapshot.newer'):format(os.getenv 'SPEC_LUAJIT', directory)) == 0)
  file = assert(io.open(directory .. '/snapshot.newer', 'rb'))
  local raised = file:read '*a'
  file:close()
  assert(#raised == #bytes, 'the node has announced another size')
  return raised
end

local function raise_edition(bundle) return (bundle:gsub("name = 'future', edition = 2", "name = 'future', edition = 9")) end

local REWRITES_OF_BYTES = { ['tidelock.past_log'] = raise_log, ['tidelock.snapshot_read'] = raise_snapshot,
  ['tidelock.past_snapshot'] = raise_snapshot, ['tidelock.code'] = raise_edition }

-- --- messages ---

local function rewrite_result(bytes, name)
  local is_of_service = not name:find '^tidelock%.' and not name:find '%..*%.'
  if is_of_service then return bytes end
  local value = value_of(bytes)
  if REWRITES_OF_BYTES[name] and type(value) == 'string' and value ~= '' then return wire.pack(REWRITES_OF_BYTES[name](value)) end
  return rewrite(bytes, name)
end

local function rewrite_answer(parts, names)
  if value_of(parts[1]) == 2 then
    local name = value_of(parts[2])
    if name ~= 'tidelock.event' then parts[3] = rewrite(parts[3], name) end
    return pack_list(parts)
  end
  local name = names[parts[2]]
  if name == 'shop.unsure' then parts[3], parts[4] = NEW_ERROR, NIL end
  parts[3] = rewrite(parts[3], 'error')
  parts[4] = rewrite_result(parts[4], name)
  return pack_list(parts) .. NEW_NOTIFICATION
end

local function note_request(parts, names)
  names[parts[2]] = value_of(parts[3])
  return pack_list(parts)
end

-- Passes on the whole messages that have arrived in one direction. Returns false if the connection has ended.
local function pass(direction)
  local bytes, why = direction.from:receive(-1)
  if not bytes then return why == 'timeout' end
  if bytes == '' then return false end
  direction.input = direction.input .. bytes
  while true do
    local first = wire.parts('\145' .. direction.input) -- as a list of one element, which is the first message
    if not first then return true end
    direction.input = direction.input:sub(#first[1] + 1)
    if not direction.to:send(direction.change(wire.parts(first[1]), direction.names), SEND_S) then return false end
  end
end

local listener = assert(sys.listen(port))
local directions = {}
while true do
  local sockets = { listener }
  for direction in pairs(directions) do table.insert(sockets, direction.from) end
  sys.poll(sockets, SEND_S)
  local client = listener:accept()
  local node = client and sys.connect('127.0.0.1', node_port, SEND_S)
  if client and not node then client:close() end -- the node is restarting
  if node then
    local names = {}
    local requests = { from = client, to = node, input = '', names = names, change = note_request }
    local answers = { from = node, to = client, input = '', names = names, change = rewrite_answer }
    directions[requests], directions[answers] = answers, requests
  end
  for direction, opposite in pairs(directions) do
    if not pass(direction) then
      direction.from:close()
      direction.to:close()
      directions[direction], directions[opposite] = nil, nil
    end
  end
end
