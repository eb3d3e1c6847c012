-- cli/modules.lua: sorts the files of a command line into services, a membership policy and a snapshot format, by their contents.
local deploy, node = require 'internal.deploy', require 'tidelock.node'

local modules = {}

modules.HOOKS = { 'policy', 'format' }

---@class cli.modules
---@field services string[] [NAME=]FILE
---@field policy? string
---@field format? string

--- Ends the command with the code `exit` if a file is invalid.
---@param words string[] [NAME=]FILE
---@param options { policy?: string, format?: string } files that must be of these kinds
---@param cli table
---@param exit integer
---@param plain? boolean the words are paths without mounts, and are loaded in this process
---@return cli.modules
function modules.sort(words, options, cli, exit, plain)
  local sorted = { services = {} }
  local function add(word, kind)
    local built, why = deploy.build(plain and word:gsub('^[^=/]*=', './%0') or word, kind, plain)
    if not built then return cli.stop(exit, cli.lines(why)) end
    if built.kind == 'machine' then return table.insert(sorted.services, word) end
    if sorted[built.kind] then cli.stop(2, 'a cluster has one ', built.kind, '; give either ', sorted[built.kind], ' or ', word) end
    sorted[built.kind] = word
  end
  for _, word in ipairs(words) do add(word, 'any') end
  for _, kind in ipairs(modules.HOOKS) do if options[kind] then add(options[kind], kind) end end
  return sorted
end

--- Returns the files of the services, and then those of the policy and the format.
---@param sorted cli.modules
---@return string[]
function modules.files(sorted)
  local files = { unpack(sorted.services) }
  for _, kind in ipairs(modules.HOOKS) do files[#files + 1] = sorted[kind] end
  return files
end

--- Returns the zones of --zones, which the nodes get in turn. Only a policy looks at them.
---@param options { zones?: string }
---@param sorted cli.modules
---@param cli table
---@return string[]?
function modules.zones(options, sorted, cli)
  if not sorted.policy then return options.zones and cli.stop(2, '--zones is for a membership policy; name its file, too') end
  local zones = {}
  for zone in ((options.zones or 'a,b,c') .. ','):gmatch '([^,]*),' do
    if zone == '' or not node.check { zone = zone } then cli.stop(2, '--zones expects names of 1 to 63 bytes, like berlin,paris,rome') end
    zones[#zones + 1] = zone
  end
  return zones
end

return modules
