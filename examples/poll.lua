-- poll.lua: counts votes in ctx.state. It is the README's example.
--
--   tidelock dev examples/poll.lua
--   tidelock call poll.vote tea
--   tidelock query poll.result tea
local poll = { name = 'poll', version = 1, edition = 2, vars = { total = 0 }, state = { votes = 'map' }, commands = {}, queries = {} }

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
