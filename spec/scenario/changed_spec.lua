-- Scenarios with mistakes in them: each is played, or refused with its line (spec/fuzz/scenarios.lua).
require 'spec.support.preloaded'
local binary = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'
local SEEDS = require('spec.support.seeds').most(400)

describe('scenarios that are changed', function()
  it(('are played or refused, %d seeds'):format(SEEDS), function()
    local pipe = assert(io.popen(('%s run spec/fuzz/scenarios.lua 1 %d 2>&1; echo "#!$?"'):format(binary, SEEDS)))
    local text = pipe:read('*a'):gsub('[^\n]*\r', '')
    pipe:close()
    assert(text:find('#!0', 1, true), text:sub(-2000))
  end)
end)
