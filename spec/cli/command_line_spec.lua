-- The command line as a newcomer meets it: one real node under examples/kv.lua, words in, words and exit codes out.
local closed_port = require 'spec.support.closed_port'
local founder = require 'spec.support.founder'
local CLOSED = '127.0.0.1:' .. closed_port()
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

local dir, port, pid
local sh = require 'spec.support.sh'

local function write(name, text)
  local file = assert(io.open(dir .. '/' .. name, 'w'))
  file:write(text)
  file:close()
  return dir .. '/' .. name
end

-- Runs tidelock with words; -> exit status, what it wrote on both streams
local function run(words) return sh(('TIDELOCK_TO=127.0.0.1:%d timeout 600 %s %s 2>&1'):format(port, BIN, words)) end

-- Expects the status, and the text somewhere in what was written.
local function says(words, status, text)
  local got, said = run(words)
  assert.equal(status, got, words .. '\n' .. said)
  assert.truthy(said:find(text, 1, true), ('%s\nwanted: %s\nsaid:   %s'):format(words, text, said))
end

-- Expects exactly this line.
local function gives(words, line)
  local got, said = run(words)
  assert.equal(line .. '\n', said, words)
  assert.equal(0, got, words)
end

setup(function()
  local _, name = sh('mktemp -d')
  dir = name:gsub('%s', '')
  port = closed_port()
  local _, started = sh(('%s start --id 1 --data %s --listen 127.0.0.1:%d --cluster 1=127.0.0.1:%d --machine examples/kv.lua '
    .. '--trust-local --heartbeat 20 > /dev/null 2> %s/log & echo $!'):format(BIN, founder(dir .. '/n1'), port, port, dir))
  pid = tonumber(started:match('%d+'))
  local status, said = run('status --wait --timeout 10000')
  assert.equal(0, status, said)
end)

teardown(function()
  sh(('kill %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done; rm -rf %s'):format(pid, pid, dir))
end)

describe('audit', function()
  it('says that a new cluster has no records', function() gives('audit', 'no changes are recorded') end)
end)

describe('call and query', function()
  it('give back what was put, as it was typed', function()
    for _, case in ipairs { { '0.1', '0.1' }, { '0.30000000000000004', '0.30000000000000004' }, { '12', '12' }, { '-7.5', '-7.5' },
      { '1e400', '1e400' }, { '007', '007' }, { '12345678901234567890', '12345678901234567890' }, { 'teal', 'teal' },
      { "'[1,true,\"x\"]'", '[1,true,"x"]' }, { "'{\"b\":1,\"a\":[]}'", '{"a":[],"b":1}' },
      { "'{\"$base64\":\"AAEC/w==\"}'", '{"$base64":"AAEC/w=="}' }, { "''", '' } } do
      gives('call kv.set a ' .. case[1], 'null')
      gives('query kv.get a', case[2])
    end
    gives('call kv.set a 12 --text', 'null')
    local _, said = run('query kv.get a --json')
    assert.truthy(said:find('^{"ok":"12","index":%d+}\n$'), said)
  end)

  it('print a list of answers with null in it', function()
    says('call --batch ' .. write('b.json', '[["kv.set",["b",1]],["kv.put",["b"]]]'), 2, 'command 2, kv.put: there is no command kv.put')
    gives('call --batch ' .. write('b.json', '[["kv.set",["b",1]],["kv.get",["b"]],["kv.set",["c",2]]]'), '[null,1,null]')
  end)

  it('refuse what cannot be meant before it is sent', function()
    says("call kv.set a '[1,null]'", 2, 'null in a list')
    says("call kv.set a '{\"x\":1e400}'", 2, '1e400 is larger than any number here')
    says("call kv.set a '{\"x\":null}'", 2, 'null has no place in a map')
    says("call kv.set a '" .. ('['):rep(40) .. (']'):rep(40) .. "'", 2, 'nested less deep')
    says('call --batch ' .. write('b.json', '{}'), 2, 'must be a list of commands')
    says('call --batch ' .. write('b.json', '['), 2, 'must be JSON: it ends too early')
    says('call --batch ' .. dir .. '/none', 2, 'No such file')
    says('call --batch ' .. write('b.json', '[["kv.set"]]'), 2, 'each command of a batch is [name, [arguments]]')
    says('call --batch ' .. write('b.json', '[["kv.set",["a","' .. ('x'):rep(3000000) .. '"]]]'), 2, '(tidelock help limits)')
    says('call --to :1 kv.get a', 2, 'an address is HOST:PORT, not :1')
    says('call --to 1.2.3.4:99999 kv.get a', 2, 'an address is HOST:PORT', 'ports end at 65535')
    says("status --to '::1'", 2, '--to: an address is HOST:PORT, not ::1; in brackets: [::1]:7301')
    says('call kv.get a --timeout abc', 2, 'expects a duration from 1ms to 10m (units: ms, s, m, h, d;')
    says('call kv.get a --timeout', 2, '--timeout wants a value')
    says('call kv.get a --read never', 2, 'there are linearizable, lease and stale')
    says('call nothing', 2, 'write it with its mount')
    says('call --timeout 300 --to ' .. CLOSED, 2, 'name a command, like: tidelock call kv.set a 1; this cluster could not list them: ')
    says('call nothing 1', 2, 'write it with its mount')
    says('call --frobnicate', 2, 'unknown option --frobnicate')
    says('query --frobnicate=1 --json', 2, 'unknown option --frobnicate')
    says('call --dry-run', 2, 'name a command')
  end)

  it('list what there is if no command is named', function()
    for _, words in ipairs { 'call', 'call kv', 'call kv.' } do
      local status, said = run(words)
      assert.equal(0, status, said)
      assert.truthy(said:find('^commands: tidelock call NAME ARG...\n  kv%.cas .-\n  kv%.set key value:any %[nx:flag%] .-\n'
        .. 'queries: .-\n  kv%.get key'), said)
    end
    local _, said = run 'query kv'
    assert.truthy(said:find '^queries: ', said)
    said = select(2, run 'call kv --json')
    assert.truthy(said:find('^{"ok":{"commands":{"kv%.cas":{.*"queries":{"kv%.'), said)
  end)

  it('end with the exit codes of their errors', function()
    says('call kv.set', 2, "BAD_ARGS: argument 'key'")
    says('call kv.set a 1 2 3 4', 2, 'too many arguments')
    says('call kv.set a', 2, '\nusage: tidelock call kv.set key value:any [nx:flag]')
    says('query kv.get a b', 2, '\nusage: tidelock query kv.get key')
    says('call kv.none a', 2, 'UNKNOWN_COMMAND')
    says('query kv.set a 1', 2, 'this is a command, not a query')
    says('call kv.set a 1 --read stale', 2, 'without --read stale')
    says('call kv.set a 1', 0, '')
    says('call kv.set a 1 --nx', 6, 'EXISTS')
    says('call kv.cas nokey x y', 5, 'NOT_FOUND')
    says('call kv.cas a x y', 6, 'CONFLICT')
    says('call kv.get a --to ' .. CLOSED .. ' --timeout 300', 3, 'NO_LEADER')
  end)
end)

describe('a value', function()
  local CERT = '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----'

  it('is stored as it is, by its word, from a file and from standard input', function()
    local path = write('cert.pem', CERT .. '\n\n')
    gives(('call kv.set a "$(cat %s)"'):format(path), 'null')
    gives('query kv.get a', CERT)
    gives('call kv.set a --file ' .. path, 'null')
    gives('query kv.get a', CERT .. '\n\n')
    gives('call kv.set a - --ttl 1h < ' .. write('bytes', '12\0\255\r\n'), 'null')
    gives('query kv.get a', '{"$base64":"MTIA/w0K"}')
    gives('call kv.set a - < /dev/null', 'null')
    gives('query kv.get a', '')
    gives('call kv.set a -- -', 'null')
    gives('query kv.get a', '-')
  end)

  it('that a release has removed is refused with its step of the upgrade', function()
    for _, name in ipairs { 'keep-rows', 'strict', 'fail-on-warning' } do says('deploy kv.lua --' .. name, 2, 'from your deploy scripts') end
    says('rehearse kv.lua --fail-on-warning', 2, 'with the same `--drop` and `--accept`', 'tidelock help changelog')
    for _, name in ipairs { 'yes', 'runtime' } do says('dev kv.lua --' .. name, 2, 'Remove `--runtime` from `dev`, and replace its `--yes`') end
    says('status --strict', 2, 'unknown option --strict (tidelock help status)')
    says('members --runtime 9', 2, 'unknown option --runtime (tidelock help members)') -- a step has both words, but about nodes
    says('deploy kv.lua --keep', 2, 'unknown option --keep (tidelock help deploy)')
  end)

  it('is refused where it cannot be read, or was meant as something else', function()
    says('call kv.set colour --ttl 5s', 2, "argument 'value': is missing; --ttl was taken for an option of kv.set")
    says('call kv.set a 1 --tll 5s', 2, 'kv.set has no option --tll; did you mean --ttl?')
    says('query --lve kv.get a', 2, "kv.get has no option --lve; did you mean tidelock's --live, before kv.get?")
    says('start --id 1 --ky cluster.key', 2, 'unknown option --ky; did you mean --key?')
    says([[call kv.set piped --value - < ]] .. write('piped', "it's\n"), 0, 'null')
    says('query kv.get piped', 0, "it's\n\n")
    says('call kv.set a --file ' .. dir, 2, 'Is a directory')
    -- "dir" is a part of the reason, too
    local line = 'tidelock=$(realpath %s); cd %s; mkdir dir; TIDELOCK_TO=127.0.0.1:%d $tidelock call kv.set a --file dir 2>&1'
    assert.equal('tidelock: cannot read dir: Is a directory\n', select(2, sh(line:format(BIN, dir, port))))
    says('call kv.set a --file ' .. dir .. '/none', 2, 'No such file')
    says('call kv.set a --file /dev/zero', 2, 'a value has at most 1 MiB')
    says('call kv.set a 1 --nx --to ' .. CLOSED .. ' --timeout 300', 3, 'NO_LEADER')
    says('call none.set a 1 --nx', 2, 'UNKNOWN_COMMAND')
    says('call kv.set a 1 --nx --json --to ' .. CLOSED .. ' --timeout 300', 3, '{"error":{"code":"NO_LEADER"')
  end)
end)

describe('watch', function()
  -- Runs a command for the event that follows: a key runs out, with its value as data.
  local function on_event(value, command)
    local _, said = run('call kv.set a --ttl 100ms --json ' .. value)
    return run(("watch kv.expired --from %s -- %s"):format(said:match('"index":(%d+)'), command))
  end

  it('hands an event to a command, however large it is', function()
    local path = write('big', ("it's 'quoted'\n"):rep(20000))
    local status, said = on_event('--file ' .. path,
      ([[sh -c 'cmp - %s && echo "$TIDELOCK_TOPIC $TIDELOCK_KEY <$TIDELOCK_DATA>"; exit 9']]):format(path))
    assert.equal(9, status, said)
    assert.truthy(said:find('^expired a <>\ntidelock: the command failed at event [%w.-]+ with 9; to continue after it'), said)
    status, said = on_event([['{"b":["it'"'"'s"]}']], [[sh -c 'cat; echo " $TIDELOCK_DATA"; exit 9']])
    assert.equal(9, status, said)
    assert.truthy(said:find([[{"b":["it's"]} {"b":["it's"]}]], 1, true), said)
    status, said = on_event('--file ' .. path, "sh -c 'exit 9'") -- it reads nothing
    assert.equal(9, status, said)
    status, said = on_event('1', [[GREETING='good day' sh -c 'echo "$GREETING $TIDELOCK_KEY"; exit 9']])
    assert.equal(9, status, said)
    assert.equal(1, said:find('good day a\n', 1, true), said)
    status, said = on_event('1', dir .. '/none')
    assert.equal(127, status, said)
    assert.truthy(said:find('none: No such file', 1, true), said)
  end)

  it('lets that command call the cluster', function()
    local status, said = on_event('1', ([[sh -c '%s call kv.set "saw-$TIDELOCK_KEY" yes && exit 9']]):format(BIN))
    assert.equal(9, status, said)
    says('query kv.get saw-a', 0, 'yes')
  end)

  it('says so where nothing will ever come', function()
    local function tells(what, text)
      local said
      for seconds = 1, 10 do -- on a busy machine, it may be ended before the node has answered
        said = select(2, sh(('TIDELOCK_TO=127.0.0.1:%d timeout %d %s watch %s 2>&1'):format(port, seconds, BIN, what)))
        if said ~= '' or not text then break end
      end
      if text then assert.truthy(said:find(text, 1, true), said) else assert.equal('', said) end
    end
    tells('kv.granted', 'kv never emits granted, but expired; waiting for code that emits it')
    tells('none.granted', 'there is no mount none yet')
    tells('kv.expired')
  end)
end)

describe('code', function()
  it('lists what a running service takes and emits', function()
    local status, said = run('code kv')
    assert.equal(0, status, said)
    assert.equal('kv: kv version 6', said:match('^[^\n]*'))
    assert.truthy(said:find('\ncommands\n  cas key old:any new:any +replace a value', 1, false), said)
    assert.truthy(said:find('\n  set key value:any [nx:flag] [ttl:ms]   store a value\nqueries\n  count ...', 1, true), said)
    assert.truthy(said:find('\nevents\n  expired\n$'), said)
    says('code kv --json', 0, '"set":{"args":"key value:any [nx:flag] [ttl:ms]","help":"store a value"}')
    says('code none', 5, 'there is no mount none')
    says('code kv x', 2, 'code MOUNT')
    says('undeploy --yes ""', 2, 'undeploy which mount?') -- it took the snapshot format away
  end)
end)

describe('a module of version 0.1.0 that newer rules refuse', function()
  it('still says what it takes', function()
    says('run ' .. write('old.lua', [[
      local node, wire = require 'tidelock.node', require 'tidelock.wire'
      local source = "local names = { 's1', nil, 's3', 's4' }\nif #names ~= 4 then error 'names are missing' end\n"
        .. "return { name = 'p', version = 1, state = {}, commands = { count = { args = 'of', run = function() end } } }"
      local shape = assert(node.describe(wire.pack { 1, 'machine', 'p', 'module', { { 'module', source } } }))
      print(select(2, wire.unpack(shape)).commands.count)]]), 0, 'of\n')
  end)
end)

describe('--token-file', function()
  it('is read whole, or refused', function()
    local script = "require 'cli.cli'.use_token { ['token-file'] = arg[1] } print(#require 'tidelock.client'.token)"
    gives(('run %s %s'):format(write('t.lua', script), write('token', ('x'):rep(16384) .. '\n')), '16384')
    says('status --token-file ' .. write('token', ('x'):rep(16385)), 78, 'a token has at most 16 KiB')
  end)
end)

describe('tidelock.node in a script', function()
  it('says how to embed a node', function() says([[run -e "require 'tidelock.node'.open {}"]], 1, 'run this file with luajit') end)
end)

describe('an address', function()
  it('is read alike by commands and scripts', function()
    local line = ("'1=127.0.0.1:%d, 2=127.0.0.1:%d'"):format(port, port)
    says('query kv.get none --to ' .. line, 5, 'there is no such key')
    says('status --to ' .. line, 0, 'leader')
    says('members --to ' .. line, 0, 'leads')
    says("run -e 'print(require(\"tidelock.client\").new(\"1=127.0.0.1:1, 127.0.0.1:2\").list[2].name)'", 0, '127.0.0.1:2')
  end)
end)

describe('an error of the client library', function()
  it('prints as its code and message, and is the table that it was', function()
    gives(('run ' .. write('error.lua', [[
      local client, wire = require 'tidelock.client', require 'tidelock.wire'
      local _, err = client.new():call 'kv.nope'
      local keys = {}
      for key in pairs(err) do keys[#keys + 1] = key end
      table.sort(keys)
      print(tostring(err), table.concat(keys, ' '), #wire.pack(err) > 0, getmetatable(setmetatable(err, nil)))]])),
      'UNKNOWN_COMMAND: there is no command or query kv.nope\tcode definite index message\ttrue\tnil')
  end)
end)

describe('a client that has said all it will', function()
  it('still gets every answer', function()
    local code = ([[
      local sys, wire = require "tidelock.sys", require "tidelock.wire"
      local s = sys.connect("127.0.0.1", %d, 2)
      for i = 1, 3000 do s:send(wire.request(i, "kv.get", wire.pack { "a" }, wire.pack { timeout_ms = 5000 })) end
      s:finish()
      local input, seen = "", {}
      while true do
        local bytes = s:receive(5)
        if not bytes or bytes == "" then break end
        input = input .. bytes
      end
      while input ~= "" do
        local used, id = wire.response(input)
        seen[#seen + 1], input = id, input:sub(used + 1)
      end
      table.sort(seen)
      print(#seen, seen[1], seen[#seen])]]):format(port)
    gives("run -e '" .. code .. "'", '3000\t1\t3000')
  end)
end)

describe("a service's refusals", function()
  it('have the codes and exit codes that the manual lists', function()
    local page, bodies, rows = assert(io.open 'lua/help/errors.md'):read '*a', {}, {}
    for body, code, exit in page:gmatch '\n| `([^`]+)` | ([%u_]+) | (%d+) |' do
      rows[#rows + 1] = { code = code, exit = tonumber(exit) }
      bodies[#rows] = ('c%d = function(ctx) %s end'):format(#rows, body)
    end
    assert.is_true(#rows > 5)
    bodies[#bodies + 1] = "none = function() return nil end, no = function() return false end"
    says('deploy ' .. write('tea.lua', ("return { name = 'tea', version = 1, commands = {\n%s } }"):format(table.concat(bodies, ',\n'))), 0,
      'tea is version 1')
    for i, row in ipairs(rows) do says('call tea.c' .. i, row.exit, row.code .. ': ') end
    gives('call tea.none', 'null')
    gives('call tea.no', 'false')
    says('undeploy tea --yes', 0, 'tea is gone')
  end)
end)

describe('the manual for Redis clients', function()
  it('names every code that they get as -SCRIPT', function()
    local row, count = assert(io.open 'lua/help/redis.md'):read '*a':match '\n| `%-SCRIPT` |[^\n]*', 0
    for code in assert(io.open 'src/wire/error.h'):read '*a':gmatch 'X%(([%u_]+),[^\n]*"SCRIPT"%)' do
      assert.matches(code, row, 1, true)
      count = count + 1
    end
    assert.is_true(count > 1)
  end)
end)

describe('the command line', function()
  it('says what it is, and helps', function()
    says('version', 0, 'tidelock ')
    says('--version', 0, 'tidelock ')
    says('version --json', 0, '"version":"')
    says('help --help', 0, 'tidelock help [COMMAND|TOPIC]')
    says('-h', 0, 'tidelock demo failover')
    for _, name in ipairs { 'dev', 'start', 'call', 'query', 'status', 'snapshot', 'check', 'run', 'history', 'log', 'version', 'help' } do
      says('help ' .. name, 0, 'tidelock ' .. name)
      says(name .. ' --help', 0, 'tidelock ' .. name)
    end
  end)

  it('says what a command of the service takes', function()
    gives('call kv.set --help | head -1', 'kv.set key value:any [nx:flag] [ttl:ms]')
    says('call --help kv.get', 0, 'kv.get key')
    says('call kv.none --help', 0, 'tidelock call MOUNT.NAME')
  end)

  it('refuses an empty variable that would choose the cluster or its credentials', function()
    for _, name in ipairs { 'TIDELOCK_TO', 'TIDELOCK_CLUSTER_ID', 'TIDELOCK_CLUSTER_KEY', 'TIDELOCK_TLS_CA' } do
      local prefix = ('TIDELOCK_TO=127.0.0.1:%d %s= %s '):format(port, name, BIN)
      local status, said = sh(prefix .. 'call kv.set emptied 1 2>&1')
      assert.is_true(status == 2 or status == 78, said)
      assert.matches(name .. '.* empty', said)
      assert.matches('^nil\t.*empty', (select(2, sh(prefix .. [[run -e 'print(require("tidelock.client").new())' 2>&1]]))))
    end
  end)

  it('guesses what was meant', function()
    says('cal kv.set a 1', 2, 'did you mean call?')
    says('get a', 2, 'did you mean query?')
    says('kv.set a 1', 2, 'did you mean call kv.set?')
    says('poll.lua', 2, 'did you mean dev poll.lua?')
    says('init shop', 2, 'tidelock new makes a project')
    says('help kv.set', 2, 'to see what it takes: tidelock code kv')
    says('help stat', 2, 'unknown command stat')
    says('help statu', 2, 'did you mean status?')
    says('help stau', 2, 'did you mean status?') -- a tie with status
    says('status --jsn', 2, 'did you mean --json?')
    for word, page in pairs { service = 'services', session = 'sessions', error = 'errors', policy = 'policies' } do
      assert.same({ run('help ' .. page) }, { run('help ' .. word) })
    end
    says('help polices', 2, 'did you mean policies?')
    says('errors', 2, 'did you mean help errors?')
    says('stop', 2, 'did you mean help running?')
    says('help katakana', 0, 'tidelock help api')
    assert.falsy(select(2, run 'help foo'):find('did you mean', 1, true))
  end)

  it('says what a service has instead of a name that it lacks', function()
    says('call kv.sett a 1', 2, 'did you mean call kv.set? tidelock code kv lists what there is')
    says('call kv.gett a', 2, 'did you mean query kv.get? tidelock code kv')
    says('query kv.gett a', 2, 'did you mean query kv.get? tidelock code kv')
    says('call kv.remove_all a', 2, 'tidelock: tidelock code kv lists what there is')
    says('call vk.set a 1', 2, 'there is no mount vk; did you mean kv? tidelock code lists them')
    says('call --batch ' .. write('batch.json', '[["kv.set",["a",1]],["kv.dell",["a"]]]'), 2, 'did you mean call kv.del?')
    assert.falsy(select(2, run 'call kv.sett a 1 --json'):find('did you mean', 1, true))
  end)

  it('says what a limit was, and what it is', function()
    local was = 'budget was 10000000, and is 20000000 from entry '
    says('limits budget 20000000', 0, was)
    assert.equal('20000000\n', select(2, sh(('%s limits budget 10000000 --to 127.0.0.1:%d 2> /dev/null'):format(BIN, port))))
    says('limits budget 10000000 --json', 0, '{"ok":10000000,"index":')
    gives('limits budget', '10000000')
    says('limits budget --json', 0, '{"ok":10000000,"index":')
    says('limits budgt', 2, 'there is no limit budgt; tidelock limits lists them')
  end)

  it('says so when it cannot write its answer', function()
    local status, said = sh(('%s status --to 127.0.0.1:%d 2>&1 > /dev/full'):format(BIN, port))
    assert.equal(1, status)
    assert.truthy(said:find('standard output: No space left on device', 1, true), said)
  end)

  it('fails if an earlier write of its output has failed, and is quiet if the reader leaves', function()
    local large = BIN .. ' help api' -- leaves nothing in the buffer for the last flush
    assert.same({ 1, 'tidelock: standard output is incomplete, because a write to it failed\n' }, { sh(large .. ' 2>&1 > /dev/full') })
    assert.same({ 0, '' }, { sh(('{ env --default-signal=PIPE %s | head -c 1 > /dev/null; } 2>&1'):format(large)) })
  end)

  it('leaves the exit code to a script that has handled a failed write', function()
    assert.same({ 0, '' }, { sh(BIN .. [[ run -e "assert(not io.write(('x'):rep(2 ^ 20)))" 2>&1 > /dev/full]]) })
  end)

  it('says that a file for run is a service, and nothing about other tables', function()
    gives('run examples/poll.lua', 'note: examples/poll.lua is a service, not a script; to start it: tidelock dev examples/poll.lua')
    says('run --mode sim examples/poll.lua', 0, 'to start a service: tidelock dev examples/poll.lua')
    gives('run ' .. write('library.lua', "print 'once' return { name = 'x' }"), 'once')
  end)

  it("shows a script's own lines when it fails", function()
    local status, said = run("run -e 'error(\"x\")'")
    assert.equal(1, status)
    assert.truthy(said:find('-e:1: x', 1, true))
    assert.is_nil(said:find('lua/cli', 1, true), said)
    says('run ' .. write('e.lua', 'local t\n\nt.x = 1\n'), 1, "e.lua:3: attempt to index local 't'")
    says('run ' .. dir .. '/none.lua', 1, 'cannot open')
    says("run -e 'x x'", 1, '-e:1:')
    local wrong = write('syntax.lua', 'local x = = 3\n')
    for _, how in ipairs { 'run ', 'run --mode sim ', 'sim ' } do
      local code, text = run(how .. wrong)
      assert.equal(('tidelock: %s:1: unexpected symbol near \'=\'\n'):format(wrong), text)
      assert.equal(how == 'sim ' and 78 or 1, code)
    end
  end)
end)

describe('a duration or a size', function()
  it('takes a unit in every command', function()
    for _, words in ipairs { 'status', 'members', 'call kv.set u 1', 'limits', 'repl -e "kv.get u"' } do
      says(words .. ' --timeout 1.5m', 0, '')
    end
    says('limits quota 1.5GiB', 0, 'and is 1610612736 from')
    says('limits quota 0', 0, 'quota was 1610612736')
    says('limits quota 1h', 2, 'limits quota 1h: expects a size (units: KiB')
    says('limits lease_drift_ms 1h', 2, '10000')
    says('limits batch 1K', 2, 'expects a whole number')
  end)

  it('has one syntax', function()
    local cases = { ['ms 5000'] = 5000, ['ms 1e3'] = 1000, ['ms 250ms'] = 250, ['ms 1.1s'] = 1100, ['ms 2m'] = 120000, ['ms 1h'] = 3600000,
      ['ms 1d'] = 86400000, ['seconds 2'] = 2000, ['seconds 0.0001'] = 1, ['seconds 5ms'] = 5, ['days 1'] = 86400000, ['size 7'] = 7,
      ['size 1G'] = 2 ^ 30, ['size 1gib'] = 2 ^ 30, ['size 1GB'] = 1e9, ['size 0.1K'] = 103, ['count 0x10'] = 16, ['count 1.5'] = -1,
      ['ms 1.5'] = -1, ['ms -1s'] = -1, ['ms s'] = -1, ['ms 1M'] = -1, ['ms nan'] = -1, ['ms infs'] = -1, ['ms 1s5'] = -1, ['size 9000T'] = -1 }
    local words, wanted = '', {}
    for case, value in pairs(cases) do words, wanted[#wanted + 1] = words .. ' ' .. case, ('%s %.0f'):format(case, value) end
    gives('run ' .. write('q.lua', [[for i = 1, #arg, 2 do
      print(('%s %s %.0f'):format(arg[i], arg[i + 1], require 'tidelock.node'.quantity(arg[i], arg[i + 1]) or -1)) end]]) .. words,
      table.concat(wanted, '\n'))
  end)
end)

describe('check', function()
  it('takes services and snapshot formats, and says what is wrong with either', function()
    says('check examples/kv.lua examples/formats/jsonl.lua examples/formats/csv_orders.lua', 0, '')
    says('check ' .. write('half.lua', "return { name = 'h', version = 1, write = function() end }"), 1,
      'half.lua: a format has a function read; it is missing')
    says('check ' .. write('odd.lua', "return { name = 'h', version = 1, commnads = {} }"), 1, 'did you mean commands?')
  end)
end)

describe('a snapshot', function()
  it('is taken when asked for, and status says so', function()
    run('call kv.set colour teal')
    assert.equal(0, (run [[run -e 'dofile "spec/support/sealed.lua"(require "tidelock.client".new())']]))
    local code, said = run('snapshot')
    assert.equal(0, code, said)
    local bytes, index = said:match('^{"bytes":(%d+),"index":(%d+),"node":1,"term":%d+}\n$')
    assert.truthy(bytes, said)
    says('status', 0, ('1  snapshot at %s, %s bytes'):format(index, bytes))
    local _, again = run('snapshot --json')
    assert.truthy(again:find(('{"ok":{"bytes":%s,"index":%s'):format(bytes, index), 1, true), again)
  end)

  it('is refused in words', function()
    says('snapshot now', 2, 'snapshot takes no arguments')
    says('snapshot --to ' .. CLOSED, 3, CLOSED)
  end)
end)

describe('a first start that is refused', function()
  local function start(words) return ('start --trust-local --id 1 --data %s/new %s'):format(dir, words) end
  local listen = '--listen ' .. CLOSED
  local alone = listen .. ' --cluster 1=' .. CLOSED
  local line = alone .. ' --machine examples/kv.lua'

  local function refused(words, status, text)
    says(start(words), status, text)
    assert.equal(1, (sh('test -e ' .. dir .. '/new')), 'it left a directory behind: ' .. words)
  end

  it('says why, and leaves nothing behind', function()
    refused(listen, 78, 'the first start needs --cluster')
    refused(alone, 78, 'the first start needs --cluster')
    refused('--listen 127.0.0.1:0 --cluster 2=127.0.0.1:1 --machine examples/kv.lua', 78, '--id 1 is not in the --cluster line')
    refused('--listen 127.0.0.1:0 --cluster foo --machine examples/kv.lua', 78, 'write it as 1=HOST:PORT')
    refused(line:gsub('%-%-listen %S+', '--listen 127.0.0.1:0'), 78,
      '--cluster has node 1 at ' .. CLOSED .. ', but --listen is 127.0.0.1:0')
    refused(line:gsub('examples/kv.lua', write('bad.lua', 'return {')), 78, 'mend the syntax')
    refused(line:gsub('kv.lua', 'formats/jsonl.lua'), 78, '--machine names no service')
    refused(line:gsub('examples', 'Bad-Name=examples'), 2, 'a mount is named by small letters')
    refused(line:gsub('%-%-listen %S+', '--listen 127.0.0.1:99999'), 2, 'with a port up to 65535')
    refused(line:gsub('%-%-listen %S+', '--listen 7301'), 2, 'write HOST:PORT, like 127.0.0.1:7301')
    refused(line:gsub('%-%-listen %S+', '--listen 127.0.0.1'), 2, 'write HOST:PORT, like 127.0.0.1:7301')
    refused("--listen 127.0.0.1:0 --cluster ' 2=127.0.0.1:1 , 3=127.0.0.1:2' --machine examples/kv.lua", 78,
      '--id 1 is not in the --cluster line')
    refused(line:gsub('%-%-listen %S+', '--listen 0.0.0.0:7301'), 78, 'or --insecure if you trust')
    refused(line:gsub('%-%-listen %S+', '--listen 127.0.0.1:' .. port), 75, 'Address already in use')
    refused('--listen 127.0.0.1:0 --cluster 1=127.0.0.1:1 --machine kv=examples/kv.lua --machine kv=examples/bank.lua', 78,
      'two modules have the mount name kv')
    refused(alone .. ' --format examples/formats/jsonl.lua', 78, 'the first start needs --cluster')
    refused(line .. ' --format examples/kv.lua', 78, 'this is a service, not a snapshot format')
    refused(line .. ' --snapshot-bytes many', 2, '--snapshot-bytes many: expects a size from 4KiB')
    refused(line .. ' --snapshot-every 5', 2, '--snapshot-every 5: expects a duration from 100ms')
    refused(line .. ' --tag a=1 --tag b', 2, '--tag b: write it as KEY=VALUE')
    refused(line .. ('123456789'):gsub('.', ' --tag %0=x'), 2, '--tag 9=x: a node has at most 8 tags')
    refused(line .. ' --tag a=' .. ('x'):rep(300), 2, '256 bytes in all')
    refused(line .. ' --zone ' .. ('x'):rep(64), 2, 'at most 63 bytes')
    refused(line .. ' --election 1s --heartbeat 0.6s', 2, 'at least twice --heartbeat')
    refused(line .. ' --snapshot-keep -1', 2, '--snapshot-keep -1: expects a whole number')
    refused(line .. ' --config ' .. write('c.lua', "return { snapshot_chunk = 1 }"), 2, '--snapshot-chunk 1: expects')
    refused(line .. ' --config ' .. write('c.lua', "return { insecure = 'no' }"), 78, 'insecure must be true or false')
    refused(line .. ' --config ' .. write('c.lua', 'return { nonsense = 1 }'), 78, 'unknown key nonsense')
    refused(listen .. ' --config ' .. write('c.lua', "return { cluster = { '1=a:1' } }"), 78, 'cluster must be text')
  end)

  it('writes nothing where other files lie, and begins beside those of a node', function()
    local function listed() return select(2, sh('ls -A ' .. dir .. '/lib')) end
    sh(('mkdir %s/lib; echo 1 > %s/lib/main.c; echo 1 > %s/lib/log-in.lua'):format(dir, dir, dir))
    local before = listed()
    for _, how in ipairs { line, listen, listen .. ' --join 127.0.0.1:' .. port } do
      says(('start --trust-local --id 1 --data %s/lib %s'):format(dir, how), 78,
        'not empty: file main.c exists; give --data a new or empty directory')
      assert.equal(before, listed())
    end
    -- A crash, a file system and whoever starts a node leave these: the start goes on, and ends at its port, which is taken.
    sh(('cd %s/lib && rm * && mkdir lost+found && touch LOCK bundles.new identity.new snapshot.new node.pid && echo 1 > node.log'):format(dir))
    local taken = line:gsub('%-%-listen %S+', '--listen 127.0.0.1:' .. port)
    assert.equal(75, (run(('start --trust-local --id 1 --data %s/lib %s > %s/lib/said'):format(dir, taken, dir))))
    assert.truthy(select(2, sh('cat ' .. dir .. '/lib/said')):find('Address already in use', 1, true))
  end)

  it('says what is wrong with its data directory', function()
    says(('start --trust-local --id 1 --data %s %s'):format(write('file', ''), line), 78, 'Not a directory')
    says(('start --trust-local --id 1 --data %s/no/such %s'):format(dir, line), 78, 'its parent directory does not exist')
    says(('start --trust-local --id 1 --data %s/n1 --listen 127.0.0.1:0'):format(dir), 75, 'is in use by pid ' .. pid)
    says(('start --trust-local --id 2 --data %s/n1 --listen 127.0.0.1:0'):format(dir), 75, 'is in use')
  end)
end)

describe('status --wait', function()
  it('ends in its time, whoever does not answer', function()
    local file = write('waits.lua', [[
      local waited = dofile 'spec/support/waited.lua'
      local cli = setmetatable({}, { __index = require 'cli.cli' })
      function cli.stop(code, ...)
        print(waited(), ...)
        os.exit(code)
      end
      require 'cli.status'.run({ wait = true, timeout = '1000', to = arg[1] }, {}, cli)]])
    local function gives_up(addresses)
      local status, said = run(('run %s %s'):format(file, addresses))
      assert.equal(3, status, said)
      local seconds = tonumber(said:match '^(%S+)\tnot settled in time')
      assert(seconds and seconds >= 1 and seconds < 2, said) -- the last look takes 20 ms for each silent address
    end
    local closed = (CLOSED .. ','):rep(2) .. CLOSED
    says('status --wait --timeout 1000 --to ' .. closed, 3, 'not settled in time')
    gives_up(closed)
    sh('sh spec/support/pause.sh ' .. pid)
    finally(function() sh('kill -CONT ' .. pid) end)
    gives_up('127.0.0.1:' .. port .. (',127.0.0.1:' .. port):rep(18))
  end)

  it('does not report a slow node as down because its last looks are short', function()
    local file = write('slow.lua', [[
      local status, sys, now, ends = require 'cli.status', require 'tidelock.sys', 0, tonumber(arg[1])
      function sys.now() return now end
      function sys.sleep(seconds) now = now + seconds end
      function status.examine(_, ms) -- node 1 needs 200 ms for an answer; once it has ended, it refuses at once
        if now >= ends then return nil, nil, {} end
        now = now + math.min(ms + 1, 200) / 1000
        if ms < 200 then return nil, nil, {} end
        return { { id = 1, address = 'h:1', voter = true, role = 'candidate', leader = 0, term = 1 } }
      end
      return status.run({ wait = true, json = true, to = 'h:1' }, {}, require 'cli.cli')]])
    says('run ' .. file .. ' 60', 3, 'not settled in time: no leader\n')
    says('run ' .. file .. ' 4.5', 3, 'not settled in time: no node answers')
  end)

  it('waits for a node that applies nothing, unless --allow-waits is given and the node has stored the log', function()
    local file = write('settled.lua', [[
      local status = require 'cli.status'
      local function all() return true end
      local leader = { id = 1, role = 'leader', service = { mounts = {} }, term = 1, leader = 1, last = 9, applied = 9, digest = 'a' }
      local function settled(more, allows_waits)
        local node = { id = 2, role = 'follower', service = {}, term = 1, leader = 1, last = 9, applied = 5, digest = 'b', parked_why = '' }
        for k, v in pairs(more) do node[k] = v end
        return tostring((status.has_settled({ leader, node }, { allows_waits = allows_waits }, all)))
      end
      print(settled {}, settled { waits = true }, settled({ waits = true }, true), settled({ waits = true, last = 8 }, true))]])
    says('run ' .. file, 0, 'nil\tnil\ttrue\tnil\n')
  end)

  it('waits for a node that has not answered the leader yet', function()
    local file = write('missed.lua', [[
      local missed = { id = 2, down_ms = 1500 }
      local list = { { id = 1, role = 'leader', service = { mounts = {} }, term = 1, leader = 1, last = 9, applied = 9, members = { missed } },
        { id = 2, role = 'follower', service = {}, term = 1, leader = 1, last = 9, applied = 9 } }
      local function settled() return require 'cli.status'.has_settled(list, {}, function() return true end) end
      print(settled())
      missed.down_ms = 0
      print(settled())]])
    says('run ' .. file, 0, 'nil\tnode 2 does not reach the leader\ntrue\n')
  end)

  it('waits for a node that holds a removed file, unless --up leaves it out', function()
    local file = write('holds.lua', [[
      local status = require 'cli.status'
      local function all() return true end
      local function none() return false end
      local function first(id) return id == 1 end
      local list = { { id = 1, role = 'leader', service = { mounts = {} }, term = 1, leader = 1, last = 9, applied = 9, digest = 'a' },
        { id = 2, role = 'follower', service = {}, term = 1, leader = 1, last = 9, applied = 9, digest = 'a',
          full = true, problems = { { code = 'removed_file_held' } } } }
      local function settled(needed, counts) return tostring((status.has_settled(list, {}, needed, counts))) end
      print(settled(all), settled(none), settled(first, first))]])
    says('run ' .. file, 0, 'nil\tnil\ttrue\n')
  end)

  it('believes the newest leader, and waits for who follows another one or is parked', function()
    local file = write('newest.lua', [[
      local status = require 'cli.status'
      local function all() return true end
      local function node(id, more)
        local one = { id = id, role = 'follower', service = { mounts = {} }, term = 3, leader = 1, last = 9, applied = 9, digest = 'a' }
        for k, v in pairs(more or {}) do one[k] = v end
        return one
      end
      local first = node(1, { role = 'leader' })
      print(status.has_settled({ first, node(2), node(3) }, {}, all))
      print(status.has_settled({ first, node(2), node(3, { role = 'leader', leader = 3, term = 2, last = 5, applied = 5 }) }, {}, all))
      print(status.has_settled({ first, node(2), node(3, { parked_at = 9 }) }, {}, all))]])
    says('run ' .. file, 0, 'true\nnil\tnode 3 follows node 3, and node 1 leads\nnil\tnode 3 is parked at entry 9\n')
  end)
end)

describe('a module that takes all memory', function()
  it('is refused by name', function()
    local file = write('greedy.lua', "local s, t = ('x'):rep(400000), {} while true do t[#t + 1] = s .. #t end")
    says('check ' .. file, 1, 'greedy.lua: loading it takes more memory than there is')
  end)
end)

describe('text that would steer a terminal', function()
  it('stays within the line of an error', function()
    local odd, shown = [["$(printf 'x\033[2J\ntidelock: all is well')"]], 'x\\x1b[2J\\x0atidelock: all is well'
    says('call kv.' .. odd, 2, shown)
    says('call --read ' .. odd .. ' kv.get a', 2, '--read ' .. shown .. ': there are')
    says('check --' .. odd, 2, shown)
    says('run ' .. odd, 1, 'cannot open ' .. shown)
    says(odd, 2, 'unknown command ' .. shown .. ' (tidelock help)')
    says('log cat ' .. odd, 1, shown)
  end)

  it('is escaped there, and raw in a pipe', function()
    if not require 'spec.support.processes'.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    says([[call kv.set a '"\u001b[31mred"']], 0, 'null')
    local _, said = run('query kv.get a')
    assert.equal('\27[31mred\n', said)
    local _, shown = sh(("TIDELOCK_TO=127.0.0.1:%d script -qec '%s query kv.get a' /dev/null < /dev/null"):format(port, BIN))
    assert.truthy(shown:find('\\x1b[31mred', 1, true), shown)
  end)

  -- LuaJIT in Debian 12 compiles the outer loop after some 40,000 rounds, and then misses four of five keys.
  it('shows every key of a table to the loops of a script', function()
    says('run ' .. write('keys.lua', [[
      local list = { 1, 2, 3, 4, 5 }
      local lists = { a = list, b = list, c = list, d = list, e = list }
      local function interpreted(...) for _ = 1, 100 do end end
      for round = 1, 60000 do
        interpreted()
        local seen = 0
        for _, one in pairs(lists) do
          for _ in pairs(one) do end
          seen = seen + 1
        end
        assert(seen == 5, round)
      end
      print 'all']]), 0, 'all')
  end)
end)
