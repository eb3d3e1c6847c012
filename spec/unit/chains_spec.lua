-- The chains of the newest entries (storage/log/chains.h) outlast the growth of their ring.
local core = require 'spec.support.core'
local C, ffi = core.load('storage/log/chains.h'), core.ffi

describe('the ring of chains', function()
  it('keeps all chains while it grows, from any first index', function()
    local chains, chain = ffi.gc(ffi.new('struct chains'), C.chains_close), ffi.new('uint64_t[1]')
    local first, last = C.CHAINS_MAX - 5000, C.CHAINS_MAX + 15000
    for index = first, last do C.chains_put(chains, index, index * 3) end
    assert.equal(C.CHAINS_MAX, tonumber(chains.capacity))
    for index = first - 1, last + 1 do
      local found = C.chains_find(chains, index, chain)
      assert(found == (index >= first and index <= last) and (not found or chain[0] == index * 3), index)
    end
  end)

  it('forgets old chains and no others, wherever the ring wraps, and goes on', function()
    local chains, chain = ffi.gc(ffi.new('struct chains'), C.chains_close), ffi.new('uint64_t[1]')
    local last = C.CHAINS_MAX - 500001
    for _, wanted in ipairs { 280001, 5, C.CHAINS_KEPT } do
      for index = last + 1, last + 290001 do C.chains_put(chains, index, index * 3) end
      last = last + 290001
      C.chains_forget(chains, last - wanted + 1)
      local first = last - math.max(wanted, C.CHAINS_KEPT) + 1
      assert.is_false(C.chains_find(chains, first - 1, chain))
      for index = first, last, 25 do assert(C.chains_find(chains, index, chain) and chain[0] == index * 3, index) end
      assert(C.chains_find(chains, last, chain) and chain[0] == last * 3)
    end
  end)
end)
