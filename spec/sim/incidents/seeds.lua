-- seeds.lua KIND FIRST LAST DIRECTORY: for each seed, lets a fault strike a simulated cluster under load, writes the incident from the nodes'
-- recorders into DIRECTORY, and plays it. Prints the time line and the comparison of each. Ends with 1 at the first that differs.
-- With a number TRIES behind these, it first garbles the records so often (garble.lua).
local world, machine, native = require 'tools.native.world', require 'tools.native.machine', require 'tools.native.incident'
local story, script = require 'tools.incident.story', require 'tools.incident.script'
local wire, sys, deploy = require 'tidelock.wire', require 'tidelock.sys', require 'internal.deploy'

local HERE = arg[0]:match '^.*/'
local old, new = assert(deploy.build(HERE .. 'tally.lua', nil, true)), assert(deploy.build(HERE .. 'tally_v2.lua', nil, true))
local w, ids, clients, paused, sent, begins

local function leader()
  local best, highest = nil, 0
  for _, id in ipairs(ids) do
    local _, _, role, term = w:look(id)
    if role == 'leader' and term > highest then best, highest = id, term end
  end
  return best
end

local function call(id, name, args, ms) return w:request(id, name, wire.pack(args), ms) end

-- Lets time pass. Each client waits for its answer, rests, and sends the next command to any node.
local function run(ms)
  local ends = w:now() + ms
  while w:now() < ends do
    for _, client in ipairs(clients) do
      if client.number and w:reply(client.number) then client.number, client.at = nil, w:now() + math.random(60) end
      local id = ids[math.random(#ids)]
      if not client.number and w:now() >= client.at and id ~= paused then
        sent = sent + 1
        client.number = call(id, 'tally.add', { math.random(5), sent }, client.timeout or 400)
      end
    end
    assert(not w:run(math.min(5, ends - w:now())))
  end
end

local function isolate(id, change, on)
  for _, other in ipairs(ids) do
    if other ~= id then
      change(w, id, other, on)
      change(w, other, id, on)
    end
  end
end

local function apart(id, change, ms)
  isolate(id, change, true)
  run(ms)
  isolate(id, change, false)
end

local function send_deploy(id) call(id, 'tidelock.deploy', { { kind = 'machine', mount = 'tally', expect = old.hash }, new.bundle }, 5000) end

local kinds = {}

function kinds.partition(id)
  send_deploy(ids[math.random(#ids)])
  run(math.random(30, 300))
  apart(id, w.cut, math.random(2500, 5000))
end

-- Runtime 9 accepts a version whose declaration and migration new code may not have.
function kinds.older(id)
  local _, opened = wire.unpack(new.bundle)
  opened[5][1][2] = opened[5][1][2]:gsub('ctx%.all', 'nil'):gsub('version = 2,', '%0 timers = { t = { every = 9e8, run = function() end } },')
  call(id, 'tidelock.deploy', { { kind = 'machine', mount = 'tally', expect = old.hash }, wire.pack(opened) }, 5000)
end

function kinds.lost_deploy(id)
  isolate(id, w.cut, true)
  send_deploy(id)
  apart(id, w.cut, 3500)
end

function kinds.silence(id) apart(id, native.stall, math.random(2500, 5000)) end

function kinds.kill(id)
  w:crash(id)
  run(math.random(2500, 4000))
  if math.random(2) == 1 then assert(w:start(id)) end
end

-- The follower whose turn is first lacks the killed leader's last entry, so it asks in vain. In the replay it has that entry.
function kinds.lagging(id)
  local behind = id == 1 and 2 or 1
  w:cut(id, behind, true)
  call(id, 'tally.add', { 1, 0 }, 400)
  run(20)
  w:crash(id)
  w:cut(id, behind, false)
end

function kinds.pause(id)
  w:pause(id, 1e9)
  paused = id
  run(math.random(2500, 4000))
  w:resume(id)
  paused = nil
end

-- The leader stands still for less than an election time-out, several times. Messages wait for it when it goes on.
function kinds.stutter(id)
  for _, client in ipairs(clients) do client.timeout = 5000 end -- the player cannot repeat a BUSY for a command that came too late
  for _ = 1, 5 do
    w:pause(id, 1e9)
    paused = id
    run(500)
    w:resume(id)
    paused = nil
    run(300)
  end
end

-- Both leaders of an election lose their records, so only a follower knows of it.
function kinds.forgotten(id)
  kinds.pause(id)
  run(1000)
  for _, gone in ipairs { leader(), id } do
    w:crash(gone)
    run(3000)
    assert(w:start(gone))
    run(1000)
  end
end

-- A leader hands over, is a quiet follower for a while, and then loses its record.
function kinds.quiet(id)
  call(id, 'tidelock.transfer', { id % #ids + 1 }, 1000)
  run(4000)
  w:crash(id)
  run(500)
  assert(w:start(id))
end

-- The script begins long after the leader has lost its followers. One of them wins later, and loses its record.
function kinds.unled(id)
  for _, other in ipairs(ids) do if other ~= id then w:crash(other) end end
  run(5000)
  begins = w:now()
  run(1000)
  isolate(id, w.cut, true)
  for _, other in ipairs(ids) do if other ~= id then assert(w:start(other)) end end
  repeat run(500) until leader()
  isolate(id, w.cut, false)
  run(1000)
  kinds.kill(leader())
end

-- All nodes start again, so the records begin without a leader.
function kinds.outage()
  for _, id in ipairs(ids) do w:crash(id) end
  for _, id in ipairs(ids) do assert(w:start(id)) end
  run(2500)
  kinds.kill(leader())
end

function kinds.disk(id)
  w:slow(id % #ids + 1, 40, 1, 20)
  run(2000)
  native.hang(w, id, 4000)
  run(4500)
end

function kinds.transfer(id)
  call(id, 'tidelock.transfer', { id % #ids + 1 }, 1000)
  run(1000)
  w:stop(leader())
end

-- One node is refused thousands of commands after an election.
function kinds.flood(id)
  apart(id, w.cut, 3000)
  run(1000)
  for n = 1, 5000 do call(leader(), 'tally.nothing', { n }, 100) end
end

-- The link between two followers fails so often that their records drop the events of the election.
function kinds.flapping(id)
  local a, b, saved = id % #ids + 1, (id + 1) % #ids + 1, clients
  clients = {}
  for _ = 1, 560 do
    for _, on in ipairs { true, false } do
      w:cut(a, b, on)
      assert(not w:run(on and 5 or 400))
    end
  end
  clients = saved
  w:crash(id)
  w:crash(b)
  assert(w:start(b))
end

-- The names, keys and values of these commands would be code, were they not quoted.
function kinds.text(id)
  for _, text in ipairs { "'); os.exit(9) --", 'a\nerror "ran"\r', ']]\\', '\0\27[2J\255\254', 'gr\195\188n \226\128\174',
    ('long'):rep(2000) } do
    call(id, 'tally.put', { text, { [text] = { 1.5, -0.1, 2 ^ 53, true, {} }, ['end'] = 1 } }, 400)
    call(id, text:sub(1, 100), { text }, 400)
    run(150)
  end
end

-- The past, as tools/replay/past.lua gives it, from the log that the world has kept.
local function source()
  local entries, self = native.entries(native.log(w)), {}
  function self.reach() return { first = 1, last = #entries } end
  function self.records(_, from) return entries[from] and entries[from].record or '' end
  function self.index_at(_, ms)
    for index = #entries, 1, -1 do if entries[index].stamp <= ms then return index end end
  end
  function self.machine_at(_, index)
    local m = machine.make {}
    for i = 1, index do m:apply_record(entries[i].record) end
    return m
  end
  return self
end

local function record(seed, kind, path)
  math.randomseed(seed)
  ids, clients, sent = seed % 4 == 0 and { 1, 2, 3, 4, 5 } or { 1, 2, 3 }, {}, 0
  w = world.new { seed = seed, nodes = #ids, founders = #ids, bundles = { old.bundle }, delay_ms = 3, write_ms = 2, apply_ms = 1,
    snapshot_ms = 20, election_ms = 1000, heartbeat_ms = 100, snapshot_bytes = 0, snapshot_entries = 0, snapshot_every = 0, snapshot_keep = 0,
    sweep_rows = 0, keep_log = true }
  if kind == 'older' then native.hold_runtime(w, 9) end
  for _, id in ipairs(ids) do assert(w:start(id)) end
  repeat run(500) until leader()
  for i = 1, kind == 'text' and 0 or 3 do clients[i] = { at = 0 } end
  run(1500)
  kinds[kind](leader())
  run(2500)
  clients = {}
  run(500)
  local records, directory = {}, path:gsub('lua$', 'files')
  for _, id in ipairs(ids) do
    local one = native.recorded(w, id)
    records[id] = one and assert(require 'tools.incident.record'.check(one, id))
    if one then one.offset = math.random() * 2 - one.now end -- clocks are never matched exactly
  end
  assert(sys.private_directory(directory))
  local past, from = source(), begins and { ago = w:now() - begins } or seed % 2 == 0 and { index = 20 } or nil
  w:close()
  local function make(given)
    for _, file in ipairs(sys.files(directory)) do os.remove(file) end
    local told = story.make { records = given, ids = ids, source = past, directory = directory, from = from }
    script.write(told, path, directory)
    return told
  end
  if arg[5] then print(('garbled: %d scripts, %d records refused'):format(require 'garble'(records, tonumber(arg[5]), make, path))) end
  local told = make(records)
  for _, line in ipairs(script.timeline(told)) do print(line.at, line.what) end
  for _, note in ipairs(told.notes) do print(note) end
end

for seed = tonumber(arg[2]), tonumber(arg[3]) do
  local path = ('%s/%s%d.lua'):format(arg[4], arg[1], seed)
  print(path)
  machine.silently(record, seed, arg[1], path)
  local code, why = require 'cli.sim_script'.once { source = assert(require 'cli.sim_script'.read(path)), name = path, args = {} }
  if code ~= 0 then
    print(why or '')
    os.exit(1)
  end
end
