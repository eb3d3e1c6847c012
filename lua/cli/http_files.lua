-- cli/http_files.lua: the files that a node shows to browsers, below /files/ (--http-files).
--
-- The node keeps them in memory. So no request waits for a disk, and a changed file counts when all are read again.
local sys = require 'tidelock.sys'

local http_files = {}

local BYTES_MAX, COUNT_MAX = 16 * 1024 * 1024, 1000 -- of all files together
local HEAD_BYTES, NAMES_MAX = 64 * 1024, 5

-- Files that are never served. The patterns describe whole files, so a script that quotes a key or a token matches none.
local SECRETS = {
  '^%s*%-%-%-%-%-BEGIN .*PRIVATE KEY', '%-BEGIN [%u ]*PRIVATE KEY%-.*\n%-%-%-%-%-END [%u ]+%-+%s*$', -- PEM, and PEM after a preamble
  '^0..?.?\2\1[%z\1\3][0\2\4]', -- a private key in DER, or PKCS #12
  '^%s*tidelock_' .. ('%x'):rep(64) .. '%s*$', '^%s*eyJ[%w_-]+%.[%w_-]+%.[%w_-]+%s*$', -- a token, and a user's credential
  '^....SNP1', '^....SEG2', '^....TLF1', -- a snapshot or backup of any format, a segment of the log, and other files of a node
}

---@param head string the first bytes of a file
---@return boolean
local function is_secret(head)
  for _, pattern in ipairs(SECRETS) do
    if head:find(pattern) then return true end
  end
  return head:find '^%s*{' ~= nil and head:find '"kty"%s*:' ~= nil and head:find '"[dk]"%s*:' ~= nil -- a private JSON Web Key
end

--- Finds the data directories of nodes and of dev by their files.
---@param paths string[]
---@return table<string, true> directories each ends with a slash
local function find_data(paths)
  local found, directories = {}, {}
  for _, path in ipairs(paths) do found[path] = true end
  for _, path in ipairs(paths) do
    local directory, name = path:match '^(.*/)([^/]*)$'
    if name == 'tidelock-dev.json' or name == 'identity' and found[directory .. 'LOCK'] then directories[directory] = true end
  end
  return directories
end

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

-- path: of a folder, or of one file -> a list of { name, bytes } in the order of names, and a warning or nil; nil, why.
-- The list's field `withheld` names the secrets and data directories that were left out, if there are any.
function http_files.read(path)
  local found, skipped, outside = find(path)
  if not found then return nil, skipped end
  table.sort(outside)
  local warning = outside[1] and ('%s is a symbolic link that leads out of the folder, so it is not served%s; to serve a file, copy it there')
    :format(outside[1], outside[2] and (' (nor are %d more)'):format(#outside - 1) or '')
  if #found == 0 then return nil, warning or path .. ': there are no files' end
  table.sort(found)
  local list, room, withheld, data = {}, BYTES_MAX, {}, find_data(found)
  for _, one in ipairs(found) do
    local secret
    for last in one:gmatch '/()' do secret = secret or data[one:sub(1, last - 1)] and one:sub(1, last - 1) end
    if not secret then
      local file = io.open(one, 'rb')
      local head = file and file:read(HEAD_BYTES) or ''
      secret = (not file or is_secret(head)) and one -- another user's key is unreadable, and must not stop the node
      if file and not secret then
        list[#list + 1] = { one:sub(skipped + 1), head .. (file:read(room + 1) or '') }
        room = room - #list[#list][2]
      end
      if file then file:close() end
    end
    if secret and secret ~= withheld[#withheld] then withheld[#withheld + 1] = secret end
    if room < 0 then return nil, ('%s: a node shows at most %d MiB of files'):format(path, BYTES_MAX / 1024 / 1024) end
    if #list > COUNT_MAX then return nil, ('%s has too many files: a node shows at most %d'):format(path, COUNT_MAX) end
  end
  if not withheld[1] then return list, warning end
  list.withheld = table.concat(withheld, ', ', 1, math.min(#withheld, NAMES_MAX)) .. (#withheld > NAMES_MAX and ', and more' or '')
  return list, 'has secrets or data, which are not served: ' .. list.withheld .. (warning and '; ' .. warning or '')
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
  if fallback and list[1] then cli.stop(2, '--http-fallback ', fallback, ': name an .html file at the top of --http-files, like index.html') end
  if why then cli.say('tidelock: --http-files ', why) end
  return list
end

return http_files
