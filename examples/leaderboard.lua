-- leaderboard.lua: the best score of each player, in order.
--
--   tidelock call leaderboard.submit chess ada 1800       {"best":1800,"rank":1}
--   tidelock query leaderboard.top chess 3                [["ada",1800]]
local board = { name = 'leaderboard', version = 5, commands = {}, queries = {}, state = {
  -- { board, player } -> score. In `order` the best is the first, and of equals the one whose name comes first.
  scores = { index = { order = function(key, score) return { key[1], -score, key[2] } end } },
} }

local function rank(ctx, name, player, score)
  return ctx.db.scores:count('order', { from = { name }, to = { name, -score, player } }) + 1
end

board.commands.submit = {
  args = 'board player score:number', returns = 'best:number rank:int', help = 'a score; the best one so far and its rank',
  run = function(ctx, name, player, score)
    local best = ctx.db.scores:get { name, player }
    if not best or score > best then
      ctx.db.scores:put({ name, player }, score)
      best = score
    end
    local at = rank(ctx, name, player, best)
    if at == 1 and best == score then ctx.emit('leader', name, { player = player, score = score }) end
    return { best = best, rank = at }
  end,
}

board.commands.remove = {
  args = 'board player', returns = ':bool', help = 'forget a player; false if there was none',
  run = function(ctx, name, player) return ctx.db.scores:del { name, player } end,
}

board.queries.top = {
  args = 'board n:int=10', help = 'the best players and their scores',
  run = function(ctx, name, n)
    return ctx.db.scores:list { by = 'order', keys = name, limit = math.max(0, n), row = function(key, score) return { key[2], score } end }
  end,
}

board.queries.rank = {
  args = 'board player', returns = ':int', help = 'a player\'s rank, from 1',
  run = function(ctx, name, player)
    return rank(ctx, name, player, ctx.db.scores:need { name, player })
  end,
}

function board.workload(ctx) return { 'submit', 'chess', 'player ' .. ctx.random(5), ctx.random(100) } end

return board
