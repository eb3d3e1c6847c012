-- seats.lua: seat booking for the public, with guests, logins, holds that expire and a payment.
-- It uses ctx.db, because it needs indexes and rows that expire. See `tidelock help users`.
--
--   tidelock dev examples/seats.lua examples/mock_bank.lua --users ann,bob:staff \
--     --work charge=examples/charge.sh
local SEATS = 40
local CENTS = 2500
local HOLD_MS = 60000
local PER_USER = 4
local ALL_GUESTS = 10 -- anybody can become a new guest, so guests also share one limit
local SEAT = ('seat:int(1..%d)'):format(SEATS)

local function is_guest(user)
  return user:find '^guest|' ~= nil
end

local seats = { name = 'seats', version = 4, commands = {}, queries = {}, tasks = {} }

seats.state = {
  taken = {
    row = 'user state:enum(held|paying|sold|unclear)',
    index = {
      user = 'user',
      guest = function(_, row) return is_guest(row.user) end,
    },
  },
}

seats.commands.hold = {
  allow = 'guests',
  args = SEAT,
  help = 'hold a free seat for a minute',
  run = function(ctx, seat)
    local taken = ctx.db.taken
    if not ctx.user then
      return ctx.fail('DENIED', 'only a guest, a user or a token can hold a seat')
    end
    if taken:has(seat) then
      return ctx.fail('TAKEN', 'this seat is taken; choose another')
    end
    if taken:count('user', ctx.user) >= PER_USER then
      return ctx.fail('TOO_MANY', ('you can have at most %d seats'):format(PER_USER))
    end
    if is_guest(ctx.user) and taken:count('guest', true) >= ALL_GUESTS then
      return ctx.fail('LOG_IN', 'no seats are left for guests; log in')
    end
    taken:put(seat, { user = ctx.user, state = 'held' }, { ttl = HOLD_MS })
  end,
}

seats.commands.buy = {
  allow = 'guests',
  args = SEAT,
  help = 'pay for a seat that you hold',
  run = function(ctx, seat)
    local row = ctx.db.taken:get(seat)
    if not row or row.user ~= ctx.user or row.state ~= 'held' then
      return ctx.fail('NOT_HELD', 'you do not hold this seat')
    end
    -- The seat must not become free during the payment.
    ctx.db.taken:put(seat, { user = row.user, state = 'paying' }, 'no_expiry')
    ctx.task('charge', { id = 'seat ' .. seat, seat = seat, user = row.user, cents = CENTS })
  end,
}

seats.tasks.charge = {
  done = function(ctx, payment, _, err)
    if not err then
      ctx.db.taken:patch(payment.seat, { state = 'sold' })
    elseif err.definite then
      ctx.db.taken:del(payment.seat)
    else
      ctx.db.taken:patch(payment.seat, { state = 'unclear' }) -- the card may have been charged
    end
  end,
}

seats.commands.release = {
  allow = { role = 'staff' },
  args = SEAT,
  help = 'free a seat, without a refund',
  run = function(ctx, seat)
    if ctx.db.taken:need(seat).state == 'paying' then
      return ctx.fail('PAYING', 'a payment is in progress; wait for its result')
    end
    ctx.db.taken:del(seat)
  end,
}

-- A guest who logs in keeps the seats.
function seats.on_login(ctx, guest)
  for seat in ctx.db.taken:by('user', guest) do
    ctx.db.taken:patch(seat, { user = ctx.user })
  end
  if ctx.db.taken:count('user', ctx.user) > PER_USER then
    ctx.fail('TOO_MANY', 'you have too many seats to keep those of the guest')
  end
end

-- It names no user and does not read ctx.user, so all viewers share one live query.
seats.queries.plan = {
  allow = 'guests',
  args = '',
  help = 'the state of each seat',
  run = function(ctx)
    local plan = {}
    for seat = 1, SEATS do
      local row = ctx.db.taken:get(seat)
      plan[seat] = row and row.state or 'free'
    end
    return plan
  end,
}

seats.queries.mine = {
  allow = 'guests',
  args = '',
  help = 'your name and your seats',
  run = function(ctx)
    local mine = {}
    for seat in ctx.db.taken:by('user', ctx.user or '') do
      mine[#mine + 1] = seat
    end
    return { user = ctx.user, seats = mine }
  end,
}

return seats
