-- cli/console/complete.lua: says how the word at the cursor can go on: for the Tab key.
--
-- A verb says in `completes` what stands at each of its places, and behind each option: the name of one of the `sources` here, or a function
-- like those. A source gets what is known of the line, and adds the words that may stand there.
local escape, interface, wire = require 'internal.escape', require 'internal.interface', require 'tidelock.wire'
local request, rows = require 'cli.console.request', require 'cli.console.rows'
local show, split, sorted = require 'cli.console.show', require 'cli.console.split', require 'internal.names'.sorted

local complete = {}

local KEYS_MAX, ROWS_SEEN, LISTED_MAX = 100, 20, 60

---@class console.Asked
---@field console table
---@field typed string the word up to the cursor, as it was typed
---@field text string that word without its quotes
---@field words string[] the words before it that are no options, without the first
---@field found table<string, string> the words that fit, each with a remark
---@field cut? boolean more words fit than were found
---@field open? boolean a word may go on, so no blank follows it
local Asked = {}
Asked.__index = Asked

-- Adds a word, if it begins as the typed one does. A word that ends with a dot or a colon is the beginning of others.
function Asked:add(word, about)
  if word:sub(1, #self.typed) == self.typed then self.found[escape.line(word)] = about or '' end
end

function Asked:page(map, range)
  return rows.page(self.console.backend.quick, map, range, 'stale') or {}
end

-- Adds MOUNT.NAME; but only the mounts until one is typed.
local function add_named(asked, kind)
  local is_one = #sorted(asked.console.catalog.mounts) == 1
  for name, one in pairs(asked.console.catalog:named(kind)) do
    if asked.typed:find('.', 1, true) or is_one or kind == 'maps' then asked:add(name, kind ~= 'maps' and one.help or nil)
    else asked:add(name:match '^[^.]+%.') end
  end
end

-- Adds keys of a map. firsts: of a key that is a list, its first element
local function add_keys(asked, map, firsts)
  local range = { limit = wire.pack(KEYS_MAX), keys_only = wire.pack(true) }
  local prefix = asked.typed:match '^%["([^"\\]*)' or not asked.typed:find '^%[' and asked.text or ''
  local function add(page, all_fit)
    asked.cut = asked.cut or page.after ~= nil
    for _, row in ipairs(page) do
      local word = split.word_of(firsts and (wire.parts(row.key) or {})[1] or row.key)
      if all_fit then asked.found[word] = '' else asked:add(word) end
    end
  end
  if prefix:find '^%-?%d' then -- numbers come before texts, and have no prefixes
    range.before = wire.pack ''
    add(asked:page(map, range))
  end
  range.before, range.prefix = nil, prefix ~= '' and wire.pack(prefix) or nil
  add(asked:page(map, range), not asked.typed:find '^%[')
end

local sources = {}

function sources.mount(asked) for mount in pairs(asked.console.catalog.mounts) do asked:add(mount) end end
function sources.map(asked) add_named(asked, 'maps') end
function sources.key(asked) if asked.words[1] then add_keys(asked, asked.words[1]) end end

-- Adds the fields that the map declares, and those of its first rows.
function sources.field(asked)
  local map = asked.words[1] or ''
  for name in (' ' .. (asked.console.catalog:schema(map) or '')):gmatch '[%s[]([%a_][%w_]*)' do asked:add(name) end
  for _, row in ipairs(asked:page(map, { limit = wire.pack(ROWS_SEEN) })) do
    for name in pairs(show.fields(row.value) or {}) do if tostring(name):find '^[%a_][%w_]*$' then asked:add(name) end end
  end
end

local function add_requests(asked)
  add_named(asked, 'commands')
  add_named(asked, 'queries')
end

function sources.first(asked)
  for _, verb in ipairs(asked.console.verb_list) do asked:add(verb.name, verb.help) end
  add_requests(asked)
end

function sources.topic(asked)
  sources.first(asked)
  for topic, about in pairs(require 'cli.manual'.about) do asked:add(topic, about) end
end

-- Sorts the words between the first one and the typed one. -> the option that waits for its value, if any
local function read_before(asked, before, takes_value)
  local waits
  for i = 2, #before do
    local option = before[i].word:match '^%-%-([^=]+)$'
    if not option and not waits then asked.words[#asked.words + 1] = before[i].word end
    waits = option and takes_value(option) and option or nil
  end
  return waits
end

local function add_for_verb(asked, verb, before)
  local options = require 'cli.declaration'.index(verb.options or {})
  local waits = read_before(asked, before, function(name) return options[name] == 'value' end)
  if not waits and asked.typed:find '^%-%-?%a*$' then
    for name in pairs(options) do asked:add('--' .. name) end
    return
  end
  local source = (verb.completes or {})[waits or #asked.words + 1]
  if source then (sources[source] or source)(asked) end
end

-- Nothing declares of which map an argument is a key. So these are the keys of the maps whose names begin with the argument's; for a text or a
-- first argument without such a map, those of all maps of the mount.
local function add_for_argument(asked, mount, arg, is_first)
  if arg.type == 'bool' then
    asked:add 'true'
    asked:add 'false'
    return
  end
  local maps, named = sorted(asked.console.catalog.mounts[mount].rows), {}
  for _, map in ipairs(maps) do named[#named + 1] = map:sub(1, #arg.name) == arg.name and map or nil end
  for _, map in ipairs(named[1] and named or (is_first or arg.type == 'text') and maps or {}) do add_keys(asked, mount .. '.' .. map, true) end
end

local FLAGS = { ['dry-run'] = true, json = true, text = true }

local function add_for_request(asked, before)
  local offer = asked.console.catalog:offer(before[1].word)
  if not offer then return end
  local declared, by_name = interface.arguments(offer) or { { name = '...', type = 'any', rest = true } }, {}
  for _, arg in ipairs(declared) do by_name[arg.name] = arg end
  local waits = read_before(asked, before, function(name) return not FLAGS[name] and (by_name[name] or {}).type ~= 'flag' end)
  if waits == 'read' then for level in ('linearizable lease stale'):gmatch '%S+' do asked:add(level) end
  elseif not waits and asked.typed:find '^%-%-?[%a_-]*$' then
    for name, about in pairs(request.options) do if name ~= 'batch' then asked:add('--' .. name, about) end end
    for _, arg in ipairs(offer.args and declared or {}) do asked:add('--' .. arg.name, arg.word) end
  else
    local last = declared[#declared]
    local arg = waits and by_name[waits] or not waits and (declared[#asked.words + 1] or last and last.rest and last)
    if arg then add_for_argument(asked, before[1].word:match '^[^.]+', arg, arg == declared[1]) end
  end
end

-- Finds the words that can stand in place of the last word of a line. -> console.Asked
function complete.find(console, line)
  local list = split.words(line)
  local last = list.open and table.remove(list) or { text = '', from = #line + 1 }
  local asked = setmetatable({ console = console, typed = line:sub(last.from), text = last.text, words = {}, found = {} }, Asked)
  local before = console.without_lead(list)
  console:refresh_quietly()
  if not list[1] then sources.first(asked)
  elseif not before[1] then add_requests(asked)
  elseif console.verbs[before[1].word] then add_for_verb(asked, console.verbs[before[1].word], before)
  else add_for_request(asked, before) end
  return asked
end

-- Returns the whole characters with which two texts begin alike.
local function common(first, last)
  local size = 0
  while size < #first and first:byte(size + 1) == last:byte(size + 1) do size = size + 1 end
  while size > 0 and first:find('^[\128-\191]', size + 1) do size = size - 1 end
  return first:sub(1, size)
end

local function listing(asked, names, columns)
  local pairs_of_texts, has_remarks = {}, false
  for i = 1, math.min(#names, LISTED_MAX) do
    pairs_of_texts[i], has_remarks = { names[i], escape.line(asked.found[names[i]]) }, has_remarks or asked.found[names[i]] ~= ''
  end
  local lines = {}
  for line in show.columns(pairs_of_texts):gmatch '[^\n]+' do
    local joined = not has_remarks and lines[1] and lines[#lines] .. '   ' .. line
    if joined and show.width(joined) < columns then lines[#lines] = joined else lines[#lines + 1] = show.cut(line, math.max(4, columns - 1)) end
  end
  return table.concat(lines, '\n') .. ((asked.cut or #names > LISTED_MAX) and '\nand more\n' or '\n')
end

-- Returns what Tab does behind `line`, as terminal.read wants it: how many characters go, the text in their place, and lines to show.
function complete.tab(console, line, columns)
  local asked = complete.find(console, line)
  local names = sorted(asked.found)
  if not names[1] then return end
  local gone = show.width(asked.typed)
  if #names == 1 and not asked.cut then return gone, names[1] .. ((asked.open or names[1]:find '[%w_][.:]$') and '' or ' ') end
  local shared = common(names[1], names[#names])
  if #shared > #asked.typed and #split.words(shared)[1].text >= #asked.text and not asked.cut then return gone, shared end
  return 0, '', listing(asked, names, columns)
end

return complete
