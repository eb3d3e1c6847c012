-- tools/check/instructions.lua: the effect of each LuaJIT instruction on the known values of the registers (tools/check/flow.lua).
--
-- A state is a table from register to value. `multi` holds the results of a call or `...`, when the code does not fix their number.
local value = require 'tools.check.value'
local flow_object, second_result = require 'tools.check.flow_object', require 'tools.check.second_result'
local host, library, stored = require 'tools.check.host', require 'tools.check.library', require 'tools.check.stored'

local instructions = {}

local any, known = value.any, value.known
local primitives = { [0] = known(nil), known(false), known(true) }

local JUMP_ZERO = 0x8000

local function set(walk, state, register, one)
  state[register] = walk.shared[register] and any or one
end

local function get(state, register) return state[register] or any end

-- Returns what is known of a value after others may have changed the table made at `place`: only that it is a table.
local function without(from, place)
  local out
  for _, one in value.each(from) do out = value.join(out, one.place == place and value.table or one) end
  return out
end

-- Other code gets a value. From then on, it may change the tables in it that were made here.
local function let_go(state, one)
  for _, made in value.each(one) do
    if made.place then
      for register, held in pairs(state) do
        if type(register) == 'number' then state[register] = without(held, made.place) end
      end
    end
  end
end

-- True if another register may hold the same table.
local function is_shared(state, own, made)
  for register, held in pairs(state) do
    if type(register) == 'number' and register ~= own and without(held, made.place) ~= held then return true end
  end
  return false
end

local function forget(state, from)
  for register in pairs(state) do
    if type(register) == 'number' and register >= from then state[register] = nil end
  end
end

-- --- tests -------------------------------------------------------------------------------------------------------------------------

local function true_ones(one) return value.truth(one) ~= false end
local function false_ones(one) return value.truth(one) ~= true end

-- An element of a module's table that has tested false is no table, so no later write reaches the module through it.
local function without_inside(from)
  local out
  for _, one in value.each(from) do out = value.join(out, one.kind == 'inside' and any or one) end
  return out
end

-- Keeps only the values of a register for which `keep` holds. Returns false if there are none: then this path is impossible.
local function narrow(walk, state, register, keep)
  if walk.shared[register] then return true end
  local left = value.filter(get(state, register), keep)
  if left and keep == false_ones then left = without_inside(left) end
  if left then state[register] = left end
  return left ~= nil
end

-- Return tests for values that are equal to a known value, and for those that are not.
local function like(wanted)
  return function(one)
    if value.is_nil(wanted) then return value.is_nil(one) or value.truth(one) == nil end
    return not value.is_nil(one) and (one.kind ~= 'known' or one.is == wanted.is)
  end
end

local function unlike(wanted)
  return function(one)
    if value.is_nil(wanted) then return not value.is_nil(one) end
    return one.kind ~= 'known' or one.is ~= wanted.is
  end
end

local tests = {}

function tests.IST(i) return { { i.d, true_ones } }, { { i.d, false_ones } } end
function tests.ISF(i) return { { i.d, false_ones } }, { { i.d, true_ones } } end
tests.ISTC, tests.ISFC = tests.IST, tests.ISF

local function equality(wanted_of)
  return function(i, walk, state)
    local wanted, other = wanted_of(i, walk, state)
    if not wanted or wanted.kind == 'some' or not (wanted.kind == 'known' or wanted.kind == 'missing') then
      if not other then return {}, {} end
      wanted = get(state, i.a)
      if wanted.kind ~= 'known' then return {}, {} end
      return { { i.d, like(wanted) } }, { { i.d, unlike(wanted) } }
    end
    return { { i.a, like(wanted) } }, { { i.a, unlike(wanted) } }
  end
end

local function turned(test)
  return function(...)
    local holds, fails = test(...)
    return fails, holds
  end
end

tests.ISEQV = equality(function(i, _, state) return get(state, i.d), true end)
tests.ISEQS = equality(function(i, walk) return known(walk.code.constants[i.d]) end)
tests.ISEQP = equality(function(i) return primitives[i.d] end)
tests.ISNEV, tests.ISNES, tests.ISNEP = turned(tests.ISEQV), turned(tests.ISEQS), turned(tests.ISEQP)

local function copy(state)
  local out = {}
  for register, one in pairs(state) do out[register] = one end
  return out
end

local ordered = { ISLT = true, ISGE = true, ISLE = true, ISGT = true }
local truths = { IST = true, ISF = true, ISTC = true, ISFC = true }
local in_order = { number = true, string = true }

-- Reports comparisons that fail: a text with a number, or values without an order.
local function check_order(walk, state, i, at)
  local kinds = {}
  for n, register in ipairs { i.a, i.d } do
    local one = get(state, register)
    walk:is_nil(at, one, register, 'cannot be compared')
    kinds[n] = value.type_of(one)
    if kinds[n] == 'time' then kinds[n] = 'number' end
  end
  if kinds[1] == kinds[2] or not (in_order[kinds[1]] and in_order[kinds[2]]) then return end
  local text = kinds[1] == 'string' and i.a or i.d
  walk:refuse(at, get(state, text), text, 'is compared with a number', 'number')
end

-- If the test holds, the following jump is taken.
local function run_test(walk, state, i, at)
  if ordered[i.op] then check_order(walk, state, i, at) end
  if truths[i.op] then walk:ask(at, get(state, i.d), i.d) end
  if i.op == 'ISEQV' or i.op == 'ISNEV' then
    walk:note_identity(at, i.a, get(state, i.d))
    walk:note_identity(at, i.d, get(state, i.a))
  end
  local holds, fails = {}, {}
  if tests[i.op] then holds, fails = tests[i.op](i, walk, state) end
  local ways = {}
  for n, changes in ipairs { holds, fails } do
    local to, way, open = at + n, copy(state), true
    for _, change in ipairs(changes) do open = open and narrow(walk, way, change[1], change[2]) end
    if open and to == at + 1 and (i.op == 'ISTC' or i.op == 'ISFC') then set(walk, way, i.a, get(way, i.d)) end
    if open then ways[#ways + 1] = { to, way } end
  end
  return ways
end

-- --- values --------------------------------------------------------------------------------------------------------------------------

local ops = {}

function ops.MOV(walk, state, i) set(walk, state, i.a, get(state, i.d)) end
function ops.KSTR(walk, state, i) set(walk, state, i.a, known(walk.code.constants[i.d])) end
function ops.KSHORT(walk, state, i) set(walk, state, i.a, known(i.d >= 0x8000 and i.d - 0x10000 or i.d)) end
function ops.KPRI(walk, state, i) set(walk, state, i.a, primitives[i.d]) end
function ops.KNIL(walk, state, i) for register = i.a, i.d do set(walk, state, register, known(nil)) end end

function ops.KNUM(walk, state, i)
  set(walk, state, i.a, known(walk.code.numbers[i.d]))
end

function ops.UGET(walk, state, i) set(walk, state, i.a, walk.upvalues[i.d]) end

-- tools/check/variables.lua reports the globals that do not exist.
function ops.GGET(walk, state, i)
  local name, env = walk.code.constants[i.d], walk.run.module.env
  local is = rawget(env, name)
  if type(is) == 'table' then walk.run.names[is] = walk.run.names[is] or name end
  local loaded = is == nil and any or known(is)
  set(walk, state, i.a, (walk.run.assigned.globals[name] or walk.run.module.written[env]) and value.changeable(loaded) or loaded)
end

function ops.GSET(walk, state, i, at)
  local name = walk.code.constants[i.d]
  let_go(state, get(state, i.a))
  walk:note_write(at, name, ("this assigns the global '%s'"):format(name))
end

local function assign_upvalue(walk, state, i, at)
  if i.op == 'USETV' then let_go(state, get(state, i.d)) end
  local variable, name = walk.upvalues.of_module[i.a], walk.code.upvalues[i.a].name
  if not variable then return end
  local is_counter = walk.run.assigned.upvalues[walk.code.file][name] == 'counter'
  walk:note_write(at, variable, ("this assigns the variable '%s'"):format(name), is_counter and name or nil)
end
ops.USETV, ops.USETS, ops.USETN, ops.USETP = assign_upvalue, assign_upvalue, assign_upvalue, assign_upvalue

function ops.FNEW(walk, state, i)
  local inner, upvalues = walk.code.constants[i.d], { of_module = {} }
  for n = 0, inner.upvalues_count - 1 do
    local from = inner.upvalues[n]
    if from.is_local then
      let_go(state, get(state, from.index))
      upvalues[n] = from.constant and from.index ~= i.a and not walk.shared[from.index] and get(state, from.index) or any
    else
      upvalues[n], upvalues.of_module[n] = walk.upvalues[from.index], walk.upvalues.of_module[from.index]
    end
  end
  local made = value.closure(inner, upvalues)
  if walk.final then walk:make(made) end
  set(walk, state, i.a, made)
end

local function place(walk, at) return value.number_of(walk.code) .. ':' .. at end

function ops.TNEW(walk, state, i, at) set(walk, state, i.a, value.made({}, place(walk, at))) end

function ops.TDUP(walk, state, i, at)
  local fields, items = {}, {}
  for key, item in pairs(walk.code.constants[i.d].fields) do fields[key] = #item > 0 and known(item[1]) or any end
  for n, item in ipairs(walk.code.constants[i.d].list) do items[n - 1] = n > 1 and (#item > 0 and known(item[1]) or any) or nil end
  set(walk, state, i.a, value.made(fields, place(walk, at), items))
end

-- --- numbers and text ---------------------------------------------------------------------------------------------------------------------

local numeric = { number = true, time = true, string = true } -- Lua converts numbers and text into each other

-- True if a register certainly holds a number or text. Reports an error if it cannot. Tables may have a metatable, unless they were just made
-- here.
local function is_numeric(walk, state, at, register, what)
  local one = get(state, register)
  local kind, is = value.type_of(one), value.is(one)
  if what == 'no number' and type(is) == 'string' and not tonumber(is) then
    walk:say(at, ("'%s' is no number; texts are joined with .."):format(is))
  end
  if numeric[kind] or one.kind == 'copy' then return true end
  if kind and (kind ~= 'table' or one.kind == 'made') then walk:refuse(at, one, register, what) end
  return false
end

-- A time and a number give a time. Two times give a number.
local function sum(op, a, b)
  local first, second = value.type_of(a) == 'time', value.type_of(b) == 'time'
  if op:find '^ADD' and first ~= second or op:find '^SUB' and first and b.kind == 'known' then return value.time end
  return value.number
end

for name in ('ADD SUB MUL DIV MOD'):gmatch '%S+' do
  ops[name .. 'VN'] = function(walk, state, i, at)
    local good = is_numeric(walk, state, at, i.b, 'no number')
    set(walk, state, i.a, good and sum(name, get(state, i.b), known(walk.code.numbers[i.c])) or any)
  end
  ops[name .. 'NV'] = function(walk, state, i, at)
    local good = is_numeric(walk, state, at, i.b, 'no number')
    set(walk, state, i.a, good and sum(name, known(walk.code.numbers[i.c]), get(state, i.b)) or any)
  end
  ops[name .. 'VV'] = function(walk, state, i, at)
    local good, both = is_numeric(walk, state, at, i.b, 'no number'), is_numeric(walk, state, at, i.c, 'no number')
    set(walk, state, i.a, good and both and sum(name, get(state, i.b), get(state, i.c)) or any)
  end
end

ops.POW = ops.MULVV

function ops.UNM(walk, state, i, at)
  set(walk, state, i.a, is_numeric(walk, state, at, i.d, 'no number') and value.number or any)
end

function ops.LEN(walk, state, i, at)
  local one = get(state, i.d)
  local kind = value.type_of(one)
  if kind == 'map' then walk:say(at, ("a map has no length; write ctx.db.%s:len()"):format(one.name))
  elseif kind and kind ~= 'string' and kind ~= 'table' then walk:refuse(at, one, i.d, 'has no length', 'json') end
  set(walk, state, i.a, value.number)
end

function ops.NOT(walk, state, i) set(walk, state, i.a, value.boolean) end

function ops.CAT(walk, state, i, at)
  local good = true
  for register = i.b, i.c do
    local is_table = value.type_of(get(state, register)) == 'table'
    good = is_numeric(walk, state, at, register, is_table and 'no text; table.concat joins a list' or 'no text') and good
  end
  set(walk, state, i.a, good and value.text or any)
end

-- --- tables ---------------------------------------------------------------------------------------------------------------------------

local function read(walk, state, i, at, key)
  local object = get(state, i.b)
  if object.what == 'state' then stored.put(walk.run.stored) end -- its rows may get any field, so no index is known to stay empty
  set(walk, state, i.a, walk:index(at, object, key, i.b))
end

function ops.TGETV(walk, state, i, at)
  walk:note_identity(at, i.c, get(state, i.b), true)
  read(walk, state, i, at, get(state, i.c))
end

function ops.TGETS(walk, state, i, at) read(walk, state, i, at, known(walk.code.constants[i.c])) end
function ops.TGETB(walk, state, i, at) read(walk, state, i, at, known(i.c)) end
ops.TGETR = ops.TGETV

local function store(walk, state, i, at)
  local object = get(state, i.b)
  local key = i.op == 'TSETS' and known(walk.code.constants[i.c]) or nil
  if object.what ~= 'state' then walk:write(at, object, i.b, key, get(state, i.a))
  elseif i.op == 'TSETS' then host.check_state(walk.run.module, walk:sayer(at), object.of, walk.code.constants[i.c], true) end
  let_go(state, get(state, i.a))
end
ops.TSETB, ops.TSETR = store, store

function ops.TSETV(walk, state, i, at)
  store(walk, state, i, at)
  if value.type_of(get(state, i.c)) == 'number' then return end
  for _, one in value.each(get(state, i.b)) do if one.kind ~= 'made' then stored.write(walk.run.stored) end end
  let_go(state, get(state, i.b)) -- this may read any of the names
end

function ops.TSETS(walk, state, i, at)
  local given = get(state, i.a) -- before `store` forgets its items
  store(walk, state, i, at)
  local object = get(state, i.b)
  stored.write(walk.run.stored, walk.code.constants[i.c], object.kind == 'made')
  if object.kind ~= 'made' or is_shared(state, i.b, object) then return let_go(state, object) end
  local fields = { [walk.code.constants[i.c]] = given }
  for name, one in pairs(object.fields) do fields[name] = fields[name] or one end
  set(walk, state, i.b, value.made(fields, object.place, object.items))
end

function ops.TSETM(walk, state, i, at) walk:write(at, get(state, i.a - 1), i.a - 1) end

-- --- calls ----------------------------------------------------------------------------------------------------------------------------

local function multi(list, open)
  local keys = {}
  for n, one in ipairs(list) do keys[n] = one.key end
  return { list = list, open = open, keys = keys }
end

local function values_from(state, from, count, more)
  local out = {}
  for n = 1, count do out[n] = get(state, from + n - 1) end
  if not more then return out, false end
  local rest = state.multi or multi({}, true)
  for _, one in ipairs(rest.list) do out[#out + 1] = one end
  return out, rest.open
end

-- Puts the results of a call into the registers from `register` on. wanted: how many, nil: all.
local function give(walk, state, register, list, open, wanted)
  forget(state, register)
  state.multi = nil
  if not wanted then
    state.multi = multi(list, open)
    return
  end
  for n = 1, wanted do set(walk, state, register + n - 1, list[n] or (open and any or known(nil))) end
end

local function call(walk, state, i, at, args, open)
  local f = get(state, i.a)
  local list, more = walk:call(at, f, args, open, i.a)
  if not list then return {} end
  if i.b == 1 and f.what == 'flow_function' then flow_object.look_at_discarded(walk.run.module, walk:sayer(at), f.name, args) end
  if f.kind ~= 'host' and not value.is_nil(f) then
    for n = walk:only_reads(f) and 2 or 1, #args do let_go(state, args[n]) end
  end
  give(walk, state, i.a, list, more, i.b > 0 and i.b - 1 or nil)
end

function ops.CALL(walk, state, i, at) return call(walk, state, i, at, values_from(state, i.a + 2, i.c - 1)) end
function ops.CALLM(walk, state, i, at) return call(walk, state, i, at, values_from(state, i.a + 2, i.c, true)) end

local function returned(walk, at, list, open)
  local result = walk.result
  result.line = walk.code.lines[at]
  if #list > 0 or open then result.gives = true end
  local before = result.returns
  result.returns = before or {}
  if walk.final and second_result.is_given(walk.code, at, list) then result.returns.second_at = result.returns.second_at or result.line end
  if walk.final and second_result.follows_false(walk.code, at, list) then result.false_at = result.false_at or result.line end
  for n = 1, math.max(#list, #result.returns) do
    local other = before and (result.open and any or known(nil)) or nil
    result.returns[n] = value.join(result.returns[n] or other, list[n] or (open and any or known(nil)))
  end
  result.open = result.open or open
  return {}
end

local function tail(walk, state, i, at, args, open)
  local list, more = walk:call(at, get(state, i.a), args, open, i.a)
  walk.result.gives = true
  return list and returned(walk, at, list, more) or {}
end

function ops.CALLT(walk, state, i, at) return tail(walk, state, i, at, values_from(state, i.a + 2, i.d - 1)) end
function ops.CALLMT(walk, state, i, at) return tail(walk, state, i, at, values_from(state, i.a + 2, i.d, true)) end
function ops.RET0(walk, _, _, at) return returned(walk, at, {}, false) end
function ops.RET1(walk, state, i, at) return returned(walk, at, { get(state, i.a) }, false) end
function ops.RET(walk, state, i, at) return returned(walk, at, (values_from(state, i.a, i.d - 1)), false) end
function ops.RETM(walk, state, i, at) return returned(walk, at, values_from(state, i.a, i.d, true)) end
function ops.VARG(walk, state, i) give(walk, state, i.a, {}, true, i.b > 0 and i.b - 1 or nil) end

function ops.ITERC(walk, state, i, at)
  local list = library.round(walk, at, get(state, i.a - 3), get(state, i.a - 2))
  give(walk, state, i.a, list, true, i.b - 1)
end
ops.ITERN = ops.ITERC

-- --- jumps ----------------------------------------------------------------------------------------------------------------------------

local function target(i, at) return at + 1 + i.d - JUMP_ZERO end

local function jump(_, state, i, at) return { { target(i, at), state } } end
ops.JMP, ops.UCLO, ops.ISNEXT = jump, jump, jump

-- A loop may repeat, or end.
local function either(walk, state, i, at)
  if i.op:find 'FOR' then
    for register = i.a, i.a + 3 do set(walk, state, register, value.number) end
  end
  return { { at + 1, state }, { target(i, at), copy(state) } }
end
for name in ('FORI JFORI FORL IFORL JFORL ITERL IITERL JITERL'):gmatch '%S+' do ops[name] = either end

--- Runs one instruction. Returns a list of { instruction, state } that may come next.
function instructions.run(walk, state, i, at)
  if i.test then return run_test(walk, state, i, at) end
  local does = ops[i.op]
  return does and does(walk, state, i, at) or { { at + 1, state } }
end

return instructions
