-- spec/mutants/run.lua [NAME...]: runs the named mutants, or all. `make bugs` starts it, with the commands to compile and link in the
-- environment. See README.md in this folder.
local mutants = require 'spec.mutants.init'
local sh = require 'spec.support.sh'

local WORK = 'build/mutants'
local CONTROL_LIBRARY = WORK .. '/control-library'
local TIMEOUT_SECONDS = 120

---@param name string
---@return string
local function setting(name) return (assert(os.getenv(name), name .. ' is not set: run make bugs')) end

---@param path string
---@param text string
local function write(path, text)
  assert(sh('mkdir -p ' .. path:match '^(.*)/') == 0)
  local file = assert(io.open(path, 'w'))
  assert(file:write(text))
  file:close()
end

-- Returns the command that runs the mutant's finder on the build in $TIDELOCK_BUILD.
---@param mutant Mutant
---@return string
local function finder(mutant)
  if mutant.scenario then return ('$TIDELOCK_BUILD/tidelock sim spec/scenario/%s.txt'):format(mutant.scenario) end
  if mutant.seed then return ('luajit spec/mutants/seed.lua %d %s'):format(mutant.seed, mutant.workload or '') end
  return ("%s -o plainTerminal --no-keep-going --filter='%s' spec/%s_spec.lua")
    :format(setting 'RUN_BUSTED', mutant.case:gsub('%p', '.'), mutant.spec)
end

-- Returns the command that links what a finder needs: the binary for a scenario, the library otherwise.
---@param binary boolean
---@param folder string
---@return string
local function link(binary, folder)
  return ('%s -s -o %s/%s'):format(setting(binary and 'LINK_BINARY' or 'LINK_LIBRARY'), folder, binary and 'tidelock' or 'libcore.so')
end

-- A job builds, runs a finder, and prints its name with the finder's exit status, or with "build" if the build failed.
local JOB = [[
export TIDELOCK_BUILD=%s LUA_PATH='./?.lua;./lua/?.lua;;' SEEDS_SHARE=0.1
unset SEEDS GOLDEN
ulimit -c 0
job=$(dirname "$0")
exec 3>&1 > "$job/log" 2>&1 < /dev/null
if %s; then %s 3>&-; status=$?; else status=build; fi
rm -f "$job/tidelock" "$job/libcore.so"
echo "${job##*/} $status" >&3
]]

---@param name string
---@param folder string the build that the finder uses
---@param build string the command that makes it
---@param mutant Mutant
local function write_job(name, folder, build, mutant)
  local command = ('timeout --foreground %d %s'):format(TIMEOUT_SECONDS, finder(mutant))
  if mutant.seed and folder ~= CONTROL_LIBRARY then
    command = ('sh spec/mutants/search.sh %d %s %d %s'):format(TIMEOUT_SECONDS, CONTROL_LIBRARY, mutant.seed, mutant.workload or '')
  end
  write(('%s/%s/job.sh'):format(WORK, name), JOB:format(folder, build, command))
end

-- Runs the jobs on all cores, and calls `report` as each one finishes.
---@param names string[]
---@param report fun(name: string, status: string)
local function run_jobs(names, report)
  local pipe = assert(io.popen(('printf "%s/%%s/job.sh\\n" %s | xargs -n 1 -P "$(nproc)" sh'):format(WORK, table.concat(names, ' '))))
  for line in pipe:lines() do report(line:match '^(%S+) (%S+)$') end
  pipe:close()
end

-- Runs each distinct finder without a mutant, since one that fails anyway would catch everything. The control builds are linked as those
-- of the mutants are, so a finder that needs more than they contain fails here too.
---@param chosen Mutant[]
---@return boolean passed
local function run_controls(chosen)
  local names, seen, passed = {}, {}, 0
  for _, mutant in ipairs(chosen) do
    local binary = mutant.scenario ~= nil
    local folder = binary and WORK .. '/control-binary' or CONTROL_LIBRARY
    if not seen[folder] then assert(sh(('mkdir -p %s && %s'):format(folder, link(binary, folder))) == 0, 'cannot link ' .. folder) end
    if not seen[finder(mutant)] then
      names[#names + 1] = mutant.name .. '.control'
      write_job(names[#names], folder, 'true', mutant)
    end
    seen[folder], seen[finder(mutant)] = true, true
  end
  run_jobs(names, function(name, status)
    if status == '0' then passed = passed + 1 else print(('ERROR     a finder fails without a mutant: %s/%s/log'):format(WORK, name)) end
  end)
  print(('%d of %d finders pass without a mutant'):format(passed, #names))
  return passed == #names
end

-- Writes the mutated file, and a job that compiles it and links it in place of the original object.
---@param mutant Mutant
local function prepare(mutant)
  local folder = WORK .. '/' .. mutant.name
  local source, why = mutants.apply(mutant)
  local is_lua = mutant.file:find '%.lua$' and source
  write(folder .. (is_lua and '/mutant.lua' or '/mutant.c'), source or ('#error %s\n'):format(why))
  local object = (' %s/%s.o '):format(setting 'OBJECTS', is_lua and 'embed' or mutant.file:sub(1, -3)):gsub('%p', '%%%0')
  local linking = link(mutant.scenario ~= nil, folder):gsub(object, (' %s/mutant.o '):format(folder))
  local compiling = ('%s -O0 -Wno-error -Werror=implicit-function-declaration -c -o %s/mutant.o %s/mutant.c')
    :format(setting 'COMPILE', folder, folder)
  if is_lua then -- it is part of the table of embedded files
    compiling = ("sed '/incbin/s|src/%s|%s/mutant.lua|' %s/embed.S | %s -x assembler -c -o %s/mutant.o -")
      :format(mutant.file, folder, setting 'OBJECTS', setting('COMPILE'):match '^(.-) %-', folder)
  end
  write_job(mutant.name, folder, compiling .. ' && ' .. linking, mutant)
end

-- A finder catches a mutant by failing (1), or by running into a CHECK, which aborts (134). Any other failure proves nothing.
local OUTCOMES = { ['0'] = 'SURVIVED', ['1'] = 'caught', ['134'] = 'caught' }
local ERRORS = { build = 'does not build', ['124'] = 'timed out' }

---@param name string
---@return string? seed the one that the search found in place of the row's
local function seed_found(name)
  local file = assert(io.open(('%s/%s/log'):format(WORK, name)))
  local log = file:read '*a'
  file:close()
  return log:match 'found by seed (%d+)\n$'
end

---@param chosen Mutant[]
---@return boolean all_caught
local function run_mutants(chosen)
  local names, counts = {}, { caught = 0, SURVIVED = 0, ERROR = 0 }
  for i, mutant in ipairs(chosen) do
    names[i] = mutant.name
    prepare(mutant)
  end
  run_jobs(names, function(name, status)
    local outcome = OUTCOMES[status] or 'ERROR'
    counts[outcome] = counts[outcome] + 1
    local detail = outcome == 'ERROR' and (' %s: %s/%s/log'):format(ERRORS[status] or 'exited with ' .. status, WORK, name) or ''
    local seed = outcome == 'caught' and seed_found(name)
    if seed then detail = (' by seed %s: update its row'):format(seed) end
    print(('%-9s %s%s'):format(outcome, name, detail))
  end)
  print(('%d of %d mutants caught, %d survived, %d errors'):format(counts.caught, #chosen, counts.SURVIVED, counts.ERROR))
  return counts.caught == #chosen
end

local chosen = mutants.all()
if arg[1] then
  local by_name = {}
  for _, mutant in ipairs(chosen) do by_name[mutant.name] = mutant end
  chosen = {}
  for i, name in ipairs(arg) do
    if not by_name[name] then
      io.stderr:write(('no mutant is called %s: the tables are in spec/mutants/\n'):format(name))
      os.exit(2)
    end
    chosen[i] = by_name[name]
  end
end

io.stdout:setvbuf 'line'
assert(sh('rm -rf ' .. WORK) == 0)
os.exit(run_controls(chosen) and run_mutants(chosen) and 0 or 1)
