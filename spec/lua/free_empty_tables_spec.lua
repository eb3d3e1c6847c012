-- Runtime 7 corrects an empty table in a row with objects as runtime 6 does, at the charge of runtime 5.
local machine = require 'spec.support.machine'
local C = require 'spec.support.vm_internals'

local MIB = 1024 * 1024
local ROWS = 50

local SERVICE = [[
local Card = {}
Card.__index = Card
local M = { name = 't', version = 1, edition = 2, constants = { Card = Card }, commands = {}, queries = {},
  state = { rooms = { row = 'votes:map ...' } } }
local function room(size)
  local cards = {}
  for n = 1, size do cards[n] = setmetatable({ n = n }, Card) end
  return { votes = {}, cards = cards }
end
function M.commands.put(ctx, rows, size)
  for key = 1, rows do ctx.db.rooms:put(key, room(size)) end
end
function M.commands.update(ctx, rows, size)
  for key = 1, rows do ctx.db.rooms:update(key, function() return room(size) end) end
end
function M.commands.assign(ctx, rows, size)
  for key = 1, rows do ctx.state.rooms[key] = room(size) end
  return ctx.state.rooms[1].votes
end
function M.commands.catch(ctx, rows, size) return (pcall(M.commands.assign, ctx, rows, size)) end
function M.commands.hoard(ctx, rows, size)
  local one, copies = room(size), {}
  for i = 1, rows do copies[i] = ctx.db.rooms:update(1, function() return one end) end
end
function M.queries.first(ctx) return ctx.db.rooms:get(1) end
return M]]

local function start(runtime) return machine.new { runtime = runtime, t = SERVICE } end

local function call(m, command, ...) return m:entry(C.ENTRY_COMMAND, machine.pack('t.' .. command) .. machine.pack { ... }) end

describe('an empty map in a row with objects', function()
  for _, command in ipairs { 'put', 'update', 'assign' } do
    it('costs what it did under runtime 5 in ' .. command, function()
      local function cost(runtime) return (start(runtime):cost('t.' .. command, ROWS, 20)) end
      assert.is_true(cost(6) > 1.2 * cost(5))
      assert.near(cost(5), cost(7), 2 * ROWS)
    end)

    it('has the bytes of runtime 6 after ' .. command, function()
      local function outcome(runtime)
        local m = start(runtime)
        local _, _, answer = call(m, command, 1, 2)
        local _, row = m.own:query('t.first', machine.pack {}, m.now)
        return { answer = answer, row = row }
      end
      assert.same(outcome(6), outcome(7))
      assert.are_not.same(outcome(5), outcome(7))
    end)

    it('needs no spare budget for one large row in ' .. command, function()
      local m = start(7)
      m:limit('budget', start(5):cost('t.' .. command, 1, 3000) + C.BUDGET_STEP)
      assert.is_true((call(m, command, 1, 3000)))
      assert.equal('BUDGET', select(2, call(m, command, 2, 3000)).code)
    end)
  end

  local function limited(lua_bytes_max)
    local m = machine.new { runtime = 7, t = SERVICE, lua_bytes_max = lua_bytes_max }
    m:entry(C.ENTRY_RUNTIME, machine.pack(7) .. machine.pack(0) .. machine.pack(2 * MIB))
    return m
  end

  for _, command in ipairs { 'assign', 'catch', 'hoard' } do
    it('counts toward call_bytes alike on a small and a large node in ' .. command, function()
      local small, large = limited(2 * MIB), limited()
      for _, size in ipairs { 20, 300, 2000 } do
        local ok, err = call(small, command, 10000, size)
        assert.is_false(ok)
        assert.matches('call_bytes', err.message)
        assert.same(err, (select(2, call(large, command, 10000, size))))
        assert.equal(large:status().spent, small:status().spent)
      end
      assert.is_nil((small:query 't.first'))
      assert.equal(large:digest(), small:digest())
      assert.equal(limited():cost('t.put', 1, 20), (small:cost('t.put', 1, 20)))
    end)
  end
end)
