-- `tidelock sim`, `dev`, `start` and scripts with a membership policy and a snapshot format.
local P = require 'spec.support.processes'

local FORMAT = 'examples/formats/jsonl.lua'
local QUIET = "return { name = 'quiet', version = 1, observe = function() end, review = function() end, admit = function() return true end }"

describe('policies and formats', function()
  local p, quiet

  setup(function()
    p = P.new(1)
    quiet = p:write('quiet.lua', QUIET)
  end)
  teardown(function() p:close() end)

  local function run(words) return P.sh(('TMPDIR=%s timeout 300 %s %s 2>&1'):format(p.dir, P.BIN, words)) end

  local function says(words, code, ...)
    local status, said = run(words)
    assert.equal(code, status, said)
    for _, pattern in ipairs { ... } do assert.matches(pattern, said) end
    return said
  end

  it('pass in sim without a service, which says how often they ran', function()
    says(('sim %s --format %s --seed 1 --nodes 4 --faults none'):format(quiet, FORMAT), 0, 'observe [1-9]%d*, review [1-9]%d*, admit [1-9]',
      'wrote and read back, on all nodes: [1-9]')
  end)

  it('fail a seed: a policy that cannot replace a dead voter from its zone', function()
    local file = p:write('slip.lua', [[
      return { name = 'slip', version = 1, every = '1s', review = function(ctx, view)
        for _, dead in ipairs(view.members) do
          for _, spare in ipairs(dead.role == 'voter' and dead.silent_ms > 20000 and view.members or {}) do
            if spare.role == 'learner' and spare.zone == dead.zone then error('no plan for ' .. dead.zone) end
          end
        end
      end }]])
    local said = says(('sim %s examples/kv.lua --examples none --zones rome,oslo --seeds 1..20 --jobs 1'):format(file), 1,
      'the policy slip failed: .*no plan for [ro][os][ml][eo]')
    says(said:match '\ntidelock (sim [^\n]*)', 1, 'the policy slip failed')
  end)

  it('fail a seed: a format that loses rows, also in the shrunk script', function()
    local file = p:write('lossy.lua', "return { name = 'lossy', version = 1, write = function() end, read = function() return true end }")
    local said = says('sim --seed 1 --nodes 1 --faults none --shrink ' .. file, 1, 'the format lossy 1 does not give back')
    says(said:match '\ntidelock (sim [^\n]*seed1.lua)', 1, 'the format lossy 1 does not give back')
  end)

  it('fail a script on virtual time: a policy that raises, even if it is replaced, unless the script expects that', function()
    local slip = p:write('raises.lua', "return { name = 'raises', version = 1, every = '1s', review = function() error 'no plan' end }")
    local function script(may_fail)
      return p:write('script.lua', ([[
        local c = require 'tidelock.cluster' { machine = 'examples/kv.lua', policy = %q, may_fail = %s }
        c:wait('the alarm', 20000, function() return c:wait_leader():status().service.policy.alarm end)
        assert(c:deploy(%q))]]):format(slip, may_fail, quiet))
    end
    for _, command in ipairs { 'sim ', 'run --mode sim ' } do
      says(command .. script(false), 1, 'the policy raises failed: .*no plan', 'may_fail = true')
      says(command .. script(true), 0)
    end
  end)

  it('are refused where they would have no effect', function()
    says(('sim %s examples/policy_spares.lua'):format(quiet), 2, 'a cluster has one policy')
    says('sim examples/kv.lua --zones a,b', 2, 'is for a membership policy')
    says('sim examples/kv.lua --policy ' .. FORMAT, 78)
    says('sim examples/kv.lua --exhaustive 1 ' .. quiet, 2, 'runs no policy')
    says('dev examples/kv.lua --format missing.lua', 1, 'missing.lua')
    says('dev ' .. quiet, 2, 'needs a service')
    says('dev examples/kv.lua --format csv', 2, 'goes with %-%-seed')
    says(('start --trust-local --id 1 --data %s --listen 127.0.0.1:%d --cluster %s --machine %s --policy %s')
      :format(p:path 'data', p.ports[1], p.line, quiet, quiet), 78, 'a cluster has one policy')
  end)

  for _, mode in ipairs { 'sim', 'live' } do
    it('run in a script with zones, tags and priorities: ' .. mode, function()
      local script = p:write(mode .. '.lua', ([[
        local cluster = require 'tidelock.cluster'
        print(select(2, pcall(cluster, { machine = 'x', tags = { { a = ('x'):rep(300) } } })):match 'node 1: .*256 bytes')
        print(select(2, pcall(cluster, { machine = 'x', zones = { [4] = 'a' } })):match 'zones are strings')
        local c = cluster { nodes = 2, founders = 1, machines = { 'examples/kv.lua', %q }, format = %q, zones = { 'rome', 'oslo' },
          tags = { { rack = '1', disk = 'ssd' }, { rack = '2' } }, priorities = { 5, 3 } }
        c:wait_leader()
        c:start(2)
        local members = c:wait('zones', 30000, function()
          local members = assert(c:query 'tidelock.members').members
          return members[2] and members[1].zone ~= '' and members
        end)
        for _, m in ipairs(members) do print(m.zone, m.tags.rack, m.tags.disk, m.priority) end
        local service = c:leader():status().service
        print(service.policy.name, service.format.name)]]):format(quiet, FORMAT))
      assert.same({ 0, 'node 1: --tag: the tags may have 256 bytes\nzones are strings\nrome\t1\tssd\t5\noslo\t2\tnil\t3\nquiet\tjsonl\n' },
        { run(('run --mode %s %s'):format(mode, script)) })
    end)
  end

  it('are deployed again by dev when they are saved, which prints their failures', function()
    local format = "return { name = 'f', version = 1, write = function() %s end, read = function() return true end }"
    local _, started = P.sh(('TMPDIR=%s %s dev ' .. P.dev_port()
      .. ' examples/kv.lua %s --format %s --zones rome --nodes 1 > %s 2>&1 & echo $!'):format(p.dir, P.BIN,
      p:write('policy.lua', QUIET), p:write('format.lua', format:format ''), p:path 'said'))
    local pid = tonumber(started:match '%d+')
    finally(function() P.sh(('kill -INT %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done'):format(pid, pid)) end)
    local function save(name, text, pattern)
      p:write('new', text)
      os.rename(p:path 'new', p:path(name))
      p:wait(pattern, function() return p:read 'said':find(pattern) end)
    end
    p:wait('dev is ready', function() return p:read 'said':find 'In a browser' end)
    save('format.lua', format:format "error 'no ink'", 'the format FAILED: [^\n]*no ink')
    save('policy.lua', [[return { name = 'quiet', version = 1, every = '100ms', review = function(ctx, view)
      assert(view.members[1].zone == '', 'sees ' .. view.members[1].zone) end }]], 'the policy FAILED: [^\n]*sees rome')
    assert.truthy(p:read 'said':find 'with a healthy cluster, [^\n]*\n    the voters are')
    says(('deploy %s --to %s'):format(quiet, p:read 'said':match 'TIDELOCK_TO=(%S+)\n'), 0, 'the policy is version 1')
  end)
end)
