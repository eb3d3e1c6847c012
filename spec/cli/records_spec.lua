-- internal/records.lua reads files as people and spreadsheets save them, or says where and why it cannot.
local P = require 'spec.support.processes'
local seeds = require 'spec.support.seeds'

local SHOW = [[
  local path, options = ...
  local ok, fault = pcall(function()
    local reader = require 'internal.records'.open(path, loadstring('return {' .. options .. '}')())
    io.write(reader.columns and table.concat(reader.columns, '/') or reader.format)
    for record, line in reader.next do
      io.write(' ', line, ':', reader.columns and table.concat(record, '/') or require 'tidelock.json'.encode(record))
    end
    for _, note in ipairs(reader.notes) do io.write(' (', note, ')') end
  end)
  if not ok then io.write(' !', fault.line or '', ':', fault.column or '', ' ', fault.message or fault) end]]

-- A title, the file, what is read, and options. After a `!`, the start of the message suffices.
local CASES = {
  { 'old Mac line ends', 'key,a\r1,x\r\r2,y', 'key/a 2:1/x 4:2/y' },
  { 'a declared separator', 'sep=:\r\nkey:a;b\r\n1:x;y\r\n', 'key/a;b 3:1/x;y' },
  { 'a padded header', 'key , a\n1   , " x"\n2   , y \n', 'key/a 2:1/ x 3:2/y' },
  { 'a partly padded header', 'key, a,b\n1, x,y\n2, x,y\n',
    'key/a/b 2:1/ x/y 3:2/ x/y (line 2: cells keep the spaces around them; to remove them, put a space after each separator of the header)' },
  { 'spaces under a plain header', 'key,a\n1, x \n', 'key/a 2:1/ x ' },
  { 'empty columns at the end', 'key;a;;\n1;x;;\n2;y\n', 'key/a 2:1/x 3:2/y' },
  { 'titles', 'Made,by,me\n\nId:int;a\n1;x\n', 'Id:int/a 4:1/x (line 3 is the header, and the lines above it are skipped (--header-line))',
    'key = "id,a"' },
  { 'a given header line', 'x,y\na,b\n1,2\n', 'a/b 3:1/2', 'header_line = 2, key = false' },
  { 'the name of the key in the data', 'key,a\n1,b;key;c;d\n', 'key/a 2:1/b;key;c;d' },
  { 'the name of the key in the data only', 'a,b\n1,key\n2,x\n', 'a/b 2:1/key 3:2/x' },
  { 'decimal commas, and a known column', 'Nr;Betrag\nA, B;1,50\n', 'Nr/Betrag 2:A, B/1,50', 'key = false, column = "nr"' },
  { 'a row of totals', 'key,a\nTotal,3\n', 'key/a !2: the last row looks like totals' },
  { 'a row of totals that is skipped', 'key,a\nSum,1\nb,2\nTotal,3\n\n', 'key/a 2:Sum/1 3:b/2', 'totals = "skip"' },
  { 'a repeated header of one column', 'key\na\nkey\n', 'key 2:a !3:1 this line repeats the header' },
  { 'a header alone', 'key', 'key' },
  { 'a named encoding', 'key\n\128\252\n', 'key 2:€ü', 'encoding = "windows-1252"' },
  { 'UTF-16', '\254\255\0k\0e\0y\0\n\0\252', 'key 2:ü', 'encoding = "utf-16"' },
  { 'a named encoding despite a mark', '\239\187\191a\né\n', ' !: the file begins with the mark of UTF-8', 'encoding = "latin1"' },
  { 'a named encoding despite the mark of UTF-16', '\255\254\45\78', ' !: the file begins with the mark of UTF-16', 'encoding = "cp1252"' },
  { 'a byte order despite the mark', '\254\255\0k', ' !: the file begins with the mark of UTF-16', 'encoding = "utf-16le"' },
  { 'a byte order that agrees with the mark', '\255\254k\0e\0y\0', 'key', 'encoding = "utf-16le"' },
  { 'an encoding whose last letter iconv holds back', 'key\nab', 'key 2:ab', 'encoding = "windows-1258"' },
  { 'an unnamed encoding', 'key,a\n1,M\252ller\n', " !2:4 byte FC is not UTF-8 text; name the file's encoding, such as --encoding" },
  { 'an unnamed encoding in the last byte', 'key,a\n1,caf\233', ' !2:6 byte E9 is not UTF-8 text' },
  { 'unnamed UTF-16', '\255\254k\0e\0y\0', ' !1:1 byte FF is not UTF-8 text' },
  { 'unnamed UTF-16 without a mark', 'k\0e\0y\0', ' !1:2 byte 00 is not UTF-8 text' },
  { 'UTF-16 that is called Latin-1', 'k\0e\0y\0', ' !1:2 byte 00 is not UTF-8 text', 'encoding = "latin1"' },
  { 'a byte that the named encoding lacks', 'key\na\129b\n', ' !2:2 byte 81 is not windows-1252 text', 'encoding = "windows-1252"' },
  { 'UTF-16 that is cut off', 'k\0e\0y\0\n\0a', ' !2:1 byte 61 is not utf-16le text', 'encoding = "utf-16le"' },
  { 'an invalid byte far into the file', 'key\n' .. ('\n'):rep(70000) .. 'a\né\252\n', 'key 70002:a !70003:2 byte FC is not UTF-8 text' },
  { 'an unknown encoding', 'key', ' !: --encoding klingon is unknown', 'encoding = "klingon"' },
  { 'decimal commas, and no known column', 'Nr;Betrag\nA, B;1,50\n', " !2:1 both ',' and ';' could separate", 'key = false' },
  { 'a title, and no known column', 'Betrag\n1,50\n2,50\n', ' !2:1 this line or an earlier one may be the header', 'key = false' },
  { 'two likely separators', 'a;b,c\n1;2,5\n', " !1:1 both ',' and ';' could separate", 'key = false' },
  { 'a long row', 'key,a\n1,2,5\n', 'key/a !2:1 this row has 3 cells, but the header on line 1 has 2' },
  { 'a short row', 'key,a\n1,2\nTotal\n', 'key/a 2:1/2 !3:1 this row has 1 cell,' },
  { 'an open quote', 'key,a\né,"x\n2,y\n', 'key/a !2:3 this quote is never closed' },
  { 'an open quote in a large file', 'key,a\n1,"' .. ('x,y\n'):rep(2 ^ 21 + 1), 'key/a !2:1 this record does not end within 8 MiB' },
  { 'a quote that is not doubled', 'key,a\n1,"x "y" z"\n', 'key/a !2:3 text follows the closing quote' },
  { 'a workbook', 'PK\3\4', ' !: the file is a workbook' },
  { 'an empty file', '', 'jsonl' },
  { 'an empty JSON file', '', ' !: the file is empty', 'format = "json"' },
  { 'an array that is called JSON Lines', '[{"a":1}]', 'json 1:{"a":1}', 'format = "jsonl"' },
  { 'one JSON line', '{"key":{"$base64":"/w=="},"value":[{"a":1}],"b":null}\n', 'jsonl 1:{"key":{"$base64":"/w=="},"value":[{"a":1}]}' },
  { 'one JSON line without a key', '{"a":1}', 'jsonl 1:{"a":1}', 'key = false' },
  { 'an object of records that have their keys', '{"1":{"id":1}}', 'json 1:{"id":1}', 'key = "id"' },
  { 'arrays on lines', '[1]\n[2]\n', 'json 1:1 !2:1 more follows the end of the JSON value' },
  { 'two arrays of records', '{"a":[{}],"b":[{}]}', 'json 1:{} !1:15 both "a" and "b" hold records' },
  { 'a null record', '[null]', 'json !1: a record cannot be null' },
  { 'truncated JSON', '[{"a":1},\n{"a":2}', 'json 1:{"a":1} 2:{"a":2} !2:8 the JSON ends too early' },
  { 'a mistake within a record', '[{"a":1,\n"é":True}]', 'json !2:5 invalid JSON in the record from line 1: True is written true' },
  { 'a mistake far into one line', '["é",' .. (' '):rep(70000) .. '{"a" 1}]', 'json 1:"é" !1:70011 invalid JSON: a : is missing' },
}

describe('the reader of records', function()
  local p
  setup(function() p = P.new(0) end)
  teardown(function() p:close() end)

  for _, case in ipairs(CASES) do
    it('handles ' .. case[1], function()
      local said = p:says(("run %s - '%s' < %s"):format(p:write('show.lua', SHOW), case[4] or '', p:write('data', case[2])), 0)
      assert.equal(case[3], case[3]:find '!' and said:sub(1, #case[3]) or said)
    end)
  end

  it('reads generated files back, wherever its window ends', function()
    p:says(('run spec/support/records_cases.lua round_trip %s %d'):format(p:path 'data', seeds.some(600)), 0)
  end)

  it('reads a damaged file or names the fault', function()
    p:says(('run spec/support/records_cases.lua fuzz %s %d'):format(p:path 'data', seeds.some(3000)), 0)
  end)

  it('needs constant memory for one large array', function()
    p:write('large.json', '[' .. ('{"key":"%s"},'):format(('x'):rep(1000)):rep(20000) .. '{}]')
    local script = p:write('memory.lua', [[local most = 0
      for _ in require 'internal.records'.open(...).next do most = math.max(most, collectgarbage 'count') end
      print(most)]])
    assert.is_true(tonumber(p:says(('run %s %s'):format(script, p:path 'large.json'), 0)) < 5000)
  end)
end)
