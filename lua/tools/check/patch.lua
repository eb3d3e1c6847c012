-- tools/check/patch.lua: finds `field = nil` in the table that a call of map:patch is given. Lua drops such a field, so the call ignores it.
-- The compiler drops it too, which is why this check reads the source instead of the bytecode.
local patch = {}

-- Returns the position of the quote that closes the string which opens at `from`.
local function closing_quote(source, from)
  local stop, at = '[\\' .. source:sub(from, from) .. ']', from + 1
  while true do
    at = source:find(stop, at) or #source + 1
    if source:sub(at, at) ~= '\\' then return at end
    at = at + 2
  end
end

-- Returns the source without comments and without punctuation inside strings. Line numbers stay the same.
local function bare(source)
  local out, at = {}, 1
  while true do
    local from = source:find('["\'%[-]', at)
    out[#out + 1] = source:sub(at, from and from - 1)
    if not from then return table.concat(out) end
    local comment = source:find('^%-%-', from)
    local level = source:match('^%[(=*)%[', comment and from + 2 or from)
    local to = level and (select(2, source:find(']' .. level .. ']', from, true)) or #source)
      or comment and (source:find('\n', from, true) or #source)
      or source:find('^["\']', from) and closing_quote(source, from)
    local token = source:sub(from, to or from)
    out[#out + 1] = not to and token or comment and ' ' .. token:gsub('[^\n]', '') or "'" .. token:gsub('[^%w_\n]', '') .. "'"
    at = (to or from) + 1
  end
end

-- Returns what stands between the outer brackets, with everything in inner parentheses and braces masked. Positions shift by one.
local function top_level(bracketed)
  local function mask(inner) return ('?'):rep(#inner) end
  return (bracketed:sub(2, -2):gsub('%b()', mask):gsub('%b{}', mask))
end

-- Returns the first field that the second argument sets to a literal nil.
local function nil_field(arguments)
  local comma = top_level(arguments):find(',', 1, true)
  local fields = comma and arguments:match('^%s*(%b{})', comma + 2)
  return fields and (',' .. top_level(fields) .. ','):match "[,;][%s%[']*([%w_]+)[%s%]']*=%s*nil%s*[,;]"
end

-- Returns { [line of the opening parenthesis] = field } for the calls of any method named patch.
local function scan(source)
  local code, found, line, counted = bare(source), {}, 1, 1
  for position, arguments in code:gmatch ':%s*patch%s*()(%b())' do
    local at = position --[[@as integer]]
    line, counted = line + select(2, code:sub(counted, at):gsub('\n', '')), at
    found[line] = found[line] or nil_field(arguments)
  end
  return found
end

local scans = setmetatable({}, { __mode = 'k' }) -- by module, then by file

--- Explains the mistake in the call of map:patch at this line. Returns nil if there is none.
---@param module lint.module
---@param file string
---@param line integer
---@return string?
function patch.mistake(module, file, line)
  local files = scans[module] or {}
  scans[module], files[file] = files, files[file] or scan(module.sources[file] or '')
  local field = files[file][line]
  return field and ("patch: `%s = nil` does nothing, because a Lua table cannot hold nil; write patch(key, fields, { remove = '%s' })")
    :format(field, field)
end

return patch
