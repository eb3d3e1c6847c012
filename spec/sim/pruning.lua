-- Holds the search of `sim --exhaustive` against itself without pruning, on services that seeds make: both must apply the same entries to the
-- same rows, and find an order of the same length. Some of these orders also run on a plain machine, which never goes back.
--
--   tidelock run spec/sim/pruning.lua DIRECTORY FIRST LAST        (cli/sim_orders_spec.lua)
local branch, chance = require 'tools.native.branch', require 'tools.native.random_calls'.chance
local search, spaces, world = require 'tools.sim.exhaustive.search', require 'tools.sim.exhaustive.space', require 'tools.sim.exhaustive.world'
local machine, sim = require 'tools.native.machine', require 'tidelock.sim'
if jit then jit.off(true, true) end

local values = { 'ctx.index % 3', 'ctx.random(3)', 'ctx.now % 4', 'ctx.term', 'ctx.id() % 2', '1', 'n', '(m:get(2) or 0)', 'm:len()' }
local statements = {
  "m:put(K, V, 'no_expiry')", 'm:put(K, V)', 'm:del(K)', 'm:put(K, V, { ttl = 3 })', 'm:put(K, V, { ttl = 50 })', "ctx.after(20, 'ring', V)",
  "ctx.after(0, 'ring', V)", 'ctx.cancel(1)', "if m:has(K) then return ctx.fail('NO') end", 'm:add(K, V)', "ctx.emit('told', nil, V)",
}

local function service(draw)
  local function pick(list) return list[draw(#list)] end
  local function body()
    return ('local m = ctx.db.m ' .. pick(statements) .. ' ' .. pick(statements) .. ' return V')
      :gsub('%f[%w]K%f[%W]', function() return draw(2) end):gsub('%f[%w]V%f[%W]', function() return pick(values) end)
  end
  return ([[return { name = 's', version = 1, state = { m = 'map' },
    commands = { a = { session = %s, run = function(ctx, n) %s end }, b = function(ctx, n) %s end },
    queries = { q = function(ctx) return ctx.db.m:get(1) end },
    timers = { ring = function(ctx, n) ctx.db.m:put(2, n, 'no_expiry') end },
    on_expire = function(ctx, _, key) ctx.db.m:add(3, key) end, on_session_end = function(ctx) ctx.db.m:del(1) end,
    invariant = function(ctx) return ctx.db.m:sum() + ctx.now %% 2 ~= %d end }]]):format(draw(3) == 1, (body()), (body()), 4 + draw(12))
end

-- Returns the rows at the last entry's time: m:rows() shows them at the time of the last code that ran.
local function rows_of(m)
  m:query('s.q', '\144', 0)
  return m:rows()
end

local function hold_against_plain(space, entries, count, answer, rows)
  local m, last = world.machine(space.bundles, space.seed), nil
  for i = 1, count do last = select(2, m:apply(m:status().applied + 1, unpack(entries[i]))) end
  assert((last or '') == answer and rows_of(m) == rows, 'a plain machine gives another answer, or other rows')
  m:close()
end

-- Lets a world fail if it drops a state that differs from all that it has followed. levels: term, time and rows after each entry
local function watch_pruning(w, levels)
  local is_new, followed = w.is_new, {}
  function w.is_new(self, state, steps)
    local text, new = ('%d %.0f %s'):format(state.level, state.clock, levels[state.level]), is_new(self, state, steps)
    assert(new or followed[text], 'pruning has dropped a state with another index, term, time or rows')
    followed[text] = true
    return new
  end
  return w
end

-- Searches, and notes each entry with its result. -> the report, the set of notes
local function observed(space, bounds, prunes)
  local seen, new, new_world, levels, applied = {}, branch.new, world.new, {}, 0
  function world.new(...) return watch_pruning(new_world(...), levels) end
  function branch.new(...)
    local b, entries = new(...), {}
    local apply = b.apply
    function b.apply(self, level, kind, term, stamp, payload)
      local answer = branch.text(apply(self, level, kind, term, stamp, payload).answer)
      local rows = rows_of(self.machine)
      seen[table.concat({ level, kind, term, ('%.0f'):format(stamp), payload, answer, rows }, ' ')] = true
      levels[level + 1] = ('%d %.0f '):format(term, stamp) .. rows
      entries[level + 1], applied = { term, kind, stamp, payload }, applied + 1
      if applied % 997 == 0 then hold_against_plain(space, entries, level + 1, answer, rows) end
      return apply(self, level, kind, term, stamp, payload) -- the query has overwritten the answer
    end
    return b
  end
  local report = machine.silently(search.run, space, bounds, function() end, prunes)
  branch.new, world.new = new, new_world
  return report, seen
end

local failing, pruned, all = 0, 0, 0
for seed = tonumber(arg[2]), tonumber(arg[3]) do
  local draw, path = chance(seed), arg[1] .. '/made.lua'
  local file = assert(io.open(path, 'w'))
  file:write(service(draw))
  file:close()
  local plan = { calls = { { 'a', 1 }, { 'b', sim.any(0, sim.answer(({ 'a', 'b', 'q' })[draw(3)])) }, { 'q' } }, waits = { 5 },
    once = { draw(6) == 1 and 'b' or nil }, clients = draw(2) }
  local space = spaces.new({ path }, plan, seed)
  local bounds = { calls = 3, faults = 1, waits = 1, states = 1e7, kinds = { lost = true, late = true, crash = true, failover = true } }
  if seed % 3 == 0 then bounds.calls, bounds.faults = 2, 2 elseif seed % 3 == 1 then bounds.calls, bounds.waits = 2, 2 end
  local with, seen = observed(space, bounds, true)
  local without, wanted = observed(space, bounds, false)
  assert(with.failure == without.failure and #(with.order or {}) == #(without.order or {}), 'seed ' .. seed .. ': the results differ')
  for note in pairs(wanted) do assert(seen[note], 'seed ' .. seed .. ': pruning has lost an entry') end
  for note in pairs(seen) do assert(wanted[note], 'seed ' .. seed .. ': pruning has made up an entry') end
  failing, pruned, all = failing + (with.failure and 1 or 0), pruned + with.states, all + without.states
end
print(('%d services fail; %d states with pruning, %d without'):format(failing, pruned, all))
