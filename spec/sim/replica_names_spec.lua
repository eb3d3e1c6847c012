-- Arguments by name (replica/requests/names.c) at a leader that does not have the newest code, or does not know such requests.
local core = require 'spec.support.core'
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

describe('a leader of version 0.1.0', function()
  core.load('tools/sim/cluster/world_private.h', 'replica/replica_private.h')

  -- The simulator's old nodes read FORWARD_BY_NAME, and real ones do not. So this looks at what the follower has sent.
  local function forwarded(w, node)
    local replica = w.world.nodes[node].replica
    for i = 0, replica.requests.capacity - 1 do
      local request = replica.requests.slots[i]
      if request.state == W.C.REQUEST_FORWARDED then
        return core.ffi.string(request.bytes.data + request.name_size, request.args_size)
      end
    end
  end

  for name, how in pairs { ['counter.add'] = { by_name = true }, ['counter.value'] = { by_name = true, query = true } } do
    it(('gets the arguments of %s at their place'):format(name), function()
      local w = W.new { bundles = W.bundles { counter = TAKES_ANY } }
      for node = 0, 2 do W.C.replica_world_rules(w.world, node, 1) end
      w:start_all()
      w:ready()
      local leader = w:leader()
      local node = (leader + 1) % 3
      w:crash(node)
      W.C.replica_world_rules(w.world, node, 0)
      w:start(node)
      w:equal()
      for _, each in ipairs { node, leader } do W.C.replica_world_hang_machine(w.world, each, 1500) end
      w:ask(leader, {}, 'counter.add', 'x') -- the follower cannot apply it, so it passes a query on
      w:run(50)
      local asked = w:ask(node, how, name, { name = 'x' })
      w:until_true('it is forwarded', function() return forwarded(w, node) end, 1400)
      assert.equal('\x92\xc0' .. W.pack { name = 'x' }, forwarded(w, node))
      assert.equal(how.query and 1 or 2, w:wait(asked).value)
    end)
  end
end)
