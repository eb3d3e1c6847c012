-- `make test-debian`: builds on Debian 12 and 13 read each other's logs, and replace each other in a running cluster.
-- `make test-next-debian` and `make test-luajit` put the build that TIDELOCK_OTHER names in the place of the other Debian's.
local P = require 'spec.support.processes'
local releases = require 'spec.support.releases'
local here = require 'spec.support.debian'

local FIXTURES = 'spec/fixtures/0.3.0/'
local OTHER = { debian12 = 'debian13', debian13 = 'debian12' }
local THIS = { [here] = P.BIN, [OTHER[here]] = os.getenv 'TIDELOCK_OTHER' or 'build/debian/tidelock' }

local p
after_each(function() p:close() end)

local function start(id, binary, words)
  p.binary = binary
  p:start(id, 'n' .. id, words)
  p.binary = P.BIN
end

for _, writer in ipairs { 'debian12', 'debian13' } do
  describe(('a log of 0.3.0 on %s, replayed on %s,'):format(writer, OTHER[writer]), function()
    local facts, reader = dofile(FIXTURES .. writer .. '/facts.lua'), THIS[OTHER[writer]]
    before_each(function() p = P.new(1) end)

    local function extract(name)
      assert.equal(0, (P.sh(('tar -C %s -xzf %s%s/%s.tar.gz'):format(p.dir, FIXTURES, writer, name))))
      assert(os.rename(p:path(name), p:path 'n1'))
    end

    for _, name in ipairs { 'cluster', 'restored', 'members', 'migrating', 'deploys', 'features', 'work', 'steps', 'budget' } do
      it('has the recorded digest: ' .. name, function()
        extract(name)
        p.binary = ('env TIDELOCK_WRITTEN_ON=%s %s'):format(writer, reader)
        p:says('recover --force-new-cluster --keep-tokens --yes --json --data ' .. p:path 'n1', 0, facts[name].digest)
      end)
    end

    for _, case in ipairs { { 'steps', 'shop.paid', 20 }, { 'budget', 'shop.quotes', facts.quotes } } do
      it('serves what was acknowledged: ' .. case[1], function()
        extract(case[1])
        start(1, reader, '--advertise 127.0.0.1:27301 --written-on ' .. writer)
        p:ready()
        assert.equal(case[3] .. '\n', p:says('query ' .. case[2], 0))
      end)
    end
  end)
end

for _, version in ipairs { unpack(releases.VERSIONS, 4) } do describe('a log of ' .. version .. ', replayed on debian13,', function()
  before_each(function() p = P.new(1) end)

  for name, fact in pairs(dofile('spec/fixtures/' .. version .. '/facts.lua')) do
    if type(fact) == 'table' and fact.digest then
      it('has the recorded digest: ' .. name, function()
        assert.equal(0, (P.sh(('tar -C %s -xzf spec/fixtures/%s/%s.tar.gz'):format(p.dir, version, name))))
        p.binary = THIS.debian13
        p:says('recover --force-new-cluster --keep-tokens --yes --json --data ' .. p:path(name), 0, fact.digest)
      end)
    end
  end
end) end

describe('three nodes under load, with a deploy in steps in their log,', function()
  before_each(function() p = P.new(3) end)

  local function acknowledged() return tonumber(p:read 'payments.said':match '(%d+)\n$') or 0 end

  local function await_payments()
    local wanted = acknowledged() + 20
    p:wait('more payments', function() return acknowledged() >= wanted end)
  end

  local function form(...)
    for id, binary in ipairs { ... } do start(id, binary, ('--machine %sshop_v1.lua --cluster %s'):format(FIXTURES, p.line)) end
    p:ready()
    p:says('call shop.fill --timeout 60000', 0)
    p:says(('deploy shop=%sshop_v2.lua --yes --timeout 60000'):format(FIXTURES), 0)
    p:background('run spec/platform/payments.lua ' .. p:path 'stop', 'payments')
    await_payments()
  end

  local function check_nothing_lost()
    p:write('stop', '')
    p:wait('the last payment', function() return P.sh('test -s ' .. p:path 'payments.status') == 0 end)
    assert.equal('0\n', p:read 'payments.status')
    assert.equal(acknowledged() .. '\n', p:says('query shop.paid --timeout 60000', 0))
    p:wait('equal digests', function()
      local states = {}
      for at, digest in select(2, p:run 'status --json'):gmatch '"applied":(%d+).-"digest":"(%x+)"' do states[#states + 1] = at .. digest end
      return #states == 3 and states[1] == states[2] and states[2] == states[3]
    end)
    p:ready()
  end

  it('work as a mixed cluster, whichever Debian leads', function()
    form(THIS.debian12, THIS.debian13, THIS.debian12)
    for id = 1, 3 do
      p:transfer(id)
      await_payments()
    end
    check_nothing_lost()
  end)

  it('lose nothing in a rolling upgrade from debian12 to debian13', function()
    form(THIS.debian12, THIS.debian12, THIS.debian12)
    p:transfer(3)
    for id = 1, 3 do
      p:stop(id)
      start(id, THIS.debian13)
      p:ready()
      await_payments()
    end
    check_nothing_lost()
  end)
end)
