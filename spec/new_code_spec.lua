-- Runs the linters and type checkers on the files that spec/support/lint/kinds.lua gives them.
-- Needs: lint python node npm
local checkers = require 'spec.support.lint.checkers'
local sh = require 'spec.support.sh'

describe('the source #history', function()
  local function lint(arguments)
    local status, output = sh('make -s lint ' .. arguments .. ' 2>&1')
    assert(status == 0, output)
    return output
  end

  it('has no new file of a kind without a checker', function() lint 'ONLY=kinds' end)

  for name in pairs(checkers) do
    it('passes ' .. name, function()
      local output = lint('ONLY=' .. name .. (os.getenv 'LINT_CHANGES' and '' or ' SINCE='))
      local skipped = output:match '%S+ skipped: [^\n]*'
      if skipped then pending(skipped) end
    end)
  end
end)
