-- Real nodes write small appends from their loop: by the system's AIO, and by one that refuses, fails and hangs (support/odd_aio.c).
local P = require 'spec.support.processes'
local compiler = require 'spec.support.compiler'

local p

local function at(id) return ' --to 127.0.0.1:' .. p.ports[id] end
local function exists(name) return P.sh('test -e ' .. p:path(name)) == 0 end
local function logs(id, text) return p:read(('n%d.log'):format(id)):find(text, 1, true) ~= nil end
local function start(id, words) p:start(id, 'n' .. id, ('--machine examples/kv.lua --cluster %s %s'):format(p.line, words or '')) end

local function metric(id, name)
  return tonumber(select(2, P.sh(('curl -s 127.0.0.1:%d/metrics'):format(p.ports[id]))):match('\ntidelock_' .. name .. ' (%d+)'))
end
local function loop_writes(id) return metric(id, 'log_loop_writes_total') end

local function start_odd(nodes, word, election_ms)
  p = P.new(nodes)
  p.times = '--heartbeat 20 --election ' .. (election_ms or (nodes > 1 and 5000 or 150))
  compiler.library(p:path 'odd_aio.so', 'spec/support/odd_aio.c')
  for id = 1, nodes do
    p:write('aio' .. id, word or '')
    p.binary = ('LD_PRELOAD=%s AIO=%s %s'):format(p:path 'odd_aio.so', p:path('aio' .. id), P.BIN)
    start(id, '--log-level debug')
  end
  p.binary = P.BIN
  p:ready()
end

-- Sends commands until one has met the word at node `id`. Until then the log thread may be awake, and write them. -> the last number
local function meet(id, word, sent)
  sent = sent or 0
  os.remove(p:path(('aio%d.%s'):format(id, word)))
  p:write('aio' .. id, word)
  p:wait('a write meets: ' .. word, function()
    sent = sent + 1
    p:sealed() -- so no seal is written beside the command
    p:background(('call kv.set %s%d teal --timeout 60000'):format(word, sent), word .. sent)
    p:wait('it is answered or held', function() return exists(word .. sent .. '.status') or exists(('aio%d.%s'):format(id, word)) end)
    return exists(('aio%d.%s'):format(id, word))
  end)
  return sent
end

local function answered(name)
  p:wait('the command is answered', function() return P.sh('test -s ' .. p:path(name .. '.status')) == 0 end)
  assert.equal('0\n', p:read(name .. '.status'))
end

after_each(function() p:close() end)

describe('the loop', function()
  it("writes small commands by the system's AIO, or says why not, and they are there after kill -9", function()
    p = P.new(1)
    start(1, '--log-level debug')
    p:ready()
    p:says('bench --each --keys 200 --clients 1 --pipeline 1', 0)
    p:says('call kv.set colour teal', 0)
    assert.is_true(loop_writes(1) > 0 or logs(1, 'Linux AIO does not work here'))
    -- Nobody waits for the end of the old process, which the kernel puts off for its AIO.
    p:background(('start --trust-local --id 1 --data %s --listen 127.0.0.1:%d'):format(p:path 'n1', p.ports[1]), 'again',
      ('kill -9 %d; '):format(p.pids[1].pid))
    p:wait('the new process has the directory', function() return p:read 'again.said' ~= '' end)
    assert.is_nil(p:read('again.said'):find 'is in use')
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
  end)

  it('waits at a start for the port that a killed node still has', function()
    start_odd(1, 'lingers')
    assert.is_true(exists 'aio1.lingers')
  end)

  it('leaves all writes to the thread where there is no AIO', function()
    start_odd(1, 'absent')
    p:says('call kv.set colour teal', 0)
    assert.is_true(logs(1, 'Linux AIO does not work here: io_setup'))
    assert.equal(0, loop_writes(1))
  end)

  it('leaves a write to the thread if the kernel has not done all of it', function()
    start_odd(1)
    local last = {}
    for _, word in ipairs { 'busy', 'short', 'unsupported' } do
      last[word] = word .. meet(1, word)
      answered(last[word])
    end
    assert.is_true(logs(1, 'Linux AIO does not work here: io_submit'))
    p:stop(1, 'KILL')
    p:says('log verify ' .. p:path 'n1', 0)
    start(1)
    p:ready()
    for _, key in pairs(last) do p:says('query kv.get ' .. key, 0, 'teal') end
  end)

  it('ends the node if the disk fails a write, and answers nobody', function()
    start_odd(1)
    local name = 'fails' .. meet(1, 'fails')
    p:wait('it ends', function() return exists 'n1.ended' end)
    assert.is_true(logs(1, 'Input/output error'))
    assert.is_false(exists(name .. '.status') and p:read(name .. '.status') == '0\n')
  end)

  for _, word in ipairs { 'hangs', 'sleeps' } do
    it(('answers no command before its write has ended, and all else meanwhile, if the write %s'):format(word), function()
      start_odd(1)
      local name = word .. meet(1, word)
      p:says('query kv.get --read stale ' .. name, 5, 'NOT_FOUND')
      assert.equal('', p:read(name .. '.said'))
      P.sh('kill ' .. p.pids[1].pid)
      p:wait('it takes the signal', function() return logs(1, 'signal 15') end)
      p:write('aio1', '')
      p:wait('it ends', function() return exists 'n1.ended' end)
      assert.is_true(logs(1, 'this node has ended'))
    end)
  end

  it('lets its clients go, and takes a second signal, if io_submit sleeps for longer than an ending node waits', function()
    start_odd(1)
    local name = 'sleeps' .. meet(1, 'sleeps')
    P.sh('kill ' .. p.pids[1].pid)
    p:wait('it gives up', function() return logs(1, 'did not finish in time') end)
    p:wait('the client hears of it', function() return p:read(name .. '.said'):find 'the connection was closed' end)
    P.sh('kill ' .. p.pids[1].pid)
    p:wait('it ends', function() return exists 'n1.ended' end)
    assert.is_true(logs(1, 'second signal'))
  end)

  it('goes on leading while io_submit sleeps, and comes back afterwards', function()
    start_odd(3)
    local leader = tonumber(p:says('status --json', 0):match '"leader":(%d)')
    answered('sleeps' .. meet(leader, 'sleeps')) -- the followers are a majority
    p:says('bench --each --keys 300 --clients 3 --pipeline 2', 0)
    p:says('call kv.set colour teal', 0)
    p:says('query kv.get colour' .. at(leader % 3 + 1), 0, 'teal')
    local before = loop_writes(leader)
    p:write('aio' .. leader, '')
    p:wait('its loop writes again', function()
      p:says('bench --each --keys 20 --clients 1 --pipeline 1', 0)
      return loop_writes(leader) > before + 1
    end)
    for id = 1, 3 do p:stop(id, 'KILL') end
    p:says('log cat ' .. p:path('n' .. leader), 0, 'colour')
  end)
end)

describe('a second write on a slow disk', function()
  -- A held write reads the word all the time, so the file must never be empty.
  local function say(word)
    p:write('word', word)
    assert(os.rename(p:path 'word', p:path 'aio1'))
  end

  -- The disk has ended the write of one command, and not that of the one before it. -> the names of both
  -- Now and then another job of the log comes between the two, which then go one after the other.
  local function overtake()
    local sent, first, second = 0, nil, nil
    start_odd(1, 'slow', 60000) -- a leader may step down if its disk hangs for that long
    p:wait('a write begins beside another', function()
      say 'slow'
      local before = loop_writes(1)
      p:wait('the loop has met the disk', function() return p:says('call kv.set colour teal', 0) and loop_writes(1) > before end)
      sent = meet(1, 'overtaken', sent)
      first, second = 'overtaken' .. sent, 'second' .. sent
      -- An earlier seal may have overlapped a command. No seal is written while the first command is held.
      local last, overlapped = metric(1, 'last_index'), metric(1, 'log_overlapped_writes_total')
      p:background(('call kv.set %s teal --timeout 60000'):format(second), second)
      p:wait('it is proposed', function() return metric(1, 'last_index') > last end)
      return metric(1, 'log_overlapped_writes_total') > overlapped
    end)
    p:wait('it is on the disk', function() return P.sh(('grep -q %s %s'):format(second, p:path 'n1/log-00000001')) == 0 end)
    p:says('query kv.get --read stale ' .. second, 5, 'NOT_FOUND')
    assert.same({ '', '' }, { p:read(first .. '.said'), p:read(second .. '.said') })
    return first, second
  end

  for _, case in ipairs { { 'slow', 'has ended' }, { 'busy', 'is left to the thread' } } do
    it('is answered when the first ' .. case[2], function()
      local names = { overtake() }
      say(case[1])
      for _, name in ipairs(names) do answered(name) end
      p:stop(1, 'KILL')
      start(1)
      p:ready()
      for _, name in ipairs(names) do p:says('query kv.get ' .. name, 0, 'teal') end
    end)
  end

  it('goes with the first, if the node is killed before that is written', function()
    local _, second = overtake()
    p:stop(1, 'KILL')
    p:says('log verify ' .. p:path 'n1', 0)
    start(1)
    p:ready()
    p:says('query kv.get colour', 0, 'teal')
    p:says('query kv.get ' .. second, 5, 'NOT_FOUND')
  end)

  it('does not begin if io_submit has slept for the first', function()
    start_odd(1, 'slow', 60000)
    p:wait('the loop has met the disk', function() return p:says('call kv.set colour teal', 0) and loop_writes(1) > 0 end)
    local first = 'sleeps' .. meet(1, 'sleeps')
    local last, overlapped = metric(1, 'last_index'), metric(1, 'log_overlapped_writes_total')
    p:background('call kv.set second teal --timeout 60000', 'second')
    p:wait('it is proposed', function() return metric(1, 'last_index') > last end)
    say 'hangs'
    p:wait('io_submit has returned', function() return exists 'aio1.hangs' end)
    p:says('query kv.get --read stale second', 5, 'NOT_FOUND')
    assert.equal(overlapped, metric(1, 'log_overlapped_writes_total'))
    say 'slow'
    for _, name in ipairs { first, 'second' } do answered(name) end
  end)

  it('is not answered if the first fails', function()
    local _, second = overtake()
    say 'fails'
    p:wait('it ends', function() return exists 'n1.ended' end)
    assert.is_false(exists(second .. '.status') and p:read(second .. '.status') == '0\n')
  end)
end)
