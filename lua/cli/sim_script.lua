-- cli/sim_script.lua: runs a scenario script on virtual time, with one seed or several.
local native, shell, text_file = require 'tidelock.sim_script', require 'internal.shell', require 'tidelock.text_file'
local diagnostics, sys = require 'tools.native.diagnostics', require 'tidelock.sys'

local sim_script = {}

local SECONDS = 10 -- longest time that a script may run without letting virtual time pass

local analysed = {} ---@type table<string, string> all seeds get the same answers

--- Runs checks.analyse of internal/deploy_checks.lua in a copy of this process, where it cannot disturb the simulated nodes.
---@param ... string
---@return string
local function analyse(...)
  local key, words = table.concat({ ... }, ' '), { ... }
  if analysed[key] then return analysed[key] end
  local pid, pipe = assert(sys.fork(function() return require 'internal.deploy_checks'.analyse(unpack(words)) end))
  local packed = sys.drain(pipe)
  assert(sys.wait(pid, true) == 0, 'the check of the code has failed; run tidelock check on the file')
  analysed[key] = packed
  return packed
end

-- script: source, name (of its file), args, seed and nodes (nil: the script's own), html (file for the report of its cluster), trace,
-- audience (the link of cli/audience.lua). -> exit code, and the reason if it is not 0; or 'service': the file only returned a table
function sim_script.once(script, quiet)
  io.stdout:flush()
  diagnostics.keep_tracebacks()
  local kind, result = native.play { source = script.source, name = script.name, args = script.args, seed = script.seed,
    nodes = script.nodes, html = script.html, quiet = quiet, trace = script.trace and not quiet, seconds = SECONDS,
    audience = script.audience, analyse = analyse }
  io.stdout:flush()
  if not kind then
    local message, frames = result:match '^(.-)\nstack traceback:(.*)$'
    if message and script.source:find("require 'tidelock.incident'", 1, true) then -- a list of steps: its line says all
      local place = frames:match '\n%s*([^\n]*:%d+:) in main chunk'
      return 1, place and not message:find(place, 1, true) and place .. ' ' .. message or message
    end
    if message then result = message .. diagnostics.traceback(message) .. result:sub(#message + 1) end
    -- Remove frames of C functions: their addresses differ from run to run.
    return 1, (result:gsub("\n%s*%[C%]: [^\n]*", ''):gsub('\n%s*lua/tools/cluster/prelude%.lua:[^\n]*', '')
      :gsub('\nstack traceback:%s*$', '')) -- a syntax error has no frames
  end
  if kind == 'service' then return 'service' end
  return result
end

-- Runs the seeds in order until one fails. Runs that one again with its output. -> exit code, why
function sim_script.seeds(script, from, to, jobs)
  local through = require 'cli.sim_workers'(from, to, jobs or 1, function(code) return code == 0 end)
  local function run(seed)
    script.seed = seed
    return (sim_script.once(script, true))
  end
  for seed = from, to do
    local code = through(run, seed)
    if code == 'service' then return code end
    if code ~= 0 then
      local why
      code, why = sim_script.once(script)
      return code, ('%sseed %.0f fails; repeat it by: tidelock sim %s --seed %.0f%s'):format(why and why .. '\n' or '', seed,
        shell.quote(script.name), seed, script.nodes and (' --nodes %d'):format(script.nodes) or '')
    end
  end
  io.stdout:write(('%s: %s, %.0f..%.0f, none failed\n'):format(script.name, require 'cli.cli'.count(to - from + 1, 'seed'), from, to))
  return 0
end

-- Reads the text of a script's file; nil, why.
sim_script.read = text_file.read

-- Returns the bounds of --seeds A..B; nothing for any other text.
function sim_script.range(text)
  local from, to = tostring(text):match('^(%d+)%.%.(%d+)$')
  from, to = tonumber(from), tonumber(to)
  if from and from <= to and to < 2^53 then return from, to end
end

return sim_script
