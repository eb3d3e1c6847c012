-- `^` and the functions of script/language/real.h. Expected values come from Python's mpmath at 300 bits or more, and from exact
-- fractions, so they do not depend on MPFR.
local machine = require 'spec.support.machine'

local INF, NAN = math.huge, 0 / 0

local function source(body, top)
  return (top or '') .. ' local function run(ctx, ...) ' .. body .. "\nend return { name = 'm', version = 1, commands = { run = run } }"
end

local function run(body, top)
  local value, err = machine.new { t = source(body, top) }:call 't.run'
  return value or err.message
end

local function numeral(x) return x ~= x and '(0/0)' or math.abs(x) == INF and ('(%d/0)'):format(x > 0 and 1 or -1) or ('(%.17g)'):format(x) end

-- Each case is { name, arguments..., result }. '%.17g' tells all doubles apart, including the two zeros.
local function check(cases)
  local expressions, expected = {}, {}
  local function add(expression, case)
    expressions[#expressions + 1] = ('%q .. (" = %%.17g"):format(%s)'):format(expression, expression)
    expected[#expected + 1] = ('%s = %.17g'):format(expression, case[#case])
  end
  for _, case in ipairs(cases) do
    add(('math.%s(%s%s)'):format(case[1], numeral(case[2]), #case == 4 and ', ' .. numeral(case[3]) or ''), case)
    if case[1] == 'pow' then add(numeral(case[2]) .. ' ^ ' .. numeral(case[3]), case) end
  end
  local list = '{' .. table.concat(expressions, ',\n') .. '}'
  assert.same({ expected, expected }, run('return { at_load, ' .. list .. ' }', 'local at_load = ' .. list))
end

describe('math', function()
  it('rounds correctly where glibc 2.36 does not', function()
    check { { 'exp', -2.375084639221342, 0.09300661686988229 }, { 'log', 0.9008925824712009, -0.10436924882383844 },
      { 'log10', 3.28, 0.5158738437116791 }, { 'sin', 56.91, 0.3535207551531669 }, { 'cos', 0.19775899685150322, 0.9805093350716533 },
      { 'tan', 1.3528217473877414e+266, -0.21483576467887394 }, { 'acos', 0.34375556836324694, 1.2198830534845493 },
      { 'atan', -0.7586888615906704, -0.6490388274612652 }, { 'sinh', 0.7358104271984656, 0.80402789837429 },
      { 'cosh', 3.079039728603796, 10.89176093234275 }, { 'tanh', -0.4204733167535448, -0.39732910099147617 },
      { 'log', 69.86, 1.945142068760218e-265, -0.006966949776160464 }, { 'pow', 0.1875, 61, 4.4986022475012563e-45 },
      { 'atan2', -0.7929614166033523, 0.7770473338647061, -0.7955341182058022 } }
  end)

  it('is right at the ends of the range', function()
    check { { 'exp', -732.9853850807682, 4.6611e-319 }, { 'exp', -718.2492098661511, 1.170392482856e-312 }, { 'exp', -746, 0 },
      { 'atan2', 4.8822590849947916e-241, 6.109380271275258e+81, 8e-323 }, { 'pow', 0.424543267738413, 867.4129598745699, 2e-323 },
      { 'sin', 2.6119459728221856e+306, 0.9868951312592775 }, { 'sin', 5e-324, 5e-324 }, { 'exp', 710, INF }, { 'sinh', -711, -INF },
      { 'pow', 2, -1074, 5e-324 }, { 'pow', 2, -1075, 0 }, { 'pow', 2, -1074.5, 5e-324 }, { 'pow', 0.5, 1075, 0 }, { 'pow', 2, 1024, INF },
      { 'pow', -1e200, 3, -INF }, { 'pow', -1e-200, 3, -0.0 }, { 'pow', 1e155, -2, 1e-310 } }
    check { { 'exp', -708.972, 1.2513320728282153e-308 } } -- rounding to 53 bits first gives its neighbour
  end)

  it('gives exact results exactly', function()
    check { { 'log', 8, 2, 3 }, { 'log', 1000, 10, 3 }, { 'log', 243, 3, 5 }, { 'log', 2, 4, 0.5 }, { 'log10', 1e15, 15 },
      { 'pow', 10, 22, 1e22 }, { 'pow', 10, 23, 1e23 }, { 'pow', 10, 308, 1e308 }, { 'pow', 10, -5, 1e-5 }, { 'pow', -3, 3, -27 },
      { 'pow', 81, 0.25, 3 }, { 'pow', 2, 0.5, 1.4142135623730951 }, { 'asin', 1, math.pi / 2 }, { 'rad', 180, math.pi },
      { 'deg', math.pi, 180 }, { 'mod', -7, 3, -1 } }
  end)

  it('has the special cases of C99', function()
    local values, cases = { 0, -0.0, 1, -1, 0.5, -0.5, 2, -3, INF, -INF, NAN }, {}
    local function add_if_special(name, ...)
      local result = math[name](...)
      local case = { name, ... }
      case[#case + 1] = result
      if result ~= result or result == 0 or math.abs(result) == 1 or math.abs(result) == INF then cases[#cases + 1] = case end
    end
    for _, x in ipairs(values) do
      for name in ('exp log log10 sin cos tan asin acos atan sinh cosh tanh'):gmatch '%S+' do add_if_special(name, x) end
      for _, y in ipairs(values) do
        add_if_special('pow', x, y)
        add_if_special('atan2', x, y)
      end
    end
    check(cases)
    check { { 'atan2', -0.0, -1, -math.pi }, { 'atan2', 0, -0.0, math.pi }, { 'log', 0, 2, -INF }, { 'log', 2, 1, INF }, { 'log', -1, 2, NAN } }
  end)

  it('charges little for exact powers, and much for the others', function()
    local m = machine.new { t = source 'local x, y = ... for _ = 1, 100 do local _ = x ^ y end' }
    for _, case in ipairs { { 1.1, 2 }, { 1.1, 0.5 }, { 2, 1000 }, { 10, 15 }, { 10, -3 }, { 1.1, -1 } } do
      assert.is_true(m:cost('t.run', case[1], case[2]) < 2000)
    end
    assert.is_true(m:cost('t.run', 1.1, 1.1) > 30000)
  end)
end)

describe('the operator ^', function()
  -- The results are exact, so plain LuaJIT is the reference for values and for error messages.
  local function agree(bodies)
    for _, body in ipairs(bodies) do
      local _, expected = pcall(assert(loadstring(body, '=module.lua')))
      assert.same(expected, run(body), body)
    end
  end

  it('keeps its precedence, its operands and their order', function()
    agree { 'return { -2^2, 2^3^2, 2^-1, -2^-2, (2^3)^2, 2*3^2, 2^3*2, 4^.5, 0x10^2, 2^3 .. "", "" ..2^3, 2^64, 2^65, 0^0, 2^#"abc" }',
      'local a, b, t = 2, 3, { 4 } return { a^b^a, a^2^3, 2^2^b, a^-b, -a^b, a^t[1], t[1]^a, a^(nil or b), (false or a)^b, a^(b^a)^1 }',
      'local a = 3 a = a^a a = 2^a return { a, not a^2, a^2 < a^3, "2"^"0x3", " 3 "^2 }',
      'local s = "" local function f(x) s = s .. x return x, 9 end return { f(2)^f(1)^f(3), s }',
      'local t = setmetatable({}, { __pow = function(a, b) return type(a) .. type(b), 1 end }) return { t^2, 2^t, "x"^t, t^nil, t^t }' }
  end)

  it('raises what LuaJIT raises', function()
    agree { 'local x return x^2', 'local x = {} return 2^x', 'local t = {} return t.a^t.b', 'local t = { a = 1 } return t.a^t.b',
      'return 2^missing', 'local u = true return (function() return u^2 end)()', 'return "x"^2', 'return 2^{}', 'return nil^nil',
      'local x = 2 return (x^2).y', 'local x = 2 return (x^2)()', 'local x = 2 return x^2 .. {}', 'local x = 2\nx = 2\n^\n3\nreturn x^{}' }
  end)

  it('is told from the same character in strings and comments', function()
    agree { [==[local a = 3 return { "^", '\'^', [[^]], [=[]]^]=], --[[ " ]] a^2, "2^3" }]==],
      'local a = 3 return { "a\\z\n ^", a^2, "^" }', 'local a = 3 return { "a\\\r\n^", a^2, "^" }',
      'local a = 3 -- "\rreturn { a^2, "^" }' }
    assert.equal(4.4986022475012563e-45, run('return x', '\239\187\191#!"\nlocal x = 0.1875^61'))
  end)

  it('leaves an integer constant a constant', function()
    local function cost(constant)
      return (machine.new { t = source('for i = 1, 1000 do local _ = i % ' .. constant .. ' end') }:cost 't.run')
    end
    assert.equal(cost '4294967296', cost '2 ^ 32')
  end)
end)
