-- A service with what runtime 4 adds to tasks and flows.
local trip = { name = 'trip', version = 1, state = { keys = 'map' }, commands = {}, flows = {} }
trip.tasks = { book = { tries = 1, keep = '2h' }, rent = {}, unbook = {} }
function trip.tasks.book.done(ctx, _, _, err, key) ctx.db.keys:put(key:lower(), err and err.code or 'ok') end

local function travel(flow, year)
  flow.sleep(-5)
  local booked, errors = flow.tasks { room = { 'book', year }, car = { 'rent' } }
  if errors then return booked end
  local _, signal = flow.wait({ 'again', 'stop' }, '30d')
  if signal == 'again' then flow.restart(year + 1) end
  return year
end

trip.flows.travel = { run = travel, cancel = function(flow, _, steps)
  for i = #steps, 1, -1 do
    if steps[i].name == 'book' and steps[i].result then local _ = flow.task('unbook', steps[i].result) end
  end
end }

trip.commands.plan = { args = 'who:text(1..9)', run = function(ctx, who) ctx.start('travel', who, 2030, { replace = true }) end }
trip.commands.tell = { args = 'who:text(1..9) what:text(1..9)', run = function(ctx, who, what) return ctx.signal(who, what) end }

return trip
