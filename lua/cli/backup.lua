-- cli/backup.lua: copies a snapshot of a running cluster to a local file.
local wire, client, files = require 'tidelock.wire', require 'tidelock.client', require 'tidelock.files'
local call, snapshot, start = require 'cli.call', require 'cli.snapshot', require 'cli.start'
local sys, common = require 'tidelock.sys', require 'cli.common_options'
local ffi = require 'ffi'

ffi.cdef 'int access(const char *path, int mode);'

local PIECE_BYTES, ATTEMPTS, REPLACE_SECONDS, RECORD_MS, ANSWER_MS = 1024 * 1024, 3, 1, 5000, 1000
local COMPRESSORS = { gz = 'gzip', zst = 'zstd', xz = 'xz', bz2 = 'bzip2' }

local backup = {
  summary = 'copy the state of a live cluster into a file', part = 'Operate',
  pages = 'backups backups#point-in-time-recovery production#back-up-every-day formats',
  forms = { { 'tidelock backup FILE|- [--at MOMENT] [--to H:P] [--format F]' } },
  paragraphs = {
    [[Has a node take a snapshot, fetches the file in pieces, checks every hash, and only then names it FILE. If FILE exists, the command
      refuses. tidelock restore makes a new cluster from the backup. The printed index is the last entry that the backup contains, and node the
      one that took it. A snapshot needs a majority: if a node knows no leader for 5 s, the command tries the next, at most three.]],
    'If the file cannot be restored, or has the default format because the deployed one failed, the command keeps it and exits with 1.',
    'With - for FILE, the backup is checked in TMPDIR first, and then written to standard output; the result goes to standard error.',
  },
  options = {
    { '--at MOMENT', [[the state after an entry (4711), or at a time (10:32, "5m ago"). It is built in this process from a node's archive, and
      needs the role admin]] },
    common.to 'nodes to ask: the first that answers, or the next one if it stops meanwhile',
    { '--format F', [[write the file in this format, a Lua module, instead of the cluster's. If F is default, a restored cluster has the
      default format, too. While another format is deployed, the state is then built as with --at]] },
    { '--lossy', [[accept a --format that loses a part of the state. Other programs can read such an export (tidelock snapshot inspect FILE
      --raw), but restore refuses it]] },
    common.timeout('10m and 10s', 'give up if the snapshot takes longer, or if no piece arrives for so long'),
    { '--json', [[print {"ok":{"bytes":n, "file":name, "format":name, "index":n, "node":id, "term":n}, "index":n} or {"error":{...}}. With --at,
      "ok" has a "warning" if the node may lack entries from before that moment. It has "format_failed", with the error, if the node wrote the
      default format ("rows") for that reason. With --at, "unfinished_deploy" names a service that was being deployed]] },
  },
}

-- Fetches the file piece by piece. If a connection breaks, only the current piece is lost. -> the unfinished file for `path` (tidelock.files);
-- or nil, error
local function fetch(address, path, facts, timeout, cli)
  local file, why = files.begin(path)
  if not file then cli.stop(1, path, ': ', why) end
  local from = client.new(address, { timeout = timeout })
  local tell, clear = snapshot.progress(cli)
  local offset, failure = 0, nil
  while offset < facts.bytes and not failure do
    local args = wire.pack { facts.index, offset, math.min(PIECE_BYTES, facts.bytes - offset) }
    local value, err = from:raw('tidelock.snapshot_read', args, {}, true)
    local piece = value and select(2, wire.unpack(value))
    if not value then failure = err
    elseif piece == '' then failure = { code = 'NOT_FOUND', message = 'the file ends too early', definite = true }
    else
      local ok, trouble = file:write(piece)
      if not ok then
        file:close()
        cli.stop(1, path, ': ', trouble)
      end
      offset = offset + #piece
      tell('fetching', math.floor(offset * 100 / facts.bytes))
    end
  end
  clear()
  from:close()
  if not failure then return file end
  file:close()
  return nil, failure
end

---@param addresses string
---@param failed string one of them
---@return string? others those of the rest that answer; nil if none does
local function other_nodes(addresses, failed)
  local others = {}
  for address in addresses:gmatch '[^,]+' do
    local c = client.new(address)
    if address ~= failed and c:connect(1) and c:look(ANSWER_MS, false) then others[#others + 1] = address end
    c:close()
  end
  return others[1] and table.concat(others, ',')
end

-- Takes a snapshot and fetches it. Each attempt has its own file, because the snapshots of two nodes differ. -> its facts, the unfinished file,
-- the node's address; or nil, error
local function copy(options, path, timeout, cli)
  local addresses = require 'cli.status'.choose_cluster(call.addresses(options), cli)
  local failure
  for _ = 1, ATTEMPTS do
    local facts, got
    local packed, problem, address = snapshot.take_somewhere(addresses, timeout or 600000, cli)
    if packed then
      facts = select(2, wire.unpack(packed))
      got, problem = fetch(address, path, facts, timeout or 10000, cli)
    end
    if got then return facts, got, address end
    -- The node has shut down, its disk hangs, or a newer snapshot has replaced this one: start again.
    local may_repeat = problem.code == 'NOT_FOUND' or problem.code == 'LOST' or packed and problem.code == 'BUSY'
    -- It is cut off, or it stopped or froze during the fetch: only another node can help.
    local is_gone = problem.code == 'NO_LEADER' or packed and problem.code == 'TIMEOUT'
    if is_gone then addresses = other_nodes(addresses, address) end
    if not (may_repeat or is_gone and addresses) then return nil, problem end
    failure = problem
  end
  return nil, failure
end

backup.copy = copy

-- Removes the format from a state that was built in this process. With the format in it, a restore would have to run it.
---@param m table a machine
---@param cli table
local function remove_format(m, cli)
  for _, one in ipairs((select(2, wire.unpack((select(2, m:query('tidelock.code', wire.pack {}, 0))))))) do
    if one.kind == 'format' then
      local ok, why = require 'tools.native.past'.deploy(m, wire.pack { kind = 'format', mount = '', expect = one.hash, undeploy = true })
      if not ok then cli.stop(1, 'the default format cannot be written now: ', why) end
    end
  end
end

-- Works like copy, for the state at a past moment.
local function copy_past(options, path, _, cli, moment)
  cli.check_luajit()
  local m, index, warning = require 'cli.past_state'(moment or options.at, options, cli)
  local mount = m:status().migrating
  local unfinished = mount ~= '' and mount or nil -- the cleanup after a deploy has no mount
  if not options.json then require 'cli.restore'.tell_deploy(unfinished, cli) end
  if options.format == 'default' then remove_format(m, cli) end
  local file, why = files.begin(path)
  if not file then cli.stop(1, path, ': ', why) end
  local term, failure = require 'tools.native.past'.write_snapshot(m, function(piece)
    local ok, trouble = file:write(piece)
    if not ok then cli.stop(1, path, ': ', trouble) end
  end)
  m:close()
  if not term then cli.stop(1, failure) end
  return { index = index, term = term, warning = warning, unfinished_deploy = unfinished, format_failed = failure }, file
end

-- Works like copy, in the default format. Only an entry can remove a deployed format from the state, so the state is built here.
local function copy_default(options, path, timeout, cli)
  local c = call.client(options, cli, timeout or 10000)
  local status = c:status()
  local format = status and status.service and status.service.format
  if not (format and format.hash:find '[^0]') then -- the default format has no code, so its hash is zero
    c:close()
    return copy(options, path, timeout, cli)
  end
  local ok, err, index = c:raw('tidelock.code', wire.pack {}, { query = true, read = 'linearizable' }, true)
  c:close()
  if not ok then return nil, err end
  local facts, file = copy_past(options, path, timeout, cli, ('%.0f'):format(index))
  return facts, file, call.addresses(options)
end

-- Gives `part` its name, and converts it if another format is wanted. -> the open file, and why it cannot be restored, if so;
-- or nil, where it is damaged
local function keep(part, path, format, cli)
  local name = path:match('[^/]*$')
  local ok, why, status
  if format then ok, why, status = part:export(name, format) else ok, why, status = part:keep(name) end
  part:close()
  if status == 'CORRUPT' then return nil, (why:gsub('^file .-%.part, ', '')) end
  if not ok then cli.stop(status == 'EXISTS' and 6 or 1, why) end
  return assert(io.open(path, 'rb')), format and why ~= '' and why or nil
end

local function write_out(file, cli)
  local ok, why
  repeat
    local piece, failure = file:read(PIECE_BYTES)
    if piece then ok, why = io.stdout:write(piece) elseif failure then ok, why = nil, failure else ok, why = io.stdout:flush() end
  until not (piece and ok)
  if not ok then cli.stop(1, 'the backup on standard output is incomplete: ', why) end
end

-- Returns the file that gets the backup: for standard output, a temporary one.
local function choose_target(path, cli)
  if path == '-' then
    if sys.isatty(1) then cli.stop(2, 'a backup is binary: redirect standard output, or name a file') end
    local directory, why = sys.tmpdir()
    if not directory then cli.stop(1, why) end
    os.remove(directory) -- only its name is needed; the file has none until it is complete, so a failure leaves nothing behind
    sys.private_files() -- other users can list TMPDIR
    return directory .. '.snapshot'
  end
  if path:match('[^/]*$') == '' then cli.stop(2, path, ': name a file') end
  if ffi.C.access(path, 0) == 0 then -- opening a FIFO would wait for a writer
    cli.stop(6, path, ' is there already: give another name, or remove it. To write to a pipe, use tidelock backup -')
  end
  local target, why = sys.follow_links(path)
  if not target then cli.stop(1, why) end
  return target
end

function backup.run(options, rest, cli)
  local path = rest[1]
  if not path or rest[2] then cli.stop(2, 'backup into which file? like: tidelock backup FILE') end
  local target = choose_target(path, cli)
  local timeout = options.timeout
  if options.lossy and not options.format then cli.stop(2, '--lossy needs --format F') end
  local is_default = options.format == 'default'
  local format = not is_default and start.other('format', options.format, cli)
  for attempt = 1, ATTEMPTS do
    local facts, got, address = (options.at and copy_past or is_default and copy_default or copy)(options, target, timeout, cli)
    if not facts then
      got.definite = true -- no file was made, whether or not the snapshot exists
      local status = call.refused(path == '-' and {} or options, got, cli, true) -- JSON must not pass for a backup
      if not options.json and (got.code == 'NO_LEADER' or got.code == 'BUSY') then
        cli.say('tidelock: with --at "0s ago", a backup needs neither a majority nor free space on a node, but may lack the latest writes')
      end
      return status
    end
    local file, detail = keep(got, target, format, cli)
    if file then
      facts.format = files.format(target)
      local compressor = COMPRESSORS[path:lower():match '%.(%w+)$']
      if compressor then
        cli.say('warning: ', path, ' is not in the format of ', compressor, '; rename it, or use tidelock backup - | ', compressor, ' > FILE')
      end
      if path == '-' then
        os.remove(target)
        write_out(file, cli)
      end
      facts.bytes, facts.file = file:seek('end'), path
      file:close()
      -- For the metric of the last backup. An error is ignored, because the backup is good.
      if address and not detail then client.new(address, { timeout = RECORD_MS }):raw('tidelock.backup_done', wire.pack {}, {}) end
      if path == '-' then io.stderr:write(wire.pack_json(wire.pack(facts)), '\n')
      else call.print_answer(options, wire.pack(facts), facts.index) end
      if detail and not options.lossy then
        cli.stop(1, 'the file is an export that cannot be restored: ', detail, '; add --lossy if you want that')
      end
      if facts.format_failed and not format then
        cli.stop(1, 'the backup is intact, but has the default format, because the deployed one failed: ', facts.format_failed,
          '; deploy a corrected format, or add --format default')
      end
      return 0
    end
    if not facts.node then cli.stop(1, path, ' was damaged while it was written: ', detail) end
    -- A node checks its file when a backup has read it, and replaces a damaged one.
    cli.say(('tidelock: the snapshot of node %.0f is damaged (%s); %s'):format(facts.node, detail, attempt < ATTEMPTS
      and 'that node replaces it, and the backup begins again' or 'check its disk; try again later, or ask another node with --to'))
    if attempt < ATTEMPTS then sys.sleep(attempt * REPLACE_SECONDS) end
  end
  return 1
end

return backup
