-- What a deploy does with maps that its module no longer declares: `was`, the record of removed rows, drop and keep_rows.
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'
local C, ffi = machine.C, require 'spec.support.core'.ffi

local ROWS = 23

local function module(version, state, more)
  return ([[
local m = { name = 'm', version = %d, state = { %s }, commands = {}, queries = {} }
function m.commands.put(ctx, map, key, value, ttl) ctx.db[map]:put(key, value, ttl and { ttl = ttl }) end
function m.queries.len(ctx, map) return ctx.db[map]:len() end
function m.queries.by(ctx, map, name, value)
  local out = {}
  for key in ctx.db[map]:by(name, value) do out[#out + 1] = key end
  return out
end
%s
return m]]):format(version, state, more or '')
end

describe('a deploy', function()
  local m
  local first = module(1, "old = { row = '[g:any] ...', index = { g = 'g' } }, spare = 'map'")

  local function change(facts, text)
    facts.kind, facts.mount, facts.expect = 'machine', 'm', m:code_hash 'm'
    local ok, value = m:entry(8, machine.pack(facts) .. (text and assert(machine.bundle('m', text)) or ''))
    if ok then return value end
    return nil, value
  end

  -- Applies the entries that a leader would add. Every state on the way must be a valid snapshot.
  local function finish()
    while true do
      snapshot.with_disk(function(disk)
        assert(snapshot.take(m, disk, 'a'))
        assert(snapshot.build(disk, 'a'))
      end)
      if not (m:status().sweeping or m:status().migrating) then return end
      m:entry(9, machine.pack(ffi.string(m:status().migrating_mount)))
    end
  end

  local function rows() return m:query 'tidelock.code'[1].rows end
  local function removed() return m:query('tidelock.code', 'm', 'removed') end

  before_each(function()
    C.machine_sweep_rows = 5
    m = machine.new { m = first }
    for i = 1, ROWS do m:call('m.put', 'old', i, { g = i % 4, v = i }) end
  end)
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  it('keeps the rows, indexes and expiry times of a renamed map, in one entry', function()
    local state = "new = { was = 'old', row = '[g:any] ...', index = { g = 'g' } }"
    m:call('m.put', 'old', 100, { g = 9 }, 1000)
    assert.is_false(assert(change({ keep_rows = true }, module(2, state))).migrating)
    assert.same({ 4, 8, 12, 16, 20 }, m:query('m.by', 'new', 'g', 0))
    assert.is_nil(removed())
    finish()
    assert(change({ keep_rows = true }, module(3, state)))
    assert.same({ new = ROWS + 1 }, rows())
    m.now = m.now + 2000
    m:due()
    assert.same({ new = ROWS }, rows())
    m = machine.new { m = module(3, state) }
    assert.same({ new = 0 }, rows())
  end)

  it('builds a new index of a renamed map in steps, also for the same version', function()
    assert(change({}, (first:gsub('version = 1', 'version = 2'))))
    local migrate = 'm.migrate = { [2] = function() error "it ran" end }'
    assert.is_true(assert(change({ any_version = true },
      module(2, "new = { was = 'old', row = '[v:any] ...', unique = { 'v' } }", migrate))).migrating)
    finish()
    assert.same({ 7 }, m:query('m.by', 'new', 'v', 7))
    assert.same({ new = ROWS }, rows())
  end)

  it('gives the old name back if it fails', function()
    m:call('m.put', 'old', 99, { g = 9, v = 1 })
    assert(change({}, module(2, "new = { was = 'old', row = '[g:any] [v:any] ...', index = { g = 'g' }, unique = { 'v' } }")))
    finish()
    assert.is_nil(change({}, module(2, "new = { was = 'old', row = '[g:any] ...', index = { g = 'g' } }",
      'm.migrate = { [m.version] = function() error "no" end }')))
    assert.same({ old = ROWS + 1, spare = 0 }, rows())
    assert.same({ 99 }, m:query('m.by', 'old', 'g', 9))
  end)

  it('refuses a `was` that is unclear, or too new for the cluster', function()
    assert.matches('has both maps', select(2, change({}, module(2, "spare = { was = 'old' }"))).message)
    assert.same({ old = ROWS, spare = 0 }, rows())
    for state, why in pairs { ["a = { was = 'a' }"] = 'still has', ["a = { was = 'b' }, b = 'map'"] = 'still has',
      ["a = { was = 'c' }, b = { was = 'c' }"] = 'the same was', ['a = { was = 1 }'] = 'former name',
      ["a = { was = 'b@c' }"] = 'former name' } do
      assert.matches(why, select(2, machine.bundle('m', module(2, state))))
    end
    assert.matches("no field 'was'", machine.refusal(module(2, "a = { was = 'b' }"), 2))
  end)

  it('records the rows that it removes, until the next deploy', function()
    local at = m.index
    assert(change({ drop = { 'old' } }, module(2, "other = 'map'")))
    assert.same({ at = at, rows = { old = ROWS } }, removed())
    finish()
    assert(change({}, module(3, "other = 'map'")))
    assert.is_nil(removed())
  end)

  it('refuses to remove rows that it does not name, and lists them all', function()
    m:call('m.put', 'spare', 1, 1)
    local second = module(2, "other = 'map'")
    assert.same({ code = 'CONFLICT', message = 'this would remove m.old with 23 rows and m.spare with 1 row, so nothing was changed; keep the '
      .. 'map, name it in `was` if it was renamed, or delete its rows with --drop old --drop spare' }, select(2, change({}, second)))
    assert.matches('remove m.spare with 1 row, .* with %-%-drop spare$', select(2, change({ drop = { 'old' } }, second)).message)
    assert.equal('BAD_REQUEST', select(2, change({ drop = 'old' }, second)).code)
    assert.same({ old = ROWS, spare = 1 }, rows())
    assert(change({ drop = { 'spare', 'absent', 'other', 'old' } }, second))
    assert.same({ other = 0 }, rows())
  end)

  it('refuses to remove the values of variables', function()
    m = machine.new { m = module(1, '', 'm.vars = { turn = 1 }') }
    assert.matches('m.vars with 1 row %(the values of its variables%).* %-%-drop vars$', select(2, change({}, module(2, ''))).message)
    assert(change({ drop = { 'vars' } }, module(2, '')))
  end)

  it('sees a row that was written while it waited, and remembers what it may drop', function()
    local second = module(2, "old = { row = '[v:any] ...', unique = { 'v' } }")
    assert.is_true(assert(change({}, second)).migrating)
    m:call('m.put', 'spare', 1, 1)
    finish()
    assert.matches('would remove m.spare with 1 row,', m:info().migration.failed.message)
    assert.is_true(assert(change({ drop = { 'spare' } }, second)).migrating)
    finish()
    assert.same({ old = ROWS }, rows())
  end)

  for _, step in ipairs { 10, 100 } do
    local function moving(left)
      return module(2, "new = 'map'", ([[m.migrate = { [2] = function(ctx)
        for key, row in ctx.db.old:pairs(ctx.all, { limit = %d }) do
          if key > ROWS - %d then return end
          ctx.db.new:put(key, row)
          ctx.db.old:del(key)
        end
        if ctx.db.new:len() < ROWS then return 'more' end
      end }]]):gsub('ROWS', ROWS):format(step, left))
    end

    it(('is undone if migrate leaves rows behind, in steps of %d'):format(step), function()
      local _, err = change({}, moving(2))
      finish()
      assert.matches('m.old with 2 rows, .* let migrate empty the map, .* %-%-drop old$', (err or m:info().migration.failed).message)
      assert.same({ old = ROWS, spare = 0 }, rows())
      assert(change({ drop = { 'old' } }, moving(2)))
      finish()
      assert.same({ new = ROWS - 2 }, rows())
    end)

    it(('needs no drop if migrate leaves only expired rows, in steps of %d'):format(step), function()
      m:call('m.put', 'old', 100, {}, 10)
      m.now = m.now + 1000
      assert(change({}, moving(0)))
      finish()
      assert.same({ new = ROWS }, rows())
    end)
  end

  it('removes rows unasked under runtime 9', function()
    m = machine.new { m = first, runtime = 9 }
    m:call('m.put', 'old', 1, {})
    assert(change({}, module(2, "other = 'map'")))
    assert.same({ other = 0 }, rows())
  end)

  it('with keep_rows fails if a map that would go has rows', function()
    assert.matches('would remove m.old with 23 rows', select(2, change({ keep_rows = true }, module(2, "spare = 'map'"))).message)
    assert.equal('CONFLICT', select(2, change { keep_rows = true, undeploy = true }).code)
    assert.equal(ROWS, m:query('m.len', 'old'))
    assert(change({ keep_rows = true }, module(2, "old = { row = '[g:any] ...', index = { g = 'g' } }")))
  end)

  it('with keep_rows sees a row that was written while its indexes were built', function()
    assert.is_true(assert(change({ keep_rows = true }, module(2, "old = { row = '[v:any] ...', unique = { 'v' } }"))).migrating)
    m:call('m.put', 'spare', 1, 1)
    finish()
    assert.same({ old = ROWS, spare = 1 }, rows())
    assert.matches('would remove m.spare with 1 row,', m:info().migration.failed.message)
  end)
end)
