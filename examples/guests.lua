-- guests.lua: who comes to the party. guests.html is its page. Everybody who has it open sees the list as it is.
--
--   tidelock dev examples/guests.lua
local GUESTS_MAX = 500

return {
  name = 'guests', version = 3, edition = 2, state = { people = { row = ':int(1..9)' } }, -- by name
  commands = {
    come = {
      args = 'name:chars(1..40) people:int(1..9)=1', help = 'put a name on the list, or change how many come with it',
      run = function(ctx, name, people)
        if ctx.db.people:len() >= GUESTS_MAX and not ctx.db.people:get(name) then return ctx.fail('FULL', 'the list is full') end
        ctx.db.people:put(name, people)
      end,
    },
    cancel = { args = 'name', help = 'take a name off the list', run = function(ctx, name) ctx.db.people:del(name) end },
  },
  queries = {
    list = { args = '', returns = 'list of name people:int', help = 'all names, and how many come with each', run = function(ctx)
      return ctx.db.people:list { keys = ctx.all, row = function(name, people) return { name = name, people = people } end }
    end },
  },
}
