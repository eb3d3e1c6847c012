-- Work on a frozen state ends early once it is cancelled (base/cancel.h). A flag that some polls miss stops it in its middle.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local S = require 'spec.support.snapshot'
local C, ffi = core.load('base/cancel.h', 'machine/snapshot/compare.h'), core.ffi

local ROWS, NEVER = 2000, 2 ^ 31
local END_USER = machine.pack { '', 0, 0, 'issuer|ann' } -- only their answers tell the charge

local SERVICE = [[
local function spin() while true do end end
return { name = 't', version = 1, state = { rows = 'map' },
  commands = { fill = function(ctx, count) for i = 1, count do ctx.db.rows:put(i, i) end end },
  queries = {
    loop = { allow = 'users', run = spin },
    pcall = function() while true do pcall(spin) end end,
    xpcall = function() while true do xpcall(spin, spin) end end,
    nested = function(ctx) return ctx.call('t.loop') end,
    pattern = { allow = 'users', run = function() return ('a'):rep(3000):find('.-.-.-b') end },
    report = { allow = 'users', run = function(ctx)
      local list = {}
      for key, value in ctx.db.rows:pairs() do list[#list + 1] = ('%d:%d'):format(key * 7919 % 2003, value) end
      table.sort(list)
      return (table.concat(list, ' '):gsub('%d+:', ''))
    end } } }]]

describe('a cancel', function()
  local m, frozen, reader

  ---@param misses integer
  ---@return ffi.cdata*
  local function cancel_after(misses) return ffi.new('struct cancel', { is_set = true, misses = misses }) end

  ---@return { ok: boolean, value: any, cost: number }? answer nil if the query was interrupted
  local function ask(cancel, name, ...)
    local results = ffi.new 'struct machine_results[1]'
    local args = machine.pack { n = select('#', ...), ... }
    C.reader_query(reader, frozen, core.slice(name), core.slice(args), 0, nil, cancel, results)
    if results[0].count == 0 then return nil end
    local one = results[0].list[0]
    return { ok = one.ok, value = machine.unpack(ffi.string(results[0].bytes.data + one.offset, one.size)), cost = tonumber(one.usage.cost) }
  end

  before_each(function()
    m = machine.new { t = SERVICE }
    m:cost('t.fill', ROWS)
    frozen, reader = S.freeze(m), ffi.gc(C.reader_new(0), C.reader_free)
  end)
  after_each(function() S.thaw(m, frozen) end)

  for name, where in pairs { loop = 'in a loop', pcall = 'in pcall', xpcall = 'in the handler of xpcall', nested = 'in ctx.call',
    pattern = 'within one function in C' } do
    it('interrupts a query ' .. where, function()
      assert.equal('BUDGET', ask(nil, 't.' .. name).value.code)
      assert.is_nil(ask(cancel_after(20), 't.' .. name))
      assert.is_true(ask(nil, 't.report').ok)
    end)
  end

  it('changes neither the result nor the charge of a query that it misses, or of the next one', function()
    C.reader_ask_for(reader, core.slice(END_USER))
    local expected, unreached = ask(nil, 't.report'), cancel_after(NEVER)
    assert.is_true(expected.ok and expected.cost > 10000)
    assert.same(expected, ask(unreached, 't.report'))
    local polls = NEVER - unreached.misses
    for misses = 0, polls - 1, math.ceil(polls / 40) do
      assert.is_nil(ask(cancel_after(misses), 't.report'))
      assert.equal(0, ask(nil, 't.unknown').cost)
      assert.same(expected, ask(ffi.new 'struct cancel', 't.report'))
    end
    for _, name in ipairs { 't.loop', 't.pattern' } do assert.same(ask(nil, name), ask(cancel_after(NEVER), name)) end
  end)

  it("interrupts a deploy's scan of names", function()
    for _, subject in ipairs { 'names', 'uses' } do
      assert.is_true(ask(cancel_after(2 * ROWS), 'tidelock.code', 't', subject).ok)
      assert.is_nil(ask(cancel_after(ROWS / 2), 'tidelock.code', 't', subject))
    end
  end)

  it('ends the slice of a scrub at a row from which it can continue', function()
    local from, what = core.buffer(), core.buffer()
    assert.is_true(C.compare_self(frozen, from, 2 ^ 30, cancel_after(ROWS / 2), what))
    assert.not_equal('', core.buffer_text(from))
    assert.is_true(C.compare_self(frozen, from, 2 ^ 30, nil, what))
    assert.equal('', core.buffer_text(from))
  end)

  it('ends the sums for a diverged peer', function()
    local whole, part = core.buffer(), core.buffer()
    C.compare_tell(frozen, core.slice '', core.slice '', nil, whole)
    C.compare_tell(frozen, core.slice '', core.slice '', cancel_after(10), part)
    assert.is_true(#core.buffer_text(part) < #core.buffer_text(whole) / 4)
  end)
end)
