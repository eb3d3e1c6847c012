-- The service of clients.mjs and rooms_load.lua: each client has a seat, and follows its room of ten.
local SEATS = 10

return { name = 'rooms', version = 1, state = { seats = 'map' },
  commands = { say = { args = 'id:int text', run = function(ctx, id, text)
    local seat = ctx.state.seats[id] or { id = id, count = 0 }
    ctx.state.seats[id] = { id = id, count = seat.count + 1, text = text }
  end } },
  queries = { room = { args = 'room:int', run = function(ctx, room)
    local seats = {}
    for _, seat in ctx.db.seats:range(room * SEATS, (room + 1) * SEATS) do seats[#seats + 1] = seat end
    return seats
  end } } }
