-- What `deploy --format` and `status` say about the deployed format: one real node.
local P = require 'spec.support.processes'

describe('a deployed format', function()
  local p
  setup(function()
    p = P.new(1)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
  end)
  teardown(function() p:close() end)

  local function format(name, version, comment)
    return p:write('f.lua', ("return { name = '%s', version = %d, write = function() end, read = function() return true end } --%s")
      :format(name, version, comment or ''))
  end

  it('is listed by status, and makes the dry run of a version that is not higher exit 6', function()
    p:says('deploy --format ' .. format('f', 2), 0)
    p:says('status', 0, 'format f version 2, code ')
    p:says('deploy --dry-run --format ' .. format('f', 1), 6, 'the snapshot format is version 2; the new version must be higher')
    p:says('deploy --dry-run --format ' .. format('f', 2, 'changed'), 6)
    p:says('deploy --dry-run --format ' .. format('f', 3), 0)
    p:says('deploy --dry-run --format ' .. format('g', 1), 0)
    p:says('deploy --format default', 0)
    assert.falsy(p:says('status', 0):find '\nformat ')
  end)
end)
