-- session_store.lua: who is logged in, for web servers: sessions that end when they are not used.
--
--   tidelock call session_store.open ada --ttl 20m        "5b0c2f9e..."
--   tidelock call session_store.use 5b0c2f9e...           {"data":{},"user":"ada"}; it goes on for another 20 minutes
--   tidelock call session_store.close_all ada             how many there were
--
-- Anybody who can reach a node can compute the ids, so the web server should sign the cookie that holds one.
local store = { name = 'session_store', version = 5, commands = {}, queries = {} }

store.state = { sessions = { row = 'user ttl:ms data:map', index = { user = 'user' } } }

local function find(ctx, id)
  return ctx.db.sessions:need(id, 'NOT_FOUND', 'there is no such session, or it has ended')
end

store.commands.open = {
  args = 'user ttl:ms(1..)=20m', help = 'a new session; its id',
  run = function(ctx, user, ttl)
    local id = ctx.uuid():gsub('-', '')
    return ctx.db.sessions:insert(id, { user = user, ttl = ttl, data = ctx.map() }, { ttl = ttl })
  end,
}

store.commands.use = {
  args = 'id', help = 'who it is; its time begins anew',
  run = function(ctx, id)
    local session = find(ctx, id)
    ctx.db.sessions:put(id, session, { ttl = session.ttl })
    return { user = session.user, data = session.data }
  end,
}

store.commands.set = {
  args = 'id field value:any', help = 'keep something with a session',
  run = function(ctx, id, field, value)
    local session = find(ctx, id)
    session.data[field] = value
    ctx.db.sessions:put(id, session, { ttl = session.ttl })
  end,
}

store.commands.close = {
  args = 'id', help = 'log out',
  run = function(ctx, id)
    find(ctx, id)
    ctx.db.sessions:del(id)
  end,
}

store.commands.close_all = {
  args = 'user', help = 'log a user out everywhere; how many sessions there were',
  run = function(ctx, user)
    local count = ctx.db.sessions:count('user', user)
    for id in ctx.db.sessions:by('user', user) do ctx.db.sessions:del(id) end
    return count
  end,
}

store.queries.count = {
  args = 'user', help = 'how many sessions a user has',
  run = function(ctx, user) return ctx.db.sessions:count('user', user) end,
}

function store.on_expire(ctx, _, id, session) ctx.emit('ended', session.user, id) end

return store
