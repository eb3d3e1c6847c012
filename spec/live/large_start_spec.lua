-- A start with a large state: what it takes of memory and page cache, and how it waits for a killed node that still has the directory.
local ffi = require 'ffi'
local P = require 'spec.support.processes'

ffi.cdef [[
long ptrace(int request, ...);
void *mmap(void *at, size_t size, int protection, int flags, int fd, long offset);
int munmap(void *at, size_t size);
int mincore(void *at, size_t size, unsigned char *pages);
int getpagesize(void);
int waitpid(int pid, int *status, int options);
]]

local p

after_each(function() p:close() end)

local SERVICE = [[
return { name = 'rows', version = 1, state = { rows = 'map' },
  commands = { fill = function(ctx, first) for i = first, first + 199 do ctx.db.rows:put(i, ('%09d'):format(i):rep(2000)) end end },
  queries = { get = function(ctx, i) return ctx.db.rows:get(i):sub(-9) end } }
]]

local function number_from(command) return tonumber((select(2, P.sh(command)))) end

-- How many bytes of a file are in the page cache.
local function cached(path)
  local PROT_READ, MAP_SHARED = 1, 1
  local size, page, fd = number_from('stat -c %s ' .. path), ffi.C.getpagesize(), ffi.C.open(path, 0)
  local mapped, pages, bytes = ffi.C.mmap(nil, size, PROT_READ, MAP_SHARED, fd, 0), ffi.new('uint8_t[?]', size / page + 1), 0
  assert.equal(0, ffi.C.mincore(mapped, size, pages))
  for i = 0, size / page - 1 do bytes = bytes + pages[i] % 2 * page end
  ffi.C.munmap(mapped, size)
  ffi.C.close(fd)
  return bytes
end

local function begin()
  p = P.new(1)
  p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('rows.lua', SERVICE), p.line))
  p:ready()
end

describe('a start with a large snapshot', function()
  it('reads it once, takes memory for the rows alone, and leaves the page cache as it is', function()
    begin()
    for i = 0, 24 do p:says('call rows.fill ' .. i * 200, 0) end -- 90 MB
    p:says('snapshot', 0)
    p:stop(1)
    local file = select(2, P.sh('ls ' .. p:path 'n1/snapshot-*')):gsub('%s', '')
    P.sh(('dd if=%s iflag=nocache count=0 status=none'):format(file))
    P.sh(('dd if=%s skip=21 bs=1M count=10 of=/dev/null status=none'):format(file)) -- some blocks come from the cache
    local before = cached(file)
    p:write('n1.log', '')
    p:start(1, 'n1')
    p:ready()
    for _, i in ipairs { 0, 1500, 4999 } do p:says('query rows.get ' .. i, 0, ('%09d'):format(i)) end
    assert.equal(1, select(2, p:read('n1.log'):gsub('reads its snapshot', '')))
    local peak_kib = number_from(("awk '/VmHWM/ { print $2 }' /proc/%d/status"):format(p.pids[1].pid))
    assert.is_true(peak_kib < 170000, peak_kib) -- the rows, one step of the heap, a file of the log, and the program
    assert.is_true(cached(file) < before + 30e6, cached(file))
  end)
end)

describe('a start directly after kill -9', function()
  local PTRACE_DETACH, PTRACE_SEIZE, PTRACE_O_TRACEEXIT, WALL = 17, 0x4206, 0x40, 0x40000000
  local function ptrace(request, pid, data) return ffi.C.ptrace(request, ffi.new('long', pid), nil, ffi.new('long', data)) == 0 end
  local function start_again()
    p:background(('start --trust-local --id 1 --data %s --listen 127.0.0.1:%d'):format(p:path 'n1', p.ports[1]), 'again')
  end

  it('waits for as long as the old process takes to end', function()
    begin()
    p:says('call rows.fill 0', 0)
    local old = p.pids[1].pid
    -- A traced process stops at its exit, with its files open, until the tracer lets it go.
    if not ptrace(PTRACE_SEIZE, old, PTRACE_O_TRACEEXIT) then return pending 'no process may be traced here' end
    P.sh('kill -9 ' .. old)
    ffi.C.waitpid(old, nil, WALL)
    start_again()
    p:wait('its first word', function() return p:read 'again.said' ~= '' end)
    ptrace(PTRACE_DETACH, old, 0)
    assert.matches(('pid %d on .* is exiting'):format(old), p:read 'again.said')
    p:ready()
    p:says('query rows.get 7', 0, '000000007')
  end)

  it('does not wait for a process that has ended, and whose parent has not asked for that', function()
    begin()
    local old = p.pids[1].pid
    local parent = number_from(("awk '/PPid/ { print $2 }' /proc/%d/status"):format(old))
    P.sh(('kill -STOP %d; until grep -q stopped /proc/%d/status; do sleep 0.01; done; kill -9 %d'):format(parent, parent, old))
    p:wait('its end', function() return number_from(("awk '/Threads/ { print $2 }' /proc/%d/status"):format(old)) == 1 end)
    start_again()
    p:wait('its first word', function() return p:read 'again.said' ~= '' end)
    P.sh(('kill -CONT %d; until test -e %s; do sleep 0.01; done'):format(parent, p.pids[1].ended))
    assert.matches('^[^\n]*listens on', p:read 'again.said')
  end)
end)
