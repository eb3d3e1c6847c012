-- cli/run.lua: runs a script in plain LuaJIT with the modules tidelock.*, or on virtual time.
local sys, setting, sim_script = require 'tidelock.sys', require 'tools.cluster.script_options', require 'cli.sim_script'

local run = {
  summary = 'run a Lua script that uses the modules tidelock.*', part = 'Tools', pages = 'scripts',
  usage = [[
tidelock run [--mode live|sim] [--seed N] [--nodes N] FILE ARG...
tidelock run [--mode ...] -e CODE

  tidelock run examples/demos/failover.lua                three real processes
  tidelock run --mode sim examples/demos/failover.lua     the same script on virtual time: one seed fixes everything

  --mode live|sim    whether cluster{...} starts real processes or simulates them, whatever the script says
  --seed N           the seed of the simulation; in mode live, of math.random
  --nodes N          how many nodes cluster{...} opens

In mode sim, a script can use the libraries of a service, print, io.write, and require for files beside it, tidelock.cluster and
tidelock.history. It has nothing else, because a seed must fix all that it does. If a script that was started without --mode calls
cluster{ mode = 'sim' }, it starts again from its beginning, on virtual time.]],
  raw = true,
}

local options = { ['--mode'] = 'mode', ['--seed'] = 'seed', ['--nodes'] = 'nodes' }

-- Reads tidelock's options, which come before the script.
local function read_options(words, cli)
  local read = {}
  while words[1] and words[1]:sub(1, 2) == '--' and words[1] ~= '--help' do
    local name, value = words[1]:match('^(%-%-[%w-]+)=(.*)$')
    name = name or words[1]
    if not options[name] then cli.stop(2, 'unknown option ', name, ' (tidelock help run)') end
    table.remove(words, 1)
    value = value or table.remove(words, 1)
    if not value then cli.stop(2, name, ' wants a value') end
    read[options[name]] = value
  end
  if read.mode and read.mode ~= 'live' and read.mode ~= 'sim' then cli.stop(2, '--mode ', read.mode, ': there are live and sim') end
  return read.mode, cli.number(read, 'seed', 0, 2^53 - 1), cli.number(read, 'nodes', 1, 9)
end

-- Returns the script to run, and its own arguments.
local function read_script(words, cli)
  if words[1] == '-e' then
    if not words[2] then cli.stop(2, '-e wants code') end
    return { source = words[2], name = '-e', args = { unpack(words, 3) } }
  end
  if not words[1] or words[1]:sub(1, 1) == '-' then cli.stop(2, 'run which file? like: tidelock run script.lua') end
  local source, why = sim_script.read(words[1])
  if not source then cli.stop(1, why) end
  return { source = source, name = words[1], args = { unpack(words, 2) } }
end

-- Detects actions of a script that cannot be undone: after them it cannot be started again on virtual time.
local function watch()
  local acted = false
  local function mark(library, names)
    for name in names:gmatch('%S+') do
      local f = library[name]
      rawset(library, name, function(...)
        acted = true
        return f(...)
      end)
    end
  end
  mark(_G, 'print')
  mark(io, 'write open popen output')
  mark(os, 'execute remove rename tmpname')
  mark(sys, 'spawn connect sleep tmpdir mkdir kill')
  mark(getmetatable(io.stdout).__index, 'write')
  return function() return acted end
end

local function close_clusters()
  local cluster = package.loaded['tidelock.cluster']
  if cluster then cluster.close_all() end
end

local function start_over(script, cli)
  return function(how)
    script.seed = script.seed or how.seed
    local code, why = sim_script.once(script)
    if why then cli.say('tidelock: ', cli.lines(why)) end
    os.exit(code)
  end
end

local function run_live(script, seed, cli)
  -- luacheck: ignore (a shebang line is no Lua)
  local chunk, why = load((script.source:gsub('^#[^\n]*', '')), (script.name == '-e' and '=' or '@') .. script.name, 't')
  if not chunk then cli.stop(1, why) end
  if seed then math.randomseed(seed) end
  local beside = script.name:match('^(.*/)')
  if beside then package.path = beside .. '?.lua;' .. package.path end
  script.args[0] = script.name
  rawset(_G, 'arg', script.args)
  setting.has_acted, setting.start_over = watch(), start_over(script, cli)
  -- However a script ends, its nodes must end too.
  local exit = os.exit
  rawset(os, 'exit', function(...)
    close_clusters()
    io.stdout:flush()
    exit(...)
  end)
  sys.stop_on_signal()
  local function call()
    local result = chunk(unpack(script.args))
    close_clusters()
    return result
  end
  local ok, result = xpcall(call, function(e)
    if type(e) == 'table' then
      e = (e.code and e.message and e.code .. ': ' or '') .. tostring(e.message or e.code or 'an error without text')
    end
    -- Keep only the script's own part of the traceback.
    return (debug.traceback(tostring(e), 2):gsub("\n[^\n]*cli/run%.lua:[^\n]*in function <.*", ''):gsub(
      "\n%s*%[C%]: in function 'xpcall'.*", ''))
  end)
  if not ok then pcall(close_clusters) end
  if sys.interrupted() then cli.stop(130, 'interrupted') end
  if not ok then cli.stop(1, cli.lines(result)) end
  return type(result) == 'number' and result or 0
end

function run.run(words, cli)
  local mode, seed, nodes = read_options(words, cli)
  if words[1] == '--help' or words[1] == '-h' then
    io.stdout:write(require('cli.help').of 'run')
    return 0
  end
  local script = read_script(words, cli)
  script.seed, script.nodes = seed, nodes
  if mode ~= 'sim' then
    setting.mode, setting.nodes = mode, nodes
    return run_live(script, seed, cli)
  end
  local code, why = sim_script.once(script)
  if why then cli.stop(code, cli.lines(why)) end
  return code == 'service' and 0 or code
end

return run
