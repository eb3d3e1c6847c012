-- Commands on a file system without hard links, such as some shared folders. strace makes each link() fail as it does there.
-- Needs: tools
local P = require 'spec.support.processes'

describe('without hard links', function()
  local p
  setup(function() p = P.new(1) end)
  teardown(function() p:close() end)

  it('key new creates a private file, and replaces none', function()
    if P.sh 'strace -o /dev/null true 2>&1' ~= 0 then return pending 'needs strace' end
    local key = p:path 'key'
    local create = ("strace -o %s -e 'inject=/^link(at)?$:error=EPERM' %s key new %s 2>&1"):format(p:path 'trace', p.binary, key)
    assert.equal(0, (P.sh(create)))
    assert.matches('INJECTED', p:read 'trace')
    p:says('key cert ' .. key, 0, 'BEGIN CERTIFICATE')
    local first = p:read 'key'
    local status, said = P.sh(create)
    assert.same({ 1, first }, { status, p:read 'key' })
    assert.matches('File exists', said)
    assert.same({ 0, key .. ' 600\n' }, { P.sh(('stat -c "%%n %%a" %s*'):format(key)) })
  end)
end)
