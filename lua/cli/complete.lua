-- cli/complete.lua: says how a line could go on: for the completion files of bash, zsh and fish (src/package/).
--
--   tidelock --complete call --json kv.g          the words after `tidelock`, up to the cursor; the last one may be empty
--
-- It prints one word a line, with a tab and a few words about it. Nothing: the shell should offer files. Names of services come from the
-- cluster. If none answers at once, there are none. Nothing here may end in a message, which would spoil the line that somebody types.
local client, interface = require 'tidelock.client', require 'internal.interface'
local declaration, manual, offers, words = require 'cli.declaration', require 'cli.manual', require 'cli.offers', require 'cli.words'

local complete = {}

local ASK_MS = 300

local function add(found, list, about)
  for word in list:gmatch '%S+' do found[#found + 1] = { word, about or '' } end
end

-- given: options of tidelock on this line -> a client; nil: there is none
local function connect(given, cli)
  cli.encrypt(given)
  return client.new(given.to, { timeout = ASK_MS })
end

-- Adds what the running services offer. given: options of tidelock on this line; kinds: which of their names; nil: their mounts
local function add_services(found, given, kinds, cli)
  local c = connect(given, cli)
  local all = c and offers.of(c, nil, 'stale')
  local mounts = {}
  for _, kind in ipairs(kinds or { 'commands', 'queries' }) do
    for name, offer in pairs(all and all[kind] or {}) do
      local mount = name:match '^[^.]+'
      if kinds and not name:find('*', 1, true) then found[#found + 1] = { name, offer.help or offer.args or '' }
      elseif not kinds and not mounts[mount] then mounts[mount], found[#found + 1] = true, { mount, 'a service' } end
    end
  end
end

-- Adds the maps of the running services: kv.rows.
local function add_maps(found, given, cli)
  local c = connect(given, cli)
  for _, one in ipairs(c and require 'internal.deploy'.list(c, 'stale') or {}) do
    for map in pairs(one.kind == 'machine' and one.rows or {}) do found[#found + 1] = { one.mount .. '.' .. map, 'a map' } end
  end
end

-- Adds the options of the command or query that the line names: the arguments that may be left out.
local function add_declared(found, line, cli)
  local mount, name = (line and line.name or ''):match '^([^.]+)%.(.+)$'
  local c = mount and mount ~= 'tidelock' and connect(words.likely(line), cli)
  local one = c and interface.of(c, mount, 'stale')
  for _, arg in ipairs(one and interface.arguments(one.commands[name] or one.queries[name]) or {}) do
    if arg.optional or arg.type == 'flag' then found[#found + 1] = { '--' .. arg.name, arg.word } end
  end
end

local function add_commands(found, cli)
  for _, name in ipairs(cli.commands()) do found[#found + 1] = { name, require('cli.' .. name).summary } end
end

-- Adds the subcommands: the words in small letters that follow the command's name in its forms.
local function add_verbs(found, command)
  for _, form in ipairs(command.forms) do add(found, form[1]:match '^tidelock %l+ (%l+)%f[ %z]' or '', form[2]) end
end

local kinds_of = { bench = { 'commands', 'queries' }, call = { 'commands', 'queries' }, query = { 'queries' } }
local of_mounts = { code = true, undeploy = true, watch = true }

-- Returns the words that fit at the place of the last one, whatever it begins with.
local function fitting(list, cli)
  local found, name, now = {}, list[1], list[#list]
  if #list == 1 then
    add_commands(found, cli)
    return found
  end
  local command, before = require('cli.' .. name), {}
  for i = 2, #list - 1 do before[#before + 1] = list[i] end
  local kinds, rows = declaration.index(command.options)
  local option = not now:find '^%-%-' and (before[#before] or ''):match '^%-%-([%l%-]+)$' -- no value begins with two dashes
  if option and option ~= 'help' and kinds[option] ~= 'flag' then
    local row = rows[option] or { '' } -- an option of a service has no row
    add(found, row.values or (row[1]:match ' (%l%w*|[%l%d|]+)$' or ''):gsub('|', ' '), '')
  elseif now:find '^%-' then
    add(found, '--help')
    for other, row in pairs(rows) do add(found, '--' .. other, row[2]) end
    if name == 'call' or name == 'query' then add_declared(found, words.read(before, name == 'query'), cli) end
  elseif name == 'help' and #list == 2 then
    add_commands(found, cli)
    for topic, about in pairs(manual.about) do add(found, topic, about) end
  else
    local line = words.read(before, name == 'query')
    if line and not line.name then
      add_verbs(found, command)
      for _, one in ipairs(name == 'demo' and command.names() or {}) do add(found, one, command.about(one)) end
      if name == 'why' then add_maps(found, words.likely(line), cli) end
      if kinds_of[name] or of_mounts[name] then add_services(found, words.likely(line), kinds_of[name], cli) end
    end
  end
  return found
end

function complete.run(list, cli)
  local done, found = pcall(fitting, list, cli)
  if not done then return 0 end
  table.sort(found, function(a, b) return a[1] < b[1] end)
  local last
  for _, one in ipairs(found) do
    local word, about = one[1], one[2]:gsub('[%c ]+', ' ')
    if word ~= last and word:sub(1, #list[#list]) == list[#list] then io.stdout:write(word, '\t', about, '\n') end
    last = word
  end
  return 0
end

return complete
