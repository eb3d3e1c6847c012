-- Makes each ordinary slip in each argument and option of ctx, maps and flows. In edition 2 it is an error, or REASONS says why it is not.
local machine = require 'spec.support.machine'

local ROW, WHERE = '{ n = 1 }', 'function(_, row) return row.n > 0 end'
local LOOP = { limit = '5', reverse = 'true', where = WHERE }

local function with(options, more)
  for name, text in pairs(options) do more[name] = text end
  return more
end

local SELECTION = with(LOOP, { by = "'n'", keys = '1' })
local SELECTOR = { from = '1', to = '5' }
local RANK = { priority = '7', group = "'Some group'" }

-- Correct calls of each function. An argument is the text of an expression, or a table of such texts, each of which slips in turn.
local CALLS = {
  ['ctx.id'] = { {} }, ['ctx.uuid'] = { {} }, ['ctx.map'] = { {} },
  ['ctx.at'] = { { 'ctx.now + 5000', "'tick'" } }, ['ctx.after'] = { { '5000', "'tick'" } }, ['ctx.cancel'] = { { '1' } },
  ['ctx.emit'] = { { "'topic'", "'Some key'", ROW } }, ['ctx.fail'] = { { "'NO'", "'not now'", ROW } }, ['ctx.call'] = { { "'s.idle'" } },
  ['ctx.log'] = { { "'text'" } }, ['ctx.random'] = { { '2', '9' } }, ['ctx.copy'] = { { ROW } },
  ['ctx.task'] = { { "'job'", ROW, RANK } }, ['ctx.task_limit'] = { { "'job'", "'Some group'", { running = '2', per_minute = '9' } } },
  ['ctx.cancel_task'] = { { '1' } }, ['ctx.cancel_flow'] = { { "'open id'" } },
  ['ctx.start'] = { { "'waits'", "'new id'", ROW, { replace = 'true' } } }, ['ctx.signal'] = { { "'open id'", "'go'", ROW } },
  ['ctx.flow'] = { { "'open id'" } },

  ['map:get'] = { { "'a'" } }, ['map:has'] = { { "'a'" } }, ['map:del'] = { { "'a'" } }, ['map:take'] = { { "'a'" } },
  ['map:need'] = { { "'b'", "'NO'", "'not now'" } },
  ['map:put'] = { { "'b'", ROW, { ttl = '5000' } }, { "'b'", ROW, { expires = 'ctx.now + 5000' } } },
  ['map:insert'] = { { "'b'", ROW, { ttl = '5000' } }, { "'b'", ROW, { expires = 'ctx.now + 5000' } } },
  ['map:add'] = { { "'a'", '1', "'n'", { ttl = '5000' } } }, ['map:patch'] = { { "'a'", ROW, { remove = "'note'" } } },
  ['map:update'] = { { "'a'", 'function(row) return row end' } },
  ['map:clear'] = { { { prefix = "'a'" }, { limit = '5' } } }, ['map:len'] = { { { prefix = "'a'" } } },
  ['map:first'] = { { { prefix = "'a'" } } }, ['map:last'] = { { { prefix = "'a'" } } },
  ['map:pairs'] = { { { prefix = "'a'" }, with(LOOP, { after = "'b'" }) } }, ['map:range'] = { { "'a'", "'b'", LOOP } },
  ['map:page'] = { { SELECTION } }, ['map:sum'] = { { with(SELECTION, { field = "'n'" }) } },
  ['map:list'] = { { with(SELECTION, { row = 'function(key) return key end' }) } },
  ['map:by'] = { { "'n'", SELECTOR, LOOP } }, ['map:count'] = { { "'n'", SELECTOR } }, ['map:one'] = { { "'n'", SELECTOR } },

  ['flow.step'] = { { "'one'", 'function() return 1 end' } }, ['flow.task'] = { { "'job'", ROW, RANK } },
  ['flow.tasks'] = { { "{ { 'job', 1 } }" } }, ['flow.sleep'] = { { "'5s'" } }, ['flow.wait'] = { { "'go'", "'5s'" } },
  ['flow.restart'] = { { ROW } },
}

local ANY, KEY = '%S+', { "''", 'false', 'type' }

local function each(places, slips)
  local patterns = {}
  for _, place in ipairs(places) do
    for _, slip in ipairs(slips) do patterns[#patterns + 1] = place .. ' ' .. slip end
  end
  return patterns
end

-- Each reason has patterns for the slips that it explains. A slip is named FUNCTION PLACE SLIP, as in 'map:put 3.ttl nil'.
local REASONS = {
  ['any value may be copied or sent'] = each({ 'ctx.copy 1', 'ctx.emit 3', 'ctx.fail 3', 'ctx.signal 3', 'ctx.start 3', '%a+.task 2',
    'flow.restart 1' }, { ANY }),
  ['it is a valid key, which selects no more than any other'] = each({ 'map:get 1', 'map:has 1', 'map:del 1', 'map:take 1', 'map:need 1',
    'map:put 1', 'map:insert 1', 'map:update 1', 'map:by 2', 'map:count 2', 'map:one 2',
    'map:%a+ 1.keys', 'map:pairs 2.after' }, KEY),
  ['it is a valid first element of keys'] = { 'map:clear 1 false', 'map:first 1 false', 'map:last 1 false', 'map:len 1 false',
    'map:pairs 1 false', 'map:%a+ 1.prefix false', 'map:%a+ 1.prefix type' },
  ['the call asks for a prefix, and every string has the empty one'] = { "map:%a+ 1.prefix ''" },
  ['options are optional, and none of these chooses the keys'] = { 'ctx.start 4 nil', 'ctx.start 4 {}', 'ctx.start 4.replace nil',
    'map:add 4 nil', 'map:%a+ 3 nil', 'map:pairs 2 nil', 'map:clear 2 nil', 'map:%a+ 3 {}', 'map:pairs 2 {}', 'map:clear 2 {}',
    'map:%a+ %d.limit nil', 'map:%a+ %d.reverse nil', 'map:%a+ %d.where nil', 'map:%a+ %d.after nil',
    'map:list 1.row nil', 'map:patch 3.remove nil' },
  ['false is a value of this option'] = { 'ctx.start 4.replace false', 'map:%a+ %d.reverse false' },
  ['a duration in seconds is also one in ms'] = { 'ctx.after 1 seconds', 'map:%a+ %d.ttl seconds', 'flow.%a+ %d seconds' },
  ['a time that has passed is due at once, and specs may start their clock at 0'] = { 'ctx.at 1 duration' },
  ['a string of digits is a duration in ms'] = { 'flow.sleep 1 type', 'flow.wait 2 type' },
  ['a row may hold the id of a timer or a task, or none'] = { 'ctx.cancel 1 nil', 'ctx.cancel_task 1 nil' },
  ['a task needs no priority, group or limit'] = { '%a+.task 3 nil', '%a+.task 3 {}', '%a+.task 3.%a+ nil', 'ctx.task_limit 3 {}',
    'ctx.task_limit 3.[%a_]+ nil' },
  ['a group may be an integer'] = { '%a+.task 3.group type', 'ctx.task_limit 2 type' },
  ['an event needs no key'] = { "ctx.emit 2 ''", 'ctx.emit 2 nil' },
  ['the call is refused all the same'] = { 'ctx.fail 2 %S+', 'map:need 3 %S+' },
  ['it is a bound of the same type'] = { "map:range [12] ''" },
  ['it writes an empty line'] = { "ctx.log 1 ''" },
  ['both are strings, and the result is false'] = { 'ctx.signal 1 swapped' },
  ['the range is empty, as computed bounds may make it'] = { 'map:range 1 swapped' },
  ['a computed list may be empty'] = { 'flow.tasks 1 {}', 'map:patch 2 {}', 'map:patch 3.remove {}' },
  ['it names a field that the row lacks'] = { "map:patch 3.remove ''" },
  ['a step may run for its effects alone'] = { 'flow.step 2 unreturned' },
  ['a flow may wait without a timeout'] = { 'flow.wait 2 nil' },
  ['a filter may return nothing for no, which selects less'] = { 'map:%a+ %d.where unreturned' },
  ['without `by`, the selector applies to row keys'] = { 'map:%a+ 1.by nil' },
}

-- Returns what may stand in the place of an expression by mistake, by the name of the slip.
local function slips_of(text)
  local is_time, is_duration = text:find '^ctx.now', text == '5000' or text == "'5s'"
  local is_number = is_time or tonumber(text)
  return { ['nil'] = 'nil', ['false'] = 'false', ["''"] = "''", ['{}'] = '{}',
    type = is_number and ('tostring(%s)'):format(text) or text:find "^'" and '7' or "'x'",
    seconds = is_time and 'math.floor(ctx.now / 1000) + 5' or is_duration and '5' or nil,
    time = is_duration and '1700000005000' or nil, duration = is_time and '5000' or nil,
    unreturned = text:find '^function' and text:gsub('return', 'local _ =') or nil }
end

local function text_of(argument)
  if type(argument) == 'string' then return argument end
  local fields = {}
  for name, text in pairs(argument) do fields[#fields + 1] = name .. ' = ' .. text end
  return '{ ' .. table.concat(fields, ', ') .. ' }'
end

-- Returns the correct call, and the calls with one slip each by their names.
local function calls_of(name, arguments)
  local out = {}
  local function call(changed)
    local texts = {}
    for i, argument in ipairs(arguments) do texts[i] = text_of(changed[i] or argument) end
    return ('%s(%s)'):format(name, table.concat(texts, ', '))
  end
  for i, argument in ipairs(arguments) do
    for slip, text in pairs(slips_of(text_of(argument))) do out[('%s %d %s'):format(name, i, slip)] = call { [i] = text } end
    for option, right in pairs(type(argument) == 'table' and argument or {}) do
      for slip, text in pairs(slips_of(right)) do
        out[('%s %d.%s %s'):format(name, i, option, slip)] = call { [i] = with({ [option] = text }, with(argument, {})) }
      end
    end
    if i > 1 then out[('%s %d swapped'):format(name, i - 1)] = call { [i - 1] = argument, [i] = arguments[i - 1] } end
  end
  return call {}, out
end

local SERVICE = [[
local s = { name = 's', version = 1, commands = { idle = function() end }, queries = {}, timers = { tick = function() end },
  tasks = { job = {} }, state = { rows = { row = 'n:int [note]', index = { n = 'n' } } },
  flows = { waits = function(flow) flow.wait 'go' end } }
local calls = { %s }
local function run(number, ctx, map, flow)
  local result = calls[number](ctx, map, flow)
  if type(result) == 'function' then result() end
end
function s.init(ctx)
  ctx.db.rows:put('a', { n = 1, note = 'x' })
  ctx.start('waits', 'open id')
end
function s.flows.slips(flow, input)
  flow.sleep(1) -- a flow must have waited before it restarts
  if type(input) == 'table' and input.number then run(input.number, nil, nil, flow) end
end
function s.commands.start(ctx, number) ctx.start('slips', 'slip ' .. number, { number = number }) end
function s.queries.error(ctx, number) return ctx.flow('slip ' .. number).error end
function s.commands.run(ctx, number) run(number, ctx, ctx.db.rows) end
return s]]

-- Makes each call on the same rows. Returns their errors, by the text of the call. The refusal that a call asks for does not count.
local function errors_of(calls)
  local functions = table.concat(calls, '\n'):gsub('[^\n]+', 'function(ctx, map, flow) return %0 end,')
  local m, errors = machine.new { s = SERVICE:format(functions) }, {}
  for number, call in ipairs(calls) do
    local err
    if call:find '^flow' then
      m:cost('s.start', number)
      for _ = 1, 2 do
        m.now = m.now + 1
        m:due()
      end
      err = m:query('s.error', number)
    else
      local ok, answer = m.own:try('s.run', machine.pack { number }, nil, m.now)
      err = not ok and machine.unpack(answer)
    end
    errors[call] = err and err.code ~= 'NO' and err.code .. ': ' .. err.message or nil
  end
  m.own:close()
  return errors
end

-- Returns the names of the functions in a table of members.
local function functions_of(path, macro, prefix)
  local file = assert(io.open(path))
  local rows, names = file:read '*a':match('#define ' .. macro .. '%(X%)(.-[^\\])\n'), {}
  file:close()
  for name, kind in rows:gmatch ' X%(([%w_]+), (%u+)' do
    names[#names + 1] = (kind == 'FUNCTION' or kind == 'INDEXED') and prefix .. name or nil
  end
  return names
end

describe('in edition 2', function()
  local correct, slipped, slips = {}, {}, {}
  for name, calls in pairs(CALLS) do
    for _, arguments in ipairs(calls) do
      local right, wrong = calls_of(name, arguments)
      correct[#correct + 1] = right
      for slip, call in pairs(wrong) do slips[#slips + 1], slipped[#slipped + 1] = slip, call end
    end
  end

  it('each function has a correct call in the table', function()
    local names = {}
    for _, list in ipairs { functions_of('src/script/host/ctx.h', 'CTX_MEMBERS', 'ctx.'),
      functions_of('src/script/host/ctx.h', 'FLOW_MEMBERS', 'flow.'), functions_of('src/script/host/map_methods.h', 'MAP_METHODS', 'map:') } do
      for _, name in ipairs(list) do names[name] = CALLS[name] or 'add a call to CALLS' end
    end
    assert.same(names, CALLS)
    assert.same({}, errors_of(correct))
  end)

  it('each slip is an error, or has a reason', function()
    local wrong, used = {}, {}
    local function is_explained(slip)
      local found = false
      for _, patterns in pairs(REASONS) do
        for _, pattern in ipairs(patterns) do
          if slip:find('^' .. pattern .. '$') then used[pattern], found = true, true end
        end
      end
      return found
    end
    local errors = errors_of(slipped)
    for i, call in ipairs(slipped) do
      if not errors[call] and not is_explained(slips[i]) then wrong[#wrong + 1] = slips[i] .. ' is silent: ' .. call end
    end
    for _, patterns in pairs(REASONS) do
      for _, pattern in ipairs(patterns) do wrong[#wrong + 1] = not used[pattern] and pattern .. ' explains no slip; remove it' or nil end
    end
    table.sort(wrong)
    assert(#wrong == 0, table.concat(wrong, '\n'))
  end)
end)
