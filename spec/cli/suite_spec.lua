-- The watchdog and the rounds of spec/support/suite.sh, on planted specs in a directory of their own.
local P = require 'spec.support.processes'

-- Spins for three times the watchdog's limit, on one core with nine rivals. They are orphans, so their CPU time is not the job's.
local STARVE = [[
core=$(sed -n 's/^Cpus_allowed_list:\s*\([0-9]*\).*/\1/p' /proc/self/status)
spin() { timeout 3 taskset -c "$core" sh -c 'while :; do :; done'; }
for rival in $(seq 9); do (spin &); done
spin
]]

describe('the suite', function()
  local p

  -- Each body becomes a spec that runs it for two seeds. Returns the suite's exit status and output.
  local function run(bodies, environment, arguments)
    local files = {}
    for name, body in pairs(bodies) do
      local file = name .. '_spec.lua'
      local source = "local s = require 'spec.support.seeds' it('works', function() for seed in s.each(s.range(10)) do %s end end)"
      p:write(file, source:format(body))
      table.insert(files, file)
    end
    local variables = ("FIRST_SEED= MODE=checked TIDELOCK_BUILD=none SPEC_WITHOUT= SEEDED_SPECS='%s'"):format(table.concat(files, ' '))
    return P.sh(('cd %s && %s %s bash spec/support/suite.sh seeds %s 2>&1'):format(p.dir, variables, environment, arguments))
  end

  before_each(function()
    p = P.new(0)
    assert.equal(0, (P.sh('ln -s "$PWD/spec" ' .. p.dir)))
  end)
  after_each(function() p:close() end)

  it('ends jobs that spin, sleep or poll without progress, and names the case and the seed', function()
    local hangs = {
      spins = 'while true do end',
      sleeps = "os.execute 'sleep 600'",
      polls = "while true do os.execute 'sleep 0.01' end",
    }
    local status, said = run(hangs, 'PATIENCE=1', '0.7.0 0')
    assert.equal(1, status, said)
    for name in pairs(hangs) do
      assert.matches(name .. '_spec.lua hung: no progress for 1 s in "works", at seed 70000000', said, 1, true)
    end
    assert.matches('0 passed, 3 failed', said)
  end)

  it('spares a job that waits for a core, and one that reports its seeds', function()
    p:write('starve.sh', STARVE)
    local status, said = run({
      starved = "assert.equal(124, (require 'spec.support.sh' 'sh starve.sh')) return",
      steady = "for _ in s.each(1, 12) do os.execute 'sleep 0.1' end",
    }, 'PATIENCE=1', '0.7.0 0')
    assert.equal(0, status, said)
    assert.matches('2 passed, 0 failed', said)
  end)

  it('spares a job that runs one command after another, and names the action that a job hangs in or repeats', function()
    local with_sleep = "local p = require 'spec.support.processes'.new(0) os.remove(p.dir) p.binary = 'sleep' "
    local status, said = run({
      advances = with_sleep .. "for i = 10, 39 do p:run('0.1' .. i) end return",
      sleeps = with_sleep .. "p:run '0' p:run '600'",
      polls = with_sleep .. "while true do p:run '0.01' end",
      waits = with_sleep .. "p:wait('nothing', function() end)",
      stops = with_sleep .. "p.pids[1] = { pid = 2^30, ended = '/dev/null', has_status = true } p:stop(1)",
    }, 'PATIENCE=1', '0.7.0 0')
    assert.equal(1, status, said)
    local actions = { sleeps = 'tidelock 600', polls = 'tidelock 0.01', waits = 'the wait for nothing', stops = 'the stop of node 1' }
    for name, action in pairs(actions) do
      assert.matches(name .. '_spec.lua hung: no progress for 1 s in "works", at seed 70000000, after it began: ' .. action, said, 1, true)
    end
    assert.matches('1 passed, 4 failed', said)
  end)

  it('lets specs use SIGHUP under nohup', function()
    local body = "assert.equal('', io.popen 'kill -HUP $$; echo alive':read '*a')"
    local status, said = run({ hangs_up = body }, 'env --ignore-signal=HUP', '0.7.0 0')
    assert.equal(0, status, said)
  end)

  it('derives seeds from the version, takes others in each round, and prints how to repeat a failure', function()
    local status, said = run({ early = 'assert(seed < 80100001)', late = 'assert(seed < 80102001)' }, '', '0.8.1 600')
    assert.equal(1, status, said)
    assert.matches('FIRST_SEED=80100000 [^\n]* make spec MODE=checked SPEC=early_spec.lua', said)
    assert.matches('FIRST_SEED=80102000 [^\n]* make spec MODE=checked SPEC=late_spec.lua', said)
    assert.matches('2 passed, 2 failed', said)
  end)
end)
