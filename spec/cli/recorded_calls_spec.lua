-- What a recording says about the calls of a script's clients and workers.
local P = require 'spec.support.processes'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

-- Runs a script, which prints fields of the recorded lines with list(kind, field, ...). Its output must have the other arguments.
local function record(mode, machine, script, ...)
  p:says(('run --mode %s %s'):format(mode, p:write('calls.lua',
    ("local c = require 'tidelock.cluster' { machine = '%s' }\n"):format(machine) .. [[
    local function list(kind, ...)
      local fields = { ... }
      c.recording:follow(function(line)
        if line.kind ~= kind then return end
        for _, name in ipairs(fields) do io.write(tostring(type(line[name]) == 'table' and line[name][1] or line[name]), ' ') end
        print(line.ms and line.ms >= 0 and line.to and 'timed' or '')
      end)()
    end
  ]] .. script)), 0, ...)
end

describe('a recording', function()
  for _, mode in ipairs { 'sim', 'live' } do
    it(('has the client, node, read level and duration of each call (%s)'):format(mode), function()
      record(mode, 'examples/kv.lua', [[
        c:wait_equal()
        assert(c:with { name = 'Ann' }:call('kv.set', 'a', 1))
        c:wait_equal()
        assert(c:with { name = 'Bob', node = 3, read = 'stale' }:query('kv.get', 'a') == 1)
        assert(not c:query('kv.nothing', 'x'))
        assert(#c.calls.list == 2, 'the stale read would be checked')
        assert(not pcall(c.with, c, { name = 7 }))
        list('reply', 'client', 'name', 'read', 'args')
        list('reply', 'client', 'to')]],
        'Ann kv.set nil nil timed\nBob kv.get stale nil timed\nnil kv.nothing linearizable x timed\n', 'Bob 3 timed')
    end)
  end

  it('has the states and calls of workers', function()
    record('sim', 'examples/checkout.lua', [[
      local worked
      local worker = c:work('shop.charge', function(_, task) worked = true task.sleep(50000) end, { name = 'till' })
      assert(c:call('shop.restock', 'lamp', 1))
      assert(c:call('shop.order', 'o1', 'lamp', 1950, '100ms'))
      c:wait('the task', 10000, function() return worked end)
      worker:kill()
      list('worker', 'client', 'task', 'state')
      list('reply', 'client', 'name')]], 'till shop.charge running \ntill shop.charge killed', 'till shop.charge.take timed')
  end)
end)
