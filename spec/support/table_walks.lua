-- spec/support/table_walks.lua: a service whose command `walk` makes a table from a seed, walks it with pairs and next while it changes, and
-- returns the steps. It runs under every runtime. spec/lua/pairs_property_spec.lua has digests of its charges, so any edit outdates them.
return [==[
local SIZES = { 0, 1, 2, 3, 5, 8, 12, 13, 25, 32, 40, 64, 65, 130, 255, 256, 600 }
local NUMBERS = { 0, -1, 0.5, -0.5, 1.0000000000000002, 1.0000000000000004, -1.0000000000000002, 2147483648, 4294967297, 1e-300, 1 / 0, -1 / 0 }
local BYTES = { '\0', '\1', 'a', 'b', '\127', '\128', '\255' }
local PREFIXES = { 0, 0, 1, 7, 8, 9, 16, 40, 508, 1500 }

local function walk(_, seed, runtime)
  local function draw(n)
    seed = seed * 48271 % 2147483647
    return seed % n + 1
  end
  local function pick(list) return list[draw(#list)] end
  local function odd(size) return size == 0 and '' or pick(BYTES):rep(size - 1) .. pick(BYTES) end
  local prefix, listed, named, made = ('p'):rep(pick(PREFIXES)), 0, 0, 0
  local makers = {
    function() listed = listed + 1 return listed end,
    function() return draw(100000) - 1000 end,
    function() named = named + 1 return 'name' .. named * 7919 % 10007 end,
    function() return prefix .. odd(draw(10) - 1) .. odd(draw(3) - 1) end,
    function() return pick(NUMBERS) end,
    function() return draw(2) == 1 end,
    function()
      made = made + 1
      local age = made
      -- The error of runtime 1 names the type of whichever object the hash order has first, so it gets only one type.
      return (draw(2) == 1 or runtime == 1) and { age } or function() return age end
    end,
  }
  local used = {}
  for i = 1, pick { 1, 1, 2, 3, 6 } do used[i] = makers[draw(i == 1 and 4 or #makers)] end

  local t, known, names, steps = {}, {}, {}, {}
  local function add()
    local key = pick(used)()
    known[#known + 1] = key
    names[key] = #known
    t[key] = draw(9) > 1 and #known
  end
  local function note(key, value)
    steps[#steps + 1] = key == nil and 'end' or names[key] .. '=' .. tostring(value)
    return key
  end
  local function some() if #known > 0 then return pick(known) end end
  local function set(key, value) if key ~= nil then t[key] = value end end
  for _ = 1, pick(SIZES) do add() end
  for _ = 1, pick { 0, 0, 1, #known } do set(some(), nil) end

  local loops, nested = {}, 2
  local function visit(key, value, calm)
    note(key, value)
    local change = draw(calm)
    if change == 1 then set(some(), draw(100))
    elseif change == 2 then set(some(), nil)
    elseif change == 3 then set(key, nil)
    elseif change == 4 then add()
    elseif change == 5 and nested > 0 then
      nested = nested - 1
      pick(loops)(1000)
    end
  end
  loops[1] = function(calm) for key, value in pairs(t) do visit(key, value, calm) end end
  loops[2] = loops[1]
  loops[3] = function(calm) for key, value in next, t do visit(key, value, calm) end end
  loops[4] = function(calm) -- calls the iterator as no for loop would
    local step, key = pairs(t), nil
    for _ = 1, 12 do
      if draw(4) == 1 then key = some() end
      local value
      key, value = step(draw(8) == 1 and names or t, key)
      visit(key, value, calm)
    end
  end
  for _ = 1, 3 do
    local ok, why = pcall(pick(loops), pick { 6, 30, 1e9 })
    steps[#steps + 1] = ok and '|' or why.message or why
  end
  return table.concat(steps, ' ')
end

return { name = 'walks', version = 1, commands = { walk = walk } }
]==]
