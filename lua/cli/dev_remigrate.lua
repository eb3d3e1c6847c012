-- cli/dev_remigrate.lua: lets `tidelock dev` return to its state before a service's latest change of version, to migrate again.
local backup, deploy, quote = require 'cli.backup', require 'internal.deploy', require 'internal.shell'.quote
local dev_catch_up = require 'cli.dev_catch_up'

---@class cli.dev_remigrate
---@field cluster table
---@field project cli.dev_project
---@field cli table
---@field client table asks for the outcome of a deploy
---@field announced? cli.dev_backup the user knows that dev waits for the outcome of its deploy
---@field is_single boolean dev runs one service
---@field requests table<string, string> the path of the file that asks for a return, by mount
local remigrate = {}
remigrate.__index = remigrate

local TIMEOUT_MS, POLL_TIMEOUT_MS = 20000, 2000
local IF_HARMED = 'If migrate has harmed the rows, correct it. Then, to migrate the rows'

--- Returns the path of the file that asks for a return, and watches it from now on.
---@param mount string
---@return string
function remigrate:watch(mount)
  if not self.requests[mount] then
    self.requests[mount] = self.project.dir .. '/remigrate-' .. mount
    os.remove(self.requests[mount]) -- an old request must not discard today's writes
  end
  return self.requests[mount]
end

---@param mount string
---@return cli.dev_backup?
---@return integer? position in the list of backups
function remigrate:find(mount)
  for position, one in ipairs(self.project.state.backups) do
    if one.mount == mount then return one, position end
  end
end

--- Lets the pending backup replace the previous one of its service, or deletes it.
---@param is_deployed boolean
function remigrate:settle(is_deployed)
  local state = self.project.state
  local obsolete = state.pending
  if is_deployed then
    local previous, position = self:find(state.pending.mount)
    if position then table.remove(state.backups, position) end
    table.insert(state.backups, state.pending)
    self:watch(state.pending.mount)
    obsolete = previous
  end
  state.pending = nil
  self.project:save()
  if obsolete and obsolete.file then self.project:remove(obsolete.file) end
end

--- Releases the tasks that a restore holds.
function remigrate:release_tasks()
  for _, one in ipairs(deploy.list(self.cluster.back:client(nil, TIMEOUT_MS)) or {}) do
    if one.kind == 'machine' then self.cluster:call(one.mount .. '.tasks.release') end -- services without tasks refuse this
  end
  self.project.state.holds_tasks = nil
  self.project:save()
end

--- Also finishes what a killed dev has left half done.
---@param cluster table
---@param project cli.dev_project
---@param mounts string[] of the services that dev runs
---@param cli table
---@return cli.dev_remigrate
function remigrate.new(cluster, project, mounts, cli)
  local self = setmetatable({ cluster = cluster, project = project, cli = cli, is_single = #mounts == 1, requests = {} }, remigrate)
  local state = project.state
  os.remove(project.dir .. '/remigrate')
  for _, mount in ipairs(mounts) do self:watch(mount) end
  for _, one in ipairs(state.backups) do self:watch(one.mount) end
  self.client = cluster.back:client(nil, POLL_TIMEOUT_MS)
  self:resolve()
  if state.holds_tasks then self:release_tasks() end
  return self
end

--- Writes a backup into the project's directory, or says why it cannot.
---@param name string
---@return boolean
function remigrate:back_up(name)
  local path = self.project.dir .. '/' .. name
  os.remove(path)
  local ok, why = pcall(function()
    local facts, part = backup.copy({ to = self.cluster.to }, path, TIMEOUT_MS, self.cli)
    if not (facts and part) then error(part, 0) end
    local kept, failure = part:keep(name)
    part:close()
    if not kept then error(failure, 0) end
  end)
  if not ok then self.cli.say('dev cannot write ', path, ': ', type(why) == 'table' and (why.message or why.text) or why) end
  return ok
end

---@param self cli.dev_remigrate
---@param last cli.dev_backup
---@param purpose string the beginning of the sentence
local function offer_return(self, last, purpose)
  if not last.file then return end
  local path = self:watch(last.mount)
  if self.is_single and #self.project.state.backups == 1 then path = self.project.dir .. '/remigrate' end
  self.cli.say(('%s from before version %.0f of %s again, and discard all writes to all services since %s:')
    :format(purpose, last.version, last.mount, last.time))
  self.cli.say_verbatim('  touch ', quote(path))
end

---@param client table
---@param mount string
---@return table? code as deploy.look returns it; nil while the cluster does not answer, or a migration may still be undone
local function settled_code(client, mount)
  if not deploy.list(client, 'linearizable') then return nil end -- the status of a node that lags would miss a migration
  local status = client:status()
  if not status or status.service.migration then return nil end
  return (deploy.look(client, mount, 'linearizable'))
end

--- Settles the backup of a deploy whose outcome was unknown, if the cluster can tell it now.
---@return boolean is_settled no backup is pending
function remigrate:resolve()
  local pending = self.project.state.pending
  if not pending then return true end
  local subject = ('version %.0f of %s'):format(pending.version, pending.mount)
  local code = settled_code(self.client, pending.mount)
  if not code then
    if self.announced ~= pending then
      self.cli.say('the outcome of ', subject, ' is unknown; saves and remigrate wait until the cluster answers and no migration runs. ',
        'To end a migration: tidelock undeploy ', pending.mount, ' --abort')
    end
    self.announced = pending
    return false
  end
  local is_deployed = code.shape ~= nil and code.shape.version == pending.version
  self:settle(is_deployed)
  self.cli.say('the deploy of ', subject, is_deployed and ' has succeeded' or ' had no effect')
  if is_deployed and code.shape.migrate then offer_return(self, pending, IF_HARMED) end
  return true
end

--- Takes a backup if the deploy of `built` will change a version. Call it only after `resolve` has returned true.
---@param before table the deployed code, as deploy.look returns it
---@param built table
---@return fun(err: table?) finish to call after the deploy; a refused one leaves the previous backup in place
function remigrate:prepare(before, built)
  local state, time = self.project.state, os.date '%Y-%m-%d %H:%M:%S' --[[@as string]]
  if not before.shape or before.shape.version == built.shape.version then return function() end end
  state.backups_made = (state.backups_made or 0) + 1
  local file = ('before-%d.snapshot'):format(state.backups_made)
  local new = { mount = built.mount, from = before.shape.version, version = built.shape.version, time = time,
    plain = not before.shape.upgrade_row }
  if self:back_up(file) then new.file = file end
  state.pending = new
  self.project:save()
  return function(err)
    if err and not err.definite then return end -- left to `resolve`
    self:settle(not err)
    if not err and built.shape.migrate then offer_return(self, new, IF_HARMED) end
  end
end

--- Says how to migrate again, if a save has kept the version and changed the migration.
---@param before table
---@param built table
function remigrate:offer(before, built)
  local last = self:find(built.mount)
  if not (last and last.version == built.shape.version and deploy.edits_migration(before, built)) then return end
  offer_return(self, last, 'To migrate the rows')
end

--- Says what to do if a file was not deployed, and has a lower version or lacks the upgrade_row of the deployed code.
---@param before table
---@param built table
function remigrate:offer_undo(before, built)
  if not before.shape then return end
  local last = self:find(built.mount)
  local backup_version = last and (last.from or last.version - 1)
  if last and backup_version > built.shape.version then last = nil end -- after a return, the file would still be too old
  if before.shape.upgrade_row and not built.shape.upgrade_row then
    self.cli.say('Rows of several versions may be stored, so the file needs an upgrade_row, if only one that returns the row unchanged.')
    if last and last.plain then offer_return(self, last, 'To use the rows') end
  elseif last and built.shape.version < last.version then
    offer_return(self, last, 'To use the rows')
  end
end

--- Removes the files that ask for a return. The earliest backup serves them all, because later migrations then run again too.
---@return integer? position of that backup
function remigrate:take_requests()
  local dir, backups = self.project.dir, assert(self.project.state.backups)
  local earliest
  local function take(path, position, of)
    if not os.remove(path) then return end
    local file = backups[position] and backups[position].file
    if file and os.execute('test -f ' .. quote(dir .. '/' .. file)) == 0 then
      earliest = math.min(earliest or position, position)
    else
      self.cli.say('remigrate: nothing was changed, because dev has no backup from before a new version', of)
    end
  end
  take(dir .. '/remigrate', #backups, '')
  for mount, path in pairs(self.requests) do
    local _, position = self:find(mount)
    take(path, position, ' of ' .. mount)
  end
  return earliest
end

--- Restores a backup if the user has asked for it.
---@return boolean restored the caller must then deploy the files again
function remigrate:poll()
  local cluster, project, cli, state = self.cluster, self.project, self.cli, self.project.state
  if not self:resolve() then return false end
  local position = self:take_requests()
  if not position then return false end
  local name = ('discarded-%d.snapshot'):format((state.discarded or 0) + 1)
  if not self:back_up(name) then
    cli.say 'remigrate: nothing was changed, because dev has no backup of the present rows'
    return false
  end
  state.discarded = (state.discarded or 0) + 1
  local target, obsolete = state.backups[position], {}
  cli.say(('returning to the state before version %.0f of %s. The writes since %s remain only in the backup %s/%s (tidelock help dev)')
    :format(target.version, target.mount, target.time, project.dir, name))
  while state.backups[position + 1] do
    local later = table.remove(state.backups, position + 1)
    cli.say(('this also undoes version %.0f of %s, and withdraws the offer to return to %s'):format(later.version, later.mount, later.time))
    obsolete[#obsolete + 1] = later.file
  end
  cluster:heal()
  for _, n in ipairs(cluster:nodes()) do if n:alive() then n:kill() end end
  project:restore()
  for _, file in ipairs(obsolete) do project:remove(file) end
  cluster.back:start_restored()
  dev_catch_up.wait_for_nodes(cluster, cli.say)
  dev_catch_up.wait_for_migration(cluster, cli)
  self:release_tasks()
  return true
end

return remigrate
