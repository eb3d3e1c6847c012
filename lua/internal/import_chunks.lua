-- internal/import_chunks.lua: groups packed rows into chunks, and keeps a whole input in a temporary file, so that its faults appear
-- before the first write.
local wire, xxh3, seen_keys = require 'tidelock.wire', require 'tidelock.hash'.xxh3, require 'tidelock.text_file'.seen_keys
local escape, header, temporary_file = require 'internal.escape', require 'internal.header', require 'internal.temporary_file'

local chunks = { ROWS = 1000 }

local CHUNK_BYTES, ARGS_BYTES, LIST_OF_ONE = 128 * 1024, 1024 * 1024 - 1024, 0x91

---@alias import.Rows fun(): string?, integer? returns the next packed row and its line
---@alias import.Chunks fun(): table returns a list of rows with `lines`, the `count` and `hash` of the rows before it, and `last` at the end

---@param row string packed
---@return string key packed; [7] and 7 are the same key
function chunks.key_of(row)
  local key = wire.parts(row)[1]
  return key:byte() == LIST_OF_ONE and key:sub(2) or key
end

--- Only the rows decide where a chunk ends, so every run computes the same hashes.
---@param next_row import.Rows
---@return import.Chunks
function chunks.of(next_row)
  local count, hash, row, line = 0, '', next_row()
  return function()
    local chunk, lines, size, bytes = { count = count, hash = hash }, {}, 0, 0
    while row and size < chunks.ROWS and (size == 0 or bytes + #row <= CHUNK_BYTES) do
      if #row > ARGS_BYTES then error({ message = 'a record must be smaller than 1 MiB', line = line }, 0) end
      size, bytes = size + 1, bytes + #row
      chunk[size], lines[size] = row, line
      row, line = next_row()
    end
    chunk.lines, chunk.last, count, hash = lines, not row, count + size, xxh3(hash .. table.concat(chunk))
    return chunk
  end
end

---@param next_chunk import.Chunks
---@param keeps? fun(row: string, number: integer): any selects rows
---@return import.Rows
function chunks.rows(next_chunk, keeps)
  local chunk, at = {}, 0
  return function()
    while at < #chunk or not chunk.last do
      if at == #chunk then chunk, at = next_chunk(), 0 else
        at = at + 1
        if not keeps or keeps(chunk[at], chunk.count + at) then return chunk[at], chunk.lines[at] end
      end
    end
  end
end

local function check(ok, why)
  return ok or error({ exit = 1, names_file = true, message = 'a temporary file cannot be written: ' .. why }, 0)
end

---@param next_row import.Rows
local function refuse_repeated_keys(next_row)
  local rows, lines = {}, {}
  for row, line in next_row do
    local key = chunks.key_of(row)
    if (rows[key] or row) ~= row then
      error({ line = line, message = ('the key %s is also on line %d, in a different record; take the last one with --last-wins')
        :format(escape.line(wire.pack_json(key)), lines[key]) }, 0)
    end
    rows[key], lines[key] = row, line
  end
end

--- Reads all rows. Raises { message, line } if different rows have one key.
---@param next_row import.Rows
---@param job import.Job gets `total`
---@param progress fun()
---@return fun(): import.Chunks replay begins at the first row again, and gives only the last row of each key
function chunks.spool(next_row, job, progress)
  local file, next_chunk, seen, last_numbers = check(temporary_file()), chunks.of(next_row), {}, {} -- only of keys that may be repeated
  repeat
    local chunk = next_chunk()
    local facts, rows = wire.pack { chunk.lines, chunk.count, chunk.hash, chunk.last }, header('list', #chunk) .. table.concat(chunk)
    check(file:write(#facts, ' ', #rows, '\n', facts, rows))
    local repeated = (job.calls or job.numbered) and {} or seen_keys(seen, rows)
    for _, at in ipairs(repeated) do last_numbers[chunks.key_of(chunk[at])] = chunk.count + at end
    job.total = chunk.count + #chunk
    progress()
  until chunk.last
  check(file:flush())
  local function replay()
    file:seek 'set'
    return function()
      local facts_bytes, rows_bytes = file:read('*n', '*n', '*l')
      local facts, chunk = select(2, wire.unpack(file:read(facts_bytes))), assert(wire.parts(file:read(rows_bytes)))
      chunk.lines, chunk.count, chunk.hash, chunk.last = unpack(facts)
      return chunk
    end
  end
  if not next(last_numbers) then return replay end
  local function last_number(row) return last_numbers[chunks.key_of(row)] end
  if not job.last_wins then refuse_repeated_keys(chunks.rows(replay(), last_number)) end
  return function() return chunks.of(chunks.rows(replay(), function(row, number) return (last_number(row) or number) == number end)) end
end

return chunks
