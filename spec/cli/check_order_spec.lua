-- `tidelock check` on commands that only one client may send: those whose turn it is, by their place in a list.
local checker = require 'spec.support.checker'

teardown(checker.close)

local RACE = [==[
local m = { name = 'race', version = 1, state = { teams = 'map', results = 'map' }, commands = {} }
m.commands.enrol = { args = 'team runner', run = function(ctx, team, runner)
  local t = ctx.db.teams:get(team) or { runners = {}, at = 0 }
  if t.at > 0 then return ctx.fail('STARTED') end
  if #t.runners == 4 then return ctx.fail('FULL') end
  for _, r in ipairs(t.runners) do if r == runner then return ctx.fail('TWICE') end end
  t.runners[#t.runners + 1] = runner
  ctx.db.teams:put(team, t)
end }
m.commands.start = { args = 'team', run = function(ctx, team)
  local t = ctx.db.teams:need(team)
  if #t.runners < 4 then return ctx.fail('SHORT') end
  if t.at > 0 then return ctx.fail('STARTED') end
  t.at, t.began = 1, ctx.now
  ctx.db.teams:put(team, t)
end }
m.commands.pass = { args = 'team from to', run = function(ctx, team, from, to)
  local t = ctx.db.teams:need(team)
  if t.at == 0 or t.runners[t.at] ~= from or t.runners[t.at + 1] ~= to then return ctx.fail('ORDER') end
  t.at = t.at + 1
  ctx.db.teams:put(team, t)
end }
m.commands.finish = { args = 'team runner', run = function(ctx, team, runner)
  local t = ctx.db.teams:need(team)
  if t.at ~= 4 or t.runners[4] ~= runner then return ctx.fail('ORDER') end
  ctx.db.results:put(team, ctx.now - t.began)
  ctx.db.teams:del(team)
end }
m.commands.award = { args = 'team medal', run = function(ctx, team, medal)
  if medal ~= 'gold' and medal ~= 'silver' then return ctx.fail('MEDAL') end
  if not ctx.db.results:has(team) then return ctx.fail('NO_RESULT') end
  ctx.db.results:put(team, medal)
end }
return m
]==]

for size = 3, 6 do
  it(('tidelock check accuses nobody in a race whose %d runners have an order%s'):format(size, size > 3 and ' #long' or ''), function()
    local file = checker.write('race.lua', (RACE:gsub('4', tostring(size))))
    assert.same({ 0, '' }, { checker.check(file) })
  end)
end
