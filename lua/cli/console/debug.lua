-- cli/console/debug.lua: the verbs of `tidelock at` that stop at lines of Lua, and look around there.
--
-- The console goes on within a stopped line (debug.stopped), until a verb says at which pace the service shall go on.
local cli, escape, show = require 'cli.cli', require 'internal.escape', require 'cli.console.show'
local sources, values = require 'cli.console.sources', require 'cli.console.values'

local debug = {}

local AROUND, BREAKPOINTS_MAX, LOCALS_DEPTH, LOCAL_WIDTH, LINE_MAX = 5, 100, 2, 160, 2 ^ 31 - 1

local function place(one) return ('%s:%d'):format(escape.line(one.file), one.line) end
debug.place = place

local function lines_of(console, file, mount)
  local _, text = sources.find(sources.files(console, mount), file)
  return sources.lines(text or '')
end

local function need_stop(console)
  return console.backend.stop or cli.stop(2, 'no line is stopped: `step` stops at the next one, `continue` at a breakpoint')
end

-- Returns the text and the record that say where the chosen frame of a stop is.
function debug.describe(console, stop)
  local frame = stop.frames[stop.frame]
  local lines = lines_of(console, frame.file, stop.mount)
  return ('%s%s\n%s'):format(place(frame), frame.name ~= '' and ' in ' .. escape.line(frame.name) or '', sources.show(lines, frame.line, '>')),
    { file = frame.file, line = frame.line, source = lines[frame.line], frame = stop.frame, within = stop.within }
end

-- Prints where a service has stopped, and takes lines until one lets it go on. within: what runs -> the pace at which it goes on
function debug.stopped(console, within, is_first)
  local backend = console.backend
  local stop = backend.debugger:stack()
  stop.frame, stop.within, backend.stop = 1, within, stop
  local text, record = debug.describe(console, stop)
  console:print((is_first and within .. '\n' or '') .. text, { stop = record })
  console:serve(function() return stop.pace end)
  backend.stop = nil
  return stop.pace or 'nowhere'
end

-- --- breakpoints ---

-- Reads FILE:LINE, FILE, or LINE of the file that is stopped. -> the file's name, its text, the line or nil
local function read_place(console, word)
  local stop = console.backend.stop
  local file, line = word:match '^(.+):(%d+)$'
  if word:find '^%d+$' then
    file, line = stop and stop.frames[stop.frame].file or cli.stop(2, 'name the file, too: FILE:', word), word
  end
  if tonumber(line) == 0 then cli.stop(2, 'there is no line 0: lines begin at 1') end
  local name, text = sources.need(console, file or word, stop and stop.mount)
  return name, text, line and math.min(tonumber(line), LINE_MAX)
end

local function list_breakpoints(console)
  local lines = {}
  for i, one in ipairs(console.backend.breakpoints) do lines[i] = ('breakpoint %s\n'):format(place(one)) end
  console:print(lines[1] and table.concat(lines) or 'no breakpoints\n', { breakpoints = console.backend.breakpoints })
end

local function find_breakpoint(list, file, line)
  for i, one in ipairs(list) do if one.file == file and one.line == line then return i end end
end

local function add_breakpoint(console, words)
  local list = console.backend.breakpoints
  if not words[1] then return list_breakpoints(console) end
  local file, text, wanted = read_place(console, words[1])
  if not wanted then cli.stop(2, 'name the line, too: ', file, ':LINE; `list ', file, '` shows them') end
  local line = sources.line_with_code(text, wanted) or cli.stop(5, 'no function of ', file, ' has code from line ', wanted, ' on')
  if not find_breakpoint(list, file, line) then
    if #list == BREAKPOINTS_MAX then cli.stop(2, 'there are ', BREAKPOINTS_MAX, ' breakpoints, and there can be no more: `delete` some') end
    list[#list + 1] = { file = file, line = line }
  end
  console.backend.debugger:set_breakpoints(list)
  local added = { file = file, line = line }
  console:print(('breakpoint %s\n%s'):format(place(added), sources.show(sources.lines(text), line, '*')), { breakpoint = added })
end

local function delete_breakpoint(console, words)
  local list, kept = console.backend.breakpoints, {}
  for _, one in ipairs(words[1] and list or {}) do kept[#kept + 1] = place(one) ~= words[1] and one or nil end
  if words[1] and #kept == #list then cli.stop(5, 'there is no breakpoint ', words[1], '; `break` lists them') end
  console.backend.breakpoints = kept
  console.backend.debugger:set_breakpoints(kept)
  list_breakpoints(console)
end

-- --- looking ---

local function list_source(console, words)
  local stop = console.backend.stop
  local file, text, line
  local frame = (stop or not words[1]) and need_stop(console).frames[stop.frame]
  if words[1] then file, text, line = read_place(console, words[1]) else file, line = frame.file, frame.line end
  local lines, shown, records = text and sources.lines(text) or lines_of(console, file, stop.mount), {}, {}
  if line and line > #lines then cli.stop(5, file, ' has ', cli.count(#lines, 'line')) end
  for number = math.max(1, line and line - AROUND or 1), math.min(#lines, line and line + AROUND or #lines) do
    local mark = (find_breakpoint(console.backend.breakpoints, file, number) and '*' or '')
      .. (frame and frame.file == file and frame.line == number and '>' or '')
    shown[#shown + 1], records[#records + 1] = sources.show(lines, number, mark), { line = number, source = lines[number] }
  end
  console:print(table.concat(shown), { file = file, lines = records })
end

local function list_variables(kind)
  return function(console)
    local lines, records = {}, {}
    for i, one in ipairs(console.backend.debugger:variables(need_stop(console).frame, kind == 'upvalues', LOCALS_DEPTH)) do
      local value = one[2][1] == 'ctx' and '<ctx>' or values.line(one[2])
      lines[i], records[i] = ('%s = %s\n'):format(escape.line(one[1]), show.cut(value, LOCAL_WIDTH)), { name = one[1], value = value }
    end
    console:print(lines[1] and table.concat(lines) or 'no ' .. kind .. '\n', { [kind] = records })
  end
end

local function print_value(console, words)
  local stop, text = need_stop(console), console.line:match '^%s*%S+%s+(.-)%s*$':gsub('%s+%-%-json$', '')
  local path = values.path(text) or values.path(words[1])
    or cli.stop(2, 'print takes a variable and its fields, like order.items[2]["a b"]; it runs no Lua')
  local value = console.backend.debugger:value(stop.frame, path)
    or cli.stop(5, 'this function sees no variable ', path[1], ' here; `locals` and `upvalues` list them')
  console:print(values.lines(value) .. '\n', { value = values.line(value) })
end

local function list_frames(console)
  local stop, lines, records = need_stop(console), {}, {}
  for i, frame in ipairs(stop.frames) do
    lines[i] = { ('%-2s%d  %s'):format(i == stop.frame and '>' or '', i, place(frame)),
      frame.name ~= '' and escape.line(frame.name) or ('the function of line %d'):format(frame.begins) }
    records[i] = { file = frame.file, line = frame.line, name = frame.name ~= '' and frame.name or nil, begins = frame.begins }
  end
  console:print(show.columns(lines), { stack = records })
end

local function choose_frame(console, words)
  local stop = need_stop(console)
  local number = words[1]:find '^%d+$' and tonumber(words[1])
  if not stop.frames[number] then cli.stop(2, 'frame takes a number of `stack`, from 1 to ', #stop.frames) end
  stop.frame = number
  local text, record = debug.describe(console, stop)
  console:print(text, { stop = record })
end

-- --- completion ---

local function complete_file(asked)
  for name in pairs(sources.files(asked.console)) do asked:add(name .. ':') end
end

local function complete_breakpoint(asked)
  for _, one in ipairs(asked.console.backend.breakpoints) do asked:add(place(one)) end
end

local function complete_variable(asked)
  local stop, debugger = asked.console.backend.stop, asked.console.backend.debugger
  local outer = asked.typed:match '^(.*)%.[%w_]*$'
  local path = stop and outer and values.path(outer)
  for _, field in ipairs(values.fields(path and debugger:value(stop.frame, path) or {})) do
    if field[1][1] == 'string' and field[1][2]:find '^[%a_][%w_]*$' then asked:add(outer .. '.' .. field[1][2]) end
  end
  for _, upvalues in ipairs(stop and not outer and { false, true } or {}) do
    for _, one in ipairs(debugger:variables(stop.frame, upvalues, 0)) do if one[1] ~= '...' then asked:add(one[1]) end end
  end
  asked.open = true
end

-- Returns the function of a verb that lets the services run.
local function go_on(pace)
  return function(console)
    local stop = pace == 'out' and need_stop(console) or console.backend.stop
    if stop then stop.pace = pace else console.backend:run(pace) end
  end
end

debug.verbs = {
  { name = 'break', short = 'b', takes = '[FILE:LINE]', help = 'set a breakpoint, or list them', most = 1, completes = { complete_file },
    run = add_breakpoint },
  { name = 'delete', takes = '[FILE:LINE]', help = 'remove a breakpoint, or all', most = 1, completes = { complete_breakpoint },
    run = delete_breakpoint },
  { name = 'continue', short = 'c', help = 'apply entries up to a breakpoint', run = go_on 'breakpoints' },
  { name = 'step', short = 's', help = 'run to the next line of Lua', run = go_on 'step' },
  { name = 'next', short = 'n', help = 'run to the next line, over calls', run = go_on 'next' },
  { name = 'finish', help = 'run until this function has returned', run = go_on 'out' },
  { name = 'locals', help = 'the variables of the stopped function', run = list_variables 'locals' },
  { name = 'upvalues', help = 'the variables around it that it uses', run = list_variables 'upvalues' },
  { name = 'print', short = 'p', takes = 'VARIABLE.FIELD', help = 'one value, whole', least = 1, most = 1, completes = { complete_variable },
    run = print_value },
  { name = 'stack', short = 'bt', help = 'the functions in progress', run = list_frames },
  { name = 'frame', takes = 'N', help = 'look at another function of the stack', least = 1, most = 1, run = choose_frame },
  { name = 'list', short = 'l', takes = '[FILE[:LINE]]', help = 'the source around the line', most = 1, completes = { complete_file },
    run = list_source },
}

return debug
