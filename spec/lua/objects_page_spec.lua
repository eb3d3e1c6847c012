-- Runs the plain program and the service of lua/help/objects.md, and checks what the page says about their costs.
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local file = assert(io.open 'lua/help/objects.md')
local PAGE = file:read '*a'
file:close()

local blocks = {}
for code in PAGE:match '\n## The plain program\n(.-)\n## Limits of one variable\n':gmatch '```lua\n(.-)```' do table.insert(blocks, code) end
local PLAIN = blocks[1] .. 'return drive\n'
local SERVICE = table.concat(blocks, '\n', 2) .. 'return drive\n'

local function extend(source, code) return (source:gsub('return drive\n$', code .. '\nreturn drive')) end

-- The status reports only what commands spend.
local ALL_COMMANDS = extend(SERVICE, [[
  for name, query in pairs(drive.queries) do drive.commands[name] = query end
  drive.queries = {}]])

-- In this order, each of the calls succeeds on a filled drive.
local CALLS = {
  { name = 'mkdir', kinds = { 'folder', 'folder' }, args = { 'new', 'folder1' } },
  { name = 'children', kinds = { 'folder' }, args = { 'folder1' } },
  { name = 'create', kinds = { 'folder', 'name', 'text' }, args = { 'folder1', 'new', 'text' } },
  { name = 'edit', kinds = { 'folder', 'name', 'text' }, args = { 'folder1', 'file1', 'other text' } },
  { name = 'list', kinds = { 'folder' }, args = { 'folder1' } },
  { name = 'link', kinds = { 'folder', 'name', 'folder', 'name' }, args = { 'folder1', 'file1', 'folder2', 'new' } },
  { name = 'unlink', kinds = { 'folder', 'name' }, args = { 'folder1', 'file2' } },
}
local VALUES = { folder = { 'root', 'a', 'ab', 'b', 'c' }, name = { 'x', 'y', 'z' }, text = { '', 'one', 'two', 'three' } }

local function pick(list) return list[math.random(#list)] end

local function costs(files)
  local m = machine.new { drive = ALL_COMMANDS }
  for i = 1, files / 10 do
    m:cost('drive.mkdir', 'folder' .. i, 'root')
    for j = 1, 10 do m:cost('drive.create', 'folder' .. i, 'file' .. j, 'short text') end
  end
  local by_name = {}
  for _, call in ipairs(CALLS) do
    local cost, result = m:cost('drive.' .. call.name, unpack(call.args))
    assert.truthy(result, call.name)
    by_name[call.name] = cost
  end
  return by_name
end

describe('what any port needs', function()
  local function pantry(code)
    local source = PAGE:match '```lua\n(.-)return pantry\n```'
    return machine.new { pantry = source .. 'local C = pantry.commands\n' .. code .. '\nreturn pantry' }
  end
  local function failure(m, name) return select(2, m:call('pantry.' .. name)) end

  it('keeps ctx.state, and restores locals and globals', function()
    local m = pantry 'local n, t = 0, {} function C.count() n, t[#t + 1], G = n + 1, 1, (G or 0) + 1 return { n, #t, G } end'
    m:call('pantry.put', 'tea', 2)
    for taken = 1, 2 do
      assert.same({ left = 2 - taken, taken = taken }, m:call('pantry.take', 'tea'))
      assert.same({ 1, 1, 1 }, m:call 'pantry.count')
    end
    assert.equal('EMPTY', select(2, m:call('pantry.take', 'tea')).code)
  end)

  it('runs a closure, but stores none, and has no coroutines', function()
    local m = pantry [[
      function C.run() local n = 1 local function add() n = n + 1 end add() return n end
      function C.store(ctx) ctx.state.stock.f = function() end end
      function C.create() coroutine.create(print) end
      function C.wrap() coroutine.wrap(print) end]]
    assert.equal(2, m:call 'pantry.run')
    assert.matches('created in this call', failure(m, 'store').message)
    for _, name in ipairs { 'create', 'wrap' } do assert.matches('coroutine.' .. name, failure(m, name).message) end
  end)

  it('undoes changes at an error and a refusal, and drops any other second result', function()
    local m = pantry [[
      function C.crash(ctx) ctx.state.taken = 1 error 'no' end
      function C.catch(ctx) return type(select(2, pcall(C.crash, ctx))) end
      function C.refuse(ctx) ctx.state.taken = 2 return nil, 'why' end
      function C.deny(ctx) ctx.state.taken = ctx.state.taken + 10 return false end
      function C.both(ctx) return ctx.state.taken, 'second' end
      function C.nested(ctx) return { ctx.call 'pantry.both' } end]]
    assert.equal('SCRIPT_ERROR', failure(m, 'crash').code)
    assert.equal('table', m:call 'pantry.catch')
    assert.matches('why', failure(m, 'refuse').message)
    assert.same({ false }, { m:call 'pantry.deny' })
    assert.same({ 10 }, { m:call 'pantry.both' })
    assert.same({ 10 }, m:call 'pantry.nested')
  end)
end)

describe('the service of the page "objects"', function()
  it('answers random calls as the plain program does, and keeps no file without an owner', function()
    local service = extend(SERVICE, 'function drive.queries.stored(ctx) return ctx.db.files:len() end')
    for seed in seeds.each(seeds.range(20)) do
      math.randomseed(seed)
      local plain = assert(loadstring(PLAIN))()
      local m = machine.new { drive = service }
      for step = 1, 500 do
        local call = pick(CALLS)
        local args = {}
        for i, kind in ipairs(call.kinds) do args[i] = pick(VALUES[kind]) end
        local send = SERVICE:find('drive.queries.' .. call.name, 1, true) and m.query or m.call
        local where = ('seed %d, step %d: %s'):format(seed, step, call.name)
        assert.same({ plain[call.name](unpack(args)) }, { send(m, 'drive.' .. call.name, unpack(args)) }, where)
      end
      for _, folder in ipairs(VALUES.folder) do
        for name in pairs(plain.list(folder)) do assert.is_true(m:call('drive.unlink', folder, name)) end
      end
      assert.equal(0, m:query 'drive.stored')
    end
  end)

  it('costs at most twice as much for each call at a hundred times the size', function()
    local small = costs(100)
    local large = costs(10000)
    for name in pairs(assert(loadstring(PLAIN))()) do
      assert.truthy(small[name], name .. ' is missing from CALLS')
      assert.is_true(large[name] <= 2 * small[name], ('%s: %d against %d'):format(name, large[name], small[name]))
    end
  end)
end)

local ONE_VARIABLE = PLAIN:gsub('return drive\n$', [[
  local function fill(ctx, files)
    folders = ctx.state.folders
    for i = 1, files / 10 do
      drive.mkdir('folder' .. i, 'root')
      for j = 1, 10 do drive.create('folder' .. i, 'file' .. j, 'short text') end
    end
  end
  local function edit(ctx, ...)
    folders = ctx.state.folders
    return drive.edit(...)
  end
  return { name = 'drive', version = 1, vars = { folders = folders }, commands = { fill = fill, edit = edit } }]])

local function edit_cost_in_variable(files)
  local m = machine.new { drive = ONE_VARIABLE }
  m:cost('drive.fill', files)
  return (m:cost('drive.edit', 'folder1', 'file1', 'other text'))
end

local function files_at(limit)
  local figure = PAGE:match('\n| `' .. limit .. '` |.-| ([%d,]+) |')
  return tonumber((figure:gsub(',', '')))
end

describe('the plain program of the page "objects" in one variable', function()
  it('reaches user_budget at the stated size', function()
    local budget = machine.new {}:info().limits.user_budget
    assert.near(budget, edit_cost_in_variable(files_at 'user_budget'), budget * 0.05)
  end)

  it('reaches row_bytes at the stated size', function()
    local m = machine.new { drive = ONE_VARIABLE }
    local _, err = m:call('drive.fill', files_at 'row_bytes' * 1.05)
    assert.equal('TOO_LARGE', err.code)
    assert.same({}, { m:call('drive.fill', files_at 'row_bytes') })
  end)
end)
