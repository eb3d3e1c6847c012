-- cli/console/catalog.lua: knows the services of the state that the console looks at. It reads the code of each once.
local deploy, interface = require 'internal.deploy', require 'internal.interface'

local catalog = {}
catalog.__index = catalog

-- `mounts` has for each mount { hash, rows: how many each map has, interface: tidelock.Interface, or nil if it may not be read }.
function catalog.new() return setmetatable({ mounts = {} }, catalog) end

-- Asks what is in force. -> true; nil, the error: then it knows what it knew
function catalog:refresh(client, read)
  local all, err = deploy.list(client, read)
  if not all then return nil, err end
  local mounts = {}
  for _, one in ipairs(all) do
    if one.kind == 'machine' then
      local known = self.mounts[one.mount]
      local found, why = known and known.hash == one.hash and known.interface, nil
      if not found then found, why = interface.of(client, one.mount, read) end
      if why and why.code ~= 'DENIED' and why.code ~= 'BAD_ANSWER' then return nil, why end
      mounts[one.mount] = { hash = one.hash, rows = one.rows or {}, interface = found or nil }
    end
  end
  self.mounts = mounts
  return true
end

-- Returns a set of names with their mounts, 'kv.set'. kind: 'commands' or 'queries', with the tidelock.Offer of each; or 'maps', with their
-- numbers of rows
function catalog:named(kind)
  local all = {}
  for mount, one in pairs(self.mounts) do
    for name, it in pairs(kind == 'maps' and one.rows or one.interface and one.interface[kind] or {}) do all[mount .. '.' .. name] = it end
  end
  return all
end

-- Returns the tidelock.Offer of MOUNT.NAME, and whether it is a query; nil: it is not known.
function catalog:offer(name)
  local mount, own = name:match '^([^.]+)%.(.+)$'
  local found = self.mounts[mount] and self.mounts[mount].interface
  if found then return found.commands[own] or found.queries[own], found.queries[own] ~= nil end
end

-- Returns the fields that MOUNT.MAP declares for its rows, 'name age:int'; nil: it declares none.
function catalog:schema(name)
  local mount, map = name:match '^([^.]+)%.(.+)$'
  local found = self.mounts[mount] and self.mounts[mount].interface
  return found and found.rows[map]
end

return catalog
