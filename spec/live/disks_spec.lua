-- Real nodes on disks that spoil snapshots, become read-only, or vanish; and `log verify` beside a node that writes.
local P = require 'spec.support.processes'
local recorded = require 'spec.support.recorded'
local compiler = require 'spec.support.compiler'

local p

local function start(id, words) p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s %s'):format(p.line, words or '')) end
local function at(id) return ' --to 127.0.0.1:' .. p.ports[id] end
local function logs(id, text) p:wait(text, function() return p:read(('n%d.log'):format(id)):find(text, 1, true) end) end
local function newest(id) return select(2, P.sh(('cd %s && ls n%d/snapshot-* | tail -n 1'):format(p.dir, id))):match '%S+' end
local function is_whole(id) return p:run('log verify ' .. p:path('n' .. id)) == 0 end

-- Starts node 1 with these variables for support/failing_disk.c.
local function start_on_failing_disk(variables)
  compiler.library(p:path 'failing_disk.so', 'spec/support/failing_disk.c')
  p.binary = ('LD_PRELOAD=%s %s %s'):format(p:path 'failing_disk.so', variables, P.BIN)
  start(1)
  p.binary = P.BIN
end

local function spoil(name, offset)
  local file = assert(io.open(p:path(name), 'r+b'))
  file:seek('set', offset)
  file:write 'spoiled'
  file:close()
end

-- -> the last line of a node that ends by itself, which must be its only one with `text`
local function last_line(id, text)
  p:wait('it ends', function() return P.sh('test -e ' .. p.pids[id].ended) == 0 end)
  local log = p:read(('n%d.log'):format(id))
  local line = log:match '([^\n]*)\n$'
  assert.truthy(line:find(text, 1, true), log)
  return line
end

-- -> the exit status
local function stop(id)
  p:stop(id)
  return tonumber(p:read(('n%d.ended'):format(id)))
end

after_each(function() p:close() end)

describe('a damaged snapshot', function()
  -- Three nodes take snapshots, cut their logs, and stop. `late`: node 1 stops first, and misses a write.
  local function cut_logs(words, late)
    p = P.new(3)
    for id = 1, 3 do start(id, '--snapshot-keep 0 ' .. words) end
    p:ready()
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    p:says('call kv.set colour teal', 0)
    for id = 1, 3 do
      p:says('snapshot' .. at(id), 0)
      p:wait('the log is cut', function() return P.sh('test -e ' .. p:path(('n%d/log-00000001'):format(id))) ~= 0 end)
    end
    p:stop(1)
    if late then p:says('call kv.set colour navy', 0) end
    for id = 2, 3 do p:stop(id) end
  end

  -- Until `status` has the text: on a busy machine a node may miss a question. It must exit with 3 then. -> what it wrote
  local function status_shows(text, words)
    local status, said
    p:wait(text, function()
      status, said = p:run('status --timeout 1000' .. (words or ''))
      return said:find(text, 1, true)
    end)
    assert.equal(3, status, said)
    return said
  end

  it('is made anew from the past at a start, on all nodes', function()
    cut_logs ''
    for id, offset in ipairs { 20, 50000, 5000000 } do spoil(newest(id), offset) end
    local held = P.hold(p:path(select(2, P.sh(('cd %s && ls n3/past-log-* | tail -n 1'):format(p.dir))):match '%S+'))
    for id = 1, 3 do start(id) end
    if held then
      logs(3, 'this node is starting: it is rebuilding its snapshot: entry 0 of')
      P.release(held)
    end
    p:ready()
    for id = 1, 3 do
      logs(id, 'rebuilds its state from its archive and the log')
      p:wait('its files are whole', function() return is_whole(id) end) -- a file without a head is replaced only after the start
      p:says('query kv.get colour' .. at(id), 0, 'teal')
    end
  end)

  it('is replaced from the leader at a start, on two nodes of three', function()
    cut_logs '--past-bytes off'
    spoil(newest(1), 20)
    spoil(newest(2), 50000)
    p:says(('recover --data %s --force-new-cluster --yes'):format(p:path 'n2'), 1, 'this node has no state to recover')
    for id = 1, 3 do start(id) end
    for id = 1, 2 do
      logs(id, 'it waits for the state of a leader')
      p:wait('its files are whole', function() return is_whole(id) end)
      p:says('query kv.get colour --read stale' .. at(id), 0, 'teal')
    end
  end)

  it('parks all nodes if none has a whole one, and status says what to do', function()
    cut_logs '--past-bytes off'
    for id = 1, 3 do spoil(newest(id), 50000) end
    for id = 1, 3 do start(id) end
    p:wait('status says so', function() return select(2, p:run 'status --timeout 1000'):find('no voter has an intact snapshot', 1, true) end)
  end)

  it('leaves a node unable to check tokens, which status does not take for a node that is down', function()
    p = P.new(3)
    p:says('key new ' .. p:path 'key', 0)
    local words, key = '--snapshot-keep 0 --past-bytes off --key ' .. p:path 'key', ' --cluster-key ' .. p:path 'key'
    for id = 1, 3 do start(id, words) end
    p:says('status --wait --timeout 60000' .. key, 0)
    p:write('crt', p:says('key cert ' .. p:path 'key', 0))
    local token = (' --tls-ca %s --token-file %s'):format(p:path 'crt', p:write('token', p:says('token add root --role admin' .. key, 0)))
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4' .. key, 0)
    p:says('status --wait --timeout 60000' .. key, 0)
    p:says('snapshot' .. at(1) .. key, 0)
    p:wait('the log is cut', function() return P.sh('test -e ' .. p:path 'n1/log-00000001') ~= 0 end)
    for id = 1, 3 do p:stop(id) end
    spoil(newest(1), 20)
    start(1, words)
    local said = status_shows('PARKED', key)
    assert.truthy(said:find '1  damaged snapshot at' and said:find 'does not know the other members' and not said:find 'backup', said)
    p:says('status --timeout 5000' .. token, 3, 'no node can be asked', 'cannot check tokens', 'its snapshot is damaged', '--cluster-key')
  end)

  it('is not blamed for one that is missing on all nodes, nor are members that are up; one file that is put back heals all', function()
    cut_logs('--past-bytes off', true)
    P.sh(('cd %s && mkdir kept && mv n1/snapshot-* kept && rm n2/snapshot-* n3/snapshot-*'):format(p.dir))
    start(1)
    logs(1, 'start the members that are down')
    start(2)
    logs(2, 'cannot continue')
    p.times = '--heartbeat 20 --election 400' -- node 3 has two seconds to link to the others
    start(3)
    logs(3, 'cannot continue')
    local line = p:read('n3.log'):match 'cannot continue[^\n]*'
    assert.matches('it lacks entry %d+, or a snapshot that includes it .*: put the missing file back.*tidelock restore', line)
    assert.falsy(line:find 'damaged' or line:find 'are down', line)
    status_shows 'put a missing snapshot-* or log-* file back'
    assert.falsy(p:says('doctor', 1, 'put the missing file back'):find 'are down')
    p:stop(1) -- its log is behind, so it cannot be elected
    P.sh(('cd %s && mv kept/* n1'):format(p.dir))
    start(1)
    p:ready()
    for id = 1, 3 do
      p:wait('it has the last write', function() return select(2, p:run('query kv.get colour --read stale' .. at(id))):find 'navy' end)
    end
  end)

  it('is found by a node that runs, and by a backup', function()
    p = P.new(1)
    p.times = '--heartbeat 5 --election 20'
    start(1)
    p:ready()
    p:sealed()
    p:says('snapshot', 0)
    spoil(newest(1), 400)
    logs(1, 'this node takes a new snapshot to replace the damaged one')
    p:wait('its files are whole', function() return is_whole(1) end)
    p:stop(1)
    start(1, '--scrub-rate off')
    p:ready()
    p:sealed()
    p:says('snapshot', 0)
    spoil(newest(1), 400)
    p:says('log verify ' .. p:path 'n1', 1, 'does not match its hash')
    p:says('backup ' .. p:path 'first', 0, 'the snapshot of node 1 is damaged')
    p:says('snapshot inspect ' .. p:path 'first', 0)
    assert.is_true(is_whole(1))
  end)
end)

describe('a last write that is not whole', function()
  it('is removed without a claim that it was never acknowledged', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:stop(1)
    P.sh(('printf torn | dd of=%s bs=4096 seek=200 conv=notrunc status=none'):format(p:path 'n1/log-00000001'))
    start(1)
    logs(1, 'or it was damaged since')
  end)
end)

describe('log verify', function()
  it('finds nothing wrong beside a node that writes and removes files', function()
    p = P.new(1)
    start(1, '--snapshot-keep 0 --snapshot-bytes 4000000')
    p:ready()
    p:background('bench kv.set one {value} --each --keys 600 --size 100000 --clients 1 --pipeline 1', 'load')
    repeat
      assert.is_nil(p:says('log verify ' .. p:path 'n1', 0, 'all intact'):find('incomplete', 1, true))
    until P.sh('test -s ' .. p:path 'load.status') == 0
  end)
end)

describe('a node whose log is removed', function()
  -- On a busy machine a node may miss the last question of `status --wait`, which then names another reason.
  local function waits_in_vain(reason)
    p:wait(reason, function() return p:says('status --wait --timeout 1000', 3):find(reason) end)
  end

  it('puts the last file back while it runs, and when it stops', function()
    p = P.new(1)
    start(1)
    p:ready()
    P.sh(('rm %s/log-*'):format(p:path 'n1'))
    p:says('call kv.set colour teal', 0)
    logs(1, 'file log-00000001 was removed while this node wrote to it; the node has put it back')
    p:says('call kv.set shape round', 0)
    p:stop(1, 'KILL')
    start(1)
    p:ready()
    P.sh(('rm %s/log-*'):format(p:path 'n1'))
    p:stop(1)
    start(1)
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
    p:says('query kv.get shape', 0, 'round')
  end)

  it('puts the last file back over an older copy', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:sealed()
    P.sh(('cd %s && cp n1/log-00000001 older'):format(p.dir))
    p:says('call kv.set colour teal', 0)
    P.sh(('cd %s && mv older n1/log-00000001'):format(p.dir))
    p:says('call kv.set shape round', 0)
    assert.equal(0, stop(1))
    assert.is_true(is_whole(1))
    start(1)
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
    p:says('query kv.get shape', 0, 'round')
  end)

  it('exits with 1 if it stops, and cannot put the last file back', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:sealed()
    P.sh(('cd %s && mkdir log-packing && rm log-00000001'):format(p:path 'n1')) -- the copy needs that name
    assert.equal(1, stop(1))
    assert.matches('file log%-00000001 was removed[^\n]* cannot be put back[^\n]*\n$', p:read 'n1.log')
  end)

  it('says in status and in doctor that it must not be stopped, while it cannot put a file back', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:sealed()
    P.sh(('cd %s && mkdir log-packing && rm log-00000001'):format(p:path 'n1'))
    logs(1, 'do not stop the node')
    local function warns() return select(2, p:run 'status'):find('do not stop', 1, true) end
    p:wait('status says so', warns)
    local holds = 'the node holds a removed file that it cannot put back (file log-00000001: its copy log-packing: open: File exists)'
    local advice = 'do not stop it, or the file is lost. Remove the cause of that error'
    local said = p:says('status', 3, '): ' .. holds .. '; ' .. advice, 'HOLDS A REMOVED FILE: do not stop it')
      .. p:says('doctor', 1, 'node 1: ' .. holds .. '\n    ' .. advice)
      .. p:says('members', 0, 'holds a removed file')
    P.sh('rmdir ' .. p:path 'n1/log-packing')
    p:wait('status says so no more', function() return not warns() end)
    said = (said .. p:read 'n1.log'):lower()
    assert.is_nil(said:find 'full' or said:find 'space', said)
  end)

  it('lets status --wait wait until the file is back, though it lacks no entry', function()
    p = P.new(3)
    for id = 1, 3 do start(id) end
    p:ready()
    p:transfer(2)
    p:ready()
    p:sealed()
    P.sh(('cd %s && mkdir log-packing && rm log-00000001'):format(p:path 'n1'))
    p:wait('status says so', function() return select(2, p:run 'status'):find('do not stop', 1, true) end)
    waits_in_vain 'node 1 is not safe to stop: the node holds a removed file[^;]*; do not stop it'
    p:says('status --wait --timeout 60000 --up 2,3', 0)
    P.sh('rmdir ' .. p:path 'n1/log-packing')
    p:ready()
    p:stop(1, 'KILL')
    assert.is_true(is_whole(1))
  end)

  it('lets status --wait wait until a snapshot has the entries of an earlier file', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    P.sh(('cd %s && mkdir snapshot.new && rm log-00000001'):format(p:path 'n1')) -- a snapshot needs that name
    logs(1, 'it saves its state in a snapshot')
    waits_in_vain 'node 1 is not safe to stop: the node has no snapshot yet of removed files[^;]*; do not stop it'
    P.sh('rmdir ' .. p:path 'n1/snapshot.new')
    p:ready()
    p:stop(1, 'KILL')
    start(1)
    p:ready()
  end)

  it('names members replace if it stops without its vote, also if the last file is gone, too', function()
    for _, files in ipairs { 'vote', 'vote log-00000001' } do
      if files ~= 'vote' then p:close() end
      p = P.new(1)
      start(1)
      p:ready()
      P.sh(('cd %s && mkdir log-packing && rm %s'):format(p:path 'n1', files))
      assert.equal(1, stop(1))
      assert.matches('file vote was removed[^\n]*: its copy log%-packing: [^\n]*%(tidelock members replace%)\n$', p:read 'n1.log')
    end
  end)

  it('asks for a start, and not for members replace, if its vote is back and only the sync of the directory fails', function()
    for _, ends in ipairs { 'by a signal', 'by a new term' } do
      if ends ~= 'by a signal' then p:close() end
      p = P.new(3)
      start_on_failing_disk('DIRECTORY_FAILS=' .. p:path 'fails')
      for id = 2, 3 do start(id) end
      p:ready()
      p:transfer(2)
      p:says('call kv.set colour teal' .. at(1), 0) -- so the node has saved its identity
      P.sh(('cd %s && echo 5 > fails && rm n1/vote'):format(p.dir))
      if ends == 'by a signal' then stop(1) end
      p:wait('it ends', function()
        if P.sh('test -e ' .. p:path 'n1.ended') == 0 then return true end
        for id = 3, 2, -1 do p:run('transfer ' .. id .. at(2)) end
      end)
      local line = p:read('n1.log'):match '([^\n]*)\n$'
      assert.matches('file vote was removed.* start this node', line)
      assert.is_nil(line:find('members replace', 1, true), line)
      start(1)
      p:ready()
    end
  end)

  it('takes a snapshot before it ends, if all nodes are stopped before they have noticed that an earlier file is gone', function()
    p = P.new(3)
    for id = 1, 3 do start(id) end
    p:ready()
    p:says('call kv.set colour teal', 0)
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    for id = 1, 3 do p:says('query kv.get colour' .. at(id), 0) end -- so each has applied it
    P.sh(('cd %s && rm n?/log-00000001 && kill %d %d %d'):format(p.dir, p.pids[1].pid, p.pids[2].pid, p.pids[3].pid))
    for id = 1, 3 do last_line(id, 'this node') end -- a follower may miss the confirmation; the leader's snapshot repairs it
    for id = 1, 3 do start(id) end
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
  end)

  it('says how far that snapshot is, and ends at once at a second signal', function()
    p = P.new(1)
    p.times = '--heartbeat 10000 --election 60000' -- the snapshot begins after a heartbeat
    start(1)
    p:ready()
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    P.sh(('rm %s && kill %d'):format(p:path 'n1/log-00000001', p.pids[1].pid))
    logs(1, 'rows are written; a second signal ends it at once')
    assert.equal(130, stop(1))
  end)

  it('exits with 1 if it stops, and cannot take a snapshot of the entries of an earlier file', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    P.sh(('cd %s && mkdir snapshot.new && rm log-00000001'):format(p:path 'n1')) -- a snapshot needs that name
    assert.equal(1, stop(1))
    assert.matches('no snapshot has them[^\n]*\n$', p:read 'n1.log')
  end)
end)

describe('a node with a damaged block in its identity and its vote', function()
  -- In `downgraded`, node 1 ran 0.11.0 and then the old version again, so both have written these files.
  for _, archive in ipairs { '0.1.0/pair', '0.1.0/downgraded', '0.2.0/pair', '0.2.0/downgraded' } do
    it(('repairs both after an upgrade of %s'):format(archive), function()
      p = P.new(2)
      if not recorded.open(p, archive) then return pending(recorded.NO_NAMESPACE) end
      local function run()
        p:start(1, 'n1')
        p:ready()
        assert.equal(0, stop(1))
      end
      p:start(2, 'n2')
      run()
      assert.falsy(p:read 'n1.log':find('damaged', 1, true))
      for offset, name in pairs { [20] = 'identity', [4096 + 20] = 'vote' } do
        spoil('n1/' .. name, offset)
        p:says('log verify ' .. p:path 'n1', 1, 'file ' .. name, 'keep this directory')
        run()
        logs(1, name .. ' was damaged, and the node has repaired it')
        assert.is_true(is_whole(1))
      end
      p:start(1, 'n1')
      p:ready()
      p:says('query kv.get colour', 0, 'teal')
    end)
  end
end)

describe('a node whose identity is removed', function()
  local function remove_identity(before)
    p = P.new(1)
    start(1)
    p:ready()
    p:says('call kv.set colour teal', 0) -- so the node has saved its identity
    P.sh(('cd %s && %s && rm identity'):format(p:path 'n1', before or 'true'))
  end

  it('writes it again when it stops', function()
    remove_identity()
    assert.equal(0, stop(1))
    logs(1, 'file identity was removed while this node ran; the node has put it back')
    start(1)
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
  end)

  it('exits with 1 if it cannot', function()
    remove_identity 'mkdir identity.new' -- the write needs that name
    assert.equal(1, stop(1))
    assert.matches('file identity was removed[^\n]*identity.new[^\n]*%(tidelock members replace%)\n$', p:read 'n1.log')
  end)

  it('writes none into a directory that is emptied while it ends', function()
    p = P.new(1)
    p.times = '--heartbeat 3000 --election 15000' -- its last snapshot begins after a heartbeat
    start(1)
    p:ready()
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    P.sh(('rm %s && kill %d'):format(p:path 'n1/log-00000001', p.pids[1].pid))
    logs(1, 'it saves its state in a snapshot')
    P.sh(('rm -f %s/*'):format(p:path 'n1'))
    assert.matches('replace the node', last_line(1, ('data directory %s was removed'):format(p:path 'n1')))
    assert.is_nil(io.open(p:path 'n1/identity'))
  end)

  it('writes none into a directory that has taken the place of its own', function()
    remove_identity 'mv ../n1 ../aside && mkdir ../n1'
    stop(1)
    assert.equal('', (select(2, P.sh('ls ' .. p:path 'n1'))))
  end)
end)

describe('a file system that counts no links', function()
  it('does not make a node take its directory for removed', function()
    p = P.new(1)
    start_on_failing_disk 'NO_LINKS=1'
    p:ready()
    p:says('snapshot', 0)
  end)
end)

describe('a node ends with one clear line', function()
  for error, text in pairs { [30] = 'Read-only file system', [19] = 'No such device' } do
    it('when its disk says: ' .. text, function()
      p = P.new(1)
      start_on_failing_disk('FAILS=' .. p:path 'fails')
      p:ready()
      p:says('call kv.set colour teal', 0)
      p:sealed()
      p:write('fails', tostring(error))
      assert.not_equal(0, (p:run 'call kv.set colour red --timeout 500'))
      assert.truthy(last_line(1, text):find('repair the disk, then start this node again', 1, true))
      start(1)
      p:ready()
      p:says('query kv.get colour', 0, 'teal')
    end)
  end

  it('when it is stopped while a write waits for space, and not before', function()
    p = P.new(1)
    start_on_failing_disk('FAILS=' .. p:path 'fails')
    p:ready()
    p:says('call kv.set colour teal', 0)
    p:sealed()
    p:write('fails', '28')
    assert.not_equal(0, (p:run 'call kv.set size large --timeout 300'))
    logs(1, 'neither stores entries nor votes until you free space there')
    os.remove(p:path 'fails')
    p:says('call kv.set colour red', 0)
    p:sealed()
    p:write('fails', '28')
    assert.not_equal(0, (p:run 'call kv.set colour blue --timeout 300'))
    assert.equal(1, stop(1))
    assert.matches('No space left on device[^\n]*start this node again\n$', p:read 'n1.log')
    start(1)
    p:ready()
    p:says('query kv.get colour', 0, 'red')
  end)

  it('when it has to store a term, and cannot put its vote back', function()
    p = P.new(3)
    p.times = '--heartbeat 100 --election 3000' -- a transfer has one time-out to succeed
    for id = 1, 3 do start(id) end
    p:ready()
    p:transfer(2)
    P.sh(('cd %s && mkdir log-packing && rm vote'):format(p:path 'n1'))
    p:says('transfer 3' .. at(2), 0)
    assert.matches('replace the node %(tidelock members replace%)$', last_line(1, 'file vote was removed'))
  end)

  it('when its files are removed, and the directory stays', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:says('call kv.set colour teal', 0) -- so the node has saved its identity
    P.sh(('rm -f %s/*'):format(p:path 'n1'))
    last_line(1, 'was removed while this node ran')
  end)

  it('when its files are removed, and it is stopped before it has noticed that', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:says('call kv.set colour teal', 0) -- so the node has saved its identity
    P.sh(('rm -f %s/*'):format(p:path 'n1'))
    assert.equal(78, stop(1))
    assert.matches('was removed[^\n]* replace the node[^\n]*\n$', p:read 'n1.log')
  end)

  it('when its directory is removed, and does not start on a file system that is read-only', function()
    p = P.new(1)
    start(1)
    p:ready()
    p:copy_running(p:path 'n1', p:path 'copy')
    -- The node may be replacing a file, which makes rm fail.
    assert.equal(0, (P.sh(('cd %s && until rm -r n1; do test -d n1 || exit; done'):format(p.dir))))
    last_line(1, ('data directory %s was removed while this node ran'):format(p:path 'n1'))
    if P.sh('unshare -rm true 2> /dev/null') ~= 0 then return pending 'no volume may be made here' end
    local status, said = P.sh((("unshare -rm sh -c 'mount --bind DIR DIR && mount -o remount,bind,ro DIR && %s log verify DIR > /dev/null && "
      .. "exec %s start --trust-local --id 1 --listen 127.0.0.1:%d --data DIR' 2>&1"):gsub('DIR', p:path 'copy'))
      :format(P.BIN, P.BIN, p.ports[1]))
    assert.equal(1, status, said)
    assert.truthy(said:find('^tidelock: cannot lock data directory %S+ Read%-only file system: repair [^\n]*\n$'), said)
  end)
end)
