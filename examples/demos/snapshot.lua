-- snapshot.lua: a node catches up from a snapshot whose format is written in Lua.
--
--   tidelock demo snapshot        (or: tidelock run examples/demos/snapshot.lua)
local c = require 'tidelock.cluster' { title = 'A snapshot in a Lua format', nodes = 3, machines = { kv = 'examples/kv.lua' },
  snapshots = { keep = 10 } }
local ROWS = 200
c:guard()
c:show('kv.count')

c:step('We deploy a snapshot format in Lua: one line of JSON for each row', function()
  assert(c:deploy('examples/formats/jsonl.lua', { kind = 'format' }))
  c:display { file = 'examples/formats/jsonl.lua', block = 'write =', mark = 'out:write' }
  c:wait_equal()
end, { focus = 'code' })

c:prompt('Next, a node will need such a snapshot')
c:step('All nodes have the format in their logs', nil, { focus = 'nodes logs' })
local behind, had = c:node(c:leader().id % 3 + 1), 0
local function write_without_it()
  had = c:wait_commit()
  behind:kill()
  c:wait_leader() -- the presenter may have made that node the leader
  for n = 1, ROWS do
    assert(c:call('kv.set', 'key-' .. n, n))
    c:sleep(5)
  end
end
c:prompt(('Next, we kill node %d and write without it'):format(behind.id), { kill = behind })
c:step(('Node %d misses %d writes'):format(behind.id, ROWS), write_without_it, { focus = 'nodes logs' })

c:prompt('Next, the other nodes take snapshots and compact their logs')
if behind:alive() then
  c:step(('Node %d was restarted too early, so it misses the writes again'):format(behind.id), write_without_it, { focus = 'nodes logs' })
end
c:step("Each node runs the format's write function, and verifies the file with its read function", function()
  for _, node in ipairs(c:nodes()) do
    if node ~= behind then
      local snapshot = assert(node:snapshot())
      c:wait('compaction', 30000, function() return node:status().base > had end)
      c:note('Node %d wrote %d bytes, and its log now starts after entry %d', node.id, snapshot.bytes, node:status().base)
    end
  end
  c:display(assert(c:snapshot_text(c:leader())):match '^.-\n.-\n.-\n', { title = 'The snapshot begins' })
end, { focus = 'code logs' })

c:prompt(('No log has the entries after %d any more. Next, we restart node %d'):format(had, behind.id))
c:step(("Node %d fetches the leader's snapshot"):format(behind.id), function()
  behind:start()
  c:wait_equal()
end, { focus = 'nodes logs' })

local status, replica = behind:status(), c:with { node = behind, read = 'stale' } -- reads this node's own state
assert(status.snapshot.index > had and status.snapshot.taken == 0, 'the node installed no snapshot')
assert(status.service.format.name == 'jsonl', 'the cluster uses another format')
for n = 1, ROWS do assert(replica:query('kv.get', 'key-' .. n) == n, 'a row is lost') end
c:step(('Verdict: node %d restored all %d rows from a snapshot in the format jsonl'):format(behind.id, ROWS), nil, { focus = 'nodes logs' })
