-- A program's own disk and transport: the examples, the conformance tests, and nodes that run on them. The cases are in
-- spec/live/embedded/seams.c. That program has AddressSanitizer, which also reports what the library leaks.
-- Needs: tools
local P = require 'spec.support.processes'

local p

local function sh(command)
  local status, said = P.sh('(' .. command .. ') 2>&1')
  assert.equal(0, status, said)
  return said
end

local function compile(name, source, flags)
  sh(('$CC -Wall -Wextra -Werror -pthread %s -Isrc/library -Iexamples/embed -o %s %s -L%s -Wl,-rpath,$(realpath %s) -ltidelock')
    :format(flags, p:path(name), source, P.BIN:match '(.*)/', P.BIN:match '(.*)/'))
end

local function holds(words) assert.equal('', sh(('cd %s && timeout 900 ./seams %s'):format(p.dir, words))) end

describe('libtidelock with the program\'s disk and transport', function()
  setup(function()
    p = P.new(0)
    compile('seams', 'spec/live/embedded/seams.c', '-fsanitize=address')
  end)
  teardown(function() p:close() end)

  it('runs the example of three nodes without a file, a port or a name lookup', function()
    compile('in_memory', 'examples/embed/in_memory.c', '-std=c99')
    assert.equal('null\n"teal"\n', sh(('cd %s && timeout 120 strace -f --seccomp-bpf -qq -o calls -e trace=%s ./in_memory init')
      :format(p.dir, '%file,socket,socketpair,bind,connect,io_setup')))
    local after_loading, unexpected = assert(p:read('calls'):match('socketpair.*')), {}
    for line in after_loading:gmatch '\n%d+ +(%l[^\n]*)' do
      -- glibc names threads, reads some settings of the kernel, and asks about stdout.
      local of_glibc = line:find '"/proc/self/task/%d+/comm"' or line:find '"/sys/' or line:find '"/proc/sys/' or line:find '%(1, ""'
        or line:find '"/proc/stat"' -- to count the cores, in a chroot without /sys
      if not (of_glibc or line:find '^socketpair') then unexpected[#unexpected + 1] = line end
    end
    assert.same({}, unexpected)
  end)

  it('runs the example that grows, deploys and replaces a member under writes', function()
    assert.is_true(tonumber(sh 'wc -l < examples/embed/grow.c') < 130)
    compile('grow', 'examples/embed/grow.c', '-std=c99')
    assert.equal('node 2: version 2, 0 lost\nnode 3: version 2, 0 lost\nnode 4: version 2, 0 lost\n',
      sh(('timeout 200 %s init'):format(p:path 'grow')))
  end)

  for _, case in ipairs {
    { 'join', 'joins when invited, tells a new address, and says why it is refused' },
    { 'roles', 'reports each new leader' },
    { 'code', 'deploys a new version, and reports a service of the options that is not the deployed one' },
    { 'backup', 'backs up to a disk, and restores from there unless the file is damaged' },
    { 'disk_check', 'passes the example disk, and names the rule that each broken disk breaks' },
    { 'transport_check 0 1 2 3', 'passes a relaying transport, and names the rule that each broken one breaks' },
    { 'transport_check 4', 'catches a transport that does not pass a close on #long' },
    { 'small_table', 'needs only the required functions of a disk, and refuses a table without them' },
    { 'clients', 'serves a client that tidelock_accept hands in, and closes the socket once the node has stopped' },
    { 'power_failure', 'keeps snapshots and acknowledged writes when all nodes lose what was not synced' },
    { 'catch_up', 'compacts the log of a small disk, and sends a snapshot to a member that was away #long' },
    { 'failing_leader', 'stops a leader whose disk fails, ends its requests, and continues on the other nodes' },
    { 'full_disk', 'stops when its log meets a full disk, and starts again once there is space' },
    { 'each_read', 'blames the disk, and not the files, when any read of a start fails' },
    { 'each_operation 1000000 0 29', 'says why it stops, and loses nothing, when the disk fails from some operation on' },
    { 'each_operation 1000000 0 1', 'says why it stops, and loses nothing, when the disk fails from any operation on #long' },
    { 'each_operation 1 0 1', 'loses nothing when any single operation fails #long' },
  } do
    it(case[2], function() holds(case[1]) end)
  end

  it('requires the key of members, and TLS of clients, on these streams', function()
    p:says('key new ' .. p:path 'one.key', 0)
    p:says('key new ' .. p:path 'other.key', 0)
    holds 'keys one.key other.key'
    holds 'join one.key'
  end)

  it('checks the name in a member\'s address against its certificate', function()
    sh(('cd %s && openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=DNS:one.test,DNS:two.test '
      .. '-keyout private.pem -out public.pem && cat private.pem public.pem > both.pem'):format(p.dir))
    holds 'certificates both.pem'
  end)
end)
