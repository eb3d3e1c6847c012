-- cli/console/rows.lua: the words `row`, `rows` and `more`, which read a map by tidelock.rows.
local cli, pack_args, wire = require 'cli.cli', require 'cli.pack_args', require 'tidelock.wire'
local nearest, show, split = require 'internal.names'.nearest, require 'cli.console.show', require 'cli.console.split'
local header, stored_form = require 'internal.header', require 'internal.stored_form'

local rows = {}

local USUAL, PAGE_MAX, LIMIT_MAX = 20, 1000, 100000

---@class console.Row each field is packed
---@field key string
---@field value? string
---@field expires? string
---@field older? string

-- Reads one page of MOUNT.MAP. range: options of tidelock.rows, each packed -> console.Row[] with `after`, if there are more; nil, the error
function rows.page(client, name, range, read)
  local mount, map = name:match '^([^.]*)%.?(.*)$'
  local parts = {}
  for option, value in pairs(range) do parts[#parts + 1] = wire.pack(option) .. value end
  local args = '\147' .. wire.pack(mount) .. wire.pack(map) .. header('map', #parts) .. table.concat(parts)
  local value, err = client:raw('tidelock.rows', args, { query = true, read = read }, true)
  if not value then return nil, err end
  local fields = show.fields(value)
  local page = { after = fields.after }
  for i, bytes in ipairs(wire.parts(fields.rows)) do
    page[i] = show.fields(bytes)
    if page[i].packed then page[i].value, page[i].packed = select(2, wire.unpack(page[i].packed)), nil end
  end
  return page
end

local function need_page(console, name, range)
  local page, err = rows.page(console.backend.client, name, range, console.read)
  if page then return page end
  if err.code == 'NOT_FOUND' then
    console:refresh_quietly()
    local near = nearest(name, console.catalog:named 'maps')
    err.message = ('there is no map %s; %s'):format(name, near and 'did you mean ' .. near .. '?' or '`services` lists them, like kv.rows')
  elseif err.code == 'BAD_ARGS' then err.message = 'a key is a text, a number, a boolean, or a list of 1 to 16 of those: ["anna", 7]' end
  console:refuse(err, true)
end

local function pack_key(word) return wire.parts(pack_args({ arguments = { { word = word } }, named = {}, options = {} }, nil, cli))[1] end

-- Leaves one field of a row's value; null, if it has none of this name.
local function keep_field(row, field)
  if not field then return end
  local _, value = wire.unpack(row.value)
  row.value = (show.fields(stored_form.is_converted(value) and wire.pack(stored_form.root(value)) or row.value) or {})[field] or '\192'
end

local function remarks(row)
  return (row.expires and '   expires ' .. show.time((select(2, wire.unpack(row.expires)))) or '')
    .. (row.older and '   as an older version wrote it' or '')
end

local function record(row)
  local fields = {}
  for name, bytes in pairs(row) do fields[name] = show.packed(bytes) end
  return fields
end

-- Prints the next rows of a listing { name, range, limit, field }, and keeps it for `more` if there are more.
local function list(console, listing)
  local range, lines, records = listing.range, {}, {}
  repeat
    range.limit = wire.pack(math.min(PAGE_MAX, listing.limit - #lines))
    local page = need_page(console, listing.name, range)
    for _, row in ipairs(page) do
      local object = show.object(row.value, false, listing.field)
      keep_field(row, listing.field)
      if console.json then records[#records + 1] = record(row) end
      lines[#lines + 1] = { split.word_of(row.key), show.brief_row(row.value, object) .. remarks(row) }
    end
    range = {}
    for option, value in pairs(listing.range) do range[option] = value end
    range.after = page.after
  until not range.after or #lines >= listing.limit
  listing.range = range
  console.listing = range.after and listing or nil
  local last = range.after and '`more` shows the next ones\n' or not lines[1] and 'no rows\n' or ''
  console:print(show.columns(lines) .. last, { rows = records, more = range.after ~= nil })
end

rows.verbs = {
  { name = 'row', takes = 'MOUNT.MAP KEY [--field NAME]', help = 'one row, whole', least = 2, most = 2, options = { { '--field NAME' } },
    completes = { 'map', 'key', field = 'field' },
    run = function(console, words, options)
      local key = pack_key(words[2])
      local row = need_page(console, words[1], { key = key })[1]
      if not row then
        console:refuse({ code = 'NOT_FOUND', message = ('%s has no row %s'):format(words[1], show.brief(key)), definite = true }, true)
      end
      local object = show.object(row.value, true, options.field)
      keep_field(row, options.field)
      console:print((object or show.json(show.packed(row.value))) .. remarks(row) .. '\n', record(row))
    end },
  { name = 'rows', takes = 'MOUNT.MAP [PREFIX] [--from KEY] [--before KEY] [--reverse] [--limit N] [--field NAME]',
    help = 'rows in the order of their keys', least = 1, most = 2,
    options = { { '--from KEY' }, { '--before KEY' }, { '--reverse' }, { '--limit N' }, { '--field NAME' } },
    completes = { 'map', 'key', from = 'key', before = 'key', field = 'field' },
    run = function(console, words, options)
      local range = { reverse = options.reverse and wire.pack(true) }
      for option, word in pairs { prefix = words[2], from = options.from, before = options.before } do range[option] = pack_key(word) end
      list(console, { name = words[1], range = range, limit = cli.number(options, 'limit', 1, LIMIT_MAX) or USUAL, field = options.field })
    end },
  { name = 'more', help = 'the next rows of the last `rows`',
    run = function(console) list(console, console.listing or cli.stop(2, 'there are no more rows: `rows MOUNT.MAP` begins a list')) end },
}

return rows
