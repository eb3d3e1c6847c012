-- tictactoe.lua: a turn-based game in ctx.state. Its rows have a class, and a player who takes more than 30 s for a move loses.
--
--   tidelock call tictactoe.start ann bob     1; ann has x, and begins
--   tidelock call tictactoe.move 1 ann 5      the cells are 1 to 9, row by row
local TURN_MS = 30000
local LINES = { { 1, 2, 3 }, { 4, 5, 6 }, { 7, 8, 9 }, { 1, 4, 7 }, { 2, 5, 8 }, { 3, 6, 9 }, { 1, 5, 9 }, { 3, 5, 7 } }

local Game = {}
Game.__index = Game
function Game:turn() return self.moves % 2 == 0 and 'x' or 'o' end

function Game:has_line(mark)
  for _, line in ipairs(LINES) do
    if self.board[line[1]] == mark and self.board[line[2]] == mark and self.board[line[3]] == mark then return true end
  end
  return false
end

function Game:play(cell)
  local mark = self:turn()
  self.board[cell], self.moves = mark, self.moves + 1
  self.result = self:has_line(mark) and mark or self.moves == 9 and 'draw' or nil
end

local tictactoe = { name = 'tictactoe', version = 3, commands = {}, queries = {}, timers = {},
  vars = { started = 0 }, state = { games = 'map' }, classes = { games = Game } }

local function find(ctx, id) return ctx.state.games[id] or ctx.fail('NOT_FOUND', 'there is no such game') end

tictactoe.commands.start = { args = 'x o', returns = ':int', help = 'starts a game, and returns its id', run = function(ctx, x, o)
  local s = ctx.state
  s.started = s.started + 1
  s.games[s.started] = { players = { x = x, o = o }, board = { '', '', '', '', '', '', '', '', '' }, moves = 0,
    timer = ctx.after(TURN_MS, 'forfeit', s.started) }
  return s.started
end }

tictactoe.commands.move = { args = 'id:int player cell:int(1..9)', help = 'marks a cell', run = function(ctx, id, player, cell)
  local game = find(ctx, id)
  if game.result then ctx.fail('OVER', 'the game is over') end
  if game.players[game:turn()] ~= player then ctx.fail('NOT_YOUR_TURN', 'wait for the other player') end
  if game.board[cell] ~= '' then ctx.fail('TAKEN', 'choose an empty cell') end
  game:play(cell)
  ctx.cancel(game.timer)
  game.timer = not game.result and ctx.after(TURN_MS, 'forfeit', id) or nil
  return game
end }

function tictactoe.timers.forfeit(ctx, id)
  local game = ctx.state.games[id]
  game.result, game.timer = game:turn() == 'x' and 'o' or 'x', nil
end

tictactoe.queries.game = { args = 'id:int', help = 'the board, and at the end the result: x, o or draw', run = find }

function tictactoe.workload(ctx)
  if ctx.random(20) == 1 then return { 'start', 'ann', 'bob' } end
  if ctx.random(10) == 1 then return { 'game', ctx.random(20) } end
  return { 'move', ctx.random(20), ctx.random(2) == 1 and 'ann' or 'bob', ctx.random(9) }
end

function tictactoe.invariant(ctx)
  for id, game in pairs(ctx.state.games) do
    if #table.concat(game.board) ~= game.moves then return false, ('game %d has lost a move'):format(id) end
    if (game.result == nil) == (game.timer == nil) then return false, ('game %d needs either a result or a timer'):format(id) end
  end
end

return tictactoe
