-- The table of node options (src/library/options.c), and its page in the manual.
local P = require 'spec.support.processes'

local page = select(2, P.sh 'cat lua/help/configuration.md')

describe('the configuration page', function()
  it('has the rows of the table of options', function()
    local status, rows = P.sh(P.BIN .. [[ run -e 'for _, row in ipairs(require "cli.start".rows) do
      local flag = ("--" .. row.name .. " " .. row.argument):gsub(" $", ""):gsub("|", "\\|")
      print(("| `%s` | %s |"):format(flag, row.text)) end']])
    assert.equal(0, status, rows)
    local written = page:match '| Option | Meaning |\n|%-%-%-|%-%-%-|\n(.-\n)\n'
    assert.is_true(rows == written, 'lua/help/configuration.md should have these rows:\n' .. rows)
  end)

  it('has an example that starts a node, here with 65 services', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local small = p:write('s.lua', "return { name = 's', version = 1, queries = { one = function() return 1 end } }")
    local words = ('--cluster %s --config %s'):format(p.line, p:write('node.lua', page:match '```lua\n(.-)```'))
    for i = 1, 65 do words = ('%s --machine s%d=%s'):format(words, i, small) end
    p:start(1, 'n1', words)
    p:says('query s65.one --timeout 1m', 0, '1')
    p:wait('its zone and tag', function() return (select(2, p:run 'members')):find('zone a rack=7', 1, true) end)
  end)
end)

describe('the default heartbeat of tidelock start', function()
  it('is 100 ms with every election timeout that allows it', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p.times = '--election 200'
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    p:says('query tidelock.recorded --json', 0, '"heartbeat":100,')
  end)
end)
