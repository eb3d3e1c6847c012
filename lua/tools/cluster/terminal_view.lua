-- tools/cluster/terminal_view.lua: draws the nodes of a recording below a script's output, while the script runs in a terminal.
--
-- Between frames the cursor stays where the script's next output belongs, above the view, and no terminal mode stays changed. So a key's
-- echo or a sudden end of the process cannot leave the terminal in a bad state.
local escape, wire, setting = require 'internal.escape', require 'tidelock.wire', require 'tools.cluster.script_options'
local ffi = require 'ffi' -- a script on virtual time has neither tidelock.sys, tidelock.terminal nor os.getenv

-- The first declaration of a name wins, so these functions get other names here: a script may declare them with other types.
ffi.cdef [[int terminal_isatty(int fd) asm("isatty"); int terminal_fflush(void *file) asm("fflush");
  char *terminal_getenv(const char *name) asm("getenv"); int terminal_ioctl(int fd, unsigned long request, ...) asm("ioctl");]]

local terminal_view = {}

local TIOCGWINSZ = ffi.os == 'Linux' and 0x5413 or 0x40087468
local ERASE_BELOW, SAVE, RESTORE, CLIP, WRAP = '\27[J', '\0277', '\0278', '\27[?7l', '\27[?7h'
local COLOURS = { leader = '1;32', candidate = '33', ['pre-candidate'] = '33', paused = '33', ['paused leader'] = '33', down = '31' }
local PIN_WIDTH, PIN_WIDTH_MIN, USUAL_COLUMNS = 44, 8, 80 -- characters
local FIRST_PIN = 6 -- its column in the table

local current ---@type { cluster: table, stop: fun() }? the view below the output; two would overwrite each other

---@class TerminalPicture
---@field removed? table<integer, boolean> these three are kept by tools/cluster/animation.lua
---@field step? string
---@field note? string
---@field nodes table<integer, table> by id: role, term, last, commit, paused, answers, values, has_answered
---@field pins table<integer, string> labels by number
---@field cut integer[][]
---@field members table<integer, string> 'voter' or 'learner' by id

local function width(text) return select(2, text:gsub('[^\128-\191]', '')) end

local function clip(text, most)
  if width(text) <= most then return text end
  return text:match(('[^\128-\191][\128-\191]*'):rep(most - 3)) .. '...'
end

local function shorten(text) return clip(escape.line(text), PIN_WIDTH) end

--- Returns an answer in one line. A record that is too long begins with the fields that have changed, so that they stay in view.
---@param value any
---@param before any the node's previous answer
---@return string
local function summarize(value, before)
  local function json(part) return wire.pack_json(wire.pack(part)) end
  if type(value) ~= 'table' or value[1] ~= nil or width(json(value)) <= PIN_WIDTH then return json(value) end
  local changed, others = {}, {}
  for key, field in pairs(value) do
    local is_changed = type(before) ~= 'table' or json(before[key]) ~= json(field)
    table.insert(is_changed and changed or others, ('%s=%s '):format(key, json(field)))
  end
  table.sort(changed)
  table.sort(others)
  return table.concat(changed) .. table.concat(others)
end

--- A node lacks the service until it has applied the deploy, also after a restart. That is no error, so its answer is blank until then.
---@param node table
---@param line table a `shown` line
local function take_answer(node, line)
  local pin, code = line.pin, line.error and line.error:match '^[^:]*'
  node.has_answered[pin] = node.has_answered[pin] or code ~= 'UNKNOWN_COMMAND'
  node.answers[pin] = node.has_answered[pin] and shorten(code or summarize(line.value, node.values[pin])) or nil
  node.values[pin] = line.value
end

---@return TerminalPicture
function terminal_view.picture() return { nodes = {}, pins = {}, cut = {}, members = {} } end

---@param picture TerminalPicture
---@param line table of a recording
---@return boolean relevant false if lines of this kind do not appear in the picture
function terminal_view.update(picture, line)
  local kind = line.kind
  if line.node and (kind == 'state' or kind == 'progress' or kind == 'shown') then
    picture.nodes[line.node] = picture.nodes[line.node] or { answers = {}, values = {}, has_answered = {} }
  end
  local node = picture.nodes[line.node]
  if kind == 'state' then node.role, node.term = line.role, line.term
  elseif kind == 'progress' then node.last, node.commit = line.last, line.commit
  elseif kind == 'stopped' and node then node.role, node.paused, node.has_answered = 'down', nil, {}
  elseif kind == 'script' and node and (line.what == 'pause' or line.what == 'resume') then node.paused = line.what == 'pause'
  elseif kind == 'script' and node and line.what == 'wipe' then node.term, node.answers, node.values = nil, {}, {}
  elseif kind == 'pin' then picture.pins[line.pin] = shorten(line.label)
  elseif kind == 'shown' then take_answer(node, line)
  elseif kind == 'links' then picture.cut = line.cut
  elseif kind == 'members' then
    picture.members = {}
    for _, id in ipairs(line.voters) do picture.members[id] = 'voter' end
    for _, id in ipairs(line.learners) do picture.members[id] = 'learner' end
  else return false end
  return true
end

---@param picture TerminalPicture
---@param id integer
---@return string role the words that describe the node
function terminal_view.role_of(picture, id)
  local node = picture.nodes[id]
  if node.paused then return node.role == 'leader' and 'paused leader' or 'paused' end
  if node.role == 'follower' and picture.members[id] == 'learner' then return 'learner' end
  return node.role or 'starting'
end

local function cells_of(picture, id, node)
  local role = terminal_view.role_of(picture, id)
  local cells, cut = { id, role, node.term or '-', node.last or '-', node.commit or '-' }, {}
  for pin in ipairs(picture.pins) do cells[#cells + 1] = node.answers[pin] or '-' end
  for _, link in ipairs(picture.cut) do cut[#cut + 1] = link[1] == id and link[2] or nil end
  cells[#cells + 1] = table.concat(cut, ' ')
  return cells
end

--- Narrows the widest pins until a row fits, or they are all as narrow as they can be.
---@param widths integer[] of the columns; the last one follows the pins
---@param columns integer of the terminal
local function narrow(widths, columns)
  local total = 0
  for _, one in ipairs(widths) do total = total + (one > 0 and 2 + one or 0) end
  for _ = 1, total - columns do
    local widest = FIRST_PIN
    for i = FIRST_PIN, #widths - 1 do
      if widths[i] > widths[widest] then widest = i end
    end
    if widest == #widths or widths[widest] <= PIN_WIDTH_MIN then return end
    widths[widest] = widths[widest] - 1
  end
end

-- Returns a table with a heading and a row for each node that has run.
---@param picture TerminalPicture
---@param coloured boolean?
---@param columns integer the most characters in a line
---@return string[] lines
function terminal_view.lines(picture, coloured, columns)
  local rows, widths, lines = { { 'node', 'role', 'term', 'log end', 'commit', unpack(picture.pins) } }, { [2] = #'pre-candidate' }, {}
  table.insert(rows[1], picture.cut[1] and 'cut from' or '')
  for id = 1, 9 do rows[#rows + 1] = picture.nodes[id] and cells_of(picture, id, picture.nodes[id]) end
  for _, row in ipairs(rows) do
    for i, cell in ipairs(row) do widths[i] = math.max(widths[i] or 0, width(tostring(cell))) end
  end
  narrow(widths, columns)
  for at, row in ipairs(rows) do
    local colour = coloured and (at == 1 and '2' or COLOURS[row[2]])
    for i, cell in ipairs(row) do row[i] = clip(tostring(cell), widths[i]) .. (' '):rep(widths[i] - width(tostring(cell))) end
    local text = clip('  ' .. table.concat(row, '  '):gsub(' +$', ''), columns)
    lines[at] = colour and ('\27[%sm%s\27[m'):format(colour, text) or text
  end
  return lines
end

---@return integer columns the terminal's width at this moment
local function terminal_columns()
  local size = ffi.new 'unsigned short[4]' -- a struct winsize: rows, columns, and two sizes in pixels
  return ffi.C.terminal_ioctl(1, TIOCGWINSZ, size) == 0 and size[1] >= PIN_WIDTH_MIN and size[1] or USUAL_COLUMNS
end

--- Breaks a step, note or prompt at spaces, because a terminal would break it inside a word. Further lines begin below its text.
---@param text string
---@param columns integer
---@return string
function terminal_view.wrap(text, columns)
  local time, words = text:match '^( *[%d.]+ s  )([^\n]*\n)$'
  if not time then return text end
  local used = #time
  return time .. words:gsub('( *)(%S+)', function(spaces, word)
    local is_first = used == #time
    used = used + #spaces + width(word)
    if is_first or used <= columns then return nil end
    used = #time + width(word)
    return '\n' .. (' '):rep(#time) .. word
  end)
end

-- Starts the view if standard output is a terminal. It ends, and is erased, with the recording. The view of another open cluster gives way
-- only if that has no pins, and this one has.
---@param cluster table
function terminal_view.start(cluster)
  if cluster.recording.ended then return end
  if current and not current.cluster.recording.ended then
    if current.cluster.pins or not cluster.pins then return end
    current.stop()
  end
  local term = ffi.C.terminal_getenv 'TERM'
  if ffi.C.terminal_isatty(1) == 0 or term ~= nil and ffi.string(term) == 'dumb' or setting.trace then return end
  local coloured = ffi.C.terminal_getenv 'NO_COLOR' == nil
  local picture, say, drawn, ended = terminal_view.picture(), cluster.back.say, nil, false
  local function draw()
    local lines = terminal_view.lines(picture, coloured, terminal_columns())
    local text = ended and '' or '\n' .. table.concat(lines, '\n')
    if text == drawn then return end
    drawn = text
    -- Scrolling would invalidate the saved position, so the rows are reserved first, without a change of column.
    local reserve = ended and '' or ('\27D'):rep(#lines) .. ('\27[%dA'):format(#lines)
    say(ERASE_BELOW .. reserve .. SAVE .. CLIP .. text .. WRAP .. RESTORE)
    ffi.C.terminal_fflush(nil)
  end
  local globals = setting.globals or _G
  -- All clusters of a mode share `say`, so the lines of the others stay above the view too.
  for name, owner in pairs { say = getmetatable(cluster.back), print = globals, write = globals.io } do
    local output = owner[name]
    if name == 'say' then output = function(text, ...) return say(terminal_view.wrap(text, terminal_columns()), ...) end end
    rawset(owner, name, function(...)
      if ended then return output(...) end
      say(ERASE_BELOW)
      local result = output(...)
      drawn = nil
      draw()
      return result
    end)
  end
  local function stop()
    ended = true
    draw()
  end
  current = { cluster = cluster, stop = stop }
  for _, line in ipairs(cluster.recording.lines) do terminal_view.update(picture, line) end
  draw()
  cluster.recording:add_view(function(line)
    if line.kind == 'ended' then return stop() end
    if not ended and terminal_view.update(picture, line) and not line.partial then draw() end
  end)
end

return terminal_view
