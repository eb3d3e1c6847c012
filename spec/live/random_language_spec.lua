-- Generated programs give the same results and costs in fresh processes, and in the build that TIDELOCK_OTHER names.
-- Needs: 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 0.9.0 0.10.0 0.11.0
local P = require 'spec.support.processes'
local needs = require 'spec.support.needs'
local releases = require 'spec.support.releases'
local debian = require 'spec.support.debian'
local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST
local FIRST, LAST = require 'spec.support.seeds'.range(1000)

local function run(binary, runtime, dialect, mode)
  local command = ('TIDELOCK_WRITTEN_ON=%s %s run spec/live/random_language.lua %d %d %d %s'):format(dialect, binary, FIRST, LAST, runtime,
    mode or '')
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

  it('gives under runtimes 2 and 3 what 0.3.0 gives #0.3.0', function()
    for runtime = 2, 3 do compare(run(P.released '0.3.0', runtime, debian, 'stable'), run(P.BIN, runtime, debian, 'stable')) end
  end)

  for _, version in ipairs { unpack(needs.VERSIONS, 4) } do
    local runtime = releases.RUNTIMES[version]
    it(('gives under runtime %d what #%s gives'):format(runtime, version), function()
      compare(run(P.released(version), runtime, debian), run(P.BIN, runtime, debian))
    end)
  end
end)
