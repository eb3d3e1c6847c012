-- The service in the README's screenshot (screenshot.mjs): seats on trains, and their tickets.
local trains = { name = 'trains', version = 1, commands = {}, queries = {}, state = {
  departures = { row = 'from to leaves price:number free:int(0..) sleeper:bool [note]', index = { to = 'to' } },
  tickets = { row = 'train user seats:int total:number' },
} }

local TIMETABLE = {
  { 'EC 151', 'Zurich', 'Milan', '07:33', 77, 112, false },
  { 'EC 171', 'Berlin', 'Prague', '07:16', 39.9, 8, false, 'dining car' },
  { 'ES 9014', 'London', 'Paris', '09:31', 129.5, 240, false },
  { 'IC 141', 'Amsterdam', 'Berlin', '06:00', 59.9, 0, false, 'sold out' },
  { 'ICE 15', 'Brussels', 'Cologne', '10:25', 32, 64, false },
  { 'NJ 233', 'Vienna', 'Rome', '19:18', 109.9, 17, true, 'with breakfast' },
  { 'NJ 470', 'Zurich', 'Hamburg', '20:59', 94.5, 26, true },
  { 'RJ 63', 'Munich', 'Budapest', '09:29', 49, 153, false },
  { 'SJ 94', 'Stockholm', 'Narvik', '18:08', 118, 5, true, 'two days a week' },
  { 'TGV 9713', 'Paris', 'Barcelona', '09:42', 89, 71, false },
}

function trains.init(ctx)
  for _, line in ipairs(TIMETABLE) do
    local train, from, to, leaves, price, free, sleeper, note = unpack(line, 1, 8)
    ctx.state.departures[train] = { from = from, to = to, leaves = leaves, price = price, free = free, sleeper = sleeper, note = note }
  end
end

trains.commands.book = { allow = 'users', args = 'train seats:int(1..)=1', help = 'sells a ticket', run = function(ctx, train, seats)
  local departure = ctx.state.departures[train] or ctx.fail('NOT_FOUND', 'there is no such train')
  if departure.free < seats then ctx.fail('SOLD_OUT', 'this train has too few free seats') end
  departure.free = departure.free - seats
  local id, total = ctx.id(), seats * departure.price
  ctx.state.tickets[id] = { train = train, user = ctx.user or 'operator', seats = seats, total = total }
  print(('sold %d seats to %s, %d left'):format(seats, departure.to, departure.free))
  return { ticket = id, train = train, from = departure.from, to = departure.to, leaves = departure.leaves, seats = seats, total = total }
end }

trains.commands.refund = { args = 'id:int', help = 'frees the seats of a ticket', run = function(ctx, id)
  local ticket = ctx.state.tickets[id] or ctx.fail('NOT_FOUND', 'there is no such ticket')
  local departure = ctx.state.departures[ticket.train]
  departure.free = departure.free + ticket.seats
  ctx.state.tickets[id] = nil
end }

trains.queries.departure = { allow = 'guests', args = 'train', run = function(ctx, train) return ctx.state.departures[train] end }
trains.queries.ticket = { args = 'id:int', run = function(ctx, id) return ctx.state.tickets[id] end }
trains.queries.to = { allow = 'guests', args = 'city', run = function(ctx, city)
  return ctx.db.departures:list { by = 'to', keys = city, row = function(train) return train end }
end }

-- With these calls, check sees every function succeed, and leaves no notes in the log.
function trains.workload(ctx)
  local calls = { { 'book', 'ES 9014' }, { 'refund', ctx.random(3) }, { 'departure', 'RJ 63' }, { 'ticket', 1 }, { 'to', 'Rome' } }
  return calls[ctx.random(#calls)]
end

return trains
