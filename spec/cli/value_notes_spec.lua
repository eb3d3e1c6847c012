-- Notes about values that a service passes on: they fail nothing, change nothing, and hide no other remark.
local checker, machine = require 'spec.support.checker', require 'spec.support.machine'

teardown(checker.close)

local MODULE = [[
local M = { name = 'm', version = 1, commands = {}, timers = { t = function() end }, state = { rows = 'map' } }
local K = { 1 } %s
function M.init(ctx) ctx.state.rows.plain = { a = { 1 } } end
function M.commands.run(ctx) local rows, s = ctx.db.rows, ctx.state
  %s
end
return M]]
local CONSTANTS = 'M.constants = { K = K }'

local function remarks(body, top)
  local text = MODULE:format(top, body)
  local watched, plain = machine.new { m = text, instruments = machine.C.INSTRUMENT_ROW_COPIES }, machine.new { m = text }
  assert.same({ plain:cost 'm.run' }, { watched:cost 'm.run' })
  assert.equal(plain:digest(), watched:digest())
  local all = {}
  for remark in watched.own.remark, watched.own do all[#all + 1] = remark end
  return table.concat(all, '\n')
end

describe('a note', function()
  it('does not hide the note of a replaced table', function()
    local said = remarks("ctx.after(1, 't', K) local a = s.rows.plain.a rows:put('plain', { a = { 2 } })\na[1] = 3", CONSTANTS)
    assert.matches('has replaced.*copy of the constant K', said)
  end)

  local NOTED = "rows:add(1, 1) ctx.after(1, 't', K)"

  it('is printed once by check and by specs, and fails neither', function()
    local path = checker.write('m.lua', MODULE:format(CONSTANTS, NOTED))
    local spec = ("it('runs', function() local h = require 'tidelock.test'.host %q h:call 'run' h:call 'run' end)"):format(path)
    for _, command in ipairs { 'check --strict ' .. path, 'test ' .. checker.write('m_spec.lua', spec) } do
      local status, said = checker.sh(('%s %s 2>&1'):format(checker.BIN, command))
      assert.equal(0, status, said)
      assert.equal(1, select(2, said:gsub('copy of the constant K', '')), said)
    end
  end)

  it('does not hide a later lost change of the same line from check', function()
    local body = "if rows:has(1) then rows:get('plain').a = 0 end " .. NOTED
    local status, said = checker.check(checker.write('m.lua', MODULE:format(CONSTANTS, body)))
    assert.equal(1, status, said)
    assert.matches('the row is never put', said)
  end)
end)
