-- run.lua [CHECK...]: checks the repository in the current directory. A check is a checker or `kinds`; the default is all of them.
-- With SINCE=COMMIT, incremental checkers read only the files that differ from that commit.
-- With CHECKERS=required, a missing checker is a failure.
local ROOT = assert(arg[0]:match '^(/.*)/spec/support/lint/run%.lua$', 'start run.lua by its absolute path')
package.path = ROOT .. '/?.lua;' .. package.path

local checkers = require 'spec.support.lint.checkers'
local files = require 'spec.support.lint.files'
local kinds = require 'spec.support.lint.kinds'
local sh = require 'spec.support.sh'

local SINCE = (os.getenv 'SINCE' or ''):match '.+'
local REQUIRED = os.getenv 'CHECKERS' == 'required'
local TIMEOUT = 'timeout --verbose --kill-after=10 45m'
local WAIT = [[trap 'kill $!' HUP INT TERM; wait $!]] -- timeout has its own process group, which Ctrl-C does not reach
local WITH_SCRATCH = [[scratch=$(mktemp -d); export scratch; trap 'rm -rf "$scratch"' EXIT; ]]

---@param word string
---@return string
local function quote(word) return "'" .. word:gsub("'", [['\'']]) .. "'" end

---@return string summary
local function check_kinds()
  for _, kind in ipairs(kinds.ROWS) do
    for _, name in ipairs(kind.checkers) do assert(checkers[name], 'kinds.lua names an unknown checker: ' .. name) end
  end
  local unknown = files.of_unknown_kind()
  if #unknown > 0 then error(('no checker reads %s: add one to spec/support/lint/kinds.lua'):format(table.concat(unknown, ', ')), 0) end
  return 'passed'
end

---@param name string
---@return string summary
local function run_checker(name)
  local checker = checkers[name]
  if not checker then error('there is no such checker; see spec/support/lint/checkers.lua', 0) end
  local paths = files.of_checker(name, checker.incremental and SINCE or nil)
  local probe = checker.probe or 'command -v ' .. name
  if sh(('(%s) 2>&1'):format(probe)) ~= 0 then
    local problem = ('not installed (%s)'):format(checker.install or '`make install-deps` installs it')
    if REQUIRED then error(problem, 0) end
    return 'skipped: ' .. problem
  end
  if #paths == 0 then return 'no files' end

  local words = { 'root=' .. quote(ROOT), TIMEOUT, 'bash -e -o pipefail -c', quote(WITH_SCRATCH .. checker.script), name }
  for _, path in ipairs(paths) do words[#words + 1] = quote(path) end
  local status, output = sh(table.concat(words, ' ') .. ' 2>&1 & ' .. WAIT)
  if status ~= 0 then error(('exit status %d\n%s'):format(status, output), 0) end
  return ('%d passed'):format(#paths)
end

local names = { ... }
if #names == 0 then
  names = { 'kinds' }
  for name in pairs(checkers) do names[#names + 1] = name end
  table.sort(names)
end

local status = 0
for _, name in ipairs(names) do
  local check = name == 'kinds' and check_kinds or run_checker
  local ok, summary = pcall(check, name)
  if not ok then
    status = 1
    summary = 'FAILED: ' .. summary
  end
  print(name .. ': ' .. summary)
end
os.exit(status)
