-- The examples of 0.1.0 and 0.5.0 with rows in them become those of today: `tidelock test` runs this for spec/cli/released_examples_spec.lua.
--
-- Two hosts get the same random calls. Both store the old file under runtime 9. In the middle, one switches to the newest runtime and
-- deploys today's file. They answer alike to the end, and tell of the same events.
local random_calls, test = require 'tools.test.random_calls', require 'tidelock.test'
local node, wire = require 'tidelock.node', require 'tidelock.wire'
local C = require 'tools.native'.C

local RELEASED = { -- by their paths below examples/
  { '0.1.0', 'bank counter kv kv_v2 leaderboard lock orders queue rate_limiter session_store' },
  { '0.5.0', 'checkout guests poll seats demos/services/wallet' },
}
-- Maps that these examples kept by hand, and that indexes have replaced.
local DROPS = { leaderboard = { 'order' }, orders = { 'by_customer' }, session_store = { 'by_user' } }
local SEEDS, CALLS = 8, 200
local EXACT_MAX = 2 ^ 53 -- sums beyond it were rounded, and are errors today

-- Compares two values. Ids of sessions and keys of tasks may differ: `ids` keeps what each of them is on the other host.
local function is_same(old, new, ids)
  if type(old) == 'string' and type(new) == 'string' and #old >= 9 and #new >= 9 and not (old .. new):find '[^%x-]' then
    if ids[old] == nil then ids[old] = new end
    return ids[old] == new
  end
  if type(old) ~= 'table' or type(new) ~= 'table' then return old == new end
  if old.attempt and old.key then ids['task ' .. old.id], new.id = new.id, old.id end -- runtime 10 numbers tasks otherwise
  for key, value in pairs(old) do if not is_same(value, new[ids[key] or key], ids) then return false end end
  for key in pairs(new) do
    local known = old[key] ~= nil
    for one, other in pairs(ids) do known = known or other == key and old[one] ~= nil end
    if not known then return false end
  end
  return true
end

-- Returns an argument with the ids that the other host has. A worker's report has the keys of its tasks inside tables.
local function with_ids(value, ids)
  if type(value) ~= 'table' then return ids[value] or value end
  local out = setmetatable({}, getmetatable(value))
  for key, inner in pairs(value) do out[key] = with_ids(inner, ids) end
  if out.attempt and out.key then out.id = ids['task ' .. tostring(out.id)] or out.id end
  return out
end

-- Returns a step with the ids that the other host has.
local function translated(step, ids)
  local out, list = {}, step.list and { n = step.list.n }
  for key, value in pairs(step) do out[key] = value end
  for i = 1, list and list.n or 0 do list[i] = with_ids(step.list[i], ids) end
  if list then out.list, out.args = list, test.pack_list(list.n, list) end
  if step.ticket then out.ticket = { ids[step.ticket[1]] or step.ticket[1], unpack(step.ticket, 2) } end
  return out
end

-- Returns the result of a step. Texts of errors name lines and maps, which may be others.
local function play(h, step)
  h.clock = step.at
  local ok, bytes = h:step(step)
  local _, value = wire.unpack(bytes and bytes ~= '' and bytes or '\192')
  if ok == false then return { code = value.code, data = value.data } end
  return { value = value }
end

local function events_of(h)
  local out = {}
  for i, event in ipairs(h:events()) do out[i] = { topic = event.topic, key = event.key, data = event.data } end
  return out
end

-- Lists the commands and queries of a service that have not succeeded.
local function never(bundle, succeeded)
  local out, _, shape = {}, wire.unpack(node.describe(bundle))
  for _, kind in ipairs { shape.commands, shape.queries } do
    for name in pairs(kind) do if not succeeded[shape.name .. '.' .. name] then out[#out + 1] = name end end
  end
  return out
end

-- Bundles an old file under the mount of today's, although new code may not have its declarations.
local function stored(path, name)
  local mount = next(test.bundles('examples/' .. name .. '.lua'))
  local accepted, _, refused = node.bundle(mount, path)
  return { [mount] = accepted or refused }
end

-- The stored code refuses an empty table at the end, and new code takes it for no named arguments. So that no call ends with one, and each
-- entry keeps its index, such a call gets a name that does not exist.
local function without_empty_names(step)
  local last = step.list and step.list[step.list.n]
  if step.name and type(last) == 'table' and not next(last) then step.name = step.name .. '_' end
  return step
end

local show = require 'tidelock.determinism'.literal

for _, one_release in ipairs(RELEASED) do
  local release, names = unpack(one_release)
  for name in names:gmatch '%S+' do
    it(('%s of %s answers as before after a deploy'):format(name, release), function()
      local path = ('spec/fixtures/%s/examples/%s.lua'):format(release, name:match '[^/]+$')
      local bundles = stored(path, name)
      local succeeded, rows = {}, 0 -- after the deploy, and before it
      for seed = 1, SEEDS do
        local steps = random_calls.steps(bundles, seed, CALLS, { runtime = 9 })
        local how, ids = { seed = seed, runtime = 9 }, {}
        local old, new = test.host_of(bundles, how), test.host_of(bundles, how)
        for i, step in ipairs(steps) do
          if i == math.floor(#steps / 2) then
            new:apply(C.ENTRY_RUNTIME, wire.pack(C.RUNTIME_NEWEST))
            rows = rows + #wire.parts(new.machine:rows())
            local answer, err = new:deploy('examples/' .. name .. '.lua', { drop = DROPS[name] })
            assert.is_truthy(answer, tostring(err))
          end
          local one, other = play(old, without_empty_names(step)), play(new, translated(step, ids))
          if one.code and one.data == nil then other.data = nil end -- an error may say more than it did
          if one.code == 'SCRIPT_ERROR' and other.code == 'BAD_ARGS' then one = other end -- a mended mistake of the service
          if other.code == 'SCRIPT_ERROR' and type(one.value) == 'number' and one.value > EXACT_MAX then one = other end -- it was a wrong sum
          if not is_same(one, other, ids) then
            local call = ('%s %s'):format(step.name or step.op, show(step.list))
            error(('seed %d, step %d, %s: %s, and then %s'):format(seed, i, call, show(one), show(other)), 0)
          end
          if i >= #steps / 2 and not other.code then succeeded[step.name or ''] = true end
        end
        assert.is_true(is_same(events_of(old), events_of(new), ids), 'the events differ')
      end
      assert.is_true(rows > SEEDS, 'hardly a row to deploy over')
      assert.same({}, never(select(2, next(bundles)), succeeded))
    end)
  end
end
