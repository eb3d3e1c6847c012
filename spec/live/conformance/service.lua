-- Counters. `add` returns its marker, by which proxy.py recognizes the answers that it must lose.
return { name = 'c', version = 1, state = { counts = 'map', sessions = 'map' },
  commands = {
    add = { args = 'key [marker]', run = function(ctx, key, marker)
      local n = ctx.db.counts:add(key, 1)
      ctx.db.sessions:put(key, ctx.session or false)
      ctx.emit('added', key, n)
      return { n = n, marker = marker }
    end },
    refuse = { args = 'key [marker]', run = function(ctx, key, marker) return ctx.fail('TAKEN', marker or 'it is taken', { key = key }) end },
  },
  queries = {
    count = { args = 'key', run = function(ctx, key) return ctx.db.counts:get(key) or 0 end },
    session = { args = 'key', run = function(ctx, key) return ctx.db.sessions:get(key) or false end },
  },
  on_session_end = function(ctx, ended)
    for key, session in ctx.db.sessions:pairs() do
      if session == ended then ctx.db.sessions:del(key) end
    end
  end }
