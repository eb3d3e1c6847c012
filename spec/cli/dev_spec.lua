-- `tidelock dev` and a file that is saved again and again: what it says of the rows.
local P = require 'spec.support.processes'
local sh = P.sh

local text = [[
local m = { name = 'price', version = %d, state = { rows = 'map' }, commands = {}, queries = {} }
function m.commands.set(ctx, key, value) ctx.db.rows:put(key, value) end
function m.queries.get(ctx, key) return ctx.db.rows:get(key) end
%s
return m
]]
local function migrate(value)
  return ('m.migrate = { [m.version] = function(ctx)\n  \z
    for key, value in ctx.db.rows:pairs() do ctx.db.rows:put(key, %s) end\nend }'):format(value)
end
local into, back = migrate '{ cents = value * 100 }', migrate 'value.cents / 100'

describe('dev', function()
  local p, pid, to

  setup(function()
    p = P.new(0)
    p:write('price.lua', text:format(1, ''))
    p:write('price.html', '<p>first')
    local seeds = ('--seed %s --key key --seed %s --key id --encoding windows-1252'):format(
      p:write('seed.csv', 'key,value\nmilk,2\n'), p:write('more.csv', 'id,$value\ncaf\233,4\n'))
    local _, started = sh(('TMPDIR=%s %s dev ' .. P.dev_port()
      .. ' %s --nodes 1 --http-files %s %s > %s 2>&1 & echo $!'):format(p.dir, P.BIN,
      p:path 'price.lua', p:path 'price.html', seeds, p:path 'said'))
    pid = tonumber(started:match '%d+')
    p:wait('dev is ready', function()
      to = p:read 'said':match 'export TIDELOCK_TO=(%S+)\n'
      return p:read 'said':find 'Commands find these nodes' or p:read 'said':find 'Without the first line'
    end)
  end)

  teardown(function()
    sh(('kill -INT %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done'):format(pid, pid))
    p:close()
  end)

  local function run(words) return select(2, sh(('TIDELOCK_TO=%s %s %s 2>&1'):format(to, P.BIN, words))) end

  -- Saves the file, and waits until `last` is said of it. -> all that was said of it
  local function save(version, more, last)
    local before = #p:read 'said'
    p:write('new', text:format(version, more))
    os.rename(p:path 'new', p:path 'price.lua')
    p:wait(last, function() return p:read 'said':find(last, before + 1, true) end)
    return p:read 'said':sub(before + 1)
  end

  it('imports --seed before it says that it runs, and ends if a seed is bad', function()
    assert.equal('2\n', run 'query price.get milk')
    assert.equal('4\n', run 'query price.get café')
    p:says(('dev %s %s --nodes 1 --seed price.rows=%s'):format(P.dev_port(), p:path 'price.lua',
      p:write('bad.csv', 'id,value\na,1\n')), 2, 'bad.csv: line 1')
  end)

  it('says that rows stay as a later version left them, and the way back that it names works', function()
    run 'call price.set tea 3'
    save(2, into, 'deployed again')
    assert.equal('{"cents":300}\n', run 'query price.get tea')
    save(1, '', 'note: rows stay as version 2 left them, and version 1 may not understand them. Save it as version 3 with a migrate')
    assert.equal('{"cents":300}\n', run 'query price.get tea')
    local said = save(3, back, 'deployed again')
    assert.falsy(said:find('note: [^t]'), said) -- only the note that this deploy skips a version
    assert.equal('3\n', run 'query price.get tea')
  end)

  it('shows a page as it was saved last', function()
    local address = assert(p:read 'said':match 'Your page: (http://%S+/files/price.html)\n')
    for _, shown in ipairs { '<p>first', '<p>second' } do
      p:write('price.html', shown)
      p:wait(shown, function() return select(2, sh('curl -sS ' .. address)) == shown end)
    end
  end)

  it('says when a timer fails, whom no client hears of', function()
    save(4, "m.timers = { tick = { every = '1s', run = function() error('no, no') end } }", 'the timer price.tick FAILED at entry ')
    assert.truthy(p:read 'said':find('SCRIPT_ERROR: price.lua:4: no, no', 1, true))
    save(3, '', 'deployed again')
  end)

  it('says that a migrate did not run, or that there is none', function()
    save(3, into, 'note: migrate did not run, for this is version 3 again')
    assert.equal('3\n', run 'query price.get tea')
    save(4, into, 'deployed again')
    save(5, '', 'note: price: version 4 changes rows in its migrate, and version 5 has none')
    save(6, '', 'note: version 6 has no migrate: rows stay as version 5 left them')
  end)

  it("gives the nodes' pages the error of a save that it refuses, until the mistake is undone", function()
    local function deploy_error() return run 'query tidelock.status':match '"deploy_error":(%b{})' end
    save(6, 'local x = = "quoted"', 'price.lua:4:')
    p:wait('the error', deploy_error)
    assert.matches('"message":"[^" ]*price.lua:4: unexpected symbol near [^"]*","mount":"price"', deploy_error())
    assert.equal('{"cents":300}\n', run 'query price.get tea')
    save(6, '', 'deployed again')
    p:wait('the error is gone', function() return not deploy_error() end)
  end)

  it('keeps the previous code if a module has a finding', function()
    local said = save(6, "function m.queries.get(ctx) return ctx.fial 'NO' end", 'was not deployed')
    assert.matches("price.lua:4: ctx has no field 'fial'", said)
    assert.equal('{"cents":300}\n', run 'query price.get tea')
    save(6, '', 'deployed again')
  end)

  it('does not watch an exported copy of the rules of time zones', function()
    sh('mkdir ' .. p:path 'tidelock')
    p:write('tidelock/time_zones.lua', '-- older rules\n')
    local before = #p:read 'said'
    save(20, "m.time_zones = { 'Europe/Berlin' }", 'source tidelock.time_zones')
    p:write('price.html', '<p>zones') -- dev looks at the sources more often than at the page
    p:wait('the page', function() return select(2, sh(('curl -sS http://%s/files/price.html'):format(to))) == '<p>zones' end)
    assert.equal(1, select(2, p:read 'said':sub(before + 1):gsub('deployed again', '')))
  end)

  it('still deploys after the rights of clients without a token were limited', function()
    assert.matches('CONFLICT', run 'token add anonymous --role price=write') -- the token of dev does not count as an administrator's
    run 'token add boss --role admin'
    assert.equal('', run 'token add anonymous --role price=write')
    save(9, 'function m.queries.fresh() return 22 end', 'deployed again')
    assert.equal('22\n', run 'query price.fresh')
  end)
end)

describe('dev --work', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  it('runs a worker until dev ends, and names a task without one and a worker without a task', function()
    local service = p:write('m.lua', [[return { name = 'm', version = 1, commands = {}, tasks = { served = {}, orphan = {}, held = {} },
      init = function(ctx)
        ctx.task('served', 'hello') ctx.task('orphan', 1) ctx.task('held', 1, { group = 'a' }) ctx.task_limit('held', 'a', { running = 0 })
      end }]])
    local script = p:write('work.sh', ('cd %s; cat /proc/$PPID/stat - > new; mv new input'):format(p.dir))
    p:background(("dev %s --nodes 1 --work 'served=sh %s' --work typo=true"):format(service, script), 'dev', 'TMPDIR=' .. p.dir .. ' ')
    for _, line in ipairs { 'm.orphan has tasks but no worker', 'no service declares the task typo' } do
      p:wait(line, function() return p:read 'dev.said':find(line, 1, true) end)
    end
    p:wait('the input', function() return sh('grep -qs hello ' .. p:path 'input') == 0 end)
    assert.falsy(p:read 'dev.said':find 'm.served has')
    sh('kill -TERM ' .. tonumber(p:read 'dev.group'))
    p:wait('the end of dev', function() return sh('test -s ' .. p:path 'dev.status') == 0 end)
    assert.falsy(p:read 'dev.said':find 'm.held has')
    assert.is_nil(io.open('/proc/' .. p:read 'input':match '%) %a (%d+)' .. '/stat'))
  end)

  it('refuses a wrong value before it starts nodes', function()
    p:says('dev examples/counter.lua --work charge', 2, 'name a task and a command')
    p:says('dev examples/counter.lua --work charge=./absent.sh', 78, 'No such file')
  end)
end)
