-- tidelock run spec/cli/tester/random_services.lua FROM TO: services made at random (spec/support/programs.lua) are run, and looked through as
-- `tidelock check` does. Each of their lines has a pcall of its own: what went well there is not to be found fault with. It prints each such
-- finding; and then how many lines went well, and in how many of the others a fault was found.
package.path = './?.lua;' .. package.path
local programs = require 'spec.support.programs'
local sys, test, wire = require 'tidelock.sys', require 'tidelock.test', require 'tidelock.wire'
local project, node, service = require 'internal.project', require 'tidelock.node', require 'tools.check.service'

local COMMAND, NOW = 4, 1700000000000
local directory = assert(sys.tmpdir())
local path = directory .. '/m.lua'

-- The service of a seed, whose command answers with the numbers of the lines that went well.
local function module(seed)
  local line = 0
  local function number(text, ends)
    line = line + 1
    return text:gsub('^%s*try%(function', ('  try(%d, function'):format(line)) .. ends
  end
  return (programs.module(seed, 1, true):gsub('local function try%(f%)', 'local good = {} local function try(line, f)')
    :gsub('if not ok then say%(err', 'if ok then good[#good + 1] = line else say(err'):gsub('return said', 'return good')
    :gsub('([^\n]*)(\n?)', number))
end

local well, found = 0, 0
for seed = tonumber(arg[1]), tonumber(arg[2]) do
  local file = assert(io.open(path, 'w'))
  file:write(module(seed))
  file:close()
  local h = test.host_of(test.bundles { m = path }, { seed = seed })
  local ok, bytes = h.machine:apply(h.machine:status().applied + 1, 1, COMMAND, NOW, wire.pack 'm.c1' .. wire.pack {})
  h:close()
  local good, lines = {}, {}
  for _, line in ipairs(ok and select(2, wire.unpack(bytes)) or {}) do good[line], well = true, well + 1 end
  for line in io.lines(path) do lines[#lines + 1] = line end
  for _, one in ipairs(project.look { { bundle = assert(node.bundle('m', path)), path = path } }[1]) do
    -- A pcall inside the line's own held it, or a loop never went round.
    local unseen = lines[one.line]:find('say(pcall', 1, true) or lines[one.line]:find('do say(k, v) ctx', 1, true)
    local of_line = one.kind ~= 'index' -- a row without the field of an index goes well
    if of_line and good[one.line] and not unseen then print(seed, service.text(one), lines[one.line])
    elseif of_line and ok then found = found + 1 end
  end
end
os.remove(path)
os.remove(directory)
print(('%d lines went well; a fault was found in %d others'):format(well, found))
