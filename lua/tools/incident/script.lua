-- tools/incident/script.lua: writes a story (tools/incident/story.lua) as a script for tidelock/incident.lua, and as a time line.
--
-- Names, arguments and answers are the users' text. They get into the script only through `literal`, and never into a comment or a path.
local wire, escape, sys = require 'tidelock.wire', require 'internal.escape', require 'tidelock.sys'
local header, native, text_file = require 'internal.header', require 'tools.native.incident', require 'tidelock.text_file'

local script = {}

local RUN_MAX = 12     -- a longer run of the log's commands goes into the file of commands
local LINES_MAX = 5000 -- commands beyond this number of lines go there, too
local INLINE_BYTES = 300

-- --- values ---

local first_keys = { node = 1, name = 2, mount = 2, args = 3, packed = 3, code = 3, version = 3, rows = 3, was = 9, failed = 9, answer = 10 }

local function key_before(a, b)
  local left, right = first_keys[a] or 5, first_keys[b] or 5
  if left ~= right then return left < right end
  return tostring(a) < tostring(b)
end

-- Some LuaJITs reserve `goto`, and the script must run on all.
local function is_name(key)
  return type(key) == 'string' and key ~= 'goto' and key:find '^[%a_][%w_]*$' and loadstring('return { ' .. key .. ' = 1 }')
end

local function literal(value)
  if type(value) == 'string' then return escape.lua(value) end
  if type(value) == 'number' then return (tonumber(('%.14g'):format(value)) == value and '%.14g' or '%.17g'):format(value) end
  if type(value) ~= 'table' then return type(value) == 'boolean' and tostring(value) or 'nil' end
  local parts, keys, listed = {}, {}, {}
  for i, one in ipairs(value) do parts[i], listed[i] = literal(one), true end
  for key in pairs(value) do if not listed[key] then keys[#keys + 1] = key end end
  table.sort(keys, key_before)
  for _, key in ipairs(keys) do parts[#parts + 1] = (is_name(key) and key or '[' .. literal(key) .. ']') .. ' = ' .. literal(value[key]) end
  return parts[1] and '{ ' .. table.concat(parts, ', ') .. ' }' or '{}'
end

-- Returns the value of packed bytes, if its literal gives the same bytes again; else nil.
local function readable(packed)
  local ok, value = wire.unpack(packed)
  local chunk = ok and value ~= nil and loadstring('return ' .. literal(value))
  if chunk and wire.pack(setfenv(chunk, {})()) == packed then return value end
end

-- --- files ---

local function write_file(path, text)
  local file, why = io.open(path, 'wb')
  if not file then error(why, 0) end
  local written, bad = file:write(text)
  local closed, late = file:close()
  if not (written and closed) then error(path .. ': ' .. (bad or late), 0) end
end

-- Writes the sources of a bundle into a folder of the directory. -> the path of its main file from there; nil: a source has a name that is
-- no safe path or a text that is not UTF-8, or the bytes are no bundle
local function write_code(directory, folder, bundle)
  local _, list = wire.unpack(bundle)
  local sources = type(list) == 'table' and type(list[5]) == 'table' and list[5] or {}
  local paths = {}
  for i, source in ipairs(sources) do
    local name = type(source) == 'table' and type(source[2]) == 'string' and type(source[1]) == 'string' and source[1]
    if name and i == 1 and not name:find '^[%w_][%w_.-]*$' then name = 'main' end
    local path = name and #name <= 128 and (i == 1 and name .. '.lua' or require 'internal.source_names'.safe_path(name))
    if not (path and text_file.plain(path, source[2])) then return nil end
    paths[i] = folder .. '/' .. path
  end
  for i, path in ipairs(paths) do
    for slash in path:gmatch '()/' do assert(sys.mkdir(directory .. '/' .. path:sub(1, slash - 1))) end
    write_file(directory .. '/' .. path, sources[i][2])
  end
  return paths[1]
end

-- --- steps ---

local function copy(how)
  local new = {}
  for key, value in pairs(how) do new[key] = value end
  return new
end

local function call_text(how)
  local shown = copy(how)
  local count = how.packed:match '^\220%z([%z\1-\15])' -- up to 0.7.0, tidelock call gave a short list a long header
  shown.args = readable(count and header('list', count:byte()) .. how.packed:sub(4) or how.packed)
  if shown.args then shown.packed = nil end
  if how.packed_answer then shown.answer = readable(how.packed_answer) end
  shown.packed_answer = nil
  return 'call ' .. literal(shown)
end

local function deploy_text(how, out)
  local shown = copy(how)
  if how.bundle and not out.code[how.hash] then
    out.deploys = out.deploys + 1
    out.code[how.hash] = write_code(out.directory, 'deploy-' .. out.deploys, how.bundle)
  end
  shown.code = how.bundle and out.code[how.hash]
  if shown.code then shown.bundle = nil end
  return 'deploy ' .. literal(shown)
end

local function step_text(step, out)
  if step[2] == 'call' then return call_text(step[3]) end
  if step[2] == 'deploy' then return deploy_text(step[3], out) end
  local values = {}
  for i = 3, #step do values[#values + 1] = literal(step[i]) end
  return ('%s(%s)%s'):format(step[2], table.concat(values, ', '), step.assumed and ' -- assumed' or '')
end

local function is_ordinary(step) return step and (step[2] == 'migrate' or step[2] == 'call' and not step[3].failed) end

-- Adds the lines of the steps to `out`, and to out.stored the packed steps that go into the file.
local function add_steps(out, steps)
  local at = 1
  while steps[at] do
    local last, large = at, false
    while is_ordinary(steps[last]) and is_ordinary(steps[last + 1]) do last = last + 1 end
    for i = at, last do large = large or steps[i][2] == 'call' and #steps[i][3].packed > INLINE_BYTES end
    if is_ordinary(steps[at]) and (last - at >= RUN_MAX or large or #out > LINES_MAX) then
      local first = #out.stored + 1
      for i = at, last do out.stored[#out.stored + 1] = assert(wire.pack { unpack(steps[i]) }) end
      out[#out + 1] = ('r:commands(%d, %d) -- from %d to %d ms'):format(first, #out.stored, steps[at][1], steps[last][1])
    else
      for i = at, last do out[#out + 1] = ('r:at(%d):%s'):format(steps[i][1], step_text(steps[i], out)) end
    end
    at = last + 1
  end
end

-- Shows a cluster time.
function script.date(ms) return os.date('!%Y-%m-%d %H:%M:%S UTC', math.floor(ms / 1000)) end

-- Writes the script at `path`, and its files into `directory`, which lies beside it. Raises a sentence if it cannot.
function script.write(told, path, directory)
  local out = { stored = {}, code = {}, deploys = 0, directory = directory,
    ('-- An incident of %.1f s, from %s. `tidelock sim` plays it (tidelock help trials).'):format(told.lasts / 1000,
      script.date(told.began)) }
  for _, note in ipairs(told.notes) do out[#out + 1] = '-- Note: ' .. escape.line(note) .. '.' end
  out[#out + 1] = "local r = require 'tidelock.incident'.open {"
  out[#out + 1] = ('  nodes = %s, leader = %s, election = %d, heartbeat = %d,'):format(literal(told.ids), literal(told.leader), told.election,
    told.heartbeat)
  out[#out + 1] = ('  files = %s, index = %.0f, began = %.0f,%s%s\n}'):format(escape.lua(directory:match '[^/]*$'), told.index, told.began,
    told.paced and ' paced = true,' or '', told.runtime and (' runtime = %d,'):format(told.runtime) or '')
  out[#out + 1] = "-- To begin with other code: r:code('MOUNT=FILE')\n"
  add_steps(out, told.steps)
  out[#out + 1] = ('\nreturn r:at(%d):compare {\n  leaders = %s,'):format(told.lasts, literal(told.outcome.leaders))
  out[#out + 1] = ('  code = %s,\n  rows = %s,\n}\n'):format(literal(told.outcome.code), literal(told.outcome.rows))
  local count = #out.stored
  if count > 0 then
    local done, why = native.save_steps(directory, header('list', count) .. table.concat(out.stored))
    if not done then error(why, 0) end
  end
  write_file(path, table.concat(out, '\n'))
end

-- --- the time line ---

local LINKS_MS = 250 -- links that change within this time share a line

local link_words = { cut = 'links fail:', join = 'links return:', stall = 'no message gets through:', flow = 'messages get through again:' }
local words = { kill = 'node %d is gone', start = 'node %d starts', pause = 'node %d stands still', resume = 'node %d goes on',
  leads = 'node %d leads', step_down = 'node %d gives up leading', transfer = 'node %d hands over to node %d',
  hang = 'the disk of node %d takes %d ms for a write' }

local function words_of(step)
  local verb, how = step[2], step[3]
  if words[verb] then return words[verb]:format(step[3], step[4]) end
  if verb == 'time_out' and not step[4] then return ('the election time-out of node %d fires'):format(step[3]) end
  if verb == 'migrate' and step[5] then return 'the migration has ended' end
  if verb == 'slow' then
    return (step[4] > 0 and 'the disk of node %d takes %d ms a write' or 'the disk of node %d is quick'):format(step[3], step[4])
  end
  if verb ~= 'deploy' then return nil end
  return ('%s of %s at node %d: %s'):format(how.bundle and 'deploy' or how.abort and 'abort' or 'undeploy', how.kind or how.mount, how.node,
    how.failed or how.was == 'ok' and how.paced and 'its migration begins' or how.was)
end

-- Lists what a reader should know: { at = ms, what = TEXT }. The text is not escaped.
function script.timeline(told)
  local lines, open = { { at = 0, what = told.leader and ('node %d leads'):format(told.leader) or 'no node leads' } }, {}
  for _, step in ipairs(told.steps) do
    local verb, what = step[2], words_of(step)
    local mark = step.assumed and 'assumed: ' or ''
    if link_words[verb] then
      local head = mark .. link_words[verb]
      if not open[head] or step[1] - open[head].at > LINKS_MS then
        open[head] = { at = step[1], what = head }
        lines[#lines + 1] = open[head]
      end
      open[head].what = ('%s %d>%d'):format(open[head].what, step[3], step[4])
    elseif what and (mark .. what ~= lines[#lines].what or verb == 'leads') then lines[#lines + 1] = { at = step[1], what = mark .. what } end
  end
  return lines
end

return script
