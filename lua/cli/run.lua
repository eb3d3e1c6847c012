-- cli/run.lua: runs a script in plain LuaJIT with the modules tidelock.*, or on virtual time.
local sys, setting, sim_script = require 'tidelock.sys', require 'tools.cluster.script_options', require 'cli.sim_script'
local audience = require 'cli.audience'

local run = {
  summary = 'run a Lua script that uses the modules tidelock.*', part = 'Tools', pages = 'scripts demos', raw = true,
  forms = { { 'tidelock run [OPTION...] FILE [--show[=PORT]] ARG...' }, { 'tidelock run [OPTION...] -e CODE' } },
  examples = {
    { 'tidelock new --from demos/failover', 'copy the examples used below' },
    { 'tidelock run examples/demos/failover.lua', 'three real processes' },
    { 'tidelock run --mode sim examples/demos/failover.lua', 'the same script on virtual time: one seed fixes everything' },
    { 'tidelock run examples/demos/failover.lua --show', 'follow it in a browser' },
  },
  paragraphs = { [[In mode sim, a script can use the libraries of a service, print, io.write, and require for files beside it and the modules
    that tidelock help scripts lists. It has nothing else, because a seed must fix all that it does. If a script that was started without --mode
    calls cluster{ mode = 'sim' }, it starts again from its beginning, on virtual time.]] },
  options = {
    { '--mode live|sim', 'whether cluster{...} starts real processes or simulates them, whatever the script says; it may follow FILE' },
    { '--seed N', 'the seed of the simulation; in mode live, of math.random' },
    { '--nodes N', 'how many nodes cluster{...} opens' },
    { '--show[=PORT]', [[serve a page that follows the script, on 127.0.0.1 (7400, or any free port). The script begins when a browser connects
      or you press Enter. It may also follow FILE, unless -- precedes it or the script has a string '--show']] },
  },
}

local kinds = require 'cli.declaration'.index(run.options)

-- Returns the place of an option among a script's arguments, up to `--`, and the text after its `=`.
---@param script table
---@param name string
---@return integer?, string?
local function find_late(script, name)
  if script.source:find('[\'"]%-%-' .. name .. '[\'"=]') then return nil end -- the script has such an option itself
  for i, word in ipairs(script.args) do
    if word == '--' then break end
    if word:match '^[^=]*' == '--' .. name then return i, word:match '=(.*)' end
  end
end

-- Removes --show[=PORT] from a script's arguments. Returns its port, or '' if it has none; nil: it is not there.
local function take_show(script)
  local place, port = find_late(script, 'show')
  return place and table.remove(script.args, place) and (port or '')
end

-- Removes --mode live|sim from a script's arguments, and returns the mode.
local function take_mode(script, cli)
  local place, joined = find_late(script, 'mode')
  if not place then return nil end
  local mode = joined or script.args[place + 1]
  if mode ~= 'live' and mode ~= 'sim' then
    cli.say('warning: this --mode is only an argument of the script, because the modes are live and sim')
    return nil
  end
  for _ = 1, joined and 1 or 2 do table.remove(script.args, place) end
  return mode
end

-- Reads tidelock's options, which come before the script.
local function read_options(words, cli)
  local read = {}
  while words[1] and words[1]:sub(1, 2) == '--' and words[1] ~= '--help' do
    local name, value = words[1]:match('^(%-%-[%w-]+)=(.*)$')
    name = name or words[1]
    if not kinds[name:sub(3)] then cli.stop(2, 'unknown option ', name, ' (tidelock help run)') end
    table.remove(words, 1)
    value = value or kinds[name:sub(3)] == 'flag' and '' or table.remove(words, 1)
    if not value then cli.stop(2, name, ' wants a value') end
    read[name:sub(3)] = value
  end
  if read.mode and read.mode ~= 'live' and read.mode ~= 'sim' then cli.stop(2, '--mode ', read.mode, ': there are live and sim') end
  return read.mode, cli.number(read, 'seed', 0, 2^53 - 1), cli.number(read, 'nodes', 1, 9), read.show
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

local function close_clusters(failure)
  local cluster = package.loaded['tidelock.cluster']
  if cluster then cluster.close_all(failure) end
end

-- Prints the script's error, if any, and shows its end to the audience. Returns the exit code.
local function finish(script, code, why, cli)
  io.stdout:flush()
  if why then cli.say('tidelock: ', cli.lines(why)) end
  script.watchers:dismiss(why or code ~= 0 and ('the script ended with exit code %s'):format(code) or nil, cli)
  return code
end

--- Explains why a file that only returns a module has done nothing.
---@param script table
---@param finding string
---@param cli table
local function suggest_dev(script, finding, cli)
  if script.name == '-e' then return end
  cli.say('note: ', script.name, ' ', finding, ': tidelock dev ', require 'internal.shell'.quote(script.name))
end

---@param result any what a script has returned
---@return boolean
local function is_service(result)
  if type(result) ~= 'table' or not rawget(result, 'name') then return false end
  return (rawget(result, 'commands') or rawget(result, 'queries') or rawget(result, 'apply')) ~= nil
end

local function run_virtual(script, cli)
  local code, why = sim_script.once(script)
  if why and script.watchers.original then cli.say('note: the talk failed after a click, and returns to its prompt: ', cli.lines(why)) end
  script.watchers.link 'rejoin'
  if code == 'service' then suggest_dev(script, 'returned a table and opened no cluster; to start a service', cli) end
  return finish(script, code == 'service' and 0 or code, why, cli)
end

local function run_live(script, seed, cli)
  -- luacheck: ignore (a shebang line is no Lua)
  local chunk, why = load((script.source:gsub('^#[^\n]*', '')), (script.name == '-e' and '=' or '@') .. script.name, 't')
  if not chunk then return finish(script, 1, why, cli) end
  if seed then math.randomseed(seed) end
  local beside = script.name:match('^(.*/)')
  if beside then package.path = beside .. '?.lua;' .. package.path end
  script.args[0] = script.name
  rawset(_G, 'arg', script.args)
  local exit = os.exit
  setting.has_acted = watch()
  function setting.start_over(how)
    script.seed = script.seed or how.seed
    exit(run_virtual(script, cli))
  end
  -- However a script ends, its nodes must end too.
  rawset(os, 'exit', function(code, ...)
    close_clusters()
    exit(finish(script, code == false and 1 or tonumber(code) or 0, nil, cli), ...)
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
  if not ok then pcall(close_clusters, result) end
  if sys.interrupted() then return finish(script, 130, 'interrupted', cli) end
  if not ok then return finish(script, 1, result, cli) end
  if is_service(result) then suggest_dev(script, 'is a service, not a script; to start it', cli) end
  return finish(script, type(result) == 'number' and result or 0, nil, cli)
end

function run.run(words, cli)
  local mode, seed, nodes, shown = read_options(words, cli)
  if words[1] == '--help' or words[1] == '-h' then return cli.print_help(run) end
  local script = read_script(words, cli)
  mode, shown = mode or take_mode(script, cli), shown or take_show(script)
  script.seed, script.nodes, script.watchers = seed, nodes, audience.new()
  script.audience = (shown or sys.isatty(0) and sys.isatty(1)) and script.watchers.link or nil
  if shown then
    script.watchers:listen(cli.number({ show = shown ~= '' and shown or nil }, 'show', 1, 65535), cli)
    script.watchers:gather(cli)
  end
  if mode == 'sim' then return run_virtual(script, cli) end
  setting.mode, setting.nodes, setting.audience = mode, nodes, script.audience
  return run_live(script, seed, cli)
end

return run
