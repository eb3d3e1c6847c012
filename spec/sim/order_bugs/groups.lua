-- Groups and their members. The mistake: an invitation outlives its group, and accepting it ends in an error.
local s = { name = 'groups', version = 1, state = { groups = 'map', invited = 'map' }, commands = {}, queries = {} }

s.commands.create = { args = 'group', run = function(ctx, group) ctx.db.groups:insert(group, { members = {} }) end }

s.commands.invite = { args = 'group user', run = function(ctx, group, user)
  ctx.db.groups:need(group)
  ctx.db.invited:put({ group, user }, true)
end }

s.commands.accept = { args = 'group user', run = function(ctx, group, user)
  if not ctx.db.invited:del { group, user } then return ctx.fail('DENIED', 'there is no invitation') end
  local row = ctx.db.groups:get(group)
  table.insert(row.members, user)
  ctx.db.groups:put(group, row)
end }

s.commands.dissolve = { args = 'group', run = function(ctx, group)
  ctx.db.groups:del(group)
end }

return s
