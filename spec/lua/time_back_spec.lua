-- The state machine and the tools for the archive when cluster time goes back (tidelock.sync_time).
local machine, membership = require 'spec.support.machine', require 'spec.support.membership'
local stamp_search = require 'tools.replay.stamp_search'
local C = require('spec.support.core').load 'wire/entry.h'

local MONTH_MS = 30 * 86400000

local function go_back(m)
  m.now = m.now - MONTH_MS
  assert.is_true((m:entry(tonumber(C.ENTRY_TIME), '')))
end

describe('after cluster time has gone back', function()
  it('a session ends one ttl after its last use', function()
    local m = machine.new {}
    local idle, used = m:session('open', 1000), m:session('open', 1000)
    go_back(m)
    m.now = m.now + 999
    m:due()
    assert.equal(2, tonumber(m:status().sessions))
    assert.is_true(m:session('keep', used))
    m.now = m.now + 1
    m:due()
    assert.equal('SESSION_EXPIRED', select(2, m:session('keep', idle)).code)
    assert.equal(1, tonumber(m:status().sessions))
    m.now = m.now + 999
    m:due()
    assert.equal(0, tonumber(m:status().sessions))
  end)

  it('a session that was refused as expired stays expired', function()
    local m = machine.new {}
    local session = m:session('open', 1000)
    m.now = m.now + 1000
    assert.is_nil((m:session('keep', session)))
    go_back(m)
    assert.is_nil((m:session('keep', session)))
  end)

  it('the membership policy is reviewed, and sees members become silent and steady for longer', function()
    local m = membership.new { 1, 2, 3, policy = "return { name = 'waits', review = function() end }" }
    m:observe { [2] = { silent = m.now } }
    go_back(m)
    local review_in_ms = tonumber(m:status().review_due_ms) - m.now
    m.now = m.now + 5000
    m:observe()
    local members = m:membership().members
    assert.same({ 0, 5000, 5000 }, { review_in_ms, members[1].steady_ms, members[2].silent_ms })
  end)

  it("a policy's wait ends, and a member's time with space counts again", function()
    local OBSERVATION = 13
    local m = membership.new { 1, 2, 3, policy = "return { name = 'waits', review = function() return { wait = 100, why = 'w' } end }" }
    for _, full in ipairs { true, false } do m:entry(OBSERVATION, machine.pack { 1, { { 2, 0, 0, true, false, false, full, false } } }) end
    go_back(m)
    assert.same({ ['until'] = m.now, why = 'w' }, m:membership().waiting)
    m.now = m.now + 5000
    m:observe()
    assert.equal(5000, m:membership().members[2].space_ms)
  end)

  it('a time names the last entry that is stamped at or before it', function()
    for ahead = 1, 12 do
      for before = 0, 6 do
        local stamps = {}
        for index = 1, 20 do stamps[index] = 10 * index + (index > before and index <= before + ahead and MONTH_MS or 0) end
        local function stamp_of(index) return stamps[index] end
        for ms = 5, 195, 5 do
          local expected
          for index, stamp in ipairs(stamps) do expected = stamp <= ms and index or expected end
          assert.equal(expected, (stamp_search(stamp_of, ms, 1, 20, stamps[20])), ('%d ahead after %d, at %d'):format(ahead, before, ms))
        end
      end
    end
  end)
end)
