-- tools/test/pattern_text.lua: makes text that matches a Lua pattern, for calls of services that look at their arguments with one.
local pattern_text = {}

local classes = { a = 'abcxyz', d = '123456789', l = 'abcxyz', u = 'ABCXYZ', w = 'abc123', x = '12ab', s = ' ', p = '.-', g = 'ab1', c = '\1',
  A = '1-', D = 'ab', L = 'A1', U = 'a1', W = '-.', X = 'xyz', S = 'ab1', P = 'ab1' }
local usual = 'ab1cZ_-.@/: '
local counts = { ['*'] = { 0, 2, 9 }, ['+'] = { 1, 3, 12 }, ['-'] = { 0, 1, 9 }, ['?'] = { 0, 1, 1 } } -- the least, the usual most, the most

-- Returns the characters of the single-character pattern that begins at `at`, and where it ends. nil: it is of another kind.
local function item(pattern, at)
  local char = pattern:sub(at, at)
  if char == '.' then return usual, at end
  if char == '%' then
    local name = pattern:sub(at + 1, at + 1)
    if name:find '[bf%d]' or name == '' then return nil end
    return classes[name] or name, at + 1
  end
  if char ~= '[' then return char, at end
  local ends = at + (pattern:sub(at + 1, at + 1) == '^' and 2 or 1) -- a ] that comes first is a character
  repeat
    ends = ends + (pattern:sub(ends, ends) == '%' and 2 or 1)
    if ends > #pattern then return nil end
  until pattern:sub(ends, ends) == ']'
  local set, out = pattern:sub(at, ends), {}
  for byte = 32, 126 do if string.char(byte):find(set) then out[#out + 1] = string.char(byte) end end
  return table.concat(out), ends
end

--- Returns text that matches a pattern; nil: the pattern is none, or has balanced texts, frontiers or captures that come again.
---@param draw fun(n: integer): integer a random number from 1 to n
---@param pattern string
---@return string?
function pattern_text.make(draw, pattern)
  local at, out = pattern:sub(1, 1) == '^' and 2 or 1, {}
  while at <= #pattern do
    local char = pattern:sub(at, at)
    if char == '(' or char == ')' or char == '$' and at == #pattern then at = at + 1
    else
      local set, ends = item(pattern, at)
      if not set or set == '' then return nil end
      local range = counts[pattern:sub(ends + 1, ends + 1)]
      local most = range and range[draw(4) == 1 and 3 or 2]
      for _ = 1, range and range[1] + draw(most - range[1] + 1) - 1 or 1 do
        local which = draw(#set)
        out[#out + 1] = set:sub(which, which)
      end
      at = ends + (range and 2 or 1)
    end
  end
  local text = table.concat(out)
  local ok, found = pcall(string.find, text, pattern)
  return ok and found and text or nil
end

return pattern_text
