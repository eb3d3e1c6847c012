-- Whether a node of 512 MiB takes a snapshot's state for one that fits. Only the head of the file is read for that.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local snapshot = require 'spec.support.snapshot'
local ffi, C = core.ffi, core.load('base/memory_budget.h', 'machine/snapshot/snapshot.h', 'storage/snapshot/snapshot_file.h')

local MEMORY, ROW_OVERHEAD = 512 * 2 ^ 20, 56

local function write_head(disk, rows, bytes)
  local m = machine.new {}
  local frozen = snapshot.freeze(m)
  local head, packed = ffi.new('struct snapshot_head', C.machine_frozen_head(frozen)[0]), core.buffer()
  head.rows = rows
  head.bytes = bytes
  C.snapshot_head_pack(head, packed)
  snapshot.thaw(m, frozen)
  local writer = ffi.new 'struct snapshot_writer *[1]'
  assert.equal(0, tonumber(C.snapshot_writer_open(disk, 'a', core.slice(core.buffer_text(packed)), 0, false, writer)))
  assert.equal(0, tonumber(C.snapshot_writer_seal(writer[0], ffi.new 'struct snapshot_seal[1]')))
  C.snapshot_writer_close(writer[0])
end

-- The state takes `percent` of the memory, in rows of `row_bytes`. With `is_beside`, the node has an old state of that size.
local function fits(percent, row_bytes, is_beside)
  local rows = math.floor(MEMORY * percent / 100 / (row_bytes + ROW_OVERHEAD))
  return snapshot.with_disk(function(disk)
    write_head(disk, rows, rows * row_bytes)
    local options = ffi.new('struct machine_options', is_beside and { held_rows = rows, held_bytes = rows * row_bytes } or {})
    C.memory_budget_adopt { MEMORY }
    local result = C.snapshot_may_fit(disk, 'a', options, core.buffer())
    C.memory_budget_adopt { 0 }
    return result
  end)
end

describe('the state of a snapshot', function()
  for _, row_bytes in ipairs { 16, 520, 20000, 50000 } do
    it(('fits beside an old one at 40%% of the memory, and not at 46%%, with rows of %d bytes'):format(row_bytes), function()
      assert.same({ true, false }, { fits(40, row_bytes, true), fits(46, row_bytes, true) })
    end)
  end

  it('fits beside an old one at 45% with large rows, which the allocator hardly rounds', function()
    assert.same({ true, false }, { fits(45, 50000, true), fits(45, 20000, true) })
  end)

  it('is counted low for a start, which has no state to keep', function()
    assert.same({ true, false }, { fits(200, 16, false), fits(210, 16, false) })
  end)
end)
