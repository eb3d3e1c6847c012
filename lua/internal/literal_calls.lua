-- internal/literal_calls.lua: finds each ctx.call('SERVICE.NAME', ...) in the bytecode of a bundle, without running any of it.
local bytecode, source_names = require 'tools.check.bytecode', require 'internal.source_names'

local literal_calls = {}

---@class internal.literal_call
---@field mount string of the callee
---@field name string a command or query
---@field place string FILE:LINE

--- Whether an instruction reads the field `call` of a local or an upvalue named `ctx`.
---@param f lint.function
---@param at integer
---@return boolean
local function reads_ctx_call(f, at)
  local read, previous = f.code[at], f.code[at - 1]
  if read.op ~= 'TGETS' or f.constants[read.c] ~= 'call' then return false end
  local variable = bytecode.variable(f, read.b, at)
  if variable then return variable == 'ctx' end
  return previous.op == 'UGET' and f.upvalues[previous.d].name == 'ctx'
end

--- Returns the first argument of the function that an instruction reads, if that argument is a string literal.
---@param f lint.function
---@param at integer
---@return string?
local function literal_argument(f, at)
  local callee, argument = f.code[at], f.code[at + 1]
  if argument.op ~= 'KSTR' then return nil end
  for later = at + 2, #f.code do
    local instruction = f.code[later]
    if instruction.a == argument.a then return nil end -- the literal only begins an expression
    if instruction.a == callee.a and instruction.op:find '^CALL' then return f.constants[argument.d] end
  end
end

---@param f lint.function
---@param calls internal.literal_call[] receives them
local function scan(f, calls)
  for at, instruction in ipairs(f.code) do
    if instruction.op == 'FNEW' then
      scan(f.constants[instruction.d], calls)
    elseif reads_ctx_call(f, at) then
      local mount, name = (literal_argument(f, at) or ''):match '^([%w_]+)%.(%g+)$'
      if mount then calls[#calls + 1] = { mount = mount, name = name, place = ('%s:%d'):format(f.file, f.lines[at]) } end
    end
  end
end

---@param code table as deploy.build or deploy.look returns it
---@return internal.literal_call[]
function literal_calls.find(code)
  local calls = {}
  for _, file in ipairs(code.files or {}) do
    local name, source = unpack(file)
    local chunk = source:find('call', 1, true) and bytecode.load(source, '=' .. source_names.shown(name, code.main))
    if chunk then scan(bytecode.read(chunk), calls) end
  end
  return calls
end

return literal_calls
