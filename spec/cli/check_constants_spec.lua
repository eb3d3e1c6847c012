-- `tidelock check` on services that lack a declaration of `constants`.
local checker = require 'spec.support.checker'

teardown(checker.close)

-- Returns a service with a command `set` and a query `get`.
local function service(top, set, get)
  return ([[
local M = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }
%s
function M.commands.set(ctx) %s end
function M.queries.get(ctx) %s end
return M
]]):format(top, set, get or '')
end

local function check(options, source) return checker.check(options .. ' ' .. checker.write('m.lua', source)) end

local function lines_to_paste(said)
  local lines = {}
  for line in said:gmatch '\n    ([^\n]*)' do lines[#lines + 1] = line end
  return table.concat(lines, '\n')
end

-- Follows the advice for a service, after which `check` must have none. Returns the pasted lines, and the answer of `get` after two calls.
local function paste(source)
  local status, said = check('--strict', source)
  assert.equal(1, status, said)
  local lines = lines_to_paste(said)
  local advised = source:gsub('\nreturn M\n', function(last) return '\n' .. lines .. last end)
  if said:find('`local service =`', 1, true) then advised = source:gsub('\nreturn {', '\nlocal service = {') .. '\n' .. lines end
  assert.same({ 0, '' }, { check('--strict', advised) })
  local script = checker.write('m_spec.lua', ([[it('runs', function()
    local h = require('tidelock.test').host '%s/m.lua'
    h:call 'set' h:call 'set' print('answer: ' .. tostring((h:query 'get')))
  end)]]):format(checker.dir))
  return lines, select(2, checker.sh(('%s test %s 2>&1'):format(checker.BIN, script))):match 'answer: ([^\n]*)'
end

local PHASES = [[
local Phase = { lobby = { name = 'lobby' }, play = { name = 'play' } }
local DEFAULTS, ORDER, NAMES = { phase = Phase.lobby, score = 0 }, { Phase.lobby, Phase.play }, { 'a', 'b' }
local lobby = Phase.lobby
function M.queries.names() return table.concat(NAMES) .. #NAMES .. ORDER[2].name .. lobby.name end
]]
local LOBBY = [[
local Lobby = { players = {}, host = 'nobody' }
function Lobby:join() table.insert(self.players, 'ann') %s end
M.vars = { lobby = Lobby }
]]

describe('check finds a copy that is compared by identity', function()
  for way, source in pairs {
    vars = service(PHASES .. 'M.vars = { phase = Phase.lobby }', '', 'return ctx.state.phase == Phase.lobby'),
    put = service(PHASES, 'ctx.db.rows:put(1, DEFAULTS)', 'return (ctx.state.rows[1] or {}).phase == Phase.lobby'),
    copy = service(PHASES, 'ctx.state.rows[1] = ctx.copy(DEFAULTS)', 'return (ctx.state.rows[1] or {}).phase == Phase.lobby'),
  } do
    it('in ' .. way .. ', and declares no alias, list or defaults', function()
      local status, said = check('', source)
      assert.equal(0, status)
      assert.matches('^note: m.lua:%d+: m.get%(%) has another outcome', said)
      assert.same({ 'M.constants = { Phase = Phase }', 'true' }, { paste(source) })
    end)
  end

  it('unless the line is excused', function()
    local source = service(PHASES .. 'M.vars = { phase = Phase.lobby }', '', 'return ctx.state.phase == Phase.lobby -- check: as it is\n')
    assert.same({ 0, '' }, { check('--strict', source) })
  end)
end)

describe('check accepts a template', function()
  local put, get = 'ctx.db.rows:put(1, ctx.db.rows:get(1) or START) ', 'return ctx.state.rows[1]'
  for way, source in pairs {
    ['in vars'] = service('local START = { n = 0 } M.vars = { v = START }', 'ctx.state.v.n = ctx.state.v.n + 1', 'return ctx.state.v.n'),
    ['that is copied'] = service('local START = { list = {} }', 'ctx.state.rows[1] = ctx.copy(START) ctx.state.rows[1].list[1] = 1', get),
    ['that is patched'] = service('local START = { n = 0, list = {} }', put .. 'ctx.db.rows:patch(1, { n = 1 })', get),
    ['that is updated'] = service('local START = { n = 0 }',
      put .. 'ctx.db.rows:update(1, function(row) row.n = row.n + 1 return row end)', get),
    ['that a timer changes'] = service('local START = { n = 0 } M.timers = { t = function(ctx) ctx.state.rows[1].n = 1 end }',
      put .. "ctx.after(5, 't')", get),
  } do
    it(way, function() assert.same({ 0, '' }, { check('--strict', source) }) end)
  end
end)

describe('one paste', function()
  it('declares what no generated call reaches, each under its own variable', function()
    local source = service([[
local Money, Rare = {}, {}
Money.__index, Rare.__index = Money, Rare
local ZERO = setmetatable({ class = Money, cents = 0 }, Money)
local function less(a, b) return a < b end
local function helper() return 1 end
local util = { twice = function(n) return 2 * n end }
M.vars = { purse = { ZERO } }]], 'if ctx.now == 5 then ctx.state.rows[util.twice(helper())] = setmetatable({ less }, Rare) end',
      'return ctx.state.purse[1] == ZERO')
    assert.same({ 'M.constants = { Money = Money, Rare = Rare, ZERO = ZERO, less = less }', 'true' }, { paste(source) })
  end)

  it('has the init of a singleton, also beside an init and constants that exist', function()
    local set, get = 'ctx.state.lobby:join()', 'return #ctx.state.lobby.players'
    assert.same({ 'M.constants = { Lobby = Lobby }\n'
      .. 'M.init = function(ctx) ctx.state.lobby = setmetatable(ctx.copy(Lobby), { __index = Lobby }) end', '2' },
      { paste(service(LOBBY:format '', set, get)) })
    local own = 'M.constants = { Lobby = Lobby, Other = {} } function M.init(ctx) ctx.state.rows[1] = 40 end'
    assert.equal('42', select(2, paste(service(LOBBY:format '' .. own, set, get .. ' + ctx.state.rows[1]'))))
  end)

  it("keeps a singleton's field nil", function()
    assert.equal('nil', select(2, paste(service(LOBBY:format 'self.host = nil', 'ctx.state.lobby:join()', 'return ctx.state.lobby.host'))))
  end)

  it('reaches required files, and a service without a variable', function()
    checker.write('item.lua', 'local Item = {} Item.__index = Item function Item:weight() return 3 end return Item')
    checker.write('bag.lua', "local Item = require 'item' return { fill = function(bag) bag[#bag + 1] = setmetatable({}, Item) end }")
    assert.same({ "service.constants = { item = require 'item' }\nreturn service", '3' }, { paste [[
local bag = require 'bag'
return { name = 'm', version = 1, vars = { bag = {} }, commands = { set = function(ctx) bag.fill(ctx.state.bag) end },
  queries = { get = function(ctx) return ctx.state.bag[2] and ctx.state.bag[2]:weight() end } } -- return it]] })
  end)
end)

describe('a closure that forgets', function()
  local account = 'local function Account() local n = 0 return { add = function() n = n + 1 return n end } end\n'
    .. 'local account = Account() M.vars = { account = account } '

  it('is a finding', function()
    local source = service(account .. 'M.constants = { account = account }', 'return ctx.state.account.add()')
    local status, said = check('', source)
    assert.equal(1, status)
    assert.matches('^m.lua:4: m.set%(%) writes to the module.* closure', said)
  end)

  it('is named with the declaration that would hide it', function()
    local _, said = check('', service(account, 'return ctx.state.account.add()'))
    assert.matches('This remains to be corrected: m.set() changes a variable of a closure', said, 1, true)
  end)
end)

-- Returns what `check` prints for a service that passes --strict.
local function notes(source, options)
  local status, said = check('--strict ' .. (options or ''), source)
  assert.equal(0, status, said)
  return said
end

describe('without a call that needs it, the constants line', function()
  it('is a note for an undeclared class', function()
    local source = service('local Rare = {} Rare.__index = Rare', 'if ctx.now == 5 then ctx.state.rows[1] = setmetatable({}, Rare) end')
    assert.equal('M.constants = { Rare = Rare }', lines_to_paste(notes(source)))
    local excused = source:gsub('return M', '%0 -- check: as it is')
    assert.equal('', notes(excused))
    assert.equal('M.constants = { Rare = Rare }', lines_to_paste(notes(excused, '--constants')))
  end)

  it('is printed with --constants', function()
    local set = 'if ctx.now == 5 then ctx.state.rows[1] = { Phase.play } end'
    assert.equal('', notes(service(PHASES, set)))
    for _, top in ipairs { PHASES, PHASES .. 'M.constants = { Phase = Phase }' } do
      assert.equal('M.constants = { Phase = Phase }', lines_to_paste(notes(service(top, set), '--constants')))
    end
    assert.equal('note: m.lua:5: found nothing to add to `constants`\n', notes(service('', ''), '--constants'))
  end)
end)

it('check advises a new table for a variable that calls may change', function()
  local _, said = check('', service('local rooms = {} M.vars = { all = { rooms = rooms } }', '', 'return rooms'))
  assert.matches('If calls change rooms, leave it out, and give `vars` a new table', said, 1, true)
end)

describe('a function that is made on the first line of another', function()
  local COUNTER = 'local function counter() return setmetatable({}, { __index = function() return 0 end }) end '
  local DECLARED = ' M.constants = { counter = counter }'
  local IN_VARS = COUNTER .. 'M.vars = { x = counter() }'
  local STORE = 'ctx.state.rows.a = { getmetatable(made).__index }'

  for way, source in pairs {
    ['in vars'] = service(IN_VARS, ''),
    ['in vars, if the outer one is declared'] = service(IN_VARS .. DECLARED, ''),
    ['in a row, if the outer one is declared'] = service(COUNTER .. 'local made = counter()' .. DECLARED, STORE),
  } do
    it('must be moved: ' .. way, function()
      local status, said = check('--constants', source)
      assert.equal(1, status)
      assert.matches('declaring counter does not cover it, so move it into a variable of its own', said)
      -- Only a trial shows that a missing declaration would not help, so the host's own line keeps its advice in that case.
      assert.not_matches(source:find(DECLARED, 1, true) and 'add constants = ' or '\n.*counter = counter', said)
    end)
  end

  it('can be declared once it is moved', function()
    local moved = 'local function zero() return 0 end\n' .. IN_VARS:gsub('function%(%) return 0 end', 'zero')
    assert.same({ 'M.constants = { zero = zero }', '0' }, { paste(service(moved, '', 'return ctx.state.x.a')) })
  end)
end)

it('a refused build, which dev repeats every second, generates no calls', function()
  local script = checker.write('build.lua', [[
    require 'tools.test.random_calls'.steps = function() print 'generated' end
    print(select(2, require 'internal.deploy'.build(arg[1])))]])
  local path = checker.write('m.lua', service('local function zero() return 0 end M.vars = { x = { zero } }', ''))
  local _, said = checker.sh(('%s run %s %s 2>&1'):format(checker.BIN, script, path))
  assert.matches('add constants = { zero = zero }', said)
  assert.not_matches('generated', said)
end)

it('check declares no table that calls change, even if no generated call does', function()
  local top = 'local heap, log, Job = {}, { lines = {} }, {} Job.__index = Job local function push(list, x) list[#list + 1] = x end'
  local set = 'if ctx.now == 5 then push(heap, setmetatable({}, Job)) push(log.lines, 1) end'
  assert.equal('M.constants = { Job = Job }', lines_to_paste(notes(service(top, set, 'return { heap, log }'), '--constants')))
  local _, said = check('--constants', service(top .. ' M.vars = { all = { heap = heap } }', set))
  assert.matches('m.lua:2 may write to heap; add it to `constants` only if each call leaves it as it was', said)
  assert.not_matches('heap = heap', said)
end)

it('check reports a stored metatable that no variable holds', function()
  local _, said = check('--constants', service('local C = { [true] = {} } C.__index = C',
    'ctx.state.rows.a = setmetatable({}, C) ctx.state.rows.b = setmetatable({}, C[true])'))
  assert.matches('This remains to be corrected: [^\n]*keep it in a variable', said)
end)

it('check notes a list if rows store its elements by position', function()
  local function said(declaration) return notes(service('local low = {} local L = { low } M.constants = ' .. declaration, '')) end
  for _, declaration in ipairs { '{ L = L }', '{ L = L } L.low = low', '{ L = L, Z = { low = low } }', '{ L = L } M.was = { L = L }' } do
    assert.matches('^note: m.lua:2: a row would store L%[1%] by its position[^\n]*\n$', said(declaration))
  end
  for _, declaration in ipairs { '{ L = L, low = low }', '{ L = L, A = { low = low } }', "{ N = { 'a', 0 / 0 } }",
    '{ L = L } -- check: as it is' } do
    assert.equal('', said(declaration), declaration)
  end
end)

describe('a constant that arrives as a copy', function()
  local top = "local Status = { late = { name = 'late' } } M.constants = { Status = Status } M.timers = { t = function() end } "
    .. "M.tasks = { job = {} } M.flows = { f = function(flow, input) "
    .. "if input == 'step' then flow.step('s', function() return VALUE end) else flow.wait('s', '1s') end end }"
  local note = 'a timer, task or flow receives a copy of the constant Status.late'
  for _, set in ipairs { "ctx.after(1, 't', 1, VALUE)", "ctx.at(ctx.now, 't', { { VALUE } })", "ctx.task('job', { status = VALUE })",
    "ctx.start('f', ctx.uuid(), VALUE)", "local id = ctx.uuid() ctx.start('f', id, 1) ctx.signal(id, 's', VALUE)",
    "ctx.start('f', ctx.uuid(), 'step')" } do
    it('is a note: ' .. set, function()
      assert.matches('^note: m.lua:%d: ' .. note, notes((service(top, set):gsub('VALUE', 'Status.late'))))
      assert.equal('', notes((service(top, set):gsub('VALUE', '{ Status.late.name }'))))
    end)
  end

  -- Checks a service that passes `sent` to a timer with this body, on line 4.
  local function with_timer(sent, body)
    return check('', service("local KINDS = { sword = { name = 'sword' }, arrow = { name = 'arrow' } } M.constants = { KINDS = KINDS }\n"
      .. "local PRICES = { [KINDS.sword] = 5 } M.timers = {} function M.timers.t(ctx, _, kind)\n" .. body .. '\nend',
      ("local name = ctx.now > 5 and 'sword' or 'arrow' ctx.after(0, 't', 1, %s)"):format(sent)))
  end

  for _, case in ipairs {
    { 'KINDS.sword', 'ctx.state.rows.a = kind == KINDS.sword' },
    { 'KINDS.arrow', 'if KINDS.sword ~= kind then ctx.state.rows.a = 1 elseif kind == KINDS.arrow then ctx.state.rows.a = 2 end' },
    { 'KINDS.sword', 'ctx.state.rows.a = PRICES[kind]' },
  } do
    it('is a finding if a timer needs its identity: ' .. case[2], function()
      local status, said = with_timer(unpack(case))
      assert.equal(1, status, said)
      assert.matches("^m.lua:4: 'kind' is a copy of the table that the timer was given, [^\n]*; pass its key", said)
    end)
  end

  for _, case in ipairs {
    { 'KINDS.sword', "ctx.state.rows.a = kind == KINDS.sword or kind.name == 'sword'" },
    { 'KINDS.sword', 'kind = KINDS[kind.name] ctx.state.rows.a = kind == KINDS.sword' },
    { 'KINDS.sword', 'ctx.state.rows.a = PRICES[kind] or #kind.name' },
    { 'KINDS.arrow', 'ctx.state.rows.a = kind == KINDS.sword' },
    { 'KINDS[name].name', 'ctx.state.rows.a = kind == KINDS.sword or kind == KINDS.sword.name' },
    { 'name', 'ctx.state.rows.a = KINDS[kind] == KINDS.sword' },
  } do
    it(('is no finding if the timer works with %s: %s'):format(unpack(case)), function()
      local status, said = with_timer(unpack(case))
      assert.equal(0, status, said)
    end)
  end

  it('is a note in specs, which changes no state and no charge', function()
    checker.write('m.lua', (service(top, "ctx.after(1, 't', VALUE) ctx.task('job', VALUE)"):gsub('VALUE', 'Status.late')))
    local script = checker.write('m_spec.lua', ([[it('runs', function()
      local function run(copies)
        local test = require 'tidelock.test'
        local h = test.host_of(test.bundles '%s/m.lua', { copies = copies })
        h:call 'm.set'
        return { h:digest(), h.machine:spent() }
      end
      assert.same(run(false), run(true))
    end)]]):format(checker.dir))
    local status, said = checker.sh(('%s test %s 2>&1'):format(checker.BIN, script))
    assert.equal(0, status, said)
    assert.matches('m.lua:3: ' .. note, said, 1, true)
  end)
end)
