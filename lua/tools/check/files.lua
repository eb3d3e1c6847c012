-- tools/check/files.lua: checks services in files, and their calls of each other.
local module, service = require 'tools.check.module', require 'tools.check.service'
local words = require 'tools.check.words'
local node, sys = require 'tidelock.node', require 'tidelock.sys'

local files = {}

local BESIDE_MAX = 200 -- files in which a called service is looked for

-- Loads the service of a bundle; nil, why plain Lua cannot load it.
local function loaded(bundle)
  local ok, is = pcall(module.load, bundle)
  if ok then return is end
  return nil, tostring(is)
end

--- True if tidelock can load the file at all. Some texts crash LuaJIT's parser, so a separate process tries it.
---@param word string [NAME=]FILE
---@return boolean
function files.survives(word)
  local pid = sys.spawn({ sys.exe(), 'check', '--here', word }, '/dev/null')
  local code = pid and (sys.wait(pid, true) or sys.wait(pid, true)) -- Ctrl-C ends the first wait, and says nothing of the file
  return code == 0 or code == 1
end

local function read(path)
  local file = io.open(path, 'rb')
  local text = file and file:read '*a'
  if file then file:close() end
  return text
end

-- Looks beside a file for the service `name`: in NAME.lua, or in another file that mentions the name and defines this service. -> its bundle
-- and path
local function beside(path, name)
  local directory = path:match '^.*/' or './'
  local own = directory .. name .. '.lua'
  local bundle = read(own) and files.survives(own) and node.bundle(name, own)
  if bundle then return bundle, own end
  local list = sys.files(directory:sub(1, -2), 0) or {}
  table.sort(list)
  for i = 1, math.min(#list, BESIDE_MAX) do
    local text = list[i]:find '%.lua$' and read(list[i])
    bundle = text and text:find(name, 1, true) and files.survives(list[i]) and node.bundle('', list[i])
    if bundle and module.mount_of(bundle) == name then return bundle, list[i] end
  end
end

-- Finds the services beside a file that `is` calls, and those that they call. Adds their paths to `others`. -> true if there are some
local function find_others(is, path, others)
  local callers, found = { is }, false
  for _, one in ipairs(callers) do -- it grows
    if one ~= is then service.look(one) end
    for _, mount in ipairs(words.sorted(one.wants)) do
      local bundle, file
      if not is.others[mount] then bundle, file = beside(path, mount) end
      local other = bundle and loaded(bundle)
      if other then
        is.others[mount], other.others, found = other, is.others, true
        callers[#callers + 1], others[#others + 1] = other, file
      end
    end
    if one ~= is then
      one.wants = {}
      service.look(one) -- once more, for what it calls
    end
  end
  return found
end

--- Checks services that may call each other.
---@param list { bundle: string, path: string }[]
---@return lint.finding[][] findings for each of them; `is`: the loaded service (lint.module), unless it was not analysed
---@return string[] others files of called services that were found beside them
---@return string[] unseen services that were not checked completely, and why
function files.look(list)
  local all, out, others, unseen = {}, {}, {}, {}
  for i, one in ipairs(list) do
    local is, why = loaded(one.bundle)
    all[i] = is or false
    if not is then unseen[#unseen + 1] = ('%s: the code was not analysed: %s'):format(one.path, why) end
  end
  for i, is in ipairs(all) do
    out[i] = { notes = {} }
    if is and is.kind ~= 'format' then
      for _, other in ipairs(all) do if other and other ~= is then is.others[other.mount] = other end end
      local whole
      out[i], whole = service.look(is)
      if find_others(is, list[i].path, others) then
        is.wants = {}
        out[i], whole = service.look(is)
      end
      out[i].is = is
      if not whole then unseen[#unseen + 1] = list[i].path .. ': it is too large to be analysed completely' end
    end
  end
  return out, others, unseen
end

return files
