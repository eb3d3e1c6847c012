-- Searches for the arguments with which each function of the sandbox takes the most CPU time for its charge
-- (`make bench-arguments`).
--
-- Each function is called in a loop until a small budget is spent: with single values, then with the slowest calls changed at random. The
-- slowest call of each function then spends a whole default budget. ONLY=pattern selects functions; SEED=2 searches differently.
local calls = require 'spec.support.sandbox_calls'
local machine = require 'spec.support.machine'

local SMALL, DEFAULT, CHANGES = 100000, 10000000, 40

local LARGE = {
  '("x"):rep(100000)', '("7"):rep(100000)', '(" "):rep(100000)', '("é "):rep(30000)', '("%s"):rep(2000)', '("%%"):rep(2000)', '("a."):rep(30)',
  '"%99.99f %99.99e"', '"1.5e-300"', '"1.5e300"', '1.5e-300', '1.5e300', '1e-320', '100000', '{ ("x"):rep(100000):byte(1, 200) }',
  'grown(3000)', 'grown(3000, 1500)', 'many(1.5e-300, 900)', 'many(1 / 7, 900)', 'many("1.5e300", 900)',
  '("[1.5e-300],"):rep(900)', '("[1],"):rep(900)', '"[" .. ("1e-300,"):rep(900) .. "1]"', '"[" .. ("{},"):rep(900) .. "1]"',
  '{ code = "NO", message = ("x"):rep(100000) }', 'caught(error, ("x"):rep(100000))',
  '(function() local t = {} for i = 1, 2000 do t["k" .. i] = i end return t end)()',
  '(function() local t = {} for i = 1, 2000 do t[{}] = i end return t end)()',
  '(function() local t = {} for i = 1, 2000 do t[i] = {} end return t end)()',
  '(function() local t = {} for i = 1, 2000 do t[i] = "" end return t end)()',
  '(function() local t = {} for i = 1, 90 do t = setmetatable({ t }, { __index = t, __newindex = t }) end return t end)()',
  '(function() local s = ("x"):rep(100000) return setmetatable({}, { __tostring = function() return s end }) end)()',
}

local values = {}
for _, list in ipairs { calls.plain, calls.values, calls.long, LARGE } do
  for _, value in ipairs(list) do values[#values + 1] = value end
end

local probe, host = calls.probe(machine.C.RUNTIME_NEWEST, LARGE), machine.new { lua_bytes_max = 1024 * 1024 * 1024 }
probe:install(host)

-- Returns the seconds that a default budget would take. A call that raises is repeated under pcall.
---@param f table
---@param call string[]
---@return number
local function measure(f, call)
  for _, protected in ipairs { false, true } do
    local began, spent = os.clock(), host:status().spent
    local _, err = host:call('probe.spin', f.path, probe:encode(call), protected)
    assert(err.code ~= 'PARKED', f.name .. ' parks the host: ' .. table.concat(call, ', '))
    if err.code == 'BUDGET' then return (os.clock() - began) * DEFAULT / tonumber(host:status().spent - spent) end
  end
  return 0
end

---@param f table
---@return string[] call
local function search(f)
  local tried = {}
  local function try(call)
    local seconds = measure(f, call)
    tried[#tried + 1] = { call = call, seconds = seconds > 0.5 and math.min(seconds, measure(f, call)) or seconds }
  end
  local function slower(a, b) return a.seconds > b.seconds end
  for _, value in ipairs(values) do try(f.receiver and { f.receiver, value } or { value }) end
  for _ = 1, CHANGES do
    table.sort(tried, slower)
    local call = { unpack(tried[math.random(math.random(#tried))].call) }
    for _ = 1, math.random(3) do
      local list = ({ calls.plain, LARGE, values })[math.random(3)]
      call[math.min(math.random(f.receiver and 2 or 1, #call + 1), 5)] = list[math.random(#list)]
    end
    try(call)
  end
  table.sort(tried, slower)
  return tried[1].call, tried[1].seconds
end

io.stdout:setvbuf 'line'
math.randomseed(tonumber(os.getenv 'SEED') or 1)
print 'CPU seconds for a default budget (~: extrapolated)'
for _, f in ipairs(probe.functions) do
  if f.name:find(os.getenv 'ONLY' or '') then
    host:limit('budget', SMALL)
    local call, seconds = search(f)
    local whole = seconds > 0.5 and seconds < 3
    host:limit('budget', DEFAULT)
    print(('%7.2f%s %s(%s)'):format(whole and measure(f, call) or seconds, whole and ' ' or '~', f.name, table.concat(call, ', ')))
  end
end
