-- Generated programs give the same results and costs in fresh processes, and in the build that TIDELOCK_OTHER names.
-- released_programs_spec.lua compares stored ones with the releases.
local P = require 'spec.support.processes'
local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST
local FIRST, LAST = require 'spec.support.seeds'.range(1000)

local function run(binary, runtime, dialect)
  local command = ('TIDELOCK_WRITTEN_ON=%s %s run spec/live/random_language.lua %d %d %d'):format(dialect, binary, FIRST, LAST, runtime)
  local status, said = P.sh('(' .. command .. ' 2> /dev/null)')
  local lines = { command = command }
  for line in said:gmatch '[^\n]+' do lines[#lines + 1] = line end
  assert.same({ 0, LAST - FIRST + 1 }, { status, #lines }, command)
  return lines
end

-- may_park: one of the builds may be unable to compile a program
local function compare(one, other, may_park)
  for i, line in ipairs(one) do
    if not (may_park and (line .. other[i]):find '\tparked') then assert.equal(line, other[i], other.command) end
  end
end

describe('a generated program', function()
  local other = os.getenv 'TIDELOCK_OTHER' or P.BIN

  it('gives the same in every process, build and dialect', function()
    local first = run(P.BIN, NEWEST, 'debian12')
    compare(first, run(P.BIN, NEWEST, 'debian13'))
    compare(first, run(other, NEWEST, 'debian12'))
  end)

  for _, dialect in ipairs { 'debian12', 'debian13' } do
    it('gives the same in every process and build under runtime 3 of ' .. dialect, function()
      compare(run(P.BIN, 3, dialect), run(other, 3, dialect), dialect == 'debian13')
    end)
  end

  for _, runtime in ipairs(other ~= P.BIN and { 1, 2, 4, 5, 6, 7 } or {}) do
    it('gives the same in the other build under runtime ' .. runtime, function()
      compare(run(P.BIN, runtime, 'debian12'), run(other, runtime, 'debian12'))
    end)
  end
end)
