-- The service of workbench.mjs: values that look alike, and three functions. The case adds more by replacing the last line.
local bench = { name = 'bench', version = 1, commands = {}, queries = {},
  state = { things = { row = 'zone [value:any] [amount:number] ...' }, trees = { row = 'name root:any' } } }

function bench.init(ctx)
  local things = ctx.state.things
  things.a = { zone = 'north', value = 1, amount = 129.5, second = true, first = false }
  things.b = { zone = '<img src=x>', value = '1', amount = 7 }
  things.c = { zone = 'say "hi"', value = '', amount = 0.25 }
  things.d = { zone = 'nil' }
  things.e = { zone = ' padded', value = 'true' }
  things.f = { zone = 'a\nb', value = '{}' }
  local root = {}
  for _ = 1, 28 do root = { root } end
  ctx.state.trees.deep = { name = 'oak', root = root }
end

bench.commands.add = { args = 'key', help = '<img src=x> adds', run = function(ctx, key)
  print('added ' .. key)
  ctx.state.things[key] = { zone = key }
  ctx.emit('added', key, key)
  return key
end }

bench.queries.count = { args = '', run = function(ctx) return ctx.db.things:len() end }

bench.queries.lines = { args = 'count:int(0..500)', run = function(_, count)
  local lines = {}
  for i = 1, count do lines[i] = 'line ' .. i end
  return lines
end }

return bench
