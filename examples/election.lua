-- election.lua: leader election. The oldest candidate of a group leads, for as long as its client's session lasts.
--
--   tidelock dev examples/election.lua
--   python3 examples/election.py ada        in several terminals; election.mjs does the same in JavaScript
--
-- Each leader's token is greater than the last one's: whatever the leader writes to should refuse a smaller one than it has seen.
local election = { name = 'election', version = 3, commands = {}, queries = {}, state = {
  candidates = { row = 'session name token:int', index = { session = 'session' } }, -- { group, token }
} }

local function own_key(ctx, group)
  for key in ctx.db.candidates:by('session', ctx.session) do
    if key[1] == group then return key end
  end
end

election.commands.enter = {
  session = true, args = 'group name', returns = ':int', help = "stand as a candidate; returns the candidate's token",
  run = function(ctx, group, name)
    local key = own_key(ctx, group) or { group, ctx.id() }
    ctx.db.candidates:put(key, { session = ctx.session, name = name, token = key[2] })
    return key[2]
  end,
}

election.commands.resign = {
  session = true, args = 'group', help = 'withdraw; a leader must stop its work first',
  run = function(ctx, group)
    local key = own_key(ctx, group)
    if key then ctx.db.candidates:del(key) end
  end,
}

election.queries.leader = {
  args = 'group', returns = 'name token:int or nil', help = 'the leader, or null',
  run = function(ctx, group)
    local _, first = ctx.db.candidates:first { group, ctx.all }
    return first and { name = first.name, token = first.token }
  end,
}

function election.on_session_end(ctx, session)
  for key in ctx.db.candidates:by('session', session) do ctx.db.candidates:del(key) end
end

return election
