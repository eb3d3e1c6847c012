-- Notes about stored and copied values: they fail nothing, change nothing, and hide no other remark.
local checker, machine = require 'spec.support.checker', require 'spec.support.machine'

teardown(checker.close)

local MODULE = [[
local M = { name = 'm', version = 1, edition = 2, commands = {}, timers = { t = function() end }, state = { rows = 'map',
  typed = { row = '[n:number] [s:text] [free:any] ...' }, deep = { row = 'lines[].n:number' }, bare = { row = ':number' } } }
local K = { 1 } %s
function M.init(ctx) local t = {} ctx.state.rows.shared = { a = t, b = t } ctx.state.rows.plain = { a = { 1 } } end
function M.commands.run(ctx) local t, rows, s = { 0 }, ctx.db.rows, ctx.state
  %s
end
return M]]
local CONSTANTS = 'M.constants = { K = K }'

local function remarks(body, top)
  local text = MODULE:format(top or '', body)
  local watched, plain = machine.new { m = text, instruments = machine.C.INSTRUMENT_ROW_COPIES }, machine.new { m = text }
  assert.same({ plain:cost 'm.run' }, { watched:cost 'm.run' })
  assert.equal(plain:digest(), watched:digest())
  local all = {}
  for remark in watched.own.remark, watched.own do all[#all + 1] = remark end
  return table.concat(all, '\n')
end

describe('a repeated table', function()
  for _, body in ipairs { 'rows:put(1, { t, { t } })', 'rows:insert(1, { t, t })', "rows:patch('plain', { a = t, b = t })",
    "rows:update('plain', function(row) row.b = row.a return row end)", 'ctx.copy { t, t }' } do
    it('is noted without constants: ' .. body, function()
      assert.matches('^note: module.lua:6: one table occurs twice', remarks(body))
      assert.matches('^note: module.lua:6: one table occurs twice', remarks("rows:get 'shared' " .. body))
      assert.equal('', remarks(body, CONSTANTS))
    end)
  end

  it('is not noted if the result is certain', function()
    for _, body in ipairs { 'rows:put(1, { ctx.copy(t), ctx.copy(t) })', 's.rows[1] = { t, t }', "rows:put(1, (rows:get 'shared'))",
      "rows:patch('shared', { n = 1 })", 'ctx.copy(s.rows.shared)', 't[1] = t ctx.copy(t)' } do
      assert.equal('', remarks(body), body)
    end
  end)
end)

it('notes an infinity or NaN only in a field with a type', function()
  for _, body in ipairs { 's.typed.p2 = { n = 1 / 0 }', 's.typed.p2 = { s = 0 / 0 }', 's.typed.p2 = { n = 1 } s.typed.p2.n = -1 / 0',
    's.deep.p2 = { lines = { { n = 1 }, { n = 1 / 0 } } }', 's.bare.p2 = 1 / 0' } do
    assert.matches('^note: .*an infinity or NaN.*key .?p2', remarks(body))
  end
  assert.matches('the field n of typed', remarks("ctx.db.typed:put('p2', { n = 1 / 0 })", CONSTANTS))
  assert.equal('', remarks 's.typed.p2 = { n = 1e308, free = 1 / 0, other = 0 / 0 } s.rows[1] = 1 / 0')
end)

describe('a note', function()
  it('does not hide the note of a replaced table', function()
    local said = remarks("ctx.after(1, 't', K) local a = s.rows.plain.a rows:put('plain', { a = { 2 } })\na[1] = 3", CONSTANTS)
    assert.matches('has replaced.*copy of the constant K', said)
  end)

  local BOTH = 'rows:put(1, { t, t }) s.bare[ctx.index] = 1 / 0'

  it('is printed once by check and by specs, and fails neither', function()
    local path = checker.write('m.lua', MODULE:format('', BOTH))
    local spec = ("it('runs', function() local h = require 'tidelock.test'.host %q h:call 'run' h:call 'run' end)"):format(path)
    for _, command in ipairs { 'check --strict ' .. path, 'test ' .. checker.write('m_spec.lua', spec) } do
      local status, said = checker.sh(('%s %s 2>&1'):format(checker.BIN, command))
      assert.equal(0, status, said)
      for _, words in ipairs { 'occurs twice', 'infinity' } do assert.equal(1, select(2, said:gsub(words, '')), said) end
    end
  end)

  it('about an infinity is printed by check once for each field', function()
    local commands = [[
      function M.commands.same(ctx) ctx.state.typed.b = { n = 1 / 0 } end
      function M.commands.other(ctx) ctx.state.bare.c = 1 / 0 end]]
    local _, said = checker.check(checker.write('m.lua', MODULE:format(commands, 's.typed.a = { n = 1 / 0 }')))
    assert.equal(2, select(2, said:gsub('infinity', '')), said)
  end)

  it('does not hide a later lost change of the same line from check', function()
    local body = "if rows:has(1) then rows:get('plain').a = 0 end " .. BOTH
    local status, said = checker.check(checker.write('m.lua', MODULE:format('', body)))
    assert.equal(1, status, said)
    assert.matches('the row is never put', said)
  end)
end)
