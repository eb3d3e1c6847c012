-- `tidelock repl` on real nodes: from a pipe, with -e, and on a terminal.
local P, pty = require 'spec.support.processes', require 'spec.support.pty'

local SHOP = [[
return {
  name = 'shop', version = 1, state = { orders = { row = 'item count:int' }, things = 'map' },
  commands = {
    order = { args = 'who n:int item [count:int=1]', help = 'buy something',
      run = function(ctx, who, n, item, count) ctx.db.orders:put({ who, n }, { item = item, count = count }) end },
    fill = { args = 'n:int [bytes:int=1] [ttl:ms]',
      run = function(ctx, n, bytes, ttl) for i = 1, n do ctx.db.things:put(i, ('x'):rep(bytes), ttl and { ttl = ttl }) end end },
    deep = function(ctx)
      local value = 7
      for _ = 1, 31 do value = { value } end
      ctx.db.things:put('deep', value)
    end,
  },
}]]

local function quoted(text) return "'" .. text:gsub("'", "'\\''") .. "'" end

describe('tidelock repl', function()
  local p

  -- -> exit status, output
  local function lines(text, options) return p:run(('repl %s < %s'):format(options or '', p:write('lines', text .. '\n'))) end

  local function prints(text, wanted, status, options)
    local got, said = lines(text, options)
    assert.equal(wanted, said)
    assert.equal(status or 0, got)
  end

  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--cluster %s --machine examples/kv.lua --machine %s'):format(p.line, p:write('shop.lua', SHOP)))
    p:ready()
  end)
  teardown(function() p:close() end)

  it('takes the words of tidelock call, and JSON without quotes', function()
    prints([[
      kv.set a 'two words'    # a remark
      kv.get a
      tidelock call kv.set a {"b c": [1, "]"]}
      query kv.get a
      kv.set a "12"
      row kv.rows a
      kv.set a two\ "and a\thalf"
      row kv.rows a
      kv.set a "--nx"
      kv.get a
      kv.set --text a "[1]"
      row kv.rows a
      kv.del a --dry-run
      kv.exists a]], 'null\ntwo words\nnull\n{"b c":[1,"]"]}\nnull\n"12"\nnull\n"two and a\\thalf"\nnull\n--nx\nnull\n"[1]"\n'
      .. '{"answer":true,"events":[]}\n1\n')
    p:says([[repl -e 'kv.set a 1' -e 'kv.set a 2 --nx']], 6, 'null\nEXISTS: the key is taken')
  end)

  it('says what is wrong with a line, goes on, and ends with the code of the first failure', function()
    for line, wanted in pairs {
      ["kv.set a 'b"] = "the quote ' is not closed", ['kv.set a {"b": 1'] = 'the bracket { is not closed', ['kv.set a b\\'] = 'ends with \\',
      ['kv.set a "\\q"'] = 'text in double quotes', ['kv.set a -'] = 'reads standard input itself', ['kv.sett a'] = 'did you mean kv.set?',
      ['get a'] = 'did you mean kv.get?', ['rws'] = 'did you mean rows?', ['kv.rows'] = '`rows kv.rows`', ['row kv.rows'] = 'row takes',
      ['kv.get a --to 127.0.0.1:1'] = 'for a whole console', ['query kv.set a 1'] = 'is a command', ['row kv.rows {}'] = 'a key is a text',
      ['rows kv.rows --limit 0'] = 'from 1 to', ['more'] = 'no more rows', ['call'] = 'name a command', ['kv.set a 1 --nz'] = 'no option --nz',
    } do p:says('repl -e ' .. quoted(line), 2, wanted) end
    prints('rows kv.row\nnonsense\nkv.set b 1', 'NOT_FOUND: there is no map kv.row; did you mean kv.rows?\n'
      .. 'unknown word nonsense; `help` lists the words\nnull\n', 5)
    prints('kv.get none\nkv.set none 1', 'NOT_FOUND: there is no such key\n', 5, '--stop-on-error')
    prints('row kv.rows b\nrow kv.rows none\nrow\nquit\nrow', '{"key":"b","value":1}\n'
      .. '{"error":{"code":"NOT_FOUND","definite":true,"message":"kv.rows has no row \\"none\\""}}\n'
      .. '{"error":{"code":"BAD_REQUEST","message":"row takes MOUNT.MAP KEY [--field NAME]"}}\n', 5, '--json')
  end)

  it('survives lines of random marks', function()
    local marks = { '"', "'", '\\', '{', '}', '[', ']', ' ', ' ', '#', '-', '--', '.', '1', 'a', '\27', '\200', '--json', '--from', 'null' }
    local text = {}
    math.randomseed(1)
    for i = 1, 1000 do
      text[i] = ({ '', 'kv.get ', 'row kv.rows ', 'rows shop.orders ', 'help ', 'services ', 'query ' })[i % 7 + 1]
      for _ = 1, math.random(6) do text[i] = text[i] .. marks[math.random(#marks)] end
    end
    local _, said = lines(table.concat(text, '\n'))
    assert.is_nil(said:match 'bug: [^\n]*\n[^\n]*\n[^\n]*')
    assert.is_nil(said:find '[\27\200]')
  end)

  it('shows rows by key, prefix and range, in pages', function()
    lines 'shop.order anna 1 tea\nshop.order anna 2 mint --count 3\nshop.order annabel 1 sage\nshop.order bob 1 tea'
    prints('row shop.orders ["anna", 2]\nrow shop.orders ["anna", 2] --field count', '{"count":3,"item":"mint"}\n3\n')
    prints('rows shop.orders ["anna"] --field item', '["anna",1]   "tea"\n["anna",2]   "mint"\n')
    prints('rows shop.orders anna --field item --reverse --limit 2\nmore',
      '["annabel",1]   "sage"\n["anna",2]      "mint"\n`more` shows the next ones\n["anna",1]   "tea"\n')
    prints('rows shop.orders --from ["anna",2] --before bob --field count', '["anna",2]      3\n["annabel",1]   1\n')
    prints('rows shop.orders --from bob --before anna', 'no rows\n')
    prints('kv.set z 1\nkv.set "z\\u0000z" 2\nrows kv.rows ["z"]\nrows kv.rows z', 'null\nnull\nz   1\nz            1\n"z\\u0000z"   2\n')
    prints('rows shop.orders ' .. ('x'):rep(100000), 'no rows\n')
    p:says('repl -e services', 0, 'shop.order who n:int item [count:int=1]', 'buy something', 'shop.orders item count:int   4 rows')
    p:says("repl -e 'help kv.set' -e help", 0, 'kv.set key value:any [nx:flag] [ttl:ms]\n  store a value\n', 'rows MOUNT.MAP [PREFIX]')
  end)

  it('bounds a page by rows and bytes, hides rows that have run out, and shows the deepest value', function()
    prints('shop.fill 2500\nshop.deep\nrow shop.things deep', 'null\nnull\n' .. ('['):rep(31) .. '7' .. (']'):rep(31) .. '\n')
    assert.equal(2501, select(2, select(2, lines 'rows shop.things --limit 9999'):gsub('\n', '')))
    p:says([[query tidelock.rows shop things '{"limit":1001}']], 2, 'limit (1 to 1000)')
    lines 'shop.fill 5 100000'
    p:says([[query tidelock.rows shop things]], 0, '{"after":3,')
    p:says("repl -e 'shop.fill 1 1 1h' -e 'row shop.things 1'", 0, '"x"   expires 20')
    lines 'shop.fill 2500 1 1'
    p:wait('rows run out', function() return select(2, lines 'rows shop.things'):find '^deep ' end)
  end)

  it('lets no control character of a row out', function()
    local _, said = lines [[
      kv.set "e\u001b[2J\u009b" "\u001b]0;x\u0007\u009b\u007f\r"
      kv.get "e\u001b[2J\u009b"
      kv.get "e\u001b[2J\u009b" --json
      kv.list e
      rows kv.rows e
      kv.cas "e\u001b[2J\u009b" 1 2 --json
      kv.del "e\u001b[2J\u009b"]]
    assert.truthy(said:find('"e\\u001b[2J\\u009b"   "\\u001b]0;x\\u0007\\u009b\\u007f\\r"\n', 1, true), said)
    assert.is_nil(said:gsub('\n', ''):find '[%c\127\155]')
    assert.is_nil(p:says([[call --dry-run kv.cas b '"\u009b"' 2 --json]], 6):find '\155')
  end)

  it('lets no dry run change the node', function()
    p:says("repl -e 'tidelock.snapshot --dry-run'", 2, 'this request changes the node')
  end)

  it('shows rows to administrators, but not to deployers', function()
    local function token(name, role) return p:write(name, p:says(('token add %s --role %s'):format(name, role), 0):match 'tidelock_%x+') end
    p:says("repl -e 'kv.get b' -e 'rows kv.rows' --token-file " .. token('deployer', 'deploy'), 7, '1\nDENIED: this needs the role browse')
    p:says('query --live tidelock.rows kv rows --token-file ' .. p:path 'deployer', 2)
    p:says("repl -e 'row kv.rows b' --token-file " .. token('boss', 'admin'), 0, '1\n')
  end)

  it('completes, hints and remembers on a terminal, and Ctrl-C ends a line', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    lines 'kv.set colour teal\nkv.set "cold tea" é'
    local start = ('TIDELOCK_HISTORY=%s %s repl --to 127.0.0.1:%d'):format(p:path 'history', P.BIN, p.ports[1])
    local t = pty.start(p, start)
    finally(function() t:close() end)
    t:expect('', 'tidelock> ')
    t:expect('k\tg\t', 'the value of a key')
    t:expect('col\t', '"cold tea"   colour')
    t:expect('o\t\r', '\nteal\r\n', 'tidelock> ')
    t:expect('row\tx\127 sh\to\t["b\t--f\ti\t\r', '\n"tea"\r\n', 'tidelock> ')
    t:expect('kv.set colour red --n\t\r', 'EXISTS', 'tidelock> ')
    t:expect('kv.del ', 'remove a key')
    t:expect('z', 'z') -- Ctrl-C discards unread input, and would race with the read of it
    t:expect('\3', '^C', 'tidelock> ')
    t:expect('kv.get tidelock_' .. ('0f'):rep(32) .. '\r', 'NOT_FOUND', 'tidelock> ')
    t:expect(' kv.get secret\r', 'NOT_FOUND', 'tidelock> ')
    t:expect('kv.get "cold\t\r', '\né\r\n', 'tidelock> ')
    t:expect('\4', 'exit 0.')
    t:close()
    assert.equal('kv.get colour \nrow shop.orders ["bob",1] --field item \nkv.set colour red --nx \nkv.get "cold tea" \n', p:read 'history')
    assert.equal('600\n', select(2, P.sh('stat -c %a ' .. p:path 'history')))
    t = pty.start(p, start)
    t:expect('', 'tidelock> ')
    t:expect('\27[A\27[A\27[A\27[A\r', '\nteal\r\n', 'tidelock> ')
  end)

  it('says that an outcome is unknown, and outlives the leader', function()
    if not P.has_terminals() then return pending 'no pseudo-terminal can be made here' end
    local t = pty.start(p, ('TIDELOCK_HISTORY= %s repl --to 127.0.0.1:%d --timeout 50000'):format(P.BIN, p.ports[1]))
    finally(function() t:close() end)
    t:expect('', 'tidelock> ')
    t:expect('kv.incr n\r', '\n1\r\n', 'tidelock> ')
    P.pause(p.pids[1].pid)
    t:expect('kv.incr n\r', '\r\n')
    p:wait('the command is sent', function()
      return select(2, P.sh('cat /proc/net/tcp')):find((':%04X %%x+:%%x+ 01 %%x+:0*[1-9A-F]'):format(p.ports[1]))
    end)
    t:expect('\3', 'the outcome is unknown', 'tidelock> ')
    local status, said = lines('kv.get\nkv.incr n', '--timeout 100')
    assert.equal(4, status, said)
    p:stop(1, 'KILL')
    t:expect('kv.get n --timeout 100\r', 'NO_LEADER', 'tidelock> ')
    p:start(1, 'n1')
    t:expect('kv.get n\r', '\n1\r\n', 'tidelock> ')
  end)

  it('costs a node no library', function()
    assert.is_nil(select(2, P.sh(('cat /proc/%d/maps'):format(p.pids[1].pid))):find 'libedit')
  end)
end)
