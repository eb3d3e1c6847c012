-- inputs.lua: the names, sizes and contents that follow from a seed. Nodes and peers run this file too, so it keeps no state.

local PRIME = 94906249 -- its square is below 2^53
local LETTERS = 'abcdefghijklmnopqrstuvwxyz'

---@param seed integer with 0, the sizes are the nominal ones
---@return paths.inputs
return function(seed)
  assert(seed >= 0 and seed < PRIME and seed % 1 == 0, 'SEED must be a whole number from 0 to ' .. PRIME - 1)

  ---@class paths.inputs
  local inputs = { seed = seed }

  --- Returns the number at `index` of an endless list of random numbers, from 0 to below `limit`.
  ---@param index integer
  ---@param limit integer
  ---@return integer
  function inputs.number(index, limit)
    local x = index
    for round = 1, 4 do x = (x * x % PRIME + x * 7919 + seed * round + 1234567) % PRIME end
    return x % limit
  end

  --- Returns a word that no other index has: 2 to 9 letters, then the index.
  ---@param index integer
  ---@return string
  function inputs.word(index)
    local first = inputs.number(index, 18) + 1
    local initial = inputs.number(index + 1, 26) + 1
    return LETTERS:sub(initial, initial) .. LETTERS:sub(first, first + inputs.number(index + 2, 8)) .. index
  end

  --- Returns from half to twice the nominal size.
  ---@param nominal integer
  ---@return integer
  function inputs.size(nominal)
    if seed == 0 then return nominal end
    local factor = 1 + inputs.number(nominal, 101) / 100
    return math.ceil(inputs.number(nominal + 1, 2) == 0 and nominal * factor or nominal / factor)
  end

  inputs.items = inputs.size(100000)

  --- The names of an item's fields. They also decide the order of the fields in a stored row.
  inputs.fields = { name = inputs.word(1), city = inputs.word(2), price = inputs.word(3), stock = inputs.word(4) }

  ---@param key integer
  ---@return table<string, string|number>
  function inputs.item(key)
    local fields = inputs.fields
    return {
      [fields.name] = inputs.word(key),
      [fields.city] = inputs.word(inputs.number(key, 1000)),
      [fields.price] = inputs.number(key, 9973) + 0.5,
      [fields.stock] = inputs.number(key, 50),
    }
  end

  ---@param count integer
  ---@return table[] items the first ones
  function inputs.list(count)
    local list = {}
    for key = 1, count do list[key] = inputs.item(key) end
    return list
  end

  return inputs
end
