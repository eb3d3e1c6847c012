-- Runtimes 1 to 3 have two dialects, and runtime 4 has none (script/language/dialect.h).
local ffi = require 'ffi'
local C = require 'spec.support.core'.load 'script/language/dialect.h'

describe('a dialect', function()
  it('has a name, and the fingerprint that 0.3.0 announces', function()
    for name, fingerprint in pairs { debian12 = 0xae70b1a5f1c4050bULL, debian13 = 0x865e5f95bf80d245ULL } do
      assert.equal(fingerprint, C.dialect_fingerprint(C.dialect_parse(name)))
      assert.equal(name, ffi.string(C.dialect_name(C.dialect_of_fingerprint(fingerprint))))
    end
    assert.is_true(C.dialect_parse(nil) == C.DIALECT_NONE and C.dialect_parse 'debian14' == C.DIALECT_NONE)
    assert.is_true(C.dialect_of_fingerprint(C.dialect_fingerprint(C.DIALECT_NONE)) == C.DIALECT_NONE)
  end)

  it('is by default that of the linked LuaJIT', function()
    assert.equal(jit.version:find 'beta3' and 'debian12' or 'debian13', ffi.string(C.dialect_name(C.dialect_default())))
  end)
end)
