-- spec/support/tutorial.lua: follows lua/help/tutorial.md: makes its edits, runs its commands on a spec's ports, and compares the output.
local console = require 'spec.support.console'

local EDIT = [[
local action, path, block = ...
local function read(name) return assert(io.open(name)):read '*a' end
local code = read(block)
if action == 'an excerpt' then return assert(read(path):find(code, 1, true), 'the file has no such lines') end
if action ~= 'a new file' then
  local line, old = assert(action:match '^insert above "(.*)"$', action), read(path)
  local at = assert(old:find('\n' .. line .. '\n', 1, true), line)
  code = old:sub(1, at) .. code .. old:sub(at)
end
assert(io.open(path, 'w')):write(code)
]]

-- Replaces each Lua block with a command that does what the block's first line (-- FILE: ACTION) tells the reader to do.
local function edits_as_commands(p, page)
  local count = 0
  return (page:gsub('\n```lua\n(.-\n)```', function(block)
    local path, action, code = block:match '^%-%- (%S+): ([^\n]+)\n(.*)'
    assert(path, block)
    count = count + 1
    return ("\n```sh\nluajit %s '%s' %s %s\n```"):format(p:write('edit.lua', EDIT), action, path, p:write('block' .. count, code))
  end))
end

-- Removes what differs between runs.
local function stabilize(command)
  local killed = command.line:match '^kill %-9 (%S+)$'
  if killed then -- otherwise bash reports the death in the output of a later command
    command.line = ('%s; wait %s; test $? = 137'):format(command.line, killed)
  elseif command.line:find '^tidelock status ' then -- the page shows the first line, and any node may lead
    command.line = command.line .. " --timeout 60000 | sed -E '1s/^node . /node N /; 2s/.*/.../; 3,$d'"
    command.prints = command.prints:gsub('^node . ', 'node N ')
  end
end

-- Runs the page in the directory of `p`, which must have bin/tidelock. Returns what went wrong, or an empty string.
return function(p)
  local commands = console.commands(edits_as_commands(p, assert(io.open 'lua/help/tutorial.md'):read '*a'))
  assert(#commands > 20)
  for _, command in ipairs(commands) do stabilize(command) end
  commands[#commands + 1] = { line = 'wait' } -- returns only if the page has stopped all its nodes
  return table.concat(console.run(p, commands, 1), '\n')
end
