-- Compares the review's list of functions that old runtimes lack with the libraries in the sandbox.
local P, machine = require 'spec.support.processes', require 'spec.support.machine'

local NEWEST = require 'ffi'.C.RUNTIME_NEWEST

local SERVICE = [[
local libraries = { string = string, table = table, math = math, bit = bit }
%s
return { name = 's', version = 1, queries = { members = function(ctx, newest)
  local members = {}
  for name, library in pairs(libraries) do
    members[name] = {}
    for key in pairs(newest[name] or library) do
      members[name][key] = pcall(function() assert(library[key]) end)
    end
  end
  return members
end } }]]

local SCRIPT = [[
local function expect(code, runtime, is_lacking)
  local names = require 'internal.runtime_needs'.find({ files = { { 's.lua', 'return ' .. code } } }, runtime)
  if (names[1] ~= nil) ~= is_lacking then print(code, runtime) end
end]]

-- In runtimes 1 and 2, pairs does not list a library, so the members of the newest are looked up.
local function members_of(runtime, newest)
  local lines = {}
  for name, since in pairs { json = 1, csv = 1, hash = 2, base64 = 2 } do
    local code = ("require('tidelock.%s')"):format(name)
    if runtime >= since then lines[#lines + 1] = ('libraries[%q] = %s'):format(code, code) end
  end
  return machine.new { runtime = runtime, s = SERVICE:format(table.concat(lines, '\n')) }:query('s.members', newest)
end

it('the review knows the first runtime of each library function', function()
  local p, newest, lines = P.new(1), members_of(NEWEST, {}), { SCRIPT }
  finally(function() p:close() end)
  assert.is_true(newest.table.new)
  newest.string.dump = nil -- it only raises an error
  for runtime = 1, NEWEST do
    for library, members in pairs(members_of(runtime, newest)) do
      for name in pairs(newest[library]) do
        lines[#lines + 1] = ('expect(%q, %d, %s)'):format(library .. '.' .. name, runtime, not members[name])
      end
    end
  end
  assert.equal('', p:says('run ' .. p:write('needs.lua', table.concat(lines, '\n')), 0))
end)
