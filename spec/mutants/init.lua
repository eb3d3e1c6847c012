-- spec/mutants/init.lua: loads the tables of mutants, and applies a mutant to the text of its file. See README.md in this folder.

---@class Mutant
---@field name string
---@field fault string what the mutated code does wrong
---@field file string a .c file or an embedded .lua file, as a path from src/
---@field find string occurs exactly once in the file; any run of white space matches any other
---@field replace string takes the place of `find`
---@field scenario? string finder: spec/scenario/NAME.txt
---@field seed? integer finder: a seed of the simulator
---@field workload? 'wear'|'alarms'|'recovery'|'lost_tails' with `seed`: runs it as that workload's spec in spec/sim/ does
---@field spec? string finder: spec/NAME_spec.lua
---@field case? string with `spec`: a part of the title of the one case to run

local mutants = {}

---@return Mutant[]
function mutants.all()
  local all = {}
  for _, subject in ipairs { 'consensus', 'recovery', 'durability', 'exactly_once', 'determinism', 'seals', 'tasks', 'end_users', 'pauses' } do
    for _, mutant in ipairs(require('spec.mutants.' .. subject)) do all[#all + 1] = mutant end
  end
  return all
end

---@param mutant Mutant
---@return string? source the mutated file, or nil if `find` does not match exactly once
---@return string? why
function mutants.apply(mutant)
  local file, why = io.open('src/' .. mutant.file)
  if not file then return nil, why end
  local source = file:read '*a'
  file:close()
  local pattern = mutant.find:gsub('%p', '%%%0'):gsub('%s+', '%%s+')
  local mutated, count = source:gsub(pattern, function() return mutant.replace end)
  if count ~= 1 then return nil, ('its text matches %d times in src/%s'):format(count, mutant.file) end
  return mutated
end

return mutants
