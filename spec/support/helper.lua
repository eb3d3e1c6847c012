-- spec/support/helper.lua: busted runs this before the specs (--helper).
--
-- luassert parses the name of an assertion and walks the stack at each call, and specs with models assert millions of times. So the three
-- commonest assertions return at once where they plainly hold. In all other cases luassert judges, and writes the message.
require 'spec.support.interpreted'
local busted = require 'busted'
local luassert = require 'luassert'
local needs = require 'spec.support.needs'
local progress = require 'spec.support.progress'

local DEPTH_MAX = 16 -- luassert knows what to do about tables that contain themselves

-- True if two values are equal, or are tables without metatables that have the same contents.
local function plainly_same(one, other, depth)
  if type(one) ~= 'table' or type(other) ~= 'table' then return rawequal(one, other) end
  if depth == DEPTH_MAX or getmetatable(one) or getmetatable(other) then return false end
  for key, value in next, one do
    if not plainly_same(value, other[key], depth + 1) then return false end
  end
  for key in next, other do
    if one[key] == nil then return false end
  end
  return true
end

for name, holds in next, {
  equal = rawequal,
  same = function(one, other) return plainly_same(one, other, 0) end,
  is_true = function(value) return rawequal(value, true) end,
} do
  local least = name == 'is_true' and 1 or 2
  luassert[name] = function(...)
    if select('#', ...) >= least and holds(...) then return ... end
    return luassert.state()[name](...) -- a tail call: the message names the line of the spec
  end
end

for event, place in next, { start = 'in', ['end'] = 'after' } do
  busted.subscribe({ 'test', event }, function(case)
    progress.report(('%s "%s"'):format(place, case.name))
    return nil, true -- other subscribers get the event too
  end)
end

busted.subscribe({ 'file', 'start' }, function(file)
  needs.enter(file.name)
  return nil, true
end)

local function is_left_out(title)
  for tag in title:gmatch '#(%S+)' do
    if needs.LEFT_OUT[tag] or (tag == 'long' and os.getenv 'SPEC_SKIP_LONG') then return true end
  end
  return false
end

-- busted's --exclude-tags drops cases without a trace. Here they become pending, so the suite counts them.
local depth = 0 -- the number of open groups that are left out
for event, step in next, { start = 1, ['end'] = -1 } do
  busted.subscribe({ 'describe', event }, function(group)
    if is_left_out(group.name) then depth = depth + step end
    return nil, true
  end)
end
busted.subscribe({ 'register', 'it' }, function(name, _, trace)
  if depth == 0 and not is_left_out(name) then return nil, true end
  busted.publish({ 'register', 'pending' }, name, function() end, trace)
  return nil, false
end, { priority = 1 })
-- A run chooses to leave out the other needs, but not the history, so those cases print the reason.
busted.subscribe({ 'test', 'start' }, function(case)
  local block = case
  while block and not needs.HAS_HISTORY do
    for tag in (block.name or ''):gmatch '#(%S+)' do
      if tag == 'history' or tag == needs.LATEST then case.message = 'this copy of the source lacks the git history' end
    end
    block = busted.parent(block)
  end
  return nil, true
end)
for hook in ('setup teardown strict_setup strict_teardown'):gmatch '%S+' do
  busted.subscribe({ 'register', hook }, function() return nil, depth == 0 end, { priority = 1 })
end

-- The heaps of specs are small, so the collector may wait until one has grown fourfold.
collectgarbage('setpause', 400)
