-- A node whose address is not ready when its machine boots. Each start has a network of its own, without addresses or name servers.
-- Needs: tools
local P = require 'spec.support.processes'

describe('an address that is absent or unresolved', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  local function start(words)
    return P.sh(('unshare -rn sh -c \'ip link set lo up; exec "$@"\' sh timeout 60 %s start --trust-local --id 1 --data %s %s 2>&1')
      :format(P.BIN, p:path 'n1', words))
  end

  for _, listen in ipairs { '192.0.2.1:7301 --insecure', 'late.invalid:7301 --insecure', 'late.invalid:7301' } do
    it('ends a first start for good, and has the unit repeat a later one: ' .. listen, function()
      if P.sh('unshare -rn ip link set lo up 2> /dev/null') ~= 0 then return pending 'no network namespace may be made here' end
      for _ = 1, 2 do
        assert.equal(78, start(('--machine examples/kv.lua --cluster 1=%s --listen %s'):format(listen:match '%S+', listen)))
      end
      p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
      p:ready()
      p:stop(1)
      local status, said = start('--listen ' .. listen)
      assert.equal(75, status, said)
      assert.matches(listen:find 'insecure' and 'cannot listen on' or 'the name in %-%-listen does not resolve', said)
      if listen:find '^%d' then assert.matches('lacks that address: bring it up', said) end
      assert.equal(78, start '--listen 192.0.2.1:7301') -- it lacks a key, so waiting does not help

      local _, unit = P.sh 'cat src/package/tidelock.service'
      assert.matches('\nRestart=on%-failure\n', unit)
      assert.is_nil(unit:match '\nRestartPreventExitStatus=[^\n]*':find(status))
    end)
  end
end)
