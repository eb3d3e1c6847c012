-- tools/check/trial_doubts.lua: says which commands a trial cannot judge, though it found no call that succeeds.
--
-- A search finds ids, names, words of the service, states and times. It does not find the text behind a hash, or a table that nobody described.
local args, bytecode = require 'tools.check.args', require 'tools.check.bytecode'
local code, service = require 'tools.check.trial_code', require 'tools.check.service'

local doubts = {}

local free = { any = true, json = true, map = true }

-- Names of functions whose results made-up text hardly ever meets.
local hiding = {}
for name in ('sha256 xxh3 decode byte sub reverse gmatch'):gmatch '%w+' do hiding[name] = true end

-- True if a command only says that it is no more: `function(ctx) return ctx.fail('GONE', 'call put') end`.
local function is_closed(run)
  local uses = code.new()
  return code.read(bytecode.read(run), uses) == 0 and uses.gets.fail == true
end

--- Returns whether a command takes values of any kind and looks into them, so that only its clients know what they are.
---@param is lint.module
---@param one table|function the command
function doubts.is_free(is, one)
  local run, uses = code.function_of(one), code.new()
  if type(one) == 'table' and one.args then
    for i, arg in ipairs(args.parse(one.args)) do
      if free[arg.of or arg.type] and (arg.rest or code.looks_into(bytecode.read(run), i)) then return true end
    end
    return false
  end
  code.read(bytecode.read(run), uses)
  return debug.getinfo(run, 'u').nparams > 1 and (uses.texts.type or not service.takes_plain_values(is, run))
end

--- True if a command may be right though no search finds a call that succeeds.
---@param is lint.module
---@param one table|function the command
function doubts.may_be_right(is, one)
  local run = code.function_of(one)
  if type(run) ~= 'function' or is.dispatches or is_closed(run) or doubts.is_free(is, one) then return true end
  local uses = code.uses(is, one)
  for name in pairs(uses.texts) do if hiding[name] then return true end end
  return uses.divides or uses.computes_equal
end

--- True if a command or timer, or a function that it calls, may write to a map.
---@param is lint.module
---@param one table|function
---@param map string
function doubts.may_write(is, one, map)
  local uses = code.uses(is, one)
  if uses.writes_to[map] then return true end
  for name in pairs(uses.writes_to) do if not is.maps[name] then return true end end
  return false
end

-- True if one of some functions has a key in a list of what it mentions.
local function any_has(writers, list, key)
  for _, uses in ipairs(writers) do if uses[list][key] then return true end end
  return false
end

--- True if a command reads a field or a map, or compares something with a text, that only another one writes.
---@param uses lint.trial.uses of the command
---@param other lint.trial.uses
---@param writers lint.trial.uses[] of all that can succeed
---@param empty table<string, true> maps that never had rows
---@param lacks table<string, true> the maps in which the command did not find a row
---@return boolean
function doubts.follows(uses, other, writers, empty, lacks)
  for map in pairs(empty) do
    if uses.gets[map] and other.creates[map] and (lacks[map] or not uses.creates[map]) then return true end
  end
  for text in pairs(uses.compared) do
    if other.values[text] and not uses.values[text] and not any_has(writers, 'values', text) then return true end
  end
  for field in pairs(other.stored) do
    if uses.gets[field] and not uses.stored[field] and not any_has(writers, 'stored', field) then return true end
  end
  return false
end

--- True if a command may need rows that another one writes, which never succeeded: that one cannot be judged, or it is the one to blame.
---@param is lint.module
---@param one table|function the command
---@param won table<string, true> the commands that succeeded
---@param filled table<string, true> the maps that had rows, 'kv.rows'
---@param lacks table<string, true> the maps in which the command did not find a row
---@param line? integer of the command's function: no call got further
---@return boolean
function doubts.waits(is, one, won, filled, lacks, line)
  local uses = code.uses(is, one, line)
  for name, other in pairs(is.commands) do
    if other ~= one and not won[is.mount .. '.' .. name] and type(code.function_of(other)) == 'function' then
      local is_unsure, creates = doubts.may_be_right(is, other), code.uses(is, other).creates
      for map in pairs(is.maps) do
        local is_first = not filled[is.mount .. '.' .. map] and (creates[map] or creates['']) and (lacks[map] or not uses.creates[map])
        if uses.gets[map] and (is_first or is_unsure and doubts.may_write(is, other, map)) then return true end
      end
    end
  end
  return false
end

return doubts
