-- `tidelock check` and `types` on services that use ctx.state.
local checker = require 'spec.support.checker'

teardown(checker.close)

local function service(run, look)
  return checker.write('s.lua', ([[
local Player = {} Player.__index = Player function Player:win() self.score = self.score + 1 end
local m = { name = 's', version = 1, vars = { turn = 0, line = {}, winner = false, 'head' }, commands = {}, queries = {},
  state = { players = 'map', items = { row = '[price:int] ...', index = { price = 'price' } }, users = { row = 'name age:int' } } }
function m.commands.run(ctx) local s = ctx.state %s end
function m.queries.look(ctx) local s = ctx.state %s end
m.classes = { players = Player }
return m]]):format(run or '', look or ''))
end

describe('ctx.state', function()
  it('gives check nothing to report where it is used correctly', function()
    local path = service([[s.turn = s.turn + 1 table.insert(s.line, s.turn) s['win' .. 'ner'] = 'ann' s.players.ann = { score = 0 }
      s.players.ann:win() ctx.db.items:put(1, { name = 'a' }) s.items[1].price = 5]],
      "for _ in pairs(s.players) do end return { #s.line, ctx.db.vars:get 'turn', type(s) == 'userdata' }")
    assert.same({ 0, '' }, { checker.check('--strict ' .. path) })
  end)

  it('lets rows hold any Lua data, and knows listed variables', function()
    local source = [[
local Ring = {} Ring.__index = Ring function Ring:size() return #self end
local ITEMS = { sword = { damage = 7 } }
local function double(n) return 2 * n end
local m = { name = 'any', version = 1, vars = { 'head', odd = {} }, commands = {}, queries = {},
  state = { rows = 'map', rings = { row = 'n:int' } }, constants = { Ring = Ring, ITEMS = ITEMS, double = double } }
function m.commands.run(ctx)
  local s = ctx.state
  s.head = not s.head and { ring = setmetatable({}, Ring), item = ITEMS.sword } or nil
  s.odd = { [0] = math.huge, [7] = double, name = 'mixed' }
  s.odd.self = s.odd
  ctx.db.rows:put(1, { [5] = ITEMS.sword, change = double })
  ctx.db.rows:patch(1, ctx.copy { change = double })
  ctx.db.rings:put(1, setmetatable({ n = 1 }, Ring))
  return ctx.db.rings:need(1):size()
end
function m.queries.look(ctx) return ctx.state.head and ctx.state.head.ring:size() end
return m]]
    assert.same({ 0, '' }, { checker.check('--strict ' .. checker.write('any.lua', source)) })
    local _, said = checker.check(checker.write('any.lua', (source:gsub('need%(1%):size%(%)', 'need(1).count'))))
    assert.matches("the schema of the map 'rings' has no field 'count'", said, 1, true)
  end)

  for text, source in pairs { -- in a branch that no trial takes
    ["s.lua:4: ctx.state has no 'tunr'; did you mean turn?"] = { 'if ctx.now == 5 then s.tunr = 1 end' },
    ["s.lua:5: ctx.state has no 'player'; did you mean players?"] = { nil, 'return ctx.now == 5 and ctx.state.player.ann' },
    ["s.lua:4: ctx.state has no 'haed'; did you mean head?"] = { 'if ctx.now == 5 then s.haed = 1 end' },
    ["s.lua:4: put: the value has a field 'f' that is a function"] = { 'if ctx.now == 5 then ctx.db.players:put(1, { f = Player.win }) end' },
    ['s.lua:4: ctx.state.players is a map'] = { 'if ctx.now == 5 then s.players = {} end' },
    ['s.lua:5: ctx.state.turn: a query does not write'] = { nil, 'if ctx.now == 5 then s.turn = 1 end' },
  } do
    it('lets check find: ' .. text, function()
      local status, said = checker.check(service(source[1], source[2]))
      assert.equal(1, status, said)
      assert.matches(text, said, 1, true)
    end)
  end

  it('has types for editors', function()
    assert.equal(0, (checker.sh(('%s types %s 2>&1'):format(checker.BIN, service()))))
    local types = checker.read(checker.dir .. '/s_types.lua')
    for _, field in ipairs { 'state s.ctx.state', 'turn number',
      'winner any', 'head any', 'users table<tidelock.key, s.users.row>', 'vars tidelock.map' } do
      assert.matches('\n---@field ' .. field .. '\n', types, 1, true)
    end
  end)
end)
