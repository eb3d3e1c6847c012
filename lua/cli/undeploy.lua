-- cli/undeploy.lua: removes a service and its rows.
local call, deploy, command, common = require 'cli.call', require 'internal.deploy', require 'cli.deploy', require 'cli.common_options'

local function warn_of_work(c, mount, cli)
  local counts = ((c:status() or {}).work or {})[mount]
  if not counts then return end
  local tasks, flows = require 'cli.work_text'.unfinished(counts)
  if tasks + flows == 0 then return end
  cli.say(('note: this discards %s and %s that have not ended; workers may still complete the attempts that they hold'):format(
    cli.count(tasks, 'task'), cli.count(flows, 'flow')))
end

return {
  summary = 'remove a service, with all its rows', part = 'Write services', pages = 'deploy',
  forms = { { 'tidelock undeploy MOUNT' } },
  paragraphs = { [[Deletes the maps, the timers, the tasks, the flows and the code of the mount. It does not check whether other services call
    this one.]] },
  options = {
    { '--abort', 'end a running migration of the mount instead, and undo its deploy' },
    { '--keep-rows', 'fail with exit 6 if a map of the mount has rows' },
    common.YES, common.to(), common.timeout '60s',
    { '--json', 'print the result as JSON' },
  },
  run = function(options, words, cli)
    local mount = words[1]
    if #words ~= 1 or not mount:find('^[%w_]+$') then cli.stop(2, 'undeploy which mount? like: tidelock undeploy kv') end
    local c = command.client(options, cli)
    local before, err = deploy.look(c, mount)
    if not before then return call.refused(options, err, cli, true) end
    if before.hash == '' and not options.abort then
      return call.refused(options, { code = 'NOT_FOUND', message = 'there is no mount ' .. mount .. '; tidelock code lists them',
        definite = true }, cli)
    end
    local question = options.abort and 'end the migration of ' .. mount .. '?' or 'remove ' .. mount .. ' and all its rows?'
    if not options.abort and not options.json then warn_of_work(c, mount, cli) end
    if not command.agreed(options, cli, question) then return 1 end
    local ok, why, index = (options.abort and deploy.abort or deploy.remove)(c, mount, before.hash, nil, options['keep-rows'])
    if not ok then return call.refused(options, why, cli) end
    return command.done(options, true, index, mount .. (options.abort and ' is as it was' or ' is gone'), cli,
      not options.abort and { client = c, mount = mount })
  end,
}
