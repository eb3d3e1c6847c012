-- Distributed tracing at real nodes: the spans in the files of --trace.
-- Needs: python node npm
local P, json = require 'spec.support.processes', require 'dkjson'
local npm = require 'spec.support.npm'

local CALLER = '00f067aa0ba902b7'
local p, traces = nil, 0

local function new_traceparent()
  traces = traces + 1
  return ('00-%032x-%s-01'):format(traces, CALLER)
end

local function address(id) return '127.0.0.1:' .. p.ports[id] end

local function attributes_of(owner)
  local values = {}
  for _, one in ipairs(owner.attributes) do values[one.key] = one.value.stringValue or one.value.intValue end
  return values
end

-- Describes each span of a trace as 'NAME@NODE<PARENT@NODE [METHOD] [CODE]', in alphabetical order.
local function spans_of(traceparent)
  local spans, titles, lines = {}, { [CALLER] = 'caller' }, {}
  for line in select(2, P.sh(('cat %s 2> /dev/null'):format(p:path 'spans'))):gmatch '(.-)\n' do
    local resource = assert(json.decode(line)).resourceSpans[1]
    for _, span in ipairs(resource.scopeSpans[1].spans) do
      if span.traceId == traceparent:sub(4, 35) then
        spans[#spans + 1], titles[span.spanId] = span, span.name .. '@' .. attributes_of(resource.resource)['service.instance.id']
      end
    end
  end
  for i, span in ipairs(spans) do
    local values = attributes_of(span)
    assert.is_true(#span.startTimeUnixNano == 19 and span.startTimeUnixNano <= span.endTimeUnixNano)
    assert.equal(values['error.type'] and 2, span.status and span.status.code)
    lines[i] = table.concat({ titles[span.spanId] .. '<' .. (titles[span.parentSpanId] or '?'), values['rpc.method'],
      values['error.type'] }, ' ')
  end
  table.sort(lines)
  return lines
end

local function expect(traceparent, expected)
  p:wait('the spans', function() return #spans_of(traceparent) >= #expected end)
  table.sort(expected)
  assert.same(expected, spans_of(traceparent))
end

local function expect_answer(traceparent, id, what)
  expect(traceparent, { ('received@%d<caller %s'):format(id, what), ('answered@%d<received@%d'):format(id, id) })
end

local function curl(id, path, words) return select(2, P.sh(('curl -s -m 60 %s http://%s%s'):format(words or '', address(id), path))) end
local function dropped(id) return tonumber(curl(id, '/metrics'):match '\ntidelock_trace_spans_dropped_total (%d+)') end

-- A leader that changes would add spans.
local function start(nodes, words_of)
  p = P.new(nodes)
  p.times = '--heartbeat 20 --election ' .. (nodes > 1 and 1000 or 150)
  for id = 1, nodes do
    p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s %s'):format(p.line, words_of(id)))
  end
  p:ready()
end

local function tracing() return '--trace ' .. p:path 'spans' end

describe('three nodes, of which two trace', function()
  setup(function()
    start(3, function(id)
      if id == 2 then return '--config ' .. p:write('config.lua', ('return { trace = %q }'):format(p:path 'spans')) end
      return id == 1 and tracing() .. ' --http-origin https://shop.example' or ''
    end)
    p:transfer(1)
  end)
  teardown(function() p:close() end)

  local function stages(method, ...)
    return { 'appended@1<received@1', 'durable@1<appended@1', 'committed@1<appended@1', 'applied@1<appended@1', 'answered@1<received@1',
      'durable@2<appended@1', 'applied@2<appended@1', 'received@1<' .. method, ... }
  end

  it('follow a command from the follower that forwards it, without its arguments', function()
    local traceparent = new_traceparent()
    p:says(('call kv.set secret-key secret-value --to %s --traceparent %s'):format(address(2), traceparent), 0)
    expect(traceparent, stages('received@2 kv.set', 'received@2<caller kv.set', 'answered@2<received@2'))
    assert.is_nil(p:read('spans'):find 'secret')
  end)

  it('keep the context of a batch in a session that a node without --trace forwards, and reach equal digests', function()
    local traceparent, session = new_traceparent(), p:says('call tidelock.session_open 60000', 0):match '%S+'
    local words = ('call --batch %s --session %s --to %s'):format(p:write('batch', '[["kv.incr", ["n"]]]'), session, address(3))
    assert.same({ 0, '[1]\n' }, { p:run(words .. ' --seq 1', 'TRACEPARENT=' .. traceparent .. ' ') })
    expect(traceparent, stages 'caller tidelock.batch')
    assert.equal('[1]\n', p:says(words .. ' --seq 1', 0))
    p:wait('equal digests', function()
      local a, b, c = select(2, p:run 'status --json'):match(('"digest":"(%x+)"'):rep(3, '.-'))
      return a and a == b and b == c
    end)
  end)

  it('take the context from an HTTP header, and allow that in CORS', function()
    local traceparent = new_traceparent()
    assert.matches('NOT_FOUND', curl(2, '/v1/kv/get?key=none', '-H "TraceParent: ' .. traceparent .. '"'))
    expect_answer(traceparent, 2, 'kv.get NOT_FOUND')
    assert.matches('Access%-Control%-Allow%-Headers: [^\r]*traceparent, tracestate',
      curl(1, '/v1/kv/set', '-i -X OPTIONS -H "Origin: https://shop.example" -H "Access-Control-Request-Method: POST"'))
  end)

  it('get the context from the Python client', function()
    local command, query = new_traceparent(), new_traceparent()
    local script = p:write('client.py', ([[
import tidelock
with tidelock.connect(%q, discover=False) as db:
    db.batch([('kv.set', ['a', 1])], traceparent=%q)
    db.call('kv.get', 'a', traceparent=%q)
]]):format(address(1), command, query))
    assert.same({ 0, '' }, { P.sh('PYTHONPATH=src/package/python /usr/bin/python3 -B ' .. script .. ' 2>&1') })
    expect(command, stages 'caller tidelock.batch')
    expect_answer(query, 1, 'kv.get')
  end)

  it('get the context from the JavaScript client', function()
    local modules, traceparent = npm(), new_traceparent()
    P.sh(('cp build/src/web/client.js %s && ln -s %s/node_modules %s'):format(p:path 'client.mjs', modules, p.dir))
    local script = p:write('main.mjs', ([[
      import { connect } from './client.mjs'
      const db = connect(%q, { discover: false })
      await db.call('kv.set', ['a', 1], { traceparent: %q })
      await db.close()]]):format(address(1), traceparent))
    assert.same({ 0, '' }, { P.sh('node ' .. script .. ' 2>&1') })
    expect(traceparent, stages 'caller kv.set')
  end)

  it('give an error its code, and leave out a name that no service has', function()
    local traceparent = new_traceparent()
    p:run(('query --to %s --traceparent %s kv.secret'):format(address(1), traceparent))
    expect_answer(traceparent, 1, 'unknown UNKNOWN_COMMAND')
  end)

  it('answer, but do not trace, requests whose context is not sampled, invalid or given twice', function()
    local ignored, last = new_traceparent(), new_traceparent()
    for _, value in ipairs { ignored:sub(1, -2) .. '0', ignored .. '-', ignored .. '" -H "traceparent: ' .. ignored } do
      assert.matches('NOT_FOUND', curl(1, '/v1/kv/get?key=none', '-H "traceparent: ' .. value .. '"'))
    end
    p:says('run ' .. p:write('odd.lua', ([[
      local c = require 'tidelock.client'.new(%q)
      for _, value in ipairs { 5, { 1, { 2 } }, '\255', '', %q } do
        c.traceparent = value
        assert(select(3, c:query('kv.exists', 'a')))
      end]]):format(address(1), last)), 0)
    expect_answer(last, 1, 'kv.exists')
    assert.same({}, spans_of(ignored))
    assert.equal(0, dropped(1))
  end)
end)

describe('the file of --trace', function()
  after_each(function() p:close() end)

  local function query()
    local traceparent = new_traceparent()
    p:says('query kv.exists a --traceparent ' .. traceparent, 0)
    return traceparent
  end

  it('is renamed when it is full; spans that cannot be written are counted', function()
    start(1, tracing)
    P.sh((('truncate -s 64M @ && mkdir @.1'):gsub('@', p:path 'spans')))
    query()
    p:wait('two dropped spans', function() return dropped(1) == 2 end)
    os.remove(p:path 'spans.1')
    local traceparent = query()
    p:wait('the rotation', function() return P.sh('test -f ' .. p:path 'spans.1') == 0 end)
    expect_answer(traceparent, 1, 'kv.exists')
  end)

  it('must be a regular file that the node can write', function()
    p = P.new(1)
    P.sh('mkfifo ' .. p:path 'pipe')
    for name, why in pairs { pipe = 'Not a regular file', ['none/spans'] = 'No such file' } do
      p:says(('start --trust-local --id 1 --data %s --listen %s --cluster %s --machine examples/kv.lua --trace %s')
        :format(p:path 'n1', address(1), p.line, p:path(name)), 78, '--trace', why)
    end
  end)

  it('gets or counts every span of a flood #long', function()
    start(1, tracing)
    p:says('run ' .. p:write('flood.lua', ([[
      local wire, c = require 'tidelock.wire', require 'tidelock.client'.new()
      assert(c:connect(5))
      for _ = 1, 100 do
        local id
        for _ = 1, 500 do id = c:post('kv.exists', wire.pack { 'a' }, { read = 'stale', traceparent = %q }, 60000) end
        assert(c:receive(id, c.now() + 60000))
      end]]):format(new_traceparent())), 0)
    local seconds = {}
    p:wait('all spans', function() return select(2, p:read('spans'):gsub('spanId', '')) + dropped(1) == 100000 end)
    for second in p:read('spans'):gmatch '"endTimeUnixNano":"(%d%d%d%d%d%d%d%d%d%d)' do seconds[second] = (seconds[second] or 0) + 1 end
    for _, count in pairs(seconds) do assert.is_true(count <= 10000) end
  end)
end)

describe('a worker', function()
  teardown(function() p:close() end)

  it('gets the context of its task, and does not pass on its own, though no node traces', function()
    start(1, function()
      return '--machine ' .. p:write('shop.lua', [[return { name = 'shop', version = 1, tasks = { mail = {} },
        commands = { order = function(ctx) ctx.task('mail') end } }]])
    end)
    local traceparent, seen = new_traceparent(), p:write('seen', '')
    p:says('call shop.order --traceparent=not-for-tidelock', 0) -- an argument, as in version 0.2.0
    p:says('call --traceparent ' .. traceparent .. ' shop.order', 0)
    local script = p:write('mail.sh', 'echo "$TIDELOCK_TASK_ID:$TRACEPARENT" >> ' .. seen)
    p:background('work shop.mail -- sh ' .. script, 'worker', 'TRACEPARENT=own ')
    p:wait('both tasks', function() return p:read('seen'):find '\n.*\n' end)
    assert.equal('1:\n2:' .. traceparent .. '\n', p:read 'seen')
  end)
end)

describe('a context that is not sampled', function()
  after_each(function() p:close() end)

  local function service()
    return '--machine ' .. p:write('shop.lua', [[return { name = 'shop', version = 1, tasks = { mail = {} },
      commands = { order = function(ctx) ctx.task('mail') end } }]])
  end

  -- Orders a task at a node, and returns the context that a worker gets.
  local function passed_on(id, traceparent)
    p:says(('call --to %s --traceparent %s shop.order'):format(address(id), traceparent), 0)
    return json.decode(p:says(('call shop.mail.take lease%d%s 1 --json'):format(id, traceparent), 0)).ok.tasks[1].traceparent
  end

  it('reaches the worker from the leader and from a follower, and makes no spans', function()
    start(2, function() return service() .. ' ' .. tracing() end)
    local unsampled, sampled = new_traceparent():sub(1, -2) .. '0', new_traceparent()
    for id = 1, 2 do assert.equal(unsampled, passed_on(id, unsampled)) end
    for id = 1, 2 do assert.equal(sampled, passed_on(id, sampled)) end
    p:wait('the later spans', function() return select(2, table.concat(spans_of(sampled)):gsub('applied@', '')) == 4 end)
    assert.same({}, spans_of(unsampled))
  end)
end)
