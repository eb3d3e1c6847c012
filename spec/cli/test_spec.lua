-- `tidelock test`: the runner of a user's specs, tidelock.test through it, and `tidelock new`.
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

local dir
local sh = require 'spec.support.sh'

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

local function run(words) return sh(('timeout 600 %s %s 2>&1'):format(BIN, words)) end

-- Runs a spec of this text; -> status, what was said, without the line of the file.
local function run_spec(text, words)
  local status, said = run(('test %s %s'):format(write('one_spec.lua', text), words or ''))
  return status, (said:gsub('^[^\n]*\n', ''))
end

setup(function()
  local _, name = sh('mktemp -d')
  dir = name:gsub('%s', '')
end)
teardown(function() sh('rm -rf ' .. dir) end)

describe('tidelock test', function()
  it('names a service that stands where a spec goes, and a file once', function()
    local status, said = run 'test examples/counter.lua'
    assert.equal(1, status)
    assert.truthy(said:find('examples/counter.lua is a service, not a spec; tidelock test --check-determinism', 1, true), said)
    local empty = write('empty.lua', '')
    assert.same({ 1, empty .. ': a module returns a table, not nothing\n' }, { run('test --check-determinism ' .. empty) })
  end)

  it('passes the specs of tidelock.test', function()
    local status, said = run('test spec/cli/tester/host.lua')
    assert.equal(0, status, said)
    assert.truthy(said:find('\n19 passed, 0 failed, 0 pending\n$'), said)
  end)

  it('passes the specs of all examples', function()
    local status, said = run('test examples/spec')
    assert.equal(0, status, said)
    for name in said:gmatch('examples/spec/([%w_]+)_spec.lua') do assert.equal(0, (sh('test -f examples/' .. name .. '.lua'))) end
  end)

  it('says where and why a spec failed, and exits 1', function()
    local status, said = run_spec([[
      describe('sums', function()
        it('are right', function() assert.equal(2, 1 + 1) end)
        it('are wrong', function()
          assert.same({ a = 1, b = { 2 } }, { a = 1, b = { 3 } })
        end)
        it('raise', function() error('oh') end)
      end)]])
    assert.equal(1, status)
    assert.equal(table.concat({ '  ok      sums are right', '  FAILED  sums are wrong', '      ' .. dir .. '/one_spec.lua:4: same',
      '      wanted { a = 1, b = { 2 } }', '      got    { a = 1, b = { 3 } }', '  FAILED  sums raise',
      '      ' .. dir .. '/one_spec.lua:6: oh', '1 passed, 2 failed, 0 pending', '' }, '\n'), said)
  end)

  it('shows the contents of a table that the service prints', function()
    write('loud.lua', "return { name = 'loud', version = 1, commands = { say = function(_, row) print('got', row) end } }")
    local spec = write('loud_spec.lua', "it('a', function() require 'tidelock.test'.host 'loud.lua':call('say', { n = 1 }) end)")
    local _, said = run('test ' .. spec)
    assert.matches('loud: got { n = 1 }\n', said, 1, true)
  end)

  it('shows what the service said, whatever the spec made of it', function()
    write('shaky.lua', "return { name = 'shaky', version = 1, state = { rows = 'map' }, commands = {\n"
      .. "  ask = function(ctx) return #ctx.now end,\n  row = function(ctx) return ctx.db.rows[1] end, well = function() return 1 end } }\n")
    local status, said = run_spec([[
      local h = require 'tidelock.test'.host 'shaky.lua'
      it('a', function() assert.is_true(h:call('ask')) end)
      it('b', function() assert(h:call('ask')) end)
      it('c', function() assert.equal(1, h:call('ask')) end)
      it('d', function() local n = h:call('ask') assert.equal(1, n) end)
      it('e', function() return h:call('ask').n end)
      it('f', function() h:call('ask') h:call('well') assert.equal(1, 2) end)
      it('g', function() assert.equal(1, (h:call('row'))) end)]])
    assert.equal(1, status)
    local why = "SCRIPT_ERROR: shaky.lua:2: attempt to get length of field 'now' (a number value)\n"
    local last = '      the last request, shaky.ask, was refused: ' .. why
    local at = '      ' .. dir .. '/one_spec.lua:%d: '
    for _, wanted in ipairs {
      '  FAILED  a\n' .. at:format(2) .. 'is_true\n      wanted true\n      got    nil\n' .. last,
      '  FAILED  b\n' .. at:format(3) .. why,
      '  FAILED  c\n' .. at:format(4) .. 'equal\n      wanted 1\n      got    nil\n' .. last,
      '  FAILED  d\n' .. at:format(5) .. 'equal\n      wanted 1\n      got    nil\n' .. last,
      '  FAILED  e\n' .. at:format(6) .. 'attempt to index a nil value\n' .. last,
      '  FAILED  f\n' .. at:format(7) .. 'equal\n      wanted 1\n      got    2\n  FAILED',
      'shaky.row, was refused: SCRIPT_ERROR: shaky.lua:3: a row of a map is not its field; write map:get(1)\n',
    } do assert.truthy(said:find(wanted, 1, true), 'wanted: ' .. wanted .. '\nsaid: ' .. said) end
  end)

  it('leaves scripts the same error and their own line, on real nodes and on virtual time', function()
    write('shaky.lua', "return { name = 'shaky', version = 1, commands = { ask = function(ctx) return #ctx.now end } }\n")
    local script = write('ask.lua', ("local c = require 'tidelock.cluster' { nodes = 1, machine = '%s/shaky.lua', accept = { 'check@1' } }\n")
      :format(dir) .. 'c:wait_leader()\nassert(c:call "shaky.ask")\n')
    for _, mode in ipairs { 'live', 'sim' } do
      local status, said = run('run --mode ' .. mode .. ' ' .. script)
      assert.equal(1, status, said)
      assert.truthy(said:find("tidelock: SCRIPT_ERROR: shaky.lua:1: attempt to get length of field 'now' (a number value)\n", 1, true), said)
      assert.truthy(said:find('ask.lua:3: in function', 1, true), said)
    end
  end)

  it('runs hooks in the order of busted', function()
    local status, said = run_spec([[
      local log = {}
      local function note(word) return function() log[#log + 1] = word end end
      describe('a', function()
        setup(note 'setup') before_each(note 'b1') before_each(note 'b2') after_each(note 'a1') after_each(note 'a2')
        it('x', note 'x')
        describe('b', function()
          before_each(note 'b3') after_each(note 'a3') teardown(note 'down')
          it('y', function() finally(note 'finally') log[#log + 1] = 'y' end)
        end)
      end)
      it('z', function() print(table.concat(log, ' ')) end)]])
    assert.equal(0, status, said)
    assert.truthy(said:find('setup b1 b2 x a1 a2 b1 b2 b3 y finally a3 a1 a2 down\n', 1, true), said)
  end)

  it('runs after_each of what failed, counts what is pending, filters, and refuses what ran nothing', function()
    local text = [[
      local after = 0
      after_each(function() after = after + 1 end)
      it('fails', function() error('x') end)
      it('waits')
      it('waits too', function() pending('why') end)
      it('after', function() assert.equal(2, after) end)]]
    local status, said = run_spec(text)
    assert.equal(1, status)
    assert.truthy(said:find('\n1 passed, 1 failed, 2 pending\n', 1, true), said)
    assert.truthy(select(2, run_spec(text, '--filter fails')):find('\n0 passed, 1 failed, 0 pending\n', 1, true))
    assert.equal(1, (run_spec('it("is", function() end)', '--filter nothing')))
    assert.equal(1, (run_spec('this is not Lua')))
    assert.equal(2, (run('test ' .. dir .. '/nothing_spec.lua')))
  end)

  it('has the words of luassert that most specs use', function()
    local status, said = run_spec([[
      it('has them', function()
        assert(true) assert.True(true) assert.is_true(true) assert.is.True(true) assert.is_not_true(1) assert.is_false(false)
        assert.is_nil(nil) assert.is_not_nil(1) assert.not_nil(1) assert.truthy(1) assert.falsy(nil) assert.equals(1, 1)
        assert.are.equal('a', 'a') assert.are_not.equal(1, 2) assert.not_equal(1, 2) assert.are.same({ 1 }, { 1 })
        assert.are_not.same({ 1 }, { 1, 2 }) assert.is_table({}) assert.is_number(1) assert.is_not.string(1)
        assert.has_error(function() error('x') end) assert.has_error(function() error('x') end, 'x') assert.has_no.errors(function() end)
        assert.has_error(function() error({ code = 'A' }) end, { code = 'A' }) assert.error_matches(function() error('abc') end, 'b')
        assert.near(1, 1.05, 0.1) assert.matches('^a', 'abc') assert.has_no_error(function() end)
        for _, wrong in ipairs {
          function() assert(false, 'text') end, function() assert.is_true(1) end, function() assert.is_nil(1) end,
          function() assert.are.equal(1, '1') end, function() assert.is_not.equal(1, 1) end, function() assert.same({ 1 }, { 1, 2 }) end,
          function() assert.has_error(function() end) end, function() assert.has_no.errors(function() error('x') end) end,
          function() assert.has_error(function() error('y') end, 'x') end, function() assert.near(1, 2, 0.1) end,
          function() assert.nonsense(1) end, function() assert.is_table(1) end, function() assert.matches('^b', 'abc') end,
        } do assert.is_false((pcall(wrong))) end
      end)]])
    assert.equal(0, status, said)
  end)

  it('finds the service beside the spec, and gives each file globals of its own', function()
    sh(('mkdir -p %s/deep && cp examples/counter.lua %s/deep/'):format(dir, dir))
    local text = "leak = (leak or 0) + 1  it('is', function() assert.equal(1, leak) require('tidelock.test').host 'counter.lua' end)"
    write('deep/a_spec.lua', text)
    write('deep/b_spec.lua', text)
    local status, said = run('test ' .. dir .. '/deep')
    assert.equal(0, status, said)
    assert.truthy(said:find('2 passed', 1, true), said)
  end)

  it('finds the examples for their specs, wherever they are installed and from wherever it is started', function()
    sh(('mkdir %s/share && cp -r examples %s/share/'):format(dir, dir))
    for _, from in ipairs { '/', dir .. '/share/examples', dir .. '/share/examples/spec' } do
      local status, said = sh(('here=$PWD; cd %s && $here/%s test %s/share/examples/spec 2>&1'):format(from, BIN, dir))
      assert.equal(0, status, said)
    end
  end)

  it('teaches its assertions to luassert', function()
    local script = write('teaches.lua', [[
      package.path = package.path .. ';/usr/share/lua/5.1/?.lua;/usr/share/lua/5.1/?/init.lua'
      local assert = require 'luassert'
      local h = require 'tidelock.test'.host 'examples/kv.lua'
      h:call('set', 'a', 1, { ttl = 5 })
      assert.holds(h, 'rows', { a = 1 })
      h:advance(5)
      assert.emitted(h, 'expired', 'a')
      assert.is_not.emitted(h, 'expired', 'b')
      print(pcall(function() assert.holds(h, 'rows', { a = 1 }) end))]])
    local status, said = run('run ' .. script)
    assert.equal(0, status, said)
    assert.truthy(said:find('^false'), said)
  end)
end)

-- random_calls_spec.lua runs two seeds of each by default.
describe('each example #long', function()
  for _, name in ipairs { 'bank', 'counter', 'kv', 'leaderboard', 'lock', 'orders', 'queue', 'rate_limiter', 'scheduler', 'session_store' } do
    it('holds in the simulator: ' .. name, function()
      local status, said = run(('sim examples/%s.lua --seeds 1..4'):format(name))
      assert.equal(0, status, said)
    end)
  end
end)

describe('tidelock new', function()
  it('writes a service whose checks all pass', function()
    local status, said = run('new stock --dir ' .. dir .. '/new')
    assert.equal(0, status, said)
    for _, words in ipairs { 'check %s/new/stock.lua', 'test %s/new',
        'test --check-determinism --runs 1 %s/new/stock.lua %s/new/stock_spec.lua', 'sim %s/new/stock.lua --seed 1',
        'sim %s/new/stock_scenario.lua --seeds 1..2', 'run %s/new/stock_scenario.lua' } do
      status, said = run((words:gsub('%%s', dir)))
      assert.equal(0, status, words .. '\n' .. said)
    end
  end)

  for from in ('bank counter kv leaderboard lock orders poll quest queue rate_limiter scheduler session_store tictactoe'):gmatch '%S+' do
    it('begins with a service that comes with tidelock: ' .. from, function()
      local where = dir .. '/from_' .. from
      local status, said = run(('new mine --from %s --dir %s'):format(from, where))
      assert.equal(0, status, said)
      for _, words in ipairs { 'check %s/mine.lua', 'test %s', 'sim %s/mine_scenario.lua --seeds 1..2' } do
        status, said = run(words:format(where))
        assert.equal(0, status, words .. '\n' .. said)
      end
      assert.equal(1, (sh(('grep -rE "examples/|%s[.](lua|[a-z]+ )" %s/mine.lua %s/mine_spec.lua | grep -- "--"'):format(from, where, where))))
    end)
  end

  it('explains the commands in one column, however long the name is', function()
    for name, from in pairs { s = '', the_stock_of_a_warehouse = '', the_jobs_of_a_warehouse = ' --from queue' } do
      local where, count = dir .. '/long', 0
      assert.equal(0, (run(('new %s --dir %s%s'):format(name, where, from))))
      for _, file in ipairs { name .. '.lua', name .. '_scenario.lua' } do
        local column
        for line in io.lines(where .. '/' .. file) do
          if not line:find '^%-%-' then break end
          local at = line:match '^%-%-   %S.-   *()%S'
          assert.equal(column or at, at or column, line)
          column, count = column or at, count + (at and 1 or 0)
        end
      end
      assert.is_true(count >= 5)
    end
  end)

  it('names the services that there are to begin with', function()
    local status, said = run('new mine --from kvv --dir ' .. dir .. '/none')
    assert.equal(2, status)
    assert.truthy(said:find("there is no service 'kvv'; there are bank counter kv ", 1, true), said)
    assert.truthy(select(2, run 'new --help'):find('--from SERVICE', 1, true))
    assert.equal(1, (sh(('test -e %s/none'):format(dir))))
  end)

  it('overwrites nothing, and wants a name', function()
    local status, said = sh(([[sh -c 'trap "" XFSZ; ulimit -f 1; exec %s new twice --dir %s' 2>&1]]):format(BIN, dir))
    assert.same({ 1, 'tidelock: ' .. dir .. '/twice.lua: File too large\n' }, { status, said })
    assert.equal(0, (run('new twice --dir ' .. dir)))
    assert.equal(6, (run('new twice --dir ' .. dir)))
    assert.equal(2, (run('new Wrong')))
    for _, name in ipairs { 'batch', 'tidelock', 'end', 'require' } do assert.equal(2, (run('new ' .. name .. ' --dir ' .. dir))) end
    assert.equal(2, (run('new')))
  end)
end)
