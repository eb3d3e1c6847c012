-- cli/skip.lua: skips an entry that parks nodes.
local call = require 'cli.call'

local skip = {
  summary = 'skip an entry that no node can apply', part = 'Operate', pages = 'consistency',
  usage = [[
tidelock skip INDEX [--all]

  tidelock status        1  127.0.0.1:7301  leader ... PARKED at entry 84123: it crashed in shop.order
  tidelock skip 84123

A node parks before an entry that has crashed it, or for which it lacks memory. If the leader and all nodes that answer are parked there, you
can skip the entry: every node refuses it (SKIPPED) and continues, so it has no effect. Then deploy a fix, or the next such call parks them.

If several timers were due together, only the one that parks is skipped. If it crashed, all timers then wait for the next deploy, for at
most a minute, so have the fix ready.

A skip is refused if the log shows that a majority has applied the entry (tidelock help consistency).

  --all           drop all timers and callbacks of the entry, of every service; use it if several of them crash
  --to H:P,...    nodes to ask (or TIDELOCK_TO)
  --timeout TIME  give up after this long (30s: parked nodes take longer to elect a leader)
  --json          {"ok":value,"index":n} or {"error":{...}}]],
  options = { all = 'flag', to = 'value', timeout = 'value', json = 'flag' },
}

function skip.run(options, rest, cli)
  local index = rest[1] and tonumber(rest[1])
  if #rest ~= 1 or not index or index % 1 ~= 0 or index < 1 or index >= 2^53 then
    cli.stop(2, 'skip expects the index of the entry at which nodes are parked: see tidelock status')
  end
  options.timeout = options.timeout or 30000
  return call.host('tidelock.skip', { index, options.all or nil }, options, cli)
end

return skip
