-- memory_migration.lua: a second service of memory_peaks.lua. A deploy with a higher version rewrites all of its rows, in steps.
local old = { name = 'old', version = 1, edition = 2, state = { rows = 'map', progress = 'map' }, commands = {} }

local STEP_ROWS = 2000

function old.commands.put(ctx, first, count, size)
  local value = string.rep('x', size)
  for i = first, first + count - 1 do ctx.db.rows:put(i, value) end
end

old.migrate = old.version > 1 and { [old.version] = function(ctx)
  local last
  for key, value in ctx.db.rows:pairs(ctx.all, { after = ctx.db.progress:get('last'), limit = STEP_ROWS }) do
    ctx.db.rows:put(key, 'y' .. value:sub(2))
    last = key
  end
  if not last then return ctx.db.progress:clear(ctx.all) end
  ctx.db.progress:put('last', last)
  return 'more'
end } or nil

return old
