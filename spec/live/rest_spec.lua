-- A node that has come to rest gives back the memory that its work has left free (src/node/rest.h).
local P = require 'spec.support.processes'

local p

after_each(function() p:close() end)

local SERVICE = [[
return { name = 'rows', version = 1, state = { rows = 'map' },
  commands = {
    fill = function(ctx, first) for i = first, first + 99 do ctx.db.rows:put(i, ('v'):rep(20000)) end end,
    drop = function(ctx, first) for i = first, first + 99 do ctx.db.rows:del(i) end end } }
]]

describe('a node at rest', function()
  it('gives freed memory back', function()
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('rows.lua', SERVICE), p.line))
    p:ready()
    local function resident_mib()
      local file = assert(io.open(('/proc/%d/status'):format(p.pids[1].pid)))
      local kib = tonumber(file:read('*a'):match 'RssAnon:%s*(%d+)')
      file:close()
      return kib / 1024
    end
    local empty = resident_mib()
    for i = 1, 20 do p:says('call rows.fill ' .. i * 100, 0) end
    local full = resident_mib()
    assert.is_true(full > empty + 35)
    for i = 1, 8 do p:says('call rows.drop ' .. i * 100, 0) end
    p:wait('the first rest', function() return resident_mib() < full - 8 end)
    for i = 9, 20 do p:says('call rows.drop ' .. i * 100, 0) end -- this frees memory, and takes no new pages
    p:wait('less memory', function() return resident_mib() < empty + 15 end)
  end)
end)
