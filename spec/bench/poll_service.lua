-- poll_service.lua: the README's example, for instructions.lua. It has no edition, so that the released versions load it too.
local poll = { name = 'poll', version = 1, vars = { total = 0 }, state = { votes = 'map' }, commands = {} }

poll.commands.vote = { args = 'choice', run = function(ctx, choice)
  local s = ctx.state
  s.votes[choice] = (s.votes[choice] or 0) + 1
  s.total = s.total + 1
  return s.votes[choice]
end }

return poll
