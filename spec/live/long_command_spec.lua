-- Commands that take long, at a real node: its loop, which begins each command, goes on meanwhile (machine/brief.h).
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local SERVICE = [[
return { name = 'm', version = 1, state = { rows = 'map' }, commands = {
  add = function(ctx, n) return ctx.db.rows:add('sum', n) end,
  spin = function(ctx) for i = 1, 1e9 do ctx.db.rows:put(i % 100, i) end end,
  fill = function(ctx, n) for i = 1, n do ctx.db.rows:put(i, i) end return n end } }
]]

-- Asks for a long command while the machine's thread sleeps on (support/sleeping_machine.c), and on a second connection for the status. Prints
-- the answer, and whether the node has answered others, and not this command, until the thread woke. arg: port, process id, the file SLEEPS
local TALK = [[
local sys, wire = require 'tidelock.sys', require 'tidelock.wire'
local slow, quick = assert(sys.connect('127.0.0.1', tonumber(arg[1]), 1)), assert(sys.connect('127.0.0.1', tonumber(arg[1]), 1))
local sealed, observer = dofile 'spec/support/sealed.lua', require 'tidelock.client'.new('127.0.0.1:' .. arg[1])
local number = 0
local function ask(socket, name, ...)
  number = number + 1
  socket:send(wire.request(number, name, wire.pack { ... }, '\128'))
end
local function answer(socket, input, seconds)
  while true do
    local used, _, err, value = wire.response(input)
    if used then return err and select(2, wire.unpack(err)).code or select(2, wire.unpack(value)) end
    local bytes = socket:receive(seconds)
    if not bytes then return nil, input end
    input = input .. bytes
  end
end
local function committed()
  ask(quick, 'tidelock.status')
  return assert(answer(quick, '', 60), 'the loop is held up').commit
end
local function hold_thread()
  assert(io.open(arg[3], 'w')):close()
  while os.execute(("grep -qs '(tidelock-lua) S' /proc/%s/task/*/stat"):format(arg[2])) ~= 0 do sys.sleep(0.01) end
end
for round = 1, 3 do
  for i = 1, 20 do
    ask(quick, 'm.add', 1)
    local sum = answer(quick, '', 60)
    assert(sum == 20 * (round - 1) + i, sum)
  end
  for _, words in ipairs { { 'm.spin' }, { 'm.fill', 50000 } } do
    sealed(observer) -- so the next entry is the command
    hold_thread()
    local before = committed()
    ask(slow, unpack(words))
    while committed() == before do sys.sleep(0.001) end
    for _ = 1, 3 do committed() end
    local early, input = answer(slow, '', 0.001)
    os.remove(arg[3])
    print(words[1], early or answer(slow, input, 60), not early)
  end
end
]]

describe('a long command', function()
  it('holds up neither the loop nor the short ones, and is taken back where it fails', function()
    local p = P.new(1)
    p:write('m.lua', SERVICE)
    compiler.library(p:path 'sleeping.so', 'spec/support/sleeping_machine.c')
    p.binary = ('env LD_PRELOAD=%s SLEEPS=%s %s'):format(p:path 'sleeping.so', p:path 'sleeps', P.BIN)
    p.times = '--heartbeat 20 --election 5000' -- so no election adds an entry
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:path 'm.lua', p.line))
    p:ready()
    p:write('talk.lua', TALK)
    local _, text = P.sh(('timeout 300 %s run %s %d %d %s 2>&1'):format(P.BIN, p:path 'talk.lua', p.ports[1], p.pids[1].pid, p:path 'sleeps'))
    p:close()
    assert.equal(('m.spin\tBUDGET\ttrue\nm.fill\t50000\ttrue\n'):rep(3), text)
  end)
end)
