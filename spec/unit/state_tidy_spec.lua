-- Tidying keeps a tree's memory near its size, and changes nothing that the tree or a view shows (src/state/tidy.c).
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local ffi = core.ffi
local C = core.load('state/tree.h', 'state/view.h', 'base/pool.h')

local MIB = 2 ^ 20
local KEYS, ROWS_PER_ENTRY = 80000, 100
local STATE_BYTES = 28 * MIB
local FILLER = ffi.new('uint8_t[8192]')
for i = 0, 8191 do FILLER[i] = i * 31 % 251 end

local tree, pool, sizes, views
local key = ffi.new 'uint32_t[1]'
local key_slice, value_slice = ffi.new('struct slice', ffi.cast('uint8_t *', key), 4), ffi.new 'struct slice'

local function resident() return tonumber(pool.resident_chunks) * 2 * MIB end
local function used() return tonumber(pool.used_bytes) end

local function set(id, size)
  key[0] = bit.bswap(id)
  value_slice.data, value_slice.size = FILLER + id % 4096, size or 0
  if size then C.tree_put(tree, key_slice, value_slice) else C.tree_del(tree, key_slice) end
  sizes[id] = size
end

local function check_view(view)
  local found, expected = C.view_rehash(view), C.view_digest(view)
  assert(found.lo == expected.lo and found.hi == expected.hi, 'a view has changed')
end

local function release_oldest_view()
  local view = table.remove(views, 1)
  C.tree_view_release(tree, view)
  while C.tree_sweep(tree, 4096) do end
end

local function rest()
  if views[1] then
    check_view(views[1])
    release_oldest_view()
  end
  while C.tree_tidy(tree) do end
end

local function check_rows()
  assert(C.tree_invariants(tree) == nil)
  for id = 1, KEYS do
    key[0] = bit.bswap(id)
    assert(C.tree_get(tree, key_slice, value_slice) == (sizes[id] ~= nil))
    assert(not sizes[id] or core.text(value_slice) == ffi.string(FILLER + id % 4096, sizes[id]))
  end
end

local function fill_and_thin(size, random)
  for id = 1, STATE_BYTES / (size + 60) do set(id, size) end
  C.tree_commit(tree)
  for id = 1, KEYS do
    if random(2) == 1 then set(id, nil) end
  end
  C.tree_commit(tree)
end

local function case(title, body)
  it(title, function()
    if core.preloaded ~= '' then return pending 'under a sanitizer a pool has no slabs' end
    tree, sizes, views = C.tree_new(), {}, {}
    pool = C.tree_pool(tree)
    body()
    rest()
    check_rows()
    assert.is_true(resident() <= 1.25 * used() + 10 * MIB, resident() / MIB)
    assert.equal(0, tonumber(pool.closed_chunks))
    C.tree_free(tree)
  end)
end

describe('tidying', function()
  for _, has_views in ipairs { false, true } do
    for seed in seeds.each(seeds.range(2)) do
      case(('bounds a tree that is never idle%s, seed %d'):format(has_views and ' or without a view' or '', seed), function()
        local random, changes, peak = core.random(seed), 0, 0
        local function change(id, size)
          set(id, size)
          changes = changes + 1
          if changes % ROWS_PER_ENTRY > 0 then return end
          C.tree_commit(tree)
          C.tree_tidy_for_writes(tree)
          peak = math.max(peak, resident())
          if has_views and changes % (10 * ROWS_PER_ENTRY) == 0 then
            table.insert(views, C.tree_view(tree))
            if random(20) == 1 then check_view(views[1]) end
            if views[2] then release_oldest_view() end
          end
        end
        -- Half of the rows remain in each slab, and no new row fits between them.
        for _, size in ipairs { 440, 700, 1100, 1700, 2600, 3900 } do
          for id = 1, KEYS do
            if sizes[id] and random(2) == 1 then change(id, nil) end
          end
          while C.tree_footprint(tree) < STATE_BYTES do change(random(KEYS), size - random(20)) end
        end
        C.tree_commit(tree)
        assert.is_true(peak <= 1.5 * STATE_BYTES + (has_views and 20 or 12) * MIB, peak / MIB)
      end)
    end
  end

  for _, size in ipairs { 440, 4000 } do
    case(('moves little in a step, and little under a view without writes, with rows of %d bytes'):format(size), function()
      fill_and_thin(size, core.random(size))
      views[1] = C.tree_view(tree)
      local moved = 0
      while C.tree_tidy(tree) do
        local kept_for_view = tonumber(C.tree_view_bytes(tree))
        assert.is_true(kept_for_view - moved < MIB / 2)
        moved = kept_for_view
      end
      assert.is_true(moved > MIB and moved < 5 * MIB, moved / MIB)
    end)
  end

  case('gives the memory of deleted rows back', function()
    fill_and_thin(440, core.random(1))
    for id = 1, KEYS do set(id, nil) end
    C.tree_commit(tree)
    rest()
    assert.is_true(resident() <= 4 * MIB)
  end)
end)
