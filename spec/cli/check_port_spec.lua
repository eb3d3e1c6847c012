-- `tidelock check` and `tidelock dev` guide the port of a plain Lua program.
local checker = require 'spec.support.checker'

teardown(checker.close)

-- Returns a service with the command `go`, whose function begins in line 3 and has its body in line 4.
local function service(top, body)
  return ([[
local M = { name = 'm', version = 1, edition = 2, state = { rows = 'map' }, commands = {} }
%s
M.commands.go = { args = 'n:int(1..9)', run = function(ctx, n)
  %s
end }
return M
]]):format(top, body)
end

local function check(options, source) return checker.check_fully(options .. ' ' .. checker.write('m.lua', source)) end

local function before_return(source, line)
  return (source:gsub('return %w+\n$', function(last) return line .. '\n' .. last end))
end

describe('the private values of a library', function()
  local LIBRARY = [[
local Heap, Unit, Game = {}, {}, {}
Heap.__index, Unit.__index, Game.__index = Heap, Unit, Game
local WEAPONS, cache, NAMES = { bow = { range = 4 } }, {}, { 'a' }
function Game.new(size) return setmetatable({ size = size + 0, heap = setmetatable({}, Heap) }, Game) end
function Game:play(n)
  cache[n] = { NAMES[1] }
  if n == 100 then self.unit = setmetatable({ weapon = WEAPONS.bow }, Unit) end
  return self.unit ~= nil and self.unit.weapon == WEAPONS.bow
end
return Game
]]
  local DRAFT = service("local Game = require 'game' require 'other' M.vars = { game = Game.new(6) }", 'return ctx.state.game:play(n)')
  local EXPORT = 'game_constants = { Heap = Heap, Unit = Unit, WEAPONS = WEAPONS }'
  local DECLARATION = 'M.constants = { Game = Game, game_constants = game_constants }'

  before_each(function() checker.write('other.lua', 'local Unused = {} Unused.__index = Unused return {}') end)

  it('are all in the first message, with the lines that reach them', function()
    checker.write('game.lua', LIBRARY)
    local status, said = check('', DRAFT)
    assert.equal(1, status)
    assert.matches('m.lua:6: the service starts only with declarations; put this before `return M`:\n    ' .. DECLARATION, said, 1, true)
    assert.matches('before its `return` at game.lua:10:\n    ' .. EXPORT .. '\n', said, 1, true)
    assert.not_matches('other', said)
    assert.not_matches('remains', said)
    checker.write('game.lua', before_return(LIBRARY, EXPORT))
    assert.equal(0, (check('--strict', before_return(DRAFT, DECLARATION))))
  end)

  it('stay in the line when a later version needs another one', function()
    local later = LIBRARY:gsub('function Game.new', 'local Queue = {} Queue.__index = Queue %0'):gsub('}, Heap%)', '}, Queue)')
    checker.write('game.lua', before_return(later, 'game_constants = { NAMES = NAMES }'))
    local _, said = check('--constants', before_return(DRAFT, DECLARATION))
    assert.matches('the service starts only with declarations', said)
    assert.matches('game_constants = { Heap = Heap, Unit = Unit, WEAPONS = WEAPONS, NAMES = NAMES, Queue = Queue }', said, 1, true)
  end)
end)

describe('a write that the host does not count as a change of a constant', function()
  local DECLARATION = 'M.constants = { Account = Account }'

  local function bank(write, guard)
    local class = "local Account = { kind = 'plain', nan = 0 / 0, tags = { 'a', 'b' } } function Account:ask() return self.kind end "
      .. ('function Account:new() %s return setmetatable({}, self) end'):format(write)
    return service(class, (guard or '') .. ' ctx.state.rows[n] = ctx.state.rows[n] or Account:new() return ctx.state.rows[n]:ask()')
  end

  for _, write in ipairs { 'self.__index = self', 'Account.__index = Account', "rawset(self, '__index', self)" } do
    it('gets no note: ' .. write, function()
      assert.same({ 0, '' }, { check('--strict', before_return(bank(write), DECLARATION)) })
      for _, guard in ipairs { '', 'if ctx.now ~= 5 then return end' } do
        assert.matches(DECLARATION, select(2, check('--constants', bank(write, guard))), 1, true)
      end
    end)
  end

  for _, write in ipairs { "self.kind = 'plain'", 'self.nan = 0 / 0', 'self.absent = nil', 'self.busy = true self.busy = nil',
    'table.sort(self.tags)', "table.insert(self.tags, 'c') table.remove(self.tags)", 'setmetatable(self, nil)', 'next(self.tags)' } do
    it('does not withhold the declaration: ' .. write, function()
      local source = bank('self.__index = self ' .. write)
      assert.equal(0, (check('--strict', before_return(source, DECLARATION))))
      local _, said = check('--constants', source)
      assert.matches('\n    ' .. DECLARATION, said, 1, true)
      assert.not_matches('cannot be a constant', said)
    end)
  end

  it('is told from a change', function()
    for _, write in ipairs { "self.kind = 'other'", 'self.tags.__index = self' } do
      local _, said = check('--constants', bank('self.__index = self ' .. write))
      assert.matches('calls change Account, so it cannot be a constant', said)
      assert.not_matches(DECLARATION, said, 1, true)
    end
    assert.matches('this writes to', select(2, check('', service('local T = { __index = {} }', 'T.__index = T'))))
  end)
end)
