-- Writes of ctx.db to a row that ctx.state has open: their charges by runtime, and the note about a change to a replaced table.
local core = require 'spec.support.core'
local graphs = require 'spec.support.random_graphs'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'
local C = core.load 'tools/test/instrument.h'

describe('a write of ctx.db to an open row', function()
  -- `observe` returns, for each table that the row had, its new place in the row, and the number of tables in it.
  local MODULE = [[
    local m = { name = 'm', version = %d, state = { docs = 'map' }, commands = {} }
    local function build(n, key, value)
      local t = {}
      for i = 1, n do t[key(i)] = value(i) end
      return t
    end
    local function index(i) return i end
    local function name(i) return 'key' .. i end
    local function record(i) return { text = 'line ' .. i } end
    local function make(map) return { title = 'old', body = %s } end
    local function edit(doc) %s return doc end
    local function tables(t, list)
      list[#list + 1] = t
      for _, value in pairs(t) do if type(value) == 'table' then tables(value, list) end end
      return list
    end
    function m.commands.fill(ctx, map) ctx.db.docs:put('d', make(map)) end
    local WRITES = {
      update = function(docs) docs:update('d', edit) end,
      put = function(docs, map) docs:put('d', edit(make(map))) end,
      patch = function(docs, map) docs:patch('d', edit(make(map))) end }
    function m.commands.write(ctx, method, map)
      local _ = ctx.state.docs.d
      WRITES[method](ctx.db.docs, map)
    end
    function m.commands.open(ctx) local _ = ctx.state.docs.d end
    function m.commands.observe(ctx, method, map)
      local before, kept, seen = tables(ctx.state.docs.d, {}), {}, {}
      WRITES[method](ctx.db.docs, map)
      for place, t in ipairs(tables(ctx.state.docs.d, {})) do kept[t] = place end
      for i, t in ipairs(before) do seen[i] = { kept[t] or false, #tables(t, {}) } end
      return seen
    end
    %s
    return m]]

  -- Sorting is charged from 256 names on, and for names of 512 bytes.
  local SHAPES = {
    ['a list of records'] = 'build(30, index, record)',
    ['a map of records'] = 'build(260, name, record)',
    ['a list of numbers'] = 'build(30, index, index)',
    ['a map of numbers'] = 'build(260, name, index)',
    ['empty lists'] = 'build(30, index, function() return {} end)',
    ['an empty map'] = '{ map, { 1 } }',
    ['long keys'] = "build(20, function(i) return ('k'):rep(600) .. i end, record)",
    ['a chain'] = '{ { { { { { { { { { { { 1 } } } } } } } } } } } }',
    ['one empty table'] = '{}',
  }
  local EDITS = {
    ['nothing'] = '',
    ['a field'] = "doc.title = 'new'",
    ['the innermost table'] = "local t = doc.body while type(t[1]) == 'table' do t = t[1] end t[t[1] and 1 or 'x'] = 'new'",
    ['each table'] = "for _, t in pairs(doc.body) do if type(t) == 'table' then t[t[1] and 1 or 'x'] = 2 end end",
    ['the place of the body'] = 'doc.moved, doc.body = doc.body, 0',
    ['the body for an empty one'] = 'doc.body = {}',
    ['a table into two places'] = 'doc.again = doc.body',
  }

  -- Returns the charge of the write alone, and what `observe` and the state show.
  local function run(runtime, shape, edit, method, upgrades)
    local m = machine.new { runtime = runtime, m = MODULE:format(1, shape, edit, '') }
    local map = { map = true }
    if upgrades then
      local bundle = machine.bundle('m', MODULE:format(2, shape, edit, 'function m.upgrade_row(_, _, row) return row end'))
      assert.is_true(m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' } .. bundle))
    end
    m:cost('m.fill', map)
    local opening = m:cost 'm.open'
    local whole = m:cost('m.write', method, map)
    m:cost('m.fill', map)
    local _, seen = m:cost('m.observe', method, map)
    local rows = m.own:rows()
    m.own:close()
    return { whole = whole, write = whole - opening, result = { seen, rows } }
  end

  local function compare(where, ...)
    local four, five, six = run(4, ...), run(5, ...), run(6, ...)
    assert.same(five.result, six.result, where)
    assert(six.write <= four.write and six.whole <= five.whole,
      ('%s: runtimes 4, 5 and 6 charge %d, %d and %d'):format(where, four.write, five.write, six.write))
  end

  for _, method in ipairs { 'update', 'put', 'patch' } do
    it(("by %s has runtime 5's result, and costs no more than under runtimes 4 and 5"):format(method), function()
      for shape_name, shape in pairs(SHAPES) do
        for edit_name, edit in pairs(EDITS) do compare(('%s, changing %s'):format(shape_name, edit_name), shape, edit, method) end
        compare(shape_name .. ', with upgrade_row', shape, EDITS['a field'], method, true)
      end
    end)
  end

  it("has runtime 5's result for random graphs, at no higher cost", function()
    local first, last = seeds.range(5)
    for seed in seeds.each(first, last) do
      math.randomseed(seed)
      local five, six = machine.new { runtime = 5, t = graphs.SERVICE }, machine.new { runtime = 6, t = graphs.SERVICE }
      for i = 1, 30 do
        local program, choices, where = graphs.program(), math.random(2 ^ 30), ('seed %d, program %d'):format(seed, i)
        local lead = five:status().spent - six:status().spent
        assert.equal(five:call('t.run', program, choices), (six:call('t.run', program, choices)), where)
        assert.equal(five.own:rows(), six.own:rows(), where)
        assert(tonumber(five:status().spent - six:status().spent) >= tonumber(lead), where)
      end
      for _, m in ipairs { five, six } do m.own:close() end
    end
  end)
end)

describe('a change to a table that ctx.db has replaced', function()
  local MODULE = [[
    return { name = 'm', version = 1, state = { carts = 'map' }, commands = { run = function(ctx)
      local s, carts = ctx.state, ctx.db.carts
      s.carts.a = { items = { { n = 1 } } }
      local items, first = s.carts.a.items, s.carts.a.items[1]
      %s
      %s
      return answer
    end } }]]
  local PUT = "carts:put('a', { items = { { n = 1 }, 'bag' } })"

  -- Returns the remark of the tools, after checking that they change nothing.
  local function remark(write, change)
    local text = MODULE:format('local answer ' .. write, change)
    local watched, plain = machine.new { m = text, instruments = C.INSTRUMENT_ROW_COPIES }, machine.new { m = text }
    assert.same({ plain:cost 'm.run' }, { watched:cost 'm.run' })
    assert.equal(plain:digest(), watched:digest())
    return watched.own:remark()
  end

  it('is noted with both lines', function()
    for _, write in ipairs { PUT, "carts:patch('a', { items = { 'bag' } })", "carts:put('a', 0)",
      "carts:update('a', function(cart) cart.items = {} return cart end)" } do
      assert.matches('^note: module:6: this changes a table that ctx.db.carts has replaced at module:5, so the change is lost',
        (remark(write, "items[#items + 1] = 'tea'"):gsub('%.lua', '')))
    end
  end)

  it('is not noted unless it is lost', function()
    for _, case in ipairs {
      { PUT, 'answer = #items' },
      { PUT, 'first.n = 2' }, -- the put has left this table in the row
      { PUT, "items[2] = 'tea' s.carts.a.items = items" },
      { PUT, "s.carts.a.items = items items[2] = 'tea'" },
      { PUT, "items[2] = 'tea' answer = items" },
      { "pcall(function() " .. PUT .. " ctx.fail 'NO' end)", "items[2] = 'tea'" },
      { "carts:update('a', function(cart) cart.items[2] = 'bag' return cart end)", "items[3] = 'tea'" },
    } do
      assert.is_nil(remark(case[1], case[2]), case[2])
    end
  end)

  it('does not hide a lost change that fails a test', function()
    assert.matches('^module[.lua]*:6: this writes to the copy', remark(PUT, "items[2] = 'tea' carts:get('a').items[2] = 'box'"))
  end)
end)
