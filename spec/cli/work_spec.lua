-- `tidelock work`, with real commands and a real node.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'm', version = 1, state = { ends = 'map' }, commands = {}, queries = {}, tasks = {} }
local function done(ctx, input, result, err) ctx.db.ends:put(input.id, { result = result, err = err }) end
for name in ('plain hang stops waits kill token cancel blocks'):gmatch '%S+' do m.tasks[name] = { tries = 2, backoff = '1ms', done = done } end
m.tasks.slow = { tries = 1, timeout = '300ms', done = done }
m.tasks.steps = { done = done, progress = function(ctx, input, value) ctx.db.ends:put(input.id .. '_progress', { value }) end }
m.tasks.cancel.lease = '1s'
function m.commands.order(ctx, name, id, text) return ctx.task(name, { id = id, text = text }) end
function m.queries.ended(ctx, id) return ctx.db.ends:get(id) end
return m]]

describe('tidelock work', function()
  local p
  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('m.lua', SERVICE)))
    p:ready()
  end)
  teardown(function() p:close() end)

  local function exists(name) return P.sh('test -s ' .. p:path(name)) == 0 end
  local function await(name)
    p:wait(name, function() return exists(name) end)
    return (p:read(name):gsub('%s+$', ''))
  end
  local function await_death(pid)
    p:wait('the end of process ' .. pid, function() return P.sh(("grep -qs '^State:.[^Z]' /proc/%d/status"):format(pid)) ~= 0 end)
  end

  -- Starts a worker whose command is this script. The script runs in the spec's directory, where NAME.worker gets the worker's process id.
  local function start(task, script, options, environment)
    local file = p:write(task .. '.sh', ("cd %s; cut -d ' ' -f 4 /proc/$PPID/stat > %s.worker\n%s"):format(p.dir, task, script))
    p:background(('work m.%s %s -- sh %s'):format(task, options or '', file), task, environment)
  end
  local function signal(task, name) assert.equal(0, (P.sh(('kill -%s %d'):format(name, await(task .. '.worker'))))) end
  local function order(task, id, text) return tonumber(p:says(('call m.order %s %s %s'):format(task, id, text or 'x'), 0)) end
  local function outcome(id)
    local said
    p:wait('the end of ' .. id, function()
      said = p:says('query m.ended ' .. id, 0)
      return said:find '{'
    end)
    return said
  end
  local function ends_with(id, ...)
    local said = outcome(id)
    for _, text in ipairs { ... } do assert.truthy(said:find(text, 1, true), id .. ' lacks ' .. text .. ': ' .. said) end
  end

  it('turns output and exit status into outcomes', function()
    start('plain', [[
      input=$(cat)
      id=$(echo "$input" | cut -d '"' -f 4)
      echo "$TIDELOCK_TASK_NAME $TIDELOCK_TASK_ID $TIDELOCK_TASK_KEY $TIDELOCK_TASK_ATTEMPT" >> "$id.attempts"
      case $id.$TIDELOCK_TASK_ATTEMPT in
        echo.*) printf '%s\n' "$input" > /dev/stdout; echo 'to the terminal' >&2;;
        nulls.*) echo '{"a": null, "b": {}, "c": false}';;
        no.*) echo false;;
        nothing.*) echo null;;
        refused.*) echo '{"code": "NO_FUNDS", "message": "too little", "data": [1]}'; exit 65;;
        busy.*) exit 75;;
        crash.1) kill -9 $$;;
        crash.2) exit 65;;
        prose.*) echo thanks;;
        flood.*) yes;;
        large.*) printf '"%0300000d"' 0;;
      esac]], '--concurrency 3')
    local cases = { silent = { '{"result":true}' }, nothing = { '{"result":true}' }, no = { '{"result":false}' },
      nulls = { '{"result":{"b":{},"c":false}}' }, refused = { '"NO_FUNDS"', '"too little"', '"data":[1]', '"definite":true' },
      busy = { '"UNAVAILABLE"', '"definite":true' }, crash = { '"REFUSED"', '"definite":false' },
      prose = { '"BAD_RESULT"', 'must be JSON', '"definite":false' }, flood = { '"BAD_RESULT"', '1 MiB' }, large = { '"BAD_RESULT"' } }
    for id in pairs(cases) do order('plain', id) end
    local number = order('plain', 'echo', [['$(touch run); `touch run`']])
    for id, texts in pairs(cases) do
      ends_with(id, unpack(texts))
      assert.equal((id == 'busy' or id == 'crash') and 2 or 1, select(2, p:read(id .. '.attempts'):gsub('\n', '')), id)
    end
    ends_with('echo', '"text":"$(touch run); `touch run`"')
    assert.is_nil(io.open(p:path 'run'))
    assert.truthy(p:read 'echo.attempts':find(('^m%%.plain %d %%S+ 1\n$'):format(number)))
    assert.truthy(p:read 'busy.attempts':find '^m%.plain (%d+ %S+) 1\nm%.plain %1 2\n$', 'both attempts have one key')
    assert.truthy(p:read 'plain.said':find('to the terminal', 1, true))
  end)

  it('takes complete lines on descriptor 3 as progress, and keeps them apart from the output', function()
    start('steps', [[
      case $(cat) in
        *endless*) yes 1 >&3 & until test -e calm; do sleep 0.05; done;;
        *words*) echo half >&3;;
        *) seq 100000 >&3; printf '\n\n{"at":' >&3; printf '\n\n[1,\n2]'; printf '7}\n8' > /dev/fd/3;;
      esac]], '--concurrency 2')
    order('steps', 'endless')
    order('steps', 'lines')
    ends_with('lines', '{"result":[1,2]}')
    ends_with('lines_progress', '[{"at":7}]')
    p:write('calm', '')
    ends_with('endless', '{"result":true}')
    order('steps', 'words')
    ends_with('words', '{"result":true}')
    assert.truthy(p:read 'steps.said':find('must be JSON', 1, true))
  end)

  it('takes nothing with its report if a Lua worker was asked to stop during a blocking handler', function()
    order('blocks', 'one')
    order('blocks', 'two')
    p:says('run ' .. p:write('blocks.lua', [[local count = 0
      require 'tidelock.client'.new():work('m.blocks', function() count = count + 1 end, { stop = function() return count > 0 end })
      assert(count == 1)]]), 0)
  end)

  local HANG = 'sleep 600 & echo $! > $TIDELOCK_TASK_NAME.pid; wait'

  it("kills the command's process group at the timeout", function()
    start('slow', HANG)
    order('slow', 'slow')
    ends_with('slow', '"definite":false')
    if exists 'm.slow.pid' then await_death(await 'm.slow.pid') end -- a busy machine may not have got that far
  end)

  it("kills the command's process group when the lease is lost", function()
    start('cancel', HANG)
    local id = order('cancel', 'cancel')
    local pid = await 'm.cancel.pid'
    p:says(('call m.tasks.cancel %d'):format(id), 0)
    await_death(pid)
    p:wait('the reason', function() return p:read 'cancel.said':find('lost its lease', 1, true) end)
  end)

  it("kills the command's process group when the worker is killed", function()
    start('kill', HANG)
    order('kill', 'kill')
    local pid = await 'm.kill.pid'
    signal('kill', 'KILL')
    await_death(pid)
  end)

  it('finishes what runs after one signal, and takes nothing more', function()
    P.sh('mkfifo ' .. p:path 'gate')
    start('stops', 'cat gate')
    order('stops', 'first')
    signal('stops', 'TERM')
    order('stops', 'second')
    p:write('gate', '7')
    assert.equal('0', await 'stops.status')
    ends_with('first', '{"result":7}')
    assert.truthy(p:says('query m.stops.ready', 0):find '^%d')
  end)

  it('does not give up a request that a signal interrupts', function()
    P.sh('mkfifo ' .. p:path 'result')
    start('waits', 'cat result')
    order('waits', 'waits')
    local worker, node = await 'waits.worker', p.pids[1].pid
    P.sh('kill -STOP ' .. node)
    finally(function() P.sh('kill -CONT ' .. node) end)
    p:write('result', '7')
    local unread = (":%04X [0-9A-F:]* 01 [0-9A-F]*:0*[1-9A-F]"):format(p.ports[1])
    p:wait('the worker waits for the answer to its report', function()
      return P.sh(("grep -q '%s' /proc/net/tcp && grep -q '^State:.S' /proc/%d/status"):format(unread, worker)) == 0
    end)
    signal('waits', 'TERM')
    p:wait('the signal arrives', function() return P.sh(("grep -q '^ShdPnd:.0*$' /proc/%d/status"):format(worker)) == 0 end)
    P.sh('kill -CONT ' .. node)
    assert.same({ '0', '' }, { await 'waits.status', p:read 'waits.said' })
    ends_with('waits', '{"result":7}')
  end)

  it('ends at once after a second signal', function()
    start('hang', HANG)
    order('hang', 'hang')
    local pid = await 'm.hang.pid'
    signal('hang', 'HUP')
    signal('hang', 'TERM')
    assert.truthy(tonumber(await 'hang.status') > 128)
    await_death(pid)
  end)

  it('refuses a command that cannot be started, before it takes a task', function()
    order('token', 'token')
    p:write('plain.txt', 'echo')
    P.sh('chmod +x ' .. p:write('dos.sh', '#!/bin/sh\r\n'))
    for command, text in pairs { ['no-such-program'] = 'not in PATH', [p:path 'absent'] = 'No such file', [p:path 'plain.txt'] = 'chmod +x',
      [p.dir] = 'not an executable file', [p:path 'dos.sh'] = 'interpreter /bin/sh\\' } do
      p:says('work m.token -- ' .. command, 78, text)
    end
    p:says('work m.token', 2, 'name a task and a command')
    p:says('work m.token --concurrency 0 -- true', 2, '--concurrency')
    assert.truthy(p:says('query m.token.ready', 0):find '^%d')
  end)

  it('runs the example of the manual, as does the Lua worker there', function()
    for code, name in select(2, P.sh 'cat lua/help/tasks.md'):gmatch '```lua\n(%-%- (%l+%.lua).-\n)```' do p:write(name, code) end
    p:says('deploy ' .. p:path 'mail.lua', 0)
    for to, case in pairs { ['ada@example.org'] = { 'run ' .. p:path 'send.lua', 'delivered' },
      bob = { 'work mail.send -- cat', '{"to":"bob"}' } } do
      p:background(case[1], 'mail')
      p:says('call mail.welcome ' .. to, 0)
      p:wait(case[2], function() return p:says('query mail.sent ' .. to, 0) == case[2] .. '\n' end)
      P.sh('kill -KILL -' .. tonumber(p:read 'mail.group'))
      await 'mail.status'
    end
  end)

  it('says that it waits for a task that is not declared', function()
    start('typo', 'true')
    p:wait('the message', function() return p:read 'typo.said':find('no task m.typo; waiting', 1, true) end)
  end)

  it('stays with the given address if that is a proxy or a tunnel', function()
    local script = p:write('tunnel.lua', [[local client = require 'tidelock.client'.new(arg[1])
      local worker = require 'tidelock.worker'.new(client, 'm.plain', print)
      for _ = 1, 3 do worker:step(1) end
      assert(client:query 'm.plain.ready' == false)
      print(#client.list, #worker.live.client.list)]])
    assert.equal('1\t1\n', select(2, p:run(('run %s localhost:%d'):format(script, p.ports[1])))) -- not the member's address
  end)

  it('works with a token for one task, which its command does not get', function()
    local function add(words, before) return select(2, p:run('token add ' .. words, before)):match 'tidelock_%x+' end
    local admin = 'TIDELOCK_TOKEN=' .. add 'root --role admin' .. ' '
    local token = 'TIDELOCK_TOKEN=' .. add('w --role m.token=work', admin) .. ' '
    local status, said = p:run('work m.plain -- true', token)
    assert.truthy(status ~= 0 and said:find 'DENIED', said)
    local discovers = p:write('discover.lua', [[local client = require 'tidelock.client'.new(arg[1], { discover = true,
        token = os.getenv 'TIDELOCK_TOKEN' })
      client:query 'm.token.ready'
      print(client.list[2].name)]])
    assert.equal(p.line:sub(3) .. '\n', select(2, p:run(('run %s localhost:%d'):format(discovers, p.ports[1]), token)))
    start('token', 'env > env.tmp; mv env.tmp env', nil, token)
    assert.falsy(await 'env':find 'tidelock_%x')
  end)
end)
