-- tally.lua: a service whose answers and rows show each command that is lost, doubled or out of its order.
return {
  name = 'tally', version = 1, state = { sums = 'map' },
  init = function(ctx) for key = 1, 100 do ctx.db.sums:put(key, 0) end end,
  commands = {
    add = function(ctx, key, n)
      if n % 17 == 0 then return ctx.fail('CONFLICT', 'not that number') end
      ctx.db.sums:put(key, ((ctx.db.sums:get(key) or 0) * 3 + n) % 1000003)
      return ctx.db.sums:get(key)
    end,
    put = function(ctx, key, value) ctx.db.sums:put(key, value) end,
  },
}
