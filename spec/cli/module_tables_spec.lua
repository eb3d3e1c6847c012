-- The tables of types (src/wire/types.h) and of hooks (src/script/module/fields.h): each row is complete, true and documented.
local P, machine = require 'spec.support.processes', require 'spec.support.machine'

local NEWEST = tonumber(machine.C.RUNTIME_NEWEST)

local function read(path)
  local file = assert(io.open(path, 'rb'))
  local text = file:read '*a'
  file:close()
  return text
end

-- Returns the value of a Lua expression in the binary. It has no single quotes.
local function evaluate(expression)
  local status, bytes = P.sh(P.BIN .. ([[ run -e 'local api, wire = require "tidelock.api", require "tidelock.wire"
    local function value(packed) return (select(2, wire.unpack(assert(packed)))) end
    io.write(wire.pack(%s))']]):format(expression))
  assert.equal(0, status, bytes)
  return (machine.unpack(bytes))
end

local function module(fields) return ("return { name = 'm', version = 1, %s }"):format(fields) end

-- Returns why a runtime refuses a module with these fields; '' if it accepts it.
local function refusal(runtime, fields) return machine.refusal(module(fields), runtime) or '' end

local function has_word(text, word) return text:find('%f[%w_]' .. word .. '%f[^%w_]') ~= nil end

describe('the table of types', function()
  for name, row in pairs(evaluate 'api.types') do
    local fields = ("commands = { c = { args = 'x:%s', run = function(_, x) return type(x) end } }"):format(name)

    it('has a complete row for ' .. name, function()
      for _, column in ipairs { 'luacats', 'typescript', 'python', 'openapi' } do assert.matches('%S', row[column] or '', 1, false, column) end
      assert.matches('^[wtbif]*$', row.cell)
      assert.is_true((row.unit == nil) ~= (row.samples == nil), 'a type has either a unit or samples')
      assert.is_true(evaluate(('api.types.%s.base == %q and require "internal.cell".readers.%s ~= nil'):format(row.base, row.base, name)))
      local declared = evaluate(('value(wire.json_pack("{" .. api.types.%s.openapi .. "}"))'):format(name)).type
      assert.equal(row.lua, ({ integer = 'number', object = 'table' })[declared] or declared)
      local bounded = refusal(NEWEST, "commands = { c = { args = 'x:bool(1..)', run = function() end } }"):match 'only (.*) have bounds'
      assert.equal(row.unit ~= nil, has_word(bounded, name), 'type_parse names the types that have bounds')
    end)

    it('has samples of ' .. name .. ' that the host accepts, with the stated Lua type', function()
      local m = machine.new { m = module(fields) }
      local samples = evaluate(('wire.parts(assert(wire.json_pack(api.types.%s.samples or "[1]")))'):format(name))
      assert.is_true(#samples > 0)
      for _, sample in ipairs(samples) do
        local ok, got = m:entry(machine.C.ENTRY_COMMAND, machine.pack 'm.c' .. '\145' .. sample)
        assert.same({ true, row.lua or type((machine.unpack(sample))) }, { ok, got })
      end
    end)

    it('has ' .. name .. ' from its runtime on', function()
      assert.is_true(row.runtime <= NEWEST)
      for runtime = 1, NEWEST do
        assert.equal(row.runtime <= runtime, refusal(runtime, fields) == '', runtime)
        assert.equal(row.runtime <= runtime, has_word(refusal(runtime, (fields:gsub('x:%w+', 'x:nothing'))):match 'the types are.*', name))
        local returning = ("commands = { c = { returns = ':%s', run = function() end } }"):format(name)
        assert.is_true(row.runtime <= runtime or refusal(runtime, returning) ~= '')
      end
    end)

    it('has ' .. name .. ' in the manual', function()
      assert.is_true(has_word(read 'lua/help/api.md':match '\n| `name:type` |([^\n]*)', name), 'add it to the types in lua/help/api.md')
      if refusal(NEWEST, fields .. (", state = { rows = { row = 'x:%s' } }"):format(name)) == '' then
        assert.is_true(has_word(read 'lua/help/data.md':match '\n| Type | Cells |(.-)\n\n', '`?' .. name), 'add its cells to lua/help/data.md')
      end
    end)
  end
end)

describe('the table of hooks', function()
  local hooks = evaluate 'api.hooks'

  for _, hook in ipairs(hooks) do
    local name = hook.name

    it('has a complete row for ' .. name .. ', and a caller', function()
      assert.is_true(has_word('command query migrate workload invariant none', hook.kind), hook.kind)
      assert.equal(hook.kind ~= 'none', hook.type:find '^fun%(ctx: tidelock%.ctx' ~= nil)
      assert.matches('^%u.*%.$', hook.help)
      assert.equal(0, (P.sh(('grep -rqw --include=*.c HOOK_%s src'):format(name))), 'nothing calls the hook')
    end)

    it('has ' .. name .. ' from its runtime on', function()
      assert.is_true(hook.runtime <= NEWEST)
      for runtime = 1, NEWEST do
        local why = refusal(runtime, name .. ' = 1')
        assert.equal(hook.runtime <= runtime, has_word(why, name .. ' must be a'), why)
        assert.equal(hook.runtime > runtime, has_word(why, "there is no field '" .. name), why)
      end
    end)

    it('has ' .. name .. ' in the description of a bundle', function()
      local source = ('return { name = "m", version = 1, apply = function() end, %s = function() end }'):format(name)
      assert.is_true(evaluate(('value(require "tidelock.node".describe(wire.pack { 1, "machine", "m", "m", { { "m", %q } } })).%s')
        :format(source, name)))
    end)

    it('has ' .. name .. ' in the manual', function()
      assert.matches('`' .. name .. '[`(]', read 'lua/help/api.md')
    end)
  end

  it('is read in the released order', function()
    local source = [[local read = {}
      return setmetatable({ name = 'm', version = 1, commands = { read = function() return table.concat(read, ' ') end } },
        { __index = function(_, field) read[#read + 1] = field end })]]
    for runtime = 3, 4 do
      local order = machine.new { runtime = runtime, m = source }:call 'm.read'
      assert.matches(('init apply query workload invariant on_expire on_session_end %smigrate upgrade_row')
        :format(runtime == 4 and 'on_login ' or ''), order, 1, true)
    end
  end)
end)
