-- loops.lua: ordinary Lua, which a node and plain LuaJIT both run. Each loop returns a whole number that depends on all of its steps.

---@param inputs paths.inputs
---@return table<string, fun(): integer> loops
---@return integer steps of each loop
---@return integer fields of each record
return function(inputs)
  local steps, field_count = inputs.size(1000), inputs.size(5)
  local numbers, names, records, fields = {}, {}, {}, {}
  for i = 1, field_count do fields[i] = inputs.word(i) end
  for i = 1, steps do
    numbers[i] = inputs.number(i, 10007) + 1
    names[inputs.word(i)] = numbers[i]
    records[i] = {}
    for position, field in ipairs(fields) do records[i][field] = numbers[i] + position end
  end

  local loops = {}

  function loops.list()
    local sum = 0
    for _, value in pairs(numbers) do sum = sum + value end
    return sum
  end

  function loops.records()
    local sum = 0
    for i = 1, steps do
      for _, value in pairs(records[i]) do sum = sum + value end
    end
    return sum
  end

  function loops.names()
    local sum = 0
    for _, value in pairs(names) do sum = sum + value end
    return sum
  end

  function loops.new_records()
    local sum = 0
    for i = 1, steps do
      local record = { id = i, name = 'x', price = numbers[i] }
      sum = sum + record.price
    end
    return sum
  end

  --- A node rounds these functions correctly, and the C library does not, so their sums agree only in the leading digits.
  ---@param f fun(x: number, y: number): number
  ---@param y number? the second argument, if `f` has one
  local function sum_of(f, y)
    return function()
      local sum = 0
      for i = 1, steps do
        local x = numbers[i] / 1001
        sum = sum + (y and f(x, y) or f(x))
      end
      return math.floor(sum * 10)
    end
  end

  loops.sin, loops.exp, loops.log = sum_of(math.sin), sum_of(math.exp), sum_of(math.log)
  loops.atan2, loops.pow = sum_of(math.atan2, 7), sum_of(math.pow, 1.37)

  return loops, steps, field_count
end
