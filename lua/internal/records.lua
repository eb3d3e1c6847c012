-- internal/records.lua: reads the records of a CSV, JSON or JSON Lines file, one at a time and in constant memory.
local open_csv, open_json = require 'internal.records.csv', require 'internal.records.json'
local input_of = require 'internal.records.input'

---@class records.Options
---@field format? string csv, json or jsonl; by default the file's ending decides, or else its first character
---@field separator? string one character, or `tab`
---@field encoding? string any name that iconv knows; by default UTF-8
---@field header_line? integer 0: there is no header, and the columns are named 1, 2, ...
---@field no_quotes? boolean CSV: a quote is an ordinary character
---@field multiline? boolean CSV: a quoted cell may have lines that look like rows
---@field totals? string CSV: `skip` or `keep` a last row that looks like totals
---@field exact? boolean JSON: a number that Lua cannot hold becomes a string
---@field key? string|false COLUMN[:TYPE][,...], which helps to find the header; false if records have no keys
---@field column? string if they have none: another column that the header probably names

---@class records.Reader
---@field format string
---@field columns? string[] CSV: the trimmed names; each record has as many cells
---@field separator? string
---@field header_line? integer
---@field keyed? boolean the file is one JSON object, and each member becomes the record { key = name, value = value }
---@field crlf? boolean the header is the first line, and ends with CR LF
---@field converted? boolean the records come from the user's function (records/convert.lua)
---@field finish? fun() raises a doubt that only the end of the input can settle
---@field free_number? integer what errors suggest for --number-from
---@field again? fun(): records.Reader opens the file once more; nil for a pipe
---@field notes (string|fun(): string?)[] for the user; a function is called after the last record
---@field bytes_read integer
---@field size? integer nil for a pipe
---@field next fun(): any, integer? returns a record and its line, or nil at the end
---@field next_packed? fun(layout: string): string?, integer? CSV: likewise, but packed (src/wire/csv_pack.h); nil: the record needs `next`

local records = {}

local FORMATS = { csv = 'csv', tsv = 'csv', json = 'json', jsonl = 'jsonl', ndjson = 'jsonl' }

--- Opens a file, or standard input for `-`. This function and `next` raise { message, line?, column? }; a column counts characters.
---@param path string
---@param options? records.Options
---@return records.Reader
function records.open(path, options)
  options = options or {}
  if options.format and not FORMATS[options.format] then error({ message = '--format is csv, json or jsonl' }, 0) end
  if options.totals and options.totals ~= 'skip' and options.totals ~= 'keep' then error({ message = '--totals is skip or keep' }, 0) end
  local reader = { notes = {}, bytes_read = 0 }
  local input = input_of(path, options.encoding, reader)
  input.exact, reader.again = options.exact, reader.size and path ~= '-' and function() return records.open(path, options) end or nil
  local first = input.text:match '%S'
  reader.format = FORMATS[options.format or path:lower():match '%.(%a+)$']
    or not first and 'jsonl' or first:find '[[{]' and 'json' or 'csv'
  local key = options.key ~= false and (options.key or 'key'):match '^[^,]*':gsub(':%l+$', '')
  reader.next = reader.format == 'csv' and open_csv(input, key, reader, options) or open_json(input, key, reader)
  return reader
end

return records
