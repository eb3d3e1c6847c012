-- cli/recover.lua: turns a stopped node's directory into a cluster of one node, when the others are lost for good.
local files, sys, wire = require 'tidelock.files', require 'tidelock.sys', require 'tidelock.wire'
local restore, common = require 'cli.restore', require 'cli.common_options'

local recover = {
  summary = 'make one node a new cluster after losing the majority', part = 'Operate', pages = 'repair backups',
  forms = { { 'tidelock recover --data DIR --force-new-cluster [--drop-damaged] [--listen H:P]' } },
  paragraphs = {
    [[Use this if a majority of the nodes is lost for good, with their disks. The node becomes a new cluster of one. It keeps its snapshot and
      its whole log, including entries that were never committed. Entries that only other nodes had are lost, so choose the node with the
      longest intact log (tidelock status, or tidelock log verify). Never start another node of the old cluster again.]],
    [[A node repairs a damaged log by itself if another node has the entry, so first let all nodes run together (tidelock help repair). If no
      node has the entry, add --drop-damaged, which discards the first damaged or missing entry and all later ones. Without that option, recover
      reports how far a damaged log is intact, and changes nothing.]],
    'The old files stay, under names that begin with before-recover. After a crash, run the same command again.',
  },
  options = {
    { '--data DIR', 'the directory of the stopped node' },
    { '--force-new-cluster', 'required: confirms that you abandon the old cluster' },
    { '--drop-tokens', 'revoke all tokens, logins and guests, as in tidelock restore; a node that has any needs this option or the next' },
    { '--keep-tokens', 'keep them, even those whose revocation only other nodes had' },
    { '--keep-ids', 'do not advance ctx.id, because this node has every entry of the old cluster' },
    { '--drop-damaged', 'discard the first damaged or missing entry, and all later ones' },
    { '--ignore-seals', 'accept a replay that differs from what the cluster acknowledged (tidelock help repair)' },
    { '--written-on SYSTEM', [[debian12 or debian13: the system on which the log was written, if recover asks (tidelock help
      old-versions)]], values = 'debian12 debian13' },
    { '--listen H:P', "the node's new address, if it changes" },
    common.YES,
    { '--json', 'print what was recovered as JSON' },
  },
}

local function confirm(cli)
  if not sys.isatty(0) or not sys.isatty(2) then return end
  io.stderr:write('continue? [y/N] ')
  local answer = io.stdin:read('*l') or ''
  if not answer:lower():match('^%s*y') then cli.stop(7, 'nothing was changed') end
end

-- Says which entries of a damaged log are dropped. foreseen: the report of files.recover.
local function tell_dropped(foreseen, cli)
  local to = foreseen.drops_to > 0 and ('%.0f'):format(foreseen.drops_to) or 'the end of the log, which is lost'
  cli.say(('THIS DROPS ENTRIES %.0f to %s, even acknowledged ones. Other nodes may have intact copies: recover the node with the '
    .. 'longest intact log (tidelock help repair). This log is intact up to entry %.0f'):format(foreseen.from + 1, to, foreseen.from))
end

function recover.run(options, rest, cli)
  if rest[1] then cli.stop(2, 'recover takes no arguments') end
  if not options.data then cli.stop(2, 'recover needs --data DIR') end
  if not options['force-new-cluster'] then
    cli.stop(2, 'recover needs --force-new-cluster: it creates a new cluster from the data of this node alone (tidelock help recover)')
  end
  local choices = restore.read_choices(options, cli)
  local function run(foresee)
    return files.recover(options.data, options.listen, options['drop-damaged'], foresee, options['ignore-seals'], cli.written_on(options),
      choices)
  end
  local who, bad, status = files.who(options.data)
  if not who then
    cli.stop(restore.exit_codes[status] or 1, bad or '', status == 'NOT_FOUND' and bad == 'not found' and
      (': no node\'s data is in ' .. options.data) or '')
  end
  if who.half then cli.say('a recover of ', options.data, ' was interrupted; completing it')
  else
    local foreseen, why, code = run(true)
    if not foreseen then cli.stop(restore.exit_codes[code] or 1, why) end
    cli.say(('node %.0f of cluster %s becomes a cluster of its own at %s. Entries that only other '
      .. 'nodes had are lost, and none of those nodes may start again. The old files stay, as %s/before-recover.*'):format(who.id, who.cluster,
      foreseen.address, options.data))
    if foreseen.drops_to then tell_dropped(foreseen, cli) end
    if options['ignore-seals'] then cli.say('THE REPLAY IS NOT CHECKED: acknowledged writes may be lost or changed') end
    if foreseen.owes_after then
      cli.say(('THIS LOG HAS LOST ENTRIES after entry %.0f, perhaps acknowledged ones: it was damaged, and no leader has sent them again. '
        .. 'Recover a node that has them, if you can (tidelock help repair)'):format(foreseen.owes_after))
    end
    if not options.yes then confirm(cli) end
  end
  local report, why, code = run(false)
  if not report then cli.stop(restore.exit_codes[code] or 1, why) end
  if options.json then
    io.stdout:write(wire.pack_json(wire.pack {
      bytes = report.bytes, cluster = report.cluster, digest = report.digest, from_index = report.from, index = report.index,
      replayed = report.replayed, rows = report.rows, holds_tasks = report.holds_tasks > 0 or nil }), '\n')
    return 0
  end
  if who.half then
    io.stdout:write(('%s now belongs to cluster %s\n'):format(options.data, report.cluster))
  else
    io.stdout:write(('%s now belongs to cluster %s: %.0f rows, digest %s, as of entry %.0f of the old cluster\n'):format(
      options.data, report.cluster, report.rows, report.digest, report.from))
    cli.say(('%.0f entries of the log after the last snapshot were applied; the last of them may never have been '
      .. 'committed'):format(report.replayed))
  end
  restore.tell_hold(report, cli)
  cli.say('start the node as before, but without --cluster and --join; if it uses --config, remove both keys from that file')
  if not who.half then
    cli.say(('if its address is no longer %s, start it once with --cluster %.0f=NEW_ADDRESS'):format(report.address, who.id))
  end
  cli.say('where nodes or clients are pinned, give them the new id: --cluster-id ', report.cluster)
  return 0
end

return recover
