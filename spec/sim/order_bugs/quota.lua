-- A daily allowance. The mistake: an upload of yesterday that is undone today counts against the new day.
local s = { name = 'quota', version = 1, state = { used = 'map', uploads = 'map' }, commands = {}, queries = {} }

local DAY = 86400000

local function today(ctx) return math.floor(ctx.now / DAY) end

s.commands.upload = { args = 'name', run = function(ctx, name)
  if ctx.db.used:add(today(ctx), 1) > 3 then return ctx.fail('LIMIT', 'three a day') end
  ctx.db.uploads:insert(name, today(ctx))
end }

s.commands.undo = { args = 'name', run = function(ctx, name)
  local day = ctx.db.uploads:take(name)
  if day then ctx.db.used:add(today(ctx), -1) end
end }

function s.invariant(ctx)
  for _, used in ctx.db.used:pairs() do if used < 0 then return false, 'a day has more than its allowance' end end
end

return s
