-- The role browse: which rows it reads, and which it does not. tokens_spec.lua tries it on every other request.
local P = require 'spec.support.processes'

local SHOP = [[
return { name = 'shop', version = 1, state = { items = 'map', secrets = 'map' }, vars = { sold = 0 }, tasks = { mail = {} },
  commands = {
    fill = { allow = 'guests', run = function(ctx)
      ctx.state.items.hat, ctx.state.secrets.stripe, ctx.state.sold = 'teal', 'HIDDEN secret', 7
      ctx.task('mail', 'HIDDEN input')
      return 'HIDDEN answer'
    end },
    hook = { webhook = { 'Signature' }, args = 'body signature',
      run = function(ctx, _, signature) return signature == ctx.state.secrets.stripe end } } }]]
local POLICY = "return { name = 'idle', version = 1, state = { notes = 'map' }, review = function() end }"

describe('the role browse', function()
  local p

  local function start(flags)
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --machine examples/kv.lua --cluster %s %s'):format(p:write('shop.lua', SHOP), p.line, flags))
    p:ready()
    p:says('call shop.fill', 0)
  end

  -- Makes a token -> the option that shows it
  local function token(name, roles)
    return ' --token-file ' .. p:write(name, p:says(('token add %s --role %s'):format(name, roles), 0):match 'tidelock_%x+')
  end

  after_each(function() p:close() end)

  it('reads the rows and variables of its services', function()
    start ''
    local shop, all = token('shop', 'shop=browse'), token('all', 'browse')
    p:says("repl -e 'rows shop.items' -e 'row shop.vars sold'" .. shop, 0, '"teal"', '\n7\n')
    p:says('query tidelock.rows kv rows' .. shop, 7, 'this needs the role browse for kv')
    p:says('query tidelock.rows kv rows' .. all, 0)
    p:says('query kv.list' .. all, 0)
  end)

  it('changes nothing, takes no backup, and reads no secret and no row of the system', function()
    start ''
    p:says('deploy --policy ' .. p:write('idle.lua', POLICY), 0)
    local all = token('all', 'browse')
    for _, command in ipairs { 'call shop.fill', 'call --dry-run shop.fill', 'call shop.hook a b', 'call kv.set a 1',
      'backup ' .. p:path 'backup', 'snapshot', 'export shop.items', 'why shop.items hat', 'token list', 'audit', 'query tidelock.users',
      'query tidelock.rows shop secrets', [[query tidelock.rows shop secrets '{"keys_only":true}']], "repl -e 'rows shop.secrets'" } do
      assert.not_matches('HIDDEN', p:says(command .. all, 7))
    end
    p:says('query tidelock.rows shop secrets' .. token('boss', 'admin'), 0, 'HIDDEN secret')
    for _, mount in ipairs { 'shop', 'shop.secrets', 'tidelock', '*', '', '(policy)', '(format)' } do
      for _, map in ipairs { '', '*', '_tasks', 'token', 'issuer', 'sessions', 'notes', 'secrets.', 'Secrets' } do
        assert.matches('NOT_FOUND', (select(2, p:run(([[query tidelock.rows '"%s"' '"%s"'%s]]):format(mount, map, all)))), 1, true)
      end
    end
  end)

  it('is not part of write or deploy, but can be added to them', function()
    start ''
    for i, roles in ipairs { 'read', 'write', 'deploy', 'backup', 'shop=work' } do
      p:says('query tidelock.rows shop items' .. token('without' .. i, roles), 7, 'this needs the role browse for shop')
    end
    for i, roles in ipairs { 'browse --role write', 'write --role browse', 'write --role shop=browse', 'browse --role shop=write',
      'shop=browse --role shop=deploy' } do
      p:says("repl -e 'shop.fill' -e 'rows shop.items'" .. token('with' .. i, roles), 0, 'teal')
    end
    for i, roles in ipairs { 'work --role browse', 'browse --role work' } do
      p:says("repl -e 'kv.list' -e 'rows shop.items'" .. token('worker' .. i, roles), 0, 'teal')
    end
    p:says('token add three --role write --role work --role browse', 2, 'two tokens')
  end)

  it('sees that its write was refused, even if the client first asked for a session', function()
    start ''
    local all = token('all', 'browse')
    p:says('call tidelock.session_open 1000' .. all, 7)
    p:says('call tidelock.session_open 1000', 0)
    local _, count = p:says('query tidelock.notable' .. all, 0, 'needs the role write, which the token all'):gsub('tidelock.session_open', '')
    assert.equal(1, count)
  end)

  it('is refused under runtime 9, with the remedy', function()
    start '--runtime 9'
    p:says('token add all --role read --role shop=browse', 2, 'the role browse needs runtime 10: upgrade all nodes')
    p:says('query tidelock.rows shop items' .. token('all', 'admin'), 0, 'teal')
  end)
end)
