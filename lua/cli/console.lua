-- cli/console.lua: the console of `tidelock repl` and `tidelock at`: reads lines, runs them, and keeps the exit code.
--
-- A line is a request, MOUNT.NAME ARG... (cli/console/request.lua), or it begins with a verb. A line that fails raises { exit, text }, as
-- cli.stop does. The back end has the state: a cluster (cli/repl.lua), or a machine in this process (cli/console/replay.lua).
local call, cli, sys = require 'cli.call', require 'cli.cli', require 'tidelock.sys'
local catalog, help, input = require 'cli.console.catalog', require 'cli.console.help', require 'cli.console.input'
local request, rows, show, split = require 'cli.console.request', require 'cli.console.rows', require 'cli.console.show',
  require 'cli.console.split'

---@class console.Verb
---@field name string
---@field short? string another name
---@field takes? string its words and options, as help shows them
---@field help string
---@field least? integer words (0)
---@field most? integer words (0)
---@field options? cli.Option[]
---@field completes? table see cli/console/complete.lua
---@field run fun(console: table, words: string[], options: table)

---@class console.Backend
---@field client table has `raw` as tidelock.client does, with the time-out in ms as a last argument
---@field quick table like `client`, for completion: it gives up soon
---@field prompt fun(): string
---@field about_requests string for `help`
---@field verbs? console.Verb[]
---@field is_local? boolean no cluster answers its requests
---@field explain? fun(err: table, batch: string?) prints the error of a cluster, and why it does not serve

local console = {}
console.__index = console

local TIMEOUT_MS, FRESH_SECONDS = 5000, 1
local UNKNOWN, BUG = 4, 70
local CODES = { [2] = 'BAD_REQUEST', [5] = 'NOT_FOUND', [7] = 'DENIED', [130] = 'INTERRUPTED' }

-- The options that both commands have.
console.EVAL = { '--eval LINE', 'run this line, and read none', short = '-e', many = true }
console.STOP_ON_ERROR = { '--stop-on-error', 'exit at the first line that fails' }
console.JSON = { '--json', 'print one JSON object for each answer or error' }

-- Reads the words after `tidelock repl` or `tidelock at`. -> options, the other words; nil: help was printed
function console.parse(command, list)
  local plain = {}
  for i, word in ipairs(list) do plain[i] = word == '-e' and plain[i - 1] ~= '--eval' and '--eval' or word end
  if plain[#plain] == '--eval' then cli.stop(2, '-e wants a line') end
  local options, words = cli.parse(command, plain)
  if options.help then return nil, cli.print_help(command) end
  cli.encrypt(options)
  call.check_read(options, cli)
  options.timeout = cli.timeout(options) or TIMEOUT_MS
  return options, words
end

-- --- for verbs ---

-- Prints the result of a line: the text, which must have no control characters but line ends and tabs; or with --json the record.
function console:print(text, record)
  io.stdout:write(self.json and show.json(record) .. '\n' or text)
end

-- Ends the line with the error of a request. only_reads: it was no command. batch: its packed batch, if it was one
function console:refuse(err, only_reads, batch)
  io.stdout:flush()
  if self.json then io.stdout:write(show.json { error = err }, '\n')
  elseif self.backend.is_local then cli.say(err.code, ': ', err.message or '')
  else self.backend.explain(err, batch) end
  error({ exit = call.exit_code(err, only_reads) }, 0)
end

-- Reads anew which services there are, or ends the line. read, timeout: in place of the console's
function console:refresh(read, timeout)
  local client = self.backend.client
  local within = { raw = function(_, name, args, flags) return client:raw(name, args, flags, true, timeout) end }
  local done, err = self.catalog:refresh(within, read or self.read)
  if not done then self:refuse(err, true) end
end

-- Reads anew which services there are, if a node tells at once.
function console:refresh_quietly()
  if not self.backend.is_local and sys.now() < self.fresh_until then return end
  pcall(self.catalog.refresh, self.catalog, self.backend.quick, 'stale') -- Ctrl-C only ends the wait
  self.fresh_until = sys.now() + FRESH_SECONDS
end

-- True if the name is known as that of a query.
function console:is_query(name)
  if not self.catalog:offer(name) and not name:find '^tidelock%.' then self:refresh_quietly() end
  return select(2, self.catalog:offer(name)) or false
end

-- Returns the words of a line without `tidelock`, `call` or `query` before them, so that a line of the shell can be pasted; and whether `query`
-- was there.
function console.without_lead(list)
  local at = list[2] and list[1].word == 'tidelock' and 2 or 1
  local lead = list[at] and list[at].word
  if lead ~= 'call' and lead ~= 'query' then return list, false end
  local rest = { open = list.open }
  for i = at + 1, #list do rest[#rest + 1] = list[i] end
  return rest, lead == 'query'
end

-- --- lines ---

local function run_verb(self, verb, list)
  local plain = {}
  for i = 2, #list do plain[i - 1] = list[i].word end
  local options, words = cli.parse({ name = 'console', options = { console.JSON, unpack(verb.options or {}) } }, plain)
  self.json = self.json or options.json
  if options.help then return self.verbs.help.run(self, { verb.name }) end
  if #words < (verb.least or 0) or #words > (verb.most or 0) then cli.stop(2, verb.name, ' takes ', verb.takes or 'nothing') end
  verb.run(self, words, options)
end

local function refuse_word(self, word)
  self:refresh_quietly()
  if self.catalog.mounts[word] then return self.verbs.services.run(self, { word }) end
  for _, verb in ipairs(require 'cli.console.replay'.verbs) do
    if word == verb.name then cli.stop(2, word, ' works in a state of the past: open one with tidelock at last') end
  end
  local names = {}
  for _, verb in ipairs(self.verb_list) do names[#names + 1] = verb.name end
  local near = cli.nearest(word:sub(1, 64), names)
  for mount in pairs(self.catalog.mounts) do near = self.catalog:offer(mount .. '.' .. word) and mount .. '.' .. word or near end
  cli.stop(2, 'unknown word ', show.cut(word, 64), near and '; did you mean ' .. near .. '?' or ';', ' `help` lists the words')
end

local function run_line(self, line)
  local all, wrong = split.words(line)
  if wrong then cli.stop(2, wrong) end
  if not all[1] then return end
  local list, is_query = console.without_lead(all)
  local first = all[1].word
  if self.verbs[first] then return run_verb(self, self.verbs[first], all) end
  if list ~= all or first:find '%.' or first:find '^%-%-' then return request.run(self, list, is_query) end
  refuse_word(self, first)
end

-- Says why a line failed. The exit code is that of the first such line; but an unknown outcome must not hide behind another.
local function note_failure(self, failure)
  io.stdout:flush()
  if failure.text and self.json then
    io.stdout:write(show.json { error = { code = CODES[failure.exit] or 'FAILED', message = failure.text } }, '\n')
  elseif failure.text then cli.say(cli.lines(failure.text)) end
  if self.exit == 0 or failure.exit == UNKNOWN then self.exit = failure.exit end
  self.ended = self.ended or self.options['stop-on-error']
end

local function as_failure(problem)
  return type(problem) == 'table' and problem or { exit = BUG, text = 'bug: ' .. debug.traceback(tostring(problem), 2) }
end

-- Runs lines until the console ends, or until done() is true. A verb may call it again, to take lines while it waits. `again` is a line to run
-- before the next one is read.
function console:serve(done)
  while not self.ended and not (done and done()) do
    local written, why = io.stdout:flush()
    if not written then cli.stop(1, 'standard output: ', why) end
    local line = self.again or self.next_line()
    self.again, self.line, self.json, self.ended = nil, line, self.options.json, line == nil
    local ok, failure = xpcall(run_line, as_failure, self, line or '')
    self.failed = not ok
    if not ok then note_failure(self, failure) end
  end
end

-- Makes a console. options: of console.parse
---@param backend console.Backend
function console.new(backend, options)
  local self = setmetatable({ backend = backend, options = options, catalog = catalog.new(), verbs = {}, verb_list = {}, exit = 0,
    fresh_until = 0, timeout = options.timeout, read = options.read, json = options.json }, console)
  for _, list in ipairs { rows.verbs, backend.verbs or {}, help.verbs } do
    for _, verb in ipairs(list) do
      self.verb_list[#self.verb_list + 1], self.verbs[verb.name], self.verbs[verb.short or verb.name] = verb, verb, verb
    end
  end
  return self
end

-- Runs all lines. greeting: for a person. -> the exit code; 0 if a person typed them, who has seen each error
function console:run(greeting)
  local is_typed
  self.next_line, is_typed = input.open(self, self.options.eval)
  if is_typed then cli.say(cli.lines(greeting .. '\nTab completes, `help` explains, Ctrl-D ends.')) end
  self:serve()
  return is_typed and not self.options['stop-on-error'] and 0 or self.exit
end

return console
