-- The live queries of the JavaScript and Python clients, at a real node. The cases are in clients/live.mjs and clients/live.py.
-- Needs: python node npm 0.11.0
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

-- A case with `released` also runs at a node of the last release.
local JAVASCRIPT = {
  { 'sharing', 'shares identical queries, and gives each subscriber its own value', released = true },
  { 'limit', "reports an end user's 65th query, which delays no command", released = true },
  { 'room', 'starts refused queries when another client of the user makes room', released = true },
  { 'backlog', 'says that a command has timed out behind earlier ones' },
  { 'loaded', 'says that a call has timed out behind a large answer' },
  { 'patches', 'gets about the change when rows change and move', released = true },
  { 'skipped', 'has the right value after the node has skipped results' },
  { 'held', 'sees its command without a second request', released = true },
  { 'behind', "is heard while the node holds as many answers as a guest may have calls in progress" },
  { 'token', 'shows one state under constant writes, also with a long query' },
  { 'guest', 'shows one state with more queries than a node runs at once for guests' },
  { 'large', 'shows one state if a result fills the connection' },
  { 'reconnect', 'shows one state after reconnecting' },
  { 'options', 'may choose only known options, and gets whole results without them' },
}
local PYTHON = {
  { 'sharing', "shares identical queries, and reports an end user's 65th", released = true },
  { 'room', 'reports a query that has lost its place, and resumes it when there is room', released = true },
  { 'held', 'sees its command without a second request', released = true },
  { 'together', 'shows one state under constant writes, and after reconnecting' },
}

for _, release in ipairs { false, '0.11.0' } do
  describe(('with the live queries of %s,'):format(release and '#' .. release or 'this version'), function()
    local p

    lazy_setup(function()
      p = P.new(1)
      p.times = '--heartbeat 20 --election 60000' -- a node that is a few election timeouts behind its log ends its live queries
      p.binary = release and P.released(release) or p.binary
      assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, npm(), p.dir)) == 0)
      p:start(1, 'n1', '--machine spec/live/clients/board.lua --cluster ' .. p.line)
      p:ready()
    end)
    lazy_teardown(function() p:close() end)

    local function run(client, cases, command)
      for _, case in ipairs(cases) do
        if case.released or not release then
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
