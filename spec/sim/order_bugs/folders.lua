-- A tree of folders. The mistake: a move looks one level up for a cycle, so three moves make one.
local s = { name = 'folders', version = 1, state = { parents = 'map' }, commands = {}, queries = {} }

function s.init(ctx) for _, name in ipairs { 'docs', 'music', 'work' } do ctx.db.parents:put(name, '/') end end

s.commands.move = { args = 'name into', run = function(ctx, name, into)
  ctx.db.parents:need(name)
  local above = ctx.db.parents:need(into)
  if into == name or above == name then return ctx.fail('CYCLE') end
  ctx.db.parents:put(name, into)
end }

function s.workload(ctx)
  local names = { 'docs', 'music', 'work' }
  return { 'move', names[ctx.random(3)], names[ctx.random(3)] }
end

function s.invariant(ctx)
  for name in ctx.db.parents:pairs() do
    local at = name
    for _ = 1, ctx.db.parents:len() do at = ctx.db.parents:get(at) or '/' end
    if at ~= '/' then return false, name .. ' is inside itself' end
  end
end

return s
