-- `tidelock export` on a real node, and the conversion of cells in both directions.
-- Needs: tools
local P, seeds, ffi = require 'spec.support.processes', require 'spec.support.seeds', require 'ffi'

ffi.cdef 'int setxattr(const char *path, const char *name, const char *value, size_t size, int flags);'

local SHOP = [=[
local shop = { name = 'shop', version = %d, commands = {}, state = { %s free = 'map',
  items = { row = 'name [price:number] [count:int] [sold:bool] [tags[]]', index = { name = 'name' } } } }
function shop.commands.fill(ctx)
  ctx.db.items:put('a', { name = '=1+1', price = 1.5, tags = { 'x', 'y' } }, { expires = 2 ^ 42 })
  ctx.db.items:put('7', { name = 'Zoë, "Z"', sold = false })
  ctx.db.free:put({ 'eu', 7 }, '\255')
  ctx.db.free:put(true, ctx.map())
  ctx.db.old:put(1, 0.1) -- check: as it is
end
function shop.commands.id(ctx) return ctx.id() end
function shop.commands.bytes(ctx) ctx.db.items:put('bytes', { name = '\255' }) end
%s
return shop
]=]

local ITEMS = '{"key":"7","value":{"name":"Zoë, \\"Z\\"","sold":false}}\n'
  .. '{"key":"a","value":{"name":"=1+1","price":1.5,"tags":["x","y"]},"expires":4398046511104}\n'

describe('tidelock export', function()
  local p, filled

  local function deploy(version, maps, more, options)
    p:says(('deploy %s %s'):format(p:write('shop.lua', SHOP:format(version, maps, more or '')), options or ''), 0)
  end

  setup(function()
    p = P.new(1)
    local source = SHOP:format(1, "old = 'map', copy = 'map', sheet = 'map', again = 'map', large = 'map',", '')
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', source)))
    p:ready()
    filled = p:says('call --json shop.fill', 0):match '"index":(%d+)'
  end)
  teardown(function() p:close() end)

  it('writes JSON Lines, or CSV by the name of the file', function()
    assert.equal(ITEMS, p:says('export shop.items', 0))
    assert.equal('', p:says('export shop.copy', 0))
    p:says('export shop.items -o ' .. p:path 'items.csv', 0)
    assert.equal('key:text,count,name,price,sold,tags,$expires\r\n7,,"Zoë, ""Z""",,false,,\r\n'
      .. 'a,,\'=1+1,1.5,,"[""x"",""y""]",4398046511104\r\n', p:read 'items.csv')
  end)

  it('writes what import reads back', function()
    local rows = p:says('export shop.free', 0)
    assert.equal('{"key":true,"value":{}}\n{"key":["eu",7],"value":{"$base64":"/w=="}}\n', rows)
    p:says('import shop.copy ' .. p:write('free.csv', p:says('export shop.free --format csv', 0)), 0)
    assert.equal(rows, p:says('export shop.copy', 0))
  end)

  it('writes an empty map as JSON that import accepts', function()
    p:says('export shop.again --format json -o ' .. p:path 'empty.json', 0)
    p:says('import shop.again ' .. p:path 'empty.json', 0, 'imported 0 rows')
  end)

  it('says what a file contains if its ending promises another format', function()
    for _, name in ipairs { 'x.json', 'x.TSV', 'x.xlsx' } do
      p:says('export shop.items -o ' .. p:path(name), 0, name .. ' contains JSON Lines')
      assert.equal(ITEMS, p:read(name))
    end
    p:says('export shop.items --format spreadsheet -o ' .. p:path 'x.xlsx', 0, 'contains CSV')
    for _, name in ipairs { 'x.jsonl', 'x.csv', 'x.tmp', 'x' } do assert.equal('', p:says('export shop.items -o ' .. p:path(name), 0)) end
    assert.equal('', p:says('export shop.items --format json -o ' .. p:path 'x.json', 0))
    assert.equal('[\n' .. ITEMS:gsub('\n', ',\n', 1) .. ']\n', p:read 'x.json')
    assert.equal('[\n]\n', p:says('export shop.sheet --format json', 0))
    p:says('export shop.items --json', 2, '-o FILE')
  end)

  it('marks text for a spreadsheet, and import removes the marks', function()
    local rows, lines = {}, { '\239\187\191key,value,$marked' }
    for i, case in ipairs { { '"02134"', "'02134" }, { '"1234567890123456789"', "'1234567890123456789" }, { '"MARCH1"', "'MARCH1" },
      { '"=1+1"', "'=1+1" }, { '"Wahr"', "'Wahr" }, { [["'x"]], "''x" }, { '"Zoë"', 'Zoë' }, { '90210', '90210' } } do
      local key = string.char(96 + i)
      rows[i], lines[i + 1] = ('{"key":"%s","value":%s}\n'):format(key, case[1]), ('%s,%s,'):format(key, case[2])
    end
    p:says('import shop.sheet ' .. p:write('sheet.jsonl', table.concat(rows)), 0)
    p:says('export shop.sheet --format spreadsheet -o ' .. p:path 'sheet.csv', 0)
    assert.equal(table.concat(lines, '\r\n') .. '\r\n', p:read 'sheet.csv')
    p:says('import shop.again ' .. p:path 'sheet.csv', 0)
    assert.equal(table.concat(rows), p:says('export shop.again', 0))
  end)

  it('is followed by ids above the imported keys', function()
    local import = 'import shop.again ' .. p:write('ids.json', '[\n{"key":500,"value":1}\n]\n')
    p:says(import .. ' --dry-run', 0, 'ctx.id() of shop would continue after 500')
    p:says(import .. ' --json', 0, 'ctx.id() of shop now continues after 500', '"last_id":500')
    assert.equal('501\n', p:says('call shop.id', 0))
    assert.not_matches('ctx.id', p:says(import, 0))
  end)

  it('reads a backup without a cluster', function()
    local backup = p:path 'shop.snapshot'
    local index = p:says('backup --json ' .. backup, 0):match '"index":%d+'
    local offline = ('TIDELOCK_TO=, %s 2> /dev/null export shop.items --unmigrated --from'):format(p.binary)
    assert.same({ 0, ITEMS }, { P.sh(offline .. ' ' .. backup) })
    assert.same({ 0, ITEMS }, { P.sh(('cat %s | %s -'):format(backup, offline)) })
    local from = 'export shop.items --from '
    p:says(from .. backup .. ' --json -o ' .. p:path 'from.csv', 0, index .. '}')
    assert.equal(p:says('export shop.items --format csv', 0), p:read 'from.csv')
    p:says('export shop.none --from ' .. backup, 5, 'no map shop.none in this backup')
    p:says(from .. p:path 'none', 5, 'none')
    p:says(from .. backup .. ' -o ' .. p:path './shop.snapshot', 2, 'would overwrite the backup')
    p:says(from .. '- -o ' .. backup .. ' < ' .. backup, 2, 'would overwrite the backup')
    p:says(from .. backup .. ' --at 1', 2, 'cannot be combined')
    assert.not_matches('"key"', p:says(from .. p:write('short', p:read 'shop.snapshot':sub(1, -9)), 1))
  end)

  it('replaces a regular file, and keeps its mode and owner', function()
    local path = p:write('replaced', 'before')
    local function owner_and_mode() return select(2, P.sh('stat -c %u:%g:%a ' .. path)) end
    P.sh(('chmod 640 %s; chown 12:34 %s 2>&1'):format(path, path)) -- only root can change the owner
    local function inode() return select(2, P.sh('stat -c %i ' .. path)) end
    local before, old_inode = owner_and_mode(), inode()
    p:says('export shop.items -o ' .. path, 0)
    assert.same({ ITEMS, before }, { p:read 'replaced', owner_and_mode() })
    assert.not_equal(old_inode, inode())
    os.remove(path)
    p:run('export shop.items -o ' .. path, 'umask 002; ')
    assert.matches(':600', owner_and_mode())
  end)

  it('writes in place through links, and if it cannot create a second file', function()
    for _, link in ipairs { 'ln -sf', 'ln -f' } do
      P.sh(('%s %s %s'):format(link, p:write('target', 'before'), p:path 'link'))
      p:says('export shop.items -o ' .. p:path 'link', 0)
      assert.equal(ITEMS, p:read 'target')
    end
    local longest = ('n'):rep(255)
    p:says('export shop.items -o ' .. p:path(longest), 0)
    assert.equal(ITEMS, p:read(longest))
  end)

  it('gives the rows to a caller that holds the file open', function()
    local path = p:write('held', 'before')
    local held = assert(io.open(path))
    finally(function() held:close() end)
    p:says('export shop.items -o ' .. path, 0)
    assert.equal(ITEMS, held:read '*a')
  end)

  it('neither drops the ACL of a file, nor gives it that of its directory', function()
    -- user::rw-, user:0:r--, group::---, mask::r--, other::---
    local acl = '\2\0\0\0' .. ('\1\0\6\0ID\2\0\4\0ID\4\0\0\0ID\16\0\4\0ID\32\0\0\0ID'):gsub('ID', '\0\0\0\0')
    local function set_acl(path, kind) return ffi.os == 'Linux' and ffi.C.setxattr(path, 'system.posix_acl_' .. kind, acl, #acl, 0) == 0 end
    P.sh('mkdir ' .. p:path 'shared')
    local with, without = p:write('acl', 'before'), p:write('shared/plain', 'before')
    if P.BIN:find 'posix' or not (set_acl(with, 'access') and set_acl(p:path 'shared', 'default')) then return pending 'needs Linux ACLs' end
    for path, has_acl in pairs { [with] = true, [without] = false } do
      p:says('export shop.items -o ' .. path, 0)
      assert.equal(has_acl, select(2, P.sh('ls -l ' .. path)):sub(11, 11) == '+', path)
    end
  end)

  it('leaves no second file if a signal stops it', function()
    if P.sh 'strace -o /dev/null true 2>&1' ~= 0 then return pending 'needs strace' end
    local stopped = 'strace -e trace=fchown -e inject=fchown:signal=TERM %s export shop.items --to 127.0.0.1:%d -o %s 2>&1'
    local path = p:write('stopped', 'before')
    assert.matches('killed by SIGTERM', (select(2, P.sh(stopped:format(p.binary, p.ports[1], path)))))
    assert.same({ 0, path .. '\n' }, { P.sh('ls ' .. path .. '*') })
  end)

  it('overwrites a file on a full disk only if the rows fit in its place', function()
    local script = 'mkdir -p $1 && mount -t tmpfs -o size=4k none $1 && echo before > $1/rows'
    local function on_full_disk(more) return P.sh(("unshare -rm sh -c '%s%s' sh %s 2>&1"):format(script, more, p:path 'full')) end
    if on_full_disk '' ~= 0 then return pending 'needs a mount namespace' end
    local function export(map)
      local command = '; %s export shop.%s --to 127.0.0.1:%d -o $1/rows; echo $?; ls $1; cat $1/rows'
      return (select(2, on_full_disk(command:format(p.binary, map, p.ports[1]))))
    end
    p:says('import shop.large ' .. p:write('large.csv', 'key,value\na,' .. ('x'):rep(70000)), 0)
    assert.matches('is unchanged.*\n1\nrows\nbefore\n$', export 'large')
    assert.equal('0\nrows\n' .. ITEMS, export 'items')
  end)

  it('leaves the file alone if CSV cannot hold a row, and reports a failed write', function()
    p:says('call shop.bytes', 0)
    p:says('export shop.items -o ' .. p:write('kept.csv', 'before'), 1, 'the row "bytes"', 'JSON Lines')
    assert.equal('before', p:read 'kept.csv')
    p:says('export shop.items -o /dev/full', 1, 'is incomplete')
  end)

  it('reads a past state, also of a removed map', function()
    assert.equal(ITEMS, p:says('export shop.items --at ' .. filled, 0))
    deploy(2, '', '', '--drop old --drop copy --drop sheet --drop again --drop large')
    p:says('export shop.old', 5, 'there is no map shop.old', '--at')
    local export = ('export shop.old --at %s -o %s'):format(filled, p:path 'old.csv')
    p:says(export, 6, 'shop had version 1 then, and has version 2 now', '--unmigrated')
    assert.is_nil(io.open(p:path 'old.csv'))
    p:says(export .. ' --unmigrated', 0)
    assert.equal('key:number,value\r\n1,0.1\r\n', p:read 'old.csv')
  end)

  it('needs --unmigrated for a backup of another version, or if no cluster tells the current one', function()
    p:says(('backup %s --at %s'):format(p:path 'first.snapshot', filled), 0)
    local export = 'export shop.items --from ' .. p:path 'first.snapshot'
    assert.not_matches('"key"', p:says(export, 6, 'shop had version 1 then, and has version 2 now', '--unmigrated'))
    local stopped = P.new(1)
    finally(function() stopped:close() end)
    p:says(export .. ' --to 127.0.0.1:' .. stopped.ports[1], 6, 'its current version cannot be read', '--unmigrated')
    assert.equal(ITEMS, p:says(export .. ' --unmigrated', 0))
  end)

  it('refuses a state in the middle of a migration', function()
    local before = p:sealed()
    deploy(3, "steps = 'map',", "shop.migrate = { [shop.version] = function(ctx) return ctx.db.steps:add('n', 1) < 3 and 'more' or nil end }")
    assert.falsy(p:says('export shop.items --at ' .. before + 1, 1, 'shop is being migrated'):find '"key"')
    p:says('export shop.steps', 0, '{"key":"n","value":3}')
  end)

  it('converts rows with upgrade_row', function()
    deploy(4, '', "function shop.upgrade_row(map, key, value) assert(map == 'items', 'no way') value.count = 3 return value end",
      '--drop steps')
    p:says('export shop.items', 0, '{"key":"7","value":{"count":3,')
    assert.falsy(p:says('export shop.free', 1, 'a row cannot be read: {"key":true', 'no way'):find '"value"')
  end)
end)

describe('--at at a node without a leader', function()
  local p
  setup(function() p = P.new(2) end)
  teardown(function() p:close() end)

  it('has its warning in the result of --json', function()
    local words = ('--cluster %s --machine %s'):format(p.line, p:write('shop.lua', SHOP:format(1, '', '')))
    for id = 1, 2 do p:start(id, 'n' .. id, words) end
    p:ready()
    p:transfer(1)
    p:says('call shop.bytes', 0)
    p:stop(2, 'KILL')
    local at = (' --at "0s ago" --json --to 127.0.0.1:%d'):format(p.ports[1])
    p:says('backup ' .. p:path 'b.snapshot' .. at, 0, '"warning":"node 1 ', 'newer entries may exist')
    p:says('export shop.items -o ' .. p:path 'items.jsonl' .. at, 0, '"format":"jsonl"', '"warning":"node 1 ')
  end)
end)

describe('cells', function()
  local p
  setup(function() p = P.new(1) end)
  teardown(function() p:close() end)

  it('round-trip through CSV and JSON Lines', function()
    p:says('run spec/cli/data/round_trip.lua ' .. seeds.some(10000), 0, ' maps, ')
  end)

  it('are converted by the schema, and never guessed', function()
    p:says('run spec/cli/data/cells.lua', 0, 'all cases pass')
  end)

  it('are the same whether C or Lua packs them', function()
    p:says('run spec/cli/data/packed_lines.lua ' .. seeds.some(5000), 0, 'all are the same')
  end)
end)
