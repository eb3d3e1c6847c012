-- `make test-arm64`: the arm64 build, under qemu-user, computes what this x86-64 build computes.
local P = require 'spec.support.processes'

local ARM64 = 'qemu-aarch64 build/arm64/tidelock'

local function lines_of(binary, script)
  local status, said = P.sh(('%s run %s 2> build/arm64/stderr'):format(binary, script))
  assert.equal(0, status, select(2, P.sh 'tail build/arm64/stderr'))
  local lines = {}
  for line in said:gmatch '[^\n]+' do lines[#lines + 1] = line end
  return lines
end

describe('the arm64 build', function()
  it('passes the check of LuaJIT, which a cross build skips', function() lines_of(ARM64, 'src/package/luajit_check/check.lua') end)

  for _, case in ipairs {
    { 'operators, math functions, formats and conversions', 'spec/platform/workloads.lua numbers', 40000 },
    { "the examples' workloads, with tasks and flows", 'spec/platform/workloads.lua examples', 5000 },
    { 'random services under runtime 2', 'spec/live/random_services.lua 1 400 2 show', 400 },
    { 'random services under runtime 3', 'spec/live/random_services.lua 1 400 3 show', 400 },
    { 'pairs and next', 'spec/platform/table_walks.lua 1 200 9', 200 },
  } do
    it('gives the same answers, costs and digests for ' .. case[1], function()
      local here, there = lines_of(P.BIN, case[2]), lines_of(ARM64, case[2])
      assert.is_true(#here >= case[3], #here)
      for i = 1, math.max(#here, #there) do assert.equal(here[i], there[i]) end
    end)
  end
end)

describe('a cluster of two x86-64 nodes and an arm64 node', function()
  local ARM = 3
  local p

  local function start(id, words)
    p.binary = id == ARM and ARM64 or P.BIN
    p:start(id, 'n' .. id, '--snapshot-keep 10 ' .. (words or ''))
    p.binary = P.BIN
  end

  local function await_equal_digests()
    p:wait('equal digests', function()
      local states = {}
      for at, digest in select(2, p:run 'status --json'):gmatch '"applied":(%d+).-"digest":"(%x+)"' do states[#states + 1] = at .. digest end
      return #states == 3 and states[1] == states[2] and states[2] == states[3]
    end)
  end

  local function run_workloads(seed)
    p:says('run spec/platform/workloads.lua send ' .. seed, 0)
    p:says('call checkout.restock lamp 1', 0)
    p:says(('call checkout.order last%d lamp 100 1ms'):format(seed), 0)
    p:wait('the flow to end', function() return select(2, p:run('query checkout.state last' .. seed)):find 'shipped' end)
  end

  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 100 --election 3000'
    local machines = p:says('run spec/platform/workloads.lua machines', 0)
    for id = 1, 2 do start(id, machines .. ' --cluster ' .. p.line:match '^(.*),') end
    p:ready()
    -- The arm64 node joins, because a founder checks its files in a child process, which qemu-user cannot execute.
    p:says('members add ' .. p.line:match '[^,]*$', 0)
    start(ARM, '--join 127.0.0.1:' .. p.ports[1])
    p:wait('the promotion', function() return p:run('members promote ' .. ARM) == 0 end)
    for _, task in ipairs { 'charge', 'refund', 'ship' } do p:background(('work checkout.%s -- echo true'):format(task), task) end
  end)

  teardown(function() p:close() end)

  for seed, case in ipairs { { 'x86-64', leader = 1, behind = ARM }, { 'arm64', leader = ARM, behind = 2 } } do
    it(('reaches equal digests while %s leads'):format(case[1]), function()
      p:transfer(case.leader)
      run_workloads(seed)
      await_equal_digests()
    end)

    it(('continues from a snapshot that %s sends to the other processor'):format(case[1]), function()
      p:transfer(case.leader)
      p:stop(case.behind)
      p:says('call kv.set before snapshot', 0)
      run_workloads(10 + seed)
      p:says('snapshot --to 127.0.0.1:' .. p.ports[case.leader], 0)
      start(case.behind)
      p:wait('the snapshot', function()
        return p:read(('n%d.log'):format(case.leader)):find(('node %d has installed the snapshot'):format(case.behind), 1, true)
      end)
      run_workloads(20 + seed)
      await_equal_digests()
    end)
  end
end)
