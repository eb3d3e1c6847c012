-- run.lua: `deploy --shadow` must report each planted change of changes.lua, in the command or timer that has it, and nothing else.
--
--   make shadow-changes       all 100, and the versions that are only rewritten
--   tidelock run spec/live/shadow/run.lua 10      every tenth of each
--
-- Each version with a planted change is rewritten, too, and has its lines elsewhere. Shadows of some versions follow one cluster at a time.
local json, sys, changes = require 'tidelock.json', require 'tidelock.sys', require 'changes'
local SHOP, AT_ONCE, ROUNDS = 'spec/live/shadow/shop.lua', 22, 12
local every = tonumber(arg[1]) or 1

local function read(path)
  local file = io.open(path, 'rb')
  local text = file and file:read '*a' or ''
  if file then file:close() end
  return text
end

-- -> the text with an edit of changes.lua; nil: it does not have the text to be replaced exactly once
local function edited(text, edit)
  for i = 1, #edit, 2 do
    local from, to = text:find(edit[i], 1, true)
    if not from or text:find(edit[i], to + 1, true) then return nil end
    text = text:sub(1, from - 1) .. edit[i + 1] .. text:sub(to + 1)
  end
  return text
end

local versions, planted, names = {}, 0, {}
local shop = edited(read(SHOP), { 'version = 1', 'version = 2', '-- shop.lua:', '\n-- the next' })
for name in pairs(changes.planted) do names[#names + 1] = name end
table.sort(names)
for _, name in ipairs(names) do
  for _, edit in ipairs(changes.planted[name]) do
    local text = assert(edited(shop, edit), edit[1])
    planted = planted + 1
    text = edited(text, changes.rewritten[planted % 4 + 1]) or text
    if planted % every == 0 then versions[#versions + 1] = { text = text, edit = edit, differs = 'shop.' .. name } end
  end
end
assert(planted == 100, planted)
planted = #versions
for i, edit in ipairs(changes.rewritten) do
  if every == 1 or i % 2 == 0 then versions[#versions + 1] = { text = assert(edited(shop, edit), edit[1]), edit = edit } end
end

-- Takes every way through every command. Commands that must meet no timer between them go out together.
local function use(c)
  local client = assert(require 'tidelock.client'.new(c.to, { timeout = 30000 }))
  local function together(calls)
    local wire, last = require 'tidelock.wire', nil
    assert(client:status())
    for _, one in ipairs(calls) do last = client:post('shop.' .. one[1], wire.pack { unpack(one, 2) }, { timeout_ms = 30000 }, 30000) end
    assert(client:receive(last, client.now() + 30000))
  end
  local id = 0
  for round = 1, ROUNDS do
    local who, item = 'user ' .. round % 3, 'item ' .. round % 4
    together { { 'restock', item, 0 }, { 'restock', item, 1 }, { 'restock', item, 40 }, { 'deposit', who, 50 }, { 'deposit', who, 90 },
      { 'deposit', who, 93 }, { 'place', who, 'nothing', 1 }, { 'place', who, item, 2 }, { 'place', who, item, 3 }, { 'place', who, item, 4 },
      { 'place', 'poor', item, 1 }, { 'pay', id + 1 }, { 'pay', id + 1 }, { 'pay', id + 4 }, { 'pay', 0 }, { 'cancel', id + 1 },
      { 'cancel', id + 2 }, { 'cancel', id + 2 }, { 'bill', who }, { 'register', who, who .. '@Shop' }, { 'register', 'twin', who .. '@shop' },
      { 'hold', item, who }, { 'hold', item, who }, { 'hold', item, 'other' }, { 'draw', who }, { 'note', who, 'no' }, { 'note', who, 'yes' },
      { 'note', who, 'a longer text' } }
    id = id + 4
    c:sleep(10)
  end
  client:close()
  c:wait('all timers', 60000, function() return c:leader():status().timers == 0 end)
end

-- Runs shadows of some versions beside one cluster. Each version gets the `report` of its shadow, and its `exit` code.
local function try(list)
  local c = require 'tidelock.cluster' { nodes = 3, machines = { shop = SHOP }, direct = true }
  c:wait_equal()
  assert(c:call('shop.restock', 'old', 5)) -- a state to begin with
  for i, version in ipairs(list) do
    local path = ('%s/next%d.lua'):format(c.dir, i)
    local file = assert(io.open(path, 'w'))
    assert(file:write(version.text) and file:close())
    version.out = path .. '.out'
    version.pid = assert(sys.spawn({ sys.exe(), 'deploy', 'shop=' .. path, '--shadow', '5m', '--eager', '--json', '--to', c.to }, version.out))
  end
  local ran, why = pcall(function()
    for _, version in ipairs(list) do
      c:wait('a shadow', 120000, function()
        local said = read(version.out)
        return said:find 'runs beside' or said:find 'tidelock: ' and error(said, 0)
      end)
    end
    use(c)
  end)
  for _, version in ipairs(list) do
    sys.kill(version.pid, 'INT')
    version.exit = sys.wait(version.pid, true)
    version.said = read(version.out)
  end
  c:close()
  assert(ran, why)
end

-- -> what is wrong with the report about a version; nil: nothing
local function judge(version)
  local line = ('\n' .. version.said):match '\n({.*})\n$'
  if not line then return 'no report' end
  local report, found = json.decode((line:gsub('null', 'false'))), false -- a list of Lua holds no null
  if report.behind > 0 or report.commands ~= 28 * ROUNDS then return 'not all commands were compared' end
  for _, group in ipairs(report.groups) do
    if group.name ~= version.differs then return 'reported, and not changed: ' .. group.name end
    found = found or not group.consequence
  end
  if version.differs and not found then return 'not reported' end
  if version.exit ~= (found and 1 or report.uncompared_maps[1] and 3 or 0) then return 'exit ' .. version.exit end
  local dearer = version.edit.dearer
  if dearer and (#report.costs ~= 1 or report.costs[1].name ~= dearer) then return 'the costs do not name ' .. dearer .. ' alone' end
end

local wrong = 0
for from = 1, #versions, AT_ONCE do
  local list = { unpack(versions, from, math.min(#versions, from + AT_ONCE - 1)) }
  try(list)
  for _, version in ipairs(list) do
    local why = judge(version)
    if why then
      wrong = wrong + 1
      print(('%s: %q -> %q: %s\n%s'):format(version.differs or 'rewritten', version.edit[1], version.edit[2], why, version.said:sub(1, 1500)))
    end
  end
end
print(('%d planted changes, %d versions that are only rewritten: %d reports are wrong'):format(planted, #versions - planted, wrong))
return wrong == 0 and 0 or 1
