-- Objects, variables and awkward rows for data.mjs.
local Keeper, Markup = {}, {}
Keeper.__index, Markup.__index = Keeper, Markup
local FOODS = { hay = { price = 2 } }

local zoo = { name = 'zoo', version = 1, commands = {}, vars = { 'last', visits = 0, hours = { open = 9 } },
  constants = { Keeper = Keeper, FOODS = FOODS, ['<img src=x>'] = Markup },
  state = { empty = { row = 'name age:int' }, hostile = 'map', keepers = 'map', wide = 'map' } }

function zoo.commands.fill(ctx)
  local s = ctx.state
  local home = { x = 2 }
  s.keepers.ann = setmetatable({ food = FOODS.hay, best = math.huge, at = home, home = home, path = { { { 1 } } } }, Keeper)
  s.keepers.bob = { best = 3 }
  for id = 1, 10 do
    local row = {}
    for i = 1, 40 do row[('field%d'):format(i)] = i % 3 == 0 and 'text ' .. id * i or id * i end
    s.wide[id] = row
  end
  s.hostile.names = setmetatable({ __proto__ = { a = 1 }, ['<img src=x>'] = 1, ['\255'] = '\254', ['%ref'] = 1, [('k'):rep(9999)] = 1 }, Markup)
  s.hostile.plain = { ['%const'] = 'A' }
end

function zoo.commands.grow(ctx)
  local first, many = {}, {}
  local last = first
  for _ = 2, 2000 do
    last.next = {}
    last = last.next
  end
  last.next = first
  for i = 1, 1000 do many['n' .. i] = i end
  ctx.state.hostile.ring, ctx.state.hostile.sparse = first, many
end

function zoo.commands.visit(ctx)
  ctx.state.visits = ctx.state.visits + 1
  ctx.state.keepers.ann.path[1][1][1] = 7
end

return zoo
