-- tools/check/trial_code.lua: reads in the code of a service what its functions mention: texts, fields, and what they write into rows.
local bytecode = require 'tools.check.bytecode'

local code = {}

local DEPTH = 6 -- of functions that call each other
local TABLES = 3 -- tables within tables that are looked at
local JUMP = 0x8000 -- is added to the distance of a jump
local MODULUS = 100 -- remainders of less than this are met by chance

--- Stands for nil among the values of a field.
code.NIL = {}

---@class lint.trial.uses what functions mention
---@field texts table<string, true>
---@field values table<string, true> texts that they do more with than to compare them, and those in tables that they read
---@field compared table<string, true> texts with which they compare something
---@field gets table<string, true> fields that they read
---@field stored table<string, table<any, true>> by field: the values written in the code that it gets
---@field computes table<string, true> fields that get other values, too
---@field takes table<string, true> fields that get an argument as it is
---@field counts table<string, true> fields that get something else, such as a sum
---@field writes_to table<string, true> maps of which they call a method that writes; '': of one whose name is not written there
---@field creates table<string, true> maps to which they may add a row; '' as above
---@field divides boolean they look at remainders, like those of checksums
---@field computes_equal boolean they want an argument to equal a number that they compute: a price, a sum

function code.new()
  return { texts = {}, values = {}, compared = {}, gets = {}, stored = {}, computes = {}, takes = {}, counts = {}, writes_to = {}, creates = {},
    divides = false, computes_equal = false }
end

-- --- one function ----------------------------------------------------------------------------------------------------------------

local writing = {}
for name in ('put insert add update patch del take clear'):gmatch '%l+' do writing[name] = true end
local creating = { put = true, insert = true, add = true, update = true }

-- Notes the map of which a method is called that writes: `ctx.db.NAME:put`. name: the instruction's constant; fields: by register, the field
-- or global that it was read from
local function note_map(i, name, fields, out)
  if i.op == 'GGET' then fields[i.a] = name
  elseif i.op == 'TGETS' then
    if writing[name] and fields[i.b] ~= 'table' then out.writes_to[fields[i.b] or ''] = true end
    if creating[name] and fields[i.b] ~= 'table' then out.creates[fields[i.b] or ''] = true end
    fields[i.a] = name
  elseif i.op == 'MOV' then fields[i.a] = fields[i.d]
  elseif not i.op:find '^IS' and not i.op:find '^TSET' then fields[i.a] = nil end
end

local function note_field(out, name, value)
  out.stored[name] = out.stored[name] or {}
  if value == nil then out.computes[name] = true else out.stored[name][value] = true end
end

local primitives = { [0] = code.NIL, false, true }

-- Returns the value that an instruction loads into a register; nil: it computes one.
local function constant_of(f, i)
  if i.op == 'KSTR' then return f.constants[i.d] end
  if i.op == 'KNUM' then return f.numbers[i.d] end
  if i.op == 'KSHORT' then return i.d >= 0x8000 and i.d - 0x10000 or i.d end
  if i.op == 'KPRI' then return primitives[i.d] end
end

-- Notes what a register gets. After a jump it may also keep what it got before: `cond and 'late' or 'open'`.
-- loaded: by register, { list of values, computed: it may hold others, used: a field got them }
local function load(f, at, loaded)
  local i = f.code[at]
  local value, before = constant_of(f, i), loaded[i.a]
  if i.op == 'MOV' then loaded[i.a] = loaded[i.d] return end
  local joins = at > 1 and f.code[at - 1].op == 'JMP' and before and not before.used
  local now = joins and before or { computed = false }
  if value == nil then now.computed = true else now[#now + 1] = value end
  loaded[i.a] = now
  if i.op:find '^CALL' then for register in pairs(loaded) do if register > i.a then loaded[register] = nil end end end
end

local function store(out, name, held)
  for _, value in ipairs(held or {}) do note_field(out, name, value) end
  if not held or held.computed then note_field(out, name, nil) end
  if not held then out.takes[name] = true return end
  if held.computed then out.counts[name] = true end
  held.used = true
end

local passive = { JMP = true, LOOP = true, UCLO = true }

-- Notes the texts and the first fields of a table as it is written in the source.
local function read_template(one, out)
  for _, item in ipairs(one.list) do if type(item[1]) == 'string' then out.values[item[1]] = true end end
  for key, item in pairs(one.fields) do
    if item[1] ~= nil then note_field(out, key, item[1]) end -- others are stored by an instruction
    if type(item[1]) == 'string' then out.values[item[1]] = true end
  end
end

local own = { UGET = true, ADDVN = true, SUBVN = true, MULVN = true, DIVVN = true, ADDNV = true, SUBNV = true, MULNV = true, DIVNV = true,
  ADDVV = true, SUBVV = true, MULVV = true, DIVVV = true, POW = true, TGETB = true, TGETV = true }

-- True if a function compares an argument with what it computes, by arithmetic or with another function of the service, or with an element of a
-- list, and wants both equal.
local function wants_computed(f)
  local from = {} -- by register: it holds such a result, or a function of the service
  for _, i in ipairs(f.code) do
    if i.op == 'ISEQV' or i.op == 'ISNEV' then
      local least, most = math.min(i.a, i.d), math.max(i.a, i.d)
      if least > 0 and least < f.params and most >= f.params and from[most] then return true end
    elseif i.op == 'MOV' then from[i.a] = from[i.d]
    elseif not i.op:find '^IS' and not i.op:find '^.SET' and not i.op:find '^CALL' and not i.op:find '^RET' then from[i.a] = own[i.op] end
  end
  return false
end

local keeping = { put = true, insert = true, emit = true }

-- True if a register is handed to a method that only stores it. at: of the instruction that puts it there
local function is_kept(f, register, at)
  local called = {}
  for before = 1, at do
    local i = f.code[before]
    if not i.op:find '^IS' and not i.op:find '^.SET' then called[i.a] = i.op == 'TGETS' and f.constants[i.c] end
  end
  for after = at + 1, #f.code do
    local i = f.code[after]
    if i.op:find '^CALL' and i.a < register then return keeping[called[i.a]] == true end
  end
  return false
end

-- True if a remainder may be compared with something, here or elsewhere. One that only chooses an element, which is then stored, is not.
-- at: of the instruction that computes it
local function is_compared(f, at)
  local held = { [f.code[at].a] = true }
  for after = at + 1, #f.code do
    local i = f.code[after]
    if i.op:find '^CALL' then
      for register in pairs(held) do
        if register > i.a and not is_kept(f, register, after - 1) then return true end
      end
      for register in pairs(held) do if register >= i.a then held[register] = nil end end
    elseif i.op:find '^%u+[VN][VN]$' or i.op == 'TGETV' then held[i.a] = held[i.b] or held[i.c] and not i.op:find 'VN$'
    elseif i.op == 'MOV' then held[i.a] = held[i.d]
    elseif i.op:find '^IS' or i.op:find '^RET' or i.op:find '^TSET' or i.op == 'CAT' or i.op == 'USETV' or i.op:find '^FOR' then
      if held[i.a] or held[i.d] or held[i.b] or held[i.c] then return true end
    elseif not passive[i.op] then held[i.a] = nil end
    if next(held) == nil then return false end
  end
  return false
end

--- Adds what a function mentions, and what those inside it do, to `out`. Returns how many branches and loops they have.
---@param f lint.function
---@param out lint.trial.uses
---@return integer
function code.read(f, out)
  local tests, loaded, fields = 0, {}, {}
  out.computes_equal = out.computes_equal or wants_computed(f)
  for at, i in ipairs(f.code) do
    if i.test or i.op == 'FORL' or i.op == 'LOOP' then tests = tests + 1 end
    if i.op:find '^MOD' and not (i.op == 'MODVN' and f.numbers[i.c] <= MODULUS) and is_compared(f, at) then out.divides = true end
    if i.op == 'KSTR' then out.values[f.constants[i.d]] = true end
    if i.op == 'ISEQS' or i.op == 'ISNES' then out.compared[f.constants[i.d]] = true end
    if i.op == 'TGETS' then out.gets[f.constants[i.c]] = true elseif i.op == 'TSETS' then store(out, f.constants[i.c], loaded[i.a]) end
    note_map(i, f.constants[i.op == 'GGET' and i.d or i.c], fields, out)
    if not i.op:find '^IS' and not i.op:find '^.SET' and not i.op:find '^RET' and not passive[i.op] then load(f, at, loaded) end
  end
  for at = 0, #f.constants do
    local one = f.constants[at]
    if type(one) == 'string' then out.texts[one] = true
    elseif type(one) == 'table' and one.code then tests = tests + code.read(one, out)
    elseif type(one) == 'table' then read_template(one, out) end
  end
  return tests
end

-- The operands of instructions that need more of a value than to be there.
local looking = {}
for ops, operands in pairs { ['ISLT ISGE ISLE ISGT ISEQV ISNEV'] = 'ad', ['ISEQS ISNES ISEQN ISNEN'] = 'a', ['ISTC ISFC LEN UNM'] = 'd',
  ['ADDVN SUBVN MULVN DIVVN MODVN ADDNV SUBNV MULNV DIVNV MODNV TGETS TGETB TSETS TSETB'] = 'b',
  ['ADDVV SUBVV MULVV DIVVV MODVV POW TGETV TSETV'] = 'bc' } do
  for op in ops:gmatch '%S+' do looking[op] = operands end
end

--- True if a function does more with an argument than to store it and to ask whether it is there.
---@param f lint.function
---@param register integer of the argument; ctx is in 0
---@return boolean
function code.looks_into(f, register)
  for at, i in ipairs(f.code) do
    for operand in (looking[i.op] or ''):gmatch '.' do if i[operand] == register then return true end end
    if i.op == 'MOV' and i.d == register and not is_kept(f, i.a, at) then return true end
  end
  for _, inner in pairs(f.constants) do
    for _, up in pairs(type(inner) == 'table' and inner.code and inner.upvalues or {}) do
      if up.is_local and up.index == register then return true end
    end
  end
  return false
end

-- --- all that it calls -----------------------------------------------------------------------------------------------------------

-- Adds the texts in a table that a function reads, such as the states of an order.
local function read_table(list, out, depth)
  for key, one in next, list do
    if type(key) == 'string' then out.values[key] = true end
    if type(one) == 'string' then out.values[one] = true
    elseif type(one) == 'table' and depth < TABLES then read_table(one, out, depth + 1) end
  end
end

-- Takes the instructions out of a function that only run behind a line. Returns the numbers of the upvalues that the others use; nil: all.
local function cut(f, line)
  local ends, used = #f.code, {}
  while ends > 0 and f.lines[ends] > line do ends = ends - 1 end
  for at = #f.code, ends + 1, -1 do -- a loop may go back to before the line
    local i = f.code[at]
    local goes_to = (i.op == 'JMP' or i.op:find '^FORL' or i.op:find '^ITERL') and at + 1 + i.d - JUMP or at
    if goes_to <= ends then ends = at end
  end
  for at = #f.code, ends + 1, -1 do f.code[at] = nil end
  for _, i in ipairs(f.code) do
    if i.op == 'FNEW' then return nil end
    if i.op == 'UGET' then used[i.d + 1] = true end
  end
  return used
end

local function follow(is, run, out, seen, depth, line)
  if seen[run] or depth > DEPTH or not is.sources[debug.getinfo(run, 'S').source:sub(2)] then return end
  seen[run] = true
  local f = bytecode.read(run)
  local used = line and cut(f, line)
  code.read(f, out)
  for at = 1, 255 do
    local name, value = debug.getupvalue(run, at)
    if not name then return end
    if used and not used[at] then value = nil end
    if type(value) == 'string' then out.values[value] = true end
    if type(value) == 'function' then follow(is, value, out, seen, depth + 1)
    elseif type(value) == 'table' then
      if value ~= is.table then read_table(value, out, 1) end
      for key, one in next, value do
        if type(one) == 'function' and type(key) == 'string' and out.texts[key] then follow(is, one, out, seen, depth + 1) end
      end
    end
  end
end

--- Returns the function of a command, query or timer.
---@param one table|function
---@return function
function code.function_of(one) return type(one) == 'table' and one.run or one end

--- Returns where a command's own function uses texts: the last line of each.
---@param one table|function
---@return table<string, integer>
function code.lines_of_texts(one)
  local f, lines = bytecode.read(code.function_of(one)), {}
  for at, i in ipairs(f.code) do if i.op == 'KSTR' then lines[f.constants[i.d]] = f.lines[at] end end
  return lines
end

--- Returns what a command or timer mentions, with all functions of the module that it can call.
---@param is lint.module
---@param one table|function
---@param line? integer what its own function reads behind this line does not count
---@return lint.trial.uses
function code.uses(is, one, line)
  local out = code.new()
  follow(is, code.function_of(one), out, {}, 0)
  if not line then return out end
  local before = code.new()
  follow(is, code.function_of(one), before, {}, 0, line)
  out.gets, out.compared = before.gets, before.compared
  return out
end

return code
