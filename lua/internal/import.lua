-- internal/import.lua: sends rows in batches of tidelock.import, each row once (src/machine/apply/import.h).
--
-- The cluster keeps a position for each target: "RUN open|done COUNT FIRST HASH". HASH covers the first COUNT rows and FIRST the first
-- one, so a later run can tell whether its input begins in the same way. RUN keeps a delayed batch out of a later run.
local wire, xxh3 = require 'tidelock.wire', require 'tidelock.hash'.xxh3
local chunks, header, select_missing = require 'internal.import_chunks', require 'internal.header', require 'internal.import_missing'

local import = {}

local KEY_TAKEN = 'the map already has a row with this key' -- a unique index also refuses with EXISTS
local REPLACE = 'replace such rows with --replace, or keep them with --missing'
local REMEDIES = { ['the map has a different row with this key'] = REPLACE,
  [KEY_TAKEN] = 'under its runtime, the cluster cannot tell whether they are equal; ' .. REPLACE,
  ['the row with this key expires, and the record has no expiry'] = 'give it one, or make such rows permanent with --drop-expiry' }
-- What takes the place of a mode under a runtime that lacks it.
local OLDER_MODES = { keep = 'new', replace = false }

---@class import.Job
---@field target string
---@field calls boolean the target is a command
---@field mode string|boolean of tidelock.import
---@field last_wins? boolean
---@field total? integer records of the input, once it is read
---@field numbered? string --number-from: the keys are invented, so they must replace no row
---@field missing? boolean --missing: only absent keys are added, and no position is kept
---@field present integer with `missing`: rows that were left out
---@field expired integer with `missing`: absent rows whose expiry has passed
---@field uncertain? boolean with `missing`: the answer to a batch was lost, so `present` may count rows that this run stored
---@field free_number integer is above the numeric keys that the map had at the start
---@field dry_run? boolean
---@field restart? boolean
---@field position string as the cluster has it
---@field had integer rows of the map at the start
---@field has integer rows of the map now
---@field index integer of the last batch
---@field sent integer rows that this run has imported
---@field skipped integer rows that an earlier run imported
---@field last_id? integer ctx.id continues after this, if the imported keys have moved it
---@field conflicts? boolean a record would have changed a row without the option for that
---@field differs? boolean the input is not that of the earlier run

-- Sends rows[from..to]. -> nil, or the error
local function request(c, job, after, rows, from, to, dry_run)
  local count = to - from + 1
  local args = table.concat { '\149', wire.pack(job.target), wire.pack(job.mode), wire.pack(job.position or ''),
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
  if err and err.code == 'BAD_ARGS' and OLDER_MODES[job.mode] ~= nil then
    job.mode = OLDER_MODES[job.mode]
    return import.look(c, job)
  end
  job.had = job.has
  if not err then return end
  if err.code == 'NOT_FOUND' then err.message = ('%s: %s; see tidelock code %s'):format(job.target, err.message, job.target:match '[^.]*') end
  error(err, 0)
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
      job.conflicts = err.code == 'EXISTS' and not job.numbered and REMEDIES[err.message] ~= nil
      if job.conflicts then err.message = err.message .. '; ' .. REMEDIES[err.message] end
      error(err, 0)
    end
  until from > #chunk and not err -- a refusal does not say how many rows the map has
end

--- Sends the rows that the target has not got yet. Raises the cluster's error, with `line` if it refused a row.
---@param c tidelock.client
---@param job import.Job after import.look
---@param next_chunk import.Chunks
---@param progress fun() is called between batches
function import.send(c, job, next_chunk, progress)
  local number, state, done, hash = job.position:match '^(%d+) (%l+) (%d+) %x* (%x*)$'
  local chunk = next_chunk()
  local run = { number = (number or 0) + 1, first = xxh3(chunk[1] or ''), limit = chunks.ROWS }
  -- Rows may be stored again. Calls must not be repeated by accident, and a sorted copy of a file looks like a new one.
  local resumes = not job.restart and (state == 'open' or job.calls)
  local skip = resumes and tonumber(done) or 0
  if not job.calls and job.had < skip then skip = 0 end -- the map may have been cleared since
  if job.numbered and skip == 0 and job.free_number > math.max(1, tonumber(job.numbered) or 0) then -- rather now than after some batches
    error({ code = 'EXISTS', definite = true, message = ('%s has keys up to %.0f, and numbered rows must come after them: '
      .. 'use --number-from %.0f'):format(job.target, job.free_number - 1, job.free_number) }, 0)
  end
  job.sent, job.skipped = 0, skip
  while chunk.count + #chunk < skip and not chunk.last do
    progress()
    chunk = next_chunk()
  end
  if skip > 0 and (chunk.count + #chunk < skip or hash_up_to(chunk, skip - chunk.count) ~= hash) then
    job.differs = true
    error({ exit = 6, message = ('it does not begin with the %.0f records that an earlier import sent to %s; give the same input and '
      .. 'options to continue, or --restart to send every record of this input'):format(skip, job.target) }, 0)
  end
  while true do
    send_chunk(c, job, run, chunk, math.max(1, skip - chunk.count + 1), progress)
    if chunk.last then return end
    chunk = next_chunk()
  end
end

--- Raises the error that import.send would meet at an existing row, and changes nothing.
---@param c tidelock.client
---@param job import.Job after import.look
---@param next_chunk import.Chunks
---@param progress fun()
function import.try(c, job, next_chunk, progress)
  local trial = setmetatable({ dry_run = true }, { __index = job })
  local ok, err = pcall(import.send, c, trial, next_chunk, progress) ---@type boolean, any
  -- The batches of a dry run do not see each other, so a unique value may seem taken although an earlier batch replaces its row.
  if ok or job.mode == 'replace' and err.code == 'EXISTS' and not trial.conflicts then return end
  job.sent, job.skipped, job.differs, job.conflicts = 0, trial.skipped or 0, trial.differs, trial.conflicts
  error(err, 0)
end

--- Works like import.send, but sends the rows whose keys are absent.
---@param c tidelock.client
---@param job import.Job after import.look
---@param next_chunk import.Chunks
---@param progress fun()
function import.send_missing(c, job, next_chunk, progress)
  job.sent, job.skipped, job.present, job.expired = 0, 0, 0, 0
  next_chunk = chunks.of(select_missing(c, job, chunks.rows(next_chunk), progress))
  local run = { limit = chunks.ROWS }
  repeat
    local chunk = next_chunk()
    send_chunk(c, job, run, chunk, 1, progress)
  until chunk.last
end

return import
