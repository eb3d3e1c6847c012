-- A page that is checked out and saved. The mistake: a lost update, for save does not look at the revision.
local s = { name = 'wiki', version = 1, state = { page = 'map', drafts = 'map' }, commands = {}, queries = {} }

function s.init(ctx) ctx.db.page:put('main', { revision = 0, lines = {} }) end

s.commands.edit = { args = 'user', run = function(ctx, user) ctx.db.drafts:put(user, ctx.db.page:get 'main') end }

s.commands.save = { args = 'user line', run = function(ctx, user, line)
  local draft, page = ctx.db.drafts:need(user), ctx.db.page:get 'main'
  table.insert(draft.lines, line)
  ctx.db.page:put('main', { revision = page.revision + 1, lines = draft.lines })
  ctx.db.drafts:del(user)
end }

function s.invariant(ctx)
  local page = ctx.db.page:get 'main'
  return #page.lines == page.revision, 'a saved line is gone'
end

return s
