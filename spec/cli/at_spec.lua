-- `tidelock at` on the log of a real node: going through entries, stopping at lines, and that looking changes nothing.
local P, pty = require 'spec.support.processes', require 'spec.support.pty'

-- The specs name its lines.
local SHOP = [[
local PRICES = { tea = 3, mint = 5 }
local function cost(item, count)
  local price = PRICES[item]
  return price * count
end
local shop = { name = 'shop', version = 1, state = { orders = 'map' }, commands = {}, queries = {}, timers = {} }
function shop.commands.order(ctx, who, item, count)
  local order = { item = item, tags = { 'a', 'b\27[2J' } }
  if count < #item then order.total = cost(item, count) + cost(item, 0) end

  ctx.db.orders:put(who, order)
  return order.total
end
function shop.commands.odd(ctx, ...)
  local trap = setmetatable({}, { __index = function() ctx.id() end, __tostring = function() return '' .. ctx.random() end })
  local ring, many, list = { [1.5] = 0 / 0, [true] = cost, [{}] = ('x'):rep(5000) }, {}, { 3, 1, 2 }
  ring.ring = ring
  for i = 1, 2000 do many[i] = i end
  table.sort(list, function(a, b) return a < b end)
  ctx.db.orders:put('odd', { ctx.random(), ctx.id(), #many, trap.x })
  ctx.after(1, 'later', 7)
end
function shop.timers.later(ctx, n)
  ctx.db.orders:put('later', n)
end
function shop.commands.greedy(ctx)
  local n = 0
  ctx.db.orders:put('greedy', n)
  while true do n = n + #('x'):rep(100000 + n % 7):upper() end
end
function shop.queries.total(ctx, who)
  local order = ctx.db.orders:get(who)
  return order and order.total
end
return shop
]]

describe('tidelock at', function()
  local p, anna, bob, odd, greedy, deployed

  -- Waits for the seal, so that there is one between any two commands.
  local function call(words, status)
    local index = tonumber(p:says('call --json ' .. words, status or 0):match '"index":(%d+)')
    p:sealed()
    return index
  end

  -- lines: with ; between them -> output, exit status
  local function at(moment, lines)
    local status, said = p:run(('at %s < %s'):format(moment, p:write('lines', lines:gsub('; ', '\n') .. '\n')))
    return said, status
  end

  -- -> the places at which it stopped, and its output
  local function stops(moment, lines)
    local said, found = at(moment, lines), {}
    for line in said:gmatch '\n> +(%d+)  ' do found[#found + 1] = line end
    return table.concat(found, ' '), said
  end

  local function has(said, ...)
    for _, text in ipairs { ... } do assert.truthy(said:find(text, 1, true), text .. '\nis not in:\n' .. said) end
  end

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', SHOP)))
    p:ready()
    p:says('limits budget 200000', 0) -- most cases replay shop.greedy, which spends all of it
    anna, bob, odd = call 'shop.order anna tea 2', call 'shop.order bob mint 1', call 'shop.odd 1 two'
    p:wait('the timer', function() return p:run "repl -e 'row shop.orders later'" == 0 end)
    greedy = call('shop.greedy', 1)
    call 'shop.order anna mint 3'
    P.sh('mkdir ' .. p:path 'v2')
    p:says('deploy ' .. p:write('v2/shop.lua', (SHOP:gsub('version = 1', 'version = 2'):gsub('return shop\n$',
      "shop.migrate = { [shop.version] = function(ctx, from)\n  ctx.db.orders:put('from', from)\nend }\n%0"))), 0)
    p:sealed()
    deployed = tonumber(at('last', 'where'):match 'after entry (%d+)')
  end)
  teardown(function() p:close() end)

  it('answers as the state was, changes nothing, and has the digest of the cluster', function()
    assert.equal('6\nnull\nanna   6\n', at(anna, 'shop.total anna; shop.total bob; rows shop.orders --field total'))
    local said, status = at(anna, 'shop.order anna tea 1; shop.order anna tea 1 --dry-run; shop.total anna; where')
    has(said, 'the past cannot be changed', '{"answer":3,"events":[]}\n6\nafter entry ' .. anna, ', as in the cluster\n')
    assert.equal(2, status)
    has(p:says('status --json', 0), (at('last', 'digest'):match 'digest (%x+)'))
    has(at(anna .. ' --data ' .. p:path 'n1', 'where'), (said:match 'digest %x+'))
    local time = at(greedy, 'entry'):match 'time +(%S+)'
    has(at(time, 'where'), 'after entry ' .. greedy .. ',')
    p:says("at last -e 'tidelock.limits quota 5'", 2, 'the past cannot be changed')
    p:says('at 99999 -e where', 5, 'there is no entry 99999 yet')
    p:says('at noon', 2, 'noon is no moment')
    p:says('at', 2, 'name a moment')
  end)

  it('gives the first entry the time at which the cluster began', function()
    local said = at('first', 'where; entry')
    has(said, 'after entry 1, at 2')
    assert.falsy(said:find '1970%-', said)
  end)

  it('says that no service exists yet at the first entry', function()
    has(at('first', 'break shop.lua:10'), 'no service exists yet at this entry: go forward')
  end)

  it('goes forward and back, and says what each entry did', function()
    local said = at(anna, 'forward; back; shop.total bob; go ' .. greedy .. '; forward; back 99999; go first; forward 2')
    has(said, ('entry %d: shop.order ["bob","mint",1]\n  answer  5\n  row     shop.orders bob: (no row) -> {"item":"mint",'):format(bob),
      '"total":5}   shop.lua:11\nentry ' .. anna, 'shop.lua:11\nnull\n', '  refused BUDGET: shop.lua:29', '"total":6} -> {"item":"mint"',
      'the past begins with entry 1', '\nentry 1: configuration', ': runtime ')
    has(at(bob .. ' --json', 'entry'), '{"entry":{"answer":5,"index":' .. bob, '"key":"bob","line":"shop.lua:11","map":"shop.orders"}]')
    assert.equal(5, select(2, at('last', 'forward')))
  end)

  it('passes over seals, unless one is named by its index', function()
    has(at(anna, 'forward 2; where; back 2; where'), 'after entry ' .. odd .. ',', 'after entry ' .. anna .. ',')
    has(at('last', 'entry'), ('entry %d: deploy'):format(deployed))
    has(at(deployed + 1, 'entry'), 'seal of entry ' .. deployed)
  end)

  it('keeps a dry run out of what the entries around it did', function()
    local dry = 'shop.order carl tea 1 --dry-run; '
    assert.equal(at(anna, 'entry; forward; entry; where'), (at(anna, dry .. 'entry; ' .. dry .. 'forward; ' .. dry .. 'entry; where')
      :gsub('{"answer":3,"events":%[%]}\n', '')))
  end)

  it('steps into, over and out of functions, and stops once in a line', function()
    assert.equal('8 9 3 4 3 4 11 12', (stops(anna - 1, ('step; '):rep(9))))
    assert.equal('8 9 11 12', (stops(anna - 1, ('next; '):rep(5))))
    assert.equal('3 11', (stops(anna - 1, 'break shop.lua:3; continue; delete; finish')))
    assert.equal('9 9 9', (stops(anna - 1, 'break shop.lua:9; c; c; c; c')))
    assert.matches('^18 19 19 19[ 19]* 20 ', (stops(odd - 1, 'break shop.lua:18; c; ' .. ('s; '):rep(9)))) -- each call of the comparison
    has(at(anna - 1, 'step; finish; shop.total anna'), 'answer  6\n', 'shop.lua:11\n6\n')
    has(at(anna, 'break shop.lua:10; break shop.lua:99; break kv.lua:1; locals; delete; continue'), 'breakpoint shop.lua:11\n',
      'no function of shop.lua has code from line 99 on', 'there are: shop.lua', 'no line is stopped', 'no line stopped up to the last entry')
  end)

  it('stops in timers, migrations and queries, and leaves a stopped entry either way', function()
    has(at(odd, 'break shop.lua:24; continue; locals'), ': due\nshop.lua:24', 'n = 7\n')
    has(at(deployed - 1, 'step; locals'), ">   36    ctx.db.orders:put('from', from)", 'from = 1\n')
    has(at(bob, 'break shop.lua:33; shop.total bob; print order.total; continue; where'), 'shop.total ["bob"]\nshop.lua:33',
      '\n5\n5\nafter entry ' .. bob)
    has(at(anna, 'break shop.lua:12; c; row shop.orders bob --field total; shop.total bob; back; shop.total bob; c; forward; shop.total bob'),
      '\n5\nBAD_REQUEST: a line is stopped', 'shop.lua:11\nnull\n', 'shop.lua:11\n5\n')
  end)

  it('shows locals, upvalues, the stack and the source', function()
    has(at(anna - 1, 'break shop.lua:4; c; locals; upvalues; stack; frame 2; print order.tags[2]; print ctx.index; print no; print 1+1; list'),
      'item = "tea"\ncount = 2\nprice = 3\nPRICES = { mint = 5, tea = 3 }\n> 1  shop.lua:4   cost\n  2  shop.lua:9   the function of line 7\n',
      '"b\\x1b[2J"\n' .. anna .. '\n', 'sees no variable no', 'it runs no Lua', '*    4    return price * count\n', '>    9    if count')
    has(at(odd - 1, 'break shop.lua:20; c; locals; print ring; print many; print many[2000]; print trap.x'), 'trap = {}\n',
      'list = { 1, 2, 3 }\n... = 1\n... = "two"\n', '[1.5] = <nan>,\n  ring = <cycle>,\n  [true] = <function shop.lua:2>,\n  [<table>] = "xx',
      'x"... (5000 bytes)', '  1000,\n  <1000 more>\n}\n2000\nnil\n')
  end)

  it('computes the same digests and budgets, whatever is looked at in each line', function()
    local look = 'locals; upvalues; stack; print trap; print trap.x; print ring; print ctx.now; rows shop.orders; services; list; '
    local function results(said)
      local found = {}
      for one in said:gmatch '\n  budget  %d+ spent\nafter entry [^\n]*\ndigest %x+, as in the cluster\n' do found[#found + 1] = one end
      return found
    end
    local plain, stopped = {}, { 'break shop.lua:19; ' }
    for number in at(anna - 1, ('forward; '):rep(deployed - anna + 1)):gmatch 'entry (%d+): ' do
      local index = tonumber(number)
      plain[#plain + 1] = 'forward; entry; where; '
      stopped[#stopped + 1] = ('step; ' .. look):rep(index == odd and 12 or 1) .. ('go %d; entry; where; '):format(index)
    end
    local said = at(anna - 1, table.concat(stopped))
    has(said, 'ring = <cycle>', '>   27    local n = 0')
    assert.equal(#plain, #results(said), said)
    assert.same(results((at(anna - 1, table.concat(plain)))), results(said))
    -- A host without any hook of the debugger spends as much.
    p:write('spent.lua', [[
      local m = assert(require 'tools.replay.past'.open { data = arg[1] })
      local before, after = m:machine_at(arg[2] - 1), m:machine_at(arg[2] + 0)
      io.write(('budget  %.0f spent'):format(after:spent() - before:spent()))]])
    for _, index in ipairs { odd, greedy } do has(said, p:says(('run %s %s %d'):format(p:path 'spent.lua', p:path 'n1', index), 0)) end
  end)

  it('completes files and variables on a terminal', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local t = pty.start(p, ('TIDELOCK_HISTORY= %s at %d --data %s'):format(P.BIN, anna - 1, p:path 'n1'))
    finally(function() t:close() end)
    t:expect('', ('at %d> '):format(anna - 1))
    t:expect('bre\t\t11\r', 'breakpoint shop.lua:11')
    t:expect('cont\t\r', ('at %d shop.lua:11> '):format(anna))
    t:expect('print o', '\27')
    t:expect('\3', '^C', 'shop.lua:11> ')
    t:expect('print or\t.to\t\r', '\n6\r\n', 'shop.lua:11> ')
    t:expect('\4', 'exit 0.')
  end)
end)
