-- Files that operators keep in and around a data directory: foreign files, hard links, open readers and symbolic links.
local P = require 'spec.support.processes'

local p

before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

local function sh(command)
  local status, said = P.sh(('cd %s && { %s; } 2>&1'):format(p.dir, command))
  assert.equal(0, status, said)
  return said
end

local function start(words, machine)
  p:start(1, 'n1', ('--machine %s --cluster %s %s'):format(machine or 'examples/kv.lua', p.line, words or ''))
  p:ready()
end

local function exists(name) return P.sh('test -e ' .. p:path(name)) == 0 end

describe('foreign files in a data directory', function()
  local names = 'log-20260131 log-20260201 log-00000099 log-0000000A log-+0000002 log-00000001.bak log-free-20260131 log-new-20260131 '
    .. 'snapshot-old snapshot-2026013112000000 past-log-old notes.txt'
  local function fingerprint() return sh(('cd n1 && cksum %s log-00000077 log-31012026 && ls -d log-00000055/kept'):format(names)) end

  it('are named, and stay as they are through a start, a repair and a recover', function()
    start()
    p:says('call kv.set colour teal', 0)
    p:says('snapshot', 0)
    p:stop(1)
    sh(('cd n1 && for name in %s; do echo "a line of $name" > $name; done'):format(names))
    sh('cd n1 && cp log-00000001 log-00000077 && : > log-31012026 && mkdir -p log-00000055/kept lost+found')
    local before = fingerprint()
    p:says('log verify ' .. p:path 'n1', 0, 'all intact', 'foreign files', 'log-00000077')
    sh('printf damage | dd of=n1/log-00000001 bs=1 seek=4200 conv=notrunc')
    start()
    assert.is_false(exists 'n1/log-00000001') -- it was repaired
    assert.matches('foreign files, which this node ignores: [^\n]*log%-00000055/[^\n]*log%-20260131', p:read 'n1.log')
    p:wait('doctor names them', function() return select(2, p:run 'doctor'):find('log-20260131', 1, true) end)
    p:stop(1)
    p:says('recover --force-new-cluster --data ' .. p:path 'n1', 0)
    start()
    p:says('query kv.get colour', 0, 'teal')
    assert.equal(before, fingerprint())
  end)

  it('keep their bytes if they have the name of the next file of the log', function()
    start()
    p:stop(1)
    p:write('n1/log-00000002', 'a rotated log\n')
    start()
    p:says('bench kv.set k{n} {value} --each --keys 180 --size 100000 --clients 1 --pipeline 4', 0)
    assert.equal('a rotated log\n', p:read 'n1/log-00000002.foreign')
    p:stop(1)
    p:says('log verify ' .. p:path 'n1', 0, 'all intact', 'log-00000002.foreign')
  end)

  it('make restore refuse the directory, even if their names resemble snapshots', function()
    start()
    sh 'mkdir target'
    p:says('backup ' .. p:path 'target/snapshot-old', 0)
    local status, said = p:run(('restore %s --data %s'):format(p:path 'target/snapshot-old', p:path 'target'))
    assert.matches('not empty: file snapshot-old', said, 1, true)
    assert.is_true(status ~= 0 and exists 'target/snapshot-old')
  end)
end)

describe('a file that the node deletes or recycles', function()
  it('keeps its bytes for a hard link and for an open reader', function()
    start '--snapshot-keep 0 --past-bytes off'
    local function write_a_segment() p:says('bench kv.set k{n} {value} --each --keys 180 --size 100000 --clients 1 --pipeline 4', 0) end
    local function compact(segment)
      p:says('snapshot', 0)
      p:wait('compaction', function() return not exists(('n1/log-%08x'):format(segment)) end)
    end
    local function snapshot() return (sh 'ls n1/snapshot-* | tail -n 1'):match '%S+' end
    local function wait_until_deleted(name) p:wait(name, function() return not exists(name) and not exists 'n1/snapshot.old' end) end
    write_a_segment()
    sh 'ln n1/log-00000001 linked-log && cp linked-log copied-log'
    compact(1)
    local linked = snapshot()
    sh(('ln %s linked-snapshot && cp linked-snapshot copied-snapshot'):format(linked))
    write_a_segment()
    local log, log_bytes = assert(io.open(p:path 'n1/log-00000002', 'rb')), p:read 'n1/log-00000002'
    compact(2)
    wait_until_deleted(linked)
    local opened = snapshot()
    local reader, bytes = assert(io.open(p:path(opened), 'rb')), p:read(opened)
    write_a_segment()
    compact(3)
    wait_until_deleted(opened)
    sh 'cmp linked-log copied-log && cmp linked-snapshot copied-snapshot'
    assert.is_true(#bytes > 4e6 and reader:read '*a' == bytes)
    assert.is_true(log:read '*a' == log_bytes)
    reader:close()
    log:close()
  end)
end)

describe('a symbolic link', function()
  it('to a key file stays, and its target is created, rotated and retired with the same mode', function()
    sh 'mkdir keys && ln -s keys/second first && ln -s real keys/second'
    p:says('key new ' .. p:path 'first', 0)
    sh 'chmod 640 keys/real'
    for _, step in ipairs { { 'rotate', 2 }, { 'retire', 1 } } do
      p:says(('key %s %s'):format(step[1], p:path 'first'), 0)
      sh 'test -L first -a -L keys/second'
      assert.equal(('%d\n640\n'):format(step[2]), sh 'grep -c "BEGIN PRIVATE" keys/real && stat -c %a keys/real')
    end
    sh 'ln -s loop loop'
    p:says('key new ' .. p:path 'loop', 1, 'symbolic links')
  end)

  it('may name the data directory, a service and a backup', function()
    sh 'mkdir volume release backups && ln -s volume n1 && ln -s release/app.lua current.lua && ln -s backups/today latest'
    p:write('release/words.lua', "return { greeting = 'hello' }")
    p:write('release/app.lua', [[local words = require 'words'
      return { name = 'app', version = 1, state = {}, queries = { greet = { run = function() return words.greeting end } } }]])
    start('', p:path 'current.lua')
    p:says('query app.greet', 0, 'hello')
    p:write('backups/today.part', 'not ours')
    p:says('backup ' .. p:path 'latest', 0)
    p:says('snapshot inspect ' .. p:path 'backups/today', 0)
    assert.equal('not ours', sh 'test -L latest -a -L n1 -a -e volume/identity && cat backups/today.part')
  end)

  it('in --http-files is followed as in a ConfigMap, but not out of the folder', function()
    sh [[mkdir -p site/..2026/css site-secrets && echo page > site/..2026/index.html && echo style > site/..2026/css/a.css &&
      echo secret > site-secrets/key && cd site && ln -s ..2026 ..data && ln -s ..data/index.html ..data/css . && ln -s . again &&
      ln -s ../site-secrets/key leak && ln -s ../site-secrets folder && ln -s nowhere dangling]]
    start('--http-files ' .. p:path 'site')
    local function get(name) return sh(('curl -s --noproxy "*" -w "%%{http_code}" http://127.0.0.1:%d/files/%s'):format(p.ports[1], name)) end
    assert.same({ 'page\n200', 'style\n200' }, { get 'index.html', get 'css/a.css' })
    for _, name in ipairs { 'leak', 'folder/key', '..data/index.html' } do assert.matches('404$', get(name)) end
    assert.matches('site/folder is a symbolic link that leads out of the folder', p:read 'n1.log', 1, true)
  end)
end)
