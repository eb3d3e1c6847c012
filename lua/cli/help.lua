-- cli/help.lua: prints the list of commands, the help of one command or function, and the pages of the manual.
local pages, page, manual, declaration = require 'tidelock.pages', require 'cli.page', require 'cli.manual', require 'cli.declaration'
local node = require 'tidelock.node'

local help = {
  summary = 'list commands and topics, or explain one', raw = true, part = 'Reference', pages = 'tutorial',
  forms = { { 'tidelock help [COMMAND|TOPIC]' }, { 'tidelock help WORD...', 'print the sections of the manual that fit best' } },
  examples = {
    { 'tidelock help "delete old rows"', 'find out how to do something' },
    { 'tidelock help api selectors', 'print one section of a page' },
    { 'tidelock help map:put', 'describe a function of services or scripts, such as ctx.emit or c:prompt' },
  },
  options = { { '--all', 'describe every command and topic, and list the exit codes' } },
}

local WIDTH, TITLE_WIDTH = 80, 17

-- Only a question loads the search, because it prepares its index when it loads.
local function search() return require 'cli.help_search' end

-- Lists names with their summaries, one on each line.
local function described(names, summary_of)
  local lines = {}
  for i, name in ipairs(names) do lines[i] = ('  %-12s %s\n'):format(name, summary_of(name)) end
  return table.concat(lines)
end

local function command_summary(name) return require('cli.' .. name).summary end
local function topic_summary(topic) return manual.about[topic] end

-- Lists only the names, wrapped beside the title of their part.
local function packed(title, names)
  local text, line = '', ('  %-' .. TITLE_WIDTH - 3 .. 's'):format(title)
  for _, name in ipairs(names) do
    if #line + 1 + #name >= WIDTH then text, line = text .. line .. '\n', (' '):rep(TITLE_WIDTH - 1) end
    line = line .. ' ' .. name
  end
  return text .. line .. '\n'
end

local INTRO = [[
tidelock: a Raft node whose state machine is a Lua module
Try `tidelock demo failover`, read `tidelock help tutorial`, or ask a question:
`tidelock help "delete old rows"`.
]]

-- The commands of the part Start, in the order in which a newcomer needs them.
local EVERYDAY = { 'demo', 'new', 'dev', 'call', 'query', 'repl', 'test', 'start', 'init', 'status', 'deploy' }

local EXIT_CODES = [[
Results go to stdout, messages to stderr. Exit codes:
  0 done, 1 the service refused, 2 usage, 3 no leader (not done),
  4 outcome unknown, 5 not found, 6 conflict or exists, 7 not allowed, 70 bug,
  75 try again later (start: port or directory in use, address not ready),
  78 configuration (restore, recover: directory in use), 130 interrupted
]]

-- Returns the overview. To fit one screen, it describes only the everyday commands, unless `all` is set.
function help.text(all)
  local function section(heading, first_part, field, summary_of)
    local text = all and '' or '\n' .. heading .. '\n'
    for i = first_part, #manual.parts do
      local title = manual.parts[i].title
      local names = field == 'topics' and manual.parts[i].topics or manual.commands(title)
      text = text .. (all and ('\n%s: %s\n'):format(heading, title) .. described(names, summary_of) or packed(title, names))
    end
    return text
  end
  return INTRO .. '\nEveryday commands\n' .. described(EVERYDAY, command_summary)
    .. section('More commands', 2, 'commands', command_summary) .. section('Manual', 1, 'topics', topic_summary)
    .. '\n`tidelock COMMAND --help` explains a command, and `tidelock help TOPIC` prints\n'
    .. (all and 'a page.\n\n' .. EXIT_CODES or 'a page. `tidelock help --all` describes every command and topic.\n')
end

local function command_for(section)
  if section.anchor == '' then return 'tidelock help ' .. section.topic end
  return ('tidelock help %s %s'):format(section.topic, section.anchor)
end

local function further_reading(rows) return rows[1] and '\nsee also:\n' .. page.rows(rows, '  ', 1 / 2) or '' end

-- Lists places, each a PAGE or PAGE#ANCHOR, except those of the page that is shown anyway.
local function see_also(places, shown)
  local rows = {}
  for _, place in ipairs(places) do
    local topic, anchor = place:match '^([^#]+)#?(.*)'
    local about = anchor == '' and manual.about[topic] or manual.section(topic, anchor).heading
    if topic ~= shown then rows[#rows + 1] = { command_for { topic = topic, anchor = anchor }, about } end
  end
  return further_reading(rows)
end

-- Returns the help of a command, with the pages that explain it. shown: leaves out this page
function help.of(name, shown)
  local command = require('cli.' .. name)
  local parts = { page.paragraph(command.summary) }
  for i, one in ipairs(declaration.sections(command)) do
    parts[i + 1] = (one.title and page.paragraph(one.title) or '') .. (one.forms and page.rows(one.forms, '', 1 / 2)
      or one.options and page.rows(one.options, '  ', 1 / 3) or one.examples and page.examples(one.examples) or page.paragraph(one.text))
  end
  return table.concat(parts, '\n') .. see_also(manual.pages_of(name), shown)
end

-- Returns the page that a word names in another number: `service` is of the page services, `policy` of policies; nil: none.
local function page_named(word)
  for _, name in ipairs(pages.topics()) do
    if name == word .. 's' or name == word:gsub('y$', 'ies') or name:gsub('s$', '') == word:gsub('s$', '') then return name end
  end
end

-- Returns the command or page whose name is most similar.
local function similar(word, cli)
  local all = pages.topics()
  for _, name in ipairs(cli.commands()) do all[#all + 1] = name end
  return cli.nearest(word, all)
end

local SEPARATORS = { ctx = '.', flow = '.', map = ':' }

-- Describes a member of the service API, such as map:put or ctx.emit, or exits with a suggestion. nil: the word names no such object.
---@param word string
---@return string?
local function member_text(word, cli)
  local object, separator, name = word:match '^([%w_.]+)([.:])([%w_]*)$'
  object = SEPARATORS[object] and object or separator == ':' and 'map' -- rows:put, ctx.db.rows:put
  if not object then return nil end
  local prefix, topic, names = object .. SEPARATORS[object], object == 'flow' and 'flows' or 'api', {}
  for i, member in ipairs(require 'tidelock.api'[object]) do
    if member.name == name then
      local signature = (': ' .. require 'internal.service_types'.of_member(member)):gsub('^: fun%(', '(')
      local notes = (member.kind == 'INDEXED' and 'Only a map with indexes has it.\n' or '')
        .. (member.places.query and '' or 'Queries cannot use it.\n')
      return ('%s\n\n%s\n%s%s'):format(prefix .. name .. signature, member.help, notes, see_also { topic })
    end
    names[i] = member.name
  end
  local near = (require 'tools.check.host'.meant[object] or {})[name] or cli.nearest(name, names)
  cli.stop(2, 'there is no ', word, '; ', near and 'did you mean ' .. prefix .. near .. '?' or object .. ' has ' .. table.concat(names, ' '),
    ' (tidelock help ', topic, ')')
end

-- The pages that describe the methods of a script's cluster, of its nodes, and of a spec's host.
local METHOD_PAGES = { c = { 'scripts', 'demos' }, n = { 'scripts' }, h = { 'testing' } }

-- Describes a method of scripts or specs, such as c:prompt. nil: the word names none.
local function method_text(word, cli)
  local object, name = word:match '^(%l):([%w_]*)$'
  local topics = METHOD_PAGES[object]
  if not topics then return nil end
  local text, topic = search().method(word, topics)
  if text then return page.text(text) .. see_also { topic } end
  for _, member in ipairs(require 'tidelock.api'.map) do
    if member.name == name then return nil end -- a map may have the same name
  end
  cli.stop(2, 'there is no ', word, ' (tidelock help ', topics[1], ')')
end

-- A search also prints the sections that reach this share of the best score, as long as all fit about two screens.
local CLOSE_SHARE, SHOWN_MAX, LINES_MAX, OTHERS_MAX = 0.5, 3, 100, 3

local function section_text(section)
  return page.text(section.text) .. further_reading { { 'tidelock help ' .. section.topic, 'the whole page' } }
end

-- Returns the help of a command, a topic or a function. nil: there is none of this name.
local function named_text(word, cli)
  local topic = manual.find(word)
  local text = topic and page.text(pages.text(topic))
  if manual.is_command(word) then return help.of(word, topic) .. (text and '\n' .. text or '') end
  return text or method_text(word, cli) or member_text(word, cli)
end

---@param section cli.Section
---@return cli.Section[]
local function subsections(section)
  local whole = section.anchor == '' and pages.text(section.topic) or manual.section(section.topic, section.anchor).text
  local list = {}
  for _, other in ipairs(manual.sections(section.topic)) do
    if other.anchor ~= section.anchor and whole:find(other.text, 1, true) then list[#list + 1] = other end
  end
  return list
end

-- Formats the sections that a search has found, each with its page in its heading, and before its own subsections.
-- It names the subsections that it does not print.
---@param sections cli.Section[]
---@param is_exact? boolean the first heading has the whole question, so no introduction moves before it
---@return string
local function found_text(sections, is_exact)
  local texts, place_of = {}, {}
  for i, section in ipairs(sections) do place_of[command_for(section)] = i end
  for i, section in ipairs(sections) do
    local place, rows = i, {}
    for _, inner in ipairs(subsections(section)) do
      local command = command_for(inner)
      if place_of[command] then place = math.min(place, place_of[command]) else rows[#rows + 1] = { command } end
    end
    local text = page.text((section.text:gsub('^[^\n]*', '%0 (tidelock help ' .. section.topic .. ')')))
    if is_exact and section.anchor == '' then place = i end
    table.insert(texts, place, text .. (rows[1] and '\ncontinued in:\n' .. page.rows(rows, '  ', 1 / 2) or ''))
  end
  return table.concat(texts, '\n')
end

local function line_count(text) return select(2, text:gsub('\n', '')) end

-- Formats the best matches of a search, and names the next ones. Exits if there are none.
local function matches_text(question, matches, unknown, cli)
  local best = matches[1]
  if not best then cli.stop(2, 'no section has any of the words "', question, '"; try: tidelock help howto') end
  if unknown[1] then cli.say('note: ignoring words that are not in the manual: ', table.concat(unknown, ' ')) end
  local shown, rows = { best.section }, {}
  local is_exact = search().covers(best.section.heading, question)
  for i = 2, math.min(#matches, SHOWN_MAX + OTHERS_MAX) do
    shown[#shown + 1] = matches[i].section
    local is_close = i <= SHOWN_MAX and matches[i].score >= CLOSE_SHARE * best.score
    if not is_close or line_count(found_text(shown)) > LINES_MAX then
      local left_out = table.remove(shown)
      if #rows < OTHERS_MAX then rows[#rows + 1] = { command_for(left_out) } end
    end
  end
  return found_text(shown, is_exact) .. further_reading(rows)
end

local function explain_word(word, cli)
  local text = named_text(word, cli)
  if text then return text end
  local mount = word:match '^([a-z][a-z0-9_]*)%.[a-z][a-z0-9_]*$'
  if mount and not search().is_term(word) then cli.stop(2, word, ' belongs to a service; to see what it takes: tidelock code ', mount) end
  local named = word ~= 'https' and page_named(word) -- https is not the plural of http
  if named and search().has_word(word) then return named_text(named, cli) end
  if named then cli.unknown(word, named) end
  local is_node_option = word:find '[-_]' and require 'cli.start'.kinds[word:gsub('_', '-')]
  if is_node_option then cli.stop(2, word, ' is an option of a node (tidelock help configuration)') end
  local near, matches, unknown = similar(word, cli), search().sections(word)
  local is_typo = near and node.distance(word, near) == 1 and not search().has_word(word) -- its stem may match another word
  if is_typo then cli.unknown(word, near) end
  if matches[1] or word:find ' ' then return matches_text(word, matches, unknown, cli) end
  if not unknown[1] then cli.unknown(word, near) end -- a filler or punctuation, which the search skips
  cli.stop(2, 'unknown command ', word, ', and the manual does not have that word; ', near and 'did you mean ' .. near .. '? If not, ' or '',
    'try another word, or list the commands and topics: tidelock help --all')
end

-- True if the question has more than fillers, and no section has any of its words.
local function finds_nothing(question)
  local matches, unknown = search().sections(question)
  return unknown[1] and not matches[1]
end

local function explain_words(words, cli)
  local question, topic = table.concat(words, ' '), manual.find(words[1])
  local exact = topic and manual.section(topic, table.concat(words, '-', 2):lower())
  if exact then return section_text(exact) end
  if manual.is_command(words[1]) then
    local is_subcommand = help.of(words[1]):gsub('\n', ' \n'):find('\ntidelock ' .. question .. ' ', 1, true)
    local is_argument = words[2]:find '^%-' or words[2]:find '%w%.%a' and not search().is_term(words[2]) -- --data, app.lua, kv.get
    if is_subcommand or is_argument then return named_text(words[1], cli) end
  end
  local is_name = topic or manual.is_command(words[1])
  if is_name and finds_nothing(table.concat(words, ' ', 2)) then
    cli.say('note: no section has all of these words, so this is the help of ', words[1])
    return named_text(words[1], cli)
  end
  local matches, unknown = search().sections(question)
  return matches_text(question, matches, unknown, cli)
end

function help.run(words, cli)
  if words[1] == '--help' or words[1] == '-h' then words[1] = 'help' end
  if words[1] == nil or words[1] == '--all' then
    io.stdout:write(help.text(words[1] ~= nil))
  elseif words[2] then
    io.stdout:write(explain_words(words, cli))
  else
    io.stdout:write(explain_word(words[1], cli))
  end
  return 0
end

return help
