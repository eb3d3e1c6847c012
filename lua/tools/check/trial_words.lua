-- tools/check/trial_words.lua: collects values that the commands of a service may mean, from its code.
local bytecode, host = require 'tools.check.bytecode', require 'tools.check.host'

local words = {}

local MOST = 200 -- words of one service
local HANDED_MAX = 12 -- arguments of a call that are looked at

-- Texts that services often take: other lengths, numbers, times, addresses, lists.
local usual = { '7', '12.50', '-3', 'abc', 'abcde', 'Anna Miller', 'some more words than a name has', 'Open-Sesame-2026',
  'anna@example.org', '+4930123456', '2026-01-31', '2026-01-31T12:30:00Z', '12:30', 'https://example.org/a?b=c', '10.0.0.1', 'a,b,c', 'a=1',
  '[1,2]', '{"a":1}', '#ff8800', 'DE', 'EUR', 'de-DE', ('0123456789abcdef'):rep(2), '6ba7b810-9dad-41d1-80b4-00c04fd430c8' }

local function add(list, seen, value)
  if #list < MOST and not seen[value] then list[#list + 1], seen[value] = value, true end
end

-- Returns the source texts of a service and of those that it calls, sorted.
local function sources_of(is)
  local sources = {}
  for _, text in pairs(is.sources) do sources[#sources + 1] = text end
  for _, other in pairs(is.others) do for _, text in pairs(other and other.sources or {}) do sources[#sources + 1] = text end end
  table.sort(sources)
  return sources
end

---@class lint.trial.words
---@field texts string[] that arguments are compared with, or that stand in tables of the module
---@field is_text table<string, true> the same as a set
---@field is_number table<number, true> numbers as a set
---@field compared string[] those that something is compared with
---@field numbers number[]
---@field patterns string[] and plain texts that functions look for, also as keys
---@field fields string[] that functions read
---@field fixed table<string, true> texts in functions that nothing is compared with: parts of keys, states of rows
---@field usual string[]
---@field known table<string, true> all texts and names in the code

-- Fields of a module that describe it.
local describing = { name = true, args = true, help = true, row = true }

-- Returns the texts among the keys of a table as it is written in the source, and those among its values.
local function texts_in(template)
  local keys, items = {}, {}
  for _, item in ipairs(template.list) do items[#items + 1] = item[1] end -- nil is left out
  for key in pairs(template.fields) do if type(key) == 'string' then keys[#keys + 1] = key end end
  table.sort(keys)
  for _, key in ipairs(keys) do if not describing[key] then items[#items + 1] = template.fields[key][1] end end
  return keys, items
end

local looking = { find = true, match = true, get = true, need = true }

-- Lists the texts that a function looks for in others, and the rows that it reads: `key:find('user:', 1, true)`, `flags:get 'closed'`.
local function sought_texts(f)
  local out, looks = {}, false
  for _, i in ipairs(f.code) do
    if i.op == 'TGETS' then looks = looks or looking[f.constants[i.c]] or false
    elseif i.op == 'KSTR' and looks then out[#out + 1] = f.constants[i.d]
    elseif i.op:find '^CALL' then looks = false end
  end
  return out
end

-- Lists the texts that a function hands to others of the service, which may compare them: `only(ctx, name, 'author')`. names: of the host
local function handed_texts(f, names)
  local out, from = {}, {}
  for _, i in ipairs(f.code) do
    if i.op:find '^CALL' then
      local called = from[i.a]
      local is_own = called and (called.op == 'UGET' or called.op == 'TGETS' and not names[f.constants[called.c]])
      for register = i.a + 1, i.a + HANDED_MAX do
        local one = from[register]
        if is_own and one and one.op == 'KSTR' then out[#out + 1] = f.constants[one.d] end
        from[register] = nil
      end
      from[i.a] = nil
    elseif not i.op:find '^IS' and not i.op:find '^.SET' then from[i.a] = i end
  end
  return out
end

-- Collects the words of one function, and of those inside it. top: it is the file itself; names: of commands and maps
local function collect(out, seen, f, top, names)
  local function take(list, value) if value ~= nil then add(out[list], seen[list], value) end end
  local function take_text(one) if type(one) == 'string' and not names[one] then take('texts', one) end end
  for _, i in ipairs(f.code) do
    if i.op == 'ISEQS' or i.op == 'ISNES' then
      take('texts', f.constants[i.d])
      take('compared', f.constants[i.d])
    elseif i.op == 'ISEQN' or i.op == 'ISNEN' or i.op == 'KNUM' then take('numbers', f.numbers[i.d])
    elseif i.op == 'KSHORT' then take('numbers', i.d >= 0x8000 and i.d - 0x10000 or i.d)
    elseif i.op:find '^%u+[VN][VN]$' then take('numbers', f.numbers[i.c])
    elseif i.op == 'TGETS' and not names[f.constants[i.c]] then take('fields', f.constants[i.c]) end
  end
  for _, one in ipairs(sought_texts(f)) do take('patterns', one) end
  for _, one in ipairs(handed_texts(f, names)) do
    take('texts', one)
    take('compared', one)
  end
  for at = 0, #f.constants do
    local one = f.constants[at]
    if type(one) == 'string' then
      out.known[one] = true
      if top then take_text(one) else out.fixed[one] = true end
      if one:find '[%%%[^]' then take('patterns', one) end
    elseif type(one) == 'table' and one.code then collect(out, seen, one, false, names)
    elseif type(one) == 'table' then
      local keys, items = texts_in(one)
      for _, list in ipairs { keys, items } do for _, text in ipairs(list) do out.known[text] = true end end
      for _, key in ipairs(keys) do take_text(key) end
      for _, item in ipairs(items) do
        if top then take_text(item) else out.fixed[item] = true end
      end
    end
  end
end

local parts = { commands = true, queries = true, timers = true, state = true, version = true, args = true, run = true }

-- Returns the names of a service's parts, of the host's and of Lua's functions: they are in its file, and no arguments.
local function names_of(is)
  local out, ctx, map, indexed = { [is.mount] = true }, host.names()
  for _, list in ipairs { ctx, map, indexed, string, table, math, bit, parts } do for name in pairs(list) do out[name] = true end end
  for _, kind in ipairs { 'commands', 'queries', 'timers', 'maps' } do for name in pairs(is[kind]) do out[name] = true end end
  return out
end

--- Returns what the functions of a service, and of those that it calls, look for in their arguments and rows.
---@param is lint.module
---@return lint.trial.words
function words.meant(is)
  local out = { texts = {}, is_text = {}, compared = {}, numbers = {}, is_number = { [0] = true }, patterns = {}, fields = {}, fixed = {},
    usual = usual, known = {} }
  local seen, names = { texts = {}, compared = {}, numbers = {}, patterns = {}, fields = {} }, names_of(is)
  for _, text in ipairs(sources_of(is)) do
    local chunk = loadstring(text, '=it')
    if chunk then collect(out, seen, bytecode.read(chunk), true, names) end
  end
  for _, one in ipairs(out.texts) do out.fixed[one], out.is_text[one] = nil, true end
  for _, one in ipairs(out.numbers) do out.is_number[one] = true end
  return out
end

return words
