-- tools/sim/exhaustive/order.lua: one order of steps (tools/sim/exhaustive/search.lua): plays it, tells it in words, and writes it as a script.
local escape, packed, wire = require 'internal.escape', require 'tools.packed', require 'tidelock.wire'
local spaces, world = require 'tools.sim.exhaustive.space', require 'tools.sim.exhaustive.world'
local duration_text = require 'internal.duration_text'
local sorted, timer_title = require 'internal.names'.sorted, require 'internal.timer_title'

local order = {}

local SHOWN_BYTES = 200

-- --- words ---------------------------------------------------------------------------------------------------------------------------

--- Shows a packed value in one line.
function order.shown(bytes)
  local text = wire.pack_json(bytes)
  return escape.line(#text > SHOWN_BYTES and text:sub(1, SHOWN_BYTES) .. '...' or text)
end

--- Shows a call: 'bank.open "ann" 10'.
function order.call_text(call)
  local words = { escape.line(call.name) }
  for i, value in ipairs(wire.parts(call.args)) do words[i + 1] = order.shown(value) end
  return table.concat(words, ' ')
end

local function outcome(ok, answer)
  if ok then return answer == packed.NIL and ' -> ok' or ' -> ' .. order.shown(answer) end
  return ' -> ' .. escape.line((('%s: %s'):format(answer.code, answer.message or ''):gsub(': $', '')))
end

-- Names the timers and handlers that have run since the last call.
local function ran(w)
  local names = {}
  for name in (w.ran or ''):gmatch '[^\n]+' do
    local mount, part = name:match '^([^.]*)%.(.*)$'
    names[#names + 1] = part == 'on_expire' and 'a row of ' .. mount .. ' expires'
      or timer_title(name) and timer_title(name) .. ' runs'
      or part ~= 'on_session_end' and 'the timer ' .. name .. ' fires' or nil
  end
  w.ran = nil
  return table.concat(names, ', ')
end

-- --- playing -------------------------------------------------------------------------------------------------------------------------

local notes = { lost = '; the answer is lost', late = '; the client has sent it twice, and one copy is late' }

-- Each takes a step. -> the state, a failure, the step in words
local play = {}

function play.call(w, state, step)
  local call, client = step.call, step.client or 1
  local ok, answer, failure, changed = w:send(state, call, client)
  local text = ((call.session or call.allow) and ('client %d: '):format(client) or '') .. order.call_text(call) .. outcome(ok, answer)
    .. (notes[step.fault] or '')
  return w:sent(state, call, client, ok and answer, step.fault, changed), failure, text
end

function play.again(w, state, step)
  for at, request in ipairs(state.clients.open) do
    if request.step == step.again then
      local after, failure, ok, answer = w:again(state, at)
      return after, failure, (request.fault == 'lost' and 'the client sends step %d again: ' or 'the late copy of step %d arrives: ')
        :format(step.again) .. order.call_text(request.call) .. outcome(ok, answer)
    end
  end
  error(('steps[%d]: again: expects the number of an earlier step that has a fault, and has not come again yet'):format(state.steps + 1), 0)
end

function play.wait(w, state, step)
  local after, failure = w:wait(state, step.wait)
  local happened = ran(w)
  if step.wait == 0 and happened ~= '' then return after, failure, happened end
  return after, failure, duration_text(step.wait) .. ' later' .. (happened ~= '' and ': ' .. happened or '')
end

function play.failover(w, state, step)
  local after, failure = w:failover(state, step.failover)
  local overdue = not w.parked and w:until_due(after) == 0
  return after, failure, ('the leader crashes, and the next one begins %s later%s'):format(duration_text(step.failover),
    overdue and '; a deadline has passed, and its entry is not written yet' or '')
end

function play.crash(w, state, step)
  if not state.clients.sessions[step.crash] then return state, nil, 'a client without a session crashes' end
  local after, failure = w:crash(state, step.crash)
  ran(w)
  return after, failure, ('client %d crashes, and its session ends'):format(step.crash)
end

local function kind_of(step)
  for _, kind in ipairs { 'call', 'again', 'wait', 'failover', 'crash' } do if step[kind] then return kind end end
end

--- Plays steps on a new machine, until one fails. -> the failure or nil; the steps in words
function order.play(space, steps)
  local w, lines = world.new(space, { tells = true }), {}
  local state, failure = w:begin()
  for i, step in ipairs(steps) do
    if failure then break end
    state, failure, lines[i] = play[kind_of(step)](w, state, step)
    state.steps = i
  end
  w:close()
  return failure, lines
end

--- Reads the steps of a script. Raises an error that names a wrong one.
function order.read(space, list)
  local steps = {}
  for i, given in ipairs(list) do
    local where, kind = ('steps[%d]'):format(i), type(given) == 'table' and kind_of(given)
    local function hold(good, text) if not good then error(where .. ': ' .. text, 0) end end
    local function is_whole(value, low, high) return type(value) == 'number' and value % 1 == 0 and value >= low and value <= high end
    hold(kind, 'expects call, again, wait, failover or crash')
    for name in pairs(given) do
      hold(name == kind or kind == 'call' and (name == 'client' or name == 'fault'), ('%s does not go with %s'):format(tostring(name), kind))
    end
    hold(kind == 'call' or is_whole(given[kind], 0, 2 ^ 53 - 1), kind .. ': expects a whole number')
    hold(kind ~= 'wait' or given.wait <= world.WAIT_MAX, 'wait: expects at most ten years, in ms')
    hold(given.fault == nil or notes[given.fault], "fault: expects 'lost' or 'late'")
    hold(given.client == nil or is_whole(given.client, 1, space.clients > 0 and space.clients or math.huge), 'client: there is no such client')
    steps[i] = { [kind] = kind == 'call' and spaces.call(space, given.call, where) or given[kind], client = given.client, fault = given.fault }
    hold(not (given.fault and steps[i].call.query), 'a query has no fault')
  end
  return steps
end

-- --- a script ------------------------------------------------------------------------------------------------------------------------

-- Returns Lua for a packed value.
local function literal(bytes)
  if bytes == packed.NIL then return 'nil' end
  local value = select(2, wire.unpack(bytes))
  if type(value) == 'string' then return escape.lua(value) end
  if type(value) == 'number' then return ('%.17g'):format(value) end
  if type(value) ~= 'table' then return tostring(value) end
  local parts, words = wire.parts(bytes), {}
  if #parts == 0 then return bytes == wire.pack {} and '{}' or "require 'tidelock.json'.decode '{}'" end
  for i = 1, #parts, value[1] == nil and 2 or 1 do
    words[#words + 1] = value[1] == nil and ('[%s] = %s'):format(literal(parts[i]), literal(parts[i + 1])) or literal(parts[i])
  end
  return '{ ' .. table.concat(words, ', ') .. ' }'
end

local function call_literal(call)
  local words = { escape.lua(call.name) }
  for i, value in ipairs(wire.parts(call.args)) do words[i + 1] = literal(value) end
  return '{ ' .. table.concat(words, ', ') .. ' }'
end

local function step_literal(step)
  local kind = kind_of(step)
  if kind ~= 'call' then return ('{ %s = %.0f }'):format(kind, step[kind]) end
  return ('{ call = %s%s%s }'):format(call_literal(step.call),
    (step.call.session or step.call.allow) and ', client = ' .. step.client or '', step.fault and ', fault = ' .. escape.lua(step.fault) or '')
end

--- Returns the text of a script that plays the steps. files: the service and those that it calls, as paths from the script's directory
function order.script(space, steps, files, failure)
  local lines = { ('-- %s: %s'):format(escape.line(files[1]), escape.line(failure)), "assert(require 'tidelock.sim'.play {",
    ('  service = %s, seed = %.0f,%s'):format(escape.lua(files[1]), space.seed,
      space.clients > 0 and (' clients = %d,'):format(space.clients) or '') }
  local function add(name, list, show)
    if #list == 0 and name ~= 'steps' then return end
    lines[#lines + 1] = ('  %s = {'):format(name)
    for _, one in ipairs(list) do lines[#lines + 1] = '    ' .. show(one) .. ',' end
    lines[#lines + 1] = '  },'
  end
  add('others', { unpack(files, 2) }, escape.lua)
  add('once', order.once(space), escape.lua)
  add('before', space.before, call_literal)
  add('steps', steps, step_literal)
  return table.concat(lines, '\n') .. '\n})\n'
end

--- Returns the sorted names of the commands that must not take effect twice.
function order.once(space) return sorted(space.once) end

return order
