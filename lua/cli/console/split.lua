-- cli/console/split.lua: splits a line of the console into words, as `tidelock call` would get them from a shell.
--
--   kv.set a 'two words'          single quotes and \ are the shell's
--   kv.set a {"size": [1, 2]}     JSON needs no quotes: a word that begins with { or [ goes on to its bracket
--   kv.set a "12"                 a word in double quotes is JSON, and so text
--   # a remark                    up to the end of the line
local wire = require 'tidelock.wire'

local split = {}

---@class console.Word
---@field word string as cli/pack_args.lua reads it: text that would pass for something else keeps its double quotes
---@field text string without quotes
---@field from integer where it begins in the line

-- True if the text, written as it is, would be read as JSON, as an option, or as standard input.
local function is_mistakable(text)
  return text:find '^[-{["]' ~= nil or text == 'true' or text == 'false' or text == 'null' or tonumber(text) ~= nil
end

-- Returns the place of the double quote that closes the one at `at`; nil: there is none.
local function closing_quote(line, at)
  repeat
    at = line:find('["\\]', at + 1)
    if at and line:sub(at, at) == '"' then return at end
    at = at and at + 1
  until not at
end

local function closing_bracket(line, at)
  local depth = 0
  while at do
    local mark = line:sub(at, at)
    if mark == '"' then at = closing_quote(line, at) else depth = depth + (mark:find '[{[]' and 1 or -1) end
    if depth == 0 then return at end
    at = at and line:find('[][{}"]', at + 1)
  end
end

-- Reads the part of a word that begins at `at`. -> its text, the place behind it, what is wrong with it
local function read_part(line, at, is_first)
  local mark = line:sub(at, at)
  if mark == '\\' then return line:sub(at + 1, at + 1), at + 2, at == #line and 'the line ends with \\' or nil end
  if mark == "'" or mark == '"' then
    local ends = mark == '"' and closing_quote(line, at) or mark == "'" and line:find("'", at + 1, true)
    if not ends then return line:sub(at + 1), #line + 1, 'the quote ' .. mark .. ' is not closed' end
    if mark == "'" then return line:sub(at + 1, ends - 1), ends + 1 end
    local packed, why = wire.json_pack(line:sub(at, ends))
    return packed and select(2, wire.unpack(packed)) or '', ends + 1, why and 'text in double quotes ' .. why
  end
  if is_first and mark:find '[{[]' then
    local ends = closing_bracket(line, at)
    return line:sub(at, ends), (ends or #line) + 1, not ends and 'the bracket ' .. mark .. ' is not closed' or nil
  end
  return line:match('^([^%s\'"\\]+)()', at)
end

-- Returns the words of a line, and the first thing that is wrong with it, if any. If the line ends within a word, the list has `open`.
---@param line string
---@return console.Word[]|{ open: boolean? }, string?
function split.words(line)
  local list, wrong, at = {}, nil, line:find '%S'
  while at and line:sub(at, at) ~= '#' do
    local from, parts = at, {}
    repeat
      local why
      parts[#parts + 1], at, why = read_part(line, at, at == from)
      wrong = wrong or why
    until not line:find('^%S', at)
    local text = table.concat(parts)
    local is_quoted = line:sub(from, from) == '"' and is_mistakable(text)
    list[#list + 1] = { word = is_quoted and wire.pack_json(wire.pack(text)) or text, text = text, from = from }
    list.open, at = at > #line, line:find('%S', at)
  end
  return list, wrong
end

-- Returns a word that stands for a packed value, and has no control characters.
function split.word_of(packed)
  local json = require 'internal.escape'.json(wire.pack_json(packed))
  local text = json:match '^"([^%s\\\'#][^%s\\\']*)"$'
  return text and not is_mistakable(text) and text or json
end

return split
