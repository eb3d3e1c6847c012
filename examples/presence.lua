-- presence.lua: who is in a room. A visitor is listed for as long as its client's session lasts. presence.mjs is the client.
local presence = { name = 'presence', version = 3, commands = {}, queries = {}, state = {
  visitors = { row = 'room name', index = { room = 'room' } }, -- by session, so a client is in one room at a time
} }

presence.commands.join = {
  allow = 'guests', session = true, args = 'room:text(1..64) name:text(1..64)', help = 'enter a room, and leave the previous one',
  run = function(ctx, room, name) ctx.db.visitors:put(ctx.session, { room = room, name = name }) end,
}

presence.queries.names = {
  allow = 'guests', args = 'room', returns = 'list of :text', help = "the names of up to 100 of the room's visitors",
  run = function(ctx, room)
    local names = {}
    for _, visitor in ctx.db.visitors:by('room', room) do
      names[#names + 1] = visitor.name
      if #names == 100 then break end
    end
    table.sort(names)
    return names
  end,
}

function presence.on_session_end(ctx, session) ctx.db.visitors:del(session) end

return presence
