-- work_service.lua: a computation and large variables, for instructions.lua. Plain LuaJIT runs it too, with `vars` as ctx.state.
local Item = {}
Item.__index = Item

--- Makes 1,000 records, each of two tables and seven fields.
---@param class? table their metatable
---@return table[]
local function items(class)
  local list = {}
  for id = 1, 1000 do
    list[id] = setmetatable({ id = id, name = 'item' .. id, price = id / 4, count = 0, place = { x = id % 40, y = id % 25 } }, class)
  end
  return list
end

local work = { name = 'work', version = 1, edition = 2, constants = { Item = Item }, commands = {}, queries = {} }
work.vars = { records = items(), objects = items(Item) }

--- Counts the primes up to 20,000, by the sieve of Eratosthenes.
function work.commands.compute()
  local composite, primes = {}, 0
  for n = 1, 20000 do composite[n] = false end
  for n = 2, #composite do
    if not composite[n] then
      primes = primes + 1
      for multiple = n * n, #composite, n do composite[multiple] = true end
    end
  end
  return primes
end

for _, variable in ipairs { 'records', 'objects' } do
  work.queries['read_' .. variable] = function(ctx) return ctx.state[variable][500].count end
  work.commands['change_' .. variable] = function(ctx)
    local item = ctx.state[variable][500]
    item.count = item.count + 1
    return item.count
  end
end

return work
