-- Snapshots that are whole, and whose host rows say what no machine writes: one is refused with a sentence, or it goes on with it.
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local snapshot = require 'spec.support.snapshot'
local ffi = core.ffi
local C = core.load('state/tree.h', 'state/view.h', 'state/key.h', 'tools/sim/disk/sim_disk.h', 'machine/snapshot/compare.h')

local pack = machine.pack

-- Version 2 has moved some of its rows when the snapshot is taken.
local function service(version, more)
  return ([[
  local m = { name = 'm', version = %d, state = { rows = 'map', old = 'map' }, commands = {}, queries = {}, timers = {} }
  function m.commands.put(ctx, k, v, ms) ctx.db.rows:put(k, v, ms and { ttl = ms }) end
  function m.commands.arm(ctx, ms) return ctx.after(ms, 'ring', 'a') end
  function m.commands.cancel(ctx, id) return ctx.cancel(id) end
  function m.commands.id(ctx) return ctx.id() end
  function m.commands.clear(ctx) ctx.db.rows:clear(ctx.all) end
  function m.queries.all(ctx) local n = 0 for _, v in ctx.db.rows:pairs() do n = n + #tostring(v) end return n end
  function m.timers.ring(ctx, a) ctx.db.rows:add('rung', 1) end
  function m.on_expire(ctx, map, k, v) ctx.db.rows:add('expired', 1) end
  function m.on_session_end(ctx, session) ctx.db.rows:add('ended', 1) end
  function m.upgrade_row(map, key, value, from) return value end
  %s
  return m]]):format(version, more or '')
end

local policy = [[
  return { name = 'p', version = 1, state = { seen = 'map' }, every = '5s',
    observe = function(ctx, event) ctx.db.seen:put(event.id, event.kind) end,
    review = function(ctx, view) ctx.db.seen:add('n', 1) return { wait = 1000, why = 'later' } end,
    admit = function() return true end }]]

local function deploy(m, mount, text)
  local expect = ''
  for _, one in ipairs((m:query('tidelock.code'))) do if one.mount == mount then expect = one.hash end end
  return m:entry(8, pack { kind = 'machine', mount = mount, expect = expect } .. assert(machine.bundle(mount, text)))
end

-- Everything that the host keeps rows of. more: 'migrates' or 'waits', of a deploy that goes on
local function rich(more)
  local m = membership.new { 1, 2, 3, policy = policy }
  for _, mount in ipairs { 'a', 'b' } do assert(m:entry(3, assert(machine.bundle(mount, service(1))))) end
  m:entry(3, pack { 1, 'machine', 'late', 'module', { { 'module', 'return 1' } } }) -- refused
  m:observe { leader = 1, [2] = { silent = m.now }, [3] = { lag = 7 } }
  m:ask('operator', { op = 'add', id = 4, address = '127.0.0.1:7304' })
  assert(m:join(4))
  m:carry_out()
  m:ask('operator', { op = 'add', id = 6, address = 'h:6' })
  m:ask('operator', { op = 'replace', id = 2, with = 5, address = 'h:5' }, { why = 'old' })
  for i = 1, 3 do
    m:call('a.put', i, 'x', i * 1000)
    m:call('a.arm', i * 1000)
    m:call('b.id')
    local session = m:session('open', 5000 * i)
    for seq = 1, 3 do m:ticket(session, seq, 1, 'a.put', 'by' .. i, seq) end
  end
  m.now = m.now + 1500
  m:call('a.put', 1, 'another', 9000) -- the first has run out, and nobody was told yet
  deploy(m, 'b', service(2))
  if more == 'waits' then
    assert(deploy(m, 'a', (service(2):gsub("rows = 'map'", 'rows = { index = { text = function(_, v) return tostring(v) end } }'))))
    m:entry(9, pack '')
    assert.is_true(m:status().waiting)
  elseif more == 'migrates' then
    assert(deploy(m, 'a', service(2, [[m.migrate = { [m.version] = function(ctx)
      local n = ctx.db.old:add('step', 1)
      ctx.db.rows:put('moved' .. n, n)
      return n < 4 and 'more' or nil
    end }]])))
    m:entry(9, pack 'a')
  else
    m:ask('operator', { op = 'transfer', id = 3 })
  end
  m:ask('operator', { op = 'promote', id = 4 }, { force = true })
  return m
end

-- All that may come after it.
local function go_on(m)
  setmetatable(m, membership)
  m.members, m.leads = { { id = 1 }, { id = 2 }, { id = 3 } }, 1
  local function look()
    m:membership()
    m:history()
    m:status()
    m:query('tidelock.code')
    m:query('a.all')
  end
  look()
  m:entry(1, '')
  m:observe { leader = 3, [1] = { silent = m.now } }
  m:call('a.id')
  m:call('b.id')
  m:call('a.cancel', 1)
  m:call('a.put', 2, 'x')
  m:call('b.put', 2, 'x', 10)
  for i = 1, 4 do m:entry(9, pack 'a') m.now = m.now + 400 m:due() if i == 1 then look() end end
  m:limit('sessions', 1)
  m:session('open', 1000)
  m.term = 2
  m:entry(1, '')
  for _ = 1, 8 do
    m.now = m.now + 4000
    m:due()
    m:observe { leader = 1 }
  end
  m:ask('operator', { op = 'demote', id = 3 })
  m:configure { { id = 1 }, { id = 2 }, { id = 3 }, { id = 5, roles = membership.LEARNER } }
  look()
  m:call('a.clear')
  m:call('b.clear')
  for _, mount in ipairs { 'a', 'b' } do
    for _, flag in ipairs { 'abort', 'undeploy' } do
      local expect = ''
      for _, one in ipairs((m:query('tidelock.code')) or {}) do if one.mount == mount then expect = one.hash end end
      m:entry(8, pack { kind = 'machine', mount = mount, expect = expect, [flag] = true })
    end
  end
  m:undeploy()
  look()
  m.now = m.now + 1e9
  m:due()
  for _ = 1, 60 do if m:status().sweeping then m:entry(9, pack '') end end -- as a leader does
  assert.is_false(m:status().sweeping)
end

local function tree_of(m) return ffi.cast('struct tree **', m.m)[0] end -- its first field

-- Puts a row, or takes it away, behind the machine's back. -> what was there
local function put(m, key, value)
  local tree, old = tree_of(m), ffi.new('struct slice[1]')
  local was = C.tree_get(tree, core.slice(key), old) and core.text(old[0]) or nil
  if value then C.tree_put(tree, core.slice(key), core.slice(value)) else C.tree_del(tree, core.slice(key)) end
  C.tree_commit(tree)
  return was
end

-- The rows of the host, or of services.
local function rows_of(m, host)
  local rows, view = {}, C.tree_view(tree_of(m))
  local first, last = '\0\0\0\2', '\0\0\0\16' -- not the limits: each has a range
  local cursor = C.view_cursor_open(view, core.slice(host and first or last), core.slice(host and last or ''), false)
  local key, value = ffi.new('struct slice[1]'), ffi.new('struct slice[1]')
  while C.view_cursor_next(cursor, key, value) do rows[#rows + 1] = { key = core.text(key[0]), value = core.text(value[0]) } end
  C.view_cursor_close(cursor)
  C.tree_view_release(tree_of(m), view)
  return rows
end

-- Another value in place of one: of another type, absurd, cut short, longer, or with one element of a list changed.
local function another_value(random, value)
  local any = { pack(nil), pack(true), pack(7), pack(-1), pack(2 ^ 60), pack(1.5), pack 'x', pack {}, pack { 1, 2, 3 }, pack { a = 1 }, '',
    value:sub(1, -2), value .. '\0', ('\255'):rep(#value) }
  local good, list = pcall(machine.unpack, value)
  if not good or type(list) ~= 'table' or #list == 0 or random(4) == 1 then return any[random(#any)] end
  list.n = #list
  list[random(#list)] = ({ 2 ^ 60, 'x', -1, true, {}, ('long'):rep(100), 0 })[random(7)]
  return pack(list)
end

local function another_key(random, key)
  local text, number, head = core.buffer(), core.buffer(), key:sub(1, 4)
  C.key_append_text(text, core.slice 'zz')
  C.key_append_number(number, 2 ^ 60)
  local t, n = core.buffer_text(text), core.buffer_text(number)
  local any = { t, n, n .. t, t .. n, t .. t, key:sub(5) .. t, key:sub(5) .. n, key:sub(5, -2), n .. n .. n }
  return head .. any[random(#any)]
end

-- Changes rows, takes a snapshot, and has all as it was. True: it was refused.
local function try(m, changes)
  local disk, old = C.sim_disk_new(1), {}
  for i, change in ipairs(changes) do old[i] = { change[1], put(m, change[1], change[2]) } end
  local status = snapshot.take(m, disk, 'a')
  for i = #old, 1, -1 do put(m, old[i][1], old[i][2]) end
  local refused = status ~= 'OK'
  if not refused then
    local built, why = snapshot.build(disk, 'a')
    if built then go_on(built) else assert.is_true(#why > 20, why) end
    refused = not built
  end
  disk.free(disk)
  return refused
end

describe('a snapshot with rows that no machine writes', function()
  before_each(function() C.machine_sweep_rows = 3 end)
  after_each(function() C.machine_sweep_rows = C.MACHINE_SWEEP_ROWS end)

  for more, when in pairs { [false] = '', migrates = ', while a migration goes on', waits = ', while a version waits for its indexes' } do
    it('is refused, or goes on' .. when, function()
      local m, random, refused = rich(more), core.random(7), 0
      assert.is_false(try(m, {}))
      for _, row in ipairs(rows_of(m, true)) do
        for _ = 1, seeds.most(4) do
          local kind, other = random(5), another_key(random, row.key)
          refused = refused + (try(m, kind == 1 and { { row.key } } or kind == 2 and { { row.key }, { other, row.value } }
            or kind == 3 and { { other, row.value } } or { { row.key, another_value(random, row.value) } }) and 1 or 0)
        end
      end
      assert.is_true(refused > 25 * seeds.most(4), refused .. ' refused')
      assert.is_false(try(m, {}))
    end)
  end

  it('is refused where it leaves more to be taken away than there is', function()
    local m, key = rich(), core.buffer()
    C.key_append_text(key, core.slice 'swept')
    assert.is_true(try(m, { { '\0\0\0\12' .. core.buffer_text(key), pack(2 ^ 53) } }))
  end)

  it('is refused for a key or value that no service can have', function()
    local m = rich()
    local row = rows_of(m, false)[1]
    for _, value in ipairs { '\203\127\248\0\0\0\0\0\0', '\145\192', '\129\1\1', '\207\255\0\0\0\0\0\0\0', '\147\162\1v\161x\1' } do
      assert.is_true(try(m, { { row.key, value } }))
    end
    for _, key in ipairs { '\9', '\4open', '\3short' } do assert.is_true(try(m, { { row.key:sub(1, 4) .. key, '\1' } })) end
  end)
end)

describe('what another node tells of its rows', function()
  it('is nonsense with a key that no row has', function()
    local m, NONSENSE = rich(), tonumber(C.COMPARE_NONSENSE)
    local frozen = snapshot.freeze(m)
    for _, key in ipairs { '\3\255\248\0\0\0\0\0\0', '\3\255\240\0\0\0\0\0\0', '\3short', '\4open', '\9' } do
      local told = core.slice(pack { true, { { '\0\0\0\0' .. key, 1, 2 } } })
      assert.equal(NONSENSE, tonumber(C.compare_with(frozen, core.buffer(), core.buffer(), told, core.buffer())))
    end
    snapshot.thaw(m, frozen)
  end)
end)
