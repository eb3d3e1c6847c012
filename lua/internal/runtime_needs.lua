-- internal/runtime_needs.lua: finds uses of functions that an older runtime lacks. Such a module loads, and fails only when it is called.
--
-- It follows a library through locals and upvalues, and recognizes `ctx` and `flow` by the name of the parameter.
local api, bytecode = require 'tidelock.api', require 'tools.check.bytecode'

local runtime_needs = {}

-- An older runtime ignores this option, so the call succeeds, but buffers the signal.
runtime_needs.UNBUFFERED_SIGNAL = 'ctx.signal with { buffer = false }'
local NO_BUFFER = '{ buffer = false }'

-- The first runtime of each function that is newer than its library.
local SINCE = { ['tidelock.json.parse'] = 6, ['tidelock.hash.hmac_sha256'] = 4, ['tidelock.hash.equal'] = 4, ['table.new'] = 4,
  ['table.clear'] = 4, ['table.foreach'] = 4, ['table.foreachi'] = 4, [runtime_needs.UNBUFFERED_SIGNAL] = 8 }
for name in ('acos asin atan atan2 cos cosh deg exp log log10 mod pow rad randomseed sin sinh tan tanh'):gmatch '%S+' do
  SINCE['math.' .. name] = 3
end
for _, name in ipairs { 'getn', 'maxn', 'move', 'pack', 'unpack' } do SINCE['table.' .. name] = 3 end
for _, object in ipairs { 'ctx', 'flow' } do
  for _, member in ipairs(api[object]) do SINCE[object .. '.' .. member.name] = member.runtime end
end

---@param call lint.instruction?
---@param holds table<integer, string> by register
---@return boolean
local function is_unbuffered_signal(call, holds)
  if not call or holds[call.a] ~= 'ctx.signal' then return false end
  local count = call.op:find '^CALLM' and call.c or call.c - 1
  return count >= 4 and holds[call.a + 5] == NO_BUFFER -- the arguments begin two registers after the function
end

---@param f lint.function
---@param upvalues table<integer, string> what each is known to hold
---@param used table<string, true> receives names such as 'ctx.copy' and 'next'
local function scan(f, upvalues, used)
  local holds = {} -- by register
  for register = 0, f.params - 1 do holds[register] = bytecode.variable(f, register, 1) end
  for at, instruction in ipairs(f.code) do
    local op, value = instruction.op, nil
    if is_unbuffered_signal(bytecode.call(f, at), holds) then used[runtime_needs.UNBUFFERED_SIGNAL] = true end
    if op == 'GGET' or op == 'KSTR' then value = f.constants[instruction.d]
    elseif op == 'UGET' then value = upvalues[instruction.d]
    elseif op == 'MOV' then value = holds[instruction.d]
    elseif op == 'CALL' and holds[instruction.a] == 'require' then value = holds[f.code[at - 1].a]
    elseif op == 'TGETS' and holds[instruction.b] then
      value = holds[instruction.b] .. '.' .. f.constants[instruction.c]
      used[value] = true
    elseif op == 'TDUP' then
      local buffer = f.constants[instruction.d].fields.buffer
      value = buffer and buffer[1] == false and NO_BUFFER or nil
    elseif op == 'FNEW' then
      local inner, captured = f.constants[instruction.d], {}
      for i, upvalue in pairs(inner.upvalues) do captured[i] = (upvalue.is_local and holds or upvalues)[upvalue.index] end
      scan(inner, captured, used)
    end
    if op == 'GGET' then used[f.constants[instruction.d]] = true end
    if value or not bytecode.variable(f, instruction.a, at) then holds[instruction.a] = value end
  end
end

--- Returns the globals and the fields of libraries that a module reads.
---@param built table as deploy.build returns it
---@return table<string, true>
function runtime_needs.used(built)
  local used = {}
  for _, file in ipairs(built.files) do
    local chunk = bytecode.load(file[2])
    if chunk then scan(bytecode.read(chunk), {}, used) end
  end
  return used
end

--- Lists what a module uses and a runtime lacks.
---@param built table as deploy.build returns it
---@param runtime integer
---@return string[] names
---@return integer needed the first runtime that has them all
function runtime_needs.find(built, runtime)
  local lacking, names, needed = {}, {}, runtime
  for name, since in pairs(SINCE) do
    if since > runtime then lacking[#lacking + 1] = name end
  end
  if not lacking[1] then return names, needed end
  local used = runtime_needs.used(built)
  table.sort(lacking)
  for _, name in ipairs(lacking) do
    if used[name] then
      names[#names + 1] = name
      needed = math.max(needed, SINCE[name])
    end
  end
  return names, needed
end

return runtime_needs
