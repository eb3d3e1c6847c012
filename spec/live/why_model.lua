-- why_model.lua: holds `tidelock why` against a plain model of each row's history.
--
--   tidelock run spec/live/why_model.lua FIRST_SEED LAST_SEED STEPS
--
-- Each seed deploys two services of its own, and sends commands, batches, timers, rows with a ttl and deploys to one node, which takes a
-- snapshot every few entries. The model notes each write that stays: its index, cause, line, and the row before and after.
local sys, json, client = require 'tidelock.sys', require 'tidelock.json', require 'tidelock.client'

local SOURCE = [[
local s = { name = 's', version = VERSION, state = { rows = 'map', other = 'map' }, commands = {}, queries = {}, timers = {} }
local function store(ctx, k, v)
  ctx.db.other:put(k, v)
  return ctx.db.rows:put(k, v, 'no_expiry') -- store
end
function s.commands.put(ctx, k, v) return store(ctx, k, v) end
function s.commands.del(ctx, k) ctx.db.rows:del(k) end -- del
function s.commands.bump(ctx, k)
  return ctx.db.rows:update(k, function(v) -- bump
    return (v or 0) + 1
  end)
end
function s.commands.fail(ctx, k) store(ctx, k, -1) error('no') end
function s.commands.retry(ctx, k, v)
  pcall(function() store(ctx, k, -2) error('no') end)
  ctx.db.rows:put(k, v, 'no_expiry') -- retry
end
function s.commands.clear(ctx, first) ctx.db.rows:clear { first, ctx.all } end -- clear
function s.commands.relay(ctx, to, k, v) return ctx.call(to .. '.put', k, v) end
function s.commands.later(ctx, k, v) ctx.after(1, 'ring', k, v) end
function s.timers.ring(ctx, k, v) ctx.db.rows:put(k, v, 'no_expiry') ctx.db.other:put('at', ctx.index) end -- ring
function s.commands.brief(ctx, k, v) ctx.db.rows:put(k, v, { ttl = 1 }) end -- brief
function s.on_expire(ctx) ctx.db.other:put('at', ctx.index) end
function s.commands.pad() end
function s.queries.at(ctx) return ctx.db.other:get('at') or 0 end
s.migrate = s.version > 1 and { [s.version] = function(ctx)
  for k, v in ctx.db.rows:pairs() do ctx.db.rows:put(k, v + 1000, 'no_expiry') end -- migrate
end } or nil
return s]]

local KEYS = { 'a', 7, { 'p', 1 }, { 'p', 'x' } }
local dir = sys.tmpdir()
local c = require 'tidelock.cluster' { nodes = 1, machines = { kv = 'examples/kv.lua' }, mode = 'live', direct = true,
  snapshots = { entries = 25, keep = 0 }, flags = { '--heartbeat', '10', '--election', '100' } }
local address = c:wait_leader {}:address()
local to = assert(client.new(address, { timeout = 60000 }))

local function line_of(mark) return select(2, SOURCE:sub(1, (SOURCE:find('-- ' .. mark .. '\n', 1, true))):gsub('\n', '')) + 1 end

local function output(words)
  local pipe = assert(io.popen(('%s %s --to %s --timeout 60000 2>&1'):format(sys.exe(), words, address)))
  local text = pipe:read '*a'
  pipe:close()
  return text
end

-- --- the model: mount = { name, version, rows = { value by place in KEYS }, history = { texts by place, the oldest first } } ---

local function describe(index, cause, line, before, after)
  return ('%.0f %s line %s: %s -> %s'):format(index, cause, tostring(line), tostring(before), tostring(after))
end

-- mark: of the line that writes; each version begins with as many empty lines as its number says
local function write(mount, at, value, index, cause, mark)
  if mount.rows[at] == value then return end
  table.insert(mount.history[at], describe(index, cause, mark and line_of(mark) + mount.version, mount.rows[at], value))
  mount.rows[at] = value
end

local function call(...)
  local _, err, index = to:call(...)
  return assert(not err and index, tostring(err))
end

local function deploy(mount)
  mount.version = mount.version + 1
  local path = dir .. '/s.lua'
  local file = assert(io.open(path, 'w'))
  file:write(('\n'):rep(mount.version), (SOURCE:gsub('VERSION', mount.version)))
  file:close()
  local said = output(('deploy %s=%s --yes --json'):format(mount.name, path))
  local index = assert(tonumber(said:match '"index":(%d+)}%s*$'), said)
  for at, value in pairs(mount.rows) do write(mount, at, value + 1000, index, 'deploy', 'migrate') end
end

-- Waits for the entry after `index` that runs a timer, or removes a row. -> its index
local function due(mount, index)
  for _ = 1, 12000 do
    local at = assert(to:query(mount.name .. '.at'))
    if at > index then return at end
    sys.sleep(0.005)
  end
  error 'nothing became due'
end

local steps = {
  function(m, at, v) write(m, at, v, call(m.name .. '.put', KEYS[at], v), 'command', 'store') end,
  function(m, at) write(m, at, nil, call(m.name .. '.del', KEYS[at]), 'command', 'del') end,
  function(m, at) write(m, at, (m.rows[at] or 0) + 1, call(m.name .. '.bump', KEYS[at]), 'command', 'bump') end,
  function(m, at) assert(select(2, to:call(m.name .. '.fail', KEYS[at]))) end,
  function(m, at, v) write(m, at, v, call(m.name .. '.retry', KEYS[at], v), 'command', 'retry') end,
  function(m, at, v, other) write(m, at, v, call(other.name .. '.relay', m.name, KEYS[at], v), 'command', 'store') end,
  function(m, at, v) write(m, at, v, due(m, call(m.name .. '.later', KEYS[at], v)), 'timer', 'ring') end,
  function(m) call(m.name .. '.pad', ('x'):rep(900000)) end, -- the log gets new files
  function(m)
    local index = call(m.name .. '.clear', 'p')
    for at = 3, 4 do write(m, at, nil, index, 'command', 'clear') end
  end,
  function(m, at, v)
    local index = call(m.name .. '.brief', KEYS[at], v + 0.5)
    write(m, at, v + 0.5, index, 'command', 'brief')
    write(m, at, nil, due(m, index), 'expiry')
  end,
  function(m, at, v)
    local index = call('tidelock.batch', { m.name .. '.put', { KEYS[at], v } }, { m.name .. '.pad', {} }, { m.name .. '.bump', { KEYS[at] } })
    write(m, at, v, index, 'command 1', 'store')
    write(m, at, v + 1, index, 'command 3', 'bump')
  end,
  function(m, at, v)
    assert(select(2, to:call('tidelock.batch', { m.name .. '.put', { KEYS[at], v } }, { m.name .. '.fail', { KEYS[at] } })).command == 2)
  end,
}

local function undeploy(mount)
  local said = output(('undeploy %s --yes --json'):format(mount.name))
  local index = assert(tonumber(said:match '^{"ok":true,"index":(%d+)'), said)
  for at in pairs(KEYS) do write(mount, at, nil, index, 'undeploy') end
  deploy(mount)
end

-- --- what `why` says ---

-- Asks page by page. -> the writes, the oldest first
local function told(mount, key, limit)
  local list, before = {}, ''
  repeat
    local said, searched = output(("why %s.rows '%s' --json --limit %d %s"):format(mount.name, json.encode(key), limit, before)), nil
    for line in said:gmatch '[^\n]+' do
      local entry = line:find '^{"[is]' and json.decode(line) or error(said)
      searched = entry.searched
      for i = #(entry.writes or {}), 1, -1 do
        local w = entry.writes[i]
        table.insert(list, 1, describe(entry.index, w.cause .. (w.command and ' ' .. w.command or ''), (w.lines[1] or ''):match ':(%d+)$',
          tonumber(w.before), tonumber(w.after)))
      end
    end
    assert(searched.verified, said)
    before = ('--before %.0f'):format(searched.first)
  until not searched.more
  return list
end

local writes = 0
for seed = tonumber(arg[1]), tonumber(arg[2]) do
  math.randomseed(seed)
  local mounts = {}
  for i = 1, 2 do
    mounts[i] = { name = ('s%d_%d'):format(seed, i), version = 0, rows = {}, history = { {}, {}, {}, {} } }
    deploy(mounts[i])
  end
  local count = tonumber(arg[3])
  for step = 1, count do
    local which = math.random(2)
    steps[math.random(#steps)](mounts[which], math.random(#KEYS), math.random(4), mounts[3 - which])
    if step == math.floor(count / 3) then deploy(mounts[1]) elseif step == math.floor(count * 2 / 3) then undeploy(mounts[1]) end
  end
  for at, key in ipairs(KEYS) do
    local wanted, got = table.concat(mounts[1].history[at], '\n'), table.concat(told(mounts[1], key, at == 1 and 7 or 1000), '\n')
    if wanted ~= got then error(('seed %d, key %s:\n%s\n\nwhy says:\n%s'):format(seed, json.encode(key), wanted, got), 0) end
    writes = writes + #mounts[1].history[at]
  end
end
print(('%d writes as the model has them; the log begins after entry %.0f'):format(writes, assert(to:status()).base))
c:close()
os.remove(dir .. '/s.lua')
os.remove(dir)
