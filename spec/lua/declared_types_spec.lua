-- The declarations of runtime 3: enums, defaults in rows, and `returns`.
local machine = require 'spec.support.machine'

local function module(row, args, returns)
  return ([[
return { name = 'm', version = 1, state = { rows = { row = %q, index = { all = function(_, row) return row.paid end } }, plain = 'map' },
  commands = {
    put = function(ctx, row) ctx.db.rows:put('k', row) return ctx.db.rows:get('k') end,
    patch = function(ctx, fields, remove) return ctx.db.rows:patch('k', fields, { remove = remove }) end,
    echo = { args = %q, returns = %s, run = function(_, value) return value end } },
  queries = { unpaid = function(ctx) return ctx.db.rows:count('all', false) end } }]])
    :format(row or 'name', args or 'value:any', returns and ('%q'):format(returns) or 'nil')
end

local function refusal(m, ...)
  local _, err = m:call(...)
  return err and err.code .. ': ' .. err.message:gsub('^module.lua:%d+: rows:put: row "k": ', '')
end

describe('an enum', function()
  it('accepts only its words as an argument', function()
    local m = machine.new { m = module(nil, 'state:enum(held|sold-out)=held [more:enum(a|b)[](..2)]') }
    assert.same({ 'sold-out', 'held' }, { (m:call('m.echo', 'sold-out', { 'b', 'a' })), (m:call 'm.echo') })
    for _, wrong in ipairs { '', 'hel', 'held|sold-out', 'HELD', 5 } do
      assert.equal("BAD_ARGS: argument 'state': must be one of held|sold-out", refusal(m, 'm.echo', wrong))
    end
    assert.equal("BAD_ARGS: argument 'more': element 2 must be one of a|b", refusal(m, 'm.echo', 'held', { 'a', 'c' }))
  end)

  it('accepts only its words in a row', function()
    local m = machine.new { m = module 'lines[].state:enum(held|sold)' }
    assert.is_nil(refusal(m, 'm.put', { lines = { { state = 'sold' } } }))
    assert.equal('BAD_ARGS: lines[1].state must be one of held|sold', refusal(m, 'm.put', { lines = { { state = 'free' } } }))
  end)
end)

describe('a default of a row', function()
  it('is stored and indexed when a write lacks the field', function()
    local m = machine.new { m = module 'a:text=x [name] paid:bool=false wait:ms=2s z:number=0.5 lines[].k:int=1 place.city:text=Rome ...' }
    assert.same({ a = 'x', b = 1, paid = false, wait = 2000, z = 7, lines = { { k = 1 }, { k = 3 } } },
      m:call('m.put', { b = 1, z = 7, lines = { {}, { k = 3 } } }))
    assert.equal(1, m:query 'm.unpaid')
    assert.same({ a = 'x', b = 1, paid = true, wait = 2000, z = 0.5, place = { city = 'Rome' } },
      m:call('m.patch', { paid = true, place = {} }, { 'z', 'lines' }))
    assert.same({ a = 'x', paid = false, wait = 2000, z = 0.5 }, m:call('m.put', {}))
    assert.equal('BAD_ARGS: lines must be a list, got a number', refusal(m, 'm.put', { lines = 5 }))
  end)

  it('counts towards the size of the row', function()
    local m = machine.new { m = module('lines[].note:text=' .. ('x'):rep(1000)) }
    assert(select(2, m:limit('row_bytes', 2000)) == nil)
    assert.is_nil(refusal(m, 'm.put', { lines = { {} } }))
    assert.equal('TOO_LARGE', refusal(m, 'm.put', { lines = { {}, {}, {} } }):match '^[%u_]+')
  end)
end)

describe('returns', function()
  local function mismatch(returns, value)
    local m = machine.new { m = module('name paid:bool=false', '[value:any]', returns) }
    local ok, _, bytes = m:entry(4, machine.pack 'm.echo' .. machine.pack { n = 1, value })
    assert.is_true(ok) -- a node does not check the answer
    local why = m.own:answer_mismatch('m.echo', bytes)
    return why and why:match '^m%.echo: (.-); correct'
  end

  for _, case in ipairs {
    { ':int(1..)', 1, 0, 'result must be at least 1, got 0' },
    { ':int', 1, nil, 'result must be a whole number, got nothing' },
    { ':int[]', {}, { 1, 'a' }, 'result[2] must be a whole number, got a text' },
    { 'nil', nil, false, 'result must be nil' },
    { 'id:int [note] or nil', nil, { note = 'x' }, 'result.id is missing' },
    { 'list of id:int', { { id = 1 } }, { { id = 1 }, { ib = 2 } }, 'result[2].ib is not in the schema; did you mean id?' },
    { 'list of :any', {}, { a = 1 }, 'result must be a list' },
    { 'map of :int', { a = 1 }, {}, 'result must be a map; begin it with ctx.map(), because {} is a list' },
    { '[note]', { note = 'x' }, {}, 'result has an empty table of the wrong kind; {} is a list, and ctx.map() a map' },
    { 'map of list of @rows or nil', { a = { { name = 'n', paid = true } } }, { a = {}, b = { { name = 'n' } } },
      'result.b[1].paid is missing' },
  } do
    it('checks ' .. case[1], function() assert.same({ nil, case[4] }, { mismatch(case[1], case[2]), (mismatch(case[1], case[3])) }) end)
  end
end)

describe('a declaration', function()
  it('is refused with the reason', function()
    for _, case in ipairs {
      { module 'a:enum', 'an enum is like' }, { module 'a:enum()', 'an enum is like' }, { module 'a:enum(x|)', 'an enum is like' },
      { module 'a:enum(|x)', 'an enum is like' }, { module 'a:enum(x', 'an enum is like' }, { module "a:enum(x')", 'an enum is like' },
      { module 'a:enum(x|x)', 'a word twice' }, { module('a:enum(' .. ('x'):rep(1025) .. ')'), 'at most 1024 bytes' },
      { module(nil, 'a:enum(x)=y'), 'the default must be one of x' }, { module 'a:enum(x)=y', 'the default is not' },
      { module 'a:int(1..)=0', 'the default is not' }, { module 'a:bool=1x', 'the default is not' }, { module 'a[]=x', 'has no default' },
      { module(nil, nil, 'int'), 'begins with a colon' }, { module(nil, nil, 'a=1'), 'no defaults' },
      { module(nil, nil, '@'), 'name of a map' },
      { module(nil, nil, '@plain'), "no map 'plain' that declares" }, { module(nil, nil, '@none'), "no map 'none'" },
      { module(nil, nil, 'a:float'), 'returns: "a:float"' }, { module(nil, nil, ('list of '):rep(5) .. 'a'), 'at most 4' },
    } do
      local _, why = machine.bundle('m', case[1])
      assert.truthy(why and why:find(case[2], 1, true), case[2] .. ': ' .. tostring(why))
    end
  end)

  it('of runtime 3 is refused by runtime 2, in the words of 0.2.0', function()
    assert.is_nil(machine.refusal(module(), 2))
    for text, words in pairs {
      [module 'a:enum(x|y)'] = 'row: "a:enum(x|y)": the types are any text int number bool ms map chars',
      [module(nil, 'a:enum(x|y)')] = 'args: "a:enum(x|y)": the types are any text int number bool ms flag json map chars',
      [module 'a=1'] = 'row: "a=1": a field has no default; write [name:type]',
      [module(nil, nil, ':int')] = "there is no field 'returns'; there are run args help session",
    } do
      assert.equal(words, machine.refusal(text, 2):sub(-#words))
      assert.is_nil(machine.refusal(text, 3))
    end
  end)
end)
