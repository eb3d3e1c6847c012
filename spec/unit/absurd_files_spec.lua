-- Files of a node that are whole and say what no node gets to: they are refused with a sentence, never taken and never cut away.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('base/checksum.h', 'base/prng.h', 'raft/types.h', 'wire/entry.h', 'storage/disk/disk.h', 'storage/identity.h',
  'storage/storage.h', 'machine/snapshot/snapshot.h', 'tools/sim/disk/sim_disk.h', 'tools/sim/cluster/absurd_message.h')

local OK, CORRUPT = 0, 5

local function random_numbers(seed)
  local prng = ffi.new('struct prng[1]')
  C.prng_seed(prng, seed)
  return prng
end

local function open(disk)
  local storage, why = ffi.new('struct storage *[1]'), core.buffer()
  local options = ffi.new('struct storage_options[1]', { { segment_bytes = 32768, seed = 3 } })
  return tonumber(C.storage_open(disk, options, storage, why)), core.buffer_text(why), storage[0]
end

-- A log of three honest entries and a fourth, and a vote; `fill` changes the fourth or the write.
local function written(fill)
  local disk = ffi.gc(C.sim_disk_new(1), function(d) d.free(d) end)
  local status, why, storage = open(disk)
  assert.equal(OK, status, why)
  local records, entry, chain = core.buffer(), ffi.new('struct entry[1]'), 0
  local write = ffi.new('struct storage_write[1]')
  write[0].vote, write[0].term, write[0].voted_for, write[0].first, write[0].last = true, 2, 1, 1, 4
  for i = 1, 4 do
    entry[0].index, entry[0].term, entry[0].kind, entry[0].stamp_ms = i, 2, C.ENTRY_COMMAND, 1700000000000
    if i == 4 then fill(entry[0], write[0]) end
    C.entry_encode(records, entry, chain)
    chain = entry[0].chain
  end
  local part = ffi.new('struct slice[1]', { C.buffer_slice(records) })
  write[0].records, write[0].records_count = part, 1
  assert.equal(OK, tonumber(C.storage_write(storage, write)))
  C.storage_close(storage)
  return disk
end

describe('a log', function()
  it('that is honest opens', function()
    local disk = written(function() end)
    local status, why, storage = open(disk)
    assert.equal(OK, status, why)
    C.storage_close(storage)
  end)

  -- A last record that is refused must not pass for a torn one: it may be acknowledged.
  it('whose last entry is of an absurd term or time is damaged, and nothing is cut', function()
    local prng = random_numbers(5)
    for i = 1, 30 do
      local disk = written(function(entry)
        entry[i % 2 == 0 and 'term' or 'stamp_ms'] = C.absurd_number(prng)
      end)
      local status, why = open(disk)
      assert.equal(CORRUPT, status)
      assert.truthy(why:find('the log is damaged, so this node must not vote', 1, true), why)
    end
  end)

  it('with a vote in an absurd term is not started with', function()
    local prng = random_numbers(6)
    for _ = 1, 10 do
      local status, why = open(written(function(_, write) write.term = C.absurd_number(prng) end))
      assert.equal(CORRUPT, status)
      assert.truthy(why:find('file vote', 1, true), why)
    end
  end)
end)

describe('the head of a snapshot', function()
  it('with a version that is no number is damaged', function()
    for _, version in ipairs { '\127\248\0\0\0\0\0\0', '\127\240\0\0\0\0\0\0' } do
      local head, out = ffi.new('struct snapshot_head[1]'), core.buffer()
      head[0].index, head[0].term, head[0].format, head[0].format_version = 7, 2, 'rows', 1.5
      C.snapshot_head_pack(head, out)
      local bytes = core.buffer_text(out)
      local at = assert(bytes:find('\203\63\248', 1, true))
      bytes = bytes:sub(1, at) .. version .. bytes:sub(at + 9)
      assert.equal(CORRUPT, tonumber(C.snapshot_head_unpack(core.slice(bytes), head)))
    end
  end)

  it('with an absurd index, term, time or count is damaged', function()
    local prng = random_numbers(7)
    for _, field in ipairs { 'index', 'term', 'stamp_ms', 'rows', 'bytes', 'configuration_index' } do
      local head, out = ffi.new('struct snapshot_head[1]'), core.buffer()
      head[0].index, head[0].term, head[0].format = 7, 2, 'rows'
      C.snapshot_head_pack(head, out)
      assert.equal(OK, tonumber(C.snapshot_head_unpack(C.buffer_slice(out), head)))
      head[0][field] = C.absurd_number(prng)
      C.buffer_clear(out)
      C.snapshot_head_pack(head, out)
      assert.equal(CORRUPT, tonumber(C.snapshot_head_unpack(C.buffer_slice(out), head)), field)
    end
  end)
end)
