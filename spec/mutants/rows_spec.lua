-- Keeps the tables of mutants in step with the code and the tests. Only `make bugs` runs the mutants.
local mutants = require 'spec.mutants.init'
local sh = require 'spec.support.sh'

local function read(path)
  local file = io.open(path)
  if not file then return nil end
  local text = file:read '*a'
  file:close()
  return text
end

-- Fails with a line for each mutant about which `complaint` returns something.
local function check_each(complaint)
  local wrong = {}
  for _, mutant in ipairs(mutants.all()) do
    local why = complaint(mutant)
    if why then wrong[#wrong + 1] = mutant.name .. ': ' .. why end
  end
  assert(#wrong == 0, '\n' .. table.concat(wrong, '\n'))
end

describe('each mutant', function()
  it('has a name of its own', function()
    local seen = {}
    check_each(function(mutant)
      if seen[mutant.name] then return 'another mutant has this name' end
      seen[mutant.name] = true
    end)
  end)

  it('matches its file exactly once', function()
    check_each(function(mutant) return select(2, mutants.apply(mutant)) end)
  end)

  it('has a finder that exists', function()
    check_each(function(mutant)
      if mutant.seed then return end
      local path = mutant.scenario and ('spec/scenario/%s.txt'):format(mutant.scenario) or ('spec/%s_spec.lua'):format(mutant.spec)
      local text = read(path)
      if not text then return 'there is no ' .. path end
      if mutant.spec and not text:find(mutant.case, 1, true) then return ('%s has no case "%s"'):format(path, mutant.case) end
    end)
  end)

  it('has a workload that passes without the mutant, at the first seed that names it', function()
    local seen = {}
    check_each(function(mutant)
      if not mutant.workload or seen[mutant.workload] then return end
      seen[mutant.workload] = true
      local status, said = sh(('luajit spec/mutants/seed.lua %d %s 2>&1'):format(mutant.seed, mutant.workload))
      if status ~= 0 then return said end
    end)
  end)
end)
