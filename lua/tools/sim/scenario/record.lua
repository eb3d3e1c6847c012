-- tools/sim/scenario/record.lua: makes a lesson for the lab of a scenario. It plays the file, and notes the stepper's calls for each line.
--
-- The page (src/web/lab_play.js) makes the same calls on the core in WebAssembly. So the language is written once, here in Lua.
-- A lesson is JSON: { name, title, source = its lines, steps, failed = why it ends early }. A step is { first, last = its lines, code = its
-- first verb, text = its comments, calls }. The first step sets the cluster up. A call is [ method of tools/native/stepper.lua,
-- arguments... ], [ "new", options ], or [ "say", a line that the language adds to the transcript ].
local scenario, stepper = require 'tools.sim.scenario', require 'tools.native.stepper'
local words, wire = require 'tools.sim.scenario.words', require 'tidelock.wire'
local utf8 = require 'internal.utf8'

local record = { CALLS_MAX = 100000 }

-- The methods that change a stepper.
local CHANGES = [[abort_change campaign change compact copy_disk crash cut deliver drop duplicate fail_disk fail_read hold_disk hold_entries
  gone install link park pass persist propose read receive set_back set_disk start step_down transfer wipe]]

local function json(value) return wire.pack_json(wire.pack(value)) end

-- The path of a file may be no UTF-8. Then its bytes beyond ASCII become question marks.
local function readable(text)
  return utf8.len(text) and text or (text:gsub('[\128-\255]', '?'))
end

-- --- watching a play: tools/sim/scenario.lua calls these ---------------------------------------------------------------------------

local watcher = {}
watcher.__index = watcher

function watcher:note(...)
  self.count = self.count + 1
  if self.count > record.CALLS_MAX then
    words.wrong('a lesson has at most %d calls of the cores; let less time pass, or play the file with tidelock sim', record.CALLS_MAX)
  end
  self.calls[#self.calls + 1] = json { ... }
end

function watcher:made(s, options)
  self.stepper, self.calls = s, self.setup
  self:note('new', stepper.with_defaults(options))
  for name in CHANGES:gmatch '%S+' do
    local method = s[name]
    s[name] = function(_, ...)
      self:note(name, ...)
      return method(s, ...)
    end
  end
end

function watcher:begun()
  local line = self.lines[#self.lines]
  self.calls, self.first_verb = line.calls, line.code ~= '' and #self.lines or nil
end

function watcher:said(text) self:note('say', text) end

function watcher:line(text, code)
  self.calls = {}
  table.insert(self.lines, { text = text:gsub('%s+$', ''), code = code:match '^%s*(.-)%s*$', calls = self.calls,
    comment = text:sub(#code + 1):match '#%s*(.-)%s*$' })
end

-- --- from lines to steps -----------------------------------------------------------------------------------------------------------

local function add_line(step, number, line)
  step.last = number
  step.code = step.code or line.code ~= '' and line.code or nil
  if not (step.sets_up and line.code ~= '') then step.text[#step.text + 1] = line.comment end -- else it makes no sense without its line
  for _, call in ipairs(line.calls) do step.calls[#step.calls + 1] = call end
end

-- Returns the number of the last line of the first step: it has the comment at the head of the file, and the lines that set up.
local function end_of_setup(lines, first_verb)
  local last = 0
  while lines[last + 1] and lines[last + 1].code == '' and lines[last + 1].comment do last = last + 1 end
  for number = last + 1, (first_verb or #lines + 1) - 1 do
    if lines[number].code ~= '' then last = number end
  end
  return last
end

-- A step is a line that does or says something, with the comments above it. `by_paragraphs`: it goes on until the next comment.
local function steps_of(seen, by_paragraphs)
  local steps = { { first = 1, last = 0, text = {}, calls = seen.setup, sets_up = true } }
  local setup_last = end_of_setup(seen.lines, seen.first_verb)
  for number, line in ipairs(seen.lines) do
    local step = steps[#steps]
    local begins = line.comment or #line.calls > 0 and not by_paragraphs
    if number > setup_last and (#steps == 1 and line.text ~= '' or step.code and begins) then
      step = { first = number, text = {}, calls = {} }
      steps[#steps + 1] = step
    end
    if line.text ~= '' then add_line(step, number, line) end
  end
  return steps
end

-- Plays a scenario. options: by_paragraphs (see steps_of); after_line, a function that gets the stepper and the number of a line.
-- -> the lesson as JSON, its title, and why it fails, if it does; or nil, why the file is invalid
function record.lesson(path, options)
  options = options or {}
  local seen = setmetatable({ count = 0, lines = {}, setup = {}, calls = {} }, watcher)
  function seen:played(number)
    if options.after_line and self.stepper then options.after_line(self.stepper, number) end
  end
  local _, _, why, kind = scenario.run(path, seen)
  if kind == 'input' then return nil, why end
  local name, source, steps = readable(path:match '([^/]*)$':gsub('%.txt$', '')), {}, steps_of(seen, options.by_paragraphs)
  for number, line in ipairs(seen.lines) do source[number] = json(line.text) end
  local head = table.concat(steps[1].text, ' ')
  local title = head:match '^(.-[%l)][.?]) +%u' or head ~= '' and head or name
  for i, step in ipairs(steps) do
    steps[i] = ('{"first":%d,"last":%d,"code":%s,"text":%s,"calls":[%s]}'):format(step.first, step.last, json(step.code or ''),
      json(table.concat(step.text, '\n')), table.concat(step.calls, ','))
  end
  return ('{"name":%s,"title":%s,"failed":%s,"source":[%s],"steps":[%s]}\n'):format(json(name), json(title),
    why and json(readable(why)) or 'null', table.concat(source, ','), table.concat(steps, ',\n')), title, why
end

return record
