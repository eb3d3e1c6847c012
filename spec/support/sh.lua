-- spec/support/sh.lua: runs a shell command. Standard error is captured only if the command redirects it.

---@param command string
---@return integer status
---@return string output what the command wrote to standard output
return function(command)
  local pipe = assert(io.popen(command .. '; echo "#!$?"'))
  local output, status = pipe:read('*a'):match('^(.*)#!(%d+)\n$')
  pipe:close()
  -- With an empty name, as on a full disk, a spec that clears its folder would clear the root directory.
  assert(status == '0' or not command:find '^mktemp', 'mktemp failed: check TMPDIR and the free space of its disk')
  return assert(tonumber(status), command), output
end
