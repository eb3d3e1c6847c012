-- Searches election.m with rumur, which turns a model into a C program that visits all of its states.
local sh = require 'spec.support.sh'

local MODEL = 'spec/model/election.m'
-- With one thread the search is breadth first, so it finds the same, shortest counterexample each time.
local RUMUR = 'rumur --threads 1 --deadlock-detection off --pack-state off --colour off'

-- The rules that a search can leave out. Each multiplies the number of states.
local OPTIONAL_RULES = {
  plain_restarts = { 'a node restarts with its whole log' },
  silent_losses = { 'a node restarts, and has lost entries without evidence' },
  evident_losses = {
    'a node restarts, has lost entries, and knows where its log ended',
    'a node restarts, has lost entries, and does not know how many',
  },
  refusals = { 'a voter stores the term, and refuses' },
  unstored_terms = { 'a voter refuses before it has stored the term' },
  delayed_requests = { 'the network delays a request', 'a voter refuses a request of an earlier term' },
  ignored_requests = { 'a voter that hears a leader ignores the request' },
}

---@alias spec.model_constants table<string, integer|boolean> these replace the model's own

---@param source string
---@param pattern string must match exactly once
---@param replacement string
---@return string
local function replace(source, pattern, replacement)
  local result, count = source:gsub(pattern, replacement)
  assert(count == 1, ('%s has %d matches for %q'):format(MODEL, count, pattern))
  return result
end

---@param source string
---@param kept string[] keys of OPTIONAL_RULES
---@return string
local function keep_only(source, kept)
  local is_kept = {}
  for _, name in ipairs(kept) do
    is_kept[name] = assert(OPTIONAL_RULES[name], name .. ' is not in OPTIONAL_RULES')
  end
  for name, rules in pairs(OPTIONAL_RULES) do
    for _, rule in ipairs(is_kept[name] and {} or rules) do
      source = replace(source, '\n( +)rule "' .. rule .. '".-\n%1end;', '')
    end
  end
  return source
end

---@param constants spec.model_constants
---@return string source
local function model_with(constants)
  local file = assert(io.open(MODEL))
  local source = file:read '*a'
  file:close()
  for name, value in pairs(constants) do
    source = replace(source, ('\n  %s: [%%w_]+;'):format(name), ('\n  %s: %s;'):format(name, value))
  end
  return source
end

---@param constants spec.model_constants
---@param only string[]? the optional rules to keep; nil: all
---@return string? broken the promise that a run breaks; nil: the search has finished, and no run breaks any
---@return string output the steps of that run, what each has changed, and the number of states
return function(constants, only)
  local source = model_with(constants)
  if only then source = keep_only(source, only) end
  local folder = select(2, sh 'mktemp -d'):match '%S+'
  local file = assert(io.open(folder .. '/election.m', 'w'))
  file:write(source)
  file:close()
  local commands = {
    'cd ' .. folder,
    RUMUR .. ' --output search.c election.m',
    '$CC -std=c11 -O1 -o search search.c -lpthread',
    './search',
  }
  local status, output = sh(('(%s) 2>&1'):format(table.concat(commands, ' && ')))
  sh('rm -r ' .. folder)
  output = output:gsub('[^\n]*states explored in[^\n]*\n', '')
  local broken = output:match 'a write is lost[^\n]*'
  assert(broken or status == 0, output)
  return broken, output
end
