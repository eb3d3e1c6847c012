-- A start that refuses a directory for its files changes none of them (replica/log/own_files.h). So the operator can take the mistake back.
local P = require 'spec.support.processes'

local p

local function sh(command)
  local status, said = P.sh(('cd %s && (%s) 2>&1'):format(p.dir, command))
  assert.equal(0, status, said)
  return said
end

-- Names and contents. LOCK only names the process that had the directory last.
local function files() return sh 'cd node && ls | grep -vx LOCK | xargs cksum' end

local function start(name, words)
  p:start(1, name, words)
  p:ready()
end

local function snapshot()
  p:says([[run -e "assert(require 'tidelock.client'.new():snapshot())"]], 0)
end

-- Makes a cluster of one with a snapshot after so many writes, and a write that only its log has.
local function serve(name, writes)
  start(name, '--machine examples/kv.lua --cluster ' .. p.line)
  for i = 1, writes do p:says(('call kv.set key%d %s'):format(i, name), 0) end
  snapshot()
  p:says('call kv.set last in-' .. name, 0)
  p:stop(1)
end

local function restore(from, name)
  p:says(('restore %s/snapshot-* --data %s'):format(p:path(from), p:path(name)), 0)
end

local function recover(name) p:says('recover --force-new-cluster --yes --data ' .. p:path(name), 0) end

-- Runs a command that must refuse the directory `node`, and leave it as it is.
local function refuses(words, status, ...)
  local before = files()
  local got, said = P.sh(('timeout 60 %s %s --data %s 2>&1'):format(p.binary, words, p:path 'node'))
  assert.equal(before, files(), said)
  assert.equal(status, got, said)
  for _, text in ipairs { ... } do assert.matches(text, said, 1, true) end
end

local function start_refuses(...) refuses('start --trust-local --id 1 --listen 127.0.0.1:' .. p.ports[1], 78, ...) end

local function has(value)
  start 'node'
  p:says('query kv.get last', 0, value)
  p:stop(1)
end

-- Copies the snapshot of another directory to the node. -> its name
local function copy_snapshot(from)
  local name = sh('ls ' .. from):match '%f[^\n%z]snapshot%-%x+'
  sh(('test ! -e node/%s && cp %s/%s node/'):format(name, from, name))
  return name
end

local function refuses_snapshot(from)
  local name = copy_snapshot(from)
  start_refuses('file identity and file ' .. name .. ' belong to different clusters', 'move it out of the directory')
  sh('rm node/' .. name)
end

setup(function()
  p = P.new(1)
  serve('own', 5)
  serve('longer', 12)
  serve('shorter', 1)
  restore('longer', 'restored')
end)
teardown(function() p:close() end)
before_each(function() sh 'rm -rf node && cp -a own node' end)
after_each(function() p:stop(1, 'KILL') end)

describe('a start changes no file when it refuses', function()
  for what, from in pairs { ['a newer snapshot of another cluster'] = 'longer', ['an older snapshot of another cluster'] = 'shorter',
    ['the snapshot of a restored directory'] = 'restored' } do
    it(what, function()
      refuses_snapshot(from)
      has 'in-own'
    end)
  end

  it('such a snapshot after a crash', function()
    start 'node'
    p:says('call kv.set last before-the-crash', 0)
    p:stop(1, 'KILL')
    sh 'echo unfinished > node/snapshot.new'
    refuses_snapshot 'longer'
    has 'before-the-crash'
  end)

  it('such a snapshot beside a damaged log, or none', function()
    sh 'LC_ALL=C sed -i s/in-own/in-0wn/ node/log-0*'
    refuses_snapshot 'longer'
    refuses_snapshot 'restored'
    sh 'rm node/log-*'
    refuses_snapshot 'longer'
    sh 'cp own/log-* node/'
    has 'in-own'
  end)

  it('a snapshot from before a recover, or of another recover', function()
    recover 'node'
    has 'in-own'
    refuses_snapshot 'own'
    refuses_snapshot 'restored'
    has 'in-own'
  end)

  it('the backup that its cluster was restored from, or another one that was restored', function()
    sh 'rm -r node'
    restore('own', 'node')
    start('node', '--cluster ' .. p.line)
    p:says('call kv.set last since', 0)
    p:stop(1)
    refuses_snapshot 'own'
    refuses_snapshot 'restored'
    has 'since'
  end)

  it('the log of another cluster', function()
    for _, from in ipairs { 'shorter', 'longer' } do
      sh(('cp %s/log-0* %s/committed node/'):format(from, from))
      start_refuses 'file identity and file log-00000001 belong to different clusters'
    end
    sh 'cp own/log-0* own/committed node/'
    has 'in-own'
  end)

  it('the identity of another cluster', function()
    sh 'cp longer/identity node/'
    start_refuses('belong to different clusters', "put this node's own identity back")
    sh 'cp own/identity node/'
    has 'in-own'
  end)

  it('a vote that is older than the log', function()
    has 'in-own'
    sh 'mv node/vote vote && cp own/vote node/'
    start_refuses 'file vote is of term'
    sh 'mv vote node/'
    has 'in-own'
  end)

  it('a directory without log and vote', function()
    sh 'rm node/log-* node/vote'
    start_refuses 'its log is gone'
  end)

  it('another id', function()
    refuses('start --trust-local --id 2 --listen 127.0.0.1:' .. p.ports[1], 78)
  end)
end)

describe('a snapshot of another cluster', function()
  it('is refused by recover, which changes no file', function()
    local name = copy_snapshot 'longer'
    refuses('recover --force-new-cluster --yes', 1, 'file identity and file ' .. name .. ' belong to different clusters')
  end)

  it('does no harm among the files of the past', function()
    local name = copy_snapshot 'longer'
    sh(('mv node/%s node/past-%s'):format(name, name))
    has 'in-own'
  end)
end)

describe('a restored snapshot', function()
  local function write_anew()
    sh 'rm -r node'
    restore('own', 'node')
    start('node', '--cluster ' .. p.line)
    p:says('call kv.set last since', 0)
    p:stop(1)
    local name = sh('ls node'):match 'snapshot%-%x+'
    local restored = p:read('node/' .. name)
    p:write('node/past-' .. name, restored)
    p:write('node/' .. name, restored:sub(1, -2)) -- its header still has the digest, so the node may write the file again
    has 'since'
    assert.is_true(restored ~= p:read('node/' .. name))
  end

  it('still counts as its own when the node has written it anew', function()
    write_anew()
    has 'since'
  end)

  it('counts then without the log, too, but another one does not', function()
    write_anew()
    sh 'rm node/log-*'
    refuses_snapshot 'restored'
    p:says('recover --force-new-cluster --drop-damaged --yes --data ' .. p:path 'node', 0)
    start 'node'
    p:says('query kv.get key5', 0, 'own')
  end)
end)
