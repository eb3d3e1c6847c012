-- Some rules depend on the runtime of a service's deploy. Tools that try a service give it the rules that a real deploy would.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'x', version = %d, edition = 2, commands = {} }
local function check_rule(ctx)
  local large, twice = {}, {}
  for i = 1, 40 do large['k' .. i] = i end
  next(large)
  local copy = ctx.copy { large, twice, twice }
  assert((copy[2] == copy[3]) == %s, 'the wrong rule')
end
m.init = check_rule
m.migrate = check_rule
m.commands.run = { args = '', run = check_rule }
return m]]

for runtime = 6, 7 do
  describe(('the rules of a deploy under runtime %d'):format(runtime), function()
    local p
    before_each(function()
      p = P.new(1)
      p.binary = ('env TIDELOCK_RUNTIME=%d %s'):format(runtime, P.BIN)
    end)
    after_each(function() p:close() end)

    local function service(version) return p:write(('x%d.lua'):format(version), SERVICE:format(version, runtime < 7)) end

    it('apply in check and sim', function()
      p:says('check ' .. service(1), 0)
      p:says('sim --seeds 1..1 ' .. service(1), 0)
    end)

    it('apply to the code that a shadow tries', function()
      local address = '127.0.0.1:' .. p.ports[1]
      local start = 'start --id 1 --data %s --listen %s --cluster %s --runtime %d --machine %s'
      p:background(start:format(p:path 'n', address, p.line, runtime, service(1)), 'node')
      p:says('status --wait --to ' .. address, 0)
      p:says('call x.run --to ' .. address, 0)
      p:says(('deploy %s --shadow 100ms --to %s'):format(service(2), address), 0)
    end)
  end)
end
