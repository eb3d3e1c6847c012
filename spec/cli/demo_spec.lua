-- `tidelock demo`, the shipped demos, their view in a terminal, and the talk of the manual.
local P, pty = require 'spec.support.processes', require 'spec.support.pty'

local BIN = select(2, P.sh('realpath ' .. P.BIN)):gsub('%s', '')
local VERDICTS = { checkout = 'and charged each card once', deploy = 'Apart from that CONFLICT, 0 calls failed',
  failover = 'every node has', grow = 'each of the 3 voters has', steer = 'followed three commands',
  lock = "Bob's write is intact", partition = 'are linearizable', region = 'followed the policy',
  snapshot = 'restored all 200 rows', overwrite = '2 nodes dropped entries', stale = 'the history is linearizable' }
local STAGED = { split = 'had no leader', figure8 = 'x is red', joint = 'needed both majorities', retry = 'Ann paid 20, and Bob paid 10' }

local p
before_each(function()
  p = P.new(0)
  P.sh(('mkdir %s/here %s/tmp'):format(p.dir, p.dir))
end)
after_each(function() p:close() end)

local function command(words) return ('env -C %s/here TMPDIR=%s/tmp %s %s'):format(p.dir, p.dir, BIN, words) end
local function tidelock(words) return P.sh(('timeout 600 %s < /dev/null 2>&1'):format(command(words))) end
local function files() return (select(2, P.sh(('cd %s && find here tmp -mindepth 1'):format(p.dir)))) end

local function passes(name, options)
  local status, said = tidelock(('demo %s %s'):format(name, options))
  assert.equal(0, status, said)
  assert.truthy(said:match 'Verdict: .*':find(VERDICTS[name] or STAGED[name], 1, true), said)
  assert.falsy(said:find '\27', said)
  assert.equal('', files())
end

describe('tidelock demo', function()
  it('lists, completes and prints the demos', function()
    local names = 'checkout deploy failover figure8 grow joint lock overwrite partition region retry snapshot split stale steer '
    assert.equal(names, (select(2, P.sh(BIN .. ' demo 2> /dev/null')):gsub(' [^\n]*\n', ' ')))
    assert.equal(names, (select(2, tidelock '--complete demo ""'):gsub('\t[^\n]*\n', ' ')))
    for name in names:gmatch '%S+' do
      local _, source = tidelock(('demo %s --source'):format(name))
      assert.equal(select(2, P.sh(('cat examples/demos/%s.lua'):format(name))), source)
    end
  end)

  it('refuses wrong words', function()
    for words, text in pairs { ['lok'] = 'choose from: checkout', ['services/fenced_file'] = 'no demo', ['--show'] = 'name one demo',
      ['lock grow'] = 'name one demo', ['lock --mode fast'] = 'live and sim', ['lock --copy ""'] = 'needs a directory' } do
      local status, said = tidelock('demo ' .. words)
      assert.equal(2, status, said)
      assert.truthy(said:find(text, 1, true), said)
    end
    assert.equal('', files())
  end)

  it('copies a demo that then runs, and keeps files that were edited', function()
    assert.equal(0, (tidelock 'demo lock --copy .'))
    assert.equal(0, (tidelock 'run --mode sim examples/demos/lock.lua'))
    p:write('here/examples/lock.lua', 'mine')
    local status, said = tidelock 'demo lock --copy .'
    assert.equal(1, status, said)
    assert.equal('mine', p:read 'here/examples/lock.lua')
  end)

  for name in pairs(VERDICTS) do
    it(('runs %s on virtual time, in an empty directory'):format(name), function() passes(name, '--mode sim') end)
    it(('runs %s on real processes%s'):format(name, name == 'lock' and '' or ' #long'), function() passes(name, '') end)
  end

  for name in pairs(STAGED) do
    it(('runs %s with any seed, and only on virtual time'):format(name), function()
      for seed = 1, 4 do passes(name, '--seed ' .. seed) end
      local status, said = tidelock(('demo %s --mode live'):format(name))
      assert.equal(1, status, said)
      assert.truthy(said:find('--mode sim', 1, true), said)
    end)
  end

  it('has the other ending of Figure 8', function()
    local status, said = P.sh(BIN .. ' run examples/demos/figure8.lua e < /dev/null 2>&1')
    assert.equal(0, status, said)
    assert.truthy(said:find('Verdict: x is blue', 1, true), said)
  end)
end)

describe('a demo fails', function()
  local LOSE_SEVEN = '0,/^    local rows = ctx.db.rows$/s//& if value == 7 then return end/'
  local STORE_GREY = '0,/^    local rows = ctx.db.rows$/s//& if value == "green" then value = "grey" end/'
  -- The demo, the file to change, the change, and the demo's complaint.
  for title, case in pairs {
    ['if a write is lost'] = { 'failover.lua 20', 'kv.lua', LOSE_SEVEN, 'lost write 7' },
    ['if a repeated payment has a new key'] = { 'checkout.lua', 'demos/checkout.lua', 's/task.key/task.key .. task.attempt/',
      'charged twice' },
    ['if an old token is accepted'] = { 'lock.lua', 'demos/services/fenced_file.lua', 's/token < newest/false/', 'accepted an old token' },
    ['if the migration loses a value #long'] = { 'deploy.lua', 'kv_v2.lua', 's/value, revision = 1/0, revision = 1/', 'is lost' },
    ['if the format loses rows #long'] = { 'snapshot.lua', 'formats/jsonl.lua', '/:put(key/d', 'snapshot.lua:' },
    ['if clients read a value that nobody wrote'] = { 'partition.lua', 'kv.lua', STORE_GREY, 'NOT linearizable' },
    ['if the policy prefers another region #long'] = { 'region.lua', 'demos/services/nearest.lua', 's/asia = 3/asia = 0/', 'a leader in' },
    ['if a voter lacks a write #long'] = { 'grow.lua', 'kv.lua', LOSE_SEVEN, 'is lost' },
  } do
    it(title, function()
      assert.equal(0, (tidelock(('demo %s --copy .'):format(case[1]:match '^%l+'))))
      assert.equal(0, (P.sh(("sed -i '%s' %s/here/examples/%s"):format(case[3], p.dir, case[2]))))
      local status, said = tidelock('run --mode sim examples/demos/' .. case[1])
      assert.equal(1, status, said)
      assert.truthy(said:find(case[4], 1, true), said)
      assert.falsy(said:find 'Verdict', said)
    end)
  end
end)

describe('in a terminal', function()
  local t
  after_each(function() t = t and t:close() end)

  it('a script shows roles, pinned answers and cuts, and control characters stay text', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local script = p:write('view.lua', [[local c = require 'tidelock.cluster' { machine = 'examples/kv.lua' }
      c:show('kv.get', 'a\27[2J')
      assert(c:call('kv.set', 'a\27[2J', 'b\27[2J'))
      c:wait_equal()
      c:sleep(200) c:kill(3) c:cut(1, 2) c:pause(2) c:sleep(100) print('over')]])
    t = pty.start(p, ('%s run --mode sim %s'):format(BIN, script))
    local shown = t:expect('', '\27[Jover', 'exit 0.')
    for _, pattern in ipairs { 'node +role +term +log end +commit +kv%.get[^\n]*cut from', '%d +leader +%d+ +%d+ +%d+ +"b\\u001b%[2J"',
      '2 +paused [^\n]*" +1', '3 +down ' } do
      assert.truthy(shown:find(pattern), pattern .. '\n' .. shown)
    end
    assert.falsy(shown:find('\27[2J', 1, true))
    assert.truthy(shown:find '\27%[J[^\n]*exit 0%.$', 'the view is erased at the end')
  end)

  it('the table fits the width', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local script = p:write('wide.lua', [[local c = require 'tidelock.cluster' { machine = 'examples/kv.lua' }
      for _ = 1, 3 do c:show('kv.get', 'a') end
      c:sleep(1000) assert(c:call('kv.set', 'a', ('x'):rep(60))) c:cut(1, 2) c:sleep(500)]])
    t = pty.start(p, ("sh -c 'stty cols 100; %s run --mode sim %s'"):format(BIN, script))
    local shown = t:expect('', 'exit 0.')
    for row in shown:gsub('\27%[[%d;]*m', ''):gmatch '\n(  [^\r\n\27]*)' do assert.is_true(#row <= 100, row) end
    assert.matches('\n[^\n]*  1 [^\n]*"x+%.%.%.  "x+%.%.%.  "x+%.%.%.  2', shown)
    assert.falsy(shown:find 'UNKNOWN')
  end)

  it('the table appears at the first prompt without a pin, and leaves the recording as it is', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local script = p:write('bare.lua', [[local c = require 'tidelock.cluster' { machine = 'examples/kv.lua' }
      c:wait_equal() c:prompt('first')
      assert(c:call('kv.set', 'a', 1)) c:kill(c:leader()) c:sleep(3000) c:report { trace = arg[1] }]])
    p:says(('run --mode sim %s %s < /dev/null'):format(script, p:path 'piped'), 0)
    t = pty.start(p, ('%s run --mode sim %s %s'):format(BIN, script, p:path 'shown'))
    assert.falsy(t:expect('', 'first'):find 'log end')
    t:expect('', 'log end')
    t:expect('\r', 'down', 'exit 0.')
    assert.equal(p:read 'piped', p:read 'shown')
  end)

  it('virtual time passes at a prompt, however much has passed before', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local script = p:write('late.lua', [[local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua' }
      c:prompt('first') c:sleep(120000)
      c:go(function() c:sleep(100) print('tick') end) c:prompt('second')]])
    t = pty.start(p, ('%s run --mode sim %s'):format(BIN, script))
    t:expect('', 'first')
    t:expect('\r', 'second', 'tick')
    t:expect('\r', 'exit 0.')
  end)

  for _, mode in ipairs { 'sim', 'live' } do
    it(('a demo waits for Enter, and Ctrl-C leaves no files (%s)'):format(mode), function()
      if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
      t = pty.start(p, command('demo lock --mode ' .. mode))
      t:expect('', 'Next, Bob asks', 'log end')
      t:expect('\r', 'Bob waits in the queue', "Next, Ada's")
      assert.falsy(t:expect('\3', '\27[J', 'exit 130.'):find 'Ada stops')
      assert.equal('', files())
    end)
  end
end)

describe('the talk in the manual', function()
  for mode, tag in pairs { sim = '', live = ' #long' } do
    it(('has under 40 lines with its service, and runs in mode %s%s'):format(mode, tag), function()
      local lines = 0
      local section = select(2, P.sh 'cat lua/help/demos.md'):match '\n## Write a talk\n(.-)\n## '
      for code, name in section:gmatch '```lua\n(%-%- (%l+%.lua).-\n)```' do
        p:write('here/' .. name, code)
        lines = lines + select(2, code:gsub('\n', ''))
      end
      assert.is_true(lines < 40, lines)
      local status, said = tidelock(('run --mode %s talk.lua'):format(mode))
      assert.equal(0, status, said)
      assert.truthy(said:find 'Verdict: [1-9]%d* votes', said)
      assert.truthy(p:read 'here/talk.html':find('The leader is cut off', 1, true))
    end)
  end
end)
