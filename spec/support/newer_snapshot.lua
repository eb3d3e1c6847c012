-- spec/support/newer_snapshot.lua: copies a snapshot, and raises the runtime in its head. Arguments: DIRECTORY FROM TO.
--
-- newer_relay.lua runs it as a process, because the binary does not export these functions.
local core = require 'spec.support.core'
local ffi, C = core.ffi, core.load('storage/disk/disk.h', 'storage/snapshot/snapshot_file.h', 'machine/snapshot/snapshot.h')

local directory, from, to = ...

local function must(status) assert(status == C.STATUS_OK) end

local why = ffi.new 'struct buffer'
local disk, reader = ffi.new 'struct disk *[1]', ffi.new 'struct snapshot_reader *[1]'
must(C.disk_posix_open(directory, false, false, disk, why))
must(C.snapshot_reader_open(disk[0], from, reader, why))

local head, packed = ffi.new 'struct snapshot_head', ffi.new 'struct buffer'
must(C.snapshot_head_unpack(C.snapshot_reader_head(reader[0]), head))
head.runtime = head.runtime + 1
C.snapshot_head_pack(head, packed)

local writer = ffi.new 'struct snapshot_writer *[1]'
must(C.snapshot_writer_open(disk[0], to, ffi.new('struct slice', { packed.data, packed.size }), 0, false, writer))
local section, bytes, ended = ffi.new 'uint32_t[1]', ffi.new 'struct slice', ffi.new 'bool[1]'
while true do
  must(C.snapshot_reader_next(reader[0], section, bytes, ended))
  if ended[0] then break end
  must(C.snapshot_writer_append(writer[0], section[0], bytes))
end
must(C.snapshot_writer_seal(writer[0], ffi.new 'struct snapshot_seal'))
C.snapshot_writer_close(writer[0])
