-- garble.lua: changes the records of an incident at random. Each is then refused, or gives a script that Lua can load, or ends with a sentence.
local check, script, wire = require 'tools.incident.record'.check, require 'tools.incident.script', require 'tidelock.wire'

local WRONG = { -1, 0.5, 1 / 0, 0 / 0, 'text', true, {}, { {} } }
local WORDS = { '', 'role', 'timeout', 'up', 'down', 'unheard', 'unsent', 'write', 'pause', 'leader', 'candidate', 'follower', 'pre-candidate',
  'BUSY', 'TIMEOUT', 'NO_LEADER', 'NOT_LEADER', "\n'%s\0", '\145\1', '\148\1\2\3\128', '\146\128\1', '\193' }

local function pick(list) return list[math.random(#list)] end

local function other(value)
  if math.random(20) == 1 then return WRONG[math.random(#WRONG + 1)] end
  if type(value) == 'boolean' then return not value end
  if type(value) == 'number' then return pick { 0, 1, 2, 3, 9, 2 ^ 32, 2 ^ 47, 2 ^ 53, math.max(0, value + math.random(-3000, 3000)) } end
  if value == '' or math.random(2) == 1 then return pick(WORDS) end
  local at = math.random(#value)
  return value:sub(1, at - 1) .. string.char(math.random(0, 255)) .. value:sub(at + math.random(0, 2))
end

-- Changes a value somewhere in a table, or moves a part of a list.
local function change(within)
  local keys = {}
  for key in pairs(within) do keys[#keys + 1] = key end
  table.sort(keys)
  local key = keys[1] and pick(keys)
  if not key then return end
  if type(key) == 'number' and math.random(4) == 1 then table.insert(within, math.random(#within), (table.remove(within, key)))
  elseif type(within[key]) == 'table' then change(within[key])
  elseif type(within[key]) ~= 'userdata' then within[key] = other(within[key]) end
end

-- records: by id. make(records) writes an incident at `path`, and returns its story. -> how many gave a script, how many records were refused
return function(records, tries, make, path)
  local written, refused = 0, 0
  for try = 1, tries do
    local changed = {}
    for id, record in pairs(records) do
      local copy = select(2, wire.unpack(wire.pack(record)))
      for _ = 1, math.random(0, 8) do change(copy) end
      changed[id] = check(copy, id)
      if changed[id] then copy.offset = record.offset else refused = refused + 1 end
    end
    local ok, told = true, nil
    if next(changed) then ok, told = xpcall(make, function(why) return why:find '%.lua:%d+:' and debug.traceback(why) or true end, changed) end
    if not ok and told ~= true then error(('try %d: %s'):format(try, told), 0) end
    if ok and told then
      script.timeline(told)
      assert(loadfile(path))
      written = written + 1
    end
  end
  return written, refused
end
