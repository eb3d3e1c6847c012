-- `tidelock test --check-determinism`. No service can differ under the newest runtime, so the cases that need a difference use runtime 2.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local sh = require 'spec.support.sh'

local function run(words) return sh(('timeout 600 %s %s'):format(BIN, words)) end

-- Services, and their specs: a policy has nothing but its maps from one entry to the next.
local function files(pattern)
  local out, pipe = {}, io.popen('ls ' .. pattern)
  for line in pipe:lines() do
    if not line:find('/policy_') then out[#out + 1] = line end
  end
  pipe:close()
  return out
end

-- One after the other, each in its own time: together they take minutes on a machine that is busy.
local function clears(pattern, words, may_lose_writes)
  for _, file in ipairs(files(pattern)) do
    local status, said = run(('test --check-determinism %s %s 2>&1'):format(words or '', file))
    local loses_write = said:find 'the same in 10 ways.*the write was forgotten' or said:find 'the same in 10 ways.*starts again in each call'
    assert.equal(may_lose_writes and loses_write and 1 or 0, status, said)
  end
end

describe('the tester of determinism', function()
  it('finds no difference in a service that writes to its module, but fails it for the lost write', function()
    local status, said = run 'test --check-determinism --runs 1 --commands 20 spec/lua/nondeterministic/seen_set.lua 2>&1'
    assert.equal(1, status, said)
    assert.matches('seen_set.lua: the same in 10 ways: 1 runs.*the write was forgotten', said)
  end)

  it('clears every module of spec/lua/nondeterministic #long', function()
    clears('spec/lua/nondeterministic/*.lua', '--runs 1 --commands 30', true)
  end)

  -- In version 0.1.0 the result depends on the past of a table; since then on its contents alone.
  it('clears lists with holes', function()
    clears('spec/lua/deterministic/*.lua', '--runs 1 --commands 20')
  end)

  it('clears an example with timers and indexes', function()
    clears('examples/queue.lua', '--runs 1 --commands 40')
  end)

  it('clears every example #long', function()
    clears('examples/*.lua', '--runs 1')
  end)

  local function test_text(text, runs)
    local _, name = sh('mktemp --suffix=.lua')
    name = name:gsub('%s', '')
    local file = io.open(name, 'w')
    file:write(text)
    file:close()
    local status, said = sh(('timeout 600 %s test --check-determinism --runs %d --commands 60 %s 2>&1'):format(BIN, runs or 1, name))
    os.remove(name)
    return status, said
  end

  -- Some calls repeat the ticket of another command, and get its answer: that is no success of theirs.
  it('fails a service in which a command always crashes', function()
    local status, said = test_text [[
return { name = 'm', version = 1, state = { rows = {} }, commands = { put = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, 1) end },
  later = function() return 1 end, never = { args = 'k', run = function(ctx, k) return ctx.db.rows:get(k).v.w end } } }
]]
    assert.equal(1, status, said)
    assert.truthy(said:find('m.never%([^\n]*%) fails on the initial state: SCRIPT_ERROR'), said)
    assert.is_nil(said:find('m.put never', 1, true) or said:find('m.later never', 1, true))
  end)

  local head = "local m = { name = 'm', version = 1, state = { rows = { row = 'state:text(4..6)' } }, commands = {} }\n"
    .. "m.commands.add = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { state = 'open' }) end }\n"

  it('gives up a command that only ever takes its whole budget, and notes those that are always rejected #long', function()
    local status, said = test_text(head .. [[
      function m.commands.spin() while true do end end
      m.commands.shut = { args = 'k', run = function(ctx, k) ctx.db.rows:put(k, { state = 'is shut' }) end }
      m.commands.open = { args = 'k', run = function(ctx, k) if ctx.db.rows:need(k).state ~= 'shut' then ctx.fail 'OPEN' end end }
      return m]], 3)
    assert.equal(1, status, said)
    assert.truthy(said:find ':3: m.spin%(%) fails on the initial state: BUDGET: ', said)
    assert.truthy(said:find '\nnote: m.shut never succeeded in %d+ calls: BAD_ARGS: ', said)
    assert.truthy(said:find '\nnote: m.open never succeeded in %d+ calls: OPEN; ', said)
  end)

  it('fails a service that loses changes', function()
    local status, said = test_text(head .. "m.commands.shut = { args = 'k', run = function(ctx, k) local row = ctx.db.rows:need(k)\n"
      .. "  row.state = 'shut'\nend }\nreturn m")
    assert.equal(1, status, said)
    assert.truthy(said:find ':4: this writes to the copy of a row that rows gave at [^\n]*, and the row is never put: ', said)
  end)

  it('fails no service for arguments that do not suit it', function()
    local status, said = test_text(head .. 'function m.commands.place(ctx, order) ctx.db.rows:put(order.id, order) end\nreturn m')
    assert.equal(0, status, said)
    assert.truthy(said:find 'note: m.place never succeeded in %d+ calls: SCRIPT_ERROR: ', said)
  end)

  it('has no files that a signal could leave behind, and its other process ends with it', function()
    local _, name = sh 'mktemp -d'
    local dir = name:gsub('%s', '')
    local status, said = sh(([[exec 2> /dev/null; export TMPDIR=%s; %s test --check-determinism examples/bank.lua > /dev/null 2>&1 & p=$!
      while c=$(cat /proc/$p/task/$p/children) && [ -z "$c" ]; do sleep 0.02; done
      [ -n "$c" ] || echo 'it had no other process'
      ls %s; kill -TERM $p; wait $p
      sh spec/support/await.sh test ! -e /proc/${c%%%% *}
      ls %s; ls -d /proc/${c%%%% *} 2> /dev/null; true]]):format(dir, BIN, dir, dir))
    sh('rm -rf ' .. dir)
    assert.same({ 0, '' }, { status, said })
  end)

  it('runs what a spec told its hosts', function()
    clears 'examples/spec/lock_spec.lua'
  end)

  it('runs what more specs told their hosts #long', function()
    clears('examples/spec/bank_spec.lua examples/spec/kv_spec.lua examples/spec/queue_spec.lua')
  end)

  it('shortens a difference of runtime 2 to a script, which passes under the newest runtime', function()
    local status, said = run [[run -e "
      local determinism, path = require 'tidelock.determinism', 'spec/lua/nondeterministic/memoized.lua'
      local bundles, way = require 'tidelock.test'.bundles(path), determinism.ways[2]
      local steps = require 'tools.test.random_calls'.steps(bundles, 1, 30)
      local run = { modules = bundles, seed = 1, now = steps[1].at, runtime = 2, steps = steps }
      local short, found = determinism.shrink(run, way, select(2, determinism.compare({ run }, way)))
      local script = determinism.script(short, way, found, path)
      assert(loadstring(script))()
      io.write(script)" 2>&1]]
    assert.equal(0, status, said)
    assert.matches('^%-%- the budget that it takes of the last step differs restored from a snapshot before each entry', said)
    assert.equal(2, select(2, said:gsub('\n    { at', '')), said)
  end)
end)
