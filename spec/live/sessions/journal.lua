-- Records the order of commands.
return { name = 'journal', version = 1, state = { rows = 'map' },
  commands = { add = { allow = 'guests', args = 'key n:int [padding]', run = function(ctx, key, n, padding)
    ctx.db.rows:put({ key, ctx.id() }, n)
    return padding
  end } },
  queries = { all = { allow = 'guests', args = 'key', run = function(ctx, key) return ctx.db.rows:list { keys = { key, ctx.all } } end } } }
