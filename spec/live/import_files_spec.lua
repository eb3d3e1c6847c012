-- tidelock import of files as other programs write them, on one real node.
local P = require 'spec.support.processes'

local SERVICE = [=[
return { name = 's', version = 1,
  state = { m = 'map', typed = { row = 'name [n:number] [tags[]] [at:ms] [address.city]' } },
  commands = {
    clear = function(ctx) ctx.db.m:clear(ctx.all, { limit = 20000 }) ctx.db.typed:clear(ctx.all) end,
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
      'zip has cells of several types, so it is text; see line 2', '"NA" is read as a missing value', 'First Name'):match "row = '(.-)'"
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

  it('numbers rows, also when it resumes', function()
    local text = 'name,n\n' .. ('x,1\n'):rep(1500)
    import('s.typed', text, '', 2, '--number-from 1')
    import('s.typed', text .. 'y,two\n', '--number-from 5', 2, '1,000 records are imported')
    import('s.typed', text .. 'y,2\n', '--number-from 6', 6)
    import('s.typed', text .. 'y,2\n', '--number-from 5', 0, 'imported 501 rows', 'now has 1,501')
    assert.matches('[1505,{"n":2,"name":"y"}]]', rows 'typed', 1, true)
    import('s.typed', text, '--number-from 5 --key name', 2, 'not both')
  end)

  it('replaces no row with a number that it invents', function()
    import('s.typed', 'key:int,name\n2,kept\n', '', 0)
    import('s.typed', 'name\na\n', '', 2, '--number-from 3')
    for _, how in ipairs { '', '--dry-run' } do import('s.typed', 'name\na\nb\n', '--number-from 1 ' .. how, 6, 'EXISTS', '--number-from 3') end
    assert.equal('[[2,{"name":"kept"}]]', rows 'typed')
    local text = 'name,n\n' .. ('x,1\n'):rep(1001)
    import('s.typed', text .. 'y,two\n', '--number-from 3', 2, '1,000 records are imported')
    p:says([[call tidelock.import s.typed false '' '' '[ [1003,{"name":"mine"}] ]']], 0)
    import('s.typed', text, '--number-from 3', 6, 'line 1002', '1,000 records are imported; import the others')
    assert.matches('[1003,{"name":"mine"}]]', rows 'typed', 1, true)
    import('s.typed', 'name\nx\n', '--number-from 1004 --restart', 0)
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
    import('s.typed', text, '--dry-run', 0, 'line 2: a quoted cell runs to line 4', '--no-quotes')
    import('s.typed', text:gsub('\t', ','), '--dry-run', 0, 'line 2: a quoted cell runs to line 4')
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
    import('s --through count', 'name\na\nb\n', convert 'r.name = r.name:upper() return r', 6, 'options and function')
    import('s --through count', 'name\na\nb\n', convert 'return { name = r.name }', 0, 'made 1 call')
    assert.equal('[["a",1],["b",1]]', rows 'm')
  end)

  it('makes text of the numbers and booleans of JSON, if an option says so', function()
    import('s.m', '[{"id":7,"zip":123456789012345,"ok":false}]', '--key id:text --types zip:text,ok:text', 0)
    assert.matches('{"id":"7","ok":"false","zip":"123456789012345"}', rows 'm', 1, true)
  end)

  it('notes a type that has no effect', function()
    import('s.typed', 'key,name,n\na,x,1\n', '--types zip:text,n:text', 0, 'the type for "zip"', 'the type for "n"')
    import('s.m', '[{"id":7,"ok":1}]', '--key id:text --types ok:bool', 0, '"ok" stays a number')
  end)

  -- For each option: its value, and the field and cell of a record on which it must change the outcome.
  local USES = { format = { 'xml' }, encoding = { 'latin1', 'name', '\233' }, convert = { 'absent.lua' }, types = { 'z:skip', 'z', 'x' },
    decimal = { 'comma', 'n', '1,234' }, ['drop-zeros'] = { '', 'n', '007' }, separator = { '/' }, ['header-line'] = { '2' },
    ['no-quotes'] = { '' }, ['list-separator'] = { '+', 'tags', 'a|b' }, key = { 'z' }, ['number-from'] = { 'one' } }
  local FORMS = { csv = '"key","name"%s\nk,x%s\n', json = '[{"key":"k","name":"x"%s}]', jsonl = '{"key":"k","name":"x"%s}\n' }
  for format, form in pairs(FORMS) do
    it('follows each option for ' .. format .. ', or says that it has no effect', function()
      for name in pairs((require 'cli.declaration'.index(require 'internal.import_options'.ROWS))) do
        local value, field, cell = unpack((assert(USES[name], name)))
        local text = field == 'name' and form:format('', ''):gsub('x', cell) or not field and form:format('', '')
          or format == 'csv' and form:format(',' .. field, ',"' .. cell .. '"') or form:format((',"%s":"%s"'):format(field, cell))
        local command = ('import s.typed %s --dry-run'):format(p:write('data.' .. format, text))
        local said, notes = select(2, p:run(('%s --%s %s'):format(command, name, value))):gsub('note: %-%-%S+ has no effect[^\n]*\n', '')
        assert.equal(said == select(2, p:run(command)) and 1 or 0, notes, name)
      end
    end)
  end

  it('notes that --through takes no keys', function()
    import('s --through count', 'name\na\n', '--dry-run --restart --key name --number-from 1', 0, '--key has no effect',
      '--number-from has no effect')
  end)
end)
