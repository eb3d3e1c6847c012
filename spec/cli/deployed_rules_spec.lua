-- Some rules depend on the runtime of a service's deploy. Tools that try a service give it the rules that a real deploy would.
local P = require 'spec.support.processes'

local SERVICE = [[
local m = { name = 'x', version = %d, commands = {} }
local function check_rule(ctx)
  local twice = {}
  local copy = ctx.copy { twice, twice }
  assert(copy[1] == copy[2], 'the wrong rule')
end
m.init = check_rule
m.migrate = m.version > 1 and { [m.version] = check_rule } or nil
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

describe('stored code whose declarations are refused today', function()
  local OLD = [[return { name = 'old', version = 1, constants = { K = { a = 1 } }, state = { rows = { index = { n = 'n' } } },
    timers = { tick = { every = 3600000, run = function() end } }, init = function(ctx) ctx.db.rows:clear() end,
    commands = { put = { args = 'key n:int', run = function(ctx, key, n) ctx.db.rows:put(key, { n = n }) return ctx.db.rows:len(nil) end } },
    queries = { count = { args = '', run = function(ctx) return ctx.db.rows:len(nil) end } } }]]

  it('works with the tools, before and after the switch to runtime 10', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n', '--runtime 9 --machine examples/counter.lua --cluster ' .. p.line)
    p:ready()
    p:says('run ' .. p:write('deploy.lua', ([[
      local wire, client = require 'tidelock.wire', assert(require 'tidelock.client'.new(os.getenv 'TIDELOCK_TO'))
      local bundle = wire.pack { 1, 'machine', 'old', 'old', { { 'old', %q } } }
      assert(client:raw('tidelock.deploy', wire.pack { { kind = 'machine', mount = 'old', expect = '' }, bundle }, {}))]]):format(OLD)), 0)
    p:says('call old.put a 1', 0, '1')
    p:says('backup ' .. p:path 'backup', 0)
    p:stop(1)
    p:start(1, 'n')
    p:wait('the switch', function() return select(2, p:run 'limits runtime'):find '10' end)
    p:says('call old.put b 2', 0, '2')
    p:sealed()
    p:says('code old', 0, 'put')
    p:says('types --ts', 0, 'count')
    p:says('why old.rows a', 0, 'old.put')
    p:says(('at %s -e old.count'):format(p:says('status --json', 0):match '"applied":(%d+)'), 0, '2')
    p:says('export old.rows', 0, '"b"')
    local new = p:write('old.lua', (OLD:gsub('version = 1', 'version = 2'):gsub('3600000', "'1h'"):gsub('{ index', "{ row = 'n:int', index")
      :gsub('len%(nil%)', 'len()'):gsub('clear%(%)', 'clear(ctx.all)')))
    assert.not_matches('failed', p:says('deploy --dry-run ' .. new, 0, 'old: old 1 -> old 2'))
    p:says(('rehearse %s --from %s --seeds 1..1'):format(new, p:path 'backup'), 0, 'the deploy succeeds in each')
    p:says('call old.put c 3', 0, '3')
    p:says(('log replay %s --with old=%s'):format(p:path 'n', new), 0, '0 of 1 command')
  end)
end)
