-- service.lua: makes the service that all rows call.
local json, make_loops = require 'tidelock.json', require 'loops'

---@param inputs paths.inputs
---@return table service
return function(inputs)
  local fields, loops = inputs.fields, make_loops(inputs)
  local paths = { name = 'paths', version = 1, edition = 2, commands = {}, queries = {}, flows = {} }
  local row = ('%s %s %s:number %s:int'):format(fields.name, fields.city, fields.price, fields.stock)
  paths.state = { values = 'map', counts = 'map', items = { row = row, index = { city = fields.city } } }

  function paths.commands.loop(_, name, times)
    local loop, sum = loops[name], 0
    for _ = 1, times do sum = sum + loop() end
    return sum
  end

  function paths.commands.decode(_, text, times)
    local items
    for _ = 1, times do items = json.decode(text) end
    return items[#items]
  end

  function paths.commands.set(ctx, key, value) ctx.db.values:put(key, value) end

  function paths.queries.get(ctx, key) return ctx.db.values:get(key) end

  function paths.commands.fill(ctx, first, last)
    for key = first, last do ctx.db.items:put(key, inputs.item(key)) end
    return true
  end

  function paths.queries.item(ctx, key) return ctx.db.items:get(key) end

  function paths.queries.list(ctx, count) return ctx.db.items:list { keys = { from = 1, to = count + 1 } } end

  function paths.queries.sum(ctx) return ctx.db.items:sum { keys = ctx.all, field = fields.stock } end

  function paths.queries.cheap(ctx, limit)
    local price = fields.price
    return ctx.db.items:list { keys = ctx.all, where = function(_, item) return item[price] < limit end }
  end

  paths.tasks = { echo = { done = function(ctx) ctx.db.counts:add('done', 1) end } }

  function paths.commands.order(ctx, count)
    ctx.db.counts:put('done', 0)
    for id = 1, count do ctx.task('echo', { id = id }) end
    return true
  end

  function paths.flows.sleeper(flow, steps)
    for _ = 1, steps do flow.sleep(0) end
    flow.step('count', function(ctx) ctx.db.counts:add('done', 1) end)
  end

  function paths.commands.start(ctx, count, steps)
    ctx.db.counts:put('done', 0)
    for _ = 1, count do ctx.start('sleeper', tostring(ctx.id()), steps) end
    return true
  end

  function paths.queries.done(ctx) return ctx.db.counts:get 'done' end

  return paths
end
