-- Real files, and system calls that fail: once each, or as the last of the process; on disks of other blocks; a page cache that a
-- power failure takes away. The next start finds all that was said to be durable, and all that a start has found.
local run = require('spec.support.system_calls').run

local function check(what) return function() assert.equal('', run('spec/support/broken_disk.lua', what)) end end

describe('where system calls fail', function()
  it('a log keeps what it acknowledged, and what a start found in it; the file that failed is named', check 'log')
  it('so does a log whose segments are allocated, also where the file system cannot do that', check 'large')
  it('a segment is packed or stays, also where names cannot be exchanged, and no write fails for that', check 'packing')
  it('a snapshot that counts is whole', check 'snapshot')
  it('a snapshot that came in pieces is whole, also after a failure in between', check 'transfer')
  it('a directory says what it cannot do', check 'directory')
end)
