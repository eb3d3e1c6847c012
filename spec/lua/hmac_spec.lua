-- hash.hmac_sha256 and hash.equal.
local machine = require 'spec.support.machine'

local SERVICE = [[
local hash = require 'tidelock.hash'
return { name = 'm', version = 1, commands = { run = function(_, name, ...) return hash[name](...) end } }]]

describe('tidelock.hash', function()
  it('gives the HMACs of RFC 4231', function()
    local m, counting = machine.new { m = SERVICE }, ''
    for byte = 1, 25 do counting = counting .. string.char(byte) end
    for _, case in ipairs {
      { ('\11'):rep(20), 'Hi There', 'b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7' },
      { 'Jefe', 'what do ya want for nothing?', '5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843' },
      { ('\170'):rep(20), ('\221'):rep(50), '773ea91e36800e46854db8ebd09181a72959098b3ef8c122d9635514ced565fe' },
      { counting, ('\205'):rep(50), '82558a389a443c0ea4cc819899f2083a85f0faa3e578f8077a2e3ff46729665b' },
      { ('\12'):rep(20), 'Test With Truncation', 'a3b6167473100ee06e0c796c2955552b' },
      { ('\170'):rep(131), 'Test Using Larger Than Block-Size Key - Hash Key First',
        '60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54' },
      { ('\170'):rep(131), 'This is a test using a larger than block-size key and a larger than block-size data. The key needs to be hashed '
        .. 'before being used by the HMAC algorithm.', '9b09ffa71b942fcb27635fbcd5b0e944bfdc63644f0713938a7f51535c3a35e2' },
    } do
      assert.equal(case[3], m:call('m.run', 'hmac_sha256', case[1], case[2]):sub(1, #case[3]))
    end
    assert.is_true(m:cost('m.run', 'hmac_sha256', 'key', ('x'):rep(160000)) >= 20000)
  end)

  it('compares strings', function()
    local m = machine.new { m = SERVICE }
    for other, same in pairs { abc = true, abd = false, xbc = false, ab = false, ['abc\0'] = false, [''] = false } do
      assert.equal(same, (m:call('m.run', 'equal', 'abc', other)))
    end
  end)

  it('gets both functions when the cluster reaches runtime 4', function()
    local m = machine.new { runtime = 3, m = SERVICE }
    for _, name in ipairs { 'hmac_sha256', 'equal' } do
      assert.truthy(select(2, m:call('m.run', name, 'a', 'a')).message:find(("there is no '%s' here"):format(name), 1, true))
    end
    m:entry(machine.C.ENTRY_RUNTIME, machine.pack(4))
    assert.is_true(m:call('m.run', 'equal', 'a', 'a'))
  end)
end)
