-- unshare -rn luajit spec/support/hold_network.lua: starts the loopback of a new network namespace, prints its own process id, and keeps
-- the namespace alive until its input ends. `make test` has no `ip` for this.
local ffi = require 'ffi'

ffi.cdef [[
int socket(int domain, int type, int protocol);
int ioctl(int fd, unsigned long request, ...);
int getpid(void);
]]

local AF_INET, SOCK_DGRAM, SIOCSIFFLAGS, IFF_UP = 2, 2, 0x8914, 1

local request = ffi.new('struct { char name[16]; short flags; char rest[22]; }', { name = 'lo', flags = IFF_UP })
assert(ffi.C.ioctl(ffi.C.socket(AF_INET, SOCK_DGRAM, 0), SIOCSIFFLAGS, request) == 0, 'the loopback cannot be started')
print(ffi.C.getpid())
io.stdout:flush()
io.read '*a'
