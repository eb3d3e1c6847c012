-- Sealed segments that are mostly padding are packed (storage/log/packing.h): whatever crash, failure or damage comes between the steps.
local core = require 'spec.support.core'
local disk_log, files, seeds = require 'spec.support.disk_log', require 'spec.support.log_files', require 'spec.support.seeds'
local restored = require 'spec.support.restored'
local ffi = core.ffi
local C = core.load('base/trace.h', 'storage/repair/mend.h', 'storage/log/packing.h', 'storage/archive/past.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)
disk_log.segment_bytes = 65536

local BLOCK, SEGMENT, FIRST, PACKING = 4096, disk_log.segment_bytes, 'log-00000001', 'log-packing'
local OK, CORRUPT, IO, NO_SPACE = 0, tonumber(C.STATUS_CORRUPT), tonumber(C.STATUS_IO), tonumber(C.STATUS_NO_SPACE)

local function new_disk(from)
  local disk = ffi.gc(C.sim_disk_new(1), function(one) one.free(one) end)
  if from then C.sim_disk_copy(disk, from) end
  return disk
end

local function has(disk, name) return (' ' .. table.concat(restored.files(disk), ' ') .. ' '):find(' ' .. name .. ' ', 1, true) ~= nil end

-- -> the status, whether the segment needs more steps
local function step(storage, leave)
  local more = ffi.new('bool[1]')
  return tonumber(C.storage_packing_step(storage, leave or 0, more)), more[0]
end

-- Packs one segment. -> the last status
local function pack(storage, leave)
  local status, more
  repeat status, more = step(storage, leave) until not more
  return status
end

local function pack_all(storage) while C.storage_wants_packing(storage) do assert.equal(OK, pack(storage)) end end

local function write_singles(storage, model, count)
  for _ = 1, count do
    if not disk_log.write(storage, model, { count = 1, term = math.max(model.term, 1) }) then return false end
  end
  return true
end

-- Two sealed segments and a third one. The first has marks, a frame of two blocks, and a cut of entries 7 and 8.
local function written()
  local disk, model = new_disk(), disk_log.model()
  local storage = assert(disk_log.open(disk))
  assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 2 })) == C.STATUS_OK)
  for _ = 1, 2 do
    assert(write_singles(storage, model, 2))
    C.storage_close(storage)
    files.add_mark(disk)
    storage = assert(disk_log.open(disk, 5 + model.last))
  end
  assert(disk_log.write(storage, model, { count = 4, bytes = 1200 }))
  assert(disk_log.write(storage, model, { cut = 7, count = 1, term = 2 }) and write_singles(storage, model, 20))
  C.storage_close(storage)
  return disk, model
end

local padded, MODEL = written()

-- A copy of a disk, opened. -> disk, storage, model
local function opened(from)
  local disk, history = new_disk(from), {}
  for index, at in pairs(MODEL.history) do history[index] = at end
  return disk, assert(disk_log.open(disk)), { history = history, base = 0, last = MODEL.last, term = 2 }
end

local packed
do
  local storage
  packed, storage = opened(padded)
  pack_all(storage)
  C.storage_close(storage)
end

local function reopens(disk, model, where)
  local storage, _, why = disk_log.open(disk, 77)
  assert(storage, ('%s: %s'):format(where, why))
  disk_log.check(storage, model, where)
  assert.is_false(has(disk, PACKING), where)
  return storage
end

local function open_mend(disk)
  local mend = ffi.new('struct mend *[1]')
  local options = ffi.new('struct storage_options', { segment_bytes = SEGMENT, seed = 3 })
  assert(C.mend_open(disk, options, ffi.new('struct storage_base'), 0, mend, core.buffer()) == C.STATUS_OK)
  return mend[0]
end

-- Bytes that only an entry's record has.
local function key_of(model, index)
  local at = model.history[index]
  return ffi.string(ffi.new('uint64_t[4]', index, at.term, at.chain, 0), 32) .. '\4'
end

-- The offset of an entry's record in the first segment.
local function offset_of(disk, index) return files.read(disk, FIRST):find(key_of(MODEL, index), 1, true) - 9 end

describe('packing', function()
  it('makes sealed segments small, counts them so, and gives the large files to the log', function()
    local disk, storage, model = opened(padded)
    assert.equal(27 * BLOCK, tonumber(C.storage_bytes_after(storage, 0)))
    pack_all(storage)
    disk_log.check(storage, model, 'packed')
    assert.same({ 7 * BLOCK, 3 * BLOCK, SEGMENT },
      { #files.read(disk, FIRST), #files.read(disk, 'log-00000002'), #files.read(disk, 'log-00000003') })
    local sizes, after = C.storage_files(storage), tonumber(C.storage_bytes_after(storage, 0))
    assert.same({ 10 * BLOCK + SEGMENT, 2 * SEGMENT }, { tonumber(sizes.held), tonumber(sizes.idle) })
    C.storage_close(storage)
    storage = reopens(disk, model, 'again')
    assert.equal(after, tonumber(C.storage_bytes_after(storage, 0)))
    assert.is_false(C.storage_wants_packing(storage))
    C.storage_close(storage)
  end)

  it('accepts each size in a header that a start accepts', function()
    for _, excess in ipairs { -1, 1, BLOCK - 1, BLOCK, BLOCK + 1 } do
      local disk = new_disk(padded)
      local header = ffi.new('struct segment')
      local block = ffi.new('uint8_t[?]', BLOCK)
      assert(C.segment_decode(files.read(disk, FIRST), header))
      header.bytes = SEGMENT + excess
      C.segment_encode(block, header)
      files.put(disk, FIRST, 0, ffi.string(block, BLOCK))

      local where = ('an excess of %d bytes'):format(excess)
      local storage = reopens(disk, MODEL, where)
      assert.equal(OK, pack(storage), where)
      assert.equal(#files.read(packed, FIRST), #files.read(disk, FIRST), where)
      C.storage_close(storage)
      C.storage_close(reopens(disk, MODEL, where))
    end
  end)

  it('leaves a segment that its entries fill', function()
    local disk, model = new_disk(), disk_log.model()
    local storage = assert(disk_log.open(disk))
    for _ = 1, 20 do assert(disk_log.write(storage, model, { count = 1, term = 1, bytes = 1500 })) end
    assert.is_true(#files.segments(disk) > 1 and not C.storage_wants_packing(storage))
    C.storage_close(storage)
  end)

  it('goes on between writes, cuts, resets, compactions and restarts', function()
    for seed in seeds.each(seeds.range(40)) do
      math.randomseed(seed)
      local disk, storage, model = opened(padded)
      for turn = 1, 300 do
        local kind, where = math.random(100), ('seed %d, turn %d'):format(seed, turn)
        if kind <= 40 then assert.equal(OK, (step(storage)), where)
        elseif kind <= 90 then assert(disk_log.write(storage, model, { count = math.random(3), bytes = kind == 80 and 9000 or 200 }))
        elseif kind <= 94 and model.last > model.base then
          local cut = math.random(math.max(model.base + 1, model.last - 40), model.last)
          assert(disk_log.write(storage, model, { cut = cut, count = 1, term = model.term + 1 }))
        elseif kind <= 97 then assert.equal(OK, (disk_log.compact(storage, model, math.random(model.base, model.last))))
        elseif kind == 98 then
          assert(disk_log.write(storage, model, { reset = { index = model.last + 5, term = model.term, chain = ffi.new('uint64_t', turn) } }))
        elseif kind == 99 then
          C.storage_close(storage)
          storage = reopens(disk, model, where)
        end
        if turn % 20 == 0 then disk_log.check(storage, model, where) end
      end
      C.storage_close(storage)
      C.storage_close(reopens(disk, model, 'seed ' .. seed))
    end
  end)

  -- The log goes on between the steps, and then into the files that packing has freed.
  local function life(storage, model)
    repeat
      local status = step(storage)
      assert(status == OK or status == IO or status == NO_SPACE, status)
    until not write_singles(storage, model, 1) or model.last == MODEL.last + 30
  end

  local function at_every_operation(tries, breaks)
    local disk, storage, model = opened(padded)
    local before = tonumber(C.sim_disk_operations(disk))
    life(storage, model)
    local count = tonumber(C.sim_disk_operations(disk)) - before
    assert.is_true(#files.read(disk, 'log-00000002') < SEGMENT and #files.segments(disk) > 4)
    C.storage_close(storage)
    for operation = 1, count do
      for try = 1, tries do
        disk, storage, model = opened(padded)
        breaks(disk, C.sim_disk_operations(disk) + operation, try)
        life(storage, model)
        C.sim_disk_crash(disk)
        C.storage_close(storage)
        C.sim_disk_restart(disk, operation * 100 + try)
        storage = reopens(disk, model, ('operation %d, try %d'):format(operation, try))
        pack_all(storage)
        disk_log.check(storage, model, 'packed after that')
        C.storage_close(storage)
      end
    end
  end

  it('leaves a whole log after a crash at any operation', function()
    at_every_operation(seeds.some(8), function(disk, operation) C.sim_disk_crash_at(disk, operation) end)
  end)

  it('leaves a whole log after a failure at any operation, and a crash', function()
    at_every_operation(2, function(disk, operation, try) C.sim_disk_fail_at(disk, operation, try == 1 and IO or NO_SPACE) end)
  end)

  it('fails no write when one of its operations or reads fails, and leaves no file behind', function()
    local failures = 0
    for number = 1, 20 do
      for how, breaks in pairs { read = function(disk) C.sim_disk_fail_read(disk, number) end,
        error = function(disk) C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + number, IO) end,
        full = function(disk) C.sim_disk_fail_at(disk, C.sim_disk_operations(disk) + number, NO_SPACE) end } do
        local disk, storage, model = opened(padded)
        breaks(disk)
        local status = pack(storage)
        C.sim_disk_calm(disk)
        assert.is_true(status == OK or status == (how == 'full' and NO_SPACE or IO), how)
        failures = failures + (status == OK and 0 or 1)
        assert.is_false(has(disk, PACKING))
        pack_all(storage)
        if how == 'full' then assert.is_true(#files.read(disk, FIRST) < SEGMENT) end
        assert.is_true(write_singles(storage, model, 30))
        disk_log.check(storage, model, how)
        C.storage_close(storage)
      end
    end
    assert.is_true(failures >= 15, failures)
  end)

  it('has made the new name durable before it frees the large file', function()
    local disk, storage = opened(padded)
    repeat assert.equal(OK, (step(storage))) until #files.read(disk, FIRST) < SEGMENT
    assert.equal(7 * BLOCK, #files.read(new_disk(disk), FIRST))
    C.storage_close(storage)
  end)

  it('begins only with room to spare, and gives way to the log', function()
    local disk, storage, model = opened(padded)
    local used = 0
    for _, name in ipairs(restored.files(disk)) do used = used + #files.read(disk, name) end
    C.sim_disk_set_size(disk, used + 2 * SEGMENT)
    assert.equal(NO_SPACE, pack(storage, SEGMENT))
    repeat assert.equal(OK, (step(storage))) until #files.read(disk, PACKING) > 0
    C.sim_disk_set_size(disk, used + SEGMENT) -- others fill the disk
    assert.is_true(write_singles(storage, model, 14))
    assert.is_true(has(disk, 'log-00000004') and not has(disk, PACKING))
    C.storage_close(storage)
  end)

  it('reports just the damage that a start would, and leaves that file as it is', function()
    local damages, found = { function(disk) files.cut(disk, FIRST, SEGMENT - 1) end }, 0
    for at = 0, SEGMENT - 1, BLOCK do
      for _, within in ipairs { 9, 100, 130, BLOCK - 1 } do damages[#damages + 1] = function(disk) files.flip(disk, FIRST, at + within) end end
      damages[#damages + 1] = function(disk) files.put(disk, FIRST, at, ('\0'):rep(BLOCK)) end
      damages[#damages + 1] = function(disk) files.put(disk, FIRST, at, files.read(disk, FIRST):sub(BLOCK + 1, 2 * BLOCK)) end
    end
    for number, damage in ipairs(damages) do
      local disk, storage = opened(padded)
      damage(disk)
      local before, other = files.read(disk, FIRST), new_disk(disk)
      local started, expected = disk_log.open(other)
      if started then C.storage_close(started) end
      assert.equal(expected, pack(storage), number)
      if expected == CORRUPT then
        found = found + 1
        assert.matches('^file log%-00000001, offset %d+: .* is damaged$', ffi.string(C.storage_why(storage)))
        pack_all(storage)
        assert.is_true(before == files.read(disk, FIRST), number)
      end
      C.storage_close(storage)
    end
    assert.is_true(found > 60, found)
  end)

  it('reports a file that has lost unused bytes at its end', function()
    local disk, model = new_disk(), disk_log.model()
    local storage = assert(disk_log.open(disk))
    assert(write_singles(storage, model, 3) and disk_log.write(storage, model, { count = 1, bytes = 50000 }))
    files.cut(disk, FIRST, SEGMENT - BLOCK)
    assert.equal(CORRUPT, pack(storage))
    C.storage_close(storage)
  end)

  it('keeps the segment if the copy is not as it was written', function()
    for at = 0, 6 * BLOCK, BLOCK do
      local disk, storage, model = opened(padded)
      repeat assert.equal(OK, (step(storage))) until files.read(disk, PACKING):sub(5, 8) == 'SEG2'
      files.flip(disk, PACKING, at + 20)
      assert.equal(IO, pack(storage))
      assert.equal(SEGMENT, #files.read(disk, FIRST))
      disk_log.check(storage, model, 'a bad copy')
      C.storage_close(storage)
    end
  end)

  it('lets a reader find the entries that it had located before', function()
    for first = 1, MODEL.last do
      local disk, storage = opened(padded)
      local reader, span = ffi.gc(C.past_reader_new(), C.past_reader_free), ffi.new 'struct past_span'
      local surveyor, records, last = ffi.gc(C.past_reader_new(), C.past_reader_free), core.buffer(), ffi.new 'raft_index[1]'
      assert.is_true(C.storage_locate(storage, first, MODEL.last, 4000, span))
      assert(C.past_reader_survey(surveyor, disk, core.buffer(), core.buffer()) == C.STATUS_OK)
      pack_all(storage)
      for _, read in ipairs { function() return C.past_read(reader, disk, span, 4000, records, last, core.buffer()) end,
        function() return C.past_reader_records(surveyor, disk, first, 4000, records, core.buffer()) end } do
        local run = ffi.new('struct entry_run', { last = first - 1, chain = MODEL.history[first - 1].chain, chained = true })
        records.size = 0
        assert.equal(OK, tonumber(read()), first)
        assert.is_true(C.entry_follow(run, C.buffer_slice(records), MODEL.last))
        assert.is_true(run.last >= first and run.chain == MODEL.history[tonumber(run.last)].chain)
      end
      C.storage_close(storage)
    end
  end)
end)

describe('a reader of the directory of a running node', function()
  local function new_reader() return ffi.gc(C.past_reader_new(), C.past_reader_free) end

  -- Surveys a disk. Around each open, happen(name, open) lets the node go on. -> the status, the map of the survey
  local function survey(disk, happen)
    local open, inside, out = disk.open, false, core.buffer()
    local hook = ffi.cast(ffi.typeof(open), function(_, name, flags, file)
      if inside or flags ~= C.DISK_DIRECT then return open(disk, name, flags, file) end -- the listing opens files, too
      inside = true
      local status = happen(ffi.string(name), function() return open(disk, name, flags, file) end)
      inside = false
      return status
    end)
    disk.open = hook
    local status = tonumber(C.past_reader_survey(new_reader(), disk, out, core.buffer()))
    disk.open = open
    hook:free()
    return status, status == OK and require('spec.support.machine').unpack(core.buffer_text(out))
  end
  jit.off(survey)

  it('finds the whole log though files are packed and reused under it', function()
    for scans = 1, 2 do -- that are disturbed, each in another file
      local disk, storage, model = opened(padded)
      local scan = 0
      local status, found = survey(disk, function(name, open)
        local opening = open()
        scan = scan + (name == FIRST and 1 or 0)
        if scan <= scans and name == ('log-%08x'):format(scan) then assert(pack(storage) == OK and write_singles(storage, model, 14)) end
        return opening
      end)
      assert.same({ OK, 0, model.last }, { status, found.base, found.last })
      C.storage_close(storage)
    end
  end)

  it('finds the rest of the log though files are given back under it', function()
    local disk, storage, model = opened(padded)
    local due, more = 1, ffi.new 'bool[1]'
    local status, found = survey(disk, function(name, open)
      if due <= 2 and name == ('log-%08x'):format(due) then
        due = due + 1
        assert(C.storage_compact(storage, model.last, 1, more) == C.STATUS_OK)
      end
      return open()
    end)
    assert.equal(OK, status)
    assert.same({ tonumber(C.storage_base(storage).index), model.last }, { found.base, found.last })
    C.storage_close(storage)
  end)

  it('follows entries into the past, and says when they are gone', function()
    for _, keeps in ipairs { true, false } do
      local disk, storage, model = opened(padded)
      local reader, records, why = new_reader(), core.buffer(), core.buffer()
      assert(C.past_reader_survey(reader, disk, core.buffer(), why) == C.STATUS_OK)
      C.storage_keep_past(storage, keeps)
      assert.equal(OK, (disk_log.compact(storage, model, model.last)))
      assert.equal(keeps and OK or tonumber(C.STATUS_NOT_FOUND), tonumber(C.past_reader_records(reader, disk, 7, 1, records, why)))
      assert.equal(keeps and '' or 'that entry is no longer here', core.buffer_text(why))
      assert.equal(keeps, core.buffer_text(records):find(key_of(MODEL, 7), 1, true) ~= nil)
      C.storage_close(storage)
    end
  end)
end)

describe('a packed segment', function()
  local function refused(disk)
    local storage, status, why = disk_log.open(disk)
    if storage then C.storage_close(storage) end
    assert.equal(CORRUPT, status)
    return why
  end

  it('is mended after damage in any block, or when it is cut or gone', function()
    local damages = { function(disk) files.remove(disk, FIRST) files.remove(disk, 'log-00000002') end,
      function(disk) files.remove(disk, 'log-00000002') end }
    for at = 0, 6 * BLOCK, BLOCK do
      damages[#damages + 1] = function(disk) files.flip(disk, FIRST, at + 30) end
      damages[#damages + 1] = function(disk) files.put(disk, FIRST, at, ('\0'):rep(BLOCK)) end
      damages[#damages + 1] = function(disk) files.cut(disk, FIRST, at) end
    end
    for number, damage in ipairs(damages) do
      local disk, storage, model = opened(packed)
      C.storage_close(storage)
      damage(disk)
      if number > 1 then refused(disk) end -- only the snapshot shows that the first files are missing
      local mend, other, records = open_mend(disk), open_mend(padded), core.buffer()
      for _ = 1, 10 do
        records.size = 0
        assert(C.mend_lend(other, 1, C.mend_state(mend).wanted, records) == C.STATUS_OK)
        assert(C.mend_offer(mend, C.buffer_slice(records)) == C.STATUS_OK)
      end
      assert.is_true(C.mend_state(mend).end_known and C.mend_write(mend) == C.STATUS_OK, number)
      C.mend_free(mend)
      C.mend_free(other)
      C.storage_close(reopens(disk, model, 'damage ' .. number))
    end
  end)

  it('loses only the entries that are damaged, and names their place', function()
    local disk = new_disk(packed)
    local at = offset_of(disk, 10)
    files.flip(disk, FIRST, offset_of(disk, 8) + 50)
    files.flip(disk, FIRST, at + 50)
    local mend = open_mend(disk)
    local state = C.mend_state(mend)
    assert.same({ 10, 7, ('file %s, offset %d'):format(FIRST, at) }, { tonumber(state.wanted), tonumber(state.whole), ffi.string(state.place) })
    C.mend_free(mend)
  end)

  it('gets no cut entry back from its padded file, at whichever step of reusing that the power fails', function()
    for operation = 1, 10 do
      local disk, model = new_disk(), disk_log.model()
      local storage = assert(disk_log.open(disk))
      assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 2 })) == C.STATUS_OK)
      assert(write_singles(storage, model, 15)) -- a segment takes 14 frames, so the cut is in the second one
      assert(disk_log.write(storage, model, { cut = 7, count = 1, term = 2 }) and write_singles(storage, model, 11))
      pack_all(storage)
      assert.is_true(has(disk, 'log-free-00000001') and not has(disk, 'log-00000003'))
      C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + operation)
      write_singles(storage, model, 1) -- this begins the third segment
      C.storage_close(storage)
      C.sim_disk_restart(disk, operation)
      files.flip(disk, files.find(disk, key_of(model, 11)))
      local mend = open_mend(disk)
      assert(C.mend_shorten(mend) == C.STATUS_OK and C.mend_write(mend) == C.STATUS_OK)
      C.mend_free(mend)
      model.last, model.stages = 10, nil
      C.storage_close(reopens(disk, model, 'operation ' .. operation))
    end
  end)

  -- Four faults: the power fails while the file is reused, its old next frame is lost, so are all other files, and no file committed tells.
  it('does not end its log with the old frames of its padded file', function()
    local unbegun = 0
    for operation = 1, 12 do
      local disk, model = new_disk(), disk_log.model()
      local storage = assert(disk_log.open(disk))
      assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 2 })) == C.STATUS_OK)
      assert(write_singles(storage, model, 28)) -- a segment takes 14 frames
      pack_all(storage)
      C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + operation)
      write_singles(storage, model, 1) -- this begins the third segment
      C.storage_close(storage)
      C.sim_disk_restart(disk, operation)
      if has(disk, 'log-00000003') and files.read(disk, 'log-00000003'):sub(5, 8) ~= 'SEG2' then
        unbegun = unbegun + 1
        files.put(disk, 'log-00000003', 15 * BLOCK, ('\0'):rep(BLOCK))
        for _, name in ipairs { FIRST, 'log-00000002' } do files.remove(disk, name) end
        local mend = open_mend(disk)
        local state = C.mend_state(mend)
        assert.same({ false, 0 }, { state.end_known, tonumber(state.whole) })
        C.mend_free(mend)
      end
    end
    assert.is_true(unbegun > 0)
  end)

  it('shows that a frame is missing, though write numbers have gaps', function()
    local disk, bytes = new_disk(packed), files.read(packed, FIRST)
    files.put(disk, FIRST, 5 * BLOCK, bytes:sub(6 * BLOCK + 1))
    assert.matches('file log-00000001, offset 20480', refused(disk), 1, true)
  end)

  it('is never taken for the end of the log', function()
    local disk = new_disk(packed)
    files.remove(disk, 'log-00000003')
    files.put(disk, 'log-00000002', 2 * BLOCK, ('\0'):rep(BLOCK))
    assert.matches('file log-00000002, offset 8192', refused(disk), 1, true)
    local mend = open_mend(disk)
    assert.is_false(C.mend_state(mend).end_known)
    C.mend_free(mend)
  end)

  it('gives its configuration though the entry before that is damaged', function()
    local disk, storage, model = opened(padded)
    local records, entry = core.buffer(), ffi.new('struct entry', { index = model.last + 1, term = 2, kind = C.ENTRY_CONFIGURATION })
    C.entry_encode(records, entry, model.history[model.last].chain)
    local part = ffi.new('struct slice[1]', { C.buffer_slice(records) })
    local write = ffi.new('struct storage_write', { records = part, records_count = 1, first = entry.index, last = entry.index })
    assert(C.storage_write(storage, write) == C.STATUS_OK)
    model.last = model.last + 1
    model.history[model.last] = { term = 2, chain = entry.chain }
    assert(write_singles(storage, model, 14))
    pack_all(storage)
    C.storage_close(storage)
    assert.is_true(#files.read(disk, 'log-00000003') < SEGMENT)
    files.flip(disk, 'log-00000003', BLOCK + 100)
    local mend, index = open_mend(disk), ffi.new 'raft_index[1]'
    C.mend_configuration(mend, index)
    assert.equal(MODEL.last + 1, tonumber(index[0]))
    C.mend_free(mend)
  end)
end)
