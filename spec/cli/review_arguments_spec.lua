-- The review's warning about the number of arguments in ctx.call, compared with what the machine does.
local P, json, machine = require 'spec.support.processes', require 'dkjson', require 'spec.support.machine'

local DECLARATIONS = { 'nil', "''", "'a'", "'a b'", "'a [b]'", "'a b:any=x'", "'[a] [b]'", "'a b c'", "'a more...'", "'a:any'", "'a:any b'" }
local COUNTED = { '', ', 1', ", 'a', true", ', 1, 2, tostring(1) .. 1', ', tostring(1), {} and 2, 3, 4' }
local UNKNOWN = { ', x', ', 1, x', ', 1, 2, x', ', x or 1' }
local SKIPPED = { ', tostring(1)', ', (tostring(1))', ', 1, ...', ', 1, (...)', ', 1, nil', ', 1, nil, nil' }
local TABLES = { ', {}', ', { a = 1, b = 2 }', ', 1, { b = x }', ', 1, 2, { tostring(1) }' }
local MAPS = { { a = 1 }, { b = 1 }, { c = 1 }, { a = 1, b = 1 }, { b = 1, c = 1 }, { a = 1, b = 1, c = 1 } }

-- Beside its caller, the file would let `check` find the wrong calls, and refuse the deploy before the review.
local PAY = 'other/pay.lua'

local function callee(version, declarations)
  local lines = {}
  for i, args in ipairs(declarations) do lines[i] = ('f%d = { args = %s, run = function() return true end },'):format(i, args) end
  return ("return { name = 'pay', version = %d, commands = {\n%s } }"):format(version, table.concat(lines, '\n'))
end

-- Line N has call N.
local function caller(version, calls)
  local lines = {}
  for i, call in ipairs(calls) do
    lines[i] = ("function(ctx, x, ...) return ctx.call('pay.f%d'%s) end,"):format(call.callee, call.arguments)
  end
  return ("local calls = { %s }\nreturn { name = 'shop', version = %d, commands = { go = function(ctx, i, x) return calls[i](ctx, x) end } }")
    :format(table.concat(lines, '\n'), version)
end

local function calls_of(declarations, forms)
  local calls = {}
  for i in ipairs(declarations) do
    for _, form in ipairs(forms) do
      for _, arguments in ipairs(form) do calls[#calls + 1] = { callee = i, arguments = arguments, form = form } end
    end
  end
  return calls
end

describe("the review of a call's arguments", function()
  local p

  local function start(shop, pay)
    p:start(1, 'n1', ('--cluster %s --machine %s --machine %s'):format(p.line, p:write('shop.lua', shop), p:write(PAY, pay)))
    p:says('status --wait --timeout 20s', 0)
  end

  local function warned_lines(name, source)
    local said, lines = select(2, p:run('deploy --dry-run --json ' .. p:write(name, source))), {}
    local result = json.decode(said:match '%f[^\n%z]{[^\n]*')
    for _, warning in ipairs(((result.error or result).review or { warnings = {} }).warnings) do
      assert.equal('call', warning.kind, warning.text)
      lines[tonumber(warning.text:match 'shop%.lua:(%d+)')] = true
    end
    return lines
  end

  -- Every value fits every type here, so a call with x = 1 can fail only for its count.
  local function compare(calls, warned, works_before, after, title)
    for i, call in ipairs(calls) do
      local _, err = after:call('shop.go', i, 1)
      local expected = err ~= nil and works_before(i, 1)
      for _, map in ipairs(call.form == UNKNOWN and MAPS or {}) do
        if works_before(i, map) and after:call('shop.go', i, map) then expected = false end
      end
      local label = ('%s: (%s)'):format(title(call), call.arguments)
      if call.form == SKIPPED then
        assert.is_nil(warned[i], label)
      elseif call.form == TABLES then
        assert.is_true(err ~= nil or not warned[i], label)
      else
        assert.equal(expected, warned[i] or false, label)
      end
    end
  end

  before_each(function()
    p = P.new(1)
    P.sh('mkdir ' .. p:path 'other')
  end)
  after_each(function() p:close() end)

  it('warns of the calls that a new callee breaks', function()
    local old, new = {}, {}
    for _, was in ipairs(DECLARATIONS) do
      for _, is in ipairs(DECLARATIONS) do
        table.insert(old, was)
        table.insert(new, is)
      end
    end
    local calls = calls_of(old, { COUNTED, UNKNOWN, SKIPPED, TABLES })
    local shop = caller(1, calls)
    local before, after = machine.new { shop = shop, pay = callee(1, old) }, machine.new { shop = shop, pay = callee(2, new) }
    start(shop, callee(1, old))
    local function works_before(i, x) return before:call('shop.go', i, x) == true end
    compare(calls, warned_lines(PAY, callee(2, new)), works_before, after,
      function(call) return old[call.callee] .. ' -> ' .. new[call.callee] end)
  end)

  it("warns of a new caller's calls, but not of those that stay wrong", function()
    local calls, pay = calls_of(DECLARATIONS, { COUNTED, UNKNOWN, SKIPPED, TABLES }), callee(1, DECLARATIONS)
    local after = machine.new { shop = caller(2, calls), pay = pay }
    start(caller(1, {}), pay)
    compare(calls, warned_lines('shop.lua', caller(2, calls)), function() return true end, after,
      function(call) return DECLARATIONS[call.callee] end)
    p:says('deploy --accept call@2 ' .. p:path 'shop.lua', 0)
    table.insert(calls, 1, { callee = 3, arguments = ', 1, 2, 3, 4, 5' })
    table.insert(calls, { callee = 3, arguments = ', 1, 2, 3, x' })
    assert.same({ true }, warned_lines('shop.lua', caller(3, calls)))
  end)

  it('says what to do, also in rehearse, and is silent if that is done', function()
    local function shop(version, arguments)
      return caller(version, { { callee = 1, arguments = arguments }, { callee = 2, arguments = '' } })
    end
    local function pay(version, args) return callee(version, { args, "'always_missing'" }) end
    start(shop(1, ', x'), pay(1, "'amount'"))
    p:says('backup ' .. p:path 'backup', 0)
    for command, status in pairs { deploy = 6, ['rehearse --seeds none --from ' .. p:path 'backup'] = 1 } do
      local words = command .. ' '
      p:says(words .. p:write(PAY, pay(2, "'amount currency'")), status,
        "shop.lua:1: ctx.call passes 1 argument, and 'pay.f1' needs 2 (amount currency)", 'optional until shop passes it')
      local said = p:says(words .. p:write('shop.lua', shop(2, ', 1, x')), status, "passes 2 arguments, and 'pay.f1' takes at most 1",
        'first deploy pay with the new argument as optional')
      assert.not_matches('will fail: [^\n]*pay%.f2', said)
    end
    p:says('deploy ' .. p:write(PAY, pay(2, "'amount [currency]'")), 0)
    p:says('deploy ' .. p:write('shop.lua', shop(2, ', 1, x')), 0)
    p:says('deploy ' .. p:write(PAY, pay(3, "'amount currency'")), 0)
    local token = p:says('token add pay --role pay=deploy', 0):match '%f[^\n%z](%S+)\n'
    local status, said = p:run('deploy ' .. p:write(PAY, pay(4, "'amount'")), 'TIDELOCK_TOKEN=' .. token .. ' ')
    assert.equal(0, status, said)
    assert.matches('were not checked for calls of pay', said)
  end)

  it("counts a returned call beside closures, a table that is one argument, and a service's calls of itself", function()
    local source = [[return { name = 'shop', version = %d, commands = { own = { args = '%s', run = function() end }, go = function(ctx, x)
      if x then return ctx.call('pay.f1', { id = x }) end
      ctx.call('shop.own', 1, x)
      local function later() return x end
      return ctx.call('pay.f1', later(), 2)
    end } }]]
    start(source:format(1, 'a b'), callee(1, { "'order:map [n]'" }))
    assert.same({ [2] = true }, warned_lines(PAY, callee(2, { "'order:map n'" })))
    assert.same({ [5] = true }, warned_lines(PAY, callee(2, { "'order:map'" })))
    assert.same({ [3] = true }, warned_lines('shop.lua', source:format(2, 'a')))
  end)
end)
