-- `migrate` as a table of functions by version (script/module/migrations.h), and its results in edition 2.
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'

-- step(name, n) notes each of its n runs in the row `log`.
local function module(version, fields)
  return ([[local function step(name, n)
      return function(ctx)
        ctx.db.rows:put('log', (ctx.db.rows:get('log') or '') .. name)
        ctx.emit('ran', name)
        return ctx.db.rows:add(name, 1) < (n or 1) and 'more' or nil
      end
    end
    return { name = 'm', version = %d, state = { rows = 'map' }, queries = { log = function(ctx) return ctx.db.rows:get('log') end }, %s }]])
    :format(version, fields or '')
end

local function deploy(m, ...)
  return m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. assert(machine.bundle('m', module(...), 9)))
end

-- Ends a migration, with a restart from a snapshot before each step.
local function finish(m)
  snapshot.with_disk(function(disk)
    for i = 1, 20 do
      if not m:query('tidelock.code')[1].migrating then break end
      assert.equal('OK', (snapshot.take(m, disk, 's' .. i)))
      m = assert(snapshot.build(disk, 's' .. i))
      m:entry(9, machine.pack 'm')
    end
  end)
  return m
end

describe('a table migrate', function()
  it('runs each function above the old version once, in order and in one entry', function()
    local m, fields = machine.new { m = module(2) }, "migrate = { [10] = step 'c', [2] = step 'x', [3] = step 'a', [7] = step 'b' }"
    assert.is_false(select(2, deploy(m, 10, fields)).migrating)
    assert.equal('abc', m:query 'm.log')
    assert(deploy(m, 11, fields))
    assert.equal('abc', m:query 'm.log')
  end)

  it("continues with the function that has returned 'more', also after a restart", function()
    local m = machine.new { m = module(1) }
    assert(deploy(m, 5, "migrate = { [2] = step('a', 2), [3] = step 'b', [4] = step('c', 3), [5] = step 'd' }"))
    assert.equal('aabcccd', finish(m):query 'm.log')
  end)

  it('is undone whole, and starts again at the next deploy', function()
    for _, steps in ipairs { 1, 3 } do
      local m, fields = machine.new { m = module(1) }, "migrate = { [2] = step 'a', [3] = step('b', %d), [4] = %s }"
      deploy(m, 4, fields:format(steps, "function() error 'no' end"))
      if steps == 1 then assert.same({}, m.events) end
      m = finish(m)
      assert.is_nil((m:query 'm.log'))
      assert(deploy(m, 4, fields:format(2, "step 'c'")))
      assert.equal('abbc', finish(m):query 'm.log')
    end
  end)

  it('has no entries that can never run', function()
    for _, entry in ipairs { "step 'a'", "[4] = step 'a'", "[2.5] = step 'a'", "['2'] = step 'a'", '[2] = true' } do
      assert.matches('migrate has an entry that can never run', machine.refusal(module(3, 'migrate = { ' .. entry .. ' }')))
    end
  end)

  it('needs runtime 5', function()
    assert.matches('migrate must be a function', machine.refusal(module(2, "migrate = { [2] = step 'a' }"), 4))
  end)
end)

describe('in new code, migrate', function()
  it("returns no boolean, and no string but 'more'", function()
    for result, is_slip in pairs { ['true'] = true, ['false'] = true, ["'again'"] = true, ['nil'] = false, ['5'] = false } do
      local fields = ("migrate = { [2] = function(ctx) step('a')(ctx) return %s end }"):format(result)
      assert(deploy(machine.new { m = module(1), runtime = 9 }, 2, fields))
      local m = machine.new { m = module(1) }
      local ok, err = deploy(m, 2, fields)
      assert.equal(is_slip, not ok, result)
      assert.equal(not is_slip and 'a' or nil, (m:query 'm.log'))
      if is_slip then assert.matches("return 'more' to continue", err.message) end
    end
  end)

  it('is no function, which would run at every version', function()
    assert.matches('migrate must be a table by version', select(2, machine.bundle('m', module(2, "migrate = step 'a'"))))
    assert.matches('write migrate = { %[N%] =', machine.refusal(module(2, "migrate = step 'a'"), 10))
  end)
end)

it('a function migrate of runtime 9 ends under runtime 10, and its module keeps loading', function()
  local m = machine.new { m = module(1), runtime = 9 }
  assert(deploy(m, 2, "migrate = step('a', 3)"))
  assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(10)))
  assert.equal('aaa', finish(m):query 'm.log')
end)
