-- The fingerprint of the language that a node runs (script/language/behaviour.c, sandbox_fingerprint).
local ffi = require 'ffi'
local core = require 'spec.support.core'
local C = core.load('base/checksum.h', 'script/language/behaviour.h')
ffi.cdef 'uint64_t sandbox_fingerprint(void);'

describe('the fingerprint of a runtime', function()
  it('is the same at each call', function()
    local first = C.behaviour_hash()
    for _ = 1, 5 do assert.equal(first, C.behaviour_hash()) end
  end)

  -- One process in fifteen had another, and was refused by the rest of its cluster.
  it('is the same in each process', function()
    local pipe = assert(io.popen(([[for i in $(seq 60); do %s -e "local ffi = require 'ffi'; ffi.cdef 'uint64_t behaviour_hash(void);'
      print(ffi.load('%s/libcore.so').behaviour_hash())"; done 2>&1 | sort | uniq -c]]):format(core.luajit, core.build)))
    local said = pipe:read('*a')
    pipe:close()
    assert.truthy(said:match('^%s*60 %d+ULL\n$'), said)
  end)

  -- Nodes of 0.1.0 tell the texts alone.
  it('is a hash of version texts, and of how LuaJIT behaves where that is not as in Debian 12', function()
    local platform = ({ x64 = 'x86-64', arm64 = 'arm64' })[jit.arch]
    local text = ('%s interpreter %s, numbers float64'):format(jit.version, platform)
    local behaviour = C.behaviour_hash() == 0xa826bf8bf8feb10eULL and 0 or C.behaviour_hash()
    if jit.version == 'LuaJIT 2.1.0-beta3' then assert.equal(0, behaviour) end
    assert.equal(C.hash64(text, #text) + 6 + behaviour, C.sandbox_fingerprint())
  end)
end)
