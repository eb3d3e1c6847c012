-- The operator's commands for files of snapshots: inspect, backup, restore, recover; words in, words and exit codes out.
local closed_port = require 'spec.support.closed_port'
local CLOSED = '127.0.0.1:' .. closed_port()
local P = require 'spec.support.processes'

local keys = [[return { name = 'keys', version = 1,
  write = function(out, view) for _, _, map in view:maps() do for k in map:pairs() do out:write(k, '\n') end end end,
  read = function(inp, ctx) return true end }]]

local p, big

setup(function()
  p = P.new(1)
  p:start(1, 'n1', '--cluster ' .. p.line .. ' --machine examples/kv.lua')
  p:ready()
  big = ('0123456789'):rep(60000)
  for i = 1, 5 do p:says(('call kv.set k%d v%d'):format(i, i), 0) end
  -- more than one piece
  for i = 1, 4 do p:says(('call --batch ' .. p:write('b.json', ('[["kv.set",["big%d","%s"]]]'):format(i, big))), 0) end
  p:sealed() -- so all backups are of the same entry
  p:says('backup ' .. p:path('good'), 0, '"index":')
  p:write('keys.lua', keys)
end)

teardown(function() p:close() end)

-- The file `good` with one bit flipped.
local function flipped(at)
  local bytes = p:read('good')
  at = at < 0 and #bytes + at or at
  return p:write('flipped', bytes:sub(1, at - 1) .. string.char(bit.bxor(bytes:byte(at), 4)) .. bytes:sub(at + 1))
end

describe('backup', function()
  it('writes a whole file, and prints what it holds', function()
    local said = p:says('backup ' .. p:path('one'), 0)
    local bytes, file, index = said:match('^{"bytes":(%d+),"file":"([^"]+)","format":"rows","index":(%d+),"node":1,"term":%d+}\n$')
    assert.equal(#p:read('one'), tonumber(bytes))
    assert.equal(p:path('one'), file)
    assert.truthy(tonumber(index) > 9)
    p:says('backup --json ' .. p:path('two'), 0, '{"ok":{"bytes":', '},"index":')
    assert.equal(p:read('one'), p:read('two'))
    local _, mode = P.sh('stat -c %A ' .. p:path('one')) -- all of the state is in it
    assert.equal('---', mode:match('(...)%s*$'))
  end)

  it('leaves what has that name already alone', function()
    p:write('mine', 'precious')
    p:says('backup ' .. p:path('mine'), 6, 'mine is there already: give another name, or remove it')
    assert.equal('precious', p:read('mine'))
  end)

  it('says what is wrong with what it was given', function()
    p:says('backup', 2, 'tidelock backup FILE')
    p:says('backup ' .. p:path('none/x'), 1, 'cannot open directory ' .. p:path 'none' .. ': No such file or directory')
    p:says('backup ' .. p:path('x') .. ' --to ' .. CLOSED, 3, 'connect')
    p:says('backup ' .. p:path('x') .. ' --format ' .. p:path('none.lua'), 78, 'none.lua')
    p:says('backup ' .. p:path('x') .. ' --format examples/kv.lua', 78, 'kv.lua')
    assert.is_nil(io.open(p:path('x')))
  end)

  it('leaves nothing when the disk does not take it', function()
    local status, said = p:run('backup ' .. p:path('x'), "trap '' XFSZ; ulimit -f 100; ")
    assert.equal(1, status, said)
    assert.truthy(said:find('.part: write: File too large', 1, true), said)
    assert.is_nil(io.open(p:path('x')))
    assert.equal('', select(2, P.sh(('find %s -name "*.part"'):format(p.dir))))
  end)

  it('leaves nothing when it is killed in the midst', function()
    local status = p:run('backup ' .. p:path('x'), 'ulimit -c 0; ulimit -f 100; ') -- what exceeds that ends the process
    assert.is_true(status > 128, status)
    status = p:run('backup ' .. p:path('x') .. ' --format examples/formats/jsonl.lua', 'ulimit -c 0; ulimit -f 100; ')
    assert.is_true(status > 128, status)
    assert.equal('', (select(2, P.sh('ls -a ' .. p:path('') .. ' | grep "^x"'))))
  end)

  it('takes a format: one that gives everything back can be restored', function()
    local said = p:says('backup ' .. p:path('lines') .. ' --format examples/formats/jsonl.lua', 0)
    assert.equal(#p:read('lines'), tonumber(said:match('^{"bytes":(%d+),')))
    p:says('snapshot inspect ' .. p:path('lines'), 0, 'format       jsonl 1', 'verdict      ok\n')
    local raw = p:says('snapshot inspect --raw ' .. p:path('lines'), 0)
    assert.truthy(raw:find('["kv","rows","k1","v1"]\n', 1, true))
    assert.equal(9, select(2, raw:gsub('\n', '')))
    p:says('restore ' .. p:path('lines') .. ' --data ' .. p:path('of_lines'), 0)
    p:says('export kv.rows --from ' .. p:path('lines'), 0, '{"key":"k1","value":"v1"}')
  end)

  it('takes one that does not, says what it loses, and the file is never restored', function()
    p:says('backup ' .. p:path('keys') .. ' --format ' .. p:path('keys.lua'), 1, 'an export that cannot be restored: ',
      'the format keys 1 does not give back what it was given: ', 'add --lossy')
    p:says('backup ' .. p:path('wanted') .. ' --lossy --format ' .. p:path('keys.lua'), 0)
    p:says('backup ' .. p:path('x') .. ' --lossy', 2, '--lossy needs --format')
    p:says('snapshot inspect ' .. p:path('keys'), 0, 'verdict      ok, but an export that may hold less than the state')
    assert.equal('big1\nbig2\nbig3\nbig4\nk1\nk2\nk3\nk4\nk5\n', (p:says('snapshot inspect --raw ' .. p:path('keys'), 0)))
    p:says('restore ' .. p:path('keys') .. ' --data ' .. p:path('of_keys'), 1, 'keys: an export in the format keys, which does not')
    assert.equal(0, (P.sh('test ! -e ' .. p:path('of_keys'))))
    p:says('export kv.rows --from ' .. p:path('keys'), 1, 'has lost a part of the state')
  end)
end)

describe('the wait for a snapshot', function()
  -- The connection loses the requests whose names match. Each status on the other connection takes 6 s of a generated clock, unless
  -- `steps` gives the seconds of the first ones. -> the output
  local function wait_losing(pattern, steps)
    local script = p:write('losing.lua', ([[
      local snapshot, sys = require 'cli.snapshot', require 'tidelock.sys'
      local cli = { say = function() end }
      local c, other = snapshot.connect('127.0.0.1:%d', cli)
      local post, receive, status, now = c.post, c.receive, other.status, 0
      local steps = { %s }
      function sys.now() return now end
      function c:post(name, ...) return name:find(%q) and -1 or post(self, name, ...) end
      function c:receive(id) return receive(self, id, self.now() + 30) end
      function other:status()
        now = now + (table.remove(steps, 1) or 6)
        return status(self) or { leader = 1 }
      end
      local _, err = snapshot.take(c, other, 40000, cli)
      print(err.code, err.message)]]):format(p.ports[1], steps or '', pattern))
    return p:says('run ' .. script, 0)
  end

  it('ends if only its own connection is silent', function()
    assert.equal('LOST\tno answer: the connection to the node is silent\n', wait_losing '.')
  end)

  it('lasts until the timeout while the connection answers pings', function()
    assert.equal('TIMEOUT\tno answer: timeout\n', wait_losing 'snapshot')
  end)

  it('does not take a pause of the command, as by Ctrl-Z, for silence', function()
    assert.equal('TIMEOUT\tno answer: timeout\n', wait_losing('snapshot', '1, 35'))
  end)
end)

describe('snapshot inspect', function()
  it('shows head, maps, hashes and the verdict', function()
    p:says('snapshot inspect ' .. p:path('good'), 0, 'entries      up to ', 'format       rows 1', 'maps         kv.rows 9',
      'host rows    bundles 1, counters ', 'digest ', 'verdict      ok')
    p:says('snapshot inspect --json ' .. p:path('good'), 0, '"good":true', '"maps":{"kv.rows":9}')
  end)

  it('ends with 1 for a damaged file, and names it and the offset', function()
    for _, at in ipairs { 3, 30, 2000, 1500000, -20 } do
      local said = p:says('snapshot inspect ' .. flipped(at), 1, 'flipped')
      assert.truthy(said:find('offset %d+'), said)
    end
    p:write('cut', p:read('good'):sub(1, -2000))
    p:says('snapshot inspect ' .. p:path('cut'), 1, 'cut', 'offset ')
    p:says('snapshot inspect --raw ' .. p:path('cut'), 1, 'offset ')
    p:write('foreign', ('not one of ours\n'):rep(99))
    p:says('snapshot inspect ' .. p:path('foreign'), 1, 'foreign')
  end)

  it('wants a file', function()
    p:says('snapshot inspect', 2, 'snapshot inspect which file?')
    p:says('snapshot inspect ' .. p:path('nothing'), 5, 'nothing')
    p:says('snapshot inspekt x', 2, 'snapshot takes no arguments, except inspect FILE')
  end)
end)

describe('restore', function()
  it('says what it did, and how to go on', function()
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('r'), 0, 'holds the state of cluster ', ' rows, ', 'digest ',
      'restore every directory of the new cluster from this file')
    p:says('restore ' .. p:path('good') .. ' --json --data ' .. p:path('r2'), 0, '"index":42949', '"digest":"')
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('r'), 6, 'was restored already')
  end)

  it('takes the root of a volume, which holds lost+found', function()
    P.sh('mkdir -p ' .. p:path('volume/lost+found'))
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('volume'), 0, 'holds the state of cluster ')
    P.sh('mkdir -p ' .. p:path('used/orders'))
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('used'), 6, 'the directory is not empty: file orders exists')
  end)

  it('refuses what it cannot use, and makes no directory', function()
    p:says('restore', 2, 'tidelock restore FILE --data DIR')
    p:says('restore ' .. p:path('good'), 2, 'restore needs --data DIR')
    p:says('restore ' .. p:path('nothing') .. ' --data ' .. p:path('q'), 5, 'nothing')
    p:says('restore ' .. flipped(1500000) .. ' --data ' .. p:path('q'), 1, 'flipped', 'offset ')
    p:says('restore ' .. p:path('foreign') .. ' --data ' .. p:path('q'), 1, 'foreign')
    assert.equal(0, (P.sh('test ! -e ' .. p:path('q'))))
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('n1'), 78, 'is in use by pid ')
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('none/q'), 5, 'cannot make data directory')
  end)

  it('leaves a directory that says so when the disk does not take it', function()
    local status, said = p:run('restore ' .. p:path('good') .. ' --data ' .. p:path('full'), "trap '' XFSZ; ulimit -f 100; ")
    assert.equal(1, status, said)
    assert.truthy(said:find('File too large', 1, true), said)
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('full'), 0)
  end)

  it('makes a directory that only a first start with --cluster takes', function()
    p:says('restore ' .. p:path('good') .. ' --data ' .. p:path('first'), 0)
    local address = '127.0.0.1:' .. require 'spec.support.closed_port'()
    local start = ('start --trust-local --id 1 --listen %s --data %s'):format(address, p:path 'first')
    p:says(start, 78, 'restored from a snapshot, and belongs to no node yet')
    p:says('log verify ' .. p:path('first'), 0, 'no log yet', '1 snapshots, all intact')
    P.sh('rm ' .. p:path('first/restored'))
    p:says(start .. ' --machine examples/kv.lua --cluster 1=' .. address, 78, 'a restore was interrupted')
  end)
end)

describe('recover', function()
  it('wants to be meant, and a directory that is not in use', function()
    p:says('recover', 2, 'recover needs --data DIR')
    p:says('recover --data ' .. p:path('n1'), 2, 'recover needs --force-new-cluster')
    p:says('recover --force-new-cluster --data ' .. p:path('n1'), 78, 'is in use by pid ')
    p:says('recover --force-new-cluster --data ' .. p:path('nothing'), 5, 'nothing')
    P.sh('mkdir ' .. p:path('empty'))
    p:says('recover --force-new-cluster --data ' .. p:path('empty'), 5, "no node's data is in")
    p:says('recover --force-new-cluster --data ' .. p:path('empty') .. ' x', 2, 'takes no arguments')
  end)
end)

describe('start', function()
  it('says what its disk does not take, and what to do', function()
    local words = ('--trust-local --id 1 --data %s --listen 127.0.0.1:PORT --cluster 1=127.0.0.1:PORT --machine examples/kv.lua')
      :format(P.mark_as_founder(p:path 'small'))
    local status, said = p:run('start ' .. words:gsub('PORT', closed_port()), 'ulimit -c 0; ulimit -f 100; ')
    assert.equal(1, status, said)
    assert.truthy(said:find('log-spare: write: File too large: repair the disk, and start again', 1, true), said)
  end)
end)

describe('help', function()
  it('lists them, and shows each', function()
    local said = p:says('help --all', 0)
    for _, name in ipairs { 'snapshot', 'backup', 'restore', 'recover' } do
      assert.truthy(said:find('\n  ' .. name .. ' +%l'), said)
      p:says('help ' .. name, 0, 'tidelock ' .. name)
      p:says(name .. ' --help', 0, 'tidelock ' .. name)
    end
    p:says('bakcup x', 2, 'did you mean backup?')
    p:says('dump x', 2, 'did you mean backup?')
  end)
end)
