-- cli/removed_rows.lua: tells which rows a deploy or undeploy has removed, and how to get them back.
local call, sorted, status, wire = require 'cli.call', require 'internal.names'.sorted, require 'cli.status', require 'tidelock.wire'

local removed_rows = {}

local STATUS_MS = 1000

--- Asks what the mount's latest deploy or undeploy removed. Returns nil for no rows.
---@param client table
---@param mount string
---@param cli table
---@return { at: integer, rows: table<string, integer> }?
function removed_rows.ask(client, mount, cli)
  local value, err = client:raw('tidelock.code', wire.pack { mount, 'removed' }, { query = true, read = 'linearizable' }, true)
  if not value then cli.say('note: no node says whether rows were removed: ', err.message) end
  return value and select(2, wire.unpack(value)) or nil
end

--- Says for how long the state before the deploy stays available.
---@param addresses string
---@return string
local function retention(addresses)
  local most
  for _, node in ipairs(status.gather(addresses, STATUS_MS) or {}) do
    if node.volume and node.volume.archive then most = math.max(most or 0, node.volume.archive) end
  end
  if most == 0 then
    return 'WARNING: no node keeps an archive (--past-bytes off, or a full disk), so the next snapshot may end this: export to a file now'
  end
  return ('this works until newer log and snapshots have filled the archive%s; to keep the rows longer, export them to a file'):format(
    most and (' (%.0f MiB)'):format(math.ceil(most / 2 ^ 20)) or '')
end

--- Prints the removed rows, and the lines that bring them back.
---@param removed { at: integer, rows: table<string, integer> }? as removed_rows.ask returns it
---@param mount string
---@param options table of the command
---@param cli table
function removed_rows.tell(removed, mount, options, cli)
  if not removed then return end
  for _, map in ipairs(sorted(removed.rows)) do
    local name = mount .. '.' .. map
    cli.say(('removed %s with %s; to get them back, deploy a version that declares the map, and run as admin:'):format(name,
      cli.count(removed.rows[map], 'row')))
    cli.say(('  tidelock export %s --at %.0f --unmigrated | tidelock import %s - --missing'):format(name, removed.at, name))
  end
  cli.say('--missing keeps the rows that clients or init have written since; use --replace instead to replace them')
  cli.say(retention(call.addresses(options)))
end

return removed_rows
