-- Rewritten instructions ask the environment for marks, whose answers read registers (script/language/rewrite.h).
local machine = require 'spec.support.machine'

local SERVICE = [[
  local function read(from, key) local secret = 'abc' return from[key], secret end
  local function try(...) local ok, value = pcall(...) return ok and value or 'no answer' end
  return { name = 'm', version = 1, state = {}, commands = { run = function(_, mark)
    local from = %s
    return { try(read, from, mark), try(read, setmetatable({}, { __index = from }), mark) }
  end } }]]

describe('a mark that Lua code uses as a key', function()
  for _, case in ipairs { { 1, 'string' }, { 2, 'string' }, { 2, "''" }, { 3, '_G' }, { 3, "''" } } do
    it(('is not answered by %s under runtime %d'):format(case[2], case[1]), function()
      local m = machine.new { runtime = case[1], m = SERVICE:format(case[2]) }
      for _, mark in ipairs { '\1#02', '\1.0102', '\1<0102' } do
        assert.same({ 'no answer', 'no answer' }, m:call('m.run', mark))
      end
    end)
  end
end)
