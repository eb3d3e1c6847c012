-- tidelock import of files as other programs write them, on one real node.
local P = require 'spec.support.processes'

local SERVICE = [=[
return { name = 's', version = 1,
  state = { m = 'map', typed = { row = 'name [n:number] [tags[]] [at:ms] [address.city]' },
    mails = { row = 'mail role:text=user', unique = { 'mail' } } },
  commands = {
    clear = function(ctx) ctx.db.m:clear(ctx.all, { limit = 20000 }) ctx.db.typed:clear(ctx.all) ctx.db.mails:clear(ctx.all) end,
    count = { args = 'name', run = function(ctx, name) ctx.db.m:add(name, 1) end } },
  queries = { rows = function(ctx, map) return ctx.db[map]:list { keys = ctx.all, row = function(key, row) return { key, row } end } end } }
]=]

describe('tidelock import', function()
  local p
  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('s.lua', SERVICE), p.line))
    p:ready()
  end)
  teardown(function() p:close() end)
  before_each(function() p:says('call s.clear', 0) end)

  local function import(target, text, options, ...) return p:says(('import %s %s %s'):format(target, p:write('data', text), options), ...) end
  local function rows(map) return (p:says('query s.rows ' .. map, 0):gsub('\n$', '')) end
  local function convert(body) return '--convert ' .. p:write('f.lua', 'return function(r, line) ' .. body .. ' end') end

  it('gives each column one type, and prints a schema that the rows fit', function()
    local schema = import('s.m', 'key,zip,town,rate,n,ok,l,First Name\na,02134,Allston,.5,NA,TRUE,[1],A\nb,25988,True,1.5,2,,[],B\n', '', 0,
      'zip has cells of several types, or one number in two spellings, so it is text; see line 2',
      '"NA" is read as a missing value', 'First Name'):match "row = '(.-)'"
    assert.equal('zip town rate:number [n:int] [ok:bool] l:any[] ...', schema)
    local stored = rows 'm'
    assert.matches('{"First Name":"B","l":[],"n":2,"rate":1.5,"town":"True","zip":"25988"}', stored, 1, true)
    p:says('deploy --yes ' .. p:write('t.lua', ("return { name = 't', version = 1, queries = { q = function() end }, "
      .. "state = { m = { row = '%s' } } }"):format(schema)), 0)
    p:says(('export s.m -o %s'):format(p:path 'm.jsonl'), 0)
    p:says('import t.m ' .. p:path 'm.jsonl', 0, 'imported 2 rows')
  end)

  it('keeps the mixed types of an export, and says so', function()
    import('s.m', "key,v\r\na,02134\r\nb,7\r\nc,'7\r\nd,NA\r\n", '', 0, "row = 'v:any'", 'looks like an export')
    assert.equal('[["a",{"v":"02134"}],["b",{"v":7}],["c",{"v":"7"}],["d",{"v":"NA"}]]', rows 'm')
  end)

  it('looks at all of a file, and stops at a late contradiction in a pipe', function()
    local text = 'zip\n' .. ('25988\n'):rep(10001) .. '02134\n'
    import('s.m', text, '--number-from 1 --dry-run', 0, "row = 'zip'")
    p:says('import s.m - --number-from 1 --dry-run < ' .. p:path 'data', 2, 'line 10003, column 1: zip: "02134" does not have the type')
    p:says('import s.m - --number-from 1 --dry-run < ' .. p:write('data', 'a,b\n' .. ('1,\n'):rep(10001) .. '1.5,2\n'), 0, "'a:number [b]'")
  end)

  local function mails(count) return (('x'):rep(count):gsub('()x', 'm%1\n')) end

  it('numbers rows, also when it resumes', function()
    local text = 'mail\n' .. mails(1500)
    import('s.mails', text, '', 2, '--number-from 1')
    import('s.mails', text .. 'm1\n', '--number-from 5', 6, '1,000 records are imported')
    import('s.mails', text .. 'y\n', '--number-from 6', 6)
    import('s.mails', text .. 'y\n', '--number-from 5', 0, 'imported 501 rows', 'now has 1,501')
    assert.matches('[1505,{"mail":"y","role":"user"}]]', rows 'mails', 1, true)
    import('s.mails', text, '--number-from 5 --key mail', 2, 'not both')
  end)

  it('changes no row without --replace, and finds the conflict before the first write', function()
    local text = 'key,mail\n' .. mails(1500):gsub('%w+', '%0,%0')
    import('s.mails', 'key,mail\nz,old\n', '', 0)
    import('s.mails', text .. 'z,new\n', '', 6, 'line 1502', '--replace', '--missing', 'nothing was imported')
    assert.equal('[["z",{"mail":"old","role":"user"}]]', rows 'mails')
    for _ = 1, 2 do import('s.mails', text .. 'z,old\n', '', 0, 'now has 1,501') end
    import('s.mails', 'key,mail\nz,new\n' .. text:gsub('key,mail\n', '') .. 'y,old\n', '--replace', 0, 'now has 1,502')
  end)

  it('changes no row under runtime 9 either', function()
    local old = P.new(1)
    finally(function() old:close() end)
    old:start(1, 'n1', ('--runtime 9 --machine %s --cluster %s'):format(p:path 's.lua', old.line))
    old:ready()
    old:says('import s.m ' .. old:write('data', 'key,value\na,x\n'), 0)
    old:says('import s.m ' .. old:write('data', 'key,value\nb,x\na,y\n'), 6, 'line 3', '--replace', 'nothing was imported')
    old:says('import s.m --replace ' .. old:path 'data', 0, 'now has 2')
  end)

  it('removes no expiry without --drop-expiry', function()
    import('s.m', 'key,value,$expires\na,1,4000000000000\n', '', 0)
    import('s.m', 'key,value\na,1\n', '', 6, '--replace')
    import('s.m', 'key,value\na,2\n', '--replace', 6, 'line 2', '--drop-expiry')
    import('s.m', 'key,value,$expires\na,2,4000000000001\n', '--replace', 0)
    import('s.m', 'key,value\na,3\n', '--replace --drop-expiry', 0)
    assert.equal('{"key":"a","value":3}\n', p:says('export s.m', 0))
  end)

  it('refuses different records with one key without --last-wins', function()
    import('s.m', 'key,value\na,x\n' .. mails(1500):gsub('\n', ',x\n') .. 'a,y\n', '', 2,
      'line 1503: the key "a" is also on line 2', '--last-wins')
    p:says('import s.m - < ' .. p:write('data', '{"key":7,"n":1}\n{"key":[7],"n":2}\n'), 2, '--last-wins')
    assert.equal('[]', rows 'm')
    import('s.m', 'key,value\nb,x\nb,x\n', '', 0, 'imported 1 row ')
    for _ = 1, 2 do import('s.m', 'key,value\na,x\nb,x\na,y\n', '--last-wins', 0) end
    import('s.m', 'key,value\na,y\na,z\n', '--last-wins', 6, '--replace')
    assert.equal('[["a","y"],["b","x"]]', rows 'm')
  end)

  it('stops at a late doubt before the first write', function()
    local text = 'key,name\n' .. mails(1500):gsub('\n', ',x\n') .. 'Total,3\n'
    import('s.typed', text, '', 2, 'line 1502', '--totals skip')
    assert.equal('[]', rows 'typed')
    import('s.typed', text, '--totals skip', 0, 'now has 1,500')
    import('s.typed', text, '--totals keep', 0, 'now has 1,501')
  end)

  it('skips a repeated header, but no row of an export', function()
    import('s.typed', 'key,name\na,x\n\239\187\191key,name\r\nb,y\nkey,name\nc,z\n', '', 0, 'line 3 repeats the header', 'imported 3 rows')
    import('s.m', '{"key":"key","value":"value"}\n{"key":"total","value":"x"}\n', '', 0)
    import('s.m', p:says('export s.m --format csv', 0), '', 0, 'imported 2 rows')
  end)

  it('infers no number that would make two cells equal, and reads decimal commas between semicolons', function()
    import('s.m', 'key;release;price\na;1.10;1234,5\nb;1.1;12,75\n', '', 0, 'two spellings')
    assert.equal('[["a",{"price":1234.5,"release":"1.10"}],["b",{"price":12.75,"release":"1.1"}]]', rows 'm')
    import('s.m', 'key;price\nc;1,234\n', '', 2, '--decimal')
  end)

  it('replaces no row with a number that it invents', function()
    import('s.typed', 'key:int,name\n2,kept\n', '', 0)
    import('s.typed', 'name\na\n', '', 2, '--number-from 3')
    for _, how in ipairs { '', '--dry-run' } do import('s.typed', 'name\na\nb\n', '--number-from 1 ' .. how, 6, 'EXISTS', '--number-from 3') end
    assert.equal('[[2,{"name":"kept"}]]', rows 'typed')
    local text = 'mail\n' .. mails(1001)
    import('s.mails', text .. 'm1\n', '--number-from 3', 6, '1,000 records are imported')
    p:says([[call tidelock.import s.mails false '' '' '[ [1003,{"mail":"mine"}] ]']], 0)
    import('s.mails', text, '--number-from 3', 6, 'line 1002', '1,000 records are imported; import the others')
    assert.matches('[1003,{"mail":"mine","role":"user"}]]', rows 'mails', 1, true)
    import('s.mails', 'mail\nx\n', '--number-from 1004 --restart', 0)
  end)

  it('names the function that returns no key, and a null in a list', function()
    import('s.m', '{"id":1}\n{"id":2}\n', convert 'return { key = r.di, n = 1 }', 2, 'the function of --convert must return a key')
    import('s.m', '{"key":1,"l":["a",null]}\n', '', 2, 'column 19: a stored list cannot contain null')
  end)

  it('understands the index and the missing values of pandas, R and PostgreSQL', function()
    import('s.typed', '"","key","name","n"\n"1","a","NA",NA\n"2","b","x",\\N\n', '', 0, 'unnamed first column', '"NA" is read', '"\\N" is read')
    import('s.typed', '"","name"\n"Fiat 128","y"\n', '--key _index', 0)
    assert.equal('[["Fiat 128",{"name":"y"}],["a",{"name":"NA"}],["b",{"name":"x"}]]', rows 'typed')
  end)

  it('lets no quote swallow rows silently', function()
    local text = 'key\tname\tn\na\t"Cut off\t1\nb\tPlain\t2\nc\tSingle 12"\t3\n'
    import('s.typed', text, '', 2, 'line 2: a quoted cell runs to line 4', '--no-quotes', '--multiline')
    import('s.typed', text, '--multiline --dry-run', 0, '1 row')
    import('s.typed', 'key,name\na,"Dear Ann\nthanks, Bob"\n', '--dry-run', 0)
    import('s.typed', text:gsub('\t', ','), '', 2, 'line 2: a quoted cell runs to line 4')
    assert.not_matches('quot', import('s.typed', 'key,name,n\na,"two,\nlines",1\n', '--dry-run', 0))
    import('s.typed', text, '--no-quotes', 0, 'imported 3 rows')
    assert.matches('"\\"Cut off"', rows 'typed', 1, true)
  end)

  it('converts JSON records with a function, which sees long numbers as strings', function()
    local text = '{"_id":{"$oid":"5f"},"id":1234567890123456789,"s":"\\\\\\" 12345678901234567890","n":9007199254740992}\n{"_id":{}}\n'
    import('s.m', text, '', 2, 'with --convert')
    import('s.m', '{"_id":{"$oid":"5f"}}', '--key _id', 2, 'with --convert')
    import('s.m', text, convert "r.key, r._id = r._id['$oid'] return r.key ~= nil and r", 0, '--convert skipped 1')
    assert.equal('[["5f",{"id":"1234567890123456789","n":9007199254740992,"s":"\\\\\\" 12345678901234567890"}]]', rows 'm')
  end)

  it('converts the cells of a file without a header, and then applies the schema', function()
    import('s.typed', '007,"1,5",Ulm,\n', '--header-line 0 --separator , '
      .. convert 'return { key = r[1], name = r[1], n = r[2], address = { city = r[3] }, tags = "a", at = line }', 0)
    assert.equal('[["007",{"address":{"city":"Ulm"},"at":1,"n":1.5,"name":"007","tags":["a"]}]]', rows 'typed')
  end)

  it('names the line of the record at which a function fails', function()
    local text = 'key,name\na,x\n\nb,y\n'
    import('s.typed', text, convert "assert(r.key == 'a', 'no b') return r", 2, 'line 4: --convert: ', 'no b')
    import('s.typed', text, convert '', 2, 'line 2: --convert: the function must return one record')
    import('s.typed', text, convert 'r.name = print return r', 2, 'line 2')
    import('s.typed', text, convert 'if', 2, 'f.lua:1')
  end)

  it('repeats no call if the function has changed', function()
    import('s --through count', 'name\na\n', convert 'return r', 0, 'made 1 call')
    import('s --through count', 'name\na\nb\n', convert 'r.name = r.name:upper() return r', 6, 'the same input and options')
    import('s --through count', 'name\na\nb\n', convert 'return { name = r.name }', 0, 'made 1 call')
    assert.equal('[["a",1],["b",1]]', rows 'm')
  end)

  it('makes text of the numbers and booleans of JSON, if an option says so', function()
    import('s.m', '[{"id":7,"zip":123456789012345,"ok":false}]', '--key id:text --types zip:text,ok:text', 0)
    assert.matches('{"id":"7","ok":"false","zip":"123456789012345"}', rows 'm', 1, true)
  end)

  it('refuses a type that has no effect', function()
    import('s.typed', 'key,name,n\na,x,1\n', '--types zip:text', 2, 'the type for "zip"', 'no column')
    import('s.typed', 'key,name,n\na,x,1\n', '--types n:text', 2, 'the type for "n"', 'the schema')
    import('s.typed', 'key,name,n\na,x,1\n', '--types n:int', 0)
    import('s.m', '[{"id":7,"ok":1}]', '--key id:text --types ok:bool', 2, '"ok" is a number')
  end)

  -- For each option: its value, and the field and cell of a record on which it must change the outcome.
  local USES = { format = { 'xml' }, encoding = { 'latin1', 'name', '\233' }, convert = { 'absent.lua' }, types = { 'z:skip', 'z', 'x' },
    decimal = { 'comma', 'n', '1,234' }, ['drop-zeros'] = { '', 'n', '007' }, separator = { '/' }, ['header-line'] = { '2' },
    ['no-quotes'] = { '' }, ['list-separator'] = { '+', 'tags', 'a|b' }, key = { 'z' }, ['number-from'] = { 'one' },
    totals = false, multiline = false, replace = false, ['last-wins'] = false, ['drop-expiry'] = false } -- false: tested above
  local FORMS = { csv = '"key","name"%s\nk,x%s\n', json = '[{"key":"k","name":"x"%s}]', jsonl = '{"key":"k","name":"x"%s}\n' }
  for format, form in pairs(FORMS) do
    it('follows each option for ' .. format .. ', or says that it has no effect', function()
      for name in pairs((require 'cli.declaration'.index(require 'internal.import_options'.ROWS))) do
        if USES[name] ~= false then
          local value, field, cell = unpack((assert(USES[name], name)))
          local text = field == 'name' and form:format('', ''):gsub('x', cell) or not field and form:format('', '')
            or format == 'csv' and form:format(',' .. field, ',"' .. cell .. '"') or form:format((',"%s":"%s"'):format(field, cell))
          local command = ('import s.typed %s --dry-run'):format(p:write('data.' .. format, text))
          local said, notes = select(2, p:run(('%s --%s %s'):format(command, name, value))):gsub('note: %-%-%S+ has no effect[^\n]*\n', '')
          assert.equal(said == select(2, p:run(command)) and 1 or 0, notes, name)
        end
      end
    end)
  end

  it('notes that --through takes no keys', function()
    import('s --through count', 'name\na\n', '--dry-run --restart --key name --number-from 1', 0, '--key has no effect',
      '--number-from has no effect')
  end)
end)
