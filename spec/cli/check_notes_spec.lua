-- `tidelock check` notes code that is valid, and almost certainly not what was meant. The notes fail nothing, also with --strict.
local checker = require 'spec.support.checker'

teardown(checker.close)

local HEAD = "local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n"

-- Checks a service whose `body` begins in line 2. Returns the output without the list of public functions.
local function notes(body)
  local status, said = checker.check_fully('--strict ' .. checker.write('m.lua', HEAD .. body .. '\nreturn m\n'))
  assert.equal(0, status, said)
  return (said:gsub('public: [^\n]*\n', ''))
end

describe('a name that a constructor defines twice', function()
  it('is noted at the later line', function()
    local function twice(line, name, first)
      return ("note: m.lua:%d: this table defines '%s' twice, first in line %d, and keeps only one value; remove or rename one\n")
        :format(line, name, first)
    end
    assert.equal(twice(4, 'go', 2) .. twice(5, 'a', 5), notes [==[
m.commands = { go = function() if m then return [[
} ]] end end, -- }
  ['go'] = function()
    return { a = 1; b = { a = 2 }, a = 3 }
  end }]==])
  end)

  it('is not seen in other tables, statements, comparisons, strings or excused lines', function()
    assert.equal('', notes [==[
local a = 1
local t = { a = { a = 1 }, a == 1, a == 2, ['+'] = 1, ['-'] = 2, ['a' .. 'b'] = 1, ', a = 1', -- , a = 1
  f = function() local b, a = 1, 2; a = 3; repeat b, a = a, b until true; for _, a in pairs {} do a = 1; a = 2 end end }
local u = { a = 1, a = 2 } -- check: as it is]==])
  end)
end)

describe('an option whose value is a field that a local table lacks', function()
  local FILTERS = 'local F = { mine = function() return true end }\n'
  local USE = '\nfunction m.commands.go(ctx) return ctx.db.rows:list { keys = ctx.all, where = F.mien } end'

  it('is noted in a call', function()
    for _, harmless in ipairs { '', 'for _ in pairs(F) do end', "local _ = F['mine']", 'm.constants = { F = F }', 'function F.other() end' } do
      assert.equal("note: m.lua:4: `where` is nil, because the table F has no 'mien'; did you mean mine?\n", notes(FILTERS .. harmless .. USE))
    end
  end)

  it('is noted in a declaration', function()
    assert.matches("^note: m.lua:3: `allow` is nil, because the table WHO has no 'all'; define it",
      notes "local WHO = { members = 'users' }\nm.commands.go = { allow = WHO.all, run = function() end }")
  end)

  it('is not noted if other code may define the field', function()
    for _, definition in ipairs { 'F.mien = F.mine', 'function F.mien() return true end', "F['mi' .. 'en'] = F.mine", 'F = { mien = F.mine }',
      'local G = F G.mien = G.mine', 'setmetatable(F, { __index = { mien = F.mine } })', 'local F = { mien = nil }',
      "local F = { ['mi' .. 'en'] = F.mine }", 'local t = { F = F } t.F.mien = F.mine', 'F.sub = { mien = F.mine } local F = F.sub' } do
      assert.equal('', notes(FILTERS .. definition .. USE), definition)
    end
  end)
end)

describe('parameters', function()
  local function command(parameters) return notes(("m.commands.pay = { args = 'from to note', run = function(%s) end }"):format(parameters)) end

  it('are noted if they have the names of args in another order', function()
    assert.equal("note: m.lua:2: commands.pay: the parameter 'to' gets the argument 'from'; put the parameters in the order of args\n",
      command 'ctx, to, from, text')
    assert.matches("the parameter 'note' gets the argument 'to'", command 'ctx, from, note, to')
  end)

  it('may have other names', function()
    for _, parameters in ipairs { 'ctx, from, to, note', 'ctx, payer, from', 'ctx, _, _, note', 'ctx, ...' } do
      assert.equal('', command(parameters))
    end
  end)
end)

describe('a webhook', function()
  it('is noted if a sender without a credential cannot call it', function()
    local hook = "m.commands.paid = { webhook = {}, args = 'body', %s run = function() end }"
    assert.matches('^note: m.lua:2: commands.paid is a webhook without `allow`', notes(hook:format ''))
    assert.matches('^note: m.lua:2: commands.paid is a webhook that needs a session', notes(hook:format "allow = 'guests', session = true,"))
    assert.equal('', notes(hook:format "allow = 'guests',"))
    assert.equal('', notes(hook:format "allow = 'users',"))
  end)
end)

describe('a second result', function()
  local HELPERS = 'local function split(n) return n / 2, n % 2 end '
    .. "local function try(n) if n > 1 then return n end return nil, 'too few' end\n"
  local function command(body)
    return notes(HELPERS .. "m.vars = { low = 1, high = 2 } m.commands.go = { args = 'n:int(1..9)', run = function(ctx, n)\n"
      .. body .. ' end }')
  end

  for _, body in ipairs { 'local given, left = math.min(n, 3), n - 3 return given, left', 'return ctx.db.rows:first()', 'return split(n)',
    'return ctx.state.low, ctx.state.high', "return true, 'why'", 'local key, row = ctx.db.rows:last() return key, row',
    "if n == 1 then return nil, 'why' end return n, try(n)" } do
    it('is noted: ' .. body, function()
      assert.equal('note: m.lua:4: commands.go returns a second result, which is dropped; return both in one table, or refuse with '
        .. '`return nil, reason`\n', command(body))
    end)
  end

  for _, body in ipairs { "if n == 1 then return nil, 'why' end return n", 'return try(n)', 'local got, why = try(n) return got, why',
    "return n > 1 or nil, n == 1 and { code = 'FEW' } or nil", 'local ok, err = pcall(try, n) return ok or nil, err', 'return n, nil',
    'return (ctx.db.rows:first())', 'return { split(n) }', "return assert(n, 'no number')", "return ctx.db.rows:put(n, 1)" } do
    it('is not noted: ' .. body, function() assert.equal('', command(body)) end)
  end

  it('is noted in a query, but not in an invariant or an excused line', function()
    assert.matches('^note: m.lua:2: queries.get returns a second result[^\n]*\n$', notes [[
function m.queries.get(ctx) return ctx.db.rows:first() end
function m.queries.key(ctx) return ctx.db.rows:first() end -- check: as it is
function m.invariant(ctx) return ctx.db.rows:len() == 0, 'there are rows' end]])
  end)
end)

describe('a service without commands', function()
  it('gets a note for a query that always fails', function()
    assert.matches('^note: m.lua:2: m.total%(%) fails on the initial state: SCRIPT_ERROR: .*reject such a call with ctx.fail\n$',
      notes "function m.queries.total(ctx) return ctx.state.rows.a.total end")
    assert.equal('', notes 'function m.queries.total(ctx) return ctx.db.rows:len() end')
  end)
end)

describe('a failed call', function()
  it('gets no general advice if its error has a remedy', function()
    local status, said = checker.check(checker.write('m.lua', HEAD
      .. 'function m.commands.go() end\nfunction m.queries.peek(ctx) ctx.state.rows.a = 1 end\nreturn m'))
    assert.equal(1, status)
    assert.matches('a query does not write; make it a command\n$', said)
  end)
end)
