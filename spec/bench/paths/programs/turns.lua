-- turns.lua: the turns of a side in Lua. Each line of the input gives the seconds of one, and gets the CPU seconds of one call of `work`.
local now = require 'socket'.gettime

---@param work fun(): any
---@param check fun(result: any) gets the last result of each turn
return function(work, check)
  for seconds in io.lines() do
    local count, deadline, before = 0, now() + tonumber(seconds), os.clock()
    local result
    repeat
      count, result = count + 1, work()
    until now() >= deadline
    local used = os.clock() - before
    check(result)
    print(used / count)
    io.stdout:flush()
  end
end
