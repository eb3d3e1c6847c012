-- Every command that shows, copies or checks values gets the collection of data/awkward.lua.
local P, sorted = require 'spec.support.processes', require 'internal.names'.sorted

local SERVICE = 'spec/cli/data/awkward.lua'
local MAPS = { 'rows', 'keys', 'vars' }
local SKIPPED = { 'not tried', 'not checked', 'not compared', 'not simulated', 'skipped' }

-- Why a command has no case.
local EXEMPT = {
  bench = 'it sends its own values',
  demo = 'it runs its own services',
  help = 'it prints the manual',
  history = 'it reads the records of clients, and no state',
  init = 'it founds a cluster, and reads only the status of its nodes',
  key = 'it makes and shows keys',
  lab = 'it runs Raft without services',
  limits = 'it shows and sets numbers',
  members = 'it shows and changes the membership',
  new = 'it writes templates',
  rebuild = 'it fetches a snapshot from another node, and loads it as start does',
  skip = 'it takes the index of an entry',
  token = 'it manages tokens',
  transfer = 'it takes the id of a node',
  users = 'it manages issuers of logins',
  version = 'it prints the version',
}

local LOSSY = [[
return { name = 'lossy', version = 1,
  write = function(out, view)
    for mount, name, map in view:maps() do
      for key, value, expires in map:pairs() do
        if key ~= 'cycle' then out:pack { mount, name, key, expires or false } out:pack(value) end
      end
    end
  end,
  read = function(inp, ctx)
    while true do
      local more, row = inp:unpack()
      if not more then return true end
      ctx.db[row[1] ][row[2] ]:put(row[3], select(2, inp:unpack()), row[4] and { expires = row[4] } or nil)
    end
  end }
]]

local SPEC = [[
local test = require 'tidelock.test'
it('holds the collection', function()
  local h = test.host 'odd.lua'
  assert(not select(2, h:call 'fill'))
  h:advance(10)
  assert.equal(1 / 0, h:state 'rows'.infinity)
  assert.equal(11, #h:events())
  h:through_snapshot 'exact.lua'
  assert.equal(1 / 0, h:state 'rows'.infinity)
end)
it('takes stored forms through a format', function()
  local maps = { ['odd.rows'] = { { 'cycle', { '\1v', { { next = { ['%ref'] = 1 }, ['%class'] = 'Vec' } }, { ['%ref'] = 1 } }, 2 ^ 45 } } }
  assert.matches('%class', test.round_trip('exact.lua', maps), 1, true)
  assert.matches('cycle', select(2, pcall(test.round_trip, 'lossy.lua', maps)))
end)
]]

describe('awkward values', function()
  local p, filled_at, touched_at
  local cases = {}

  -- Runs a command, in which @NAME is a file of the test's directory. It must show each text, and neither crash nor leave a check out.
  local function says(words, status, ...)
    local said = p:says(words:gsub('%f[%w@]@', p.dir .. '/'), status, ...)
    for _, text in ipairs { 'stack traceback', unpack(SKIPPED) } do assert(not said:find(text, 1, true), words .. '\n' .. said) end
    return said
  end

  -- Works like `says`, with and without --json.
  local function shows(words, status, ...)
    says(words .. ' --json', status, '{')
    return says(words, status, ...)
  end

  local function on_terminal(words, text)
    if not P.has_terminals() then return pending 'no pseudo-terminals' end
    local status, said = P.sh(('script -qec "%s %s --to 127.0.0.1:%d" /dev/null < /dev/null'):format(P.BIN, words, p.ports[1]))
    assert(status == 0 and said:find(text, 1, true), said)
  end

  local function rows_of(words)
    local rows = {}
    for i, map in ipairs(MAPS) do rows[i] = says(('export odd.%s %s'):format(map, words or ''), 0) end
    return rows
  end

  local function copy_directory(name)
    p:sealed()
    p:copy_running(p:path 'n1', p:path(name))
  end

  -- Starts a node on a copy of the state, and compares its rows and its failed timers with the original's.
  local function assert_copy(directory)
    local copy = P.new(1)
    finally(function() copy:close() end)
    P.sh(('mv %s %s'):format(p:path(directory), copy:path 'n1'))
    if directory == 'recovered' then
      copy:says(('recover --data %s --force-new-cluster --yes --listen 127.0.0.1:%d'):format(copy:path 'n1', copy.ports[1]), 0)
    end
    copy:start(1, 'n1', directory == 'restored' and '--cluster ' .. copy.line or '')
    copy:ready()
    local to = '--to 127.0.0.1:' .. copy.ports[1]
    assert.same(rows_of(), rows_of(to))
    assert.equal(says('tasks odd --timers', 0), says('tasks odd --timers ' .. to, 0))
  end

  local function index_of(words) return tonumber(says(words .. ' --json', 0):match '"index":(%d+)}%s*$') end

  setup(function()
    p = P.new(1)
    local source = select(2, P.sh('cat ' .. SERVICE))
    p:write('odd.lua', source)
    p:write('v2.lua', (source:gsub('version = 1,', 'version = 2,')))
    p:write('migrates.lua', (source:gsub('version = 1,', 'version = 2, migrate = { [2] = function() end },')))
    p:write('lossy.lua', LOSSY)
    p:write('exact.lua', (LOSSY:gsub("key ~= 'cycle'", 'true'):gsub('lossy', 'exact')))
    p:write('odd_spec.lua', SPEC)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:path 'odd.lua'))
    p:ready()
    says('call odd.sabotage sesame', 0)
    filled_at = index_of 'call odd.fill'
    p:wait('the failed timers', function() return says('tasks', 0):find 'odd timers +41 failed' end)
    touched_at = index_of [=[call odd.touch null '[9007199254740991]']=]
    copy_directory 'logged' -- before the first snapshot, so that a replay has all entries
    says('backup @backup', 0)
  end)
  teardown(function() p:close() end)

  local CONSOLE = "-e 'rows odd.rows' -e 'rows odd.keys' -e 'rows odd.rows --field x' -e 'row odd.vars all' -e odd.sendable --stop-on-error"

  function cases.at()
    shows('at last ' .. CONSOLE, 0, 'table_keys')
    shows(("at %d -e 'break odd.lua:63' -e step -e continue -e locals -e stack -e forward -e entry -e forward -e entry -e digest "
      .. '--stop-on-error'):format(filled_at - 1), 0, 'odd.rows')
  end
  function cases.audit() shows('audit', 0) end
  function cases.backup()
    says(('backup @past --at %d'):format(touched_at), 0)
    says('backup @lossy --format @lossy.lua', 1, 'cycle')
  end
  function cases.call() shows('call odd.touch null 1 --dry-run', 0, '9007199254740991') end
  function cases.check() says('check @odd.lua @exact.lua', 0) end
  function cases.code() shows('code odd', 0, 'touch') end
  function cases.deploy()
    shows('deploy odd=@migrates.lua --dry-run', 6, 'failed calls of on_expire, ring')
    says('deploy --format @exact.lua --dry-run', 0, 'has survived a round trip')
    says('deploy --format @lossy.lua --dry-run', 1, 'cycle')
    says('deploy odd=@v2.lua --shadow 100ms', 0)
  end
  function cases.dev()
    local port = P.dev_port()
    p:background(('dev %s --nodes 1 --work echo=cat %s'):format(p:path 'odd.lua', port), 'dev')
    local to = ' --to 127.0.0.1:' .. port:match '%d+'
    p:wait('dev', function() return p:run('call odd.sabotage sesame' .. to) == 0 end)
    says('call odd.fill' .. to, 0)
    says('call odd.touch null 1' .. to, 0)
    p:wait('the log of dev', function() return p:read 'dev.said':find 'odd.touch' end)
    assert.not_matches('stack traceback', p:read 'dev.said')
  end
  function cases.doctor() shows('doctor', 1, 'on purpose') end
  function cases.export() assert.same(rows_of(), rows_of('--at ' .. touched_at)) end
  function cases.import()
    for _, map in ipairs { 'rows', 'keys' } do
      local before = says('export odd.' .. map, 0)
      for _, format in ipairs { 'jsonl', 'json', 'csv', 'spreadsheet' } do
        says(('export odd.%s --format %s -o @export'):format(map, format), 0)
        says('call odd.clear ' .. map, 0)
        assert.equal('', says('export odd.' .. map, 0))
        says(('import odd.%s @export'):format(map), 0)
        assert.equal(before, says('export odd.' .. map, 0))
      end
    end
  end
  function cases.incident()
    says('incident @incident.lua', 0)
    says('sim @incident.lua', 0)
  end
  function cases.log()
    shows('log cat @logged', 0, '[null,[9007199254740991]]')
    says('log verify @logged', 0)
    shows('log replay @logged', 0)
    assert.not_matches('would differ', says('log replay @logged --with odd=@v2.lua --json', 0, '0 of 3 commands'))
    shows('log replay @logged --without ' .. filled_at, 1, 'odd.rows')
  end
  function cases.query()
    shows('query odd.sendable', 0, '9007199254740991')
    shows('query odd.not_finite sesame', 1, 'value.best: NaN and infinities')
  end
  function cases.recover()
    copy_directory 'recovered'
    assert_copy 'recovered'
  end
  function cases.rehearse() shows('rehearse odd=@migrates.lua --from @backup --seed 1 --accept arguments@2', 0, 'reads every row') end
  function cases.repl()
    shows('repl ' .. CONSOLE, 0, 'table_keys')
    on_terminal('repl ' .. CONSOLE, 'table_keys')
  end
  function cases.restore()
    says('backup @exact --format @exact.lua', 0)
    says('restore @exact --data @restored', 0)
    assert_copy 'restored'
  end
  function cases.run()
    says([[run -e "print(require 'tidelock.client'.new():query 'odd.sendable'.long_ids[5])"]], 0, '18446744073709551615')
  end
  function cases.sim() says('sim @odd.lua @exact.lua --seed 1 --examples none', 0) end
  function cases.snapshot()
    shows('snapshot', 0)
    shows('snapshot inspect @backup', 0, 'odd.rows')
  end
  function cases.start()
    local before = rows_of()
    p:stop(1)
    p:start(1, 'n1')
    p:ready()
    assert.same(before, rows_of())
  end
  function cases.status() shows('status', 0, 'on purpose') end
  function cases.tasks()
    shows('tasks', 0)
    local listed = shows('tasks odd', 0, 'on_expire') .. shows('tasks odd --flows', 0)
    shows('tasks odd --timers', 0, '[null,false')
    for id in listed:gmatch '\ntimer (%d+)' do says('tasks odd --timers ' .. id, 0) end
    for id in listed:gmatch '\ntask (%d+)' do says('tasks odd ' .. id, 0) end
    for id in listed:gmatch '\nflow "(.-)"' do says('tasks odd ' .. id, 0) end
    says('tasks odd --timers --retry all --yes', 0, 'retried 41 of 41')
    says('tasks odd --flows --state failed --retry all --yes', 0, 'retried 11 of 11')
  end
  function cases.test()
    says('test @odd_spec.lua', 0)
    says('test --check-determinism @odd.lua --runs 1 --commands 20', 0)
  end
  function cases.types() says('types --ts', 0, 'touch') end
  function cases.undeploy() shows('undeploy odd --keep-rows', 6, 'rows') end
  function cases.watch()
    p:background('watch odd', 'watch')
    p:wait('the events', function()
      says('call odd.announce', 0)
      return p:read 'watch.said':find 'sent long_ids %[9007199254740991.-sent tags'
    end)
  end
  function cases.why()
    for name in says('export odd.rows', 0):gmatch '{"key":"(.-)"' do says('why odd.rows --data @logged --text ' .. name, 0, 'odd.fill') end
    shows('why odd.expiring cycle --data @logged', 0, 'odd.fill')
    shows('why odd.vars all --before ' .. touched_at, 0, 'odd.fill')
    on_terminal('why odd.rows cycle --before ' .. touched_at + 1, 'odd.touch')
  end
  function cases.work()
    p:background('work odd.echo -- cat', 'work')
    p:wait('the results', function() return says('tasks', 0):find 'odd.echo [^\n]* 11 failed' end)
    shows('tasks odd --name echo', 0, 'result')
  end

  it('reach every command, or it gives a reason', function()
    local listed = {}
    for name in p:says([[run -e "print(table.concat(require 'cli.manual'.commands(), ' '))"]], 0):gmatch '%S+' do listed[name] = true end
    local known = {}
    for name in pairs(cases) do known[name] = true end
    for name in pairs(EXEMPT) do known[name] = not known[name] end
    assert.same(known, listed)
  end)

  for _, name in ipairs(sorted(cases)) do it('pass through ' .. name, cases[name]) end
end)
