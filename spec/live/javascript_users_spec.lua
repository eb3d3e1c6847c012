-- The JavaScript client as a guest and as a logged-in user, at a real node. The cases are in clients/end_users.mjs.
-- Needs: node npm
local P = require 'spec.support.processes'
local npm = require 'spec.support.npm'

describe('the JavaScript client of an end user', function()
  local modules = npm()
  local p

  lazy_setup(function()
    p = P.new(1)
    assert(P.sh(('cp build/src/web/client.js %s/client.mjs && ln -s %s/node_modules %s'):format(p.dir, modules, p.dir)) == 0)
    p:write('tally.lua', [[return { name = 'tally', version = 1, state = { count = 'map' },
      commands = { add = { allow = 'guests', run = function(ctx) return ctx.db.count:add(ctx.user, 1) end },
        reset = function(ctx) ctx.db.count:clear(ctx.all) end },
      queries = { secret = { allow = 'users', run = function(ctx) return ctx.user end }, mine = { allow = 'guests',
        run = function(ctx) return { user = ctx.user, count = ctx.db.count:get(ctx.user) or 0 } end } } }]])
    p:start(1, 'n1', ('--machine examples/seats.lua --machine %s --cluster %s'):format(p:path 'tally.lua', p.line))
    p:ready()
  end)
  lazy_teardown(function() p:close() end)

  for _, case in ipairs {
    { 'apart', 'shares no login with another client in Node, and causes no warning' },
    { 'apart', 'shares no guest with another client in Node, although localStorage works', has_file = true },
    { 'guest', 'keeps a guest in localStorage, and replaces one that is refused' },
    { 'expiry', 'renews an expired token, and keeps its live query' },
    { 'retry', 'runs a command once if its answer is lost and the token is renewed' },
    { 'change', 'does not send a command again as another user' },
    { 'refusal', 'reports a token that stays refused, and waits for a token function that fails' },
    { 'denied', 'continues a denied live query as the next user, also after a logout or an expiry' },
    { 'unadmitted', 'logs out where guests are not admitted' },
    { 'kept', 'keeps a login across a reload, until it is refused or the user logs out' },
    { 'seats', 'books, pays for and frees a seat of examples/seats.lua' },
  } do
    it(case[2], function()
      local flag = case.has_file and '--localstorage-file=' .. p:path 'storage' or ''
      local status, said = P.sh(('timeout 120 node %s spec/live/clients/end_users.mjs %s %s %s 127.0.0.1:%d 2>&1')
        :format(flag, case[1], P.BIN, p.dir, p.ports[1]))
      assert.equal(0, status, said)
      assert.is_nil(said:find 'Warning', said)
    end)
  end
end)
