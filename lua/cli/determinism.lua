-- cli/determinism.lua: `tidelock test --check-determinism`: chooses the runs to repeat, and reports the result.
local determinism, made_up, test = require 'tidelock.determinism', require 'tools.test.random_calls', require 'tidelock.test'
local calls, project = require 'cli.sim_calls', require 'internal.project'

-- Makes up runs for a service, together with the services that it calls and that have files beside it. -> the runs, their files, what lint
-- finds in the service, and the examples from its specs
local function runs_of_service(path, how, cli)
  local own = select(2, next(test.bundles(path)))
  local found, beside = project.look { { bundle = own, path = path } }
  local paths = #beside > 0 and { path, unpack(beside) } or path
  local bundles, runs, spins = test.bundles(paths), {}, {}
  local examples, note = require 'tools.test.examples'.collect(path, own)
  if note then cli.say('note: ', note) end
  for i = 1, how.runs or 8 do
    local seed = (how.seed or 1) + i - 1
    local steps = made_up.steps(bundles, seed, how.commands or 120, { spins = spins, examples = examples })
    runs[i] = { modules = bundles, seed = seed, now = steps[1] and steps[1].at or 0, steps = steps }
  end
  return runs, paths, found[1], examples
end

-- Returns the runs that the hosts of a spec recorded.
local function runs_of_spec(path, cli)
  local failed
  test.record = {}
  require 'tools.test.runner'.run(path, { tell = function(kind, title, why)
    if kind == 'failed' then failed = failed or title .. ': ' .. why end
  end })
  local runs = test.record
  test.record = nil
  if failed then cli.stop(1, path, ': the spec itself fails: ', cli.lines(failed)) end
  local used = {}
  for _, run in ipairs(runs) do if #run.steps > 0 then used[#used + 1] = run end end
  if #used == 0 then cli.stop(1, path, ': it made no calls to its hosts') end
  return used
end

-- Looks for a condition under which the runs differ. Returns true if there is none.
local function compare(path, runs, paths, cli)
  for _, way in ipairs(determinism.ways) do
    local i, found = determinism.compare(runs, way)
    if i then
      local run
      run, found = determinism.shrink(runs[i], way, found)
      cli.say(('%s: NOT deterministic: %s differs %s; %d steps show it (of seed %.0f):'):format(path, found.what, way.what,
        #run.steps, run.seed))
      io.stdout:write(determinism.script(run, way, found, paths or runs[i].paths))
      return false
    end
  end
  return true
end

local function check(path, how, cli)
  local runs, paths, found, examples
  local spec = path:find('_spec%.lua$') ~= nil
  if spec then runs = runs_of_spec(path, cli) else runs, paths, found, examples = runs_of_service(path, how, cli) end
  local steps = 0
  for _, run in ipairs(runs) do steps = steps + #run.steps end
  if not compare(path, runs, paths, cli) then return false end
  local told, refused = determinism.told(runs)
  cli.say(('%s: the same in %d ways: %d runs, %d steps, %d of them refused%s'):format(path, #determinism.ways, #runs, steps, refused,
    refused == steps and steps > 0 and ': nothing that succeeds was tried; let commands declare their args, or give a spec' or ''))
  if spec then return true end -- the spec's own assertions say what must succeed
  local wrong, notes = calls.judge(told, calls.try(found, how.strict, examples))
  for _, text in ipairs(wrong) do cli.say(cli.lines(text)) end
  for _, text in ipairs(notes) do cli.say('note: ', cli.lines(text)) end
  return #wrong == 0
end

return function(files, how, cli)
  local good = true
  for _, path in ipairs(files) do
    local ok, result = pcall(check, path, how, cli)
    if not ok then
      if type(result) == 'table' then error(result, 0) end
      local name = path:match '[^/]*$' .. ':' -- a remark about the file begins with its name
      cli.say(path, ':', cli.lines(result:sub(1, #name) == name and result:sub(#name + 1) or ' ' .. result))
    end
    good = ok and result and good
  end
  return good and 0 or 1
end
