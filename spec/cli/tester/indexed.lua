-- A service whose maps have indexes.
local m = { name = 'indexed', version = 1, commands = {}, queries = {}, state = {
  items = { row = '[tags:any[]] [city:any] [street:any] [code:any] ...',
    index = { tag = 'tags[]', place = { 'city', 'street' }, other = 'code' }, unique = { 'code' } },
  old = { row = '[tag:any] ...', index = { tag = 'tag' } }, other = 'map',
} }

function m.commands.put(ctx, key, row) ctx.db.items:put(key, row) end

return m
