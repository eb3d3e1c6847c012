-- The handler of the timer in which openresty.sh runs a script. It gives the script `arg` and the standard streams, and then ends nginx.
local ngx = rawget(_G, 'ngx')

-- The client must not fall back on LuaSocket, which would block nginx.
function package.preload.socket() error 'OpenResty has no LuaSocket' end

-- The conformance driver uses the binary's JSON module.
package.preload['tidelock.json'] = function()
  local json = require 'dkjson'
  local function encode(reply)
    for _, result in ipairs(reply.results or {}) do
      -- dkjson would take { n = 1 } for a list of that length.
      if type(result.value) == 'table' and result.value.n then result.value.is_map = true end
    end
    return json.encode(reply)
  end
  return { encode = encode, decode = json.decode }
end

-- nginx caches the time, which therefore stands still while a script waits for its input.
local function input_lines()
  return function()
    local line = io.read()
    ngx.update_time()
    return line
  end
end

return function(_, script, ...)
  rawset(_G, 'arg', { ... })
  rawset(_G, 'print', function(line) io.write(line, '\n') end)
  rawset(io, 'lines', input_lines)
  ngx.update_time()
  local ok, why = xpcall(function() assert(loadfile(script))() end, debug.traceback)
  if not ok then io.stderr:write(tostring(why), '\n') end
  os.exit(ok and 0 or 1)
end
