-- The clients of 0.11.0 at nodes of this build, and the reverse (conformance/README.md).
-- Needs: python node npm 0.11.0
local P = require 'spec.support.processes'
local support = require 'spec.live.conformance.drivers'

local RELEASE = '0.11.0'

for _, released in ipairs { 'clients', 'nodes' } do
  it(('commands, live queries and watches survive a failover with the %s of #%s #history'):format(released, RELEASE), function()
    local p, drivers, addresses = P.new(3), {}, {}
    finally(function()
      for _, driver in ipairs(drivers) do driver.input:close() end
      p:close()
    end)
    if released == 'nodes' then p.binary = P.released(RELEASE) end
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine %sservice.lua --cluster %s'):format(support.HERE, p.line))
      addresses[id] = '127.0.0.1:' .. p.ports[id]
    end
    for i, name in ipairs { 'lua', 'python', 'javascript' } do
      drivers[i] = support.spawn(p, name, released == 'clients' and support.released(name, p.dir, RELEASE) or support.commands[name](p.dir))
    end
    p:ready()

    local function add(expected)
      support.ask(drivers, function(driver) return { op = 'call', name = 'c.add', args = { driver.name }, count = 1 } end,
        function(reply) assert.same({ expected, expected }, { reply.results[1].value.n, reply.results[1].live }) end)
    end

    support.ask(drivers, function() return { op = 'connect', addresses = addresses, token = '', timeout = 60000, ttl = 120000 } end)
    support.ask(drivers, function(driver) return { op = 'follow', key = driver.name } end)
    add(1)
    p:stop(1, 'KILL')
    add(2)
    support.ask(drivers, function() return { op = 'collect', last = 2, timeout = 60000 } end,
      function(reply) assert.same({ items = { 1, 2 } }, reply.watch) end)
  end)
end
