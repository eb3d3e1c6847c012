-- An old log gives the state that it gave: programs of all that a service can do (bench/cases.lua at the time), with what 0.1.0 made of
-- them. By the rules of runtime 1 the digest, which has all rows and answers, the error and the units that were charged are the same.
local cases = require 'spec.bench.cases'
local debian = require 'spec.support.debian'
local machine = require 'spec.support.machine'
local programs = dofile 'spec/fixtures/0.1.0/programs.lua'

describe('a command by the rules of 0.1.0', function()
  it('gives, costs and is refused for what it was', function()
    assert.is_true(#programs > 50)
    for i, program in ipairs(programs) do
      local m = machine.new { runtime = 1, lua_bytes_max = 256 * 1024 * 1024, p = cases.module { program.body } }
      m:call('p.fill', 1, 300)
      m:limit('budget', 100000)
      local _, err = m:call('p.c1', 300)
      assert.same({ program.error, program.spent, program.digest },
        { err and err.code .. ' ' .. err.message, tonumber(m:status().spent), m:digest() }, 'program ' .. i .. ': ' .. program.body)
    end
  end)
end)

describe('runtime 3', function()
  it('gives the results and costs of 0.3.0 on ' .. debian, function()
    local recorded = {}
    for line in io.lines('spec/fixtures/0.3.0/' .. debian .. '/programs.txt') do recorded[#recorded + 1] = line end
    assert.same(recorded, dofile 'spec/fixtures/0.3.0/programs.lua' { runtime = 3 })
  end)
end)

local VERSIONS = require 'spec.support.releases'.BY_RUNTIME
for runtime = 4, #VERSIONS do
  local version = VERSIONS[runtime]
  describe('runtime ' .. runtime, function()
    it('gives the results and costs of ' .. version .. (runtime < #VERSIONS - 2 and ' #long' or ''), function()
      local programs_path = 'spec/fixtures/' .. version .. '/programs'
      local lines, count = dofile(programs_path .. '.lua')(runtime), 0
      local differences = {}
      for recorded in io.lines(programs_path .. '.txt') do
        count = count + 1
        if lines[count] ~= recorded then differences[#differences + 1] = ('%s: %s\n  now: %s'):format(version, recorded, lines[count]) end
      end
      assert.equal(count, #lines)
      local first = table.concat(differences, '\n', 1, math.min(#differences, 20))
      assert(#differences == 0, ('%d programs differ:\n%s'):format(#differences, first))
    end)
  end)
end
