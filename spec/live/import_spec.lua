-- tidelock import on three real nodes: at the leader and at a follower, and across every kind of interruption.
local P = require 'spec.support.processes'

local SERVICE = [[
return { name = 'shop', version = 1,
  state = { items = { row = 'name price:number [mail]', unique = { 'mail' } }, seen = 'map', notes = 'map' },
  commands = {
    see = { args = 'id:int [work:int] [pad]', run = function(ctx, id, work)
      if id < 0 then ctx.fail('NEGATIVE', 'no such id') end
      for _ = 1, work or 0 do end
      ctx.db.seen:add(id, 1)
      ctx.db.notes:put('user', ctx.user or 'nobody')
    end },
    clear = function(ctx) return ctx.db.seen:clear(ctx.all, { limit = 10000 }) + ctx.db.items:clear(ctx.all, { limit = 10000 }) end },
  queries = {
    item = { args = 'key', run = function(ctx, key) return ctx.db.items:get(key) end },
    by_mail = { args = 'mail', run = function(ctx, mail) return (ctx.db.items:one('mail', mail)) end },
    note = { args = 'key', run = function(ctx, key) return ctx.db.notes:get(key) or 'none' end },
    seen = function(ctx) return ctx.db.seen:len() .. ' ids, ' .. ctx.db.seen:sum() .. ' calls' end } }
]]

local p

local function address(id) return '127.0.0.1:' .. p.ports[id] end
local function leader() return tonumber(p:says('status --wait --up any', 0):match '(%d)  127%.0%.0%.1:%d+ +leader') end
local function seen() return (p:says('query shop.seen', 0):gsub('\n', '')) end

local function ids(from, to, suffix)
  local lines = {}
  for id = from, to do lines[#lines + 1] = id .. (suffix or '') .. '\n' end
  return table.concat(lines)
end

-- Begins an import from a named pipe, which stays open, and waits until some rows have arrived. -> the pipe
local function begin_from_pipe(words, text)
  P.sh(('rm -f %s; mkfifo %s'):format(p:path 'pipe', p:path 'pipe'))
  p:background(('import shop - --through see --format csv %s < %s'):format(words, p:path 'pipe'), 'import')
  local pipe = assert(io.open(p:path 'pipe', 'w'))
  pipe:write(text)
  pipe:flush()
  p:wait('the first batch', function() return seen() ~= '0 ids, 0 calls' end)
  return pipe
end

local function status_of_import()
  local status
  p:wait('the end of the import', function()
    local ok, text = pcall(p.read, p, 'import.status')
    status = ok and tonumber(text)
    return status
  end)
  return status
end

describe('tidelock import', function()
  local function start(id) p:start(id, 'n' .. id, ('--machine %s --cluster %s'):format(p:path 'shop.lua', p.line)) end
  setup(function()
    p = P.new(3)
    p:write('shop.lua', SERVICE)
    for id = 1, 3 do start(id) end
    p:ready()
  end)
  teardown(function() p:close() end)
  before_each(function()
    p:says('undeploy shop --yes', 0)
    p:says('deploy --yes ' .. p:path 'shop.lua', 0)
  end)

  it('is replayed in an incident', function()
    p:says('import shop --through see ' .. p:write('ids.csv', 'id\n' .. ids(1, 3)), 0)
    assert.not_matches('kind import', p:says('incident ' .. p:path 'incident.lua', 0))
    p:says('sim ' .. p:path 'incident.lua', 0)
  end)

  for _, role in ipairs { 'leader', 'follower' } do
    it('stores rows as put does, and names the line of a refused one, at a ' .. role, function()
      local to = ' --to ' .. address(role == 'leader' and leader() or leader() % 3 + 1)
      local import = 'import shop.items ' .. p:write('items.csv', 'key,name,price,mail\na,Ann,1.5,a@x\n\nb,Bob,2,a@x\n') .. to
      p:says(import .. ' --dry-run', 6, 'items.csv: line 4: ')
      p:says(import, 6, 'items.csv: line 4: ', 'nothing was imported')
      p:write('items.csv', 'key,name,price,mail\na,Ann,1.5,a@x\nb,Bob,two,b@x\n')
      p:says(import, 2, 'line 3, column 3: price')
      p:write('items.csv', 'key,name,price,mail\na,Ann,1.5,a@x\nb,Bob,2,b@x\n')
      p:says(import .. ' --dry-run', 0, 'would accept 2 rows')
      p:says(import, 0, 'imported 2 rows into shop.items, which had 0 and now has 2')
      p:says('query shop.item a', 0, '{"mail":"a@x","name":"Ann","price":1.5}')
      p:says('query shop.by_mail b@x', 0, 'b')
      p:says('call shop.clear', 0)
      p:says(import .. ' --json', 0, '{"ok":{"imported":2,"skipped":0},"index":')
      p:says('why shop.items a' .. to, 0, 'an import to shop.items')
      p:says('import shop.items - < /dev/null' .. to, 2, 'standard input: the input is empty')
      p:says('import shop.nix ' .. p:path 'items.csv' .. to, 5, 'shop.nix: there is no such map')
    end)
  end

  it('keeps the expiry of a row, and leaves out one that has expired', function()
    local file = p:write('notes.jsonl', '{"key":"old","value":"x","expires":1000}\n{"key":"new","value":"y","expires":4000000000000}\n')
    p:says('import shop.notes ' .. file, 0, 'now has 1')
    p:says([[query tidelock.rows shop notes]], 0, '{"expires":4000000000000,"key":"new","value":"y"}')
  end)

  it('reaches a live query', function()
    p:stream(("'http://%s/v1/shop/note?key=a&live'"):format(address(leader() % 3 + 1)), {
      { 'none', function() p:says('import shop.notes ' .. p:write('notes.csv', 'key,value\na,imported\n'), 0) end }, { 'imported' } })
  end)

  it('continues after a corrected line, and repeats no call', function()
    local import = 'import shop --through see ' .. p:write('ids.csv', 'id\n' .. ids(1, 1500) .. '-1\n')
    p:says(import, 1, 'NEGATIVE: ', 'line 1502: no such id', '1,000 records are imported')
    p:write('ids.csv', 'id\n1\n' .. ids(3, 1600))
    p:says(import, 6, '--restart')
    p:write('ids.csv', 'id\n' .. ids(1, 1600))
    p:says(import, 0, 'made 600 calls')
    p:says(import, 0, 'imported before')
    assert.equal('1600 ids, 1600 calls', seen())
    p:says('why shop.seen 1002', 0, 'an import to shop.see 1002')
    p:write('ids.csv', 'id\n2000\n')
    p:says(import, 6, '--restart')
    p:says(import .. ' --restart', 0, 'made 1 call of')
    assert.equal('1601 ids, 1601 calls', seen())
  end)

  it('begins again if the map has lost rows since an import stopped', function()
    local rows = 'key,name,price,mail\n1501k,x,1,a@x\n' .. ids(2, 1500, 'k,x,1,')
    local import = 'import shop.items ' .. p:write('items.csv', rows .. 'z,x,1,a@x\n')
    p:says(import, 6, '1,000 records are imported')
    p:says('call shop.clear', 0)
    p:write('items.csv', rows)
    p:says(import, 0, 'imported 1,500 rows')
  end)

  it('applies a batch that arrives twice once, and none at another position', function()
    local function batch(before, after) return ([=[call tidelock.import shop.see true '%s' %s '[[1]]']=]):format(before, after) end
    p:says(batch('', 'a'), 0)
    p:says(batch('', 'a') .. ' --to ' .. address(leader() % 3 + 1), 0)
    p:says(batch('a', 'b'), 0)
    p:says(batch('', 'a'), 6, 'CONFLICT')
    assert.equal('1 ids, 2 calls', seen())
  end)

  it('sends fewer calls at a time if they exceed the budget together, as the token that was shown', function()
    p:says(('token add anna --role shop=deploy > %s; true'):format(p:path 'token'), 0)
    p:says(('import shop --through see %s --token-file %s --to %s'):format(p:write('ids.csv', 'id,work\n' .. ids(1, 12, ',2000000')),
      p:path 'token', address(leader() % 3 + 1)), 0)
    assert.equal('12 ids, 12 calls', seen())
    p:says('query shop.note user', 0, 'anna')
    p:says('import shop --through see ' .. p:write('ids.csv', 'id,work\n20,1\n21,2000000000\n') .. ' --restart', 1, 'BUDGET', 'line 3')
  end)

  it('continues after Ctrl-C, from a snapshot', function()
    local text = 'id,pad\n' .. ids(1, 5000, ',' .. ('x'):rep(100))
    local pipe = begin_from_pipe('', text)
    P.sh('kill -INT -' .. p.begun[p:path 'import.status'])
    assert.equal(130, status_of_import())
    pipe:close()
    for id = 1, 3 do p:says('snapshot --to ' .. address(id), 0) end
    for id = 1, 3 do p:stop(id) end
    for id = 1, 3 do start(id) end
    p:says('import shop --through see - < ' .. p:write('ids.csv', text), 0, 'an earlier run imported the first')
    assert.equal('5000 ids, 5000 calls', seen())
  end)

  it('leaves each row once if the leader is killed halfway', function()
    local killed, pad = leader(), ',' .. ('x'):rep(100)
    local pipe = begin_from_pipe(('--to %s,%s'):format(address(killed), address(killed % 3 + 1)), 'id,pad\n' .. ids(1, 5000, pad))
    pipe:write(ids(5001, 10000, pad))
    p:stop(killed, 'KILL')
    pipe:write(ids(10001, 15000, pad))
    pipe:close()
    assert.equal(0, status_of_import(), p:read 'import.said')
    assert.equal('15000 ids, 15000 calls', seen())
    start(killed)
    p:says('log cat ' .. p:path('n' .. killed), 0, 'shop.see, 1000 records')
  end)
end)
