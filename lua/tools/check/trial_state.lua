-- tools/check/trial_state.lua: a state of a service on which a trial calls commands. It knows the rows, lets time pass, and sends calls.
local test, wire = require 'tidelock.test', require 'tidelock.wire'

local state_of = {}

local DAY = 86400000
local TIMES = { 1, 10, 1000, 60000, 3600000, DAY, 31 * DAY, 36600 * DAY } -- the last one ends all that people agree on
local SHORT, TIDE = 4, 40 -- of these; calls for which no time passes, then short ones, then any
local DUE_MAX, SESSION_MS = 50, DAY
local USER_MAX = 48 -- bytes of a client's name
local VALUES_EACH = 5 -- looks at supposed rows between two after which calls take values from them
local RELATE_FROM, RELATE_EACH = 300, 6 -- calls before relations of rows are learned; looks between two lessons

-- Returns a row from its bytes.
local function row_of(run, state, bytes)
  local row = select(2, wire.unpack(bytes))
  local map = row[1] .. '.' .. row[2]
  if not state.filled[map] then state.idle = 0 end
  run.filled[map], state.filled[map], row.id = true, true, map .. wire.pack(row[3])
  if not state.supposes then run.rows:learn(map, row[3], row[4], state.host.clock, state.by_id[row.id], state.given) end
  state.by_id[row.id], state.written[map], state.fresh[#state.fresh + 1] = row[4], true, row
  return row
end

--- Learns what the rows are now. `fresh` gets those that are new or changed, and `written` their maps.
function state_of.look(run, state)
  local rows, all = {}, {}
  state.written, state.fresh = {}, {}
  for i, bytes in ipairs(wire.parts(state.host.machine:rows())) do
    rows[i] = state.rows[bytes] or row_of(run, state, bytes)
    all[bytes] = rows[i]
  end
  state.rows, state.list, state.looks = all, rows, state.looks + 1
  if not run.supposes or state.looks % VALUES_EACH == 0 then state.values:learn_rows(rows) end
  state.given = {}
  if run.relates and run.steps > RELATE_FROM and state.looks % RELATE_EACH == 0 then run.relations:learn(rows) end
end

--- Lets some time pass, or all until a timer, a row or a session is due. For some calls none passes, and then little: much ends in a day.
function state_of.pass_time(run, state)
  local h = state.host
  local due = h.machine:next_due()
  local tide = run.tide or math.floor(run.steps / TIDE) % 3
  if tide == 0 then return end
  if tide == 1 then h.clock = h.clock + TIMES[state.draw(SHORT)]
  elseif due and state.draw(2) == 1 then h.clock = math.max(due, h.clock)
  else h.clock = h.clock + TIMES[state.draw(#TIMES)] end
  for _ = 1, DUE_MAX do
    if not due or due > h.clock then return end
    h:step { op = 'due' }
    state_of.look(run, state)
    due = h.machine:next_due()
  end
end

-- Returns the ticket of one of two sessions, which are opened when they are needed.
local function ticket_of(state)
  local which = state.draw(2)
  local session = state.sessions[which]
  if not session or state.host.clock >= session.ends then
    local ok, bytes = state.host:step { op = 'session', what = { 'open', SESSION_MS } }
    if not ok then return nil end
    session = { id = select(2, wire.unpack(bytes)), seq = 0, ends = state.host.clock + SESSION_MS }
    state.sessions[which] = session
  end
  session.seq = session.seq + 1
  return { session.id, session.seq, math.max(1, session.seq - 3) }
end

--- Makes a call.
---@return boolean ok
---@return any answer or the error
function state_of.call(state, command, list)
  local h = state.host
  local ticket = (command.session or state.draw(8) == 1) and ticket_of(state) or nil
  if state.draw(4) == 1 then state.users[state.draw(2)] = state.values:user() end
  local user = state.users[state.draw(3)] or ''
  h.user = user ~= '' and #user <= USER_MAX and user or nil
  local ok, bytes = h:step { op = 'call', name = command.name, args = test.pack_list(list.n, list), list = list, ticket = ticket }
  h.user = nil
  for i = 1, ok and list.n or 0 do if list[i] ~= nil then state.given[list[i]] = true end end
  return ok, select(2, wire.unpack(bytes or '\192'))
end

--- Notes the row that a call did not find.
function state_of.note_missed(state, name, list, err)
  local data = type(err) == 'table' and type(err.data) == 'table' and err.data or {}
  state.missed[name] = data.map and data.key ~= nil and { list = list, row = data } or nil
end

local function escape(text) return (text:gsub('%W', '%%%0')) end

--- Returns an error's text without the arguments of the call and without numbers: as often as these change, it says the same.
function state_of.shape(err, list)
  local text = tostring(err.message)
  for i = 1, list.n do
    if type(list[i]) == 'string' and list[i] ~= '' then text = text:gsub(escape(list[i]), '*') end
  end
  return ('%s: %s'):format(err.code, text:gsub('%d+', '#'):gsub('row .*', 'row'))
end

return state_of
