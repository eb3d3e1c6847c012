-- Starts the drivers of the conformance suite, and talks to them (README.md).
local ffi = require 'ffi'
local json = require 'dkjson'
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local npm = require 'spec.support.npm'
local openresty = require 'spec.support.openresty'

local HERE = 'spec/live/conformance/'
local PYTHON = 'env PYTHONPATH=src/package/python /usr/bin/python3 -B ' .. HERE .. 'driver.py '
local HUNG_SECONDS = 300

ffi.cdef [[
struct driver_poll { int fd; short events, revents; };
int driver_poll(struct driver_poll *list, unsigned long count, int ms) asm("poll");
int fileno(void *file);
]]

-- Waits until a pipe has input or is closed. -> false if its writer hangs
local function becomes_readable(pipe)
  local POLLIN = 1
  return ffi.C.driver_poll(ffi.new('struct driver_poll', ffi.C.fileno(pipe), POLLIN), 1, HUNG_SECONDS * 1000) ~= 0
end

local drivers = { HERE = HERE }

-- Each returns the command of its driver, or nil and the reason why this machine cannot run it.
drivers.commands = {
  lua = function() return P.BIN .. ' run ' .. HERE .. 'driver.lua' end,
  openresty = function(directory)
    local why = openresty.missing()
    if why then return nil, why end
    return ("env LUA_PATH='src/package/client/?.lua;lua/?.lua;;' %s %sdriver.lua"):format(openresty.command(directory), HERE)
  end,
  python = function() return PYTHON .. 'blocking' end,
  asyncio = function() return PYTHON .. 'asyncio' end,
  command = function(directory) return ('%scommand %s %s/attempts.socket'):format(PYTHON, P.BIN, directory) end,
  javascript = function(directory)
    local modules = npm()
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs'):format(directory)) == 0)
    assert(P.sh(('ln -sfn %s/node_modules %s/node_modules'):format(modules, directory)) == 0)
    return ('node %sdriver.mjs %s/client.mjs'):format(HERE, directory)
  end,
}

-- Returns the command of a driver for the client of a release.
function drivers.released(name, directory, version)
  if name == 'lua' then return P.released(version) .. ' run ' .. HERE .. 'driver.lua' end
  assert(P.sh(('git archive %s src/web src/package | tar -xC %s'):format(needs.COMMITS[version], directory)) == 0)
  if name == 'python' then return (PYTHON:gsub('src/', directory .. '/src/')) .. 'blocking' end
  assert(P.sh(('(cd %s && sh src/package/join_client.sh > released.mjs)'):format(directory)) == 0)
  return (drivers.commands.javascript(directory):gsub('client%.mjs$', 'released.mjs'))
end

function drivers.is_selected(name) return (os.getenv 'DRIVERS' or name):find(name, 1, true) ~= nil end

-- Starts a program that answers JSON lines. If it ends, `cat` takes its place, so that writing to it raises no SIGPIPE.
function drivers.spawn(p, name, command)
  local fifo, log = p:path(name .. '.fifo'), name .. '.log'
  assert(P.sh('mkfifo ' .. fifo) == 0)
  local input = assert(io.popen(('timeout 900 %s > %s 2> %s; cat > /dev/null'):format(command, fifo, p:path(log)), 'w'))
  local output = assert(io.open(fifo))
  local program = { name = name, input = input, unanswered = 0 }
  function program.send(request)
    input:write(json.encode(request), '\n')
    input:flush()
    program.unanswered = program.unanswered + 1
  end
  function program.receive() -- skips the replies that a failed case has left
    assert(becomes_readable(output), name .. ' hangs')
    local line
    for _ = 1, program.unanswered do line = output:read() end
    program.unanswered = 0
    return line and json.decode(line) or error(name .. ' has ended: ' .. p:read(log), 0)
  end
  return program
end

-- Sends each driver the request that `make` returns for it, runs `meanwhile`, and passes each reply to `check`.
function drivers.ask(list, make, check, meanwhile)
  for _, driver in ipairs(list) do driver.send(make(driver)) end
  if meanwhile then meanwhile() end
  local failures = {}
  for _, driver in ipairs(list) do
    local reply = driver.receive()
    local ok, why = pcall(check or type, reply, driver)
    if not ok then failures[#failures + 1] = ('%s: %s\n%s'):format(driver.name, tostring(why), json.encode(reply):sub(1, 4000)) end
  end
  if failures[1] then error(table.concat(failures, '\n'), 2) end
end

return drivers
