-- The service of typed.mjs. Each command `put_NAME` stores what it gets for one declaration.
local typed = { name = 'typed', version = 1, commands = {}, state = { got = 'map', people = {
  row = 'zip balance:int at:number home.code tags[] loose:any vip:bool',
  index = { code = 'zip', balance = 'balance', at = 'at', home = 'home.code', tag = 'tags[]', loose = 'loose', vip = 'vip',
    both = { 'balance', 'zip' }, computed = function(_, row) return row.loose end },
} } }

local DECLARATIONS = { text = 'v', chars = 'v:chars', int = 'v:int', number = 'v:number', bool = 'v:bool', flag = 'v:flag', ms = 'v:ms',
  enum = 'v:enum(007|true|null)', any = 'v:any', json = 'v:json', map = 'v:map', texts = 'v[]', ints = 'v:int[]', anys = 'v:any[]',
  nested = 'v.zip v.lines[].count:int', row = 'v:@people',
  rest_text = 'v:text...', rest_any = 'v...', rest_json = 'v:json...' }

for name, declaration in pairs(DECLARATIONS) do
  typed.commands['put_' .. name] = { args = 'id:int ' .. declaration, run = function(ctx, id, ...)
    ctx.db.got:put(id, { ... })
    return 'stored ' .. id .. '.'
  end }
end

typed.commands.add = { args = 'id:int key:any person:@people', run = function(ctx, id, key, person)
  ctx.db.people:put(key, person)
  return 'stored ' .. id .. '.'
end }

return typed
