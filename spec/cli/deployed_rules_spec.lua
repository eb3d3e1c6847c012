-- Some rules depend on the runtime of a service's deploy. Tools that try a service give it the rules that a real deploy would.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'x', version = %d, edition = 2, commands = {} }
local function check_rule(ctx)
  local twice = {}
  local copy = ctx.copy { twice, twice }
  assert(copy[1] == copy[2], 'the wrong rule')
end
m.init = check_rule
m.migrate = check_rule
m.commands.run = { args = '', run = check_rule }
return m]]

describe('the rules of a new deploy', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  local function service(version) return p:write(('x%d.lua'):format(version), SERVICE:format(version)) end

  it('apply in check and sim', function()
    p:says('check ' .. service(1), 0)
    p:says('sim --seeds 1..1 ' .. service(1), 0)
  end)

  it('apply to the code that a shadow tries', function()
    p:start(1, 'n', ('--cluster %s --machine %s'):format(p.line, service(1)))
    p:ready()
    p:says('call x.run', 0)
    p:says(('deploy %s --shadow 100ms'):format(service(2)), 0)
  end)
end)
