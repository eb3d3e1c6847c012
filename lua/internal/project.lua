-- internal/project.lua: a set of services that may call each other, also in a cycle: their files, and their calls.
local module, service = require 'tools.check.module', require 'tools.check.service'
local words = require 'tools.check.words'
local node, sys = require 'tidelock.node', require 'tidelock.sys'

local project = {}

local BESIDE_MAX = 200 -- files in which a called service is looked for

---@param bundle string
---@return lint.module?
---@return string? why plain Lua cannot load it
local function loaded(bundle)
  local ok, is = pcall(module.load, bundle)
  if ok then return is end
  return nil, tostring(is)
end

--- True if tidelock can load the file at all. Some texts crash LuaJIT's parser, so a separate process tries it.
---@param word string [NAME=]FILE
---@return boolean
function project.survives(word)
  local pid = sys.spawn({ sys.exe(), 'check', '--here', word }, '/dev/null')
  local code = pid and (sys.wait(pid, true) or sys.wait(pid, true)) -- Ctrl-C ends the first wait, and says nothing of the file
  return code == 0 or code == 1
end

---@param path string
---@return string?
local function read(path)
  local file = io.open(path, 'rb')
  local text = file and file:read '*a'
  if file then file:close() end
  return text
end

--- Looks beside a file for the service `name`: in NAME.lua, or in another file that mentions the name and defines this service.
---@param path string
---@param name string
---@return string? bundle
---@return string? path
local function beside(path, name)
  local directory = path:match '^.*/' or './'
  local own = directory .. name .. '.lua'
  local bundle = read(own) and project.survives(own) and node.bundle(name, own)
  if bundle then return bundle, own end
  local list = sys.files(directory:sub(1, -2), 0) or {}
  table.sort(list)
  for i = 1, math.min(#list, BESIDE_MAX) do
    local text = list[i]:find '%.lua$' and read(list[i])
    bundle = text and text:find(name, 1, true) and project.survives(list[i]) and node.bundle('', list[i])
    if bundle and module.mount_of(bundle) == name then return bundle, list[i] end
  end
end

--- Finds the services beside a file that `is` calls, and those that they call.
---@param is lint.module
---@param path string
---@param on_file fun(mount: string, path: string)
---@return boolean found
local function find_others(is, path, on_file)
  local callers = { is }
  for _, one in ipairs(callers) do -- it grows
    if one ~= is then service.look(one) end
    for _, mount in ipairs(words.sorted(one.wants)) do
      local bundle, file
      if not is.others[mount] then bundle, file = beside(path, mount) end
      local other = bundle and loaded(bundle)
      if other and file then
        is.others[mount] = other
        other.others = is.others
        callers[#callers + 1] = other
        on_file(mount, file)
      end
    end
    if one ~= is then
      one.wants = {}
      service.look(one) -- once more, for what it calls
    end
  end
  return #callers > 1
end

--- Checks services that may call each other.
---@param list { bundle: string, path: string }[]
---@return lint.finding[][] findings for each of them; `is`: the loaded service (lint.module), unless it was not analysed
---@return string[] others files of called services that were found beside them, one for each mount
---@return string[] unseen services that were not checked completely, and why
function project.look(list)
  local all, out, others, unseen = {}, {}, {}, {}
  local is_listed = {}
  local function add_file(mount, path)
    if not is_listed[mount] then others[#others + 1] = path end
    is_listed[mount] = true
  end
  for i, one in ipairs(list) do
    local is, why = loaded(one.bundle)
    all[i] = is or false
    if not is then unseen[#unseen + 1] = ('%s: the code was not analysed: %s'):format(one.path, why) end
  end
  for i, is in ipairs(all) do
    out[i] = { notes = {} }
    if is and is.kind ~= 'format' then
      for _, other in ipairs(all) do if other and other ~= is then is.others[other.mount] = other end end
      is.others[is.mount] = is -- a cycle leads back to this code, and not to another file with its name
      local whole
      out[i], whole = service.look(is)
      if find_others(is, list[i].path, add_file) then
        is.wants = {}
        out[i], whole = service.look(is)
      end
      out[i].is = is
      if not whole then unseen[#unseen + 1] = list[i].path .. ': it is too large to be analysed completely' end
    end
  end
  return out, others, unseen
end

--- Analyses a service without the others. There are no notes if that fails.
---@param bundle string
---@return lint.finding[]
function project.notes_of(bundle)
  local is = loaded(bundle)
  if not (is and pcall(service.look, is)) then return {} end
  return is.notes
end

return project
