-- sim/find_planted_bugs.lua: plants each bug of sim/planted_bugs.lua, and sees whether it is found. Run by `make bugs`:
--
--   luajit spec/sim/find_planted_bugs.lua [SEEDS] [NAME...]
--
-- Each bug runs alone, in a process of its own, with its name in PLANTED_BUG. Where what its row names finds nothing any more, or the row
-- names nothing, the first seeds are tried, then the specs below, then all seeds; and what finds it is printed, to be written into its row.
-- JOBS=3: so many processes share the rows; rows that name the same finder stay together.
package.path = './?.lua;./lua/?.lua;' .. package.path

local bugs = require 'spec.sim.planted_bugs'

-- In the child: runs seeds until one breaks. Its last line is the finding; a process that dies has found it, too.
if arg[1] == '--child' then
  local swarm = require 'spec.support.swarm'
  for seed = tonumber(arg[2]), tonumber(arg[3]) do
    io.write('seed ', seed, '\n')
    io.flush()
    local r = swarm.run(seed)
    if not r.broken then r = swarm.run(seed, { churn = seed % 2 + 1 }) end
    if r.broken then
      io.write(r.phase, ': ', r.broken, '\n')
      os.exit(1)
    end
  end
  os.exit(0)
end

local seeds = tonumber(arg[1]) or 200
local known, only = {}, {}
for _, bug in ipairs(bugs) do known[bug[1]] = true end
for i = 2, #arg do
  only[arg[i]] = true
  if not known[arg[i]] then
    io.write('no planted bug is called ', arg[i], ': the files spec/sim/planted_..._bugs.lua have their names\n')
    os.exit(2)
  end
end

-- The seeds `first` to `last` with a planted bug. -> 'seed N' and the finding, or nothing
local function try_seeds(name, first, last)
  local pipe = assert(io.popen(('PLANTED_BUG=%s luajit spec/sim/find_planted_bugs.lua --child %d %d 2>&1; echo "#!$?"')
    :format(name, first, last)))
  local seed, finding, status = 0, '', nil
  for line in pipe:lines() do
    if line:match('^seed %d+$') then seed = tonumber(line:match('%d+'))
    elseif line:match('^#!%d+$') then status = tonumber(line:match('%d+'))
    elseif not line:find('Aborted') then finding = line end
  end
  pipe:close()
  if status ~= 0 then return 'seed ' .. seed, finding end
end

-- One spec file with a planted bug. -> its name, and the first test that fails; or nothing. One that hangs has failed.
local function try_spec(name, file)
  local pipe = assert(io.popen(([[PLANTED_BUG=%s timeout 900 busted --lua=luajit --lpath='"./?.lua;./lua/?.lua"' \
    --helper=spec/support/helper.lua --no-keep-going -o TAP %s 2>&1; echo "#!$?"]]):format(name, file)))
  local last, found
  for line in pipe:lines() do
    found = found or line:match('^not ok %d+ %- (.*)') or (line:match('^#![^0]') and last) -- the process died: a broken invariant
    if line ~= 'Aborted' then last = line end
    if found and not file:find('spec/live/', 1, true) then break end -- else it has yet to end its nodes
  end
  pipe:close()
  if found then return file, found end
end

-- spec/NAME_spec.lua
local SPECS = [[
  scenario/scenario scenario/random scenario/table paper/figure_2 paper/membership paper/snapshot paper/transfer fault/crash_at_every_step
  fault/log_base fault/restore fault/snapshot_install fault/system_calls unit/storage unit/snapshot_file sim/core_seeds sim/replica_trouble
  sim/replica_snapshot sim/replica_lease sim/replica_room sim/replica_full sim/replica_slow sim/replica_offer sim/replica_runtime
  sim/replica_handover sim/replica_members sim/replica_moved sim/replica_query sim/replica_read sim/replica_lua sim/replica_diverge
  sim/replica_gate sim/replica_formation unit/restore
  sim/replica_restore sim/replica_restored unit/snapshot lua/format lua/session lua/timer lua/ttl lua/event lua/quota lua/skip lua/deploy
  lua/upgrade sim/replica_deploy lua/membership lua/policy sim/absurd unit/absurd_files
]]

-- Most bugs show in the first seeds; those that do not are sooner found by a spec than by hundreds of seeds.
local FEW = 20

-- Tries the finder that a row names: 'seed 17', or a spec file. -> as above
local function try_named(name, finder)
  local seed = tonumber(finder:match('^seed (%d+)$'))
  if seed then return try_seeds(name, seed, seed) end
  return try_spec(name, finder)
end

local function try_all(name)
  local found, how = try_seeds(name, 1, math.min(FEW, seeds))
  for spec in SPECS:gmatch('%S+') do
    if not found then found, how = try_spec(name, 'spec/' .. spec .. '_spec.lua') end
  end
  if not found and seeds > FEW then found, how = try_seeds(name, FEW + 1, seeds) end
  return found, how
end

-- A finder that fails without any bug finds nothing.
local clean = {}
local function hold_clean(finder)
  if clean[finder] then return end
  local failed, why = try_named('', finder)
  if failed then
    io.write('without a planted bug: ', failed, ' ', why, '\n')
    os.exit(2)
  end
  clean[finder] = true
end

-- Tries these rows, one after the other. -> how many were found
local function try_rows(rows)
  local caught = 0
  for _, bug in ipairs(rows) do
    local name, finder = bug[1], bug[3]
    local found, how
    if finder then found, how = try_named(name, finder) end
    if not found then found, how = try_all(name) end
    if found then
      hold_clean(found)
      caught = caught + 1
    end
    io.write(('%-44s %s\n'):format(name, found and ('%s: %s'):format(found, how:sub(1, 100)) or 'NOT FOUND'))
    io.flush()
  end
  return caught
end

-- Has `jobs` processes try these rows, those of one finder at a time. -> how many were found
local function share_rows(rows, jobs)
  local groups, by_finder = {}, {}
  for _, bug in ipairs(rows) do
    local finder = bug[3] or bug[1]
    if not by_finder[finder] then
      by_finder[finder] = {}
      groups[#groups + 1] = by_finder[finder]
    end
    table.insert(by_finder[finder], bug[1])
  end
  for i, names in ipairs(groups) do groups[i] = ("'%s'"):format(table.concat(names, ' ')) end
  local pipe = assert(io.popen(("printf '%%s\\n' %s | JOBS=1 xargs -P %d -L 1 luajit spec/sim/find_planted_bugs.lua %d")
    :format(table.concat(groups, ' '), jobs, seeds)))
  local caught = 0
  for line in pipe:lines() do
    local found = line:match('^(%d+) of %d+ found within')
    if found then caught = caught + tonumber(found) else io.write(line, '\n') io.flush() end
  end
  pipe:close()
  return caught
end

local rows, jobs = {}, tonumber(os.getenv('JOBS')) or 3
for _, bug in ipairs(bugs) do
  if next(only) == nil or only[bug[1]] then rows[#rows + 1] = bug end
end
local caught = jobs > 1 and share_rows(rows, jobs) or try_rows(rows)
io.write(('%d of %d found within %d seeds\n'):format(caught, #rows, seeds))
os.exit(caught == #rows and 0 or 1)
