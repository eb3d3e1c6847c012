-- tally_v2.lua: the next version of spec/sim/incidents/tally.lua. Its migration moves one row a step.
return {
  name = 'tally', version = 2, state = { cells = 'map' },
  migrate = { [2] = function(ctx)
    for key, sum in ctx.db.sums:pairs(ctx.all, { limit = 1 }) do
      ctx.db.cells:put(key, { sum = sum })
      ctx.db.sums:del(key)
    end
    return ctx.db.sums:len() > 0 and 'more' or nil
  end },
  commands = {
    add = function(ctx, key, n)
      local sum = ((ctx.db.cells:get(key) or { sum = 0 }).sum * 5 + n) % 1000003
      ctx.db.cells:put(key, { sum = sum })
      return sum
    end,
  },
}
