-- Redis clients that other people wrote, at real nodes: what they ask for when they connect, their commands, and where a service differs.
-- Needs: tools python node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

-- A service with events, a query that takes long, and one that demands a session.
local SERVICE = [[
return { name = 't', version = 1, state = { rows = 'map' },
  commands = { say = function(ctx, text) ctx.emit('said', text) return text end,
    refuse = function(ctx, code) return ctx.fail(code, 'no') end,
    take = { session = true, run = function() return 'taken' end },
    add = { args = 'a:int b:number c:flag rest:int...', run = function(_, a, b, c, ...) return { a + b, c, { ... } } end } },
  queries = { slow = { args = 'n:int', run = function(ctx, n) for _ = 1, n do ctx.db.rows:get('none') end return 'at last' end },
    many = function() return { text = 'x', no = false, part = 1.5, list = { 1, { 2 } } } end },
}
]]

local AMBIGUOUS = '(error) ERR %s may be a value or the name of an argument; give the first optional argument by its name, in capitals '
  .. '(tidelock help redis)'

-- Sends the bytes of a file, and prints what comes back until the node closes the connection.
local TALK = [[
io.stdout:setvbuf 'no'
local socket = assert(require 'tidelock.sys'.connect('127.0.0.1', tonumber(arg[1]), 60))
socket:send(assert(io.open(arg[2], 'rb')):read('*a'))
while true do
  local bytes = socket:receive(60)
  if not bytes or bytes == '' then io.write(bytes and '(closed)' or '(open)') break end
  io.write(bytes)
end
]]

describe('a Redis client', function()
  local p
  setup(function()
    p = P.new(3)
    p.times = '--heartbeat 20 --election 5000' -- node 1 stays the leader on a busy machine
    p:write('t.lua', SERVICE)
    p:write('talk.lua', TALK)
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine examples/kv.lua --machine %s --cluster %s%s'):format(p:path('t.lua'), p.line,
        id == 3 and ' --resp off' or ''))
    end
    p:ready()
    p:transfer(1) -- a follower applies an event after the answer to its command
  end)
  teardown(function() p:close() end)

  local function cli(words, options) return (select(2, P.sh(('redis-cli -p %d %s %s 2>&1'):format(p.ports[1], options or '', words)))) end

  -- Sends words as requests on one connection -> what came back, with | for the line ends
  local function talk(id, bytes)
    p:write('bytes', bytes)
    return (select(2, P.sh(('%s run %s %d %s'):format(P.BIN, p:path('talk.lua'), p.ports[id], p:path('bytes')))):gsub('\r\n', '|'))
  end

  -- The same, and QUIT at last.
  local function ask(id, line)
    local said, left = talk(id, line .. '*1\r\n$4\r\nQUIT\r\n'):gsub('+OK|%(closed%)$', '')
    assert(left == 1, said)
    return said
  end

  local function request(line)
    local words = {}
    for word in line:gmatch('%S+') do words[#words + 1] = ('$%d\r\n%s\r\n'):format(#word, word) end
    return ('*%d\r\n'):format(#words) .. table.concat(words)
  end

  -- Calls `attempt` with the request of a slow query, and returns what the client heard. A Redis client cannot extend the timeout of a
  -- request, so the query gets shorter until this machine finishes it in time.
  local function with_slow_query(attempt)
    local said
    for _, reads in ipairs { 300000, 30000, 3000, 300 } do
      said = attempt(request('t.slow ' .. reads), reads)
      if not said:find '%-TIMEOUT' and not said:find '%-UNKNOWN' then break end
    end
    return said
  end

  it('calls any command and query, whose declared arguments convert the words', function()
    for line, answer in pairs {
      ['T.ADD 1 0.5 c 2 3'] = '1) "1.5"\n2) (integer) 1\n3) 1) (integer) 2\n   2) (integer) 3\n',
      ['t.add x 1'] = "(error) ERR argument 'a': must be a whole number up to 2^53\n",
      ['t.many'] = '1) "list"\n2) 1) (integer) 1\n   2) 1) (integer) 2\n3) "no"\n4) (integer) 0\n5) "part"\n6) "1.5"\n7) "text"\n8) "x"\n',
      ['t.nothing'] = '(error) ERR unknown command: there is no command or query t.nothing\n',
      ['t.take'] = '(error) NOSESSION this command takes a session: open one, and send it with a seq\n',
      ['kv.get none'] = '(error) NOTFOUND there is no such key\n',
      ['tidelock.limits batch 1000'] = '(integer) 1000\n',
      ['tidelock.batch x'] = '(error) ERR MULTI and EXEC make one entry of several commands (tidelock help redis)\n',
    } do assert.equal(answer, cli(line, '--no-raw')) end
    assert.equal('1# "list" => \n   1) (integer) 1\n   2) 1) (integer) 2\n2# "no" => (false)\n3# "part" => (double) 1.5\n4# "text" => "x"\n',
      cli('t.many', '-3 --no-raw'))
  end)

  -- Requests and answers are both larger than the buffers of the sockets.
  it('may write a whole large pipeline before it reads an answer', function()
    local value = ('x'):rep(100000)
    local set, answer = request('SET whole ' .. value), '$100000|' .. value .. '|'
    local said = ask(1, set .. request('GET whole'):rep(150) .. set:rep(150))
    assert.is_true(said == '+OK|' .. answer:rep(150) .. ('+OK|'):rep(150), #said .. ' bytes came')
  end)

  it('runs a command exactly once, with a session', function()
    local session = cli 'tidelock.session_open 30000':match '%S+'
    local function once(seq, words) return (cli(('tidelock.once %s %s %s'):format(session, seq, words), '--no-raw'):gsub('\n+$', '')) end
    assert.same({ '"taken"', '(integer) 1', '(integer) 1', '(integer) 2' },
      { once(1, 't.take'), once(2, 'KV.INCR once'), once(2, 'KV.INCR once'), once(3, 'kv.incr once') })
    assert.equal('(error) ERR tidelock.once takes a session from tidelock.session_open, and a whole number from 1', once(0, 'kv.incr once'))
    assert.equal('(error) NOSESSION', (cli('tidelock.once 1f-9 1 t.take', '--no-raw'):sub(1, 17)))
    local function piped(seq) return request(('tidelock.once %s %d kv.incr once'):format(session, seq)) end
    local long = {}
    for seq = 10, 1200 do long[#long + 1] = piped(seq) end
    assert.truthy(ask(1, table.concat(long)):find '|:1193|$') -- more than a session keeps answers
    assert.equal(':1194|:1195|', ask(1, piped(1300) .. piped(1301)))
    assert.equal(':1194|:1195|', ask(2, piped(1300) .. piped(1301)))
    cli 'del once'
  end)

  it('gives optional arguments by their places, or by their names in capitals', function()
    for _, case in ipairs { { 'kv.set o 1 nx 5s', 5 }, { 'kv.set o 2 TTL 100000', 100 } } do -- no time passes within a transaction
      assert.equal(('+OK|+QUEUED|+QUEUED|*2|$-1|:%d|'):format(case[2]),
        ask(1, request 'MULTI' .. request(case[1]) .. request 'TTL o' .. request 'EXEC'))
    end
    for _, case in ipairs { { 'kv.set o 2 TTL 5s NX', '(error) EXISTS the key is taken' }, { 'kv.set NX TTL', '(nil)' },
      { 'kv.get NX', '"TTL"' },
      { 'kv.list LIMIT 1 PREFIX o', '1) 1) "o"\n   2) "2"' }, { 'kv.list limit', '(empty array)' },
      { 'kv.list LIMIT 1', AMBIGUOUS:format 'LIMIT' }, { 'kv.list LIMIT 1 AFTER a', AMBIGUOUS:format 'LIMIT' },
      { 'kv.list PREFIX 1', '(empty array)' }, { 'kv.list AFTER z', '(empty array)' },
      { 'kv.set o 1 TTL', '(error) ERR TTL wants a value' },
      { 'kv.set o 1 NX nx', "(error) ERR after an argument by its name, 'nx' must be the name of another one, in capitals" },
      { 'kv.set o 1 nx NX', '(error) ERR NX is given twice' }, { 'kv.set o 1 TTL 1s 2 3 4', "(error) ERR after an argument by its name, '2' "
      .. 'must be the name of another one, in capitals' }, { 'del o NX', '(integer) 2' } } do
      assert.equal(case[2] .. '\n', cli(case[1], '--no-raw'), case[1])
    end
  end)

  it('has the commands of Redis for one service, with their answers', function()
    cli 'set n 5 ex 100'
    local left = tonumber(cli 'ttl n')
    assert(left > 40 and left <= 100, left) -- some of them may have passed
    for _, case in ipairs { { 'set n 5 ex 100', 'OK' }, { 'incrby n 10', '(integer) 15' }, { 'decr n', '(integer) 14' },
      { 'get n', '"14"' }, { 'set n 1 nx', '(nil)' }, { 'mset a 1 b x', 'OK' },
      { 'mget a none b', '1) "1"\n2) (nil)\n3) "x"' }, { 'incr b', '(error) ERR value is not an integer or out of range' },
      { 'exists a b none a', '(integer) 3' }, { 'expire none 5', '(integer) 0' }, { 'ttl none', '(integer) -2' }, { 'ttl a', '(integer) -1' },
      { 'expire a 0', '(integer) 1' }, { 'del a b n', '(integer) 2' }, { 'get a', '(nil)' },
      { 'set a 1 xx', '(error) ERR syntax error: SET takes a key, a value, NX, and EX seconds or PX milliseconds' },
      { 'set a 1 ex 0', "(error) ERR invalid expire time in 'set' command" },
      { 'get', "(error) ERR wrong number of arguments for 'get' command" },
      { 'eval "return 1" 0', "(error) ERR unknown command 'eval': clients cannot send scripts. Write the script as a command of a service, "
        .. 'and call it as MOUNT.NAME (tidelock help services)' },
      { 'lpush a 1', "(error) ERR unknown command 'lpush': services are called as MOUNT.NAME (tidelock help redis)" } } do
      assert.equal(case[2] .. '\n', cli(case[1], '--no-raw'), case[1])
    end
  end)

  it('learns the commands of the services, with their arguments and help', function()
    assert.equal('1) "t.add"\n2) 1) "summary"\n   2) ""\n   3) "since"\n   4) "0.2.0"\n   5) "group"\n   6) "generic"\n   7) "arguments"\n   '
      .. '8) 1) 1) "name"\n         2) "a b [c] rest..."\n         3) "type"\n         4) "string"\n', cli('command docs t.add', '--no-raw'))
    assert.truthy(cli 'command docs kv.set':find('store a value\n.*\nkey value %[NX%] %[TTL ms%]\n'))
    assert.equal('*2|$-1|*10|$6|kv.get|:2|*1|+readonly|:0|:0|:0|*0|*0|*0|*0|', ask(1, request 'command info kv.none KV.GET'))
    local all = cli 'command list'
    for name in ('get exec subscribe hello command kv.mget t.slow'):gmatch '%S+' do assert(all:find(name, 1, true), name) end
    assert.equal(select(2, all:gsub('%S+', '')), tonumber(cli 'command count'))
  end)

  it('gets its answers in the order of its requests, and each request sees those before it #tools', function()
    local out = select(2, P.sh(('$CC -O1 -o %s spec/live/redis/client.c -lhiredis && %s %d'):format(p:path('client'), p:path('client'),
      p.ports[2])))
    assert.equal('hiredis 21200 answers, 0 wrong\n', out)
    assert.equal('$7|at last|+OK|$1|1|', with_slow_query(function(slow)
      return ask(1, slow .. request 'set order 1' .. request 'get order')
    end))
  end)

  it('hears that a command ran in its turn, whatever tidelock was asked beside it', function()
    for id = 1, 2 do
      local said = ask(id, (request 'set turn 1' .. request 'command count' .. request 'tidelock.members'):rep(40))
      assert.equal(40, select(2, said:gsub('+OK|:%d+|%*', '')), said:sub(1, 300))
    end
  end)

  it('gets each answer in the form that was agreed on when it asked', function()
    assert.equal('$-1|', ask(1, request 'get none' .. request 'hello 3'):sub(1, 4))
    assert.equal('_|+RESET|$-1|', ask(1, request 'hello 3' .. request 'get none' .. request 'reset' .. request 'get none'):match('_|%+RESET.*'))
  end)

  it('is not told OK by a command that ran out of turn while leadership moved #python', function()
    p:write('move.lua', [[local cli, to = arg[1], arg[2]
      for id = 1, 24 do os.execute(('%s transfer %d --to %s > /dev/null 2>&1; sleep 0.1'):format(cli, id % 2 + 1, to)) end]])
    p:background(('run %s %s %s'):format(p:path('move.lua'), P.BIN, (p.line:gsub('%d=', ''))), 'move')
    assert.equal('in order\n', (select(2, P.sh(('/usr/bin/python3 spec/live/redis/order.py 3 %d %d 2>&1'):format(p.ports[1], p.ports[2])))))
    p:wait('leadership rests', function() return P.sh('test -s ' .. p:path('move.status')) == 0 end)
    p:transfer(1)
  end)

  it('makes a transaction one entry, all or nothing', function()
    assert.equal('+OK|', ask(2, request 'SET taken 1'))
    assert.equal('+OK|+QUEUED|+QUEUED|+QUEUED|*3|+OK|:2|$-1|',
      ask(2, request 'MULTI' .. request 'SET m 1' .. request 'INCR m' .. request 'GET none' .. request 'EXEC'))
    assert.equal('+OK|+QUEUED|+QUEUED|-EXISTS command 2 of the transaction: the key is taken|$1|2|',
      ask(2, request 'MULTI' .. request 'DEL m none' .. request 'SET taken 2 NX' .. request 'EXEC' .. request 'GET m'))
    assert.equal("+OK|-ERR wrong number of arguments for 'get' command|-EXECABORT Transaction discarded because of previous errors.|"
      .. '-ERR EXEC without MULTI|', ask(2, request 'MULTI' .. request 'GET' .. request 'EXEC' .. request 'EXEC'))
  end)

  it('hears events until its subscription has ended', function()
    local said = ask(1, request 'SUBSCRIBE t.said' .. request 't.say one' .. request 'UNSUBSCRIBE' .. request 't.say two')
    local event = ('{"data":null,"id":"%s","key":"one"}'):format(said:match('"id":"([%d.]+%-%x+)"') or '?')
    assert.equal(('*3|$9|subscribe|$6|t.said|:1|$3|one|*3|$7|message|$6|t.said|$%d|%s|*3|$11|unsubscribe|$6|t.said|:0|$3|two|')
      :format(#event, event), said)
  end)

  it('hears of its subscription before the first event, also where an earlier answer takes long', function()
    local heard = with_slow_query(function(slow, reads)
      local name = 'heard' .. reads
      p:background(('run %s %d %s'):format(p:path('talk.lua'), p.ports[1], p:write(name, slow .. request 'SUBSCRIBE t.said')), name)
      p:wait('the client has heard', function()
        cli 't.say on'
        return p:read(name .. '.said'):find('message\r', 1, true)
      end)
      return p:read(name .. '.said')
    end)
    local marks = {}
    for word in heard:gmatch('%a+%f[\r]') do marks[#marks + 1] = word end
    assert.same({ 'last', 'subscribe', 'said', 'message' }, { unpack(marks, 1, 4) })
  end)

  it('that sends what is no request is told what is wrong', function()
    assert.equal('-ERR Protocol error: each word of a request begins with $ and its size in bytes|(closed)', talk(1, '*1\r\n+x\r\n'))
    assert.equal('+PONG|-ERR Protocol error: an inline request has at most 32 KiB|(closed)', talk(1, 'PING\n' .. ('x'):rep(32768)))
    assert.equal('+OK|(closed)', talk(1, request 'QUIT' .. request 'PING'))
  end)

  it('cannot be a browser, which a page has made send inline commands', function()
    for _, head in ipairs { 'POST / HTTP/1.1', '\r\nPOST / HTTP/1.1', 'set / HTTP/1.1', '* / HTTP/1.1', 'POST / HTTP/1.1 x' } do
      assert.truthy(talk(1, head .. '\r\nConnection: close\r\n\r\nSET forged 1\r\nQUIT\r\n'):find '%(closed%)$')
    end
    assert.equal(':0|', ask(1, 'EXISTS forged\r\n'))
  end)

  it('cannot take a refusal of a service for an unknown outcome', function()
    assert.equal('-REFUSED UNKNOWN: no|-UNKNOWN_USER no|+OK|+QUEUED|-REFUSED UNKNOWN: command 1 of the transaction: no|',
      ask(2, 't.refuse UNKNOWN\nt.refuse UNKNOWN_USER\nMULTI\nt.refuse UNKNOWN\nEXEC\n'))
    p:says('call t.refuse UNKNOWN', 1)
    for _, code in ipairs { 'TIMEOUT', 'LOST', 'NO_LEADER' } do p:says('call t.refuse ' .. code, 1, 'SCRIPT_ERROR') end
    assert.equal('422', select(2, P.sh(([[curl -s -o /dev/null -w '%%{http_code}' -H 'Content-Type: application/json' -d '["UNKNOWN"]' ]]
      .. 'http://127.0.0.1:%d/v1/t/refuse'):format(p.ports[1]))))
  end)

  it('gets no event within the answer to EXEC, and no effect of a transaction that was undone', function()
    local said = ask(1, 'HELLO 3\nSUBSCRIBE t.said\nMULTI\nt.say one\nCOMMAND COUNT\nPING\nEXEC\nUNSUBSCRIBE\n')
    assert(said:find '|%*3|%$3|one|:%d+|%+PONG|' and said:find '|message|', said)
    assert.equal('+OK|+QUEUED|+QUEUED|-NO command 2 of the transaction: no|$-1|',
      ask(1, 'MULTI\nCLIENT SETNAME x\nt.refuse NO\nEXEC\nCLIENT GETNAME\n'))
  end)

  it('gets one error, and no channel, for a SUBSCRIBE with a wrong name', function()
    assert.equal('-ERR a channel is MOUNT.TOPIC: the events that a service emits as this topic|+PONG|', ask(1, 'SUBSCRIBE t.said a b\nPING\n'))
  end)

  it('is refused with a line where it is switched off', function()
    assert.equal('-ERR this node takes no Redis clients: start it with --resp MOUNT (tidelock help redis)|(closed)', talk(3, request 'PING'))
  end)

  local same = [==[
%s ["OK","teal",null,["teal",null]]
%s [1,2,-1,1,100]
%s [null,null,"blue"]
%s [["OK",2,"2",null,3]]
%s ["NOTFOUND there is no such key","ERR unknown command: there is no command or query kv.nothing"]
%s [[["kv.expired","gone"]],"PONG"]
]==]

  it('may be python3-redis #python', function()
    assert.equal([==[
python [true,"teal",null,["teal",null]]
python [1,2,-1,true,100]
python [null,null,"blue"]
python [[true,2,"2",null,3]]
python ["ResponseError: NOTFOUND there is no such key","ResponseError: unknown command: there is no command or query kv.nothing"]
python ["ResponseError: EXISTS command 2 of the transaction: the key is taken",null]
python ["ResponseError: there is no WATCH: a command of your service reads and writes in one step; kv.cas replaces a value that is as expected"]
python [true]
python [true,true,2]
python [true,{"appendonly":"yes"},null,0]
python ["pmessage","kv.expired","1"]
]==], select(2, P.sh(('/usr/bin/python3 spec/live/redis/client.py %d 2>&1'):format(p.ports[2]))))
  end)

  it('may be one of npm #npm', function()
    local modules = npm()
    local expected = {}
    for i, who in ipairs { 'redis2', 'redis3', 'ioredis' } do expected[i] = same:gsub('%%s', who) end
    assert.equal(table.concat(expected), select(2, P.sh(('node spec/live/redis/client.mjs %d %s 2>&1'):format(p.ports[1], modules))))
  end)

  it('may be redis-benchmark, which asks for the configuration first', function()
    local out = select(2, P.sh(('redis-benchmark -p %d -t set,get,incr,mset -n 2000 -P 16 -c 4 --csv 2>&1'):format(p.ports[1])))
    for _, test in ipairs { 'SET', 'GET', 'INCR', 'MSET (10 keys)' } do assert(out:find('"' .. test .. '","', 1, true), out) end
    assert.is_nil(out:find('WARN', 1, true), out)
  end)
end)
