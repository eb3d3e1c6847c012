-- The stored programs of spec/fixtures/generated give the answers, costs and states that each release recorded under its runtime.
local P = require 'spec.support.processes'
local releases = require 'spec.support.releases'

local UNSTABLE = '-' -- the release's own processes disagreed

-- Some builds of LuaJIT cannot compute a program that contains this text, and park (lua/help/old-versions.md).
local MAY_PARK = { ['0.1.0'] = '__concat', ['0.3.0/debian13'] = 'u60' }

-- Under runtime 1, a result can depend on the order of hashes so rarely that the recording has not seen it. Another process then agrees.
local PROCESSES_OF_RUNTIME_1 = 20

---@param command string
---@param pattern string
---@return string[] matches of the pattern in the command's output
local function read(command, pattern)
  local status, said = P.sh(command)
  assert.equal(0, status, command)
  local matches = {}
  for match in said:gmatch(pattern) do table.insert(matches, match) end
  return matches
end

---@param recording Recording
---@param set string
---@param runtime integer
local function compare(recording, set, runtime)
  local decompress = ('gzip -dc spec/fixtures/generated/%s.gz'):format(set)
  local transcribe = ('%s | TIDELOCK_WRITTEN_ON=%s %s run spec/fixtures/generated/transcribe.lua %d')
    :format(decompress, recording.debian or '', P.BIN, runtime)
  local sources = read(decompress, '(.-)\n\f\n')
  local recorded = read(('cat spec/fixtures/%s/transcripts/%s.%d.txt'):format(recording.folder, set, runtime), '%S+')
  assert.is_true(#sources >= 400)
  assert.equal(#sources, #recorded)

  local differing = {}
  for number, hash in ipairs(recorded) do
    if hash ~= UNSTABLE then table.insert(differing, number) end
  end
  assert.is_true(#differing > 0.8 * #sources)

  local may_park = MAY_PARK[recording.folder]
  for _ = 1, runtime == 1 and PROCESSES_OF_RUNTIME_1 or 1 do
    local hashes, remaining = read(('(%s 2> /dev/null)'):format(transcribe), '%S+'), {}
    for _, number in ipairs(differing) do
      local is_exempt = hashes[number] == 'parked' and may_park and sources[number]:find(may_park, 1, true)
      if hashes[number] ~= recorded[number] and not is_exempt then table.insert(remaining, number) end
    end
    differing = remaining
    if #differing == 0 then return end
  end
  error(('%d programs differ. To see the first: %s %d'):format(#differing, transcribe, differing[1]))
end

for _, recording in ipairs(releases.RECORDINGS) do
  describe('the transcripts of ' .. recording.folder, function()
    local function case(set, runtime)
      it(('match the programs of %s under runtime %d'):format(set, runtime), function() compare(recording, set, runtime) end)
    end

    local runtime = releases.RUNTIMES[recording.version]
    case('services', runtime)
    if runtime == 3 then
      case('stable_language', 2)
      case('stable_language', 3)
    elseif runtime > 3 then
      case('language', runtime)
    end
  end)
end
