-- cli/backup_input.lua: opens the backup that a command reads. Snapshots are read by offset and more than once, so a pipe is copied first.
local ffi, sys, text_file = require 'ffi', require 'tidelock.sys', require 'tidelock.text_file'

ffi.cdef 'int fileno(void *file);'

local backup_input = {}

local PIECE_BYTES = 65536
local SNAPSHOT_HEAD = '^....SNP1' -- see src/storage/snapshot/snapshot_file.h

---@type table<string, { file: file*, name: string }> by path; the reference keeps each file open
local copies = {}

--- Copies a stream to a file without a name, which vanishes however the process ends.
---@param head string what was already read
---@param stream file*
---@return file*? copy
---@return string? why
local function copy_stream(head, stream)
  local directory, why = sys.tmpdir()
  if not directory then return nil, why end
  local copy, problem = io.open(directory .. '/backup', 'w+b')
  os.remove(directory .. '/backup')
  os.remove(directory)
  if not copy then return nil, problem end
  copy:setvbuf 'no'
  local piece = head
  while piece do
    local written, failure = copy:write(piece)
    if not written then return nil, failure .. '; TMPDIR=DIR names another place' end
    piece, problem = stream:read(PIECE_BYTES)
  end
  if problem then return nil, problem end
  return copy
end

--- Returns a path from which the backup can be read by offset. Faults of an ordinary file are left to its reader.
---@param path string - is standard input, unless a file has this name
---@param exit_code integer for input that cannot be used
---@param cli table
---@return string
function backup_input.open(path, exit_code, cli)
  local name = path
  local stream = io.open(path, 'rb')
  if path == '-' and stream then
    cli.say 'warning: reading the file named -; for standard input, write /dev/stdin'
  elseif path == '-' then
    if sys.isatty(0) then cli.stop(2, 'a backup is binary: redirect standard input, or name a file') end
    name, stream = 'standard input', io.stdin
  end
  if not stream then return path end
  local is_file = stream ~= io.stdin and stream:seek()
  local head = stream:read(PIECE_BYTES) or ''
  local is_snapshot = head:find(SNAPSHOT_HEAD)
  local compressed = not is_snapshot and text_file.compressed(head)
  if compressed then cli.stop(exit_code, name, ': ', compressed) end
  if is_file then
    stream:close()
    return path
  end
  if head == '' then cli.stop(exit_code, name, ' is empty; check the command that writes it') end
  if not is_snapshot then cli.stop(exit_code, name, ' is not a snapshot; tidelock backup writes one') end
  local copy, why = copy_stream(head, stream)
  if not copy then return cli.stop(exit_code, 'cannot copy ', name, ' to a temporary file: ', why) end
  local copy_path = '/dev/fd/' .. ffi.C.fileno(copy)
  copies[copy_path] = { file = copy, name = name }
  return copy_path
end

--- Makes a reader's message name the pipe instead of its copy.
---@param path string from backup_input.open
---@param message string
---@return string
function backup_input.explain(path, message)
  if not copies[path] then return message end
  return (message:gsub('file %d+%f[,: ]', function() return copies[path].name end, 1))
end

return backup_input
