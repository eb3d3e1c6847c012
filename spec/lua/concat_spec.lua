-- `..` is the environment's from runtime 2 on (script/language/concat.h): it gives, and refuses, what LuaJIT's own does, and is charged.
local machine, seeds = require 'spec.support.machine', require 'spec.support.seeds'

local operands = { "'text'", "''", '7', '0.5', '-1e15', 'text', 'number', 'list[1]', 'list.name', '#text', '(text)', 'tostring(number)',
  'up', 'nothing', 'list', 'list.nothing', 'object', 'true', 'print_nothing()', 'text:upper()', "('x' .. number)" }

-- A command that gives what each expression gives, or its error.
local function module(list)
  local out = { [[
    local C = {}
    local function print_nothing() end
    local meta = { __concat = function(a, b)
      return (type(a) == 'table' and 'O' or tostring(a)) .. '+' .. (type(b) == 'table' and 'O' or tostring(b)) end }
    local function try(f, ...) local ok, x = pcall(f, ...) return ok and { x } or x.message end]] }
  for i, expression in ipairs(list) do
    out[#out + 1] = ([[C.c%d = function(ctx, up)
      local object = setmetatable({}, meta)
      return try(function(text, number, list, nothing) local got = %s return got end, 'abc', 12, { 'one', name = 'two' }) end]])
      :format(i, expression)
  end
  out[#out + 1] = "return { name = 'm', version = 1, state = { rows = 'map' }, commands = C }"
  return table.concat(out, '\n')
end

describe('putting texts together', function()
  it('gives what LuaJIT gives, with its errors', function()
    math.randomseed(11)
    local list = {}
    for i = 1, 400 do
      local parts = {}
      for k = 1, 1 + math.random(math.random(2) == 1 and 2 or 9) do
        parts[k] = operands[math.random(math.random(3) == 1 and #operands or 13)]
      end
      list[i] = table.concat(parts, ' .. ')
    end
    local source = module(list)
    local old, new = machine.new { runtime = 1, m = source }, machine.new { runtime = 2, m = source }
    local errors = 0
    for i, expression in ipairs(list) do
      local wanted, got = old:call('m.c' .. i, 'up'), new:call('m.c' .. i, 'up')
      assert.same(wanted, got, expression)
      errors = errors + (type(got) == 'string' and 1 or 0)
    end
    assert.is_true(errors > 50 and errors < 350, errors)
  end)

  it('ends with the budget, however long a text gets', function()
    local m = machine.new { m = [[
      return { name = 'm', version = 1, state = { rows = 'map' }, commands = { grow = function(_, n)
        local out = ''
        for i = 1, n do out = out .. 'line ' .. i .. ' of a report that somebody asked for\n' end
        return #out
      end } }]] }
    local count, size = seeds.some(11000), 0 -- 11,000 lines copy two and a half gigabytes
    for i = 1, count do size = size + #('line ' .. i .. ' of a report that somebody asked for\n') end
    assert.equal(size, (m:call('m.grow', count)))
    m:limit('budget', 300000) -- the next call takes 180,000 without its copying
    assert.equal('BUDGET', select(2, m:call('m.grow', 15000)).code)
  end)
end)
