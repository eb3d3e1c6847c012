-- base/checksum.h: the ways for long inputs give what the plain ones give.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('base/checksum.h', 'wire/entry.h')

local MOST = 5000
local bytes = ffi.new('uint8_t[?]', MOST + 8)
math.randomseed(1)
for i = 0, MOST + 7 do bytes[i] = math.random(0, 255) end

local function each_range(visit)
  for size = 0, MOST, 7 do visit(bytes + size % 8, size) end
  for _, size in ipairs { 511, 512, 767, 768, 769, 1024, 1536 } do visit(bytes, size) end
end

-- Pieces of 100 bytes are too short for AVX2.
local function in_pieces(at, size, seed)
  local hasher = ffi.gc(C.hasher_new(seed), C.hasher_free)
  for from = 0, size - 1, 100 do C.hasher_add(hasher, at + from, math.min(100, size - from)) end
  return hasher
end

describe('crc32c', function()
  it('has the check value of its standard', function() assert.equal(0xE3069283, C.crc32c(0, '123456789', 9)) end)

  it('is the same with the instruction and without, at any size and alignment', function()
    each_range(function(at, size) assert.equal(C.crc32c_software(size, at, size), C.crc32c(size, at, size)) end)
  end)
end)

describe('XXH3', function()
  it('is the same at once, in two parts and in small pieces', function()
    each_range(function(at, size)
      local plain, front = C.hasher_sum64(in_pieces(at, size, 0)), math.min(size, 40)
      assert(plain == C.hash64(at, size), size)
      assert(plain == C.hash64_joined(at, front, at + front, size - front), size)
      local seeded, whole = C.hasher_sum128(in_pieces(at, size, size)), C.hash128(at, size, size)
      assert(seeded.lo == whole.lo and seeded.hi == whole.hi, size)
    end)
  end)

  it('chains a record of any size by all its bytes from the index on, with the previous chain in place', function()
    local copy = ffi.new('uint64_t[?]', MOST / 8)
    for size = 48, MOST, 8 do
      ffi.copy(copy, bytes, size)
      copy[3] = 99
      assert(C.hash64(copy + 1, size - 8) == C.entry_chain(core.slice(ffi.string(bytes, size)), 99), size)
    end
  end)
end)
