-- meter.lua: how often things happened in each of the last 60 minutes.
--
--   tidelock dev examples/meter.lua
--   tidelock call meter.hit logins
--   tidelock query meter.minutes logins
--
-- The host runs the timer `close` once a minute. The next minute comes whatever becomes of this one, after restarts and deploys, too; a
-- timer that arms itself with ctx.after would end with its first error.
local KEPT = 60

return {
  name = 'meter', version = 3, state = { now = 'map', minutes = 'map' },
  timers = {
    close = { every = '1m', run = function(ctx, due)
      for name, hits in ctx.db.now:pairs() do
        ctx.db.minutes:put({ name, due }, hits)
        ctx.emit('minute', name, hits)
        if ctx.db.minutes:len { name, ctx.all } > KEPT then ctx.db.minutes:del((ctx.db.minutes:first { name, ctx.all })) end
      end
      ctx.db.now:clear(ctx.all)
    end },
  },
  commands = {
    hit = { args = 'name', help = 'count something', run = function(ctx, name) return ctx.db.now:add(name, 1) end },
  },
  queries = {
    minutes = { args = 'name', help = 'hits by minute, the oldest first', run = function(ctx, name)
      return ctx.db.minutes:list { keys = { name, ctx.all } }
    end },
  },
}
