-- cli/skip.lua: skips an entry that parks nodes.
local call = require 'cli.call'

local skip = {
  summary = 'skip an entry that no node can apply', part = 'Operate', pages = 'consistency',
  usage = [[
tidelock skip INDEX

  tidelock status        1  127.0.0.1:7301  leader ... PARKED at entry 84123: out of memory
  tidelock skip 84123

An entry that needs more memory than a node gives to Lua parks the node: it still stores entries and votes, but applies and answers nothing.
If the leader is parked at the entry, too, you can skip it: every node then refuses the entry (SKIPPED) and goes on. If several timers were
due together, only the one that parks is skipped. The client that sent the entry was told that its outcome is unknown; once skipped, it
certainly has no effect. A node that did apply the entry parks at the skip: use tidelock rebuild.

A skip is refused while the leader has less memory than a member has had: the entry may have been acknowledged (tidelock help consistency).

  --to H:P,...    nodes to ask (or TIDELOCK_TO)
  --timeout MS    give up after this long (5000)
  --json          {"ok":value,"index":n} or {"error":{...}}]],
  options = { to = 'value', timeout = 'value', json = 'flag' },
}

function skip.run(options, rest, cli)
  local index = rest[1] and tonumber(rest[1])
  if #rest ~= 1 or not index or index % 1 ~= 0 or index < 1 or index >= 2^53 then
    cli.stop(2, 'skip takes the index of the entry at which nodes are parked: see tidelock status')
  end
  return call.host('tidelock.skip', { index }, options, cli)
end

return skip
