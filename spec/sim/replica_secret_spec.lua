-- A leader brings the secret of the random numbers (replica/state/runtimes.c).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local restored = require 'spec.support.restored'
local W = require 'spec.support.replicas'
local C, ffi = W.C, core.ffi

core.load 'machine/machine_private.h'
local NONE = ('\0'):rep(32)

local function secret_at(w, node) return ffi.string(C.replica_world_machine(w.world, node).secret.bytes, 32) end

-- Returns the secret on which all nodes agree.
local function secret_of(w)
  w:run(2000)
  w:equal()
  for node = 1, 2 do assert.equal(secret_at(w, 0), secret_at(w, node)) end
  return secret_at(w, 0)
end

local function restart_all(w, hold)
  for node = 0, 2 do
    w:crash(node)
    C.replica_world_hold_runtime(w.world, node, hold)
    w:start(node)
  end
  w:ready()
end

describe('the secret of a cluster', function()
  it('comes with the switch to runtime 10, and stays across snapshots and leaders', function()
    local w = W.new()
    for node = 0, 2 do C.replica_world_hold_runtime(w.world, node, 9) end
    w:start_all()
    w:ready()
    assert.equal(NONE, secret_of(w))
    restart_all(w, 0)
    local secret = secret_of(w)
    assert.not_equal(NONE, secret)
    assert.is_true(w:snapshot(1).ok)
    restart_all(w, 0)
    assert.equal(secret, secret_of(w))
  end)

  it('is replaced in a restored cluster before any command, dry run or query runs', function()
    local w, old, secret = W.new(), machine.new { counter = W.counter }, ('s'):rep(32)
    old:entry(C.ENTRY_RUNTIME, machine.pack(10) .. machine.pack(secret))
    for node = 0, 2 do restored.near(old, C.replica_world_disk(w.world, node), 50) end
    w:start_all()
    local requests, last_with_old = {}, 0
    for _ = 1, 5000 do
      for node = 0, 2 do
        if secret_at(w, node) == secret then last_with_old = math.max(last_with_old, tonumber(w:status(node).applied)) end
        if #requests < 9 then
          requests[#requests + 1] = w:ask(node, { timeout = 5000 }, 'counter.add', 'a')
          requests[#requests + 1] = w:ask(node, { timeout = 5000, dry_run = true }, 'counter.add', 'a')
          requests[#requests + 1] = w:ask(node, { timeout = 5000, query = true, stale = true }, 'counter.value', 'a')
        end
      end
      w:run(1)
    end
    for _, number in ipairs(requests) do
      local reply = w:wait(number)
      assert.is_true(reply.ok, reply.message)
      assert.is_true(reply.index > last_with_old)
    end
    assert.not_equal(secret, secret_of(w))
    assert.not_equal(NONE, secret_of(w))
  end)
end)
