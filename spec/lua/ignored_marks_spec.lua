-- What worked with the marks of `next` and pcall under runtime 6 still works, or its error names a remedy.
local machine = require 'spec.support.machine'

local SERVICE = [[
local m = { name = 'x', version = 1, edition = %d, vars = { 'v' }, state = { rows = 'map' }, commands = {}, flows = {} }
local REFUSAL = { code = 'NO', message = 'refused' }
local function caught(err) return { err = select(2, pcall(error, err)) } end
local function marked(count)
  local t = {}
  for i = 1, count do t['k' .. i] = i end
  next(t)
  return t
end
function m.commands.try() return caught(REFUSAL) end
function m.commands.read(ctx) return ctx.state.v end
function m.flows.try(flow)
  local result = flow.step('try', function() return caught(REFUSAL) end)
  flow.step('save', function(ctx) ctx.state.v = tostring(result.err) end)
end
function m.commands.run(ctx) %s end
return m]]

local function service(runtime, edition, body) return machine.new { runtime = runtime, x = SERVICE:format(edition, body) } end

describe('a caught error of the module', function()
  it('keeps its text through ctx.call', function()
    assert.same({ 'failed: NO: refused' }, { service(7, 2, "return 'failed: ' .. ctx.call('x.try').err"):call 'x.run' })
  end)

  for _, body in ipairs { 'ctx.state.v = tostring(ctx.copy(caught(REFUSAL)).err)', "ctx.start('try', 'a')",
    'ctx.state.rows.a = caught(REFUSAL) ctx.state.v = tostring(ctx.state.rows.a.err)' } do
    it('has the text that it has under runtime 6: ' .. body, function()
      local function text(runtime)
        local m = service(runtime, 1, body)
        m:call 'x.run'
        for _ = 1, 2 do m:due() end
        return assert(m:call 'x.read')
      end
      assert.equal(text(6), text(7))
    end)
  end
end)

describe('a value that is not plain after a table with the mark of next', function()
  local function cost(runtime, edition, body)
    local m = service(runtime, edition, body)
    local before = m.own:spent()
    assert.same({}, { m:call 'x.run' })
    return m.own:spent() - before
  end

  for _, use in ipairs { 'ctx.state.v =', 'ctx.copy' } do
    it('costs no more than under runtime 6: ' .. use, function()
      local body = use .. ' { a = marked(2000), z = { [5] = 1 } }'
      assert.is_true(cost(7, 2, body) <= cost(6, 2, body))
      assert.equal(cost(6, 1, body), cost(7, 1, body))
    end)
  end

  it('pays for each visit of a repeated table', function()
    local body = 'local t = {} for _ = 1, 16 do t = { t, t } end ctx.copy { marked(40), t, { [5] = 1 } }'
    assert.is_true(cost(7, 2, body) > 2 ^ 16)
  end)

  it('is refused by put with a remedy', function()
    local function refusal(runtime, body) return select(2, service(runtime, 2, body):call 'x.run').message end
    local cycle = 'local t = {} t.successor = t ctx.db.rows:put(1, t)'
    assert.matches('or a cycle.*declare `constants`$', refusal(7, 'ctx.copy(marked(40)) ' .. cycle))
    assert.matches('at most 31 levels$', refusal(6, cycle))
    assert.matches('if its keys are ids, write', refusal(7, 'ctx.copy(marked(40)) ctx.db.rows:put(1, { [5] = 1 })'))
  end)
end)
