-- A histogram of latencies, and draws by Zipf's law: what `tidelock bench` and the peers' load generator measure with.
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local ffi = core.ffi
local C = core.load('tools/bench/latency.h', 'tools/bench/zipf.h', 'base/prng.h')

describe('latencies', function()
  it('give each share of a run, to 1 in 64', function()
    local all, count = ffi.new 'struct latencies[1]', 100000
    assert.equal(0, tonumber(C.latencies_at(all, 0.5)))
    for i = 1, count do C.latencies_add(all, i * 1000) end
    for _, share in ipairs { 0.001, 0.5, 0.9, 0.99, 0.999, 1 } do
      local found, exact = tonumber(C.latencies_at(all, share)), share * count * 1000
      assert(found <= exact and found > exact * (1 - 1 / 32), ('%g: %g, not %g'):format(share, found, exact))
    end
    assert.equal(count, tonumber(all[0].total))
    assert.equal(count * 1000, tonumber(all[0].highest_ns))
  end)

  it('count each time in the bucket that begins at or below it', function()
    local last = -1
    for bucket = 0, C.LATENCY_BUCKETS - 1 do
      local least = tonumber(C.latency_of_bucket(bucket))
      assert(least > last, bucket)
      last = least
      local all = ffi.new 'struct latencies[1]'
      C.latencies_add(all, least)
      assert.equal(1, tonumber(all[0].counts[bucket]))
    end
    local all = ffi.new 'struct latencies[1]'
    C.latencies_add(all, 2 ^ 63)
    assert.equal(1, tonumber(all[0].counts[C.LATENCY_BUCKETS - 1]))
  end)
end)

describe('draws by Zipf', function()
  it('come in proportion to 1 / k^S', function()
    local prng, draws = ffi.new 'struct prng[1]', seeds.some(200000)
    C.prng_seed(prng, 5)
    for _, case in ipairs { { 1000, 0.5 }, { 1000, 1 }, { 100000, 1.5 }, { 3, 2.5 }, { 1, 1.5 } } do
      local most, exponent = case[1], case[2]
      local zipf, sum, count = ffi.new 'struct zipf[1]', 0, {}
      C.zipf_prepare(zipf, most, exponent)
      for k = 1, most do sum = sum + k ^ -exponent end
      for _ = 1, draws do
        local k = tonumber(C.zipf_draw(zipf, prng))
        assert(k >= 1 and k <= most and k % 1 == 0, k)
        count[k] = (count[k] or 0) + 1
      end
      for k = 1, math.min(most, 8) do
        local share = k ^ -exponent / sum
        local expected, deviation = draws * share, math.sqrt(draws * share * (1 - share))
        assert(math.abs((count[k] or 0) - expected) <= 5 * deviation + 1e-6, ('%d of %d, %g: %d, not %g'):format(k, most, exponent,
          count[k] or 0, expected))
      end
    end
  end)
end)
