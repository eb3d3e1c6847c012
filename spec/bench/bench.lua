-- bench.lua: runs `tidelock bench` with words of the shell -> its result as a table. Raises an error if a request failed.
local sys, json, measure = require 'tidelock.sys', require 'tidelock.json', require 'measure'

return function(words)
  local said = measure.output(('%s bench --json %s'):format(sys.exe(), words))
  local read, result = pcall(json.decode, said)
  if not read or not result.requests_s or result.failed > 0 then error(('bench %s: %s'):format(words, said), 0) end
  return result
end
