-- Seeds of the simulator with one kind of fault alone, and what must have come of it: a net that catches nothing would be quiet, too.
local core = require 'spec.support.core'
local swarm = require 'spec.support.swarm'
local seeds = require 'spec.support.seeds'
local some, TOO_FEW = seeds.some, seeds.TOO_FEW

describe('a swarm', function()
  it('deploys versions of every sort in mid-seed, and hears what becomes of each', function()
    local heard = { ['"migrating":false,'] = 0, ['"migrating":true,'] = 0, ['as asked'] = 0, ['timers are pending'] = 0, ['"version":4'] = 0 }
    local only = core.ffi.new('uint64_t', 1) * 2 ^ tonumber(swarm.C.fault_named('deploy'))
    local is_share = some(25) < 13 -- few seeds need not show everything, so they need no transcript
    for seed in seeds.each(seeds.range(is_share and 15 or 25)) do
      local r, transcript = swarm.run(seed, { faults = only }, not is_share)
      assert.is_nil(r.broken)
      for reply in (transcript or ''):gmatch('"kind":"reply"[^\n]+') do
        for text, count in pairs(heard) do
          if reply:find(text, 1, true) then heard[text] = count + 1 end
        end
      end
    end
    if is_share then return pending(TOO_FEW) end
    for text, count in pairs(heard) do assert.is_true(count > 1, text) end
  end)

  -- -> how many strikes there were
  local function run(faults, first, last, churn)
    local mask, strikes = 0ULL, 0
    for _, name in ipairs(faults) do mask = mask + bit.lshift(1ULL, tonumber(swarm.C.fault_named(name))) end
    for seed in seeds.each(first, last) do
      local r = swarm.run(seed, { faults = mask, churn = churn })
      assert.is_nil(r.broken, ('seed %d: %s'):format(seed, r.broken or ''))
      strikes = strikes + r.strikes
    end
    return strikes
  end

  -- Where nothing else happens, a seed breaks when a request is lost. The counts of strikes hold only for these fixed seeds.
  it('restarts nodes, one after the other, and no request is lost', function()
    assert.is_true(run({ 'restart' }, 34, 33 + some(8)) > some(10))
    local first, last = seeds.range(2)
    run({ 'restart' }, first, last, 1)
  end)

  it('restarts them while links break, and what counts as not taken is not in the log', function()
    assert.is_true(run({ 'restart', 'break', 'half-open' }, 5, 4 + some(6)) > some(50))
  end)

  it('parks nodes whose memory runs out, and has them rebuilt or started again', function()
    local parked, rebuilt, is_share = 0, 0, some(20) < 10 -- few seeds need not show it
    for seed in seeds.each(seeds.shifted(1, is_share and some(10) or 20)) do
      local r, told = swarm.run(seed, { faults = bit.lshift(1ULL, tonumber(swarm.C.fault_named('starve'))) }, not is_share)
      assert.is_nil(r.broken, ('seed %d: %s'):format(seed, r.broken or ''))
      told = told or ''
      for _ in told:gmatch('"kind":"parked"') do parked = parked + 1 end
      for _ in told:gmatch('"message":"Rebuild"') do rebuilt = rebuilt + 1 end
    end
    if is_share then return pending(TOO_FEW) end
    assert.is_true(parked > 1 and rebuilt > 0, ('%d parked, %d messages of rebuilding'):format(parked, rebuilt))
  end)

  -- In this seed of five nodes one stands still, and the leader that is told to end writes a snapshot first.
  it('ends no second leader beside an ill node while the first has yet to come back #long', function()
    local r, told = swarm.run(4528, nil, true)
    local limping, ends, stops = false, {}, 0
    for line in told:gmatch('[^\n]+') do
      local kind, node = line:match('"kind":"(%l+)"'), line:match('"node":(%d+)')
      if kind == 'phase' then limping = line:find('"phase":"limping"', 1, true) ~= nil end
      if limping and kind == 'stop' then
        assert.is_nil(next(ends), line)
        ends[node], stops = true, stops + 1
      elseif kind == 'start' then
        ends[node] = nil
      end
    end
    assert.is_true(stops > 0)
    assert.is_nil(r.broken)
  end)
end)
