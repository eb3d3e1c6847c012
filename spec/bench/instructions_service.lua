-- instructions_service.lua: a write with a schema and two indexes, for instructions.lua. It must load in the released versions too.
local items = { name = 'items', version = 1, commands = {} }

items.state = { rows = { row = 'owner title rank:int', index = { owner = 'owner', rank = 'rank' } } }

items.commands.put = {
  args = 'key title',
  run = function(ctx, key, title) ctx.db.rows:put(key, { owner = key:sub(-2), title = title, rank = ctx.index % 1000 }) end,
}

return items
