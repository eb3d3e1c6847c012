-- A version whose migrate always has more to do.
return { name = 'counter', version = 4, state = { count = 'map' }, commands = { add = function() end },
  migrate = { [4] = function(ctx)
    ctx.db.count:add('steps', 1)
    return 'more'
  end } }
