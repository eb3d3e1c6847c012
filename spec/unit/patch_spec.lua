local ffi = require 'ffi'
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local C = core.load('wire/patch.h', 'wire/pack.h')

local function slice(text) return ffi.new('struct slice', ffi.cast('const uint8_t *', text), #text) end

-- Returns the size of the patch, after it has checked that the patch gives the target; nil if there is none.
local function patch_size(base, target)
  local out = ffi.new 'struct buffer'
  local written = C.patch_write(out, slice(base), slice(target))
  local size = tonumber(out.size)
  if written then
    local reader, item, pieces = ffi.new('struct pack_reader', out.data, out.data + size), ffi.new 'struct pack_item', {}
    local function read() assert(C.pack_read_any(reader, item) == 0) return item end
    local left = read().count
    while left > 0 do
      if read().type == C.PACK_INT then
        local from = tonumber(item.integer)
        local to = from + tonumber(read().integer)
        assert(to <= #base)
        pieces[#pieces + 1], left = base:sub(from + 1, to), left - 2
      else
        pieces[#pieces + 1], left = ffi.string(item.bytes.data, item.bytes.size), left - 1
      end
    end
    assert(reader.at == reader['end'] and table.concat(pieces) == target, 'the patch gives another target')
  end
  assert(size <= (written and math.min(#target / 2, C.PATCH_BYTES_MAX) or 0))
  C.buffer_close(out)
  return written and size or nil
end

local function noise(size, letters)
  local bytes = {}
  for i = 1, size do bytes[i] = string.char(256 - math.random(letters)) end
  return table.concat(bytes)
end

describe('a patch', function()
  it('gives the target after any edits', function()
    local found = 0
    for seed = 1, seeds.some(1000) do
      math.randomseed(seed)
      local letters = ({ 1, 2, 256 })[seed % 3 + 1]
      local base = noise(math.random(0, seed % 5 == 0 and 70 or 3000), letters)
      local target = base
      for _ = 1, math.random(0, 6) do
        local at, from = math.random(0, #target), math.random(0, #base)
        local piece = math.random(2) == 1 and noise(math.random(0, 40), letters) or base:sub(from, from + math.random(300))
        target = target:sub(1, at) .. piece .. target:sub(at + math.random(100))
      end
      found = found + (patch_size(base, target) and 1 or 0)
    end
    assert.is_true(found > seeds.some(1000) / 2)
  end)

  it('is small if rows that resemble each other change and move, whatever their size', function()
    for padding = 0, 70, seeds.step() do
      math.randomseed(padding)
      local rows = {}
      for id = 1, 500 do rows[id] = ('{"about":"%s","id":%d,"votes":0}'):format(('lorem ipsum '):rep(6):sub(1, padding), 1000 + id) end
      local base = table.concat(rows, ',')
      for _ = 1, 3 do table.insert(rows, math.random(499), (table.remove(rows, math.random(500)):gsub(':0}', ':1}'))) end
      assert.is_true(patch_size(base, table.concat(rows, ',')) < 300, padding)
    end
  end)

  it('is not made for unrelated bytes', function()
    assert.is_nil(patch_size(noise(1000, 256), noise(1000, 256)))
    assert.is_nil(patch_size(noise(300000, 256), noise(300000, 256)))
  end)
end)
