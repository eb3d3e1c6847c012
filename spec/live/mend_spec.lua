-- Real nodes mend their damaged logs, within their processes (replica/repair/repair.h). sim/replica_mend_spec.lua has the rules.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'
local core = require 'spec.support.core'
local ffi, C = core.ffi, core.load('storage/disk/disk.h', 'storage/identity.h')

local p

before_each(function() p = P.new(3) end)
after_each(function() p:close() end)

-- Changes a byte of the record that holds a text, in place.
local function spoil(id, text)
  for name in select(2, P.sh(('ls %s/log-0*'):format(p:path('node' .. id)))):gmatch('%S+') do
    local file = assert(io.open(name, 'r+b'))
    local at = file:read(1024 * 1024):find(text, 1, true)
    if at then assert(file:seek('set', at - 1) and file:write('?')) end
    file:close()
    if at then return end
  end
  error('no record has ' .. text)
end

-- Makes the identity of a stopped node say that its log has lost entries. A real node is in that state only for a moment.
local function owe(id)
  local disk, identity, why = ffi.new('struct disk *[1]'), ffi.new('struct identity'), core.buffer()
  assert(C.disk_posix_open(p:path('node' .. id), false, true, disk, why) == C.STATUS_OK)
  assert(C.identity_load(disk[0], identity, why) == C.STATUS_OK)
  identity.owed.term = 100
  assert(C.identity_save(disk[0], identity) == C.STATUS_OK)
  disk[0].free(disk[0])
end

local function start_all(words) for id = 1, 3 do p:start(id, 'node' .. id, words) end end
local function stop_all() for id = 1, 3 do p:stop(id) end end

local function get(id, path) return (select(2, P.sh(('%scurl -s -m 60 127.0.0.1:%d/%s'):format(p.inside or '', p.ports[id], path)))) end

local function has_mended(id, times)
  p:wait('node ' .. id .. ' has mended its log', function()
    return get(id, 'metrics'):find('\ntidelock_log_mended_total ' .. times .. '\n')
  end)
  p:ready()
end

local function form()
  start_all('--cluster ' .. p.line .. ' --machine spec/fixtures/0.1.0/examples/kv.lua')
  p:ready()
  for i = 1, 5 do p:says(('call kv.set key%d value-%d'):format(i, i), 0) end
end

describe('real nodes with damaged logs', function()
  it('mend what a reader of their past has found, and the reader goes on with another node', function()
    p.times = '--heartbeat 50 --election 2000' -- a leader that stands still for a moment loses no command
    form()
    local first = '127.0.0.1:' .. p.ports[1]
    -- Sets a row, and has node 1 take a snapshot. -> the index of that entry
    local function set(value)
      local index = p:says('call --json kv.set key2 ' .. value, 0):match '"index":(%d+)'
      p:says(([[run -e "assert(require 'tidelock.client'.new('%s', { timeout = 60000 }):snapshot())"]]):format(first), 0)
      p:wait('node 1 has the snapshot', function()
        return (tonumber(select(2, P.sh('ls ' .. p:path 'node1')):match '.*\nsnapshot%-(%x+)\n' or '0', 16)) >= tonumber(index)
      end)
      return index
    end
    local function read_damaged(round, command, status, text)
      local index = set('round-' .. round)
      p:stop(1)
      p:write('node1.log', '')
      p:start(1, 'node1', '--scrub-rate off') -- after a start, the entries of its snapshot are not in memory
      p:ready()
      spoil(1, 'round-' .. round)
      P.sh(('rm -f %s/node[23]/past-snapshot-*'):format(p.dir)) -- so the others' snapshots differ from node 1's
      -- A reader leaves a slow node, too, and may do so before it has asked for the damaged entry. Then another one reads.
      local said = ''
      p:wait('a reader has found the damage', function()
        said = said .. p:says(command:format(index), status, text)
        return said:find('damaged', 1, true) or p:read('node1.log'):find('restarts to repair its log', 1, true)
      end)
      assert.matches('note: ' .. first .. ': [^\n]*; going on with 127.0.0.1:', said)
      has_mended(1, round)
    end
    read_damaged(1, 'at %s -e "kv.get key2"', 0, 'round-1')
    read_damaged(2, 'log replay --without %s', 1, '1 row and 0 timers would differ')
    set 'between'
    read_damaged(3, 'why kv.rows key2', 0, '5 changes in entries 1 to ')
  end)

  it('heal each other in directories of 0.1.0, and while they run; and say where an entry is lost on all #long', function()
    if not recorded.open(p, '0.1.0/five_keys') then return pending(recorded.NO_NAMESPACE) end
    for id = 1, 3 do spoil(id, 'value-' .. id) end
    start_all('--scrub-rate 2000000000')
    for id = 1, 3 do has_mended(id, 1) end
    spoil(2, 'value-4')
    has_mended(2, 2)
    for i = 1, 5 do p:says('query kv.get key' .. i, 0, 'value-' .. i) end
    stop_all()
    for id = 1, 3 do spoil(id, 'value-4') end
    spoil(3, 'value-2')
    start_all()
    p:wait('it is stuck', function() return p:read('node3.log'):find('node 3 cannot continue: [^\n]*entry %d+ is damaged %(file log%-') end)
    local status, whole
    p:wait('node 3 has fetched value-2', function() -- it is stuck before that, too, if the others are late
      status, whole = select(2, p:run 'status'), {}
      for index in status:gmatch('its own log is intact up to entry (%d+)') do whole[#whole + 1] = tonumber(index) end
      return #whole == 3 and whole[2] == whole[1] and whole[3] == whole[1]
    end)
    assert.matches('does not vote: entry %d+ is damaged %(file log%-%x+, offset %d+%).*mending .* DAMAGED LOG', status)
    assert.matches('is repairing its damaged log', get(3, 'readyz'))
    assert.matches('recover --data DIR --force-new-cluster on node 1, which has the longest intact log', status, 1, true)
    stop_all()
    p:says('log verify ' .. p:path 'node3', 1, ('the log is intact up to entry %d, '):format(whole[3]), 'tidelock help repair')
    p:says('recover --force-new-cluster --drop-damaged --data ' .. p:path 'node3', 0, ('DROPS ENTRIES %d to '):format(whole[3] + 1),
      ('as of entry %d of'):format(whole[3]))
    local recover = 'recover --force-new-cluster --yes --data ' .. p:path 'node1'
    p:says(recover, 1, ('the log is intact up to entry %d.'):format(whole[1]), '--drop-damaged')
    assert.falsy(select(2, p:run(recover)):find('becomes a cluster'))
    p:says(recover .. ' --drop-damaged', 0)
    p:start(1, 'node1')
    p:says('query kv.get key3', 0, 'value-3')
    assert.falsy(select(2, p:run 'query kv.get key4'):find('value'))
  end)

  it("take the leader's state for a damaged snapshot of 0.1.0, beside a damaged log #long", function()
    if not recorded.open(p, '0.1.0/six_keys') then return pending(recorded.NO_NAMESPACE) end -- only key6 follows the snapshots
    spoil(1, 'value-2') -- mending it leaves a log that begins after the snapshot, so that node needs the file from then on
    p:start(1, 'node1')
    p:wait('it has mended its log', function() return p:read('node1.log'):find('the log is repaired') end)
    p:stop(1)
    assert.equal(0, (P.sh(('truncate -s -100 %s/snapshot-0*'):format(p:path 'node1'))))
    spoil(2, 'value-3')
    start_all()
    p:wait('it is parked', function() return p:read('node1.log'):find('it waits for the state of a leader') end)
    for id = 1, 2 do
      p:wait('its files are whole', function() return p:run('log verify ' .. p:path('node' .. id)) == 0 end)
      p:says('query kv.get key6 --to 127.0.0.1:' .. p.ports[id], 0, 'value-6')
      p:says('query kv.get key2 --read stale --to 127.0.0.1:' .. p.ports[id], 0, 'value-2')
    end
  end)

  it('are taken for copies at another address, like any other', function()
    form()
    stop_all()
    spoil(1, 'value-2')
    p.ports[1] = p.ports[2]
    p:start(1, 'node1')
    p:wait('it has decided', function() return p:read('node1.log'):find('is registered at') or p:read('node1.log'):find('repaired its log') end)
    assert.matches('node 1 is registered at', p:read('node1.log'))
  end)

  it('are taken for copies while they owe entries, too, and recover warns of those', function()
    form()
    stop_all()
    spoil(1, 'value-2')
    p:start(1, 'node1')
    p:wait('it mends', function() return p:read('node1.log'):find('repaired its log') end)
    p:stop(1)
    owe(1)
    p:write('node1.log', '')
    p.ports[1] = p.ports[2]
    p:start(1, 'node1')
    p:wait('it has decided', function() return p:read('node1.log'):find('is registered at') or p:read('node1.log'):find('repaired its log') end)
    assert.matches('node 1 is registered at', p:read('node1.log'))
    p:says('recover --force-new-cluster --drop-damaged --data ' .. p:path 'node1', 0, 'THIS LOG HAS LOST ENTRIES')
    P.sh('rm -f ' .. p:path 'node3/log-0*' .. ' ' .. p:path 'node3/snapshot-*')
    local recover = 'recover --force-new-cluster --data ' .. p:path 'node3'
    p:says(recover, 1, 'nothing to recover', 'from a backup with tidelock restore')
    p:says(recover .. ' --drop-damaged', 5, 'nothing to recover', 'from a backup with tidelock restore')
  end)

  it('answer from the directory for what is there while they owe entries, and warn', function()
    form()
    p:stop(1)
    p:says('call kv.set key1 later', 0)
    p:says('query kv.get key1 --to 127.0.0.1:' .. p.ports[2], 0, 'later')
    stop_all()
    p:write('node1/committed', p:read 'node2/committed')
    local why, at = 'why kv.rows key1 --data ' .. p:path 'node1', "at last -e 'kv.get key1' --data " .. p:path 'node1'
    p:says(why, 1, 'file committed says that it had entry')
    owe(1)
    for _, words in ipairs { why, at } do p:says(words, 0, 'value-1', 'this node may have lost later entries') end
  end)

  it('take signals that come while they start again within their process', function()
    form()
    stop_all()
    local noted = p:path 'node1/committed'
    P.sh('touch -d 2001-01-01 ' .. noted)
    p:start(1, 'node1', '--scrub-rate 2000000000')
    p:wait('it has noted its commits', function() return P.sh(('test %s -nt %s'):format(noted, p:path 'node2/vote')) == 0 end)
    local pid = p.pids[1].pid
    spoil(1, 'value-2')
    -- The shell polls without a pause, so the signals usually arrive before the second event loop runs.
    P.sh(([[timeout 60 sh -c 'until grep -q "restarts to repair" %s; do :; done'; kill -HUP %d; kill -TERM %d]])
      :format(p:path 'node1.log', pid, pid))
    p:wait('it has ended', function() return P.sh('test -e ' .. p.pids[1].ended) == 0 end)
    assert.matches('restarts to repair its log.*signal 15: this node ends', p:read('node1.log'))
  end)
end)
