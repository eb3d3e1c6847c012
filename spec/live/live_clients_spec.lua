-- The live queries of the JavaScript and Python clients, at a real node. The cases are in clients/live.mjs and clients/live.py.
-- Needs: python node npm 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 0.9.0 0.10.0 0.11.0
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

local NODES = { 'this version', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.10.0', '0.11.0' }
local ALL = table.concat(NODES, ', ')
local SINCE_0_5 = 'this version, ' .. table.concat(NODES, ', ', 4)

-- `at` names the nodes that a case runs against, if that is not this version alone.
local JAVASCRIPT = {
  { 'sharing', 'shares identical queries, and gives each subscriber its own value', at = ALL },
  { 'limit', "reports an end user's 65th query, which delays no command", at = ALL },
  { 'room', 'starts refused queries when another client of the user makes room', at = ALL },
  { 'backlog', 'says that a command has timed out behind earlier ones' },
  { 'loaded', 'says that a call has timed out behind a large answer' },
  { 'patches', 'gets about the change when rows change and move', at = SINCE_0_5 },
  { 'skipped', 'has the right value after the node has skipped results' },
  { 'held', 'sees its command without a second request', at = SINCE_0_5 },
  { 'behind', "is heard while the node holds as many answers as a guest may have calls in progress" },
  { 'asks', 'sends tidelock.live_sync to see its command', at = '0.3.0, 0.4.0' },
  { 'token', 'shows one state under constant writes, also with a long query' },
  { 'guest', 'shows one state with more queries than a node runs at once for guests' },
  { 'large', 'shows one state if a result fills the connection' },
  { 'reconnect', 'shows one state after reconnecting' },
  { 'options', 'may choose only known options, and gets whole results without them' },
}
local PYTHON = {
  { 'sharing', "shares identical queries, and reports an end user's 65th", at = ALL },
  { 'room', 'reports a query that has lost its place, and resumes it when there is room', at = ALL },
  { 'held', 'sees its command without a second request', at = SINCE_0_5 },
  { 'together', 'shows one state under constant writes, and after reconnecting' },
}

for _, node in ipairs(NODES) do
  local tag = node == 'this version' and '' or ' #' .. node
  describe(('with the live queries of %s,%s%s'):format(node, tag, node == '0.3.0' and ' #long' or ''), function()
    local p

    lazy_setup(function()
      p = P.new(1)
      p.times = '--heartbeat 20 --election 60000' -- a node that is a few election timeouts behind its log ends its live queries
      p.binary = node == 'this version' and p.binary or P.released(node)
      assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir)) == 0)
      p:start(1, 'n1', '--machine spec/live/clients/board.lua --cluster ' .. p.line)
      p:ready()
    end)
    lazy_teardown(function() p:close() end)

    local function run(client, cases, command)
      for _, case in ipairs(cases) do
        if (case.at or 'this version'):find(node, 1, true) then
          it(('the %s client %s'):format(client, case[2]), function()
            local status, said = P.sh(('timeout 100 %s 127.0.0.1:%d 2>&1'):format(command:format(case[1], p.dir), p.ports[1]))
            assert.equal(0, status, said)
          end)
        end
      end
    end
    run('JavaScript', JAVASCRIPT, 'node spec/live/clients/live.mjs %s %s')
    run('Python', PYTHON, 'env PYTHONPATH=src/package/python /usr/bin/python3 -B -W error spec/live/clients/live.py %s')
  end)
end
