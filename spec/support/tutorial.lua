-- spec/support/tutorial.lua: follows lua/help/tutorial.md: makes its edits, runs its commands on a spec's ports, and compares the output.
local closed_port, console = require 'spec.support.closed_port', require 'spec.support.console'

local EDIT = [[
local action, path, block = ...
local function read(name) return assert(io.open(name)):read '*a' end
local code = read(block)
if action == 'an excerpt' then return assert(read(path):find(code, 1, true), 'the file has no such lines') end
if action == 'delete these lines' then
  local old = read(path)
  local first, last = old:find(code, 1, true)
  code = old:sub(1, assert(first, 'the file has no such lines') - 1) .. old:sub(last + 1)
elseif action ~= 'a new file' then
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

-- Returns three consecutive ports that this process holds: dev takes such ports, and the nodes that follow must find them free again.
local function consecutive_ports()
  while true do
    local first = closed_port()
    if first < 65534 and closed_port(first + 1) and closed_port(first + 2) then return { first, first + 1, first + 2 } end
  end
end

-- Returns a shell command that waits as a reader does, until dev has printed the text.
local function await_dev(text) return ([[timeout 60 sh -c 'until grep -qs "%s" dev.log; do sleep 0.05; done']]):format(text) end

-- Removes what differs between runs.
local function stabilize(command)
  local killed = command.line:match '^kill %-9 (%S+)$'
  if killed then -- otherwise bash reports the death in the output of a later command
    command.line = ('%s; wait %s; test $? = 137'):format(command.line, killed)
  elseif command.line:find '^tidelock dev ' then -- the defaults, 7301 and 7400, may belong to another spec
    command.line = command.line:gsub(' > ', (' --port 7301 --show %d > '):format(closed_port())) .. '; ' .. await_dev 'Ctrl-C ends'
  elseif command.line == 'tidelock query stock.orders' then -- follows a save
    command.line = await_dev 'deployed again' .. '; ' .. command.line
  elseif command.line:find 'wait $DEV$' then
    command.line = command.line .. '; test $? = 130'
  elseif command.line:find '^tidelock sim ' then -- the page shows the first words, which are missing here if a seed fails
    command.line = command.line .. " > sim.log 2>&1 && sed -nE 's/^([0-9]+ seeds, ).*/\\1.../p' sim.log || cat sim.log"
  elseif command.line:find '^tidelock status ' then -- the page shows the first line, and any node may lead
    command.line = command.line .. " --timeout 60000 | sed -E '1s/^node . /node N /; 2s/.*/.../; 3,$d'"
    command.prints = command.prints:gsub('^node . ', 'node N ')
  end
end

-- Runs the page in the directory of `p`, which must have bin/tidelock. Returns what went wrong, or an empty string.
return function(p)
  p.ports = consecutive_ports()
  local commands = console.commands(edits_as_commands(p, assert(io.open 'lua/help/tutorial.md'):read '*a'))
  assert(#commands > 20)
  for _, command in ipairs(commands) do stabilize(command) end
  commands[#commands + 1] = { line = 'wait' } -- returns only if the page has stopped all its nodes
  return table.concat(console.run(p, commands, 1), '\n')
end
