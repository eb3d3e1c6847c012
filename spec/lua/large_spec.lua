-- Values that are larger than what they go into: an answer, a row, an event. A few lines make one of many gigabytes, by naming the same text or
-- the same table again and again.
local machine = require 'spec.support.machine'

local MIB = 1024 * 1024

local function module(body)
  return ([[
    local C, Q = {}, {}
    local function lines() -- 400 MiB, of one text
      local text, out = ('x'):rep(1000000), {}
      for i = 1, 400 do out[i] = { i = i, text = text } end
      return out
    end
    local function tree() -- a thousand million leaves, of 30 tables
      local t = { 1 }
      for _ = 1, 30 do t = { t, t } end
      return t
    end
    %s
    return { name = 'm', version = 1, state = { rows = 'map' }, commands = C, queries = Q, timers = { t = function() end } }]]):format(body)
end

-- The most memory that this process has had, in bytes.
local function peak()
  local file = assert(io.open('/proc/self/status'))
  local kib = file:read('*a'):match('VmHWM:%s*(%d+)')
  file:close()
  return kib * 1024
end

describe('a value that names the same again and again', function()
  local doors = {
    answer = 'return %s',
    event = "ctx.emit('x', 'k', %s)",
    row = "ctx.db.rows:put('k', %s)",
    timer = "ctx.after(5, 't', %s)",
    error = "ctx.fail('X', 'x', %s)",
    data = "error { code = 'X', data = %s }",
    argument = "ctx.call('m.take', %s)",
    json = "return #require_json.encode(%s)",
  }

  for door, line in pairs(doors) do
    it('is refused as ' .. door .. ', within the memory that it may have', function()
      local body = "local require_json = require 'tidelock.json' function C.take() end\n"
      for _, make in ipairs { 'lines', 'tree' } do
        body = body .. ('function C.%s(ctx) ctx.db.rows:put(1, 1) %s end\n'):format(make, line:format(make .. '()'))
      end
      local runtime = door == 'row' and 9 or nil -- newer code stores a repeated table once
      local m = machine.new { lua_bytes_max = 64 * MIB, runtime = runtime,
        m = module(body .. 'function Q.len(ctx) return ctx.db.rows:len() end') }
      local before = peak()
      for _, make in ipairs { 'lines', 'tree' } do
        -- A tree is walked until the budget is spent. One case shows that the whole budget is safe.
        if make == 'tree' and door ~= 'answer' then m:limit('budget', 500000) end
        local value, err = m:call('m.' .. make)
        assert.is_nil(value)
        local said = err.code .. ' ' .. err.message
        assert.truthy(said:find('^TOO_LARGE') or said:find('^BUDGET') or said:find('more than %d+ bytes'), said)
      end
      assert.is_true(peak() - before < 300 * MIB, ('%d MiB more'):format((peak() - before) / MIB))
      assert.equal(0, m:query('m.len'))
      assert.equal(0, tonumber(m:status().parked_at))
    end)
  end
end)

describe('the size of a row that is too large, by either rules', function()
  it('is what the row would have had', function()
    for runtime = 1, 2 do
    local m = machine.new { runtime = runtime, m = module [[
      function C.text(ctx, n) ctx.db.rows:put(1, { 7, { name = ('x'):rep(n), more = ('\255'):rep(n) } }) end]] }
    m:limit('row_bytes', 64)
    for _, n in ipairs { 30, 31, 32, 33, 255, 256, 65535, 65536, 300000 } do
      local value = { 7, { more = ('\255'):rep(n), name = ('x'):rep(n) } }
      local _, err = m:call('m.text', n)
      assert.truthy(err.message:find(('a row of %d bytes'):format(#machine.pack(value)), 1, true), err.message)
    end
    end
  end)
end)
