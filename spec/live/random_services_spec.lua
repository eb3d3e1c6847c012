-- Services made at random, in many processes: each has other hash seeds and addresses. By the newest rules (src/script/language/runtime.h)
-- all give the same. By those of version 0.1.0 this version gives what that one gives: answers, costs and states, wherever that one agrees with
-- itself.
-- Needs: 0.1.0 0.2.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 0.9.0 0.10.0 0.11.0
local P = require 'spec.support.processes'
local releases = require 'spec.support.releases'
local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST

local SERVICES, PROCESSES = 400, 3

-- Runs one process. -> its output, a line for each service
local function run_once(binary, runtime, from, to)
  local status, said = P.sh(('%s run spec/live/random_services.lua %d %d %d 2> /dev/null'):format(binary, from, to, runtime))
  local lines = {}
  assert.equal(0, status, said)
  for line in said:gmatch('[^\n]+') do lines[#lines + 1] = line end
  assert.equal(to - from + 1, #lines)
  return lines
end

local function run(binary, runtime, processes)
  local all = {}
  for i = 1, processes do all[i] = run_once(binary, runtime, 1, SERVICES) end
  return all
end

-- The services, by number, of which not all processes say the same.
local function differing(all)
  local list, of = {}, {}
  for service = 1, SERVICES do
    for i = 2, #all do
      if all[i][service] ~= all[1][service] and not of[service] then list[#list + 1], of[service] = service, true end
    end
  end
  return list, of
end

describe('a service made at random', function()
  it('gives the same in every process', function() assert.same({}, (differing(run(P.BIN, NEWEST, 2)))) end)

  for _, version in ipairs { '0.2.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.10.0', '0.11.0' } do
    local runtime = releases.RUNTIMES[version]
    it(('gives under runtime %d what version #%s gives%s'):format(runtime, version, runtime == 4 and ' #long' or ''), function()
      assert.same(run_once(P.released(version), runtime, 1, SERVICES), run_once(P.BIN, runtime, 1, SERVICES))
    end)
  end

  it('gives under runtime 3 the answer of runtime 2 at no higher cost, unless it shows the result of next', function()
    local function results(runtime)
      local list, said = {}, select(2, P.sh(('%s run spec/live/random_services.lua 1 200 %d show 2> /dev/null'):format(P.BIN, runtime)))
      for answer, cost in said:gmatch '%d+\t(.-)\ncost (%d+)[^\n]*' do list[#list + 1] = { answer = answer, cost = tonumber(cost) } end
      assert.equal(200, #list)
      return list
    end
    local old, new = results(2), results(3)
    for seed = 1, #old do
      if not require 'spec.support.programs'.module(seed, 1):find('say(next(t))', 1, true) then
        assert.equal(old[seed].answer, new[seed].answer, seed)
        assert.is_true(new[seed].cost <= old[seed].cost, seed)
      end
    end
  end)

  -- Under runtime 1 some services depend on hash order, so a few processes of 0.1.0 may agree by chance on `line`. Such a service passes
  -- when 0.1.0 gives another result or this version gives `line`. Both are tried, because either event alone can be too rare to wait for.
  local function agrees_by_chance(released, service, line)
    for _ = 1, 300 do
      if run_once(P.BIN, 1, service, service)[1] == line or run_once(released, 1, service, service)[1] ~= line then return true end
    end
    return false
  end

  it('gives by the rules of 0.1.0 what that version gives #0.1.0', function()
    local released = P.released '0.1.0'
    local old = run(released, 1, PROCESSES)
    local list, of = differing(old)
    assert.is_true(#list > SERVICES / 40, 'these services find nothing') -- that version depends on hash order and on tables' pasts
    local new = run(P.BIN, 1, 1)[1]
    for service = 1, SERVICES do
      assert.is_true(of[service] or old[1][service] == new[service] or agrees_by_chance(released, service, old[1][service]),
        ('tidelock run spec/live/random_services.lua %d %d 1 show'):format(service, service))
    end
  end)
end)
