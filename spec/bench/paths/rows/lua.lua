-- lua.lua: ordinary Lua in a command, beside LuaJIT's interpreter.
local loop_side, thousands = require 'loop_side', require 'report'.thousands

---@param inputs paths.inputs
---@return paths.row[]
return function(inputs)
  local loops, steps, fields = require 'loops'(inputs)

  ---@param work string with a %s for the steps
  ---@param name string of the loop
  ---@param times integer in each command
  ---@param goal number?
  ---@return paths.row
  local function row(work, name, times, goal)
    local function start(s)
      local result = loops[name]()
      return loop_side(s:node(), name, result, times), s:program('luajit -joff', 'loop.lua', inputs.seed, name, result)
    end
    return { work = work:format(thousands(steps)), peer = '`luajit -joff`', goal = goal, start = start }
  end

  return {
    row('`pairs` over a list of %s', 'list', 1000, 8),
    row('`pairs` over %s records of ' .. fields .. ' fields', 'records', 100, 8),
    row('`pairs` over %s names', 'names', 200, 20),
    row('`math.sin`, %s times', 'sin', 10),
    row('`math.exp`, %s times', 'exp', 10),
    row('`math.log`, %s times', 'log', 10),
    row('`math.atan2`, %s times', 'atan2', 10),
    row('a fractional power, %s times', 'pow', 10),
  }
end
