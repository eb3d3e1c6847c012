-- The last moment of a node that is told to end: whoever asks just then learns what was taken, and what was not.
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

-- Asks without waiting for answers, on connections of its own, until each is closed. Prints for each how many requests it began to send, how
-- many were done, how many were refused, whether the goodbye came, what came after it, and how the connection ended.
local FLOOD = [[
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local port, count = tonumber(arg[1]), tonumber(arg[2])
local all = {}
for i = 1, count do
  all[i] = { socket = assert(sys.connect('127.0.0.1', port, 5)), input = '', rest = '', id = 0, done = 0, refused = 0, after = 0 }
end

local function hear(one)
  while true do
    local used, id, err = wire.response(one.input)
    if not used then return end
    one.input = one.input:sub(used + 1)
    if one.goodbye then one.after = one.after + 1
    elseif id == 'tidelock.goodbye' then one.goodbye = true
    elseif err then one.refused = one.refused + 1
    else one.done = one.done + 1 end
  end
end

local function push(one)
  if one.rest == '' and one.id - one.done - one.refused < 500 then
    one.id = one.id + 1
    one.rest = wire.request(one.id, 'counter.add', wire.pack { 'n', 1 }, wire.pack { timeout_ms = 5000 })
  end
  local put = one.rest ~= '' and one.socket:put(one.rest, 1)
  if put then one.rest = one.rest:sub(put + 1) end
end

local open, said = count, false
while open > 0 do
  for _, one in ipairs(all) do
    if not one.ended then
      push(one)
      local bytes, why = one.socket:receive(0)
      if bytes and bytes ~= '' then
        one.input = one.input .. bytes
        hear(one)
      elseif bytes or why ~= 'timeout' then
        one.ended, open = bytes and 'closed' or why, open - 1
      end
    end
  end
  if not said and all[count].done > 0 then
    print 'goes on'
    io.stdout:flush()
    said = true
  end
end
for _, one in ipairs(all) do print(one.id, one.done, one.refused, one.goodbye, one.after, one.ended) end
]]

-- Asks for more than a socket holds, ends the node, and reads only then. Prints how many answers came, how many were whole, whether the
-- goodbye did, and the most ms for which it has read nothing.
local SLOW = [[
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local port, pid, count, size = tonumber(arg[1]), arg[2], tonumber(arg[3]), tonumber(arg[4])
local socket, input, answers, whole, goodbye = assert(sys.connect('127.0.0.1', port, 5)), '', 0, 0, false
for id = 1, count do socket:send(wire.request(id, 'kv.get', wire.pack { 'large' }, wire.pack { timeout_ms = 5000, query = true })) end
-- Until all were asked for: what the node has not taken when it is told to end it may leave undone.
local asked = ("curl -s http://127.0.0.1:%d/metrics | grep -qF 'command=\"kv.get\",result=\"ok\"} %d'"):format(port, count)
while os.execute(asked) ~= 0 do sys.sleep(0.05) end
local last, gap = sys.now(), 0
os.execute('kill -TERM ' .. pid)
sys.sleep(0.3)
while true do
  local bytes = socket:receive(60)
  local now = sys.now()
  last, gap = now, math.max(gap, now - last)
  if not bytes or bytes == '' then break end
  input = input .. bytes
  local used, id, err, value = wire.response(input)
  while used do
    if id == 'tidelock.goodbye' then goodbye = true else answers = answers + 1 end
    if value and not err and #value > size then whole = whole + 1 end
    input = input:sub(used + 1)
    used, id, err, value = wire.response(input)
  end
end
print(answers, whole, goodbye, math.floor(gap * 1000))
]]

-- Takes connections at port arg[1], prints a line for each, and never says anything.
local MUTE = [[
local sys = require 'tidelock.sys'
local listener, taken = assert(sys.listen(tonumber(arg[1]))), {}
while true do
  sys.poll({ listener }, 60)
  taken[#taken + 1] = listener:accept()
  print(#taken)
  io.stdout:flush()
end
]]

local WAIT_MS = 1000 -- PARTING_MS of src/net/socket/parting.h

describe('a node that is told to end', function()
  local p
  after_each(function() p:close() end)

  it('says goodbye last: it has not taken what is unanswered then', function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/counter.lua --cluster ' .. p.line)
    p:ready()
    local file, done, unanswered = p:write('flood.lua', FLOOD), 0, 0
    for round = 1, 3 do
      p:background(('run %s %d 4'):format(file, p.ports[1]), 'flood' .. round)
      p:wait('the flood', function() return P.sh('grep -q "goes on" ' .. p:path(('flood%d.said'):format(round))) == 0 end)
      p:stop(1)
      p:wait('its end', function() return P.sh('test -s ' .. p:path(('flood%d.status'):format(round))) == 0 end)
      local said = p:read(('flood%d.said'):format(round))
      local lines = 0
      for asked, ok, refused, rest in said:gmatch('(%d+)\t(%d+)\t(%d+)\t([^\n]+)') do
        assert.truthy(rest:find('^true\t0\t'), said)
        done, unanswered, lines = done + ok, unanswered + asked - ok - refused, lines + 1
      end
      assert.equal(4, lines, said)
      p:start(1, 'n1')
      p:ready()
      p:says('query counter.value n', 0, ('%d\n'):format(done))
    end
    assert(unanswered > 0, 'all requests were answered, so nothing was tried')
  end)

  it('sends all answers first, also to a client that reads late', function()
    local SIZE, COUNT = 1000000, 2 -- a third query would wait until the client reads
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:says(('run %s'):format(p:write('fill.lua', ([[
      local _, err = require 'tidelock.client'.new():call('kv.set', 'large', ('x'):rep(%d))
      assert(not err, err and err.message)]]):format(SIZE))), 0)
    local wanted, got, gap = ('%d\t%d\ttrue'):format(COUNT, COUNT), nil, nil
    for _ = 1, 10 do -- the node gives up on a reader that a busy machine holds up for WAIT_MS
      local said = p:says(('run %s %d %d %d %d'):format(p:write('slow.lua', SLOW), p.ports[1], p.pids[1].pid, COUNT, SIZE), 0)
      got, gap = said:match '^(.*)\t(%d+)\n$'
      p:wait('its end', function() return P.sh('test -e ' .. p.pids[1].ended) == 0 end)
      p.pids[1] = nil
      if got == wanted or tonumber(gap) < WAIT_MS * 0.8 then break end
      p:start(1, 'n1')
      p:ready()
    end
    assert.equal(wanted, got, gap .. ' ms without a read')
  end)

  it('does not wait for a member that hangs before both have agreed on keys', function()
    p = P.new(2)
    p:background(('run %s %d'):format(p:write('mute.lua', MUTE), p.ports[2]), 'mute')
    p:says('key new ' .. p:path 'key', 0)
    compiler.library(p:path 'counted_polls.so', 'spec/support/counted_polls.c')
    p.binary = ('LD_PRELOAD=%s POLLS=%s %s'):format(p:path 'counted_polls.so', p:write('polls', ''), P.BIN)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --key %s'):format(p.line, p:path 'key'))
    p:wait('the connection', function() return p:read 'mute.said' ~= '' end)
    p:stop(1)
    assert.equal('0\n', p:read 'n1.ended')
    assert.equal(0, #p:read 'polls', 'the node has waited for a socket after its loop had stopped')
  end)
end)
