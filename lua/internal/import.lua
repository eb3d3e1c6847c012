-- internal/import.lua: sends rows in batches of tidelock.import, each row once (src/machine/apply/import.h).
--
-- The cluster keeps a position for each target: "RUN open|done COUNT FIRST HASH". HASH covers the first COUNT rows and FIRST the first
-- one, so a later run can tell whether its input begins in the same way. RUN keeps a delayed batch out of a later run.
local client, wire, xxh3 = require 'tidelock.client', require 'tidelock.wire', require 'tidelock.hash'.xxh3
local header, select_missing = require 'internal.header', require 'internal.import_missing'

local import = {}

local BATCH_ROWS, BATCH_BYTES, ARGS_BYTES = 1000, 128 * 1024, 1024 * 1024 - 1024
local KEY_TAKEN = 'the map already has a row with this key' -- a unique index also refuses with EXISTS

---@class import.Job
---@field target string
---@field calls boolean the target is a command
---@field numbered? string --number-from: the keys are invented, so they must replace no row
---@field missing? boolean --missing: only absent keys are added, and no position is kept
---@field present integer with `missing`: rows that were left out
---@field repeated integer those of them whose key came from an earlier row of the input
---@field expired integer with `missing`: absent rows whose expiry has passed
---@field uncertain? boolean with `missing`: the answer to a batch was lost, so `present` may count rows that this run stored
---@field free_number integer is above the numeric keys that the map had at the start
---@field dry_run? boolean
---@field restart? boolean
---@field reads_ahead? boolean reading never blocks, so it can go on while a batch is on its way
---@field input records.Reader its `first` identifies the input in place of the first row, which a changed function would change
---@field position string as the cluster has it
---@field had integer rows of the map at the start
---@field has integer rows of the map now
---@field index integer of the last batch
---@field sent integer rows that this run has imported
---@field skipped integer rows that an earlier run imported
---@field last_id? integer ctx.id continues after this, if the imported keys have moved it
---@field differs? boolean the input is not that of the earlier run

-- Sends rows[from..to]. -> nil, or the error
local function request(c, job, after, rows, from, to, dry_run)
  local count = to - from + 1
  local mode = (job.numbered or job.missing) and 'new' or job.calls
  local args = table.concat { '\149', wire.pack(job.target), wire.pack(mode), wire.pack(job.position or ''),
    wire.pack(after), header('list', count), table.concat(rows, '', from, to) }
  local value, err, index = c:raw('tidelock.import', args, { dry_run = dry_run }, dry_run)
  if not value then return err end
  local _, answer = wire.unpack(dry_run and wire.parts(value)[2] or value)
  job.position, job.has, job.index = answer.position, answer.rows, index
  job.free_number = job.free_number or (answer.last_number or 0) + 1
  if answer.last_id then job.last_id = math.max(answer.last_id, job.last_id or 0) end -- the batches of a dry run do not see each other
end

--- Reads the target's position. Raises the error if there is no such target.
---@param c tidelock.client
---@param job import.Job
function import.look(c, job)
  local err = request(c, job, '', {}, 1, 0, true)
  job.had = job.has
  if not err then return end
  if err.code == 'NOT_FOUND' then err.message = ('%s: %s; see tidelock code %s'):format(job.target, err.message, job.target:match '[^.]*') end
  error(err, 0)
end

-- Returns a function that reads the next chunk: a list of rows with `lines`, the `count` and `hash` of the rows before it, and `last` at the
-- end of the input. Only the rows decide where a chunk ends, so every run computes the same hashes.
local function chunks_of(next_row)
  local count, hash, row, line = 0, '', next_row()
  return function()
    local chunk, lines, size, bytes = { count = count, hash = hash }, {}, 0, 0
    while row and size < BATCH_ROWS and (size == 0 or bytes + #row <= BATCH_BYTES) do
      if #row > ARGS_BYTES then error({ message = 'a record must be smaller than 1 MiB', line = line }, 0) end
      size, bytes = size + 1, bytes + #row
      chunk[size], lines[size] = row, line
      row, line = next_row()
    end
    chunk.lines, chunk.last, count, hash = lines, not row, count + size, xxh3(hash .. table.concat(chunk))
    return chunk
  end
end

local function hash_up_to(chunk, to) return xxh3(chunk.hash .. table.concat(chunk, '', 1, to)) end

-- Sends the rows of a chunk from this one on: in one batch, or in several if they exceed a limit of one entry together.
local function send_chunk(c, job, run, chunk, from, progress)
  repeat
    progress()
    local to = math.min(#chunk, from + run.limit - 1)
    local state = chunk.last and to == #chunk and 'done' or 'open'
    local keeps_position = not job.dry_run and not job.missing
    local after = keeps_position and ('%.0f %s %.0f %s %s'):format(run.number, state, chunk.count + to, run.first, hash_up_to(chunk, to)) or ''
    local err = request(c, job, after, chunk, from, to, job.dry_run)
    if not err then job.sent, from, run.limit = job.sent + to - from + 1, to + 1, run.limit + 1
    elseif (err.code == 'BUDGET' or err.code == 'TOO_LARGE') and (err.command or 0) > 1 then run.limit = math.ceil((err.command - 1) * 0.75)
    elseif job.missing and err.code == 'EXISTS' and err.message == KEY_TAKEN then
      table.remove(chunk, from + err.command - 1)
      table.remove(chunk.lines, from + err.command - 1)
      job.present = job.present + 1
      if c.unknown > 0 then job.uncertain = true end
      run.limit = math.ceil(run.limit / 2) -- after a lost answer all its keys are taken, and each refused batch goes into the log
    else
      err.line = err.command and chunk.lines[from + err.command - 1]
      error(err, 0)
    end
  until from > #chunk and not err -- a refusal does not say how many rows the map has
end

--- Sends the rows that the target has not got yet. Raises the cluster's error, with `line` if it refused a row.
---@param c tidelock.client
---@param job import.Job after import.look
---@param next_row fun(): string?, integer? returns a packed row and its line
---@param progress fun() is called between batches
function import.send(c, job, next_row, progress)
  local number, state, done, first, hash = job.position:match '^(%d+) (%l+) (%d+) (%x*) (%x*)$'
  local next_chunk = chunks_of(next_row)
  local chunk, ahead = next_chunk(), nil
  local run = { number = (number or 0) + 1, first = job.input.first or xxh3(chunk[1] or ''), limit = BATCH_ROWS }
  local same_first = first == run.first or first == xxh3(chunk[1] or '')
  -- Rows may be stored again, for example after a mistake has changed them. Calls must not be repeated by accident.
  local resumes = not job.restart and (state == 'open' or job.calls and (same_first or not chunk[1]))
  local skip = resumes and tonumber(done) or 0
  if not job.calls and job.had < skip then skip = 0 end -- the map may have been cleared since
  if job.numbered and skip == 0 and job.free_number > math.max(1, tonumber(job.numbered) or 0) then -- rather now than after some batches
    error({ code = 'EXISTS', definite = true, message = ('%s has keys up to %.0f, and numbered rows must come after them: '
      .. 'use --number-from %.0f'):format(job.target, job.free_number - 1, job.free_number) }, 0)
  end
  job.sent, job.skipped = 0, skip
  while chunk.count + #chunk < skip and not chunk.last and same_first do
    progress()
    chunk = next_chunk()
  end
  if skip > 0 and (chunk.count + #chunk < skip or hash_up_to(chunk, skip - chunk.count) ~= hash) then
    job.differs = true
    error({ exit = 6, message = ('it does not begin with the %.0f records that an earlier import sent to %s; give the same input%s '
      .. 'to continue, or --restart to begin at the first record')
      :format(skip, job.target, job.input.first and ', options and function' or ' and options') }, 0)
  end
  function c.await(...) -- converts the next chunk while the cluster applies this one
    ahead = ahead or job.reads_ahead and not chunk.last and { pcall(next_chunk) }
    return client.await(...)
  end
  while true do
    send_chunk(c, job, run, chunk, math.max(1, skip - chunk.count + 1), progress)
    if chunk.last then return end
    if ahead and not ahead[1] then error(ahead[2], 0) end
    chunk, ahead = ahead and ahead[2] or next_chunk(), nil
  end
end

--- Works like import.send, but sends the rows whose keys are absent.
---@param c tidelock.client
---@param job import.Job after import.look
---@param next_row fun(): string?, integer?
---@param progress fun()
function import.send_missing(c, job, next_row, progress)
  job.sent, job.skipped, job.present, job.repeated, job.expired = 0, 0, 0, 0, 0
  local next_chunk = chunks_of(select_missing(c, job, next_row, progress))
  local run = { limit = BATCH_ROWS }
  repeat
    local chunk = next_chunk()
    send_chunk(c, job, run, chunk, 1, progress)
  until chunk.last
end

return import
