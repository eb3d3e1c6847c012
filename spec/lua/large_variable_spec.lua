-- From runtime 6 on, BUDGET and TOO_LARGE name a large variable that the call has used.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local C = core.load 'wire/user.h'

local MODULE = [[
  local function halves(bytes) return { ('x'):rep(bytes / 2), ('y'):rep(bytes / 2) } end
  return { name = 'm', version = 1, vars = { log = {}, small = 0 }, state = { rows = 'map' }, commands = {
    grow = function(ctx, bytes) ctx.state.log = halves(bytes) end,
    put = function(ctx, bytes) ctx.state.rows.a = halves(bytes) end,
    spin = function(ctx, name) local _ = ctx.state[name] while true do end end } }]]
local SAYS = '; the variable log of m has grown to %d+ bytes; each call that uses it reads all of it, and a write fails above 1048576 '
  .. '%(row_bytes%); keep what grows in a map, one row for each item %(tidelock help state%)$'

-- Returns the error of a call after `log` has grown, its cost, and what an end user would get of it.
local function refusal(runtime, bytes, name, argument)
  local m, redacted = machine.new { runtime = runtime, m = MODULE }, core.buffer()
  m:limit('budget', 500000)
  m:cost('m.grow', bytes)
  local before = m:status().spent
  local _, err, packed = m:entry(4, machine.pack(name) .. machine.pack { argument })
  assert.is_true(C.user_redact_error(core.slice(packed), redacted))
  return { err = err, cost = tonumber(m:status().spent - before), public = core.buffer_text(redacted) }
end

describe('the error of a call', function()
  for code, call in pairs { BUDGET = { 'm.spin', 'log' }, TOO_LARGE = { 'm.grow', 1100000 } } do
    it(code .. ' names a large variable and the remedy, but not to end users', function()
      local five, six = refusal(5, 70000, unpack(call)), refusal(6, 70000, unpack(call))
      assert.equal(code, six.err.code)
      assert.matches(SAYS, six.err.message)
      assert.equal(five.err.message, (six.err.message:gsub(SAYS, '')))
      assert.same({ five.err.code, five.cost, five.public }, { six.err.code, six.cost, six.public })
    end)
  end

  it('names no variable that is small, or that only an earlier call has used', function()
    for _, case in ipairs { { 60000, 'm.spin', 'log' }, { 70000, 'm.spin', 'small' }, { 70000, 'm.put', 1100000 } } do
      assert.same(refusal(5, unpack(case)), refusal(6, unpack(case)))
    end
  end)
end)
