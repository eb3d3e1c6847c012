-- The chains of the newest entries (storage/chains.h) outlast the growth of their ring.
local core = require 'spec.support.core'
local C, ffi = core.load('storage/chains.h'), core.ffi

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
end)
