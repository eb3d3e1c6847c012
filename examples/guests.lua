-- guests.lua: who comes to the party. Its page, guests.html, shows each change at once.
--
--   tidelock dev examples/guests.lua
local GUESTS_MAX = 500

local guests = { name = 'guests', version = 5, commands = {}, queries = {} }
guests.state = { people = { row = ':int(1..9)' } } -- by name

guests.commands.come = {
  args = 'name:chars(1..40) people:int(1..9)=1',
  help = 'put a name on the list, or change how many come with it',
  run = function(ctx, name, people)
    local is_new = ctx.state.people[name] == nil
    if is_new and ctx.db.people:len() >= GUESTS_MAX then -- ctx.db counts rows without a loop
      return ctx.fail('FULL', 'the list is full')
    end
    ctx.state.people[name] = people
  end,
}

guests.commands.cancel = {
  args = 'name',
  help = 'take a name off the list',
  run = function(ctx, name)
    ctx.state.people[name] = nil
  end,
}

guests.queries.list = {
  args = '',
  returns = 'list of name people:int',
  help = 'all names, and how many come with each',
  run = function(ctx)
    local list = {}
    for name, people in pairs(ctx.state.people) do -- in the order of the names
      list[#list + 1] = { name = name, people = people }
    end
    return list
  end,
}

return guests
