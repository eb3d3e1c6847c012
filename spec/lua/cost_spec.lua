-- Compares the work of commands with the units that the host charges them: in counts, so that it is the same on every machine. Each seed
-- draws a few things that a service can do (bench/cases.lua) and does them in turn until the budget is spent, over a map of some thousand rows.
local cases = require 'spec.bench.cases'
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local some = require('spec.support.seeds').some

local ROWS, BUDGET = 3000, 300000
local STEPS, BYTES = 3, 700 -- for a unit, at most

local function with_loop(list)
  local drawn = {}
  for _, case in ipairs(list) do if case[3] ~= '' then drawn[#drawn + 1] = case end end
  return drawn
end

-- The first case is each one in turn, so that none is left out.
local function draw(drawn, seed)
  local names, parts, turns = {}, {}, {}
  for k = 1, math.random(3) do
    local case = drawn[k == 1 and seed % #drawn + 1 or math.random(#drawn)]
    names[k] = case[1]
    parts[k] = ('local step%d do %s step%d = function(i) %s end end'):format(k, case[2], k, case[3])
    turns[k] = ('for _ = 1, %d do i = i + 1 step%d(i) end'):format(math.random(3) == 1 and math.random(1000) or 1, k)
  end
  return table.concat(names, ' | '), table.concat(parts, '\n') .. '\nwhile true do ' .. table.concat(turns, ' ') .. ' end'
end

-- Random cases of a list, each seed in a machine of its own. `indexed`: they are of the map with indexes.
local function hold(list, indexed)
  local worst, drawn = { steps = 0, bytes = 0 }, with_loop(list)
  for seed = 1, tonumber(os.getenv('SEEDS_COST')) or some(math.max(#drawn, 100)) do
    math.randomseed(seed)
    local names, body = draw(drawn, seed)
    local m = machine.new { lua_bytes_max = 256 * 1024 * 1024, p = cases.module({ body }, indexed) }
    m:call('p.fill', 1, ROWS)
    if indexed then assert.is_nil((select(2, m:call('p.fill_items', 1, ROWS)))) end
    m:limit('budget', BUDGET)
    local before = m:status()
    local _, err = m:call('p.c1', ROWS)
    local after = m:status()
    assert.equal('BUDGET', err and err.code, ('seed %d, %s: %s'):format(seed, names, err and err.message))
    local spent = tonumber(after.spent - before.spent)
    local steps, bytes = tonumber(after.steps - before.steps) / spent, tonumber(after.lua_bytes_given - before.lua_bytes_given) / spent
    if steps > worst.steps then worst.steps, worst.of_steps = steps, names end
    if bytes > worst.bytes then worst.bytes, worst.of_bytes = bytes, names end
    if not os.getenv('LOOK') then
      -- next costs half a unit for each key, and two of three slots of this table are empty.
      local most = names:find('next, emptied from the front', 1, true) and 2 * STEPS or STEPS
      assert.is_true(steps <= most, ('seed %d, %s: %.1f steps a unit'):format(seed, names, steps))
      assert.is_true(bytes <= BYTES, ('seed %d, %s: %.0f bytes a unit'):format(seed, names, bytes))
    end
  end
  if os.getenv('LOOK') then print(worst.steps, worst.of_steps, worst.bytes, worst.of_bytes) end
end

describe('work', function()
  it('follows the charge, whatever a command does', function() hold(cases.cases, false) end)
  it('does so where maps have indexes', function() hold(cases.indexed, true) end)
end)

describe('a loop over a map', function()
  -- It looks at a row that it has yet to reach once, and not each time that it goes on.
  it('is no slower for changes ahead of it', function()
    local m = machine.new { p = [[return { name = 'p', version = 1, state = { rows = 'map' }, commands = {
      fill = function(ctx, n) for i = 1, n do ctx.db.rows:put(i, 0) end end,
      change = function(ctx, n)
        local count = 0
        for key in ctx.db.rows:pairs() do
          if count == 0 then for i = 2, n do ctx.db.rows:put(i, 1) end end
          ctx.db.rows:put(-key, 2)
          count = count + 1
        end
        return count
      end } }]] }
    m:call('p.fill', ROWS)
    local before = m:status()
    assert.equal(ROWS, (m:call('p.change', ROWS)))
    local after = m:status()
    assert.is_true(tonumber(after.steps - before.steps) <= STEPS * tonumber(after.spent - before.spent))
  end)
end)

describe('a loop that logs', function()
  it('writes a thousand lines of one entry, and says that there were more', function()
    local code = [[
      package.path = './?.lua;./lua/?.lua;' .. package.path
      local m = require('spec.support.machine').new { m = 'return { name = "m", version = 1, state = { rows = "map" }, '
        .. 'commands = { log = function(ctx, n) for i = 1, n do ctx.log("line %d", i) end end } }' }
      m:call('m.log', 5000)
      m:call('m.log', 3)]]
    local log = os.tmpname() -- a pipe that is full would lose lines
    finally(function() os.remove(log) end)
    os.execute('LOG=1 ' .. core.luajit .. "-e '" .. code:gsub("'", [['"'"']]) .. "' 2> " .. log)
    local lines, told = 0, 0
    for line in io.lines(log) do
      if line:find('service: m: line %d+$') then lines = lines + 1 end
      if line:find('more than 1000 lines', 1, true) then told = told + 1 end
    end
    assert.same({ 1003, 1 }, { lines, told })
  end)
end)
