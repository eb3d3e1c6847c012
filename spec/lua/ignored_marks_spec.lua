-- What worked with the marks of `next` and pcall under runtime 6 still works.
local machine = require 'spec.support.machine'
require('spec.support.core').load 'machine/code/deploy_private.h'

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
end)

describe('a caught refusal of put', function()
  for _, value in ipairs { 'cycle', '{ [5] = 1 }', '{ 0 / 0 }' } do
    it('has the text and the charge of runtime 6: ' .. value, function()
      local body = 'local cycle = {} cycle[1] = cycle return tostring(select(2, pcall(ctx.db.rows.put, ctx.db.rows, 1, ' .. value .. ')))'
      assert.same({ service(6, 2, body):cost 'x.run' }, { service(7, 2, body):cost 'x.run' })
    end)
  end
end)

describe('a service of edition 2 that was deployed before runtime 7', function()
  local HOLES = 'ctx.db.rows:put(1, { [5] = 1 })'
  local BODIES = {
    holes = 'ctx.copy(marked(40)) ' .. HOLES,
    ['a cycle'] = 'local t = ctx.copy(marked(40)) t.successor = t ctx.db.rows:put(1, t)',
    ['a row of an earlier call'] = 'if ctx.state.v then ' .. HOLES .. ' end ctx.state.v = marked(40 + ctx.index)',
    ['a repeated table'] = 'local s = {} local copy = ctx.copy { marked(40), s, s } return copy[2] == copy[3]',
    ['a table that repeats often'] = 'local t = {} for _ = 1, 16 do t = { t, t } end ctx.copy { marked(40), t }',
  }

  local function switch(m, runtime)
    assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(runtime)))
    return m
  end

  local function deploy(m, text)
    text = text:gsub('version = 1', 'version = 2')
    local order = machine.pack { kind = 'machine', mount = 'x', expect = m:code_hash 'x' }
    assert(m:entry(machine.C.ENTRY_DEPLOY, order .. assert(machine.bundle('x', text))))
  end

  for name, body in pairs(BODIES) do
    it('keeps its results and charges with ' .. name, function()
      local held = switch(service(6, 2, body), 6)
      local upgraded = switch(service(6, 2, body), 7)
      for _ = 1, 3 do assert.same({ held:cost 'x.run' }, { upgraded:cost 'x.run' }) end
    end)
  end

  it('still has holes refused without a mark', function()
    local _, err = switch(service(6, 2, HOLES), 7):call 'x.run'
    assert.matches('holes', err.message)
  end)

  it('can put a marked table', function()
    assert.same({}, { switch(service(6, 2, 'ctx.db.rows:put(1, marked(40))'), 7):call 'x.run' })
  end)

  it('ignores marks from its next deploy on', function()
    local body = BODIES['a repeated table']
    local m = switch(service(5, 2, body), 7)
    assert.is_true(m:call 'x.run')
    deploy(m, SERVICE:format(2, body))
    assert.is_false(m:call 'x.run')
  end)

  local function finish_deploy(m)
    for _ = 1, 100 do m:entry(machine.C.ENTRY_MIGRATE, machine.pack 'x') end
  end

  local function assert_counts_marks(expected, m)
    local restarted = machine.of(assert(m.own:through()), m.index, m.now)
    assert.equal(expected, (m:call 'x.run'))
    assert.equal(expected, (restarted:call 'x.run'))
    assert.equal(m:digest(), restarted:digest())
  end

  for runtime = 5, 7 do
    it('keeps the rule of a deploy that began to wait for its index under runtime ' .. runtime, function()
      finally(function() machine.C.machine_sweep_rows = machine.C.MACHINE_SWEEP_ROWS end)
      machine.C.machine_sweep_rows = 2
      local m = service(runtime, 2, 'for i = 1, 20 do ctx.db.rows:put(i, { n = i }) end')
      m:cost 'x.run'
      local text = SERVICE:format(2, BODIES['a repeated table'])
      deploy(m, (text:gsub("rows = 'map'", "rows = { row = 'n:int', index = { n = 'n' } }")))
      local old_hash = m:code_hash 'x'
      finish_deploy(switch(m, 7))
      assert.not_equal(old_hash, m:code_hash 'x')
      assert_counts_marks(runtime < 7, m)
    end)

    for _, fields in ipairs { 'edition = 2', 'edition = 2, constants = { K = { a = 1 } }' } do
      it(('is unchanged by an undone migration of runtime %d to %s'):format(runtime, fields), function()
        local migrate = ', migrate = { [2] = function(ctx) assert(not ctx.state.v) ctx.state.v = 1 return "more" end }'
        local m = service(runtime, 2, BODIES['a repeated table'])
        local old_hash = m:code_hash 'x'
        deploy(m, (SERVICE:format(2, ''):gsub('edition = 2', fields .. migrate)))
        finish_deploy(switch(m, 7))
        assert.equal(old_hash, m:code_hash 'x')
        assert_counts_marks(runtime < 7, m)
      end)
    end
  end
end)
