-- spec/support/system_calls.lua: a spec's own process in which system calls fail (system_calls.c), and a real directory there.
--
--   system_calls.run('spec/support/broken_disk.lua', 'log')    what that script printed, run by LuaJIT with the calls preloaded
--
-- In such a process `system_calls.C` has calls_begin, calls_fail, ...; all is at rest until calls_begin(true).
local ffi = require 'ffi'
local compiler = require 'spec.support.compiler'
local system_calls = { C = ffi.C }

ffi.cdef [[
void calls_begin(bool on);
unsigned calls_count(void);
void calls_fail(unsigned number, int error);        /* the call with this number, once */
void calls_fail_next(const char *name, int error);  /* the next one of this name */
void calls_stop(unsigned number);                   /* the process ends within it: nothing succeeds until calls_begin */
void calls_direct(unsigned bytes);                  /* O_DIRECT takes multiples of so many; 0: there is none */
void calls_power_loss(void);                        /* what is not durable is gone */
const char *calls_failed(void);                     /* "write /tmp/x/log-00000001" */
const char *calls_synced(void);                     /* inodes of the directories that were synced, each between two blanks */
]]

function system_calls.run(script, ...)
  local core = require 'spec.support.core'
  local library = core.build .. '/system_calls.so'
  compiler.library(library, 'spec/support/system_calls.c')
  local preload = (core.preloaded .. ' ./' .. library):gsub('^ ', '')
  local command = ("LD_PRELOAD='%s' luajit %s %s 2>&1 </dev/null; echo \"#!$?\""):format(preload, script, table.concat({ ... }, ' '))
  local pipe = assert(io.popen(command))
  local text = pipe:read('*a')
  pipe:close()
  local said, status = text:match('^(.*)#!(%d+)\n$')
  return status == '0' and said or said .. 'ended with ' .. status
end

return system_calls
