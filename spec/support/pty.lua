-- spec/support/pty.lua: runs a program on a pseudo-terminal, types keys, and waits for what it shows.
local ffi = require 'ffi'
local P = require 'spec.support.processes'

ffi.cdef [[
struct pty_poll { int fd; short events, revents; };
int pty_open(int flags) __asm__("posix_openpt");
int pty_unlock(int fd) __asm__("unlockpt");
const char *pty_name(int fd) __asm__("ptsname");
int pty_poll(struct pty_poll *fds, unsigned long count, int ms) __asm__("poll");
long pty_read(int fd, void *bytes, size_t size) __asm__("read");
long pty_write(int fd, const void *bytes, size_t size) __asm__("write");
]]
local C = ffi.C

local pty = {}
pty.__index = pty

local O_RDWR, O_NOCTTY, O_CLOEXEC, POLLIN, WAIT_SECONDS = 2, 0x100, 0x80000, 1, 60

-- Starts a shell command in a session of its own, on a terminal of 120 columns. p: of spec/support/processes.lua
function pty.start(p, command)
  local fd = C.pty_open(O_RDWR + O_NOCTTY + O_CLOEXEC)
  assert(fd >= 0 and C.pty_unlock(fd) == 0, 'no pseudo-terminal')
  local name = ffi.string(C.pty_name(fd))
  local script = p:write('pty.sh', ('stty cols 120 rows 40\ntrap : INT\nTERM=xterm %s\necho "exit $?."\n'):format(command))
  local self = setmetatable({ fd = fd, shown = '', at = 1 }, pty)
  self.held = C.open(name, O_RDWR + O_NOCTTY + O_CLOEXEC) -- until somebody has this end, reading the other one fails
  -- A shell has its background commands ignore INT.
  P.sh(('env --default-signal=INT setsid -c sh %s <> %s >&0 2>&0 & true'):format(script, name))
  return self
end

function pty:type(keys) assert(C.pty_write(self.fd, keys, #keys) == #keys) end

-- Types keys, and waits for each text to appear, one behind the other. -> all that was shown meanwhile
function pty:expect(keys, ...)
  local from, ends, bytes = self.at, os.time() + WAIT_SECONDS, ffi.new 'char[4096]'
  self:type(keys)
  for _, text in ipairs { ... } do
    while not self.shown:find(text, self.at, true) do
      if os.time() > ends then error(('the terminal does not show %q, but %q'):format(text, self.shown:sub(from)), 2) end
      local ready = C.pty_poll(ffi.new('struct pty_poll[1]', { { self.fd, POLLIN } }), 1, 1000) > 0
      self.shown = self.shown .. ffi.string(bytes, ready and math.max(0, tonumber(C.pty_read(self.fd, bytes, 4096))) or 0)
    end
    self.at = select(2, self.shown:find(text, self.at, true)) + 1
  end
  return self.shown:sub(from, self.at - 1)
end

-- Hangs up, which ends the program.
function pty:close()
  C.close(self.held)
  C.close(self.fd)
end

return pty
