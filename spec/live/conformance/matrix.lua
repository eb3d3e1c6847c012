-- The service of the matrix, which end users may call.
return { name = 'c', version = 1, state = { counts = 'map' },
  commands = {
    add = { allow = 'guests', args = 'key [text]', run = function(ctx, key, text) return { n = ctx.db.counts:add(key, 1), text = text } end },
    measure = { allow = 'guests', args = 'text', run = function(_, text) return #text end },
    closed = { internal = true, run = function() end },
  },
  queries = {
    count = { allow = 'guests', args = 'key', run = function(ctx, key) return ctx.db.counts:get(key) or 0 end },
    length = { allow = 'guests', args = 'text', run = function(_, text) return #text end },
    text = { allow = 'guests', args = 'size:int', run = function(_, size) return ('x'):rep(1000):rep(size / 1000) end },
  } }
