-- Worlds of replicas for the specs of snapshots: with a small store, and without snapshots that a spec has not asked for.
local assert = require 'luassert'
local W = require 'spec.support.replicas'

local NONE = { bytes = 0, entries = 0, every_ms = 0, keep = 0, chunk_bytes = 0, rate = 0 }

local function options(more)
  local o = { snapshot_ms_max = 20, segment_bytes = 64 * 1024, snapshots = {} }
  for k, v in pairs(NONE) do o.snapshots[k] = v end
  for k, v in pairs(more or {}) do
    if k == 'snapshots' then for name, value in pairs(v) do o.snapshots[name] = value end else o[k] = v end
  end
  return o
end

-- Commands, one after another, with values of some size.
local function fill(w, count, node, size)
  for i = 1, count do
    local reply = w:call(node or 0, 'store.put', 'k' .. i % 50, ('v'):rep(size or 100) .. i)
    assert(reply.ok, reply.message)
  end
end

local function take(w, node)
  local reply = w:snapshot(node)
  assert.is_true(reply.ok, reply.message)
  return reply.value
end

local store = [[
return { name = 'store', version = 1, state = { rows = 'map' },
  commands = { put = function(ctx, k, v) ctx.db.rows:put(k, v) return ctx.db.rows:len() end },
  queries = { get = function(ctx, k) return ctx.db.rows:get(k) end, value = function() return 0 end } }]]

local function world(more)
  local o = options(more)
  o.bundles = W.bundles { store = store, counter = W.counter }
  return W.formed(o)
end

return { options = options, world = world, fill = fill, take = take }
