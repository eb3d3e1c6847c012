-- Declared indexes through the machine alone: what `by`, `count` and `one` give is what a scan gives, after whatever commands do.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local OPEN = require 'spec.support.open_selector'
local seeds = require 'spec.support.seeds'
local snapshot = require 'spec.support.snapshot'

local declared = {
  tags = "tags = 'tags[]'", price = "price = 'price'", place = "place = { 'at.city', 'at.street' }",
  words = 'words = function(key, row) if row.code ~= 3 then return unpack(row.tags or {}) end end',
  plain = 'plain = function(key, row) return { type(key), row.price } end', code = "code = 'code'",
  mixed = 'mixed = function(key, row) if row.code == 1 and row.price ~= nil then return { row.price, "l" } end return row.price end',
  priced = "priced = { 'price', 'tags[]', 'key[1]' }", part = "part = 'key[2]'",
  each = 'each = { each = function(_, row) local out = { "x", "x" } for i, t in ipairs(row.tags or {}) do out[i] = {t, 1} end return out end }',
}

-- Does to a map what the list says; what is in a list of its own is done under pcall, and fails at its end if it begins with 'fail'.
local run = OPEN .. [[
local function run(ctx, items, steps)
  local function one(step)
    local verb, key, row, ttl = step[1], step[2], step[3], step[4]
    if verb == 'put' then items:put(key, row, ttl and { ttl = ttl } or nil)
    elseif verb == 'del' then items:del(key)
    elseif verb == 'take' then items:take(key)
    elseif verb == 'clear' then items:clear(open(ctx, key, true))
    elseif verb == 'update' then
      items:update(key, function(was) if was then was.price = row.price was.tags = row.tags end return was end)
    elseif verb == 'patch' and items:has(key) then
      local was = items:patch(key, { price = row.price, tags = row.tags }, { remove = not row.at and { 'price', 'at', 'code' } or nil })
      if type(was.price) == 'number' then items:add(key, 1, 'price') end
    elseif verb == 'try' then pcall(function() for i = 2, #step do one(step[i]) end end)
    elseif verb == 'fail' then error 'as it was told' end
  end
  for _, step in ipairs(steps) do one(step) end
end
]]

-- A service that is given the map by the other, and changes it.
local far = run .. "return { name = 'far', version = 1, commands = { run = function(ctx, steps) run(ctx, ctx.call 'm.items', steps) end } }"

-- The names in a set: in order, so that a seed does the same in each process.
local function sorted(names)
  local list = {}
  for name in pairs(names) do list[#list + 1] = name end
  table.sort(list)
  return list
end

-- A version that has some of these indexes. more: fields of the module.
local function module(version, names, more)
  local list = {}
  for i, name in ipairs(sorted(names)) do list[i] = declared[name] end
  return run .. ([=[
return { name = 'm', version = %d, state = { items = {
  row = '[tags:any[]] [price:any] [code:any] [at.city:any] [at.street:any] ...', index = { %s }, unique = { %s } } }, %s
]=]):format(version, table.concat(list, ', '), names.code and "'code'" or '', more or '') .. [[
  commands = {
    run = function(ctx, steps) run(ctx, ctx.db.items, steps) end,
    items = function(ctx) return ctx.db.items end,
    -- Runs turns[i] in the i-th turn of a loop. Returns the rows of the loop, and a scan of the map before it and after each turn.
    walk = function(ctx, name, value, opts, turns)
      local function scan() return ctx.db.items:list { keys = ctx.all, row = function(key, row) return { key, row } end } end
      local out, scans = {}, { scan() }
      for key, row in ctx.db.items:by(name, open(ctx, value ~= '' and value or nil), opts) do
        out[#out + 1] = { key, row }
        pcall(run, ctx, ctx.db.items, turns[#out] or {})
        scans[#scans + 1] = scan()
      end
      return { out, scans }
    end,
  },
  queries = {
    all = function(ctx)
      local out = {}
      for key, row in ctx.db.items:pairs() do out[#out + 1] = { key, row } end
      return out
    end,
    by = function(ctx, name, value, opts)
      local out = {}
      local all = value == ''
      if all then value = ctx.all else value = open(ctx, value) end
      for key, row in ctx.db.items:by(name, value, opts) do out[#out + 1] = { key, row } end
      return { out, ctx.db.items:count(name, value), all and { ctx.db.items:one(name) } or { ctx.db.items:one(name, value) } }
    end,
  } }
]]
end

-- --- the model -------------------------------------------------------------------------------------------------------------------------

local rank = { boolean = 1, number = 2, string = 3 }

local function less(a, b)
  if type(a) ~= type(b) then return rank[type(a)] < rank[type(b)] end
  if type(a) == 'boolean' then return not a and b end
  return a < b
end

local function before(a, b)
  for i = 1, math.max(#a, #b) do
    if a[i] == nil or b[i] == nil then return a[i] == nil and b[i] ~= nil end
    if a[i] ~= b[i] then return less(a[i], b[i]) end
  end
  return false
end

local function list(one) return type(one) == 'table' and one or { one } end

-- The keys that a row has in an index, each a list.
local keys = {
  tags = function(_, row)
    local out = {}
    for i, tag in ipairs(row.tags or {}) do out[i] = { tag } end
    return out
  end,
  price = function(_, row) return { row.price ~= nil and { row.price } or nil } end,
  place = function(_, row) return { row.at and row.at.city and row.at.street and { row.at.city, row.at.street } or nil } end,
  plain = function(key, row) return { { type(key) == 'table' and 'table' or type(key), row.price } } end,
  code = function(_, row) return { row.code ~= nil and { row.code } or nil } end,
}
function keys.priced(key, row)
  local out = {}
  for i, tag in ipairs(row.price ~= nil and row.tags or {}) do out[i] = { row.price, tag, list(key)[1] } end
  return out
end
function keys.part(key) return { list(key)[2] and { list(key)[2] } } end
function keys.each(_, row)
  local out = { { 'x' }, { 'x' } }
  for i, tag in ipairs(row.tags or {}) do out[i] = { tag, 1 } end
  return out
end
function keys.mixed(_, row) return { row.price ~= nil and { row.price, row.code == 1 and 'l' or nil } or nil } end
function keys.words(key, row) return row.code ~= 3 and keys.tags(key, row) or {} end

local function begins(key, with)
  for i = 1, #with do if key[i] ~= with[i] then return false end end
  return true
end

-- Returns the rows that `count` must count: those of a scan, in the order of the index, each once for every key of it that `fits` accepts.
local function found(rows, name, fits)
  local out = {}
  for _, one in ipairs(rows) do
    local seen = {}
    for _, key in ipairs(keys[name](one[1], one[2])) do
      local text = machine.pack(key)
      if fits(key) and not seen[text] then
        out[#out + 1] = { key, one }
      end
      seen[text] = true
    end
  end
  table.sort(out, function(a, b) return before(a[1], b[1]) or not before(b[1], a[1]) and before(list(a[2][1]), list(b[2][1])) end)
  for i, one in ipairs(out) do out[i] = one[2] end
  return out
end

-- Returns the rows that `by` must give: each of them once, at its first key; `reverse`: from the last one on, at its last key.
local function expected(all, reverse)
  local out, seen = {}, {}
  for i = reverse and #all or 1, reverse and 1 or #all, reverse and -1 or 1 do
    if not seen[all[i]] then out[#out + 1] = all[i] end
    seen[all[i]] = true
  end
  return out
end

local function has_twice(rows, name)
  local seen = {}
  for _, one in ipairs(rows) do
    for _, key in ipairs(keys[name](one[1], one[2])) do
      if seen[key[1]] then return true end
      seen[key[1]] = true
    end
  end
  return false
end

local function check(m, where, names)
  local rows = m:query('m.all')
  local function same(name, value, fits)
    if not names[name] then return end
    local got, err = m:query('m.by', name, value)
    assert(got, err and err.message)
    local all = found(rows, name, fits)
    local want = expected(all)
    local what = ('%s: by(%s, %s)'):format(where, name, machine.pack(value))
    assert.same(want, got[1], what)
    assert.equal(#all, got[2], what)
    if #all > #want then assert.same(expected(all, true), m:query('m.by', name, value, { map = true, reverse = true })[1], what) end
    assert.same(want[1] or {}, got[3], what)
    if #want % 4 == 3 then assert.same(got, snapshot.query(m, 'm.by', name, value), what) end
  end
  assert.is_false(names.code ~= nil and has_twice(rows, 'code'), where)
  for name in pairs(names) do same(name, '', function() return true end) end
  for _, tag in ipairs { 'a', 'a\0', 'ab', 'b' } do
    same('tags', tag, function(key) return key[1] == tag end)
    same('words', { prefix = tag }, function(key) return type(key[1]) == 'string' and key[1]:sub(1, #tag) == tag end)
  end
  same('price', { from = 2, to = 5 }, function(key) return rank[type(key[1])] == 2 and key[1] >= 2 and key[1] < 5 end)
  same('price', { to = 3 }, function(key) return less(key[1], 3) end)
  same('priced', 3, function(key) return key[1] == 3 end)
  same('priced', { 3, 'a' }, function(key) return begins(key, { 3, 'a' }) end)
  for _, with in ipairs { { 3 }, { 3, 'k' }, { 3, 'l' } } do -- as rows have keys 'k' and { 'l', 1 }
    same('mixed', with, function(key) return begins(key, with) end)
    same('mixed', { from = with }, function(key) return not before(key, with) end)
  end
  same('part', 1, function(key) return key[1] == 1 end)
  same('each', { 'a', 1 }, function(key) return begins(key, { 'a', 1 }) end)
  same('place', { 'Rome' }, function(key) return begins(key, { 'Rome' }) end)
  same('place', { prefix = { 'Rome', 'V' } }, function(key) return key[1] == 'Rome' and key[2]:sub(1, 1) == 'V' end)
  for _, code in ipairs { 3, 'c' } do same('code', code, function(key) return key[1] == code end) end
end

-- --- random histories --------------------------------------------------------------------------------------------------------------------

local function draw_row(random)
  local row = { map = true }
  if random(4) > 1 then
    row.tags = { n = 0 }
    for i = 1, random(4) - 1 do row.tags[i], row.tags.n = ({ 'a', 'a\0', 'ab', 'b', 7, true })[random(6)], i end
  end
  if random(5) > 1 then row.price = ({ 1, 2.5, 3, 5, -1, 'dear', false })[random(7)] end
  if random(3) > 1 then row.at = { city = ({ 'Rome', 'Ro', 'Rome\0' })[random(3)], street = ({ 'Via', 'V', '' })[random(3)] } end
  if random(3) == 1 then row.code = ({ 1, 2, 3, 'c', 'c\0' })[random(5)] end
  return row
end

local function draw_step(random, depth)
  local number, roll = random(9), random(20)
  local key = number > 7 and ({ 'k', { 'l', 1 } })[number - 7] or number
  if roll <= 9 then return { 'put', key, draw_row(random) } end
  if roll <= 12 then -- a few codes go round among rows that expire
    local row = draw_row(random)
    row.code = random(2)
    return { 'put', number % 4, row, random(4) * 10 }
  end
  if roll <= 14 then return { roll == 13 and 'update' or 'patch', key, draw_row(random) } end
  if roll == 15 then return { 'del', key } end
  if roll == 16 then return { 'take', key } end
  if roll == 17 and random(3) == 1 then return { 'clear' } end
  if roll <= 19 and depth == 0 then
    local steps = { 'try' }
    for i = 1, random(3) do steps[i + 1] = draw_step(random, 1) end
    if random(2) == 1 then steps[#steps + 1] = { 'fail' } end
    return steps
  end
  return random(6) == 1 and { 'fail' } or { 'del', key }
end

local every = { tags = true, price = true, place = true, words = true, plain = true, code = true, mixed = true, priced = true, part = true,
  each = true }

-- Some turns of both machines, which must agree; `names`: their indexes.
local function live(random, both, names, where, turns)
  for turn = 1, turns or random(15) do
    local steps = {}
    for i = 1, random(3) do steps[i] = draw_step(random, 0) end
    local due, mount = random(4) == 1, random(4) == 1 and 'far' or 'm'
    for _, one in ipairs(both) do
      one.now = one.now + (turn % 3) * 10
      one:call(mount .. '.run', steps)
      if due then one:due() end
    end
    check(both[1], ('%s, turn %d'):format(where, turn), names)
    assert.equal(both[1]:digest(), both[2]:digest())
  end
end

-- Returns the rows that a loop must give while the map changes: in the order of the first scan, each as the latest scan has it, provided
-- that it still has a selected key.
local function expected_while_changing(scans, name, fits, reverse)
  local entries, out, given = found(scans[1], name, fits), {}, {}
  for i = 1, #entries do
    local key = machine.pack(entries[reverse and #entries + 1 - i or i][1])
    for _, now in ipairs(scans[#out + 1] or {}) do
      if not given[key] and machine.pack(now[1]) == key and #found({ now }, name, fits) > 0 then out[#out + 1], given[key] = now, true end
    end
  end
  return out
end

-- Takes a snapshot of a machine, and goes on with the one that it gives.
local function renew(disk, m, where)
  local taken, why = snapshot.take(m, disk, 'a')
  assert.equal('OK', taken, where .. why)
  local built, wrong = snapshot.build(disk, 'a')
  assert.is_truthy(built, wrong)
  assert.equal(m:digest(), built:digest())
  return built
end

local function deploy(m, text)
  local bundle, why = machine.bundle('m', text)
  assert.is_string(bundle, why)
  local ok, value = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. bundle)
  if ok then return value end
  return nil, value
end

local function abort(m)
  local facts = { kind = 'machine', mount = 'm', expect = m:code_hash 'm', undeploy = false, abort = true }
  return m:entry(8, machine.pack(facts))
end

-- Why the last deploy that waited has failed.
local function why_failed(m)
  local out = core.buffer()
  machine.C.machine_pack_info(m.m, out)
  return machine.unpack(core.buffer_text(out)).migration.failed.message
end

-- One entry of those that a deploy needs.
local function step(both)
  for _, one in ipairs(both) do one:entry(9, machine.pack '') end
end

-- Ends what a deploy has left to do.
local function finish(m)
  while m:status().sweeping or m:status().migrating do m:entry(9, machine.pack(core.ffi.string(m:status().migrating_mount))) end
end

local format = [[
return { name = 'plain', version = 1,
  write = function(out, view)
    for mount, name, map in view:maps() do
      if name ~= 'items' then error('a map of the host: ' .. name) end
      for key, value, expires in map:pairs() do out:pack { mount, name, key, value, expires or 0 } end
    end
  end,
  read = function(inp, ctx)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      ctx.db[row[1] ][row[2] ]:put(row[3], row[4], row[5] > 0 and { expires = row[5] } or nil)
    end
  end }]]

describe('an index', function()
  it('gives what a scan gives, whatever commands did: random histories, on two machines, over snapshots', function()
    snapshot.with_disk(function(disk)
      for seed in seeds.each(seeds.range(20)) do
        local random = core.random(seed)
        local both = { machine.new { m = module(1, every), far = far }, machine.new { m = module(1, every), far = far } }
        for _, one in ipairs(both) do if seed % 3 == 0 then one:entry(3, assert(machine.format(format))) end end
        for part = 1, 4 do
          live(random, both, every, ('seed %d.%d'):format(seed, part))
          both[1] = renew(disk, both[1], 'seed ' .. seed)
        end
      end
    end)
  end)

  it('gives each row that is still selected once, when the loop itself changes rows', function()
    local function any() return true end
    local loops = { { 'price', '', any }, { 'tags', '', any }, { 'each', '', any }, { 'plain', '', any },
      { 'price', { from = 2, to = 5 }, function(key) return type(key[1]) == 'number' and key[1] >= 2 and key[1] < 5 end },
      { 'priced', 3, function(key) return key[1] == 3 end }, { 'place', { 'Rome' }, function(key) return key[1] == 'Rome' end },
      { 'words', { prefix = 'a' }, function(key) return type(key[1]) == 'string' and key[1]:sub(1, 1) == 'a' end } }
    local m = machine.new { m = module(1, every) }
    for seed = 1, 2 + seeds.some(40) do
      local random = core.random(seed)
      for _, loop in ipairs(loops) do
        local name, value, fits, reverse, turns = loop[1], loop[2], loop[3], random(2) == 1, {}
        for key = 1, 7 do
          m:call('m.run', { { 'put', key, draw_row(random) } })
          turns[key] = { draw_step(random, 0), draw_step(random, 0), draw_step(random, 0) }
        end
        local got = assert(m:call('m.walk', name, value, { map = true, reverse = reverse }, turns))
        assert.same(expected_while_changing(got[2], name, fits, reverse), got[1], ('seed %d, index %s'):format(seed, name))
      end
    end
  end)

  it('skips a row whose key the loop has changed, under runtime 2', function()
    for runtime, count in pairs { [2] = 1, [3] = 2 } do
      local m = machine.new { runtime = runtime, m = (module(1, { price = true }):gsub('ctx%.all', 'nil')) }
      m:call('m.run', { { 'put', 1, { price = 1 } }, { 'put', 2, { price = 2 } } })
      assert.equal(count, #m:call('m.walk', 'price', '', { map = true }, { { { 'put', 2, { price = 3 } } } })[1])
    end
  end)

  it('stays right through versions that add, change and drop indexes, change rows, or see them otherwise', function()
    local migrate = [[ migrate = { [%d] = function(ctx)
        for key, row in ctx.db.items:pairs() do
          if row.tags and row.tags[1] then table.remove(row.tags) ctx.db.items:put(key, row, 'keep_expiry') return 'more' end
        end
      end }, ]]
    snapshot.with_disk(function(disk)
      for seed in seeds.each(seeds.range(20)) do
        local random, names, upgrades = core.random(seed), { tags = true }, false
        local both = { machine.new { m = module(1, names), far = far }, machine.new { m = module(1, names), far = far } }
        for version = 2, 7 do
          local where, wanted = ('seed %d, version %d'):format(seed, version), {}
          live(random, both, names, where)
          local lazy = upgrades or random(4) == 1
          for _, name in ipairs(sorted(every)) do wanted[name] = random(2) == 1 or nil end
          local more = (random(3) == 1 and migrate:format(version) or '') .. (lazy and ([[ upgrade_row = function(map, key, row, from)
              row.price, row.code = (tonumber(row.code or 0) or 0) %% %d, nil
              return row
            end, ]]):format(version) or '')
          local text = module(version, wanted, more)
          for i, one in ipairs(both) do
            local good, err = deploy(one, text)
            assert(good or err.code == 'EXISTS' and wanted.code and has_twice(one:query 'm.all', 'code'), where .. (err and err.message or ''))
            if i == 1 and random(3) == 1 then both[1] = renew(disk, both[1], where) end
            finish(both[i])
          end
          if both[1]:query('tidelock.code')[2].version == version then names, upgrades = wanted, lazy end
          check(both[1], where, names)
          assert.equal(both[1]:digest(), both[2]:digest())
        end
      end
    end)
  end)

  it('stays right while the next version waits for its indexes, and the one in force serves', function()
    local ways = {}
    snapshot.with_disk(function(disk)
      for seed in seeds.each(seeds.range(20)) do
        local random, names, upgrades = core.random(seed), { tags = true }, false
        machine.C.machine_sweep_rows = random(5)
        local both = { machine.new { m = module(1, names), far = far }, machine.new { m = module(1, names), far = far } }
        for version = 2, 6 do
          local where, wanted = ('seed %d, version %d'):format(seed, version), {}
          live(random, both, names, where)
          local lazy = upgrades or random(4) == 1
          for _, name in ipairs(sorted(every)) do wanted[name] = random(2) == 1 or nil end
          local text = module(version, wanted, lazy and ([[ upgrade_row = function(map, key, row, from)
              row.price = (tonumber(row.code or 0) or 0) %% %d
              return row
            end, ]]):format(version) or '')
          local good, err
          for _, one in ipairs(both) do good, err = deploy(one, text) end
          ways.waits = (ways.waits or 0) + (both[1]:status().waiting and 1 or 0)
          local aborted = false
          while both[1]:status().waiting do
            local roll = random(12)
            if roll <= 5 then live(random, both, names, where, 1)
            elseif roll == 6 then both[1] = renew(disk, both[1], where)
            elseif roll == 7 and random(4) == 1 then
              aborted = true
              for _, one in ipairs(both) do assert(abort(one)) end
            else step(both) end
            assert.equal(both[1]:digest(), both[2]:digest(), where)
          end
          local there = good and both[1]:query('tidelock.code')[2].version == version -- 'far' is first
          local how = not good and 'refused' or there and 'done' or aborted and 'aborted' or 'failed'
          ways[how] = (ways[how] or 0) + 1
          if how == 'done' then names, upgrades = wanted, lazy
          elseif how == 'refused' then -- so few rows that the deploy itself looked at all of them
            assert(err.code == 'EXISTS' and wanted.code and has_twice(both[1]:query 'm.all', 'code'), where)
          elseif how == 'failed' then
            assert(wanted.code and has_twice(both[1]:query 'm.all', 'code'), where)
            assert.matches('the row .* cannot be indexed: .*the row .* has the code .+ already', why_failed(both[1]))
          end
          check(both[1], where, names)
          for _, one in ipairs(both) do finish(one) end
          check(both[1], where, names)
          assert.equal(both[1]:digest(), both[2]:digest())
        end
      end
    end)
    machine.C.machine_sweep_rows = machine.C.MACHINE_SWEEP_ROWS
    if seeds.some(20) < 10 then return pending(seeds.TOO_FEW) end
    for _, way in ipairs { 'waits', 'done', 'aborted', 'failed' } do assert((ways[way] or 0) > 1, way) end
  end)
end)
