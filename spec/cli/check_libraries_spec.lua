-- `tidelock check` looks inside libraries: for forgotten writes, and for private values that rows need as constants.
local checker = require 'spec.support.checker'

teardown(checker.close)

-- Returns a service that requires lib.lua, and has the command `go`.
local function service(body, top)
  return ([[
%s
local M = { name = 'm', version = 1, edition = 2, state = { rows = 'map' }, commands = {} }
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

describe('a harmless write', function()
  local CLASS = 'local A = {} function A:new() self.__index = self return setmetatable({}, self) end function A:one() return 1 end'

  it('is no note', function()
    assert.same({ 0, '' }, { check('--strict', '', service('return A:new():one()', CLASS)) })
    assert.same({ 0, '' }, { check('--strict', '', service('S = ctx.state S.rows[key] = 1', 'local S')) })
    assert.same({ 0, '' }, { check('--strict', '', service('S = ctx.state S.rows[key] = 1', '')) })
  end)

  it('hides no other write to the same table', function()
    assert.matches("writes to the table 'A'", select(2, check('', '', service('A:new() A.last = key', CLASS))))
  end)
end)
