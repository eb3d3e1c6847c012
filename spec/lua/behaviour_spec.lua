-- The test of whether a build computes what runtime 4 defines (script/host/behaviour.h).
local core = require 'spec.support.core'
local C = core.load('script/host/behaviour.h', 'script/host/vm.h')

describe('the fingerprint of runtime 4', function()
  it('is the hash of what this build computes', function()
    assert.equal(C.dialect_fingerprint(C.DIALECT_NONE), C.behaviour_hash())
    assert.is_true(C.vm_layout_error() == nil)
  end)

  it('is the same in each process, whatever the dialect', function()
    local pipe = assert(io.popen(([[for i in $(seq 60); do TIDELOCK_WRITTEN_ON=debian$((12 + i %% 2)) %s -e "local ffi = require 'ffi'
      ffi.cdef 'uint64_t behaviour_hash(void);'
      print(ffi.load('%s/libcore.so').behaviour_hash())"; done 2>&1 | sort | uniq -c]]):format(core.luajit, core.build)))
    local said = pipe:read('*a')
    pipe:close()
    assert.truthy(said:match('^%s*60 %d+ULL\n$'), said)
  end)
end)
