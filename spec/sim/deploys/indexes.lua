-- deploys/indexes.lua: tidelock sim spec/sim/deploys/indexes.lua --seeds 1..1000
--
-- A service is deployed over and over with other indexes, while clients change its rows: nobody waits for an index. Deploys are ended,
-- nodes die and are cut off, snapshots are taken, and new clusters begin with them. The service itself compares each index with the
-- rows (sim/indexes/shop.lua), at any time and on any node; who deployed must have been told the truth. One seed is one such life.
local company = require 'company'
local HERE = 'spec/sim/indexes/'
local VERSIONS = 5
-- The seed chooses how few rows an entry sweeps, so that small maps take many entries.
local c = require 'tidelock.cluster'.open_prepared { world = { sweep_rows = false },
  nodes = 3, timeout = 4000, machines = { shop = HERE .. 'v5.lua' },
  snapshots = { entries = 20 + math.random(60), keep = math.random(60) } }

local serial = 0
local ways, calls = {}, { put = 0, refused = 0, look = 0 }

local function pick(list) return list[math.random(#list)] end
local function saw(what) ways[what] = (ways[what] or 0) + 1 end
local function key() return 'k' .. math.random(60) end

-- --- who uses it ---

local function look(at)
  local value, err = at:query 'shop.look'
  if not value then return nil, err end
  if value[2] then error(('version %d: %s'):format(value[1], value[2]), 0) end
  calls.look = calls.look + 1
  return value[1]
end

local function use_once()
  local some = c:with { node = math.random(2) == 1 and c:node(math.random(3)) or nil, timeout = 200 + math.random(2000) }
  local what, one = math.random(12), key()
  local _, err
  if what <= 6 then
    serial = serial + 1
    -- Two rows seldom have one code or price, which versions 3 and 4 do not allow.
    local code, price = math.random(60) == 1 and 'c1' or 'c' .. serial, math.random(60) == 1 and 1 or serial
    _, err = some:call('shop.put', one, price, code, pick { 'red', 'hot', 'new' }, math.random(5) == 1 and math.random(3000) or 0)
    calls.put = calls.put + (err and 0 or 1)
  elseif what == 7 then some:call('shop.del', one)
  elseif what == 8 then _, err = some:call('shop.swap', one, key())
  elseif what == 9 then
    local code = some:call 'shop.wrong'
    if code and code ~= 'BAD_ARGS' then error('a row that does not fit was stored: ' .. code, 0) end
  else look(some) end
  if err and err.code == 'EXISTS' then calls.refused = calls.refused + 1
  elseif err and err.code == 'BUSY' and not err.message:find('the commands before this one') then -- those blame slow nodes
    error('a client was refused for a deploy: ' .. err.message, 0)
  end
end

-- --- who changes it ---

local function in_force()
  while true do
    local version = look(c)
    if version then return version end
    c:sleep(50)
  end
end

-- Returns the id of a node where a version waits for its indexes; nil: none waits.
local function next_one()
  for id, status in ipairs(c:status()) do
    local migration = status.service and status.service.migration
    if migration and migration.version then return id end
  end
end

-- These refusals may end a deploy. A cluster in trouble refuses whatever comes.
local allowed = { EXISTS = '^the row "k%d+" cannot be indexed: items:index: the row "k%d+" has the %a+ .+ already$',
  CONFLICT = 'ended by tidelock undeploy', BUSY = '.', NO_LEADER = '.' }

local function deploy(now)
  local version = now % VERSIONS + math.random(VERSIONS - 1)
  version = (version - 1) % VERSIONS + 1
  local answer, err = c:deploy(('shop=%sv%d.lua'):format(HERE, version), { any_version = true, accept = { 'check@' .. version } })
  return version, answer, err
end

local late = {} -- by version: its deploy ended with an unknown outcome, and may come into force later

-- One deploy, and what must be in force then. meanwhile: runs beside it.
local function change(meanwhile)
  local before = in_force()
  local task = meanwhile and c:go(meanwhile)
  local version, answer, err = deploy(before)
  if task then task:wait() end
  local now = in_force()
  if answer then
    saw 'done'
    if now ~= version then error(('version %d was deployed, and %d is in force'):format(version, now), 0) end
  elseif err.definite then
    saw(err.code == 'EXISTS' and 'failed' or 'ended')
    if now ~= before and late[now] then return end
    if now ~= before then error(('the deploy of %d was refused, and %d followed %d'):format(version, now, before), 0) end
    if not (allowed[err.code] and err.message:find(allowed[err.code])) then error(err.code .. ': ' .. err.message, 0) end
  else
    saw 'unknown'
    late[version] = true
  end
end

local function wait_for_next()
  local since = c:time()
  repeat c:sleep(1) until next_one() or c:time() > since + 300
  if next_one() then saw 'waited' end
end

local function abort()
  change(function()
    wait_for_next()
    c:sleep(math.random(30))
    c:undeploy('shop', { abort = true })
  end)
end

local function settle()
  c:wait('the end of all deploys', 30000, function()
    local leader = c:leader()
    local migration = leader:status().service.migration
    return not migration or migration.failed
  end)
end

-- A new cluster begins with a snapshot of this one, which may have a version that waits.
local function restore()
  company.rest(c)
  c:heal()
  local task = c:go(function() deploy(in_force()) end)
  wait_for_next()
  if c:restore(next_one() or math.random(3)) then
    saw 'restored'
    if next_one() then saw 'resumed' end -- before there is a leader, who ends it soon
    c:leader()
  end
  task:wait()
  settle()
  company.go_on()
end

-- --- one life ---

c:leader()
for _ = 1, math.random(300) do -- the more rows, the longer a version waits
  serial = serial + 1
  c:call('shop.put', 'k' .. 100 + serial, serial, 'c' .. serial, 'old', 0)
end
local tasks = {}
for i = 1, 3 do tasks[i] = company.again(c, 40, use_once) end
c:sleep(1000 + math.random(2000))
if math.random(3) > 1 then tasks[4] = company.again(c, 1500, function() company.strike(c, saw) end) end
for _ = 1, 5 + math.random(5) do
  pick { change, change, change, change, abort, abort, restore }()
  c:sleep(math.random(500))
end
company.ending = true
for _, task in ipairs(tasks) do task:wait() end
c:heal()
settle()
c:wait_equal()
in_force()
local words = {}
for what, times in pairs(ways) do words[#words + 1] = ('%s %d'):format(what, times) end
for what, times in pairs(calls) do words[#words + 1] = ('%s %d'):format(what, times) end
print(table.concat(words, ', '))
