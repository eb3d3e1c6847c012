-- internal/records/input.lua: a window on a text file, as UTF-8, with the line and column of each position.
local ffi, text_file, utf8 = require 'ffi', require 'tidelock.text_file', require 'tidelock.utf8'
ffi.cdef [[void *iconv_open(const char *to, const char *from); int iconv_close(void *converter);
  size_t iconv(void *converter, const char **from, size_t *from_left, char **to, size_t *to_left);]]

local CHUNK, RECORD_MAX, CHARACTER_MAX, EINVAL = 65536, 8 * 2 ^ 20, 4, 22
local MARK = '^\239\187\191'
local REMEDY = "name the file's encoding, such as --encoding windows-1252 for Excel's plain CSV in Western Europe and the Americas, "
  .. 'or --encoding utf-16 for its Unicode text'
local NOT_TEXT = { ['^PK\3\4'] = 'a workbook or a ZIP archive; save the sheet as CSV',
  ['^\208\207\17\224'] = 'a workbook; save the sheet as CSV',
  ['^....SNP1.%z%z%z'] = 'a backup; make a cluster from it with tidelock restore',
  ['^%s*<[?!]'] = 'XML or HTML; save the data as CSV or JSON' }

local function fail(message) error({ message = message }, 0) end
local function characters(text) return utf8.len(text) or #text end

--- Takes the chunks of a file in turn, and then nil. Returns their text up to the first invalid byte, and the refusal if there is one.
---@alias records.Decoder fun(chunk: string?): string, string?

---@param encoding string
---@return records.Decoder
local function converter(encoding)
  local state, rest = ffi.C.iconv_open('UTF-8', encoding), ''
  if ffi.cast('intptr_t', state) == -1 then fail('--encoding ' .. encoding .. ' is unknown; `iconv --list` shows the names') end
  ffi.gc(state, ffi.C.iconv_close)
  return function(chunk)
    local bytes = rest .. (chunk or '')
    local size = CHARACTER_MAX * (#bytes + 1)
    local out = ffi.new('char[?]', size)
    local from, left = ffi.new('const char *[1]', { bytes }), ffi.new('size_t[1]', #bytes)
    local to, room = ffi.new('char *[1]', { out }), ffi.new('size_t[1]', size)
    ffi.C.iconv(state, chunk and from or nil, left, to, room) -- without input, iconv writes a character that it has held back
    local incomplete = ffi.errno() == EINVAL and chunk
    rest = bytes:sub(#bytes - tonumber(left[0]) + 1)
    local refusal = rest ~= '' and not incomplete and ('byte %02X is not %s text; %s'):format(rest:byte(), encoding, REMEDY) or nil
    return ffi.string(out, to[0] - out), refusal
  end
end

---@param encoding? string
---@return records.Decoder
local function decoder(encoding)
  local convert, rest = encoding and converter(encoding) or function(chunk) return chunk or '' end, ''
  return function(chunk)
    local text, unconverted = convert(chunk)
    text = rest .. text
    local size, refusal = text_file.check(text, REMEDY)
    rest = text:sub(size + 1)
    local may_continue = chunk and #rest < CHARACTER_MAX -- a chunk may end within a character
    return text:sub(1, size), not may_continue and refusal or unconverted
  end
end

---@class records.Input
---@field text string the window
---@field at integer its first unread position
---@field ended? boolean the window reaches the end of the file
---@field exact? boolean a JSON number that Lua cannot hold becomes a string
---@field more fun() drops the text before `at`, which becomes 1, and appends more
---@field line fun(at: integer): integer the line of a position; positions must not decrease
---@field fail fun(at: integer, message: string)

---@param path string
---@param encoding? string
---@param progress { bytes_read: integer, size: integer? }
---@return records.Input
return function(path, encoding, progress)
  local file, why = io.stdin, nil ---@type file*?, string?
  if path ~= '-' then file, why = io.open(path, 'rb') end
  if not file then error({ message = 'cannot open ' .. why, names_file = true }, 0) end
  local start = file:seek()
  if start then progress.size = file:seek 'end' file:seek('set', start) end
  local function read(size)
    local chunk, problem = file:read(size)
    if problem then fail('cannot read: ' .. problem) end
    progress.bytes_read = progress.bytes_read + #(chunk or '')
    if not chunk and file ~= io.stdin then file:close() end
    return chunk
  end
  local head = read(CHUNK)
  local compressed = text_file.compressed(head or '')
  if compressed then fail(compressed) end
  for pattern, what in pairs(NOT_TEXT) do if (head or ''):find(pattern) then fail('the file is ' .. what) end end
  local decode = decoder(encoding)
  local first, invalid = decode(head)
  local mark = head and (head:match(MARK) or head:match '^\255\254' or head:match '^\254\255')
  if mark and encoding and converter(encoding)(mark):gsub(MARK, '') ~= '' then
    local name = #mark == 2 and 'UTF-16' or 'UTF-8'
    fail(('the file begins with the mark of %s; use --encoding %s, or remove the mark if the text is %s'):format(name, name:lower(), encoding))
  end
  local input = { text = first:gsub(MARK, ''), at = 1, ended = not head }
  local newline = first:match '[\r\n]+' and not first:match '[\r\n]+':find '\n' and '\r' or '\n'
  -- The current line lies between the positions `from` and `to`, after `dropped` characters that have left the window.
  local line, from, to, dropped = 1, 1, input.text:find(newline, 1, true), 0
  function input.line(at)
    while to and to < at do line, from, to, dropped = line + 1, to + 1, input.text:find(newline, to + 1, true), 0 end
    return line
  end
  function input.fail(at, message)
    error({ message = message, line = input.line(at), column = dropped + characters(input.text:sub(from, at - 1)) + 1 }, 0)
  end
  function input.more()
    local rest = input.text:sub(input.at)
    if invalid then input.fail(#input.text + 1, invalid) end
    if #rest >= RECORD_MAX then input.fail(input.at, 'this record does not end within 8 MiB; is a closing quote or bracket missing?') end
    input.line(input.at)
    dropped = dropped + characters(input.text:sub(from, input.at - 1))
    -- Parsers start a record again after each call. Doubling the window keeps that linear.
    local chunk = read(math.max(CHUNK, math.min(#rest, RECORD_MAX - #rest)))
    local text
    text, invalid = decode(chunk)
    input.text, input.at, input.ended = rest .. text, 1, not chunk and not invalid
    from, to = 1, input.text:find(newline, 1, true)
  end
  -- Whatever looks ahead must know where a short file ends, and must not judge a text that an invalid byte has cut short.
  if head and #head < CHUNK then input.more() end
  if invalid then input.more() end
  return input
end
