-- Converts small files, and compares the last row, or a part of the error: tidelock run cells.lua
local cells, records, wire = require 'internal.cells', require 'internal.records', require 'tidelock.wire'
local path = assert(require 'tidelock.sys'.memory_file())

local function check(schema, text, wanted, options, make)
  local file = assert(io.open(path, 'wb'))
  file:write(text)
  file:close()
  local ok, got = pcall(function()
    local reader, last = records.open(path, { key = not make and (options or {}).key }), nil
    local convert = (make or cells.importer)(schema, reader, options or {})
    for record, line in reader.next do last = make and convert(record, line) or wire.pack { convert(record, line) } end
    return wire.pack_json(last)
  end)
  if not ok then got = type(got) == 'table' and ('%s:%s: %s'):format(got.line, got.column, got.message) or got end
  assert(ok and got == wanted or not ok and got:find(wanted, 1, true), ('%s, %s: wanted %s, got %s'):format(schema, text, wanted, got))
end

local function one(kind, text, wanted, options)
  local is_error = wanted:find '^%l+ %l' or wanted:find '^%-%-'
  check(kind, 'key;value\na;' .. text, is_error and wanted or '["a",' .. wanted .. ']', options)
end

for text, wanted in pairs { ['1,5'] = '1.5', ['-1.234,50'] = '-1234.5', ['1,234.5'] = '1234.5', ['1,234,567'] = '1234567', ['0,125'] = '0.125',
  ['1\194\160234,5'] = '1234.5', ["1'234.5"] = '1234.5', ['\226\136\1462'] = '-2', [' +3 '] = '3', ['.5'] = '0.5', ['1,5E-3'] = '0.0015',
  ['1,234'] = '--decimal', ['1.234'] = '--decimal', ['007'] = '--drop-zeros', ['1,23,4'] = 'not a number', ['12 34'] = 'not a number',
  ['0x10'] = 'not a number', nan = 'not a number', ['.'] = 'not a number', ['5%'] = 'not a number', ['1e999'] = 'more digits',
  ['9007199254740993'] = 'more digits', [''] = 'is empty' } do
  one(':number', text, wanted)
end
one(':number', '1.999E+01', '19.99')
one(':number', '1,999E+01', '19.99')
one(':number', '1,234', '1.234', { decimal = 'comma' })
one(':number', '1,234', '1234', { decimal = 'point' })
one(':number', '1.5', 'not a number', { decimal = 'comma' })
one(':int', '007', '7', { ['drop-zeros'] = true })
one(':int', '1,5', 'not a whole')
one(':int', '1,23457E+11', 'was rounded')
one(':ms', '5s', '5000')
check('name status=new', 'key,name,status\na,,', '["a",{"name":""}]') -- the node adds the default
one(':bool', ' No', 'false')
one(':bool', 'maybe', 'not true')
one(':text', "'tis", '"\'tis"')
one(':text', "'=1", '"=1"')
one(':int[]', '1| 2', '--list-separator')
one(':int[]', '1| 2', '[1,2]', { ['list-separator'] = '|' })
one(':map', '{', 'must be JSON')
for text, wanted in pairs { ['007'] = '"007"', ['10.0.0.1'] = '"10.0.0.1"', ['12E3'] = '"12E3"', ['[urgent]'] = '"[urgent]"', TRUE = 'true',
  ['19.50'] = '19.5', ['19,50'] = '19.5', ['1,234'] = '--decimal', ['100,200,300'] = '--decimal',
  ['12345678901234567891'] = '"12345678901234567891"' } do
  one(nil, text, wanted)
end
one(nil, '1.234.567,5', '1234567.5', { decimal = 'comma' })
one(nil, '19,50', '"19,50"', { types = 'value:text' })

check('first_name [age:int] note tags[]', 'Key,First Name,AGE,note,tags\na,Anna,,,', '["a",{"first_name":"Anna","note":"","tags":[]}]')
check('n:int', 'key,n\na,1\nb,x', '3:2: n: "x" is not a number')
check('n:int', 'key,n,N\na,1,2', 'columns 2 and 3 are both')
check('n:int', 'key,n,more\na,1,2', 'no field "more"')
check('n:int', 'key,n,more\na,1,2', '["a",{"n":1}]', { types = 'more:skip' })
check('n:int', 'key,,n\na,x,1', '2:2: "x" is in a column without a name')
check('n:int', 'id,n\na,1', '--key')
check('n:int', 'key,n\n7,1', '--key COLUMN:int')
check('n:int', 'id,n\n7,1', '["7",{"n":1}]', { key = 'id:text' })
check('id:int n:int', 'id,n\n7,1', '[7,{"id":7,"n":1}]', { key = 'id' })
check('n:int', 'a,b,n\n7,x,1', '[["x",7],{"n":1}]', { key = 'b,a:int' })
check('n:int [m:int]', '[{"key":7,"n":"12","m":""}]', '[7,{"n":12}]')
check('value:int', '[{"key":"a","value":1}]', '["a",{"value":1}]')
check(nil, '[{"id":"a","value":1}]', '["a",{"id":"a","value":1}]', { key = 'id' })
check(nil, '{"6":{"n":0},"7":{"n":1}}', '[7,{"n":1}]', { key = 'key:int' })
check(nil, '[1]', 'must be an object')
check('who [n:int] fast:flag more:int...', 'fast,who,n,more\nyes,Anna,,"[1,2]"', '["Anna",null,true,1,2]', nil, cells.caller)
check('who', '[{"who":"a","what":1}]', 'no argument "what"', nil, cells.caller)
check(nil, 'a,b\n1,x', '[{"a":1,"b":"x"}]', nil, cells.caller)
print 'all cases pass'
