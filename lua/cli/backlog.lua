-- cli/backlog.lua: the lines of a recording that a viewer gets when it connects. Old lines are thinned to keep it bounded.
local backlog = {}
backlog.__index = backlog

local LINES_MAX, BYTES_MAX = 20000, 4 * 1024 * 1024

-- Kinds of lines that grow with the load. They are thinned first.
backlog.frequent = { request = true, reply = true, progress = true, shown = true, message = true, timer = true, unsynced = true,
  refusal = true, hook = true }

function backlog.new() return setmetatable({ texts = {}, subjects = {}, dropped = {}, bytes = 0 }, backlog) end

---@return table
function backlog:copy()
  local copy = backlog.new()
  for i, text in ipairs(self.texts) do copy:add(text, self.subjects[i]) end
  for subject, count in pairs(self.dropped) do copy.dropped[subject] = count end
  return copy
end

-- Returns for how many calls a reply stands, and where its other fields begin.
local function count_of(text)
  local count, rest = text:match '^{"count":(%d+),()'
  return tonumber(count) or 1, rest or 2
end

-- Drops old lines until half of the limits is reached. The newest line about each subject stays, so the current picture is complete.
local function thin(self, only_frequent)
  local texts, subjects, newest, count = {}, {}, {}, #self.texts
  for i, subject in ipairs(self.subjects) do newest[subject] = i end
  for i, subject in ipairs(self.subjects) do
    local over = count > LINES_MAX / 2 or self.bytes > BYTES_MAX / 2
    if over and newest[subject] ~= i and (not only_frequent or backlog.frequent[subject:match '^%S*']) then
      count, self.bytes = count - 1, self.bytes - #self.texts[i]
      self.dropped[subject] = (self.dropped[subject] or 0) + count_of(self.texts[i])
    else
      texts[#texts + 1], subjects[#subjects + 1] = self.texts[i], subject
    end
  end
  self.texts, self.subjects = texts, subjects
end

---@param text string the line as JSON
---@param subject string its kind; then, after a space, what it is about, such as a node
function backlog:add(text, subject)
  local count = #self.texts + 1
  self.texts[count], self.subjects[count], self.bytes = text, subject, self.bytes + #text
  if count <= LINES_MAX and self.bytes <= BYTES_MAX then return end
  thin(self, true)
  thin(self, false)
end

-- Returns the lines as JSON. The first reply with each outcome has a `count` that includes the dropped ones, so that totals stay right.
---@return string[]
function backlog:lines()
  local lines, counted = {}, {}
  for i, subject in ipairs(self.subjects) do
    local dropped = not counted[subject] and subject:find '^reply' and self.dropped[subject]
    lines[i], counted[subject] = self.texts[i], true
    if dropped then
      local count, rest = count_of(lines[i])
      lines[i] = ('{"count":%d,'):format(dropped + count) .. lines[i]:sub(rest)
    end
  end
  return lines
end

return backlog
