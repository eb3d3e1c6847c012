-- What the recording tells of services, policies and formats, on real processes.
local hook_lines = require 'spec.support.hook_lines'

describe('hook lines of real processes', function()
  for _, case in ipairs(hook_lines.cases) do
    it(case.title, function() assert.equal(case.said, hook_lines.play('run --mode live', case.code)) end)
  end
end)
