-- spec/support/processes.lua: real nodes and the command line, in a directory that is taken away.
local ffi = require 'ffi'
local closed_port = require 'spec.support.closed_port'
local needs = require 'spec.support.needs'
local progress = require 'spec.support.progress'
local sh = require 'spec.support.sh'
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
-- The build that runs as a node. `make test-more` names the one with sanitizers here, and keeps the release for commands, which start faster.
local NODE_BUILD = os.getenv 'TIDELOCK_NODE_BUILD' or os.getenv 'TIDELOCK_BUILD' or 'build/release'

ffi.cdef [[
int open(const char *path, int flags, ...);
int close(int fd);
int usleep(unsigned microseconds);
int fcntl(int fd, int command, ...);
void (*signal(int number, void (*handler)(int)))(int);
]]

local P = { BIN = BIN, NODE_BUILD = NODE_BUILD, SANITIZED = NODE_BUILD:find 'asan' ~= nil, sh = sh }
P.__index = P

-- Waits until a file exists. A loop in the shell would start a process for each pause. -> its contents
local function await_file(path)
  while true do
    local file = io.open(path)
    if file then
      local text = file:read '*a'
      file:close()
      return text
    end
    ffi.C.usleep(3000)
  end
end

-- Waits until a shell has written a number to the file. -> that number
local function await_number(path)
  while true do
    local number = tonumber(await_file(path))
    if number then return number end
    ffi.C.usleep(1000)
  end
end

-- Makes each process that opens the file wait until P.release, for as long as the kernel lets a lease last (45 s).
-- -> a descriptor; nil: no leases here
function P.hold(path)
  local O_RDWR, O_CLOEXEC, F_SETLEASE, F_WRLCK, SIGIO = 2, 0x80000, 1024, 1, 29
  ffi.C.signal(SIGIO, ffi.cast('void (*)(int)', 1)) -- ignored: it says that somebody waits
  local fd = ffi.C.open(path, O_RDWR + O_CLOEXEC)
  if ffi.C.fcntl(fd, F_SETLEASE, ffi.new('int', F_WRLCK)) == 0 then return fd end
  ffi.C.close(fd)
end

function P.release(fd) ffi.C.close(fd) end

-- Returns the binary of the previous release, which `make released` builds.
function P.released(version)
  needs.check(version)
  local path = ('build/released/%s/tidelock'):format(assert(needs.COMMITS[version], 'specs run only the release ' .. needs.LATEST))
  assert(sh('test -x ' .. path) == 0, 'the release is not built: make released')
  return path
end

-- The start of a command that runs the rest in new user, network, mount and process namespaces. A shell is process 1 there, because
-- the timeout of coreutils 9.10 fails in that place.
P.APART = [[unshare -rnmp --fork --kill-child --mount-proc sh -c '"$@"; exit' sh ]]

-- Containers and chroots without /dev/pts cannot make a pseudo-terminal.
function P.has_terminals() return sh 'script -qec true /dev/null < /dev/null > /dev/null 2>&1' == 0 end

-- The election timeout is the default one, because a busy machine stalls a node for longer than a short one. Nodes would then elect another
-- leader, end streams and report each other as down. The first election does not wait for it, nor does the one after a leader has ended.
local TIMES = '--heartbeat 20 --election 1000'

function P.new(nodes)
  local dir = select(2, sh('mktemp -d')):gsub('%s', '')
  local self = setmetatable({ dir = dir, ports = {}, pids = {}, begun = {}, binary = BIN, times = TIMES }, P)
  local line = {}
  for id = 1, nodes or 3 do
    self.ports[id] = closed_port()
    line[id] = ('%d=127.0.0.1:%d'):format(id, self.ports[id])
  end
  self.line = table.concat(line, ',')
  return self
end

-- Returns --port for dev, with free ports for three nodes and the user's page. Another spec could have the default ports.
function P.dev_port()
  local find = "local sys = require 'tidelock.sys' local port repeat port = sys.free_port() "
    .. 'until port < 65000 and sys.listen(port + 1) and sys.listen(port + 2) and sys.listen(port + 9) print(port)'
  return '--port ' .. select(2, sh(('%s run -e "%s"'):format(P.BIN, find))):match '%d+'
end

function P:path(name) return self.dir .. '/' .. name end

-- Writing the same bytes again does not truncate the file, because a node that is starting may be reading it.
function P:write(name, bytes)
  self.written = self.written or {}
  local old = self.written[name] == bytes and io.open(self:path(name), 'rb')
  local same = old and old:read '*a' == bytes
  if old then old:close() end
  self.written[name] = bytes
  local file = assert(io.open(self:path(name), same and 'r+b' or 'wb'))
  file:write(bytes)
  file:close()
  return self:path(name)
end

function P:read(name)
  local file = assert(io.open(self:path(name), 'rb'))
  local bytes = file:read('*a')
  file:close()
  return bytes
end

-- Adds --trust-local to the words of `tidelock start`, unless they say whom to trust.
function P.trust(words)
  local is_told = words:find '%-%-insecure' or words:find '%-%-trust%-local'
  local is_closed = (words:find '%-%-key' or words:find '%-%-tls%-ca') and not words:find '%-%-allow%-plain'
  return (is_told or is_closed) and words or '--trust-local ' .. words
end

P.mark_as_founder = require 'spec.support.founder'

-- Starts node `id` on directory `name`, with more words for `tidelock start`, by `self.binary` (this build's). `self.times`: how soon nodes
-- look for another leader. A shell waits for the node's end and leaves its exit status in NAME.ended: only who waits for a process
-- knows that all of it is gone.
-- Unless `self.as_typed` is set, a node of this build trusts this machine, and founds its cluster without `tidelock init`, as in a script.
function P:start(id, name, words)
  if not (self.as_typed or self.binary:find 'released/') then
    words = P.trust(words or '')
    if words:find '%-%-cluster[ =]' and not words:find '%-%-cluster%-id' then P.mark_as_founder(self:path(name)) end
  end
  local pid, ended = self:path(name .. '.pid'), self:path(name .. '.ended')
  os.remove(pid)
  os.remove(ended)
  io.open(self:path(name .. '.log'), 'a'):close() -- there before anybody reads it
  if self.binary == BIN and not self.checks_code then -- many services here are faulty or slow on purpose
    words = (words or ''):gsub('%-%-machine', '--accept check@1 %0', 1)
  end
  local binary = self.binary:gsub(BIN:gsub('%p', '%%%0') .. '$', NODE_BUILD .. '/tidelock')
  sh(('(%s start --id %d --data %s --listen 127.0.0.1:%d %s %s 2>> %s & echo $! > %s; wait $!; echo $? > %s) '
    .. '> /dev/null 2>&1 & true'):format(binary, id, self:path(name), self.ports[id], self.times,
    words or '', self:path(name .. '.log'), pid, ended))
  self.pids[id] = { pid = await_number(pid), ended = ended, has_status = true }
end

-- A node may have ended by itself. Then its process id may be another process's.
function P:stop(id, signal)
  local one = self.pids[id]
  self.pids[id] = nil
  if not one then return end
  progress.action('the stop of node ' .. id)
  sh(('test -e %s || kill -%s %d'):format(one.ended, signal or 'TERM', one.pid))
  if one.has_status then await_number(one.ended) else await_file(one.ended) end -- the file is empty for a moment
end

-- Stops processes by SIGSTOP, and waits until none of their threads runs.
function P.pause(...) assert(sh('sh spec/support/pause.sh ' .. table.concat({ ... }, ' ')) == 0) end

-- Ends all that runs still: the nodes, and what was begun in the background.
function P:close()
  for id in pairs(self.ports) do self:stop(id, 'KILL') end
  for status, group in pairs(self.begun) do
    sh(('while ! test -e %s; do kill -KILL -%d 2> /dev/null; sleep 0.02; done'):format(status, group))
  end
  sh('rm -rf ' .. self.dir)
end

-- Runs tidelock with words -> exit status, what it wrote on both streams
function P:run(words, before)
  progress.action('tidelock ' .. words)
  local to = {}
  for id, port in ipairs(self.ports) do to[id] = '127.0.0.1:' .. port end
  return sh(('%sTIDELOCK_TO=%s timeout 600 %s %s 2>&1'):format(before or '', table.concat(to, ','), self.binary, words))
end

-- Begins tidelock with words; what it writes goes to the file NAME.said, and at its end its exit status to NAME.status. `timeout` makes a
-- process group of its own, which close() ends. environment: "NAME=VALUE "
function P:background(words, name, environment)
  if words:find '^dev ' and not words:find '%-%-port' then words = words .. ' ' .. P.dev_port() end
  local group, status = self:path(name .. '.group'), self:path(name .. '.status')
  os.remove(group)
  os.remove(status)
  self:write(name .. '.said', '') -- there before anybody reads it
  -- The shell starts a background job with SIGINT and SIGQUIT ignored, and the timeout of coreutils 9.10 leaves them so.
  local before = '(' .. (environment or '') .. 'env --default-signal=INT,QUIT '
  self:run(('%s > %s 2>&1 & echo $! > %s; wait $!; echo $? > %s) > /dev/null 2>&1 & true'):format(words,
    self:path(name .. '.said'), group, status), before)
  self.begun[status] = await_number(group)
end

-- Gives a call or a query a minute instead of 5 s, which a busy machine can exceed. In a session or a live query, the timeout also decides
-- when the client tries another node, so those keep theirs.
local function with_long_timeout(words)
  local command, rest = words:match '^(%l+) ([%w_]+%.[%w_].*)'
  if command ~= 'call' and command ~= 'query' then return words end
  for _, option in ipairs { '--timeout', '--session', '--live' } do
    if rest:find(option, 1, true) then return words end
  end
  return ('%s --timeout 60000 %s'):format(command, rest)
end

-- Expects the status, and each text somewhere in what was written. -> what was written
function P:says(words, status, ...)
  if status == 0 then words = with_long_timeout(words) end -- an expected failure may have to wait for the timeout
  local got, said = self:run(words)
  if got ~= status then error(('%s: exit %d, not %d\n%s'):format(words, got, status, said), 2) end
  for _, text in ipairs { ... } do
    if not said:find(text, 1, true) then error(('%s\nwanted: %s\nsaid:   %s'):format(words, text, said), 2) end
  end
  return said
end

-- Works like `says`, for a command that has no effect, and whose short time-out is part of the test. A node that stands still at the wrong
-- moment gives it no answer, or no reason to print. Then it runs again, ten times at most. Any other wrong status fails at once.
function P:says_in_time(words, status, ...)
  for _ = 1, 9 do
    local got, said = self:run(words)
    local whole = got == status
    if not whole and not said:find('no answer: ', 1, true) then error(('%s: exit %d, not %d\n%s'):format(words, got, status, said), 2) end
    for _, text in ipairs { ... } do whole = whole and said:find(text, 1, true) end
    if whole then return said end
  end
  return self:says(words, status, ...)
end

-- Until `condition` is true; fails after a minute, which a machine that is busy with other specs does not need. Most conditions start a
-- process, so the pauses grow from 50 to 200 ms.
function P:wait(what, condition)
  progress.action('the wait for ' .. what)
  local ends, pause = os.time() + 60, 50000
  repeat
    if condition() then return end
    ffi.C.usleep(pause)
    pause = math.min(pause + 10000, 200000)
  until os.time() > ends
  local logs = select(2, sh(('tail -n 5 %s/*.log %s/*.said 2> /dev/null'):format(self.dir, self.dir)))
  error('not in time: ' .. what .. '\n' .. logs, 2)
end

-- Reads a stream with curl. steps: texts that must come, one after another, each as { text, action }; an action runs once its text is there.
-- -> what had come when the last text was there
function P:stream(words, steps)
  local at, name = 1, self:path 'stream'
  os.remove(name .. '.ended')
  self:write('stream', '')
  sh(('(curl -sS -N -m 120 %s > %s 2>&1 & echo $! > %s.pid; wait $!; touch %s.ended) > /dev/null 2>&1 & true'):format(words, name, name, name))
  local function ended() return io.open(name .. '.ended') end
  for _, step in ipairs(steps) do
    self:wait('in a stream: ' .. step[1], function()
      local over, _, last = ended(), self:read('stream'):find(step[1], at, true)
      at = last and last + 1 or at
      return last or over and error(('the stream ended before %q: %s'):format(step[1], self:read 'stream'), 0)
    end)
    if step[2] then step[2]() end
  end
  sh(('test -e %s.ended || kill $(cat %s.pid) 2> /dev/null'):format(name, name))
  await_file(name .. '.ended')
  return self:read 'stream'
end

-- Makes node `id` the leader. On a busy machine it may not take over in time: that is refused as having had no effect, and asked again.
-- -> what the command wrote
function P:transfer(id)
  local status, said
  self:wait('a transfer to node ' .. id, function()
    status, said = self:run('transfer --timeout 60000 ' .. id)
    return status == 0 or status ~= 6 and error(said, 0)
  end)
  return said
end

-- Until a leader is known everywhere, and the service is there.
function P:ready()
  local status, said = self:run('status --wait --timeout 60000')
  if status ~= 0 then error(said .. select(2, sh('tail -n 5 ' .. self.dir .. '/*.log')), 2) end
end

-- Copies the directory of a running node. cp fails if the node renames a file meanwhile, so it is repeated.
function P:copy_running(from, to)
  self:wait('a copy of ' .. from, function() return sh(('rm -rf %s && cp -r %s %s 2>&1'):format(to, from, to)) == 0 end)
end

-- Waits until the running nodes have applied the seal of the last write. key: the file of the cluster's key -> the last index of the log
function P:sealed(key)
  local clients = {}
  for id in pairs(self.pids) do
    clients[#clients + 1] = ('new("127.0.0.1:%d", { key = %s })'):format(self.ports[id], key and ('%q'):format(key) or 'nil')
  end
  local script = 'local new = require "tidelock.client".new print(dofile "spec/support/sealed.lua"(%s))'
  return tonumber(self:says(("run -e '%s'"):format(script:format(table.concat(clients, ', '))), 0))
end

return P
