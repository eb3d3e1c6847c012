-- The first look of a query has a small part of the memory (machine/reader.h). Nothing of that may show in its answer.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local ffi = core.ffi
local C = core.load('machine/reader.h')

local SERVICE = [[
  local BIG = ('x'):rep(100000)
  return { name = 'm', version = 1, state = { rows = 'map' }, commands = { none = function() end }, queries = {
    give = function() return 'given' end,
    pass_on = function(ctx, n)
      local t = {}
      for i = 1, n do t[i] = BIG end
      local ok, said = pcall(ctx.call, 'm.give', t, { BIG })
      return { ok, ok and said or said.code }
    end } }
]]

-- No function here can keep a table, so all queries get the same ctx.
local PLAIN = [[
  return { name = 'plain', version = 1, state = { rows = 'map' }, commands = { none = function() end },
    queries = { has = function(ctx, key) return ctx.db.rows:has(key) end } }
]]

local ROWS = [[
  local Item = {}
  Item.__index = Item
  local m = { name = 'm', version = 1, constants = { Item = Item }, state = { rows = 'map' }, commands = {}, queries = {} }
  function m.commands.fill(ctx, key, count)
    local list = {}
    for i = 1, count do list[i] = setmetatable({ a = i, b = i, c = i }, key == 'objects' and Item or nil) end
    ctx.state.rows[key] = list
  end
  function m.commands.fill_text(ctx) ctx.state.rows.text = ('x'):rep(20000) end
  function m.queries.last(ctx, key) return { pcall(function() return #ctx.state.rows[key] end) } end
  return m
]]

describe('the first look of a query', function()
  -- -> the answer; nil: it takes longer, and is asked elsewhere
  local function ask_packed(m, name, args)
    local used = ffi.new 'uint64_t[1]'
    m.results.count, m.results.bytes.size = 0, 0
    if C.machine_query_briefly(m.m, core.slice(name), core.slice(args), m.now, used, m.results) then
      return (machine.unpack(ffi.string(m.results.bytes.data, m.results.bytes.size)))
    end
  end
  local function ask(m, name, ...) return ask_packed(m, name, machine.pack { ... }) end

  it('refuses no value because it is larger than this memory', function()
    local m, later = machine.new { m = SERVICE }, 0
    for n = 70, 95 do
      local answer = ask(m, 'm.pass_on', n)
      if answer then assert.same({ true, 'given' }, answer) else later = later + 1 end
    end
    assert.is_true(later > 0)
  end)

  it('gives up before it decodes a row of many items, and no pcall hides that', function()
    local m = machine.new { m = ROWS }
    for _, key in ipairs { 'plain', 'objects' } do
      m:cost('m.fill', key, 1000)
      local before = m:status().spent
      assert.is_nil(ask(m, 'm.last', key))
      assert.is_true(m:status().spent - before < 2000, key) -- decoding it is charged with more than 3,500 units
      assert.same({ true, 1000 }, m:query('m.last', key))
      m:cost('m.fill', key, 10)
      assert.same({ true, 10 }, ask(m, 'm.last', key))
    end
    m:cost 'm.fill_text'
    assert.same({ true, 20000 }, ask(m, 'm.last', 'text'))
  end)

  it('leaves the service its ctx, wherever its memory ends #long', function()
    -- The first query of a new state, with so many empty lists -> whether the memory was enough
    local function first(lists, key_bytes)
      local m = machine.new { plain = PLAIN }
      local count = string.char(0, math.floor(lists / 65536), math.floor(lists / 256) % 256, lists % 256)
      local args = '\146' .. machine.pack(('k'):rep(key_bytes)) .. '\221' .. count .. ('\144'):rep(lists)
      local answer = ask_packed(m, 'plain.has', args)
      assert.equal(false, ask(m, 'plain.has', 'key'), lists .. ' lists, and ' .. key_bytes .. ' bytes')
      return answer ~= nil
    end
    local fits, large = 1000, 200000
    while large - fits > 1 do
      local between = math.floor((fits + large) / 2)
      if first(between, 1) then fits = between else large = between end
    end
    for key_bytes = 1, 200, 8 do first(fits, key_bytes) end
  end)
end)
