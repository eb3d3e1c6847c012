-- `args`, `returns`, `row`, and a task's `input` and `result` share nested fields and references (RULE_ONE_TYPE_SYNTAX).
local machine = require 'spec.support.machine'

local STATE = "jobs = { row = 'cmd state:enum(new|old)=new [note]' }, loose = { row = 'id:int ...' }, counts = { row = ':int' }, plain = 'map'"

---@param is { args: string?, returns: string?, row: string?, task: string?, others: string?, state: string?, version: integer? }
local function module(is)
  return ([[return { name = 'm', version = %d, edition = 2, state = { %s, rows = { row = %q } },
    tasks = { run = { %s }, %s },
    flows = { one = function(flow, input) return flow.task('run', input) end,
      many = function(flow, input) return flow.tasks { { 'run', { cmd = 'first' } }, { 'run', input } } end },
    commands = { echo = { args = %q, returns = %q, run = function(_, ...) return { ... } end },
      put = function(ctx, row) ctx.db.rows:put(1, row) return ctx.db.rows:get(1) end,
      order = function(ctx, input) return ctx.task('run', input) end,
      start = function(ctx, name, input) ctx.start(name, 'f', input) end },
    queries = { get = function(ctx) return ctx.db.rows:get(1) end } }]])
    :format(is.version or 1, is.state or STATE, is.row or ':any', is.task or '', is.others or '',
      is.args or '', is.returns or ':any')
end

local function start(is) return machine.new { m = module(is) } end

local function refusal(m, ...)
  local _, err = m:call(...)
  return err and err.code .. ': ' .. err.message
end

local function input_taken(m) return m:call('m.run.take', 'lease ' .. m.index, 1).tasks[1].input end

describe('one declaration', function()
  local JOB = { cmd = 'c', state = 'new' }
  for _, case in ipairs { -- the declaration of `x`; a good value, and what it becomes; a bad value, and why
    { 'x.city x.zip:int=7', { city = 'R' }, { city = 'R', zip = 7 }, { city = 'R', zip = '7' }, 'x.zip must be a whole number, got a text' },
    { 'x:map[](1..2) x[].name [x[].on:bool]', { { name = 'a' } }, nil, { { name = 'a' }, { nane = 'b' } }, 'x[2].nane is not in the schema' },
    { 'x[].a.b:int(1..)', { { a = { b = 1 } } }, nil, { { a = { b = 0 } } }, 'x[1].a.b must be at least 1' },
    { 'x:@jobs', { cmd = 'c' }, JOB, { cmd = 'c', state = 'odd' }, 'x.state must be one of new|old' },
    { 'x:@jobs[](..1) [x[].more:int]', { { cmd = 'c' } }, { JOB }, { { state = 'new' } }, 'x[1].cmd is missing' },
    { 'x.y:@loose', { y = { id = 1, z = 2 } }, nil, { y = { id = 1 }, z = 2 }, 'x.z is not in the schema' },
  } do
    it('means the same everywhere: ' .. case[1], function()
      local text, good, bad, why = case[1], case[2], case[4], case[5]
      local full, result = case[3] or good, text:gsub('=7', '')
      local m = start { args = text, row = text, returns = result, task = ('input = %q, result = %q'):format(text, result) }
      assert.same({ full }, m:call('m.echo', good, nil))
      assert.same({ x = full }, m:call('m.put', { x = good }))
      m:call('m.order', { x = good })
      assert.same({ x = full }, input_taken(m))
      for name, value in pairs { echo = bad, put = { x = bad }, order = { x = bad } } do
        local said = refusal(m, 'm.' .. name, value)
        assert.truthy(said:find '^BAD_ARGS' and said:find(why, 1, true), said)
      end
      for name, task in pairs { ['m.echo'] = false, m = 'run' } do
        assert.is_nil(m.own:answer_mismatch(name, machine.pack { x = full }, task or nil))
        assert.truthy(m.own:answer_mismatch(name, machine.pack { x = bad }, task or nil):find(why, 1, true))
      end
    end)
  end

  it('can extend a row', function()
    local m = start { row = '@jobs at:int', returns = 'list of @jobs [at:int]' }
    assert.same({ cmd = 'c', state = 'new', at = 1 }, m:call('m.put', { cmd = 'c', at = 1 }))
    assert.is_nil(m.own:answer_mismatch('m.echo', machine.pack { { cmd = 'c', state = 'old', at = 1 } }))
    assert.equal(5, start { row = '@counts' }:call('m.put', 5))
  end)

  it('is refused with the reason', function()
    local wide = {}
    for i = 1, 64 do wide[i] = 'f' .. i end
    for why, is in pairs {
      ['args: "a:@none": state has no such map'] = { args = 'a:@none' },
      ['row: "a:@plain": state has no such map'] = { row = 'a:@plain' },
      ['have no fields; write their type'] = { returns = 'a:@counts' },
      ['refer to each other'] = { row = '[next:@rows]' },
      ['before the fields inside'] = { row = 'a.b a:@jobs' },
      ['a field of that name already'] = { row = '@jobs cmd' },
      ['stands first'] = { row = 'a @jobs' },
      ['too many fields'] = { row = '@wide more', state = ('wide = { row = %q }'):format(table.concat(wide, ' ')) },
      ['give it a name'] = { args = '@jobs' },
      ['is not a map'] = { args = 'a:int a.b' },
      ['cannot follow an optional'] = { args = '[a.b] c' },
      ['tasks.run: input must be a string'] = { task = 'input = 5' },
      ['tasks.run: input: "a:float"'] = { task = "input = 'a:float'" },
      ["tasks.run: input: state has no map 'none'"] = { task = "input = '@none'" },
      ['tasks.run: input: n: a default needs a type'] = { task = "input = 'n=5'" },
      ['tasks.run: result: a result has no defaults'] = { task = "result = 'a:int=1'" },
    } do
      local said = machine.refusal(module(is), machine.C.RUNTIME_NEWEST)
      assert.truthy(said and said:find(why, 1, true), why .. ': ' .. tostring(said))
    end
  end)

  it('is refused by runtime 9 in the words of 0.11.0', function()
    for why, is in pairs {
      ['args: "a.b": a name is made of a-z, 0-9 and _'] = { args = 'a.b' },
      ['args: "@jobs": a name is made of a-z, 0-9 and _'] = { args = '@jobs' },
      ['row: "a:@jobs": the types are any text int number bool ms map chars'] = { row = 'a:@jobs' },
      ['row: "@jobs": a name is made of letters, digits and _'] = { row = '@jobs' },
      ["returns: state has no map 'jobs at' that declares its row"] = { returns = '@jobs at' },
      ["there is no field 'input'; there are tries timeout lease backoff keep done simulate"] = { task = "input = 'a'" },
    } do
      assert.equal(why, machine.refusal(module(is), 9):sub(-#why))
    end
  end)
end)

describe('a nested argument', function()
  it('has the position of its first word, and may come as JSON with nulls', function()
    local args = 'a.x:int k:int\n  [a.y] [a.doc:any] [b[].z]'
    local m = start { args = args }
    assert.same({ { x = 1 }, 2 }, m:call('m.echo', '{"y":null,"x":1}', '2'))
    assert.same({ { x = 1 }, 2, { { z = 'z' } } }, m:call('m.echo', { x = 1 }, { k = 2, b = { { z = 'z' } } }))
    assert.matches('null has no place', refusal(m, 'm.echo', '{"x":1,"doc":{"k":null}}', 2))
  end)

  it('may have its fields in any order', function()
    local m = start { args = 'a.x:int a.y:int' }
    local ok, value = m:entry(4, machine.pack 'm.echo' .. '\145\130\161y\2\161x\1')
    assert.same({ true, { { x = 1, y = 2 } } }, { ok, value })
  end)

  it('cannot grow without a limit by its defaults', function()
    local declared = 'a[].t:text=' .. ('x'):rep(4000)
    local m, many = start { args = declared, task = ('input = %q'):format(declared) }, {}
    for i = 1, 300 do many[i] = {} end
    assert.matches('too large with its defaults', refusal(m, 'm.echo', many))
    assert.matches('too large with its defaults', refusal(m, 'm.order', { a = many }))
  end)
end)

describe('a reference in a row', function()
  it('makes a deploy check the rows when the other map changes', function()
    local m = start { row = 'job:@jobs' }
    m:call('m.put', { job = { cmd = 'c' } })
    local function deploy(version, row)
      local bundle = machine.bundle('m', module { version = version, row = 'job:@jobs', state = STATE:gsub('%[note%]', row) })
      local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. bundle)
      for _ = 1, 5 do m:due() end
      return ok, err
    end
    assert.is_true((deploy(2, 'tries:int=3')))
    assert.same({ job = { cmd = 'c', state = 'new', tries = 3 } }, m:query 'm.get')
  end)
end)

describe('the input of a task', function()
  it('may be a list, a map or optional', function()
    local m = start { task = "input = 'map of list of @jobs or nil'" }
    m:call('m.order', { a = { { cmd = 'c' } } })
    assert.same({ a = { { cmd = 'c', state = 'new' } } }, input_taken(m))
    assert.is_nil(refusal(m, 'm.order', {}))
    assert.is_nil(refusal(m, 'm.order'))
    assert.matches('the task run: input.a%[1%].cmd is missing', refusal(m, 'm.order', { a = { {} } }))
  end)

  it('is described to clients, if it is declared', function()
    local m = start { task = "input = 'n:int=1'",
      others = "z = { result = ':int' }, plain = {}, a = { input = 'nil' }, a_b = { result = 'nil' }" }
    assert.same({ run = { input = { type = 'map', fields = { { name = 'n', type = 'int' } } } }, z = { result = { type = 'int' } },
      a = { input = { type = 'nil' } }, a_b = { result = { type = 'nil' } } }, m:query('tidelock.code', 'm', 'interface').tasks)
  end)

  for _, flow in ipairs { 'one', 'many' } do
    it('is checked and completed for the flow ' .. flow, function()
      local m = start { task = "input = '@jobs'" }
      m:call('m.start', flow, { cmd = 'first' })
      m:due()
      assert.same({ cmd = 'first', state = 'new' }, input_taken(m))
      m = start { task = "input = '@jobs'" }
      m:call('m.start', flow, { cmd = 5 })
      m:due()
      local shown = m:query('m.tasks.show', 'f')
      assert.equal('failed', shown.state)
      assert.matches('input.cmd must be a text', shown.error.message)
      assert.same({}, m:call('m.run.take', 'lease', 1).tasks)
    end)
  end
end)

describe('the result of a task', function()
  it('is not checked by a node, and may have an empty table of either kind', function()
    local m = start { task = "result = '[exit:int]'" }
    m:call('m.order', 1)
    local task = m:call('m.run.take', 'lease', 1).tasks[1]
    assert.same({ true }, m:call('m.run.report', { { id = task.id, key = task.key, attempt = 1, result = 'odd' } }))
    assert.is_nil(m.own:answer_mismatch('m', machine.pack {}, 'run'))
  end)
end)
