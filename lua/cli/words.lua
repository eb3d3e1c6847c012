-- cli/words.lua: sorts the words after `tidelock call` into options of tidelock, options of the service's command, and its arguments. Sends no
-- requests.
--
--   local line, why = words.read { '--json', 'kv.set', 'colour', 'teal', '--nx' }    reads up to the name; keeps the rest
--   if words.asks(line) then ... end                                                the command's declaration is needed
--   local given, why = words.place(line, require 'internal.schema'.arguments 'key value:any [nx:flag]')
--
-- Before the name, a word that begins with -- is an option of tidelock. After the name, it is an option of the command if the command declares
-- it, or otherwise an option of tidelock. Any other option is refused. Words that do not have the form of an option (a certificate, for
-- example) are text, and so is everything after `--`. Commands that declare nothing accept any --NAME [VALUE], and get these as a map at the
-- end.
local common, declaration = require 'cli.common_options', require 'cli.declaration'

local words = {}

-- The options of `tidelock call`. The help of `tidelock query` omits those that are marked with `writes`.
words.OPTIONS = {
  common.to(), common.timeout '5s', common.read 'a query',
  { '--batch FILE', 'a file of commands; - is standard input', writes = true },
  { '--session ID', 'run the command once, however often it is sent; ID comes from tidelock.session_open', writes = true },
  { '--seq N', [[the command's number in the session (default: the clock, in microseconds): if you send a number again, you get the first
    answer; a higher number says that you have the answers of all lower ones]], writes = true },
  { '--as NAME', 'act as this end user of tidelock dev, which prints what to export first (tidelock help users)' },
  { '--dry-run', 'run it on the leader, and undo it: {"answer":value,"events":[[topic,key,data],...]}', writes = true },
  { '--traceparent TEXT', 'a W3C trace context (or TRACEPARENT; tidelock help monitoring)' },
  common.json(),
  { '--text', 'take all arguments as strings' },
  { '--file NAME', 'in place of an argument: the content of that file' },
}

local own = declaration.index(words.OPTIONS)
own.help = 'flag'

---@class cli.Line
---@field options table<string, string|true> of tidelock
---@field name? string MOUNT.NAME
---@field rest string[] the words after the name
---@field plain? boolean `--` came before the name, so the rest has no options
---@field stray? string the first unknown option before that `--`, which therefore becomes an argument
---@field help? boolean
---@field is_query? boolean the line is one of `tidelock query`

---@class cli.Given
---@field options table<string, string|true> of tidelock
---@field arguments ({ word: string }|{ input: string })[] by place; input: a file whose bytes are the value, - is standard input
---@field named { name: string, value: string|true, place?: integer, input?: string }[] place: where the command declares it; input: as above

-- Splits --NAME or --NAME=VALUE -> name, value or nil; nothing: the word is not an option
local function split(word)
  local name, value = word:match('^%-%-([%a_][%w_-]*)=(.*)$')
  if name then return name, value end
  return word:match('^%-%-([%a_][%w_-]*)$')
end

-- Reads an option of tidelock. -> its value, how many of the following words belong to it; nil, why
local function take_own(name, value, following)
  if own[name] == 'flag' then
    if value then return nil, '--' .. name .. ' takes no value' end
    return true, 0
  end
  if value then return value, 0 end
  if following == nil or following == '--' or split(following) then return nil, '--' .. name .. ' wants a value' end
  return following, 1
end

-- Reads up to the name of the command. -> a line; nil, why
---@param list string[]
---@param is_query? boolean --live is an option of tidelock, too
---@return cli.Line?, string?
function words.read(list, is_query)
  local line, at = { options = {}, rest = {}, is_query = is_query }, 1
  while list[at] and not line.name do
    local name, value = split(list[at])
    if list[at] == '--' then
      line.plain, at = true, at + 1
      line.name = list[at]
      line.stray = line.rest[1] and split(line.rest[1])
    elseif list[at] == '-h' then line.help = true
    elseif is_query and list[at] == '--live' then line.options.live = true
    elseif name == 'file' then return nil, '--file stands where its value goes: tidelock call kv.set KEY --file NAME'
    elseif name and own[name] then
      local taken, more = take_own(name, value, list[at + 1])
      if not taken then return nil, more end
      line.options[name], at = taken, at + more
    elseif name then line.rest[#line.rest + 1] = value and list[at] or '--' .. name .. '=true' -- after the name: keep it for the command
    else line.name = list[at] end
    at = at + 1
  end
  for i = at, #list do line.rest[#line.rest + 1] = list[i] end
  line.help = line.help or line.options.help or #line.rest == 1 and not line.plain and (line.rest[1] == '--help' or line.rest[1] == '-h')
  return line
end

-- True if words after the name look like options.
---@param line cli.Line
function words.asks(line)
  for _, word in ipairs(line.plain and {} or line.rest) do
    if word == '--' then return false end
    local name = split(word)
    if name and not (own[name] and name:find('-', 1, true)) then return true end -- no argument has a name with a dash
  end
  return false
end

local LIKELY = { to = true, timeout = true, read = true, ['cluster-key'] = true, ['tls-ca'] = true, ['tls-cert'] = true,
  ['tls-key'] = true, ['cluster-id'] = true, ['token-file'] = true }

-- Returns --to, --timeout, --read, --json and the keys, assuming that those after the name belong to tidelock. They are used to ask for the
-- command's declaration.
---@param line cli.Line
---@return table<string, string|true>
function words.likely(line)
  local likely = { json = line.options.json, insecure = line.options.insecure }
  for at, word in ipairs(line.rest) do
    local name, value = split(word)
    if word == '--' then break end
    if LIKELY[name] then likely[name] = value or line.rest[at + 1] end
    if name == 'json' or word == '--insecure' then likely[name] = true end
  end
  -- `--timeout 5ms` may be an argument of the command, so it must not make that request fail.
  if (likely.timeout or ''):find '^%d%d?%d?ms$' then likely.timeout = '1s' end
  for name in pairs(LIKELY) do likely[name] = line.options[name] or likely[name] end
  return likely
end

-- Reads an option of the command. -> its value, how many of the following words belong to it
local function take_declared(arg, name, value, following)
  if value then return value, 0 end
  if following == nil or following == '--' or split(following) then return true, 0 end
  if arg and arg.type == 'flag' and (name == 'nx' or following ~= 'true' and following ~= 'false' and following ~= name) then return true, 0 end
  if not arg and name == 'nx' then return true, 0 end
  return following, 1
end

-- True if tidelock's option accepts the value.
local function is_own_value(name, value)
  if own[name] == 'flag' or value == true then return own[name] == 'flag' and value == true end
  if name == 'to' then return value:find(':%d+%s*$') ~= nil end
  if name == 'timeout' or name == 'seq' then return value:find('^%d+$') ~= nil end
  if name == 'read' then return value == 'linearizable' or value == 'lease' or value == 'stale' end
  return true
end

-- Returns the options that a command declares.
local function taken(declared)
  local list = {}
  for i, arg in ipairs(declared) do list[i] = arg.word end
  return #list > 0 and table.concat(list, ' ') or 'nothing'
end

-- Returns the option of tidelock that was probably meant.
local function near_own(line, name, near)
  local names = { line.is_query and { name = 'live' } or nil }
  for other in pairs(own) do names[#names + 1] = { name = other } end
  table.sort(names, function(a, b) return a.name < b.name end)
  return near(name, names)
end

local function unknown(line, declared, name, near)
  local guess = near and near(name, declared)
  local other = near and not guess and near_own(line, name, near)
  local hint = guess and ('; did you mean --%s? It'):format(guess)
    or other and ("; did you mean tidelock's --%s, before %s? %s"):format(other, line.name, line.name) or ': it'
  return ('%s has no option --%s%s takes %s. Write text that begins with -- after a word --'):format(line.name, name, hint, taken(declared))
end

local function ambiguous(line, name)
  return ('--%s is an option of tidelock and an argument of %s. For tidelock: before the name, tidelock call --%s ... %s ...; '
    .. 'for %s: by its place, null for what is left out before it'):format(name, line.name, name, line.name, line.name)
end

-- Assigns options that exist both in tidelock and in the command. They belong to tidelock if the argument is also given by its place, and to
-- the command if tidelock's option does not accept the value.
local function settle(line, given, both)
  for _, one in ipairs(both) do
    if one.place <= #given.arguments then given.options[one.name] = one.value
    elseif not is_own_value(one.name, one.value) then given.named[#given.named + 1] = one
    else return ambiguous(line, one.name) end
  end
end

-- Reads --NAME --file FILE: the value of an option is in a file. -> the file, how many words belong to it; nothing: the words have another form
local function take_file(arg, declared, first, second)
  local name, value = split(first or '')
  if name ~= 'file' or not arg or arg.type == 'flag' or arg.type == 'bool' then return end
  for _, one in ipairs(declared) do if one.name == 'file' then return end end
  local file, more = take_own('file', value, second)
  if file then return file, 1 + more end
end

-- Assigns an option after the name. -> how many of the following words belong to it; nil, why
local function place_option(line, given, both, declared, at, near)
  local name, value = split(line.rest[at])
  local place, arg
  for i, one in ipairs(declared or {}) do if one.name == name then place, arg = i, one end end
  local was_the_commands = (name == 'traceparent' or name == 'as') and (arg or not declared) -- in versions that lack these options
  if name == 'as' and not arg and (os.getenv 'TIDELOCK_DEV_USERS' or '') ~= '' then was_the_commands = false end
  if own[name] and not (arg and name == 'file') and not was_the_commands then
    if name == 'help' and not arg then return nil, '--help stands alone (tidelock help call)' end
    if name == 'file' and not declared and not line.name:find('^tidelock%.') then
      return nil, line.name .. " does not declare what it takes: a value from a file is `- < NAME`, an option of it '{\"file\": ...}'"
    end
    local got, more = take_own(name, value, line.rest[at + 1])
    if not got and not arg then return nil, more end
    if arg then
      if not got then got, more = take_declared(arg, name, value, line.rest[at + 1]) end
      both[#both + 1] = { name = name, value = got, place = place, input = more == 1 and got == '-' and '-' or nil }
    elseif name == 'file' then given.arguments[#given.arguments + 1] = { input = got }
    else given.options[name] = got end
    return more
  end
  if declared and not arg then return nil, unknown(line, declared, name, near) end
  local got, more = take_declared(arg, name, value, line.rest[at + 1])
  local file, taken_more = nil, nil
  if got == true then file, taken_more = take_file(arg, declared, line.rest[at + 1], line.rest[at + 2]) end
  given.named[#given.named + 1] = { name = name, value = file or got, place = place, input = file or more == 1 and got == '-' and '-' or nil }
  return taken_more or more
end

local function misplaced(line, given, declared)
  local seen, read = {}, 0
  for _, list in ipairs { given.arguments, given.named } do
    for _, one in ipairs(list) do read = read + (one.input == '-' and not given.options.text and 1 or 0) end
  end
  if read > 1 then return 'standard input is one value, and - stands for it twice; --file NAME brings another one' end
  for _, one in ipairs(given.named) do
    local arg = declared and declared[one.place]
    if one.value == true and arg and not (arg.optional or arg.type == 'flag' or arg.type == 'bool') then
      return ('--%s wants a value'):format(one.name)
    end
    if seen[one.name] then return ('BAD_ARGS: --%s is given twice'):format(one.name) end
    if one.place and one.place <= #given.arguments then
      return ("BAD_ARGS: argument '%s': is given twice, by place and by name"):format(one.name)
    end
    seen[one.name] = true
  end
  for i, arg in ipairs(given.named[1] and declared or {}) do
    if i > #given.arguments and not (arg.optional or arg.rest or arg.type == 'flag' or seen[arg.name]) then
      return ("BAD_ARGS: argument '%s': is missing; --%s was taken for an option of %s, which takes %s. Write text that "
        .. 'begins with -- after a word --'):format(arg.name, given.named[1].name, line.name, taken(declared))
    end
  end
end

-- Assigns every word. declared: the command's arguments (internal/schema.lua), or nil if it declares none. near(name,
-- declared): suggests the argument that was probably meant. -> the given arguments; nil, why
---@param line cli.Line
---@return cli.Given?, string?
function words.place(line, declared, near)
  local given, both, at, plain = { options = {}, arguments = {}, named = {} }, {}, 1, line.plain
  for name, value in pairs(line.options) do given.options[name] = value end
  while line.rest[at] do
    local word = line.rest[at]
    if plain or not split(word) and word ~= '--' then
      given.arguments[#given.arguments + 1] = word == '-' and not plain and { input = '-' } or { word = word }
    elseif word == '--' then plain = true
    else
      local more, why = place_option(line, given, both, declared, at, near)
      if not more then return nil, why end
      at = at + more
    end
    at = at + 1
  end
  local why = settle(line, given, both) or misplaced(line, given, declared)
  if why then return nil, why end
  return given
end

return words
