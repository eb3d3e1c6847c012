-- cli/deploy_format.lua: tries a snapshot format on a sample of the cluster's rows, before it is deployed.
local check, deploy, rows = require 'tools.format.check', require 'internal.deploy', require 'tools.format.rows'
local escape, page_of, wire = require 'internal.escape', require 'cli.console.rows'.page, require 'tidelock.wire'

local PAGES, PAGE_ROWS = 4, 1000 -- from each end of a map; a page also ends at 256 KiB

local function need(value, err) return value or error(err.message, 0) end

---@param client table
---@param name string MOUNT.MAP
---@return string[][] sample the first and the last rows, as tools.format.rows takes them
---@return boolean is_partial rows between them may be missing
local function sample_map(client, name)
  local sample, seen = {}, {}
  for _, reverse in ipairs { false, true } do
    local range = { limit = wire.pack(PAGE_ROWS), reverse = wire.pack(reverse) }
    for _ = 1, PAGES do
      local page = need(page_of(client, name, range))
      for _, row in ipairs(page) do
        if not seen[row.key] then seen[row.key], sample[#sample + 1] = true, { row.key, row.value, row.expires } end
      end
      if not page.after then return sample, false end
      range.after = page.after
    end
  end
  return sample, true
end

-- Raises an error if there is no sample.
---@param client table
---@param format string a bundle
---@return string? failure
---@return integer count of the rows
---@return boolean is_partial
local function try_sample(client, format)
  local mounts, count, is_partial = {}, 0, false
  for _, one in ipairs(need(deploy.list(client))) do
    local code = one.kind == 'machine' and need(deploy.look(client, one.mount)) or {}
    local shape = code.unloadable and { state = one.rows } or code.shape
    if shape then
      local maps = {}
      for map in pairs(shape.state or {}) do
        local sample, has_gap = sample_map(client, one.mount .. '.' .. map)
        maps[map], count, is_partial = sample, count + #sample, is_partial or has_gap
      end
      mounts[one.mount] = { maps = maps, tasks = next(shape.tasks or {}) ~= nil, flows = next(shape.flows or {}) ~= nil }
    end
  end
  local _, limits = wire.unpack(need(client:raw('tidelock.limits', wire.pack {}, {}, true)))
  limits.runtime = nil -- formats always run by the newest rules
  return rows.try(format, mounts, limits), count, is_partial
end

--- Tries the format, and says what it finds. Generated rows give only a note, because this cluster may never have such rows.
---@param client table
---@param built table as deploy.build returns it
---@param cli table
---@return table? err why the deploy is refused
return function(client, built, cli)
  local has_run, failure, count, is_partial = pcall(try_sample, client, built.bundle)
  local finding, is_note = check.generated(built.bundle)
  -- A format that knows its maps may follow references between rows, which a gap in the sample breaks.
  if has_run and failure and is_partial and is_note and check.names_maps(built.bundle) then
    cli.say('warning: ', escape.line(failure), '. The format had only a sample of the rows; try all with tidelock backup FILE --format ',
      built.path)
    return nil
  elseif has_run and failure then
    return { code = 'SCRIPT_ERROR', definite = true, message = ("with the cluster's rows, %s. Snapshots and backups would fail: correct %s, "
      .. 'or deploy it anyway with --unchecked'):format(failure, built.path) }
  end
  if has_run then cli.say(("a sample of the cluster's rows (%d) has survived a round trip"):format(count))
  else cli.say("note: the format was not tried on the cluster's rows: ", escape.line(tostring(failure))) end
  if finding and not is_note then cli.say('note: later snapshots may fail: ', escape.line(finding)) end
end
