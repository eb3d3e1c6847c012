-- internal/shell.lua: makes the commands in messages work when they are pasted into a shell.
--
--   shell.quote('my dir')                                  "'my dir'"
--   shell.remember { to = 'db1:7301' }                     the options of the running command
--   shell.complete 'tidelock rebuild 2 repairs it'         'tidelock rebuild 2 --to db1:7301 repairs it'
--
-- Commands are completed when a message is printed, not where it is written, because many messages come from nodes, which know neither the
-- addresses nor the files that the user gave.
local shell = {}

-- The options by which a command reaches a cluster. Each names an address, an id or a file, so none holds a secret.
shell.CONNECTION_OPTIONS = { 'to', 'cluster-id', 'cluster-key', 'tls-ca', 'tls-cert', 'tls-key', 'token-file' }

---@param words string
---@return table<string, true>
local function set_of(words)
  local set = {}
  for word in words:gmatch '%S+' do set[word] = true end
  return set
end

local CONNECTS = set_of [[at backup bench call code deploy doctor export import incident limits members query rebuild repl skip snapshot status
  token transfer tasks undeploy watch why work]]
local LOCAL = set_of 'inspect --local --peers' -- with one of these, the command does not connect

-- Arguments are recognized by their form, or by these lists. Options may stand anywhere in a command, so an argument that is not recognized
-- only ends up after them.
local KEYWORDS = set_of 'add remove promote demote replace address history list revoke quota budget last --abort'
local TAKES_MOUNT, VERBS = set_of 'code tasks undeploy watch', set_of 'lists says shows'

local given = {}

--- Quotes a word for a POSIX shell, if it needs that.
---@param word string
---@return string
function shell.quote(word)
  if word:find('^[%w_./+,:@%%=-]+$') then return word end
  return "'" .. word:gsub("'", "'\\''") .. "'"
end

--- Records the connection options of the running command. Those of the environment need no repeating.
---@param options table<string, any>
function shell.remember(options) given = options end

--- Finds where the arguments of a command end within a sentence.
---@param text string
---@param command string
---@param at integer the position after the command's name
---@return integer? at the position after its arguments; nil: the command does not connect
local function skip_arguments(text, command, at)
  local takes_mount = TAKES_MOUNT[command] ---@type boolean?
  while true do
    local word = (text:match('^ ([^%s\'"`;)]+)', at) or ''):gsub('[.,:]$', '')
    if LOCAL[word] then return nil end
    local is_argument = KEYWORDS[word] or not word:find '^[-(]' and (word:find '[%d%u=.]' or takes_mount and word ~= '' and not VERBS[word])
    if not is_argument or text:find('^[\'"]', at + 1 + #word) then return at end
    at, takes_mount = at + 1 + #word, false
  end
end

--- Adds the remembered options to each command in the text that connects to a cluster. An example of syntax, after "like:", is left alone.
---@param text string
---@return string
function shell.complete(text)
  local parts, done = {}, 1
  for from, command, after in text:gmatch '()%f[%w_]tidelock (%l+)%f[^%w_]()' do
    local is_example = text:sub(math.max(1, from - 6), from - 1) == 'like: '
    local at = CONNECTS[command] and not is_example and from >= done and skip_arguments(text, command, after)
    if at then
      -- Nodes do not quote ID=[IPV6]:PORT, which a shell takes for a pattern.
      parts[#parts + 1], done = text:sub(done, after - 1) .. text:sub(after, at - 1):gsub('%d+=%[%S+', shell.quote), at
      local rest = text:match('^[^;\n]*', at)
      for _, name in ipairs(shell.CONNECTION_OPTIONS) do
        local option = (' --%s '):format(name)
        if given[name] and not rest:find(option, 1, true) then parts[#parts + 1] = option .. shell.quote(given[name]) end
      end
      if given.insecure and not rest:find(' --insecure', 1, true) then parts[#parts + 1] = ' --insecure' end
    end
  end
  return table.concat(parts) .. text:sub(done)
end

return shell
