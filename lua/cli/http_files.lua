-- cli/http_files.lua: the files that a node shows to browsers, below /files/ (--http-files).
--
-- The node keeps them in memory. So no request waits for a disk, and a changed file counts when all are read again.
local sys = require 'tidelock.sys'

local http_files = {}

local BYTES_MAX, COUNT_MAX = 16 * 1024 * 1024, 1000 -- of all files together

-- Returns the paths of all files below a folder, how many characters of them stand before the names, and the symbolic links that were left
-- out because they lead out of the folder; nil, why.
local function find(path)
  local folder = path:gsub('/*$', '')
  local found, why = sys.files(folder == '' and '/' or folder, nil, true)
  if found then return found, #folder + 1, why end
  local file = io.open(path, 'rb')
  if not file or not file:read(0) and file:seek 'end' ~= 0 then return nil, why end -- a folder opens, and cannot be read
  file:close()
  return { path }, #(path:match '^.*/' or ''), {}
end

-- path: of a folder, or of one file -> a list of { name, bytes } in the order of names, and a warning or nil; nil, why
function http_files.read(path)
  local found, skipped, outside = find(path)
  if not found then return nil, skipped end
  table.sort(outside)
  local warning = outside[1] and ('%s is a symbolic link that leads out of the folder, so it is not served%s; to serve a file, copy it there')
    :format(outside[1], outside[2] and (' (nor are %d more)'):format(#outside - 1) or '')
  if #found == 0 then return nil, warning or path .. ': there are no files' end
  if #found > COUNT_MAX then return nil, ('%s has %d files: a node shows at most %d'):format(path, #found, COUNT_MAX) end
  table.sort(found)
  local list, room = {}, BYTES_MAX
  for i, one in ipairs(found) do
    local data = one:match '^(.*)/tidelock%-dev%.json$'
    if data then
      return nil, ('%s has the data and secrets of dev; name a --data outside %s, or one that begins with a dot'):format(data, path)
    end
    local file, why = io.open(one, 'rb')
    if not file then return nil, why end
    local bytes = file:read(room + 1) or ''
    file:close()
    room = room - #bytes
    if room < 0 then return nil, ('%s: a node shows at most %d MiB of files'):format(path, BYTES_MAX / 1024 / 1024) end
    list[i] = { one:sub(skipped + 1), bytes }
  end
  return list, warning
end

-- Reads what --http-files names, or ends the command with the reason. -> the list; nil: the option is not given
function http_files.of(options, cli)
  local fallback = options['http-fallback']
  if fallback and not options['http-files'] then cli.stop(2, '--http-fallback needs --http-files') end
  if not options['http-files'] then return nil end
  local list, why = http_files.read(options['http-files'])
  if not list then cli.stop(2, '--http-files ', why) end
  for _, file in ipairs(list) do
    if file[1] == fallback and fallback:find '^[^/]+%.html$' then fallback = nil end
  end
  if fallback then cli.stop(2, '--http-fallback ', fallback, ': name an .html file at the top of --http-files, like index.html') end
  if why then cli.say('tidelock: --http-files ', why) end
  return list
end

return http_files
