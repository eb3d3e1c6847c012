-- Commands under a slow name server (src/cli/bind_socket.c).
local P = require 'spec.support.processes'
local core = require 'spec.support.core'

local RESOLVER = [[
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **list)
{
    typeof(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (host != NULL && strcmp(host, "slow.test") == 0 && write(2, "lookup ", 7) > 0) {
        usleep(250000);
        host = "127.0.0.1";
    }
    return real(host, service, hints, list);
}
]]

local SCRIPT = [[
local sys = require 'tidelock.sys'
local port, held = sys.hold_port()
local listener = assert(sys.listen(port))
local function connect() io.stderr:write(sys.connect('slow.test', port, 30) and 'connected ' or 'failed ') end
connect()
connect()
listener:close()
connect()
connect()
held:close()
]]

describe('a command', function()
  it('repeats a slow lookup only after its address has failed', function()
    local p = P.new(0)
    finally(function() p:close() end)
    local source, script = p:write('resolver.c', RESOLVER), p:write('script.lua', SCRIPT)
    local line = '$CC -std=gnu23 -shared -fPIC -o %s.so %s -ldl && LD_PRELOAD=%s.so %s/tidelock run %s 2>&1'
    local pipe = assert(io.popen(line:format(source, source, source, core.build, script)))
    local output = pipe:read '*a'
    pipe:close()
    assert.equal('lookup connected connected failed lookup failed ', output)
  end)
end)
