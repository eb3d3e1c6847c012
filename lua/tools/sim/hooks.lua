-- tools/sim/hooks.lua: a membership policy and a snapshot format in seeds of the simulator: their cluster, their failures and their counts.
local native, wire = require 'tools.native', require 'tidelock.wire'

local hooks = {}

-- Runs if the user names no service, so that the log grows and a format has rows.
local SERVICE = [[
local keys = { 'a', 'two words', "it's", 'line\nbreak', 'gr\195\188n', '17', 17, -3 }
local values = { '', 'text', '"a",\t\\b\n', 0, -1.5, 2 ^ 53 - 1, true, false, { 1, 'two' }, { name = 'anna', tags = { 'x' } } }
return { name = 'sample', version = 1, state = { rows = 'map' },
  workload = function(ctx) return { ctx.random(8) == 1 and 'del' or 'put', ctx.random(#keys), ctx.random(#values), ctx.random(3) } end,
  commands = {
    put = function(ctx, key, value, life) ctx.db.rows:put(keys[key], values[value], life == 1 and { ttl = 3000 } or 'no_expiry') end,
    del = function(ctx, key) ctx.db.rows:del(keys[key]) end } }
]]

---@class tidelock.sim.hooks how often the policy and the format ran, summed over all nodes
---@field policy? { observe: integer, review: integer, admit: integer }
---@field format? { round_trips: integer }

--- Sorts bundles of any kind. The first service is the one that clients call.
---@param bundles string[]
---@return { machine: string[], policy: string[], format: string[] }
function hooks.sort(bundles)
  local sorted, version = { machine = {}, policy = {}, format = {} }, nil
  for _, bundle in ipairs(bundles) do
    local _, fields = wire.unpack(bundle)
    version = fields[1]
    table.insert(sorted[fields[2]], bundle)
  end
  if sorted.policy[2] or sorted.format[2] then error('a cluster has one policy and one format; name no more', 0) end
  sorted.machine[1] = sorted.machine[1] or wire.pack { version, 'machine', 'sample', 'sample', { { 'sample', SERVICE } } }
  return sorted
end

--- Reads the result from a world whose seed has ended.
---@param sorted table of hooks.sort
---@param ran { observe: integer, review: integer, admit: integer, round_trips: integer, format_error: ffi.cdata*, policy_error: ffi.cdata* }
---@return tidelock.sim.hooks? counts
---@return string? failure
function hooks.result(sorted, ran)
  local counts, failure = {}, nil
  if sorted.format[1] then
    counts.format, failure = { round_trips = tonumber(ran.round_trips) }, native.string(ran.format_error):match '.+'
  end
  if sorted.policy[1] then
    counts.policy = { observe = tonumber(ran.observe), review = tonumber(ran.review), admit = tonumber(ran.admit) }
    failure = failure or native.string(ran.policy_error):match '.+'
  end
  return next(counts) and counts, failure
end

---@param sums tidelock.sim.hooks?
---@param counts tidelock.sim.hooks
---@return tidelock.sim.hooks sums
function hooks.add(sums, counts)
  if not sums then return counts end
  for kind, of_kind in pairs(counts) do
    for name, count in pairs(of_kind) do sums[kind][name] = sums[kind][name] + count end
  end
  return sums
end

---@param sums tidelock.sim.hooks
---@return string
function hooks.text(sums)
  local policy, format = sums.policy, sums.format
  return (policy and ('calls of the policy, on all nodes: observe %d, review %d, admit %d\n'):format(policy.observe, policy.review,
    policy.admit) or '') .. (format and ('snapshots that the format wrote and read back, on all nodes: %d\n'):format(format.round_trips) or '')
end

return hooks
