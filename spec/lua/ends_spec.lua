-- How a command ends that takes all there is of something: the same on every node, whatever ran there before.
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

local MIB = 1024 * 1024

local function module(commands)
  return ("local C, Q = {}, {}\n%s\nreturn { name = 'm', version = 1, state = { rows = 'map' }, commands = C, queries = Q }"):format(commands)
end

describe('the stack', function()
  local bodies = {
    'local function f(...) return f(1, ...) end return f()', -- no deeper with each call, but wider
    'local function f(...) return f(1, 2, 3, 4, 5, 6, 7, 8, ...) end return pcall(f)',
    'local function f(...) local n = f(nil, ...) return n end return f()',
    'local function f(...) return pcall(f, 1, ...) end return f()',
    'local function f(...) return select(1, f(1, ...)) end return f()',
    "local function f(...) return (('x'):gsub('x', f)) end return f()",
    'local t = setmetatable({}, { __index = function(t, k) return t[k + 1] end }) return t[1]',
  }

  -- By the rules of 0.1.0 calls may become as wide as LuaJIT lets them.
  for runtime = 1, 2 do it('is DEPTH at its end, in commands and in queries, and leaves nothing, by the rules of ' .. runtime, function()
    local lines = {}
    for i, body in ipairs(bodies) do
      lines[#lines + 1] = ('function C.c%d(ctx) ctx.db.rows:put(%d, 1) %s end'):format(i, i, body)
      lines[#lines + 1] = ('function Q.q%d(ctx) %s end'):format(i, body)
    end
    lines[#lines + 1] = 'function Q.len(ctx) return ctx.db.rows:len() end'
    local m = machine.new { runtime = runtime, m = module(table.concat(lines, '\n')) }
    for i, body in ipairs(bodies) do
      for _, ask in ipairs { m.call, m.query } do
        local value, err = ask(m, (ask == m.call and 'm.c' or 'm.q') .. i)
        assert.is_nil(value, body)
        assert.equal('DEPTH', err.code, body .. ': ' .. tostring(err.message))
      end
    end
    assert.equal(0, m:query('m.len'))
    assert.equal(0, tonumber(m:status().parked_at))
  end) end

  it('ends at the same place, whatever it held before', function()
    local source = module [[
      local function f(n, ...) if n == 0 then return 0 end return f(n - 1, n, ...) end
      C.wide = function(_, n) return f(n) end]]
    local fresh, used = machine.new { m = source }, machine.new { m = source }
    local lo, hi = 1, 40000 -- the most arguments that a fresh one can have
    while hi - lo > 1 do
      local n = math.floor((lo + hi) / 2)
      for before = 100, 900, 400 do used:call('m.wide', before) end
      local got, err = fresh:call('m.wide', n)
      local other, why = used:call('m.wide', n)
      assert.same({ got, err }, { other, why })
      if got then lo = n else hi = n end
    end
    assert.is_true(lo >= 1000, lo)
    assert.is_true(lo < 1100, lo)
  end)
end)

describe('memory', function()
  local code = module [[
    local function build(n)
      local list = {}
      for i = 1, n do list[i] = { i, 'a' .. i } end
      return #list
    end
    C.build = { args = 'n:int', run = function(_, n) return build(n) end }
    Q.count = C.build
    C.add = function(ctx) return ctx.db.rows:add(2, 1) end
    C.eat = function(ctx) ctx.db.rows:put(1, 1) local t = {} while true do t[#t + 1] = { #t, 2, 3, 4 } end end]]

  local function new() return machine.new { lua_bytes_max = 5 * MIB, m = code } end

  -- The most that a fresh machine can do, to a hundredth.
  local lo, hi = 1000, 100000
  local function find_most()
    while hi - lo > lo / 100 do
      local n = math.floor((lo + hi) / 2)
      if new():call('m.build', n) then lo = n else hi = n end
    end
    return lo
  end

  it('is enough for a command or not, whatever garbage there is, and the command costs the same', function()
    math.randomseed(7)
    local most = find_most()
    assert.is_true(most > 10000)
    local fresh = new()
    local function cost(m, ask, name)
      local before = m:status().spent
      assert.equal(most, (ask(m, name, most)))
      return tonumber(m:status().spent - before)
    end
    local call, query = cost(fresh, fresh.call, 'm.build'), cost(new(), fresh.query, 'm.count')
    for _ = 1, seeds.most(6) do
      local m = new()
      for _ = 1, math.random(4) do assert.truthy(m:call('m.build', math.random(most))) end
      assert.equal(call, cost(m, m.call, 'm.build'))
      assert.equal(query, cost(m, m.query, 'm.count'))
    end
  end)

  it('is as much for the search of all orders, which keeps its levels', function()
    local branches, most = require 'tools.native.branch', find_most()
    local function payload(name, ...) return machine.pack(name) .. machine.pack { n = select('#', ...), ... } end
    local branch = branches.new(new().own, true)
    local function call(level, ...) return branch:apply(level, branches.COMMAND, 1, 1.8e12, payload(...)) end
    assert.is_true(call(0, 'm.add').ok)
    for level = 1, 4 do
      assert.is_true(call(level, 'm.build', most).ok)
      assert.is_true(branch:query(level + 1, 1.8e12, payload('m.count', most)).ok)
    end
    assert.equal('\2', branches.text(call(5, 'm.add').answer))
    assert.is_true(call(6, 'm.eat').parked)
    branch:close()
  end)

  it('parks a node when a command needs more than there is, and leaves nothing', function()
    local m = new()
    local digest = m:digest()
    assert.equal('PARKED', select(2, m:call('m.eat')).code)
    assert.equal(m.index, tonumber(m:status().parked_at))
    assert.equal(digest, m:digest())
  end)
end)
