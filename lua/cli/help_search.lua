-- cli/help_search.lua: finds the sections, pages and methods of the manual that the words of `tidelock help` ask for.
local pages, manual, index = require 'tidelock.pages', require 'cli.manual', require 'cli.help_index'

local search = {}

local WORD = '[%w_\128-\255]+'
local FILLER_WORDS = 'a an and are as at be by can do does for from how i in into is it me my of on or s the to use using what when with'
local FILLERS = {}
for word in FILLER_WORDS:gmatch '%S+' do FILLERS[word] = true end

-- A word of the question scores by the best place in which a section has it: in a term of the index that the question has in full,
-- in the heading or another term, or in the name of the page. It gets up to IN_TEXT more for occurring often in a short text.
local IN_PHRASE, IN_TERM, IN_HEADING, IN_PAGE_NAME, IN_TEXT = 4, 3, 1.75, 1.25, 1.25

-- These are not forms of a shorter word.
local UNINFLECTED = { https = true, logging = true, hosting = true, logs = true, cors = true }

-- Reduces the forms of a word to one, so that "locks" finds "lock", and "pagination" finds "paginate".
local function stem(word)
  if UNINFLECTED[word] then return word end
  local root = word:gsub('(..)ie[sd]$', '%1y'):gsub('(.[^su])s$', '%1')
  for _, pattern in ipairs { '^(...+)ing$', '^(.....+)ion$', '^(...+)ed$', '^(...+)e$' } do
    local shorter = root:match(pattern)
    if shorter then
      root = shorter
      break
    end
  end
  return (root:gsub('([bglmnpt])%1$', '%1'))
end

-- By the stem of a synonym, the stem of the first word of its group.
local CANONICAL = {}
for group in index.synonyms:gmatch '[^,]+' do
  for word in group:gmatch '%S+' do CANONICAL[stem(word)] = stem(group:match '%S+') end
end

-- By a particle, the verbs with which it forms one word, so that "set up" finds "setup".
local COMPOUNDS = { up = { set = true, back = true, sign = true, look = true }, ['in'] = { log = true, sign = true },
  out = { log = true, sign = true }, back = { roll = true }, down = { shut = true } }

local keys = {} -- by word, its stem, because a search reads the whole manual

--- Returns the distinct stems of a text, and how often each occurs.
---@param text string
---@return string[] stems
---@return table<string, integer> counts
local function stems_of(text)
  local words, stems, counts = {}, {}, {}
  for word in text:lower():gmatch(WORD) do
    local is_particle = COMPOUNDS[word] and COMPOUNDS[word][words[#words]]
    if is_particle then words[#words] = words[#words] .. word else words[#words + 1] = word end
  end
  for _, word in ipairs(words) do
    if not FILLERS[word] then
      keys[word] = keys[word] or CANONICAL[stem(word)] or stem(word)
      local key = keys[word]
      if not counts[key] then stems[#stems + 1] = key end
      counts[key] = (counts[key] or 0) + 1
    end
  end
  return stems, counts
end

--- Returns every section, with only the text that precedes its first subsection.
--- The introduction of a page counts as a section too, with the page's summary as its heading, and an empty anchor.
---@return cli.Section[]
local function own_sections()
  local list = {}
  for _, topic in ipairs(pages.topics()) do
    local sections = manual.sections(topic)
    table.insert(sections, 1, { topic = topic, heading = manual.about[topic] or '', anchor = '', text = pages.text(topic) })
    for _, section in ipairs(sections) do
      section.text = section.text:gsub('\n##.*', '')
      list[#list + 1] = section
    end
  end
  return list
end

local function has_all(counts, stems)
  for _, key in ipairs(stems) do
    if not counts[key] then return false end
  end
  return true
end

-- Returns the points that a section gets for each stem of the question that it has.
local function points_of(section, asked)
  local points = {}
  local function award(stems, amount)
    for _, key in ipairs(stems) do
      if asked[key] then points[key] = math.max(points[key] or 0, amount) end
    end
  end
  award(stems_of(section.topic), IN_PAGE_NAME)
  award(stems_of(section.heading), IN_HEADING)
  local terms = index.terms[section.anchor == '' and section.topic or section.topic .. '#' .. section.anchor] or ''
  for term in terms:gmatch '[^,]+' do
    local stems = stems_of(term)
    local in_full = stems[2] and IN_PHRASE or IN_TERM
    award(stems, has_all(asked, stems) and in_full or IN_HEADING)
    if stems[2] then award(stems_of((term:gsub('%W', ''))), IN_TERM) end -- "healthcheck" finds "health check"
  end
  local _, counts = stems_of((section.text:gsub('%]%b()', '')))
  for key in pairs(asked) do
    local count = counts[key]
    if count then points[key] = (points[key] or 0) + IN_TEXT * count / (count + 0.5 + #section.text / 2000) end
  end
  return points
end

---@class cli.Match
---@field section cli.Section without its subsections
---@field score number

--- True if the text has every word of the other, in any form.
---@param text string
---@param other string
---@return boolean
function search.covers(text, other)
  local _, counts = stems_of(text)
  return has_all(counts, (stems_of(other)))
end

-- If the best match is an introduction, puts before it the section of its page whose heading is the question.
-- A longer heading is about less than was asked: "exit codes" does not mean "Other exit codes".
---@param matches cli.Match[]
---@param question string
local function prefer_heading(matches, question)
  local best = matches[1]
  if not best or best.section.anchor ~= '' then return end
  for i = 2, #matches do
    local section = matches[i].section
    if section.topic == best.section.topic and search.covers(section.heading, question) and search.covers(question, section.heading) then
      matches[i].score = best.score
      table.insert(matches, 1, table.remove(matches, i))
      return
    end
  end
end

--- Finds the sections that have some of the words, the best first. A rare word counts for more than a common one.
---@param question string
---@return cli.Match[] matches
---@return string[] unknown the words that no section has
function search.sections(question)
  local stems, asked = stems_of(question)
  local sections, matches, having = own_sections(), {}, {}
  for place, section in ipairs(sections) do
    local points = points_of(section, asked)
    for key in pairs(points) do having[key] = (having[key] or 0) + 1 end
    if next(points) then matches[#matches + 1] = { section = section, points = points, place = place, score = 0 } end
  end
  for _, match in ipairs(matches) do
    for _, key in ipairs(stems) do
      if match.points[key] then match.score = match.score + match.points[key] * math.log(1 + #sections / having[key]) end
    end
  end
  table.sort(matches, function(a, b)
    if a.score ~= b.score then return a.score > b.score end
    return a.place < b.place
  end)
  prefer_heading(matches, question)
  local unknown = {}
  for word in question:gmatch(WORD) do
    local key = stems_of(word)[1]
    if asked[key] and not having[key] then unknown[#unknown + 1] = word end
  end
  return matches, unknown
end

--- True if the index has exactly this term.
---@param word string
---@return boolean
function search.is_term(word)
  for _, terms in pairs(index.terms) do
    for term in terms:gmatch '[^,%s][^,]*' do
      if term == word then return true end
    end
  end
  return false
end

--- True if a page or the index has the word in exactly this form.
---@param word string
---@return boolean
function search.has_word(word)
  local texts = { index.synonyms }
  for _, terms in pairs(index.terms) do texts[#texts + 1] = terms end
  for _, topic in ipairs(pages.topics()) do texts[#texts + 1] = pages.text(topic) end
  local words = ' ' .. table.concat(texts, ' '):lower():gsub('%W+', ' ') .. ' '
  return words:find(' ' .. word:lower():gsub('%W+', ' ') .. ' ', 1, true) ~= nil
end

-- Splits a page into its list items, table rows and paragraphs, without its blocks of code.
local function passages(topic)
  local text = pages.text(topic):gsub('```.-```', ''):gsub('\n([-|] )', '\n\n%1')
  return (text .. '\n\n'):gmatch '%s*(.-)\n\n'
end

--- Finds what some pages say of a method: the passages that begin with it, or else those that name it.
---@param method string such as c:prompt
---@param topics string[]
---@return string? markdown
---@return string? topic the page of the first passage
function search.method(method, topics)
  local mention = '`' .. method .. '%f[^%w_]'
  for _, pattern in ipairs { '^[-| ]*' .. mention, mention } do
    local found, first = {}, nil
    for _, topic in ipairs(topics) do
      for passage in passages(topic) do
        if passage:find(pattern) then
          found[#found + 1] = passage:gsub('^| (.-) | (.*) |$', '- %1: %2') .. '\n'
          first = first or topic
        end
      end
    end
    if first then return table.concat(found, '\n'), first end
  end
end

return search
