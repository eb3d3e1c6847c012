-- A real node packs the padding out of its log.
local P = require 'spec.support.processes'

describe('a node that gets one small command at a time', function()
  local p
  after_each(function() p:close() end)

  it('packs a full file of its log, reads its past there, starts from it, and says how far a damaged copy is whole', function()
    p = P.new(1)
    local words = '--machine spec/fixtures/0.1.0/examples/kv.lua --cluster ' .. p.line
    p:start(1, 'n1', words)
    p:ready()
    p:says('call kv.set colour teal', 0)
    p:says('bench kv.set key-{n} value --each --keys 4200 --clients 1 --pipeline 1', 0)
    p:wait('the file is packed', function() return tonumber((select(2, P.sh('stat -c %s ' .. p:path 'n1/log-00000001')))) < 1000000 end)
    p:says('log verify ' .. p:path 'n1', 0, 'all intact')
    p:stop(1, 'KILL')
    p:start(1, 'n1', words)
    p:ready()
    p:says('why kv.rows colour', 0, 'teal')
    p:stop(1)
    local copy = p:path 'copy'
    P.sh(('cp -r %s %s'):format(p:path 'n1', copy))
    local offset = p:says('log cat --json ' .. copy, 0):match '{"index":108,[^\n]-"offset":(%d+)'
    P.sh(('printf ?? | dd of=%s/log-00000001 bs=1 seek=%d conv=notrunc 2> /dev/null'):format(copy, offset + 20))
    p:says('recover --force-new-cluster --data ' .. copy, 1, 'intact up to entry 107.')
    p:says('log verify ' .. copy, 1, 'the log is intact up to entry 107, ')
    assert.falsy(p:says('log cat ' .. copy, 1, '\n   107  term '):find '\n   108  term ')
    P.sh(('printf ?? | dd of=%s/log-00000001 bs=1 seek=4100 conv=notrunc 2> /dev/null'):format(copy))
    p:says('log verify ' .. copy, 1, "a frame's header", 'the log is intact up to entry 107, ')
  end)
end)
