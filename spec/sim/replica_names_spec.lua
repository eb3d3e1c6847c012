-- Arguments by name (replica/requests/names.c) at a leader that does not have the newest code, or does not know such requests.
local machine = require 'spec.support.machine'
local W = require 'spec.support.replicas'

-- Its first arguments can be maps, so a map of names that is not placed is taken for one of them.
local TAKES_ANY = W.counter:gsub('version = 1', 'version = 2'):gsub("args = 'name", '%0:any')

describe('a command with arguments by name', function()
  it('is placed by an acknowledged deploy, though the new leader applies that late', function()
    for _, dry_run in ipairs { false, true } do
      local w = W.formed()
      local leader = w:leader()
      local late = (leader + 1) % 3
      local facts = { kind = 'machine', mount = 'counter' }
      for _, one in ipairs(w:query(leader, 'tidelock.code').value) do
        if one.mount == 'counter' then facts.expect = one.hash end
      end
      w:equal()
      W.C.replica_world_hang_machine(w.world, late, 500)
      assert.is_true(w:call(leader, 'tidelock.deploy', facts, (assert(machine.bundle('counter', TAKES_ANY)))).ok)
      w:ask(leader, {}, 'tidelock.transfer', late + 1)
      w:until_true('it leads', function() return w:leader() == late end, 300)
      local reply = w:wait(w:ask(late, { by_name = true, dry_run = dry_run }, 'counter.add', { name = 'x' }))
      assert.is_true(reply.ok, reply.message)
      assert.equal(dry_run and 0 or 1, w:query(late, 'counter.value', 'x').value)
    end
  end)
end)
