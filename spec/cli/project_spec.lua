-- Services that call each other: the review of their deploys, and the simulator.
local P = require 'spec.support.processes'

describe('a project of several services', function()
  local p

  local function service(name, version, body, file)
    return p:write(file or name .. '.lua', ("return { name = '%s', version = %d, %s }"):format(name, version, body))
  end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  describe('in the review of a deploy', function()
    local PRICE = "queries = { price = { args = 'id', run = function() return 1 end } }"
    local function asks(name) return ("queries = { ask = function(ctx) return ctx.call('%s', 'a') end }"):format(name) end
    local function review(file, ...) return p:says('deploy --dry-run ' .. file, ...) end

    before_each(function()
      local shop, pay = service('shop', 1, asks 'pay.price'), service('pay', 1, PRICE)
      p:start(1, 'n1', ('--cluster %s --machine %s --machine %s'):format(p.line, shop, pay))
      p:says('status --wait --timeout 20s', 0)
    end)

    it('warns of removing a function that a deployed service calls', function()
      review(service('pay', 2, (PRICE:gsub("'id'", "'id [more]'"))), 0)
      review(service('pay', 2, 'queries = { price = function() end }'), 0)
      review(service('pay', 2, 'apply = function() end'), 0)
      local renamed = service('pay', 2, (PRICE:gsub('price', 'cost')))
      local backup = renamed .. '.snapshot'
      p:says('backup ' .. backup, 0)
      p:says(('rehearse %s --from %s --seeds none'):format(renamed, backup), 1, 'a call in shop will fail: shop.lua:1:')
      p:says('deploy --accept call@2 --json ' .. renamed, 0, '"kind":"call"', "there is no 'pay.price'")
      review(service('pay', 3, (PRICE:gsub('price', 'prices'))), 0)
    end)

    it('warns of a callee that exists only on disk', function()
      service('pay', 2, (PRICE:gsub('price', 'cost')))
      service('tax', 1, PRICE)
      review(service('shop', 2, asks 'pay.cost'), 6, "there is no 'pay.cost'")
      p:says('deploy ' .. service('shop', 2, asks 'tax.price'), 0, "the service 'tax' is not deployed")
      review(service('shop', 3, '\n' .. asks 'tax.price'), 0)
    end)

    it('finds calls without running the code, and ignores what is no literal call', function()
      local script = p:write('find.lua', [=[
        local source = [[error 'it ran'
          local function f(ctx, other, x)
            ctx.call('pay.outer', x and 1 or 2, { ctx.call 'pay.inner' })
            ctx.call('pay.prefix' .. x) -- ctx.call('pay.comment')
            ctx.call(x, 'pay.argument')
            other.call('pay.other')
            return function(...) return ctx.call('tax.captured', ...) end
          end]]
        for _, call in ipairs(require 'internal.literal_calls'.find { files = { { 's', source } } }) do
          io.write(call.place, ' ', call.mount, '.', call.name, ';')
        end]=])
      assert.equal('s.lua:3 pay.outer;s.lua:3 pay.inner;s.lua:7 tax.captured;', p:says('run ' .. script, 0))
    end)

    it('skips code that the deployer may not read, with a note', function()
      for mount, note in pairs { shop = 'calls between shop and pay were not checked', pay = 'were not checked for calls of pay' } do
        local token = p:says(('token add %s --role %s=deploy'):format(mount, mount), 0):match '%f[^\n%z](%S+)\n'
        local file = service(mount, 2, asks 'pay.ask' .. ' -- check: as it is\n')
        local status, said = p:run('deploy --dry-run ' .. file, 'TIDELOCK_TOKEN=' .. token .. ' ')
        assert.equal(0, status, said)
        assert.matches(note, said, 1, true)
      end
    end)
  end)

  describe('in a cycle', function()
    local SHOP = [[vars = { 'cancelled', 'paid' }, commands = {
      cancel = function(ctx) ctx.state.cancelled = ctx.call 'pay.void' end,
      paid = { internal = true, run = function(ctx) ctx.state.paid = true end } },
      invariant = function(ctx) return not (ctx.state.paid and ctx.state.cancelled), 'paid and cancelled' end,]]
    local PAY = [[state = { invoices = 'map' }, commands = {
      settle = function(ctx) ctx.call 'shop.paid' end, idle = function() end,
      void = { internal = true, run = function() return true end } },]]
    local function sim(words, ...) return p:says('sim --seed 1 --nodes 1 --faults none ' .. words, ...) end

    it('uses the named file, and not another version beside it', function()
      service('pay', 1, PAY)
      service('shop', 3, 'commands = { other = function() end }')
      assert.not_matches('pay.settle', sim(service('shop', 2, SHOP, 'next.lua'), 0, 'shop.cancel'))
    end)

    it('finds a race with --call-all, and repeats it', function()
      service('pay', 1, PAY)
      local said = sim(service('shop', 1, SHOP) .. ' --call-all --shrink', 1, 'paid and cancelled', '2 commands')
      assert.not_matches('pay.void', said)
      p:says(said:match 'tidelock (sim [^\n]*%-%-call%-all)', 1, 'paid and cancelled')
      p:says(said:match 'tidelock (sim %S*seed1%.lua)', 1, 'paid and cancelled')
    end)

    it('calls each service by its own workload, and one that has only queries', function()
      service('pay', 1, PAY .. "workload = function() return { 'idle' } end")
      local view = service('view', 1, 'queries = { get = function() end }')
      local said = sim(service('shop', 1, SHOP) .. ' --call-all ' .. view, 0)
      for _, name in ipairs { 'shop.cancel', 'pay.idle', 'view.get' } do assert.matches('[1-9]%d* +%d+ +%d+  ' .. name, said) end
    end)

    it('lets a workload name another service', function()
      service('pay', 1, PAY)
      local workload = "workload = function(ctx) return { ctx.client == 1 and 'cancel' or 'pay.settle' } end"
      sim(service('shop', 1, SHOP .. workload), 1, 'paid and cancelled')
    end)
  end)
end)
