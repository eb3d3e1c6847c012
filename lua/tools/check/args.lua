-- tools/check/args.lua: parses the declared `args` of a command (src/script/module/args.h), which tidelock has already accepted.
local args = {}

---@class lint.arg
---@field name string
---@field type string any text int number bool ms flag json map chars list
---@field of? string of a list: the type of its elements
---@field enum? string[] the words of an enum, whose type is chars
---@field least? number bounds of a number, in ms for a time; of the bytes or characters of a text; for a list, of its elements
---@field most? number
---@field least_count? number of the elements of a list
---@field most_count? number
---@field optional boolean
---@field absent boolean it may be nil
---@field rest boolean

local units = { [''] = 1, ms = 1, s = 1000, m = 60000, h = 3600000, d = 86400000 }

-- '1' -> 1; '5s' -> 5000; '' -> nil
local function number(text)
  local digits, unit = text:match '^(.-)(%a*)$'
  return tonumber(text) or (tonumber(digits) and units[unit] and tonumber(digits) * units[unit]) or nil
end

-- Reads bounds: '(1..5)more' -> 1, 5, 'more'
local function range(text)
  local inner, more = text:match '^%((.-)%)(.*)$'
  if not inner then return nil, nil, text end
  local least, most = inner:match '^(.-)%.%.(.*)$'
  return number(least), number(most), more
end

--- Reads the type behind the name of a field: ':int(1..)[]'. standard: what it is without one
---@param text string
---@param standard string
---@return lint.arg
function args.type(text, standard)
  local kind, more = text:match '^:(%a+)(.*)$'
  local out = { type = kind or standard }
  if kind == 'enum' then
    out.type, out.enum = 'chars', {}
    for word in more:match '%b()':gmatch '[^(|)]+' do out.enum[#out.enum + 1] = word end
    more = more:gsub('%b()', '', 1)
  end
  out.least, out.most, more = range(more or text)
  if more:find('[]', 1, true) == 1 then
    out.type, out.of = 'list', out.type
    out.least_count, out.most_count = range(more:sub(3))
  end
  return out
end

--- 'key [n:int=1] more...' -> a list of the arguments
---@param text string
---@return lint.arg[]
function args.parse(text)
  local out = {}
  for word in text:gmatch '%S+' do
    local inner = word:match '^%[(.*)%]$'
    local body, standard = (inner or word):match '^([^=]*)(=?)'
    local rest = body:find '%.%.%.$' ~= nil
    local name, more = body:gsub('%.%.%.$', ''):match '^([%w_]+)(.*)$'
    local one = args.type(more, rest and 'any' or 'text')
    one.name, one.rest, one.optional = name, rest, inner ~= nil or standard ~= ''
    one.absent = standard == '' and (inner ~= nil or one.type == 'flag')
    out[#out + 1] = one
  end
  return out
end

return args
