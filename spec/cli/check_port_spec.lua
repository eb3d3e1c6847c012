-- `tidelock check` and `tidelock dev` guide the port of a plain Lua program.
local P, checker = require 'spec.support.processes', require 'spec.support.checker'

teardown(checker.close)

-- Returns a service with the command `go`, whose function begins in line 3 and has its body in line 4.
local function service(top, body)
  return ([[
local M = { name = 'm', version = 1, state = { rows = 'map' }, commands = {} }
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

  for _, write in ipairs { 'self.__index = self', "self.__index = self self.kind = 'plain'" } do
    it('leaves the missing declaration a note, also with --strict: ' .. write, function()
      local class = ("local Account = { kind = 'plain' } function Account:new() %s return setmetatable({}, self) end"):format(write)
      local status, said = check('--strict', service(class, 'if n > 5 then ctx.state.rows[n] = Account:new() end'))
      assert.equal(0, status, said)
      assert.matches(DECLARATION, said, 1, true)
    end)
  end

  it('does not excuse the missing declaration of another class', function()
    local classes = 'local Account, Card = {}, {} Card.__index = Card function Account:new() self.__index = self end'
    local status, said = check('--strict', service(classes, 'Account:new() if n > 5 then ctx.state.rows[n] = setmetatable({}, Card) end'))
    assert.equal(1, status, said)
  end)

  it('is told from a change', function()
    for _, write in ipairs { "self.kind = 'other'", 'self.tags.__index = self' } do
      local _, said = check('--constants', bank('self.__index = self ' .. write))
      assert.matches('calls change Account, so it cannot be a constant', said)
      assert.not_matches(DECLARATION, said, 1, true)
    end
    assert.matches('this writes to', select(2, check('', service('local T = { __index = {} }', 'T.__index = T'))))
  end)
end)

describe('a second result that only a call shows', function()
  -- Reading does not follow a method of a stored object.
  local POINT = 'local Point = {} Point.__index = Point function Point:move(n) return %s end '
    .. 'M.constants = { Point = Point } M.vars = { point = setmetatable({}, Point) }'
  local MOVE = 'return ctx.state.point:move(n)'
  local NOTE = 'note: m.lua:3: commands.go returns a second result, which is dropped; return both in one table, or refuse with '
    .. '`return nil, reason`\n'

  it('is a note of check', function()
    assert.same({ 0, NOTE }, { check('--strict', service(POINT:format 'n, n + 1', MOVE)) })
  end)

  it('is no note if it is nil or a refusal, or if the function is excused', function()
    assert.same({ 0, '' }, { check('--strict', service(POINT:format 'n, nil', MOVE)) })
    assert.same({ 0, '' }, { check('--strict', service(POINT:format "n > 1 or nil, n == 1 and 'too few' or nil", MOVE)) })
    local excused = service(POINT:format 'n, n', MOVE):gsub('function%(ctx, n%)', '%0 -- check: as it is')
    assert.same({ 0, '' }, { check('--strict', excused) })
  end)

  it('is noted once by dev, also if no generated call reaches it', function()
    local p = P.new(0)
    local say = ' function M.commands.say(_, text) print(text) return 1, 2 end' -- reading finds this one, too
    local source = service(POINT:format 'n, n * n == 974169 or nil' .. say, MOVE):gsub('1%.%.9', '1..999999')
    p:background('dev --nodes 1 ' .. p:write('m.lua', source), 'dev', ('TMPDIR=%s '):format(p.dir))
    finally(function()
      P.sh('kill -INT ' .. p:read 'dev.group':match '%d+')
      p:wait('dev has ended', function() return io.open(p:path 'dev.status') end)
      p:close()
    end)
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local to = p:read 'dev.said':match 'TIDELOCK_TO=(%S+)'
    local function call(words) return select(2, P.sh(('%s call %s --to %s'):format(P.BIN, words, to))) end
    local function count(text) return select(2, p:read 'dev.said':gsub(text, '')) end
    assert.equal(0, count 'commands.go returns')
    for _ = 1, 2 do assert.equal('987\n', call 'm.go 987') end
    for _, word in ipairs { 'first', 'finished' } do call('m.say ' .. word) end
    p:wait('dev has read the log', function() return count 'finished' > 0 end)
    assert.matches(NOTE, p:read 'dev.said', 1, true)
    assert.same({ 1, 1 }, { count 'commands.go returns', count 'commands.say returns' })
  end)
end)

it('check proves without --strict that a write to a file-level local is lost', function()
  local source = service('local total = 0', 'total = total + n return total')
  local status, said = check('', source)
  assert.equal(1, status)
  assert.matches('\nm.lua:3: m.go%(%d%) writes to the module, and a later m.go%(%d%) shows that the write was', said)
end)

it('check advises err.message if ctx.fail gets the error of a pcall', function()
  for _, limit in ipairs { 0, 5 } do -- all calls fail, or only some
    local work = ("local function work(n) if n > %d then error 'too many' end end"):format(limit)
    local status, said = check('', service(work, "local ok, err = pcall(work, n) if not ok then ctx.fail('X', err) end"))
    assert.equal(limit == 0 and 1 or 0, status)
    assert.matches('^[^\n]*got table; if it is the error that pcall has returned, pass err.message\n$', said)
  end
end)

it('check names ctx.db to a policy that uses ctx.state', function()
  local status, said = check('', "return { name = 'p', state = { seen = 'map' }, review = function(ctx) ctx.state.seen.a = 1 end }")
  assert.same({ 1, "m.lua:1: ctx of a policy has no field 'state'; its maps are in ctx.db, as in ctx.db.NAME:get(key)\n" }, { status, said })
end)
