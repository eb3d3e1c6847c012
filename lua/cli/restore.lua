-- cli/restore.lua: makes a directory for a node of a new cluster from a snapshot's file.
local files, wire = require 'tidelock.files', require 'tidelock.wire'
local backup_input, start, token = require 'cli.backup_input', require 'cli.start', require 'cli.token'

local restore = {
  summary = 'create a data directory for a new cluster from a backup', part = 'Operate',
  pages = 'backups backups#point-in-time-recovery production#back-up-every-day',
  forms = { { 'tidelock restore FILE|- --data DIR [OPTION...]' } },
  examples = {
    { 'tidelock restore kv.snapshot --data data1', 'restore node 1 of three, and start it; do the same for the others' },
    { 'tidelock start --id 1 --data data1 --listen 127.0.0.1:7301 --trust-local --cluster 1=127.0.0.1:7301,2=127.0.0.1:7302,3=127.0.0.1:7303' },
  },
  paragraphs = {
    'Run it once for each node of the new cluster, always with the same file. Then start each node; they need no tidelock init.',
    [[restore reads the whole file and compares its digest before it writes anything. The file contains the services, so start needs no
      --machine. Nodes refuse each other if their directories come from different files. The new cluster has its own id, and its entries begin
      4294967296 after those of the old one.]],
    [[A file with tokens, logins or guests needs --drop-tokens or --keep-tokens. The new cluster advances ctx.id by 100 for each millisecond
      since the backup, so that it repeats no id of the old one. Give the same options for every directory.]],
  },
  options = {
    { '--data DIR', 'an empty directory, or one that does not exist yet' },
    { '--cluster ID=H:P', 'begin the new cluster with this node alone, and print its id; add the other nodes later' },
    { '--format F', 'read the file with this Lua module instead of the format in the file' },
    { '--drop-tokens', 'revoke all tokens and the roles of anonymous, and distrust all login providers and guests' },
    { '--keep-tokens', 'keep all of these, even those that were revoked or distrusted after the backup' },
    { '--drop-token NAME', 'with --keep-tokens: drop this one', many = true },
    { '--keep-ids', 'do not advance ctx.id, because the old cluster wrote nothing after the backup' },
    { '--json', 'print what was restored as JSON; "unfinished_deploy" names a service whose deploy will continue' },
  },
}

-- 6: the target exists; 5: the file does not exist; 78: the directory is in use; 1: other errors of the file or the disk.
restore.exit_codes = { EXISTS = 6, NOT_FOUND = 5, LOCKED = 78 }

--- Returns the choices for files.restore and files.recover.
---@param options table
---@param cli table
---@return table
function restore.read_choices(options, cli)
  if options['keep-tokens'] and options['drop-tokens'] then cli.stop(2, '--keep-tokens cannot be combined with --drop-tokens') end
  local named, packed = {}, ''
  for _, name in ipairs(options['drop-token'] or {}) do
    if not named[name] then named[name], packed = true, packed .. wire.pack(name) end
  end
  return { keep_tokens = options['keep-tokens'], drop_tokens = options['drop-tokens'], keep_ids = options['keep-ids'], drop_named = packed,
    named = named }
end

---@param report table
---@param choices table
---@return { kept: table[], dropped: string[], anonymous: table? }
local function sort_tokens(report, choices)
  local found = { kept = {}, dropped = {} }
  for _, one in ipairs((select(2, wire.unpack(report.tokens)))) do
    if one.name == 'anonymous' then found.anonymous = one end
    if choices.drop_tokens or choices.named[one.name] then
      table.insert(found.dropped, one.name)
      one.roles, one.ends_ms = { ['*'] = 'none' }, 0
    elseif one ~= found.anonymous then table.insert(found.kept, one) end
  end
  return found
end

local function tell_tokens(found, cli)
  if #found.dropped > 0 then
    cli.say('dropped tokens: ', table.concat(found.dropped, ', '), '. Drop the same ones in every directory. Create new tokens with the '
      .. 'cluster key; a cluster without a key may need one first (tidelock help security)')
  end
  if #found.kept > 0 then cli.say('kept tokens:') end
  for _, one in ipairs(found.kept) do cli.say('  ', token.describe(one)) end
  if found.anonymous then cli.say('clients without a token have these roles: ', token.describe(found.anonymous))
  else cli.say('the file has no row anonymous: unless the nodes start with a key, clients without a token may do everything') end
end

-- Tells the operator if a restore or a recover has put tasks on hold.
function restore.tell_hold(report, cli)
  if report.holds_tasks == 0 then return end
  cli.say('tasks are HELD, because the old cluster may have run them already. After the start, review each service with tidelock tasks MOUNT, '
    .. 'and let workers continue with --release. These tasks keep their keys, so cancel one only if its provider would repeat the effect')
  cli.say('timers, schedules and expiries that fired after this state fire again. Their tasks and flows get new keys, so a provider cannot '
    .. 'tell that they are repeats (tidelock help tasks)')
end

--- Warns of a state in the middle of a deploy: restoring it does not undo that deploy.
---@param mount string? nil if no deploy is unfinished
---@param cli table
function restore.tell_deploy(mount, cli)
  if not mount then return end
  cli.say('warning: a deploy of ', mount, ' is unfinished in this state, and a restored cluster continues it. For the state before it, find '
    .. "the deploy's index with tidelock audit on the original cluster, subtract 1, and give that to tidelock backup --at")
end

function restore.run(options, rest, cli)
  local path = rest[1]
  if not path or rest[2] then cli.stop(2, 'restore expects one file, as in: tidelock restore FILE --data DIR') end
  if not options.data then cli.stop(2, 'restore needs --data DIR') end
  local choices = restore.read_choices(options, cli)
  if (options.cluster or ''):find ',' then
    cli.stop(2, '--cluster takes one node here; for several, restore each directory without it, and give it to tidelock start')
  end
  path = backup_input.open(path, 1, cli)
  local report, why, status = files.restore(path, options.data, start.other('format', options.format, cli), choices, options.cluster)
  local cluster = report and options.cluster and report.cluster
  if not report then cli.stop(restore.exit_codes[status] or 1, backup_input.explain(path, why)) end
  local found = sort_tokens(report, choices)
  if report.format_failed then
    cli.say('the directory has the default format, because the deployed one failed: ', report.format_failed,
      '. If restore does not say this on every node, they will refuse each other: copy this directory to all before the first start')
  end
  if options.json then
    io.stdout:write(wire.pack_json(wire.pack {
      bytes = report.bytes, cluster = cluster, digest = report.digest, from_cluster = report.old_cluster, from_index = report.from,
      hash = report.hash, index = report.index, rows = report.rows, term = report.term, tokens = found.kept, dropped_tokens = found.dropped,
      anonymous = found.anonymous, holds_tasks = report.holds_tasks > 0 or nil, unfinished_deploy = report.unfinished_deploy }), '\n')
  else
    io.stdout:write(('%s holds the state of cluster %s at entry %.0f: %.0f rows, %.0f bytes, digest %s\n'):format(
      options.data, report.old_cluster, report.from, report.rows, report.bytes, report.digest))
    tell_tokens(found, cli)
    restore.tell_hold(report, cli)
    restore.tell_deploy(report.unfinished_deploy, cli)
    if cluster then
      io.stdout:write(('%s now belongs to cluster %s\n'):format(options.data, cluster))
      cli.say('start the node; where nodes or clients are pinned, give them the new id: --cluster-id ', cluster)
    else
      cli.say(('restore every directory of the new cluster from this file, then start each with --cluster and without --cluster-id; its '
        .. 'first entry will be %.0f. The nodes choose its id together, and tidelock status then shows it'):format(report.index + 1))
    end
  end
  return 0
end

return restore
