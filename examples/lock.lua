-- lock.lua: locks with a lease, a fencing token and a fair queue.
--
--   tidelock call lock.acquire door ada            {"owner":"ada","token":7,"ttl":30000}
--   tidelock call lock.acquire door bob --wait     {"place":1}; bob hears of it by the event lock.granted
--   tidelock call lock.release door 7
--
-- A token is greater than every earlier one: whatever the lock guards should refuse a smaller one than it has seen.
--
-- A program should queue by ticket, as `tidelock help sessions` shows. Its place and its lease then end with its session.
local lock = { name = 'lock', version = 5, commands = {}, queries = {}, state = {
  held = { row = 'owner token:int ttl:ms [ticket:int] [session]', index = { session = 'session' } },
  waiting = { row = 'owner ttl:ms [session]', index = { session = 'session' } }, -- { lock, ticket } -> who waits
} }

-- What clients see of a holder. Whoever knows a session can act in it, so that stays private.
local function lease_of(held)
  return { owner = held.owner, token = held.token, ttl = held.ttl }
end

-- A holder that did not have to wait has only one number.
local function ticket_of(held)
  return held.ticket or held.token
end

local function grant(ctx, name, claim, ticket)
  local held = { owner = claim.owner, token = ctx.id(), ttl = claim.ttl, ticket = ticket, session = claim.session }
  ctx.db.held:put(name, held, { ttl = held.ttl })
  ctx.emit('granted', name, lease_of(held))
  return held
end

-- Returns the holder of the lock. If there is none, it goes to the first in the queue.
local function holder(ctx, name)
  local held = ctx.db.held:get(name)
  if held then return held end
  local key, claim = ctx.db.waiting:first { name, ctx.all }
  if not key then return nil end
  ctx.db.waiting:del(key)
  return grant(ctx, name, claim, key[2])
end

local function hand_over(ctx, name)
  ctx.db.held:del(name)
  holder(ctx, name)
end

local function is_same(claim, other)
  return claim.owner == other.owner and claim.session == other.session
end

-- Adds a claim to the queue, unless it is there. Returns its place and its ticket.
local function enqueue(ctx, name, claim)
  local place = 1
  for key, other in ctx.db.waiting:pairs { name, ctx.all } do
    if is_same(claim, other) then return place, key[2] end
    place = place + 1
  end
  local ticket = ctx.id()
  ctx.db.waiting:put({ name, ticket }, claim)
  return place, ticket
end

local function check(ctx, name, token)
  local held = ctx.db.held:get(name) or ctx.fail('NOT_FOUND', 'nobody holds this lock')
  local is_ticket = held.session and held.ticket == token
  if held.token ~= token and not is_ticket then ctx.fail('CONFLICT', 'the lock is held with another token') end
  return held
end

local function take_ticket(ctx, name, owner, ttl)
  if not ctx.session then ctx.fail('NO_SESSION', 'a ticket needs a session; without one, use wait') end
  local claim = { owner = owner, ttl = ttl, session = ctx.session }
  local held = holder(ctx, name) or grant(ctx, name, claim)
  if is_same(claim, held) then return { ticket = ticket_of(held) } end
  local place, ticket = enqueue(ctx, name, claim)
  return { ticket = ticket, place = place }
end

lock.commands.acquire = {
  args = 'name owner ttl:ms(1..)=30s [wait:flag] [ticket:flag]', help = 'the lease, a place in the queue, or a ticket',
  run = function(ctx, name, owner, ttl, wait, ticket)
    if ticket then return take_ticket(ctx, name, owner, ttl) end
    local claim = { owner = owner, ttl = ttl }
    local held = holder(ctx, name) or grant(ctx, name, claim)
    if is_same(claim, held) then return lease_of(held) end
    if not wait then return ctx.fail('HELD', 'the lock is held by ' .. held.owner) end
    local place = enqueue(ctx, name, claim)
    return { place = place }
  end,
}

lock.commands.renew = {
  args = 'name token:int', help = 'the lease begins again',
  run = function(ctx, name, token)
    local held = check(ctx, name, token)
    ctx.db.held:put(name, held, { ttl = held.ttl })
  end,
}

-- A waiter that gives up cannot know whether it has just been granted the lock, so its ticket works in both cases.
lock.commands.release = {
  args = 'name token:int', help = 'give the lock up: the next one gets it. A ticket also gives up its place',
  run = function(ctx, name, token)
    local waiter = ctx.db.waiting:get { name, token }
    if waiter and waiter.session then
      ctx.db.waiting:del { name, token }
    else
      check(ctx, name, token)
      hand_over(ctx, name)
    end
  end,
}

lock.queries.holder = {
  args = 'name', help = 'the lease, or null',
  run = function(ctx, name)
    local held = ctx.db.held:get(name)
    return held and lease_of(held)
  end,
}

lock.queries.serving = {
  args = 'name', help = "the lease with its holder's ticket, or null",
  run = function(ctx, name)
    local held = ctx.db.held:get(name)
    if not held then return nil end
    local lease = lease_of(held)
    lease.ticket = ticket_of(held)
    return lease
  end,
}

lock.queries.waiting = { args = 'name', help = 'how many wait', run = function(ctx, name) return ctx.db.waiting:len { name, ctx.all } end }

function lock.on_expire(ctx, _, name) holder(ctx, name) end

function lock.on_session_end(ctx, session)
  for key in ctx.db.waiting:by('session', session) do ctx.db.waiting:del(key) end
  for name in ctx.db.held:by('session', session) do hand_over(ctx, name) end
end

return lock
