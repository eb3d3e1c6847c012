-- ops.lua: what operators want the cluster to look like. policy_steered.lua reads it, and changes the members.
--
--   tidelock deploy examples/ops.lua      then: tidelock call ops.resize 5
local ops = { name = 'ops', version = 2, commands = {}, queries = {} }
ops.vars = { size = 3, leader = 0 }

ops.commands.resize = { args = 'size:int(1..7)', help = 'set the number of voters', run = function(ctx, size)
  if size % 2 == 0 then return ctx.fail('EVEN_SIZE', 'the number of voters must be odd') end
  ctx.state.size = size
end }

ops.commands.lead = { args = 'id:int', help = 'choose the voter that should lead; 0 means any', run = function(ctx, id)
  ctx.state.leader = id
end }

ops.queries.wishes = { args = '', help = 'the input of the policy', run = function(ctx)
  return { size = ctx.state.size, leader = ctx.state.leader }
end }

return ops
