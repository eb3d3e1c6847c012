-- The last frame of a log, which no mark follows: what a crash can leave is cut, and nothing else (storage/log/last_frame.h).
local core = require 'spec.support.core'
local disk_log, files = require 'spec.support.disk_log', require 'spec.support.log_files'
local ffi = core.ffi
local C = core.load('base/trace.h', 'base/checksum.h', 'storage/repair/mend.h')

C.log_setup(C.LOG_ERROR, C.LOG_TEXT)

local BLOCK, SECTOR, HEADER, RECORD = 4096, 512, 72, 48

local function new_disk(from)
  local disk = ffi.gc(C.sim_disk_new(1), function(one) one.free(one) end)
  if from then C.sim_disk_copy(disk, from) end
  return disk
end

-- A log whose last frame has `count` entries of `bytes`, as a crash leaves it right after that write.
local function unmarked(reused, count, bytes)
  local disk, model = new_disk(), disk_log.model()
  local storage = assert(disk_log.open(disk))
  assert(C.storage_write(storage, ffi.new('struct storage_write', { vote = true, term = 1 })) == C.STATUS_OK)
  local function newest() return table.remove(files.segments(disk)) end
  repeat
    assert(disk_log.write(storage, model, { count = 2, term = 1, bytes = reused and 3000 or 20 }))
    if reused then disk_log.compact(storage, model, model.last) end
  until not reused or files.read(disk, newest()):byte(65) == 1
  local log = { name = newest(), before = model.last, last = model.last + count, model = model }
  local old = files.read(disk, log.name)
  assert(disk_log.write(storage, model, { count = count, term = 1, bytes = bytes }))
  log.disk, log.at = new_disk(disk), BLOCK
  C.storage_close(storage)
  local new = files.read(log.disk, log.name)
  while old:sub(log.at + 1, log.at + BLOCK) == new:sub(log.at + 1, log.at + BLOCK) do log.at = log.at + BLOCK end
  log.size = HEADER + count * tonumber(C.entry_size(bytes))
  log.old, log.new = old:sub(log.at + 1), new:sub(log.at + 1)
  return log
end

-- Opens a copy of the log with other bytes in its last frame. -> its last index, or 'damaged'; the disk
local function opened(log, ...)
  local disk = new_disk(log.disk)
  for _, change in ipairs { ... } do files.put(disk, log.name, log.at + change[1], change[2]) end
  local storage, status, why = disk_log.open(disk)
  if not storage then return assert(status == C.STATUS_CORRUPT and why:find('^file log%-%x+, offset %d+'), why) and 'damaged', disk end
  local last = tonumber(C.storage_last_index(storage))
  if last == log.last then disk_log.check(storage, log.model, 'repaired') end
  C.storage_close(storage)
  return last, disk
end

local function flipped(log, at, mask) return { at, string.char(bit.bxor(log.new:byte(at + 1), mask)) } end

local function state_of(disk, had)
  local mend = ffi.new('struct mend *[1]')
  assert(C.mend_open(disk, ffi.new('struct storage_options'), ffi.new('struct storage_base'), had or 0, mend, core.buffer()) == C.STATUS_OK)
  local state = C.mend_state(mend[0])
  C.mend_free(mend[0])
  return state
end

describe('a last frame without a mark', function()
  for _, reused in ipairs { false, true } do
    local where = reused and ' in a reused file' or ' in a new file'

    it('is repaired, whichever of its bytes is wrong,' .. where, function()
      local log = unmarked(reused, 2, 300)
      for at = 0, log.size - 1 do
        local last, disk = opened(log, flipped(log, at, at % 2 == 0 and 2 ^ (at / 2 % 8) or at % 255 + 1))
        assert.equal(log.last, last, at)
        assert(files.read(disk, log.name):sub(log.at + 1, log.at + log.size) == log.new:sub(1, log.size), at)
      end
      assert.equal(log.last, (opened(log, flipped(log, 41, 1), flipped(log, 200, 8), flipped(log, 600, 255))))
    end)

    it('is torn, whichever of its sectors were not written,' .. where, function()
      local log = unmarked(reused, 5, 500)
      local sectors = math.ceil(log.size / SECTOR)
      for set = 1, 2 ^ sectors - 1 do
        local changes = {}
        for i = 0, sectors - 1 do
          if bit.band(set, 2 ^ i) ~= 0 then changes[#changes + 1] = { i * SECTOR, log.old:sub(i * SECTOR + 1, (i + 1) * SECTOR) } end
        end
        assert.equal(log.before, (opened(log, unpack(changes))), set)
      end
    end)

    it('is damaged if garbage is in its first sector' .. where, function()
      local log = unmarked(reused, 3, 20)
      for at = 0, log.size - 16, 8 do assert.equal('damaged', (opened(log, { at, 'garbage!' })), at) end
    end)

    it('leaves the end of the log unknown if its header is garbage' .. where, function()
      local log = unmarked(reused, 3, 20)
      for _, change in ipairs { { 40, 'garbage!' }, { 0, ('?'):rep(HEADER) } } do
        local last, disk = opened(log, change)
        assert.same({ 'damaged', false }, { last, state_of(disk).end_known })
      end
    end)

    it('leaves the end of the log unknown if garbage goes on behind it' .. where, function()
      local last, disk = opened(unmarked(reused, 3, 20), { HEADER + 8, ('?'):rep(2 * BLOCK - HEADER - 8) })
      assert.same({ 'damaged', false }, { last, state_of(disk).end_known })
    end)

    it('is not torn if a damaged mark follows it' .. where, function()
      local log = unmarked(reused, 1, 1000)
      local mark = { BLOCK, 'crc?' .. log.new:sub(5, HEADER) .. ('\0'):rep(BLOCK - HEADER) }
      assert.equal('damaged', (opened(log, mark, { SECTOR, ('\0'):rep(SECTOR) })))
      local last, disk = opened(log, mark, { 0, ('\0'):rep(BLOCK) })
      assert.same({ 'damaged', false }, { last, state_of(disk).end_known })
    end)
  end

  it('is damaged if garbage is in any sector of a new file, and then the entry is wanted', function()
    local log = unmarked(false, 3, 3000)
    for at = HEADER, log.size - 8, 136 do
      local last, disk = opened(log, { at, 'garbage!' })
      local state = state_of(disk)
      assert.equal('damaged', last, at)
      assert.same({ true, log.before + 1 + math.floor((at - HEADER) / (RECORD + 3000)) }, { state.end_known, tonumber(state.wanted) })
    end
  end)

  it('is damaged if garbage is in a last entry that ends with a zero', function()
    local log = unmarked(false, 1, 200)
    assert.equal('damaged', (opened(log, { HEADER + 100, 'garbage!' }, { log.size - 1, '\0' })))
  end)

  it('shows by its damaged header that the frame before it is lost, and not unwritten', function()
    local last, disk = opened(unmarked(false, 3, 20), { 40, 'garbage!' }, { -BLOCK, ('\0'):rep(BLOCK) })
    assert.same({ 'damaged', false }, { last, state_of(disk).end_known })
  end)

  it('may be torn in a damaged log, too; but if it was committed, the zeros may have taken later frames', function()
    local log = unmarked(false, 3, 300)
    files.put(log.disk, log.name, log.at + SECTOR, ('\0'):rep(BLOCK))
    local torn, committed = state_of(log.disk, log.before), state_of(log.disk, log.before + 1)
    assert.same({ true, true, false, false }, { torn.torn, torn.end_known, committed.torn, committed.end_known })
  end)

  it('is not repaired to other bytes that have its checksum', function()
    local log = unmarked(false, 1, 200)
    local record = log.new:sub(HEADER + 5, HEADER + RECORD) .. ('q'):rep(200)
    local crc = ffi.string(ffi.new('uint32_t[1]', C.crc32c(0, record, #record)), 4)
    local last, disk = opened(log, { HEADER, crc .. record }, { HEADER + 100, 'r' })
    assert.same({ 'damaged', 'r' }, { last, string.char(files.read(disk, log.name):byte(log.at + HEADER + 101)) })
  end)

  it('is whole after a crash at any step of its repair', function()
    local log = unmarked(true, 3, 1500)
    local step, ends = 0, 0
    for seed = 1, 30 do
      local disk = new_disk(log.disk)
      files.flip(disk, log.name, log.at + seed * 150)
      step = step + 1
      C.sim_disk_crash_at(disk, C.sim_disk_operations(disk) + step)
      local storage = disk_log.open(disk)
      if storage then -- the start has fewer steps
        C.storage_close(storage)
        step, ends = 0, ends + 1
      end
      C.sim_disk_restart(disk, seed)
      storage = assert(disk_log.open(disk))
      disk_log.check(storage, log.model, 'seed ' .. seed)
      C.storage_close(storage)
    end
    assert.is_true(ends > 1 and ends < 15, ends)
  end)
end)
