-- spec/support/checker.lua: runs `tidelock check` on files that a spec writes. They are in a temporary directory, which close() removes.
local P = require 'spec.support.processes'

local checker = { BIN = P.BIN, sh = P.sh }

checker.dir = select(2, checker.sh 'mktemp -d'):gsub('%s', '')

function checker.close() checker.sh('rm -rf ' .. checker.dir) end

function checker.read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read '*a'
  file:close()
  return text
end

-- Writes a file into the directory. -> its path
function checker.write(name, text)
  local file = assert(io.open(checker.dir .. '/' .. name, 'wb'))
  file:write(text)
  file:close()
  return checker.dir .. '/' .. name
end

-- Runs `tidelock check` with these words. -> its exit status, what it said
function checker.check_fully(words) return checker.sh(('timeout 600 %s check %s 2>&1'):format(checker.BIN, words)) end

-- Removes the notes about tolerated script errors, which most of the specs' small services get.
function checker.without_asides(said)
  return (said:gsub('[^\n]*\n', function(line)
    return line:find '^note: .*: some calls of ' and '' or nil
  end))
end

function checker.check(words)
  local status, said = checker.check_fully(words)
  return status, checker.without_asides(said)
end

-- Returns the text with its first `from` changed, and the line in which that begins, or `at` is.
function checker.change(text, from, to, at)
  local first, last = text:find(from, 1, true)
  assert(first, 'there is no ' .. from)
  text = text:sub(1, first - 1) .. to .. text:sub(last + 1)
  local place = at and assert(text:find(at, 1, true), 'there is no ' .. at) or first
  local _, ends = text:sub(1, place - 1):gsub('\n', '')
  return text, ends + 1
end

return checker
