-- Files as people save them: the same result as of the clean file, or the place of what is wrong (wire/plain_text.h).
local P = require 'spec.support.processes'
local saved = require 'spec.support.saved'

local p
setup(function() p = P.new(1) end)
teardown(function() p:close() end)

local service = [=[
-- greet.lua: remembers a greeting for each guest of the café
local greet = { name = 'greet', version = 1, state = { words = 'map' }, commands = {}, queries = {} }

greet.commands.set = { args = 'guest word', run = function(ctx, guest, word) ctx.db.words:put(guest, word) end }
greet.queries.long = function() return [[Grüße
an die Gäste 😀]] end

return greet
]=]

local spec = [[
-- a spec of a service
local test = require 'tidelock.test'
describe('Grüße', function()
  it('are as they were written', function()
    local h = test.host 'greet.lua'
    assert.equal('Grüße\nan die Gäste 😀', (h:query('greet.long'):gsub(' *\t?\n', '\n')))
  end)
end)
]]

local history = [[
# what the two clients saw on Monday
1 alice inv 1 put colour teal
2 alice ok 1

5.5 zoë inv 3 put café crème
6 zoë ok 3
7 bob inv 4 get café
8 bob ok 4 =crème
]]

local scenario = [[
# node 1 leads, and commits its first entry
campaign 1
stabilize

expect 1 leader commit 2
----
]]

local config = "-- the first node of the café\nreturn {\n  id = 1,\n  data = 'x',\n  listen = '127.0.0.1:1',\n  log_level = 'Zürich',\n}\n"

-- Each kind of file: its name, its text, the command that reads it, and what that says of the clean file.
local kinds = {
  { 'greet.lua', service, 'check FILE', 0, '' },
  { 'greet_spec.lua', spec, 'test FILE', 0, '1 passed, 0 failed' },
  { 'script.lua', "-- a script of the café\nprint('Grüße')\n\nprint(2)\n", 'run FILE', 0, 'Grüße\n2\n' },
  { 'story.lua', "-- a script of the café\nprint('Grüße')\n\nprint(2)\n", 'sim FILE', 0, 'Grüße\n2\n' },
  { 'history.txt', history, 'history check FILE', 0, 'linearizable: 3 operations, keys: 2' },
  { 'node.lua', config, 'start --config FILE', 2, '--log-level Zürich: expects one of error' },
}

describe('a file as it is saved', function()
  for _, kind in ipairs(kinds) do
    local name, text, words, status, says = unpack(kind)
    it('is what the clean one is: ' .. name, function()
      p:write('greet.lua', service)
      local file = p:path(name)
      local function run() return p:says((words:gsub('FILE', function() return file end)), status, says) end
      p:write(name, text)
      local clean = run()
      for way, save in pairs(saved.ways) do
        p:write(name, save(text))
        assert.equal(clean, run(), way)
      end
    end)

    it('is refused in another encoding, with the place and the remedy: ' .. name, function()
      for encoding, save in pairs(saved.encodings) do
        local file = p:write(name, save(text))
        local exit, said = p:run((words:gsub('FILE', function() return file end)))
        assert.is_true(exit ~= 0, encoding)
        assert.matches(name .. ':%d+[:%d]*: byte %x%x is not UTF%-8 text; .*iconv %-f', said)
      end
    end)
  end

  it('is the same scenario, with the transcript that it has', function()
    local file = p:write('s.txt', scenario)
    local status, transcript = P.sh(('%s sim %s 2>/dev/null'):format(P.BIN, file))
    assert.equal(1, status) -- nothing is expected yet
    for way, save in pairs(saved.ways) do
      p:write('s.txt', save(scenario .. transcript))
      assert.same({ way, 0, transcript }, { way, p:run('sim ' .. file) })
      p:write('s.txt', save(scenario .. transcript:gsub('leader', 'loser', 1)))
      assert.equal(1, (p:run('sim ' .. file)), way .. ': a wrong transcript')
    end
  end)

  it('is the same batch', function()
    local batch = '[\n  ["kv.set", ["a", 1]],\n  ["kv.set", ["Grüße", "an die Gäste"]]\n]\n'
    p:start(1, 'node', '--cluster ' .. p.line .. ' --machine examples/kv.lua')
    p:ready()
    for way, save in pairs(saved.ways) do
      p:says('call kv.set Grüße none', 0)
      assert.same({ way, 0, '[null,null]\n' }, { way, p:run('call --batch ' .. p:write('b.json', save(batch))) })
      p:says('query kv.get Grüße', 0, 'an die Gäste')
    end
    p:stop(1)
  end)

  -- The place, and what a person wrote there.
  it('says where it is no JSON, and why', function()
    for text, said in pairs {
      ['[\n  ["kv.set", ["a", 1]],\n  ["kv.set", ["b", 2]],\n]\n'] = '3:23: must be JSON: nothing follows this comma: take it out',
      ['[["kv.set",["id",1234567890123456789]]]'] = '1:18: must be JSON: 1234567890123456789: whole numbers are exact up to 2^53',
      ["[\n['kv.set', ['a', 1]]]"] = '2:2: must be JSON: JSON has double quotes, not single ones',
      ['// Monday\n[]'] = '1:1: must be JSON: JSON has no comments',
      ['[["kv.set",["a",True]]]'] = '1:17: must be JSON: True is written true',
      ['[["kv.set",["a",01067]]]'] = '1:17: must be JSON: 01067: numbers are like 12, -0.5 and 1e3; if it is text, write "01067"',
      ['[["kv.set",["Grüße",“a”]]]'] = '1:21: must be JSON: these are the quotes of a word processor: write "',
      ['[["kv.set",["a","C:\\dir"]]]'] = '1:20: must be JSON: there is no such escape; a backslash itself is written \\\\',
      ['[["kv.set",["a",{b:1}]]]'] = '1:18: must be JSON: a name stands in double quotes: "b"',
      ['["kv.set"]\n["kv.set"]\n'] = '2:1: must be JSON: one value ends before this, and more follows',
      ['```json\n[]\n```\n'] = '1:1: must be JSON: ``` is of the page that this was copied from',
      ['[["kv.set",["a","b\n"]]]'] = '1:19: must be JSON: the line ends within a text',
      ['[["kv.set" ["a",1]]]'] = '1:12: must be JSON: a comma is missing before this',
      ['[[\n"kv.set",'] = '2:10: must be JSON: it ends too early',
      [saved.latin1 '[["kv.set",\n["Grüße",1]]]'] = '2:5: byte FC is not UTF-8 text',
    } do
      p:says('call --batch ' .. p:write('b.json', text), 2, '--batch ' .. p:path 'b.json' .. ':' .. said)
    end
  end)

  it('is the same service, to the byte', function()
    local files = { p:write('greet.lua', service) }
    for way, save in pairs(saved.ways) do
      if not way:find 'at the end' and not way:find 'blanks' then -- those are other texts
        os.execute('mkdir -p ' .. p:path(#files))
        files[#files + 1] = p:write(#files .. '/greet.lua', save(service))
      end
    end
    assert.equal(7, #files)
    local hashes = p:says([[run -e 'local node = require "tidelock.node" for _, file in ipairs { ... } do
      print(node.hash(assert(node.bundle("", file)))) end' ]] .. table.concat(files, ' '), 0)
    assert.equal(hashes:match '%x+\n':rep(#files), hashes)
  end)

  it('is the one that was named', function()
    os.execute('mkdir -p ' .. p:path 'greet')
    p:write('greet/v2.lua', 'return {')
    for name, words in pairs { ['greet.v2.lua'] = 'check ', ['greet.LUA'] = 'check ', ['story.LUA'] = 'sim ', ['s.TXT'] = 'sim ' } do
      local text = words == 'check ' and service or name == 's.TXT' and scenario or 'print(1)\n'
      p:says(words .. p:write(name, text:gsub('%-%-%-%-\n', '')), 0)
    end
    p:says('sim ' .. p:write('s.txt', '\n\n'), 78, 'there is nothing in this file')
  end)

  it('is the same for who requires it', function()
    local script = p:write('main.lua', "print(require 'words.guests')\n")
    p:write('guests_spec.lua', "it('is there', function() assert.equal('Gäste', require 'words.guests') end)\n")
    os.execute('mkdir -p ' .. p:path 'words')
    for way, save in pairs(saved.ways) do
      p:write('words/guests.lua', save "-- Grüße\nlocal word = 'Gäste'\nreturn word\n")
      for _, words in ipairs { 'run ', 'sim ' } do assert.same({ way, 0, 'Gäste\n' }, { way, p:run(words .. script) }) end
      p:says('test ' .. p:path 'guests_spec.lua', 0, '1 passed')
    end
    p:write('words/guests.lua', saved.latin1 "return 'Gäste'\n")
    for _, words in ipairs { 'run ', 'sim ' } do p:says(words .. script, 1, 'words/guests.lua:1:10: byte E4 is not UTF-8 text') end
  end)

  it('is refused at its first byte that is no text, also in a comment', function()
    for text, place in pairs {
      ['\239\187\191-- é\233\r\nprint(1)'] = '1:5: byte E9',
      ['print(1)\r\n\rprint "é\0"'] = '3:9: byte 00',
      ['p\0r\0i\0n\0t\0(\0)\0'] = '1:2: byte 00',
      ['print(1) -- \226\130'] = '1:13: byte E2',
    } do
      p:says('run ' .. p:write('bytes.lua', text), 1, 'bytes.lua:' .. place .. ' is not UTF-8 text')
    end
  end)

  it('is the same key, the same token and the same input of a console', function()
    local key = p:path 'key'
    p:says('key new ' .. key, 0)
    local certificates, keys = p:says('key cert ' .. key, 0), p:read 'key'
    p:start(1, 'keyed', ('--cluster %s --machine examples/kv.lua --key %s'):format(p.line, key))
    p:says('status --wait --timeout 60000 --cluster-key ' .. key, 0)
    local add = '%s token add tester --role admin --to 127.0.0.1:%d --cluster-key %s 2>/dev/null'
    local _, token = P.sh(add:format(P.BIN, p.ports[1], key))
    local lines = 'kv.set a Grüße\nkv.get a\n'
    for way, save in pairs(saved.ways) do
      local copy = p:write('copy', save(keys))
      assert.equal(certificates, p:says('key cert ' .. copy, 0), way)
      p:says('call kv.set a none --cluster-key ' .. copy, 0)
      p:says(('repl --tls-ca %s --token-file %s < %s'):format(p:write('ca', save(certificates)), p:write('token', save(token)),
        p:write('lines', save(lines))), 0, 'Grüße')
    end
    local join = ('start --trust-local --id 2 --data %s --listen 127.0.0.1:0 --join 127.0.0.1:%d --token-file ')
      :format(p:path 'joiner', p.ports[1])
    for _, save in pairs(saved.encodings) do
      local file = p:write('other', save 'é\n')
      for _, words in ipairs { 'key cert ', 'status --cluster-key ', 'status --tls-ca ', 'status --token-file ', join } do
        p:says(words .. file, 78, file .. ':1:1: byte', 'iconv')
      end
    end
    p:says(('repl --cluster-key %s < %s'):format(key, p:write('lines', saved.latin1('kv.get a\n' .. lines))), 2, 'standard input:2:12: byte FC')
    p:stop(1)
  end)
end)
