-- cli/pack_args.lua: packs the arguments of a call, which cli/words.lua has assigned, as MessagePack.
local header, schema, wire = require 'internal.header', require 'internal.schema', require 'tidelock.wire'

local VALUE_BYTES_MAX = 1024 * 1024 -- the limit of a request

-- Packs a word of the shell.
local function pack_word(word, as_text, cli)
  local first = word:sub(1, 1)
  local number = word:match('^-?%d+%.?%d*$') and tonumber(word)
  local plain = number and wire.pack_json(wire.pack(number)) == word
  local json = first == '{' or first == '[' or first == '"' or word == 'true' or word == 'false' or word == 'null' or plain
  if as_text or not json then return wire.pack(word) end
  local bytes, why = wire.json_pack(word, true)
  if not bytes then
    cli.stop(2, 'the word ', #word > 60 and word:sub(1, 57) .. '...' or word, ' ', why, '; --text takes words as they are')
  end
  return bytes
end

-- Reads a file as bytes; `-` is standard input. Stops one byte above the limit of a request.
local function read_value(path, cli)
  local file, why = io.stdin, nil
  if path ~= '-' then file, why = io.open(path, 'rb') end
  local bytes = file and ''
  if file then bytes, why = file:read(VALUE_BYTES_MAX + 1) end
  if not bytes and why then cli.stop(2, 'cannot read ', why:find(path .. ': ', 1, true) == 1 and '' or path .. ': ', why) end
  if path ~= '-' then file:close() end
  if bytes and #bytes > VALUE_BYTES_MAX then
    cli.stop(2, 'TOO_LARGE: ', path == '-' and 'standard input' or path, ': a value has at most 1 MiB')
  end
  return bytes or ''
end

-- Packs an option by name. If the argument is declared as text, its value is not read as JSON.
local function pack_named(one, declared, as_text, cli)
  if one.value == true then return wire.pack(true) end
  if one.input and not (as_text and one.input == '-') then return wire.pack(read_value(one.input, cli)) end
  local takes_text = declared and schema.type(declared[one.place].type).lua == 'string' and one.value:find('^[{[]') ~= nil
  return pack_word(one.value, as_text or takes_text, cli)
end

local NULL = string.char(0xC0)

-- Puts options at the places where the command declares them. A map at the end could be taken for a value.
local function add_places(parts, named, declared, as_text, cli)
  local last, rest = #parts, {}
  for _, one in ipairs(named) do
    local bytes = pack_named(one, declared, as_text, cli)
    -- by name, a rest argument is given as a list
    if declared[one.place].rest then rest, last = wire.parts(bytes) or { bytes }, math.max(last, one.place - 1)
    else parts[one.place], last = bytes, math.max(last, one.place) end
  end
  for i = 1, last do parts[i] = parts[i] or NULL end
  for i, part in ipairs(rest) do parts[last + i] = part end
end

local function add_map(parts, named, as_text, cli)
  table.sort(named, function(a, b) return a.name < b.name end)
  local map = { header('map', #named) }
  for _, one in ipairs(named) do
    map[#map + 1] = wire.pack(one.name)
    map[#map + 1] = pack_named(one, nil, as_text, cli)
  end
  parts[#parts + 1] = table.concat(map)
end

-- given: cli.Given; declared: what the command declares, or nil. -> bytes
return function(given, declared, cli)
  local parts, as_text = {}, given.options.text
  for i, one in ipairs(given.arguments) do
    if one.word or as_text and one.input == '-' then parts[i] = pack_word(one.word or '-', as_text, cli)
    else parts[i] = wire.pack(read_value(one.input, cli)) end
  end
  if given.named[1] and declared then add_places(parts, given.named, declared, as_text, cli)
  elseif given.named[1] then add_map(parts, given.named, as_text, cli) end
  return header('list', #parts) .. table.concat(parts)
end
