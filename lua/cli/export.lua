-- cli/export.lua: writes the rows of a map, from one state, as JSON Lines or CSV.
--
-- The output is prepared in temporary files, so that a failure leaves no partial file and feeds no partial input to a pipe.
local backup, call, cells, deploy = require 'cli.backup', require 'cli.call', require 'internal.cells', require 'internal.deploy'
local sys, wire, common = require 'tidelock.sys', require 'tidelock.wire', require 'cli.common_options'
local backup_input, client, ffi = require 'cli.backup_input', require 'tidelock.client', require 'ffi'

ffi.cdef 'int fileno(void *file);'

local export = {
  summary = 'write the rows of a map as JSON Lines or CSV', part = 'Operate', pages = 'data',
  forms = { { 'tidelock export MOUNT.MAP [-o FILE] [--format F] [--at MOMENT | --from BACKUP]' } },
  examples = {
    { 'tidelock export shop.items -o items.csv', 'write a CSV file' },
    { 'tidelock export shop.items --at "5m ago" | tidelock import shop.items - --missing', 'bring back the rows deleted since then' },
  },
  paragraphs = { 'Writes the rows of one consistent state, which tidelock import reads back.' },
  options = {
    { '--output FILE', 'write this file instead of standard output', short = '-o' },
    { '--format F', [[jsonl, json (one array), csv, or spreadsheet: CSV in which text like 02134 is marked, so that it stays text. By default
      csv if FILE ends with .csv, else jsonl]] },
    { '--at MOMENT', 'a past state: an index, 10:32, "5m ago" or 2026-12-25T10:00:00Z. The map need not exist now' },
    { '--unmigrated', 'with --at or --from: write the rows as they were, without asking the cluster whether the version has changed' },
    { '--from BACKUP', 'read the rows from this backup; - is standard input' },
    common.to(), common.timeout('10m and 10s', 'as in tidelock backup'),
    { '--json', 'with -o FILE: print {"ok":{"file":name, "format":F}, "index":n}, with any "warning" about --at' },
  },
}

local VERSION_TIMEOUT_MS = 2000
local NO_MIGRATION = 'Import runs no migration: if the rows need one, use import --convert'
local FORMATS = { jsonl = 'JSON Lines', json = 'JSON', csv = 'CSV', spreadsheet = 'CSV' }

-- What the ending of a file promises; true: a format that export does not write.
local ENDINGS = { jsonl = 'JSON Lines', ndjson = 'JSON Lines', json = 'JSON', csv = 'CSV' } ---@type table<string, string|true>
for ending in ('tsv tab xls xlsx ods xml html yaml yml toml sql db sqlite parquet msgpack gz bz2 xz zst zip'):gmatch '%S+' do
  ENDINGS[ending] = true
end

local function temporary(cli)
  local file, directory_or_why = require 'internal.temporary_file'()
  return file or cli.stop(1, directory_or_why), directory_or_why
end

-- Returns a temporary file, and a function that appends to it.
local function converted(cli)
  local file = temporary(cli)
  return file, function(...)
    local written, why = file:write(...)
    if not written then cli.stop(1, 'a temporary file cannot be written: ', why) end
  end
end

local function to_array(lines, cli)
  local file, put = converted(cli)
  local separator = '\n'
  put '['
  lines:seek 'set'
  for line in lines:lines() do
    put(separator, line)
    separator = ',\n'
  end
  put '\n]\n'
  return file
end

local function to_csv(rows, schema, for_spreadsheet, cli)
  local function each_piece(f)
    local rest = ''
    rows:seek 'set'
    for piece in rows:lines(65536) do rest = f(rest .. piece) end
    if rest ~= '' then cli.stop(1, 'a temporary file ends within a row') end
  end
  local file, put = converted(cli)
  local ok, err = pcall(cells.export, schema, each_piece, put, for_spreadsheet)
  if ok then return file end
  if type(err) == 'table' and err.message then cli.stop(1, err.message) end
  error(err, 0)
end

local function flush(file, cli)
  local ok, why = file:flush()
  if not ok then cli.stop(1, 'a temporary file cannot be written: ', why) end
end

local function deliver(file, path, cli)
  flush(file, cli)
  sys.private_files() -- like a backup
  if path then
    local replaced, failure = sys.replace_file(path, ffi.C.fileno(file))
    if replaced then return end
    if failure then cli.stop(1, path, ' is unchanged, because ', failure) end
  end
  file:seek 'set'
  local out, why = io.stdout, nil ---@type file*?, string?
  if path then out, why = io.open(path, 'wb') end
  if not out then return cli.stop(1, why) end
  local ok, piece
  repeat
    piece, why = file:read(65536)
    if piece then ok, why = out:write(piece) elseif not why then ok, why = out:flush() end
  until why or not piece
  if why or not ok then cli.stop(1, path or 'standard output', ' is incomplete: ', why) end
end

---@param modules string the packed result of tidelock.code
---@param mount string
---@return number?
local function version_in(modules, mount)
  for _, module in ipairs((select(2, wire.unpack(modules)))) do
    if module.kind == 'machine' and module.mount == mount then return module.version end
  end
end

--- Import runs no migration, so rows of another version may fit the schema and still mean something else.
---@param past number|string the version that wrote the rows
---@param mount string
---@param options table
---@return string? doubt
local function compare_versions(past, mount, options)
  local c = assert(client.new(call.addresses(options), { timeout = VERSION_TIMEOUT_MS }))
  local function list_modules(read) return c:raw('tidelock.code', wire.pack {}, { query = true, read = read }, true) end
  local modules = list_modules 'linearizable' or list_modules 'stale' -- --at also works without a majority
  c:close()
  if not modules then return ('%s had version %s then, and its current version cannot be read'):format(mount, past) end
  local current = version_in(modules, mount)
  if not current or current == past then return nil end
  return ('%s had version %s then, and has version %s now'):format(mount, past, current)
end

---@param options table
---@param rest string[]
---@param cli table
---@return integer
function export.run(options, rest, cli)
  local mount, map = (rest[1] or ''):match '^([%w_]+)%.([%w_]+)$'
  if not mount or rest[2] then cli.stop(2, 'name one map, like: tidelock export kv.rows -o rows.csv; tidelock backup copies a whole state') end
  local path = options.output ~= '-' and options.output or nil
  local ending = (path or ''):lower():match '%.(%w+)$'
  local format = options.format or ending == 'csv' and 'csv' or 'jsonl' -- no other ending decides, because scripts rely on this default
  local kind = FORMATS[format] or cli.stop(2, '--format is jsonl, json, csv or spreadsheet')
  if options.json and not path then cli.stop(2, '--json prints a result, so the rows need -o FILE; for rows as JSON, use --format json') end
  if options.from and options.at then cli.stop(2, '--from reads a file, so it cannot be combined with --at') end
  local source = options.from == '-' and '/dev/stdin' or options.from
  if path and source and sys.same_file(path, source) then cli.stop(2, '-o would overwrite the backup; name another file') end
  local rows, directory = temporary(cli)
  local from = {}
  local index, warning
  if options.from then from.path = backup_input.open(options.from, 1, cli)
  elseif options.at then from.machine, index, warning = require 'cli.past_state'(options.at, options, cli)
  else
    local facts, got = backup.copy(options, directory .. 'snapshot', options.timeout, cli)
    if not facts then
      got.definite = true -- nothing was exported
      return call.refused(options, got, cli, true)
    end
    from.part = got
  end
  local bundle, index_or_why, missing = require 'tools.native.map_export'(from, mount, map, rows, kind == 'CSV')
  local past = bundle and from.machine and version_in(select(2, from.machine:query('tidelock.code', wire.pack {}, 0)), mount)
  if from.part then from.part:close() elseif from.machine then from.machine:close() end
  if bundle == nil then cli.stop(missing and 5 or 1, backup_input.explain(from.path, index_or_why)) end
  if not bundle then
    local where = options.from and ' in this backup' or options.at and ' at that moment'
    return cli.stop(5, 'there is no map ', rest[1], where or '; if it was removed, name an earlier moment with --at')
  end
  index = index or index_or_why
  if options.from then past = (deploy.shape(bundle) or {}).version end
  local doubt = (options.at or options.from) and not options.unmigrated and compare_versions(past or '?', mount, options)
  if doubt then cli.stop(6, doubt, '. To export the rows as they were, add --unmigrated. ', NO_MIGRATION) end
  flush(rows, cli)
  if kind == 'CSV' then
    local state = assert(deploy.shape(bundle)).state or {}
    rows = to_csv(rows, state[map] and require 'internal.schema'.row(state[map], state) or nil, format == 'spreadsheet', cli)
  elseif kind == 'JSON' then rows = to_array(rows, cli) end
  deliver(rows, path, cli)
  if (ENDINGS[ending] or kind) ~= kind then
    cli.say('note: ', path, ' contains ', kind, ', despite its ending; rename it, or choose with --format jsonl, json, csv or spreadsheet')
  end
  if options.json then call.print_answer(options, wire.pack { file = path, format = format, warning = warning }, index) end
  return 0
end

return export
