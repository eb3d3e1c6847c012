-- Entries IMPORT (machine/apply/import.h): positions, and the rules of put.
local machine = require 'spec.support.machine'

local function module(version, state, more)
  return ([[return { name = 't', version = %d, state = { %s }, %s
    commands = { add = function(ctx, key) ctx.db.rows:add(key, 1) end, id = function(ctx) return ctx.id() end },
    queries = { get = function(ctx, key) return ctx.db.rows:get(key) end } }]]):format(version, state or "rows = 'map'", more or '')
end

describe('an entry IMPORT', function()
  local m
  before_each(function() m = machine.new { t = module(1) } end)

  -- -> the answer, or the error
  local function import(target, before, after, rows)
    return (select(2, m:entry(17, machine.pack { target, target == 't.add', before, after, rows })))
  end
  local function deploy(text, expect)
    local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = expect or m:code_hash 't', drop = { 'rows' } }
      .. machine.bundle('t', text))
    assert(ok, err.message)
  end

  it('applies once, and only at its position', function()
    for _ = 1, 2 do assert.equal('a', import('t.add', '', 'a', { { 'k' } }).position) end
    assert.equal('b', import('t.add', 'a', 'b', { { 'k' } }).position)
    assert.equal('CONFLICT', import('t.add', '', 'a', { { 'k' } }).code)
    assert.equal(2, m:query('t.get', 'k'))
  end)

  it('replaces no row with a batch of new ones, from runtime 4 on', function()
    local function add(rows) return (select(2, m:entry(17, machine.pack { 't.rows', 'new', '', '', rows }))) end
    assert.equal(7, add { { 7.5, 'first' }, { 3, 'first' }, { 'text', 1 }, { 10 ^ 13, 1 } }.last_number)
    local err = add { { 2, 'second' }, { 3, 'second' } }
    assert.same({ 'EXISTS', 2, 'first' }, { err.code, err.command, m:query('t.get', 3), (m:query('t.get', 2)) })
    m = machine.new { t = module(1), runtime = 3 }
    assert.equal('BAD_ARGS', add {}.code)
    assert.is_nil(import('t.rows', '', '', { { 1, 1 } }).last_number)
  end)

  it('replaces only equal rows, or removes no expiry, from runtime 10 on', function()
    local function send(mode, rows) return (select(2, m:entry(17, machine.pack { 't.rows', mode, '', '', rows }))) end
    local rows = { { 'flat', { v = 1 } }, { 'timed', 1, 4e12 } }
    for _ = 1, 2 do assert.same({ position = '', rows = 2 }, send('keep', rows)) end
    for _, row in ipairs { { 'flat', { v = 2 } }, { 'timed', 1 } } do
      local err = send('keep', { { 'other', 1 }, row })
      assert.same({ 'EXISTS', 2, { v = 1 } }, { err.code, err.command, m:query('t.get', 'flat'), (m:query('t.get', 'other')) })
    end
    assert.equal('EXISTS', send('replace', { { 'timed', { v = 2 } } }).code)
    assert.equal(2, send('replace', { { 'flat', 2 }, { 'timed', 2, 5e12 } }).rows)
    m = machine.new { t = module(1), runtime = 9 }
    for _, mode in ipairs { 'keep', 'replace' } do assert.equal('BAD_ARGS', send(mode, rows).code) end
  end)

  it('leaves neither rows nor a position if one row exceeds the quota', function()
    m:limit('quota', 1000)
    local err = import('t.rows', '', 'a', { { 'small', 1 }, { 'large', ('x'):rep(2000) } })
    assert.same({ 'QUOTA', 2 }, { err.code, err.command })
    assert.same({ position = '', rows = 0 }, import('t.rows', '', '', {}))
  end)

  it('moves ctx.id past the whole numbers in keys, and never back', function()
    for _, case in ipairs { { 7, 7 }, { { 'anna', 20, 3 }, 20 }, { '30', 30 }, { { true, '40' }, 40 }, { 10 ^ 12 - 1, 10 ^ 12 - 1 } } do
      assert.equal(case[2], import('t.rows', '', '', { { 1, 1 }, { case[1], 1 }, { 2, 1 } }).last_id)
      assert.equal(case[2] + 1, m:call 't.id')
    end
    assert.is_nil(import('t.rows', '', '', { { 5, 1 } }).last_id)
    assert.equal(10 ^ 12 + 1, m:call 't.id')
  end)

  it('leaves ctx.id alone for other keys, for calls and for a refused batch', function()
    for _, key in ipairs { 10 ^ 12, 1798192800000, 2 ^ 53, 1e300, -5, 7.5, '', '+49301234', '12a', '1000000000000', ('9'):rep(30) } do
      assert.is_number(import('t.rows', '', '', { { key, 99 } }).rows)
    end
    assert.is_number(import('t.add', '', '', { { 50 } }).rows)
    assert.equal(2, import('t.rows', '', '', { { 60, 1 }, { {}, 1 } }).command)
    assert.equal(1, m:call 't.id')
  end)

  it('leaves ctx.id alone in runtime 3', function()
    m = machine.new { runtime = 3, t = module(1) }
    assert.same({ position = '', rows = 1 }, import('t.rows', '', '', { { 7, 1 } }))
    assert.equal(1, m:call 't.id')
  end)

  it('forgets the position of a removed map, and of an undeployed service', function()
    import('t.rows', '', 'a', { { 'k', 1 } })
    import('t.add', '', 'a', { { 'k' } })
    deploy(module(2, "other = 'map'"))
    deploy(module(3))
    assert.same({ '', 'a' }, { import('t.rows', '', '', {}).position, import('t.add', '', '', {}).position })
    assert.is_true((m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = m:code_hash 't', undeploy = true })))
    deploy(module(1), '')
    assert.equal('', import('t.add', '', '', {}).position)
  end)

  it('writes rows of the present version, which upgrade_row leaves alone', function()
    import('t.rows', '', '', { { 'old', 1 } })
    deploy(module(2, nil, 'upgrade_row = function(map, key, row) return row * 100 end,'))
    import('t.rows', '', '', { { 'new', 1 } })
    assert.same({ 100, 1 }, { m:query('t.get', 'old'), (m:query('t.get', 'new')) })
  end)

  it('is refused during a migration, and for the maps of tasks', function()
    deploy(module(2, nil, 'tasks = { send = {} },'))
    for _, target in ipairs { 't._tasks', 't.', 't', '', 'u.rows' } do assert.equal('NOT_FOUND', import(target, '', '', {}).code) end
    deploy(module(3, nil, "tasks = { send = {} }, migrate = { [3] = function(ctx) ctx.db.rows:add('k', 1) return 'more' end },"))
    assert.equal('BUSY', import('t.rows', '', 'a', { { 'k', 1 } }).code)
  end)
end)
