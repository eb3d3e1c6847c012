-- tools/check/words.lua: valid names, and suggestions for mistyped ones.
local names, wire = require 'internal.names', require 'tidelock.wire'

local words = { sorted = names.sorted, nearest = names.nearest }

local MESSAGE_NAMES = 12 -- list no more names than this

-- Returns "did you mean put?"; nil: no name is similar. meant: { word = name } for words of other systems.
function words.likely(word, set, meant)
  local name = meant and set[meant[word]] and meant[word] or words.nearest(word, set)
  return name and 'did you mean ' .. name .. '?'
end

-- Works like words.likely, but lists the names if none is similar.
function words.instead(word, set, meant)
  local likely = words.likely(word, set, meant)
  if likely then return likely end
  local list = words.sorted(set)
  if #list == 0 then return 'there are none' end
  local more = #list > MESSAGE_NAMES and ' and ' .. #list - MESSAGE_NAMES .. ' more' or ''
  return (#list == 1 and 'there is ' or 'there are ') .. table.concat(list, ' ', 1, math.min(#list, MESSAGE_NAMES)) .. more
end

-- True for valid names of topics, timers and maps.
function words.is_word(text) return text:find '^%l[%l%d_]*$' ~= nil and #text <= 48 end

-- 'Row-Changed' -> 'row_changed'
function words.as_word(text)
  local word = text:lower():gsub('[^%l%d_]+', '_'):gsub('^[_%d]+', '')
  return word == '' and 'changed' or word:sub(1, 48)
end

-- The codes that a service may raise: its own, and those of the host that it passes on.
local of_services = { NOT_FOUND = true, EXISTS = true, CONFLICT = true, BAD_ARGS = true, DENIED = true, SCRIPT_ERROR = true,
  TOO_LARGE = true, QUOTA = true, NO_SESSION = true }

-- Explains why a service cannot refuse with this code; nil: it can.
function words.bad_code(code)
  if not code:find '^%u[%u%d_]*$' or #code > 64 then
    local better = code:upper():gsub('[^%u%d_]+', '_'):gsub('^[_%d]+', ''):sub(1, 64)
    return ("the code '%s' is not made of A-Z, 0-9 and _, after a letter; write '%s'"):format(code, better == '' and 'REFUSED' or better)
  end
  if wire.error_row(code) ~= nil and not of_services[code] then
    return ("the code %s is the host's own; give yours another name"):format(code)
  end
end

return words
