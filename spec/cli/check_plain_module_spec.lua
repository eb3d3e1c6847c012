-- A module that was not written for tidelock gets one message, which leads to the manual.
local checker = require 'spec.support.checker'

teardown(checker.close)

local MESSAGE = '^m.lua: this is a plain Lua module, not a service; [^\n]*%(tidelock help objects%)\n$'

describe('a plain Lua module', function()
  for shape, source in pairs {
    functions = 'return { add = function() end, get = function() end }',
    class = 'local Queue = {} Queue.__index = Queue function Queue.new() end return Queue',
    instance = 'return setmetatable({}, { __call = function() end })',
    constants = "return { MAX = 3, 'first' }",
    ['a name and a version'] = "return { name = 'bank', version = 1, state = {}, init = function() end, deposit = function() end }",
    ['the functions of a format'] = 'return { read = function() end, write = function() end, close = function() end }',
    ['the function of a policy'] = 'return { observe = function() end, notify = function() end }',
    ['a function commands'] = 'return { commands = function() end, register = function() end }',
    ['one function'] = 'return function() end',
  } do
    it('gets one message: ' .. shape, function()
      local path = checker.write('m.lua', source)
      for _, word in ipairs { path, 'mount=' .. path } do
        local status, said = checker.check_fully(word)
        assert.equal(1, status)
        assert.matches(MESSAGE, said)
      end
    end)
  end

  it('is told about ctx, and is asked for a name and a version only if it lacks them', function()
    local _, said = checker.check_fully(checker.write('m.lua', "return { name = 'm', version = 1, add = function() end }"))
    assert.matches('`ctx` as its first parameter', said)
    assert.not_matches('name', said)
    assert.not_matches('version', said)
    _, said = checker.check_fully(checker.write('m.lua', 'return { commands = { add = function() end } }'))
    assert.matches('name must be text.*version must be', said)
  end)

  it('is not confused with a faulty service, format or policy', function()
    for source, fault in pairs {
      ["return { name = 'm', version = 1, comands = {} }"] = 'did you mean commands',
      ["return { name = 'm', version = 1, commands = {}, helper = print }"] = "there is no field 'helper'",
      ["return { name = 'm', version = 1, state = {} }"] = 'a module has commands, queries',
      ["return { nme = 'x', version = 1, vars = { x = 1 }, commands = { a = function() end } }"] = 'did you mean name',
      ['return { queries = {}, helper = print }'] = "there is no field 'helper'",
      ['return { commands = {} }'] = 'name must be text',
      ["return { name = 'f', version = 1, write = print, raed = print }"] = 'did you mean read',
      ['return { review = print }'] = 'name must be text',
      ["error 'broken'"] = 'broken',
    } do
      assert.matches(fault, (select(2, checker.check_fully(checker.write('m.lua', source)))))
    end
  end)
end)
