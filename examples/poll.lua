-- poll.lua: counts votes in ctx.state. It is the README's example.
--
--   tidelock dev examples/poll.lua      then: tidelock call poll.vote tea
local poll = { name = 'poll', version = 3, commands = {}, queries = {} }
poll.vars = { total = 0 }
poll.state = { votes = 'map' }

poll.commands.vote = { args = 'choice', run = function(ctx, choice)
  local s = ctx.state -- whatever a command changes in it is replicated
  s.votes[choice] = (s.votes[choice] or 0) + 1
  s.total = s.total + 1
  return s.votes[choice]
end }

poll.queries.result = { args = 'choice', run = function(ctx, choice)
  return { votes = ctx.state.votes[choice] or 0, total = ctx.state.total }
end }

return poll
