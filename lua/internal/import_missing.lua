-- internal/import_missing.lua: selects the rows of an input whose keys a map lacks, for `import --missing`.
--
-- The selection only saves requests. The mode `new` of tidelock.import protects a row that is written after the keys were read.
local sys, wire, hash = require 'tidelock.sys', require 'tidelock.wire', require 'tidelock.hash'
local key_of = require 'internal.import_chunks'.key_of

local PAGE_ROWS, KEY_BYTES_MAX = 1000, 28
local MARK = '\xc1' -- begins each entry of a bucket; neither UTF-8 nor MessagePack's tags use this byte

--- Looks a key up, and may add it. The set joins its entries into at most 65,536 strings, because a string and a table slot for each
--- key would take several times the memory. No packed value is a prefix of another, so a match after MARK is exact. A key that is long, or
--- contains MARK, is represented by its digest.
---@param seen table<string, string>
---@param key string packed
---@param adds? boolean
---@return boolean was_there
local function find_or_add(seen, key, adds)
  local prefix = hash.xxh3(key):sub(1, 4)
  if #key > KEY_BYTES_MAX or key:find(MARK, 1, true) then key = wire.pack(hash.sha256(key):sub(1, KEY_BYTES_MAX)) end
  local entry, bucket = MARK .. key, seen[prefix] or ''
  if adds then seen[prefix] = bucket .. entry end
  return bucket:find(entry, 1, true) ~= nil
end

---@param expires string? packed
---@return boolean
local function has_passed(expires)
  local ms = expires and tonumber((select(2, wire.unpack(expires))))
  return ms ~= nil and ms <= sys.wall() * 1000
end

---@param c tidelock.client
---@param target string MOUNT.MAP
---@param progress fun()
---@return table<string, string> seen for find_or_add
local function read_keys(c, target, progress)
  local mount, map = target:match '^([^.]*)%.(.*)$'
  local seen, range = {}, { keys_only = true, limit = PAGE_ROWS }
  repeat
    progress()
    local value, err = c:raw('tidelock.rows', wire.pack { mount, map, range }, { query = true, read = 'linearizable' }, true)
    if err then
      if err.code == 'DENIED' then err.message = '--missing must read the keys: ' .. err.message end
      error(err, 0)
    end
    local _, page = assert(wire.unpack(value))
    for _, row in ipairs(page.rows) do find_or_add(seen, wire.pack(row.key), true) end
    range.after = page.after
  until page.after == nil
  return seen
end

--- Reads the keys of the map. Returns a function like `next_row` that leaves out present keys, and counts them in the job.
---@param c tidelock.client
---@param job import.Job
---@param next_row fun(): string?, integer?
---@param progress fun()
---@return fun(): string?, integer?
return function(c, job, next_row, progress)
  local seen = read_keys(c, job.target, progress)
  return function()
    for row, line in next_row do
      if not find_or_add(seen, key_of(row)) then
        if has_passed(wire.parts(row)[3]) then job.expired = job.expired + 1 end
        return row, line -- an expired row too, because the cluster's clock decides
      end
      job.present = job.present + 1
      if job.present % PAGE_ROWS == 0 then progress() end
    end
  end
end
