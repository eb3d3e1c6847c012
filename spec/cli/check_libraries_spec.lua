-- `tidelock check` looks inside libraries: for forgotten writes, and for private values that rows need as constants.
local P, checker = require 'spec.support.processes', require 'spec.support.checker'

teardown(checker.close)

-- Returns a service that requires lib.lua, and has the command `go`.
local function service(body, top)
  return ([[
%s
local M = { name = 'm', version = 1, state = { rows = 'map' }, commands = {} }
M.commands.go = { args = 'key', run = function(ctx, key) %s end }
return M
]]):format(top or "local lib = require 'lib'", body)
end

local function check(options, library, source)
  checker.write('lib.lua', '-- @module lib\n' .. library)
  return checker.check_fully(options .. ' ' .. checker.write('m.lua', source))
end

describe('a write in a library', function()
  local COUNTER = 'local last = 0\nreturn { take = function() last = last + 1 return last end }'

  it('is a note once an answer shows that it was forgotten, also with --strict', function()
    for _, options in ipairs { '', '--strict' } do
      local status, said = check(options, COUNTER, service 'return lib.take()')
      assert.equal(0, status, said)
      assert.matches("^note: m.lua:3: m.go%b() writes to the module, [^\n]*forgotten; lib.lua:3 assigns the variable 'last'[^\n]*\n$", said)
    end
  end)

  it('still fails --strict in a service with constants', function()
    assert.equal(1, (check('--strict', COUNTER, (service 'return lib.take()':gsub('commands = {}', '%0, constants = { T = {} }')))))
  end)

  it('is no note if it changes no answer, or if its line is excused', function()
    local memo = 'local memo = {} return { size = function(s) memo[s] = memo[s] or #s return memo[s] end }'
    assert.same({ 0, '' }, { check('--strict', memo, service 'return lib.size(key)') })
    assert.same({ 0, '' }, { check('--strict', COUNTER .. ' -- check: as it is', service 'return lib.take()') })
  end)
end)

describe('a private value of a library', function()
  local STORE = 'ctx.state.rows[key] = ctx.state.rows[key] or lib.new(key) return lib.works(ctx.state.rows[key])'
  local CLASS = 'local Stack = {}\nStack.__index = Stack\nfunction Stack:works() return true end\n'
  local METATABLE = CLASS .. 'return { new = function() return setmetatable({}, Stack) end, works = function(s) return s:works() end,\n'
    .. 'hang = function() while true do end end, fail = function() error "no" end }'
  local SEVERAL = [[
    local meta, KEY, OTHER = { __index = {} }, {}, {}
    local function empty() end
    return setmetatable({ new = function() return setmetatable({ n = 1, inner = { ['end'] = empty }, [KEY] = 1, [OTHER] = 2 }, meta) end,
      works = function(s) return getmetatable(s) == meta and s.inner['end'] == empty and s[KEY] + s[OTHER] == 3 end }, {})]]
  local CALLABLE = 'local function empty() end return function() return { empty = empty } end'
  local p
  setup(function()
    p = P.new(1)
    checker.write('model.lua', "local lib = require 'lib' return { new = function(key) return #key and lib.new() end, works = lib.works }")
    local first = checker.write('first.lua', (service('', ''):gsub("'m'", "'first'")))
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, first))
    p:ready()
  end)
  teardown(function() p:close() end)

  for name, case in pairs {
    metatable = { METATABLE, service(STORE), 'M.constants = { lib_new_metatable = getmetatable(lib.new()) }' },
    several = { SEVERAL, service(STORE), 'next(lib.new()' },
    callable = { CALLABLE, service 'ctx.state.rows[key] = ctx.state.rows[key] or lib() return ctx.state.rows[key].empty == lib().empty',
      'lib().empty' },
    indirect = { METATABLE, service(STORE, "local lib = require 'model'"), "getmetatable(require('lib').new())" },
    initial = { METATABLE, (service 'return ctx.state.s:works()':gsub('commands = {}', '%0, vars = { s = lib.new() }')), 'getmetatable' },
    added = { METATABLE, (service(STORE):gsub('commands = {}', '%0, constants = { Other = {} }')),
      "M.constants = { Other = M.constants['Other'], lib_new_metatable = getmetatable(lib.new()) }" },
  } do
    it('gets an expression that works when it is pasted and deployed: ' .. name, function()
      local source = case[2]:gsub("name = 'm'", ("name = '%s'"):format(name))
      local _, said = check('--constants', case[1], source)
      assert.matches(case[3], said, 1, true)
      local lines = {}
      for line in said:gmatch '\n    ([^\n]*)' do lines[#lines + 1] = line end
      local advised = source:gsub('return M\n$', function(last) return table.concat(lines, '\n') .. '\n' .. last end)
      assert.same({ 0, '' }, { check('--strict', case[1], advised) })
      p:says(('deploy %s/m.lua'):format(checker.dir), 0)
      for _ = 1, 2 do p:says(('call %s.go a'):format(name), 0, 'true') end
    end)
  end

  it('is suggested if no generated call stores it, until it is declared', function()
    local source = service('if ctx.now ~= 5 then return end ' .. STORE)
    local _, said = check('--constants', METATABLE, source)
    local entry = assert(said:match 'add `(.-)`', said)
    local declared = source:gsub('commands = {}', ('%%0, constants = { %s }'):format(entry))
    assert.matches('found nothing', select(2, check('--constants', METATABLE, declared)))
  end)

  it('is exported if only a call with arguments leads to it', function()
    local library = CLASS .. 'return { new = function(n) return setmetatable({ n + 1 }, Stack) end }'
    local _, said = check('--constants', library, service 'ctx.state.rows[key] = lib.new(1)')
    assert.matches('at lib.lua:5:\n    lib_constants = { Stack = Stack }', said, 1, true)
    assert.not_matches('found nothing', said)
  end)

  it('is a note with --strict, and its error is printed once', function()
    local status, said = check('--strict --constants', METATABLE, service('if #key % 2 == 0 then return end ' .. STORE))
    assert.equal(0, status, said)
    assert.matches('getmetatable(lib.new())', said, 1, true)
    assert.equal(1, select(2, said:gsub('is not declared', '')), said)
    assert.equal(1, select(2, select(2, check('', METATABLE, service(STORE))):gsub('is not declared', '')))
  end)
end)
