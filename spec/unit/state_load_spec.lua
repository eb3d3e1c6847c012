-- A load (state/load.h) against plain puts: runs in order that begin anywhere, stray and repeated keys, other changes between.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('base/checksum.h', 'state/tree.h', 'state/view.h', 'state/load.h')

local SEEDS = require('spec.support.seeds').some(100)
local NONE = core.slice ''

local function digest_text(digest) return ('%s %s'):format(tostring(digest.lo), tostring(digest.hi)) end

-- All that a tree counts. Its invariants hold the counts and the digest against its rows.
local function facts(tree)
  local broken = C.tree_invariants(tree)
  return { broken = broken ~= nil and ffi.string(broken), digest = digest_text(C.tree_digest(tree)), fill = C.tree_fill(tree),
    rows = tonumber(C.tree_count(tree, NONE, NONE)), bytes = tonumber(C.tree_bytes(tree)),
    user_rows = tonumber(C.tree_user_rows(tree)), user_bytes = tonumber(C.tree_user_bytes(tree)) }
end

-- Two trees: one is loaded, the other gets plain puts.
local function pair()
  local both = { loaded = C.tree_new(), plain = C.tree_new() }
  C.tree_set_first_user_map(both.loaded, 2)
  C.tree_set_first_user_map(both.plain, 2)
  local load = C.tree_load_new(both.loaded)
  function both.put(key, value)
    local replaced = C.tree_put(both.plain, core.slice(key), core.slice(value))
    C.tree_commit(both.plain)
    assert(replaced == C.tree_load_put(load, core.slice(key), core.slice(value)), key)
  end
  function both.close(message)
    C.tree_load_free(load)
    local found = facts(both.loaded)
    assert.is_false(found.broken, message)
    assert.same(facts(both.plain), found, message)
    C.tree_free(both.loaded)
    C.tree_free(both.plain)
    return found
  end
  return both
end

local function key_of(map, number) return ('\0\0\0%c%s%06d'):format(map, ('p'):rep(map * map * 8), number) end

local function run(both, map, first, count, step)
  for i = 0, count - 1 do both.put(key_of(map, first + i * step), ('v'):rep(i % 97 == 0 and 600 or i % 5)) end
end

describe('a load', function()
  it('makes the tree that puts make, and says which rows it replaced', function()
    for seed = 1, SEEDS do
      math.randomseed(seed)
      local random, both = math.random, pair()
      for _ = 1, random(12) do
        local map, first, count, step = random(0, 4), random(1000, 3000), random(400), random(-1, 5)
        run(both, map, first, count, step)
        local last, choice = first + (count - 1) * step, random(3)
        if choice == 1 then -- the last row goes, and those before it
          for i = 0, random(100) do
            for _, tree in ipairs { both.loaded, both.plain } do
              C.tree_del(tree, core.slice(key_of(map, last - i)))
              C.tree_commit(tree)
            end
          end
        end
        local view = choice == 2 and C.tree_view(both.loaded)
        local frozen = digest_text(C.tree_digest(both.loaded))
        run(both, map, last + 1, random(40), 1)
        if view then
          assert.equal(frozen, digest_text(C.view_rehash(view)), 'seed ' .. seed)
          C.tree_view_release(both.loaded, view)
        end
      end
      both.close('seed ' .. seed)
    end
  end)

  it('leaves full leaves, in whatever order the maps come', function()
    local both = pair()
    for _, map in ipairs { 3, 1, 4, 2 } do run(both, map, 1, 10000, 1) end
    assert.is_true(both.close().fill > 0.9)
  end)

  it('takes many MiB of large rows', function()
    C.mem_own_allocator()
    C.mem_keep_freed()
    local both, value = pair(), ('v'):rep(100000)
    for i = 1, 400 do both.put(key_of(2, i), value) end
    assert.equal(400, both.close().rows)
  end)
end)
