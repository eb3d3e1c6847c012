-- A damaged log is put together again (storage/repair/mend.h), and replaces the old one whatever crash comes between
-- (storage/repair/rewrite.h).
local core = require 'spec.support.core'
local disk_log, files, seeds = require 'spec.support.disk_log', require 'spec.support.log_files', require 'spec.support.seeds'
local ffi = core.ffi
local C = core.load('base/trace.h', 'storage/repair/mend.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)

local BLOCK, LAST, CORRUPT = 4096, 22, tonumber(C.STATUS_CORRUPT)
local options = ffi.new('struct storage_options', { segment_bytes = 16384, seed = 3 })

local function new_disk(from)
  local disk = ffi.gc(C.sim_disk_new(1), function(one) one.free(one) end)
  if from then C.sim_disk_copy(disk, from) end
  return disk
end

-- Three segments, with a cut in the second one, and a mark at the end.
-- Entries of another `bytes` make another log of the same indexes and terms.
local function written(bytes)
  local disk, model = new_disk(), disk_log.model()
  local storage = assert(disk_log.open(disk))
  assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 2 })) == C.STATUS_OK)
  for _, what in ipairs { { count = 3 }, { count = 4, bytes = 2500 }, { count = 1 }, { count = 5, bytes = 1500 }, { count = 3 },
    { cut = 12, count = 4, term = 2 }, { count = 5, bytes = 3000 }, { count = 2 } } do
    what.term, what.bytes = what.term or math.max(model.term, 1), what.bytes or bytes
    assert(disk_log.write(storage, model, what))
  end
  C.storage_close(storage)
  files.add_mark(disk)
  return disk, model
end

local whole, model = written(20)
local names = files.segments(whole)

local function open(disk, snapshot)
  local mend = ffi.new('struct mend *[1]')
  local status = C.mend_open(disk, options, ffi.new('struct storage_base', snapshot or {}), 0, mend, core.buffer())
  return status == C.STATUS_OK and mend[0] or nil, tonumber(status)
end

local function wanted(mend) return tonumber(C.mend_state(mend).wanted) end

-- Lets a mend take from the log of another disk, which may be damaged, too. -> whether that helped
local function borrow(mend, disk)
  local other, before, records = assert(open(disk)), wanted(mend), core.buffer()
  while wanted(mend) > 0 do
    local index = wanted(mend)
    records.size = 0
    assert(C.mend_lend(other, 1, index, records) == C.STATUS_OK and C.mend_offer(mend, C.buffer_slice(records)) == C.STATUS_OK)
    if wanted(mend) == index then break end
  end
  C.mend_free(other)
  return wanted(mend) ~= before
end

local function holds(disk, base, last, where)
  local storage, _, why = disk_log.open(disk)
  assert(storage, ('%s: %s'):format(where, why))
  local history = {}
  for index, at in pairs(model.history) do history[index] = at end
  local wished = { history = history, base = base, last = last, term = 2 }
  disk_log.check(storage, wished, where)
  assert(disk_log.write(storage, wished, { count = 2, term = 2 }), where)
  C.storage_close(storage)
  storage = assert(disk_log.open(disk))
  disk_log.check(storage, wished, where)
  C.storage_close(storage)
end

local function is_damaged(disk)
  local storage, status = disk_log.open(disk)
  if storage then C.storage_close(storage) end
  return status == CORRUPT
end

local function heal(disk, where)
  local mend = assert(open(disk))
  assert.is_true(C.mend_state(mend).end_known, where)
  borrow(mend, whole)
  assert.equal(0, wanted(mend), where)
  assert.equal(0, tonumber(C.mend_write(mend)), where)
  C.mend_free(mend)
end

-- Returns the place of an entry's record as it was written last. -> file, offset
local function place_of(index)
  local key = ffi.string(ffi.new('uint64_t[3]', index, model.history[index].term, model.history[index].chain), 24)
  local name, at = files.find(whole, key .. ('\0'):rep(8) .. '\4') -- its stamp and kind: headers have the key, too
  return name, at - 8
end

local function with_damaged(...)
  local disk = new_disk(whole)
  for _, index in ipairs { ... } do
    local name, at = place_of(index)
    files.flip(disk, name, at + 50)
  end
  return disk
end

describe('a damaged log', function()
  it('is whole again after damage in any block before its mark, or without any file but the last', function()
    local mended, mark_file, mark = 0, place_of(LAST)
    for _, name in ipairs(names) do
      local ends = name == mark_file and mark or #files.read(whole, name) - 1
      for at = 0, ends, BLOCK do
        for how, damage in pairs { head = function(disk) files.flip(disk, name, at + 9) end,
          record = function(disk) files.flip(disk, name, at + 100) end,
          zeros = function(disk) files.put(disk, name, at, ('\0'):rep(BLOCK)) end } do
          local disk, where = new_disk(whole), ('%s of %s at %d'):format(how, name, at)
          damage(disk)
          if is_damaged(disk) then
            heal(disk, where)
            mended = mended + 1
          end
          holds(disk, 0, LAST, where)
        end
      end
      if name ~= mark_file then
        local disk = new_disk(whole)
        files.remove(disk, name)
        heal(disk, name)
        holds(disk, 0, LAST, name)
      end
    end
    assert.is_true(mended > 40, mended)
  end)

  it('is not one whose padding has rotted, not even in its last frame', function()
    local disk, name, at = new_disk(whole), place_of(LAST)
    files.flip(disk, names[1], 2 * BLOCK - 1)
    files.put(disk, name, at - at % BLOCK + BLOCK - 1, 'x' .. ('\0'):rep(BLOCK)) -- and the mark is gone
    holds(disk, 0, LAST, 'padding')
  end)

  it("is not one whose next file was just named, and has a user's bytes in it that look like a frame", function()
    local disk, name, header = new_disk(whole), ('log-%08x'):format(#names + 1), ffi.new('uint8_t[72]')
    local file = ffi.new('struct disk_file *[1]')
    assert(disk.open(disk, name, C.DISK_CREATE, file) == C.STATUS_OK)
    disk.close(disk, file[0])
    files.put(disk, name, 0, ('\0'):rep(BLOCK) .. files.read(whole, names[1]):sub(BLOCK + 1)) -- as it is reused
    C.frame_encode(header, ffi.new('struct frame', { type = C.FRAME_MARK, number = 1000, bytes = 72 }))
    files.put(disk, name, 3 * BLOCK, ffi.string(header, 72))
    holds(disk, 0, LAST, 'reused')
  end)

  it('takes each entry from whoever has it, also from within a damaged frame, and names the place of one that nobody has', function()
    local disk = with_damaged(5, 7, 18)
    local mend, name, at = assert(open(disk)), place_of(18)
    assert.is_false(borrow(mend, with_damaged(18)))
    assert.equal(('file %s, offset %d'):format(name, at), ffi.string(C.mend_state(mend).place))
    borrow(mend, with_damaged(5, 6, 17, 19))
    assert.equal(5, wanted(mend))
    borrow(mend, with_damaged(4, 6, 7))
    assert.equal(0, tonumber(C.mend_write(mend)))
    C.mend_free(mend)
    holds(disk, 0, LAST, 'three logs')
  end)

  it('takes no entry of another log that has its index and term', function()
    local other = written(21)
    for _, index in ipairs { 9, LAST } do
      local disk = with_damaged(index)
      local mend = assert(open(disk))
      assert.is_false(borrow(mend, other))
      C.mend_free(mend)
    end
  end)

  it('becomes the log that it was, whatever pieces of records, and whatever garbage, a peer offers first', function()
    local random, texts = core.random(5), {}
    for i, disk in ipairs { new_disk(whole), (written(21)) } do
      local storage, records = assert(disk_log.open(disk)), core.buffer()
      assert(C.storage_read(storage, 1, LAST, 1e6, records, ffi.new('raft_index[1]')) == C.STATUS_OK)
      C.storage_close(storage)
      texts[i] = core.buffer_text(records)
    end
    for round = 1, 30 do
      local disk = with_damaged(random(7), 7 + random(7), 14 + random(8))
      local mend = assert(open(disk))
      for _ = 1, 20 do
        local own, other = texts[random(2)], texts[random(2)]
        local at = random(#own)
        local offer = own:sub(1, at) .. string.char(random(255)):rep(random(3) - 1) .. other:sub(at + random(2), random(2 * #other))
        assert(C.mend_offer(mend, core.slice(offer)) == C.STATUS_OK)
      end
      borrow(mend, whole)
      assert.equal(0, tonumber(C.mend_write(mend)))
      C.mend_free(mend)
      holds(disk, 0, LAST, 'round ' .. round)
    end
  end)

  it('needs no entry that its snapshot includes', function()
    local disk = with_damaged(2, 9)
    local mend = assert(open(disk, disk_log.base_at(model, 9)))
    assert.equal(0, tonumber(C.mend_write(mend)))
    C.mend_free(mend)
    holds(disk, 9, LAST, 'snapshot')
  end)

  it('is shortened to the entry before its first damaged one, and gets back none that were cut', function()
    for last, damaged in pairs { [4] = { 5, 18 }, [11] = { 12, 13, 14, 15 }, [0] = { 1 } } do
      local disk = with_damaged(unpack(damaged))
      local mend = assert(open(disk))
      assert(C.mend_shorten(mend) == C.STATUS_OK and C.mend_write(mend) == C.STATUS_OK)
      C.mend_free(mend)
      holds(disk, 0, last, 'shortened')
    end
  end)

  it('does not believe that it knows its end if its last file is short, empty or gone', function()
    local name, at = place_of(LAST)
    for _, size in ipairs { false, 0, 100, BLOCK, 2 * BLOCK + 9, at - at % BLOCK + 2 * BLOCK } do
      local disk = new_disk(whole)
      if size then files.cut(disk, name, size) else files.remove(disk, name) end
      assert.is_true(is_damaged(disk), tostring(size))
      local mend = assert(open(disk))
      assert.is_false(C.mend_state(mend).end_known, tostring(size))
      C.mend_free(mend)
    end
  end)

  it('ends with its newest frame if that is in a wrong place, and keeps all that lies before', function()
    local disk, short = new_disk(), disk_log.model()
    local opened = ffi.new('struct storage *[1]')
    assert(C.storage_open(disk, ffi.new('struct storage_options', { segment_bytes = 16 * BLOCK }), opened, core.buffer()) == C.STATUS_OK)
    local storage = opened[0]
    assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 1 })) == C.STATUS_OK)
    for _ = 1, 9 do assert(disk_log.write(storage, short, { count = 1, term = 1 })) end
    C.storage_close(storage)
    local bytes = files.read(disk, names[1])
    for block = 0, 5 do -- entry 7 goes there, and the file is zeroed after entry 5
      local damaged = new_disk(disk)
      files.put(damaged, names[1], block * BLOCK, bytes:sub(7 * BLOCK + 1, 8 * BLOCK))
      files.put(damaged, names[1], 6 * BLOCK, ('\0'):rep(10 * BLOCK))
      local mend = assert(open(damaged))
      assert.equal(7, tonumber(C.mend_state(mend)['end'].index), block)
      if block > 0 then assert.equal(block - 1, tonumber(C.mend_state(mend).whole)) end
      C.mend_free(mend)
    end
  end)

  -- -> a disk whose only file of the log is its first one, under another name, without its header and its next frame
  local function with_old_file(name)
    local disk, bytes = new_disk(whole), files.read(whole, names[1])
    local next_frame = assert(bytes:find('\4\0\0\0' .. bytes:sub(17, 24), 1, true)) - 5
    files.put(disk, names[1], next_frame, ('\0'):rep(BLOCK))
    files.put(disk, names[1], 0, ('\0'):rep(BLOCK))
    assert(disk.rename(disk, names[1], name) == C.STATUS_OK)
    for i = 2, #names do files.remove(disk, names[i]) end
    return disk
  end

  it('keeps the later entries of its only file if the header and the first frame are gone', function()
    local disk = new_disk(whole)
    files.put(disk, names[1], 0, ('\0'):rep(2 * BLOCK))
    for i = 2, #names do files.remove(disk, names[i]) end
    local mend = assert(open(disk))
    assert.same({ 3, false }, { wanted(mend), C.mend_state(mend).end_known })
    C.mend_free(mend)
  end)

  it('does not take the old frames of a reused file for its end', function()
    local mend = assert(open(with_old_file('log-00000009'), disk_log.base_at(model, 20)))
    assert.is_false(C.mend_state(mend).end_known)
    C.mend_free(mend)
  end)

  it('gets no end from a free file when it is gone, at whichever step of the next start the power fails', function()
    for step = 1, 100 do
      local storage
      for seed = 1, 4 do
        local disk = with_old_file('log-free-00000001')
        C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + step)
        storage = disk_log.open(disk)
        if storage then C.storage_close(storage) end
        C.sim_disk_restart(disk, seed)
        local mend = assert(open(disk))
        assert.is_false(C.mend_state(mend).end_known, step)
        C.mend_free(mend)
      end
      if storage then return end
    end
    error 'the start has no end'
  end)

  -- -> a disk whose entry 18 is damaged, and that has entry 5 only in the file `fetched`
  local function with_fetched()
    local disk = with_damaged(5, 18)
    local mend, records, other = assert(open(disk)), core.buffer(), assert(open(whole))
    assert(C.mend_lend(other, 5, 5, records) == C.STATUS_OK and C.mend_offer(mend, C.buffer_slice(records)) == C.STATUS_OK)
    C.mend_free(other)
    C.mend_free(mend)
    return disk
  end

  it('lends what it has fetched, from the file and from memory', function()
    local disk, lender_disk = with_damaged(5), with_damaged(2, 9)
    local mend = assert(open(disk))
    assert.is_true(borrow(mend, with_fetched()))
    assert.equal(0, tonumber(C.mend_write(mend)))
    C.mend_free(mend)
    holds(disk, 0, LAST, 'from the file')
    local lender, records = assert(open(lender_disk)), core.buffer()
    borrow(lender, with_damaged(2))
    disk = with_damaged(9)
    mend = assert(open(disk))
    assert(C.mend_lend(lender, 1, 9, records) == C.STATUS_OK and C.mend_offer(mend, C.buffer_slice(records)) == C.STATUS_OK)
    assert.same({ 2, 0 }, { wanted(lender), wanted(mend) })
    C.mend_free(lender)
    C.mend_free(mend)
  end)

  it('is not mended if the disk fails any read, also of what was fetched', function()
    local disk, mend = with_fetched(), nil
    for read = 1, 30 do
      C.sim_disk_fail_read(disk, read)
      mend = open(disk)
      if mend then
        assert.equal(17, tonumber(C.mend_state(mend).whole), read)
        C.mend_free(mend)
      end
    end
    assert.truthy(mend)
  end)

  it('is found by a scrub that reads each file once for a step, so that writes do not wait long', function()
    local disk, records, range = new_disk(whole), core.buffer(), ffi.new('struct storage_range')
    local storage = assert(disk_log.open(disk))
    C.sim_disk_fail_read(disk, #names + 1)
    assert.equal(0, tonumber(C.storage_read_back(storage, 1, LAST, 2 ^ 20, records, range)))
    C.sim_disk_fail_read(disk, 0)
    local single = core.buffer()
    assert(C.storage_read(storage, 1, LAST, 1e6, single, ffi.new('raft_index[1]')) == C.STATUS_OK)
    assert(core.buffer_text(single) == core.buffer_text(records))
    local name, at = place_of(8)
    files.flip(disk, name, at + 50)
    assert.equal(CORRUPT, tonumber(C.storage_read_back(storage, 1, LAST, 2 ^ 20, records, range)))
    assert.matches(('file %s, offset %d: entry 8 is damaged'):format(name, at), ffi.string(C.storage_why(storage)), 1, true)
    C.storage_close(storage)
  end)

  it('is found by a replay, which reads whole frames, and each file once for a step', function()
    local disk, single, got = new_disk(whole), core.buffer(), ffi.new('raft_index[1]')
    local storage = assert(disk_log.open(disk))
    local function replay(first, last, bytes)
      local records, ends = core.buffer(), {}
      while first <= last do
        local status = tonumber(C.storage_read_frames(storage, first, last, bytes, records, got))
        if status ~= 0 then return status end
        first, ends[#ends + 1] = tonumber(got[0]) + 1, tonumber(got[0])
      end
      return ends, core.buffer_text(records)
    end
    assert(C.storage_read(storage, 2, LAST - 1, 1e6, single, got) == C.STATUS_OK)
    assert.same({ { 3, 7, 8, 11, 15, 20, 21 }, core.buffer_text(single) }, { replay(2, LAST - 1, 1) })
    C.sim_disk_fail_read(disk, #names + 1)
    assert.same({ { 21 }, core.buffer_text(single) }, { replay(2, LAST - 1, 2 ^ 20) })
    C.sim_disk_fail_read(disk, 0)
    local name, at = place_of(8)
    files.flip(disk, name, at + 50)
    assert.equal(CORRUPT, replay(1, LAST, 2 ^ 20))
    C.storage_close(storage)
  end)

  it('is not mended without its vote', function()
    local disk = with_damaged(5)
    files.remove(disk, 'vote')
    assert.same({ nil, CORRUPT }, { open(disk) })
  end)

  it('is the old one or the new one after a crash or a failure at any step of its rewrite, and of the start after that', function()
    local damaged, old, new = with_damaged(5, 18), 0, 0
    for step = 1, 100 do
      local done = false
      for seed in seeds.each(seeds.shifted(1, seeds.some(24) + 6)) do
        local disk, where = new_disk(damaged), ('step %d, seed %d'):format(step, seed)
        local mend = assert(open(disk))
        borrow(mend, whole)
        local at = C.sim_disk_operations(disk) + step
        if seed % 6 == 0 then C.sim_disk_fail_at(disk, at, C.STATUS_IO) else C.sim_disk_crash_at(disk, at) end
        done = C.mend_write(mend) == C.STATUS_OK
        C.mend_free(mend)
        C.sim_disk_restart(disk, seed * 101 + step)
        if seed % 2 == 0 then
          C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + (seed + step) % 12 + 1)
          is_damaged(disk)
          C.sim_disk_restart(disk, seed)
        end
        if is_damaged(disk) then
          assert.is_false(done, where)
          assert.same(names, files.segments(disk), where)
          for _, name in ipairs(names) do assert(files.read(damaged, name) == files.read(disk, name), where) end
          heal(disk, where)
          old = old + 1
        else
          new = new + 1
        end
        holds(disk, 0, LAST, where)
      end
      if done then break end
    end
    assert.is_true(old > 50 and new > 50, old .. ' ' .. new)
  end)
end)
