-- Lists that grow: mem_reserve of base/memory.h.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.C

describe('a list that grows', function()
  it('keeps its elements, and moves seldom', function()
    local list, capacity, moves = nil, ffi.new('size_t[1]'), 0
    for count = 1, 10000 do
      local before = capacity[0]
      list = ffi.cast('uint64_t *', C.mem_reserve(list, capacity, count, 8))
      list[count - 1] = count
      assert(capacity[0] >= count)
      if capacity[0] ~= before then moves = moves + 1 end
    end
    for i = 1, 10000 do assert(list[i - 1] == i) end
    assert(moves < 15, moves)
    C.mem_free(list)
  end)

  it('ends the process with one line when its bytes cannot be counted', function()
    local status, text = core.child [[
      local core = require 'spec.support.core'
      core.C.mem_reserve(nil, core.ffi.new('size_t[1]'), 2ULL ^ 61, 8)
      print('still here')]]
    assert.equal('out of memory: 18446744073709551615 bytes could not be allocated\n', (text:gsub('Aborted.-\n', '')))
    assert.equal(134, status)
  end)
end)

describe('a buffer that begins on the stack', function()
  it('moves its bytes to the heap when they outgrow it, and frees only the heap', function()
    local stack = ffi.new 'uint8_t[255]'
    for _, pieces in ipairs { 51, 52, 1000 } do
      local buffer = ffi.new('struct buffer', stack, 0, 255) -- as STACK_BUFFER declares it
      for _ = 1, pieces do
        C.buffer_append(buffer, 'abcde', 5)
        assert.equal(buffer.size <= 255, buffer.data == stack)
        assert.equal(buffer.size <= 255, buffer.capacity % 2 == 1)
      end
      assert.equal(('abcde'):rep(pieces), ffi.string(buffer.data, buffer.size))
      C.buffer_close(buffer)
    end
  end)

  it('is not confused with a buffer that was fitted to an odd size', function()
    local buffer = ffi.new 'struct buffer'
    C.buffer_append(buffer, 'abc', 3)
    C.buffer_fit(buffer)
    assert.equal(4, tonumber(buffer.capacity))
    C.buffer_close(buffer)
  end)
end)

describe('a claim of pages', function()
  local MIB = 2 ^ 20

  it('holds no more than it is told to keep', function()
    local claim = ffi.new('struct mem_claim', C.mem_claim(100 * MIB, ffi.new 'bool[1]'))
    assert.is_true(claim.bytes > 30 * MIB and claim.bytes <= 100 * MIB)
    C.mem_claim_keep(claim, 30 * MIB)
    assert.is_true(claim.bytes > 0 and claim.bytes <= 30 * MIB)
    claim.pages[claim.bytes - 1] = 1
    C.mem_claim_keep(claim, 0)
    assert.equal(0, tonumber(claim.bytes))
  end)

  it('holds nothing for a small state, or if the system refuses', function()
    assert.equal(0, tonumber(C.mem_claim(10 * MIB, ffi.new 'bool[1]').bytes))
    assert.equal(0, tonumber(C.mem_claim(2 ^ 60, ffi.new 'bool[1]').bytes))
  end)
end)
