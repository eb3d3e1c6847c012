-- deploys/tenant.lua: versions of a service that are put in each other's place (deploys.lua beside this file). Each keeps its rows in the map
-- `here`, to which its migrate takes them from `before`, `step` in an entry; one that `fails` does so when that many rows have moved. All
-- do the same, and tell whoever watches: when a version took its place, each id, each row that ran out, each timer. Their indexes differ; what
-- one says is held against the rows with each count.
local indexes = { [0] = 'map', { row = '[n:any] ...', index = { n = 'n' } },
  { row = '[n:any] [key:any] ...', index = { n = 'n' }, unique = { 'key' } },
  { index = { n = function(_, row) return row.n end, letters = function(key) return key:sub(1, 1), key:sub(2, 2) end } } }

return function(how)
  local here, before = how.here, how.here == 'odd' and 'even' or 'odd'
  local step = how.step or 1000000
  local indexed = how.version % 4 > 0

  local function new_id(ctx)
    local id = ctx.id()
    ctx.emit('id', tostring(id), id)
    return id
  end

  return {
    name = 'tenant', version = how.version,
    state = { [here] = indexes[how.version % 4], paid = { index = { parity = function(_, times) return times % 2 == how.version % 2 end } } },
    init = function(ctx) ctx.emit('began', how.label) end,
    migrate = how.version > 1 and { [how.version] = function(ctx)
      local from, to, moved = ctx.db[before], ctx.db[here], 0
      new_id(ctx)
      for key, value, expires in from:pairs(ctx.all, { limit = step }) do
        to:put(key, value, expires and { expires = expires })
        from:del(key)
        moved = moved + 1
        if how.fails and to:len() >= how.fails then error('as asked') end
      end
      if moved == step then return 'more' end
      if how.fails then error('as asked, at last') end
      ctx.emit('began', how.label)
    end } or nil,
    timers = {
      ring = function(ctx, key) ctx.emit('rang', key) end,
      beat = { every = '500ms', run = function(ctx) ctx.emit('beat', 'at', ctx.now) end },
      toll = { every = '* * * * *', missed = 'all', run = function(ctx, due) ctx.emit('toll', 'at', due) end },
    },
    on_expire = function(ctx, _, key) ctx.emit('gone', key) end,
    commands = {
      put = { args = 'key', run = function(ctx, key) ctx.db[here]:put(key, { n = 1, key = key }) return how.label end },
      lease = { args = 'key ttl:int', run = function(ctx, key, ttl)
        ctx.db[here]:put(key, { n = 0, key = key }, { ttl = ttl })
        return ctx.now + ttl
      end },
      alarm = { args = 'key ms:int', run = function(ctx, key, ms) return ctx.after(ms, 'ring', key) end },
      id = function(ctx) return new_id(ctx) end,
      ['pay_' .. here] = { args = 'who', run = function(ctx, who) return ctx.db.paid:add(who, 1) end }, -- the next version has it not
    },
    queries = {
      count = function(ctx)
        local n = 0
        for _, row in ctx.db[here]:pairs() do n = n + row.n end
        if indexed and ctx.db[here]:count('n', 1) ~= n or ctx.db.paid:count 'parity' ~= ctx.db.paid:len() then n = -1 end
        return { n, how.label }
      end,
      has = { args = 'key', run = function(ctx, key) return { ctx.db[here]:has(key), ctx.now } end },
    },
  }
end
