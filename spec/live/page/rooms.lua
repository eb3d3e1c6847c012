-- The service of project.mjs: a booking gets a reminder for next month, and a webhook pays it.
local MONTH_MS = 30 * 86400 * 1000

local rooms = { name = 'rooms', version = 1, commands = {}, queries = {}, timers = {},
  state = { bookings = { row = 'guest status created:int' } } }

rooms.commands.book = { args = 'guest count:int(1..200)=1', run = function(ctx, guest, count)
  print('booked by ' .. guest)
  for _ = 1, count do
    local id = ctx.db.bookings:len() + 1
    ctx.state.bookings[id] = { guest = guest, status = 'held', created = ctx.now }
    ctx.after(MONTH_MS, 'remind', id, guest)
  end
end }

rooms.commands.pay = { allow = 'guests', webhook = {}, args = 'body', run = function(ctx, body)
  local booking = ctx.state.bookings[tonumber(body) or 0]
  if booking then booking.status = 'paid' end
end }

rooms.commands.release = { internal = true, args = 'id:int', run = function(ctx, id) ctx.state.bookings[id] = nil end }

-- A mistake for check to find.
rooms.queries.first = { args = '', run = function(ctx) return ctx.state.bookings[0].guest end }

function rooms.timers.remind(ctx, id)
  local booking = ctx.state.bookings[id]
  assert(booking.status == 'paid', 'not paid yet')
  booking.status = 'reminded'
end

rooms.timers.sweep = { every = '30d', run = function() print 'swept' end }

return rooms
