-- A guest who logs in, at three real nodes. The cases are in clients/adoption.mjs.
-- Needs: node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('a guest who logs in', function()
  local modules = npm()
  local p, words

  local function run(case)
    local status, said = P.sh(('timeout 120 node spec/live/clients/adoption.mjs %s %s %s %s 2>&1'):format(case, P.BIN, p.dir,
      (p.line:gsub('%d=', ''))))
    assert.equal(0, status, said)
  end

  lazy_setup(function()
    p = P.new(3)
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, modules, p.dir)) == 0)
    -- on_login is not idempotent, so a second run would show. The mount `veto` runs after `tally`.
    p:write('tally.lua', [[return { name = 'tally', version = 1, state = { count = 'map' },
      on_login = function(ctx, guest) ctx.db.count:add(ctx.user, ctx.db.count:get(guest) or 0) end,
      commands = { add = { allow = 'guests', run = function(ctx) return ctx.db.count:add(ctx.user, 1) end } },
      queries = { mine = { allow = 'guests', run = function(ctx) return { ctx.user, ctx.db.count:get(ctx.user) or 0 } end } } }]])
    p:write('veto.lua', [[return { name = 'veto', version = 1, commands = { nothing = function() end },
      on_login = function(ctx)
        if ctx.claims.role == 'vetoed' then ctx.fail('NOT_FOUND', 'vetoed') end
        if ctx.claims.role == 'buggy' then return ctx.claims.nope.field end
      end }]])
    words = ('--machine %s --machine %s --cluster %s'):format(p:path 'tally.lua', p:path 'veto.lua', p.line)
    for id = 1, 3 do p:start(id, 'n' .. id, words) end
    p:ready()
  end)
  lazy_teardown(function() p:close() end)

  for _, case in ipairs {
    { 'live', 'keeps the rows and the live queries, and is a new guest after logging out' },
    { 'failover', 'is adopted once if the answer is lost and the leader changes' },
    { 'claims', 'is adopted by one user, and only with the credential' },
    { 'veto', 'stays a guest in all services if one refuses' },
    { 'logout', 'sees no rows of the previous user once logIn has resolved' },
    { 'idle', 'is a new guest in an idle tab before its next command' },
    { 'tab', 'cannot go on writing in another tab' },
  } do
    it(case[2], function() run(case[1]) end)
  end

  it('goes on as that guest if the token is refused, and the log says why', function()
    run 'refused'
    assert.matches('denied a token from %S+ this credential is for another audience;', p:read 'n1.log' .. p:read 'n2.log' .. p:read 'n3.log')
  end)

  it('gets the rows at the next login after an error in the hook, which operators see', function()
    run 'bug'
    local notable = ''
    for id = 1, 3 do notable = notable .. select(2, P.sh(('%s query --to 127.0.0.1:%d tidelock.notable'):format(P.BIN, p.ports[id]))) end
    assert.matches("veto.lua:4: attempt to index field 'nope'", notable, 1, true)
  end)

  it('leaves a state that a backup holds, and no credential in the log', function()
    p:says('backup ' .. p:path 'backup', 0)
    local restore = ('restore %s --data %s'):format(p:path 'backup', p:path 'restored')
    p:says(restore, 1, 'the tokens of the issuer', '--drop-tokens or --keep-tokens')
    p:says(restore .. ' --keep-tokens', 0)
    assert.equal(1, (P.sh(("grep -rqaF -e '%s' %s"):format(p:read 'guest':sub(-40), p:path 'n1'))))
  end)

  it('stays adopted after a snapshot and kill -9 of all nodes', function()
    for id = 1, 3 do p:says('snapshot --to 127.0.0.1:' .. p.ports[id], 0) end
    for id = 1, 3 do p:stop(id, 'KILL') end
    for id = 1, 3 do p:start(id, 'n' .. id, words) end
    p:ready()
    run 'restarted'
  end)
end)
