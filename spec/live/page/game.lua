-- game.lua: tic-tac-toe for two users, with a ranking and a timer. game.mjs plays it on dev's page.
local LINES = { { 1, 2, 3 }, { 4, 5, 6 }, { 7, 8, 9 }, { 1, 4, 7 }, { 2, 5, 8 }, { 3, 6, 9 }, { 1, 5, 9 }, { 3, 5, 7 } }

local game = { name = 'game', version = 1, commands = {}, queries = {}, timers = {},
  vars = { opened = 0 }, state = { games = 'map', wins = 'map' } }

local function has_line(board, mark)
  for _, line in ipairs(LINES) do
    if board[line[1]] == mark and board[line[2]] == mark and board[line[3]] == mark then return true end
  end
  return false
end

local function find(ctx, id) return ctx.state.games[id] or ctx.fail('NOT_FOUND', 'there is no such game') end

game.commands.open = { allow = 'users', args = 'title', help = 'starts a game', run = function(ctx, title)
  local s = ctx.state
  s.opened = s.opened + 1
  s.games[s.opened] = { title = title, x = ctx.user, turn = 'x', board = { '', '', '', '', '', '', '', '', '' } }
  print(ctx.user .. ' opens ' .. title)
  return s.opened
end }

game.commands.join = { allow = 'users', args = 'id:int', help = 'takes the second seat', run = function(ctx, id)
  local match = find(ctx, id)
  if match.o then ctx.fail('FULL', 'this game has two players') end
  match.o = ctx.user
end }

game.commands.move = { allow = 'users', args = 'id:int cell:int(1..9)', help = 'marks a cell', run = function(ctx, id, cell)
  local match = find(ctx, id)
  if match[match.turn] ~= ctx.user then ctx.fail('NOT_YOUR_TURN', 'wait for the other player') end
  if match.winner or match.board[cell] ~= '' then ctx.fail('TAKEN', 'choose an empty cell of an open game') end
  match.board[cell] = match.turn
  if has_line(match.board, match.turn) then
    match.winner = ctx.user
    ctx.after(1, 'rank', id)
  end
  match.turn = match.turn == 'x' and 'o' or 'x'
  return match.winner and 'you win' or 'next'
end }

function game.timers.rank(ctx, id)
  local winner = find(ctx, id).winner
  ctx.state.wins[winner] = (ctx.state.wins[winner] or 0) + 1
  print('won:', { game = id, by = winner, wins = ctx.state.wins[winner] })
end

game.queries.wins = { allow = 'users', args = '', help = 'of the caller', run = function(ctx) return ctx.state.wins[ctx.user] or 0 end }

return game
