-- The surroundings of a real node: the reader of its log, the signals it gets, how it says that it ends.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'

local p

after_each(function() p:close() end)

describe('a node whose log nobody reads', function()
  it('goes on, and says later how many lines were dropped', function()
    p = P.new(1)
    local pipe, plain = p:path('pipe'), p.binary
    p.binary = ([[mkfifo %s; sh -c 'exec "$0" "$@" 2<> %s' %s]]):format(pipe, pipe, plain)
    p:start(1, 'n1', '--log-level debug --machine examples/kv.lua --cluster ' .. p.line)
    p.binary = plain
    p:ready()
    local function connect(times)
      p:says(([[run -e 'for _ = 1, %d do assert(require("tidelock.sys").connect("127.0.0.1", %d, 5)):close() end']]):format(times,
        p.ports[1]), 0)
    end
    connect(2000) -- each is a line, and a pipe holds 64 KiB
    p:says('call kv.set colour teal', 0)
    p:wait('the number of lines', function() -- with the next line that finds room
      local said = select(2, P.sh(('timeout 0.2 cat %s'):format(pipe)))
      connect(1)
      return said:find '%d+ log lines were lost'
    end)
  end)
end)

describe('SIGHUP', function()
  it('has a node read its log level again, and ends it only with its terminal', function()
    p = P.new(1)
    local config = p:write('node.lua', "return { log_level = 'info' }")
    p:start(1, 'n1', ('--config %s --machine examples/kv.lua --cluster %s'):format(config, p.line))
    p:ready()
    assert.falsy(p:read('n1.log'):find(' debug ', 1, true))
    p:write('node.lua', "return { log_level = 'debug' }")
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('lines of the new level', function()
      p:says('call kv.set colour teal', 0)
      return p:read('n1.log'):find(' debug ', 1, true)
    end)
    p:write('node.lua', 'return {')
    P.sh('kill -HUP ' .. p.pids[1].pid)
    p:wait('a word on the broken file', function() return p:read('n1.log'):find('cannot be read', 1, true) end)
    p:says('query kv.get colour', 0, 'teal')
  end)

  it('ends a node whose terminal is gone, in order and with a word', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    p = P.new(1)
    local plain = p.binary
    p.binary = ([[sh -c 'exec script -qec "$(printf "%%s " "$0" "$@") 2>> %s" /dev/null < /dev/null > /dev/null' %s]]):format(
      p:path('said'), plain)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p.binary = plain
    p:ready()
    P.sh('kill -KILL ' .. p.pids[1].pid) -- of `script`, and so of the terminal
    p.pids = {}
    p:wait('the node ends', function() return p:read('said'):find('signal 1: this node ends.*node: this node has ended') end)
  end)
end)

describe('process 1', function()
  -- Each command blocks while it reads a FIFO. Opening that for writing returns once the command has got there.
  for words, code in pairs { ['start --config'] = 0, ['restore backup --data new --format'] = 143 } do
    it('stops on SIGTERM while no event loop runs: ' .. words, function()
      p = P.new(0)
      if P.sh('unshare -rpf true 2> /dev/null') ~= 0 then return pending('no process namespace may be made here') end
      local status, said = P.sh(([[(bin=$(realpath %s); cd %s; mkfifo fifo; timeout -s KILL 20 unshare -rpf --kill-child $bin %s fifo &
        exec 3> fifo; read -r unshare < /proc/$!/task/$!/children; kill -TERM $(cat /proc/$unshare/task/$unshare/children); wait $!) 2>&1]])
        :format(P.BIN, p.dir, words))
      assert.equal(code, status, said)
    end)
  end

  it('stops on SIGINT while it asks to join', function()
    p = P.new(2)
    if P.sh('unshare -rpf true 2> /dev/null') ~= 0 then return pending('no process namespace may be made here') end
    p.binary = 'unshare -rpf --kill-child ' .. P.BIN
    p:start(1, 'n1', '--join 127.0.0.1:' .. p.ports[2])
    p:wait('it asks', function() return p:read('n1.log'):find 'asking again' end)
    P.sh(('node=$(cat /proc/%d/task/*/children); kill -INT $node'):format(p.pids[1].pid))
    p:wait('it stops', function() return P.sh('test -s ' .. p:path 'n1.ended') == 0 end)
    assert.equal('0\n', p:read 'n1.ended')
  end)
end)

describe('the first Ctrl-C', function()
  it('ends a script in a compiled loop, too', function()
    p = P.new(0)
    local status = P.sh(("timeout --preserve-status -s INT -k 10 0.5 %s run -e 'jit.on() local n = 0 while true do n = n + 1 end' 2> /dev/null")
      :format(P.BIN))
    assert.equal(130, status)
  end)
end)

describe('the one of three nodes that is left', function()
  it('has after a restart what it had before', function()
    p = P.new(3)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:says('call kv.set colour teal', 0)
    p:sealed()
    for id = 1, 3 do p:stop(id, 'TERM') end
    p:start(1, 'n1')
    p:says('query kv.get colour --read stale', 0, 'teal')
    p:stop(1, 'KILL')
    P.sh('rm ' .. p:path('n1/committed'))
    p:start(1, 'n1')
    p:says('query kv.get colour --read stale', 0, 'teal') -- the seal shows that the write is committed
  end)

  it('says why it has nothing, if neither a seal nor the file committed shows what is committed', function()
    p = P.new(3)
    if not recorded.open(p, '0.3.0/unsealed') then return pending(recorded.NO_NAMESPACE) end -- 0.3.0 wrote no seals
    assert(os.remove(p:path 'n1/committed'))
    p:start(1, 'n1')
    p:wait('it has started', function() return select(2, p:run 'status'):find('1 of 3 voters is up', 1, true) end)
    p:says('query kv.get colour --read stale --timeout 1000', 3, 'has applied nothing since it started')
  end)
end)
