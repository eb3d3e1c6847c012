-- What the data browser asks of a node: rows by index, a row's history, and the last deploy error.
local P = require 'spec.support.processes'

local SHOP = [=[
local version = %d
return { name = 'shop', version = version, state = { items = { row = '[tags:any[]] [city:any] [floor:any] ...',
  index = { tag = 'tags[]', place = { 'city', 'floor' } } } }, migrate = version > 1 and { [2] = function() %s end } or nil,
  commands = { put = { args = 'key:any row:any [ttl:ms]',
    run = function(ctx, key, row, ttl) ctx.db.items:put(key, row, ttl and { ttl = ttl }) end } } }]=]

describe('for the data browser, a node', function()
  local p

  local function rows(options, code) return p:says(("query tidelock.rows shop items '%s'"):format(options), code or 0) end
  local function keys(options) return (rows(options):gsub('.-"key":"(%a)"', '%1'):match '^%a*') end

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('shop.lua', SHOP:format(1, '')), p.line))
    p:ready()
    p:says('repl < ' .. p:write('lines', [[
      shop.put a {"tags":["red","rare"],"city":"Oslo","floor":2}
      shop.put b {"tags":["red"],"city":"Oslo","floor":1}
      shop.put c {"tags":["reddish"],"city":"Bern","floor":1}
      shop.put d {"tags":["red"]} 1
      shop.put ["--to",1] {"n":1}
      shop.put ["--to",1] {"n":2}
    ]]), 0)
  end)
  teardown(function() p:close() end)

  it('names the indexes of a map, and selects rows by them', function()
    p:says('query tidelock.code shop interface', 0,
      '"items":{"index_fields":{"place":["city","floor"],"tag":["tags"]},"indexes":["place","tag"],')
    p:wait('d expires', function() return keys '{"by":"tag"}' == 'aabc' end)
    assert.equal('ab', keys '{"key":"red","by":"tag"}')
    assert.equal('cba', keys '{"by":"tag","prefix":"red","reverse":true}')
    assert.equal('ba', keys '{"by":"place","key":"Oslo"}')
    assert.equal('cb', keys '{"by":"place","before":["Oslo",2]}')
    assert.equal('{"rows":[{"by":["Oslo",2],"key":"a"}]}\n', rows '{"by":"place","from":["Oslo",2],"keys_only":true}')
    assert.truthy(rows('{"by":"colour"}', 5):find 'no such index')
    rows('{"by":1}', 2)
    rows('{"by":"tag","after":1}', 2)
  end)

  it('continues a page between rows with the same index key', function()
    for reverse, wanted in pairs { ['false'] = 'b', ['true'] = 'a' } do
      local options = ('{"by":"place","key":"Oslo","limit":1,"reverse":%s'):format(reverse)
      assert.equal(wanted, keys(options .. '}'))
      assert.equal(wanted == 'a' and 'b' or 'a', keys(options .. ',' .. rows(options .. '}'):match '^{(.*),"rows"' .. '}'))
    end
    local after = rows '{"by":"tag","key":"red","limit":1}':match '^{(.*),"rows"'
    assert.equal('b', keys('{"by":"tag","key":"red","limit":1,' .. after .. '}'))
  end)

  it("answers with a row's history, and refuses a bad question", function()
    local said = p:says([[query --timeout 60000 tidelock.why shop items '["--to",1]']], 0,
      '"before":{"n":1},"after":{"n":2}', 'shop.lua:5', '{"searched":')
    local older = p:says([[query --timeout 60000 tidelock.why shop items '["--to",1]' ]] .. said:match '"index":(%d+)', 0,
      '"before":null,"after":{"n":1}')
    assert.is_nil(older:find('{"n":2}', 1, true))
    p:says('query --timeout 60000 tidelock.why shop nothing a', 0, 'there is no map shop.nothing')
    p:says([[query tidelock.why '"--to"' items a]], 2, 'tidelock.why takes')
    p:says('query tidelock.why shop items', 2, 'tidelock.why takes')
  end)

  it('cuts a history at 1 MiB, and then takes the next search', function()
    for _, letter in ipairs { 'x', 'y', 'z' } do
      p:says('repl < ' .. p:write('lines', ('shop.put large {"text":"%s"}'):format(letter:rep(300000))), 0)
    end
    local said = p:says('query --timeout 60000 tidelock.why shop items large', 0)
    assert.equal(1, select(2, said:gsub('{"index":', '')))
    assert.truthy(said:find '"after":{"text":"z+"}}]}\n+$')
    p:says('query --timeout 60000 tidelock.why shop items a', 0, '{"searched":')
  end)

  it('refuses a history if a copy of the state would not fit into its memory #long', function()
    local small = P.new(1)
    finally(function() small:close() end)
    small.binary = 'env TIDELOCK_MEMORY_BYTES=268435456 ' .. P.BIN
    small:start(1, 'n1', '--machine spec/live/page/shop.lua --cluster ' .. small.line)
    small.binary = P.BIN
    small:ready()
    for last = 2000, 140000, 2000 do
      small:says(('call shop.fill %d %d'):format(last - 1999, last), 0)
      if last == 80000 then small:says('query tidelock.why shop items 7 --timeout 60000', 0, '{"searched":') end
    end
    assert.matches('TOO_LARGE: this node has no memory', (select(2, small:run 'query tidelock.why shop items 7')))
  end)

  it('gives a deploy error as a string, even if its message is not UTF-8', function()
    assert.are_not.equal(0, (p:run('deploy ' .. p:write('shop.lua', SHOP:format(2, [[error 'bad key \255']])))))
    p:says('query tidelock.status', 0, [[shop.lua:3: bad key \\xff]])
  end)

  it('shows the last deploy error to the readers of that service, until a deploy succeeds', function()
    local function status(role)
      local token = p:says(('token add %s --role %s=read'):format(role, role), 0):match 'tidelock_%x+'
      return p:says('query tidelock.status --token-file ' .. p:write('token', token), 0)
    end
    assert.are_not.equal(0, (p:run('deploy ' .. p:write('shop.lua', SHOP:format(2, "error 'secret'")))))
    assert.truthy(status 'shop':find '"deploy_error":{.-"message":"[^"]*shop.lua:3: secret[^"]*","mount":"shop"}')
    assert.is_nil(status 'other':find 'secret')
    p:says('deploy ' .. p:write('shop.lua', SHOP:format(2, '')), 0)
    assert.is_nil(p:says('query tidelock.status', 0):find 'deploy_error')
  end)
end)
