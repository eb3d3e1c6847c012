-- tools/check/variables.lua: lists the globals and upvalues that the files of a module assign, and finds globals that do not exist.
local bytecode, words = require 'tools.check.bytecode', require 'tools.check.words'

local variables = {}

local TESTS = { IST = true, ISF = true, ISTC = true, ISFC = true, ISEQP = true, ISNEP = true }

---@class lint.variables
---@field globals table<string, true> that a function assigns, other than the top level of a file
---@field upvalues table<string, table<string, 'counter'|'other'>> those that are assigned, by file; a counter is only ever incremented
---@field reads { name: string, file: string, line: integer }[] of globals
---@field known table<string, true> globals that any code assigns
---@field tested table<string, true> 'FILE NAME' of the globals of which a file tests whether they exist

--- Adds what a function and those in it do.
---@param found lint.variables
---@param f lint.function
---@param is_file boolean
local function scan(found, f, is_file)
  for at, i in ipairs(f.code) do
    local name = f.constants[i.d]
    if i.op == 'GSET' then
      found.known[name], found.globals[name] = true, found.globals[name] or not is_file or nil
    elseif i.op == 'GGET' then
      table.insert(found.reads, { name = name, file = f.file, line = f.lines[at] })
      if TESTS[f.code[at + 1].op] then found.tested[f.file .. ' ' .. name] = true end
    elseif i.op:find '^USET' then
      local upvalues, read = found.upvalues[f.file], f.code[at - 2]
      local increments = read and read.op == 'UGET' and read.d == i.a and f.code[at - 1].op == 'ADDVN' and f.code[at - 1].b == read.a
      name = f.upvalues[i.a].name
      upvalues[name] = increments and upvalues[name] ~= 'other' and 'counter' or 'other'
    elseif i.op == 'FNEW' then
      scan(found, name, false)
    end
  end
end

local scans = setmetatable({}, { __mode = 'k' }) -- by module

---@param is lint.module
---@return lint.variables
function variables.assigned(is)
  if scans[is] then return scans[is] end
  local found = { globals = {}, upvalues = {}, reads = {}, known = {}, tested = {} }
  for file, source in pairs(is.sources) do
    local chunk = bytecode.load(source, '=' .. file) -- a file that is never required need not compile
    found.upvalues[file] = {}
    if chunk then scan(found, bytecode.read(chunk), true) end
  end
  scans[is] = found
  return found
end

--- Finds the reads of globals that are always nil, in the author's own files.
---@param is lint.module
---@param notes lint.finding[] receives those that may be intended, because the file tests whether the global exists
---@return lint.finding[]
function variables.undefined(is, notes)
  local found, out, seen = variables.assigned(is), {}, {}
  if is.written[is.env] or getmetatable(is.env) then return out end -- any name may exist
  for _, read in ipairs(found.reads) do
    if is.env[read.name] == nil and not found.known[read.name] and not is.third_party[read.file] then
      local advice = read.name == 'ctx' and next(is.flows) and "a flow has ctx only in a step: flow.step('NAME', function(ctx) ... end)"
      local text = ("there is no variable '%s'; %s"):format(read.name,
        advice or words.likely(read.name, is.env) or 'define it, or correct the name')
      local key = ('%s:%d:%s'):format(read.file, read.line, text)
      local list = found.tested[read.file .. ' ' .. read.name] and notes or out
      if not seen[key] then seen[key], list[#list + 1] = true, { key = key, file = read.file, line = read.line, text = text } end
    end
  end
  return out
end

return variables
