-- Starts the clusters for logins.mjs: two on two ports of one host, and then a third at the address of the first.
local P = require 'spec.support.processes'

local SHOP = [[return { name = 'shop', version = 1, state = { items = 'map', secrets = 'map' }, commands = {
  fill = function(ctx) ctx.state.items.hat, ctx.state.secrets.stripe = '%s', 'HIDDEN' end } }]]

---@param browser 'Chromium'|'Firefox'
return function(browser)
  local one, two = P.new(1), P.new(1)

  -- Starts a cluster -> a token for each role. With any, it admits nobody without a token.
  local function start(p, colour, ...)
    p:start(1, colour, ('--machine %s --cluster %s'):format(p:write('shop.lua', SHOP:format(colour)), p.line))
    p:ready()
    p:says('call shop.fill', 0)
    if not ... then return end
    local tokens = {}
    for i, role in ipairs { ... } do tokens[i] = p:says(('token add %s --role %s'):format(role, role), 0):match 'tidelock_%x+' end
    p:says('token add boss --role admin', 0)
    p:says('token add anonymous --role none', 0)
    return table.concat(tokens, ' ')
  end

  local ok, why = pcall(function()
    local tokens = start(one, 'teal', 'read', 'browse') .. ' ' .. start(two, 'plum', 'browse')
    two.binary = 'node'
    two:background(('spec/live/page/logins.mjs %s %d %d %s %s'):format(browser, one.ports[1], two.ports[1], tokens, os.getenv('SHOTS') or ''),
      'browser')
    two.binary = P.BIN
    local function read(name) return io.open(two:path(name)) and two:read(name) or '' end
    local function await(text)
      local function has_ended() return read 'browser.status' ~= '' or text and read 'browser.said':find(text, 1, true) end
      for _ = 1, 5 do pcall(two.wait, two, 'the browser', has_ended) end -- outlasts the browser's own waits
    end
    await 'replace the first cluster'
    one:stop(1)
    start(one, 'sand')
    await()
    assert(read 'browser.status' == '0\n', read 'browser.said')
  end)
  one:close()
  two:close()
  assert(ok, why)
end
