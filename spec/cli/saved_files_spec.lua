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
  end

  it('is the same history, put together of files that have a mark each', function()
    local half = history:find '5.5 zoë'
    local file = p:write('history.txt', '\239\187\191' .. history:sub(1, half - 1) .. '\239\187\191' .. history:sub(half))
    p:says('history check ' .. file, 0, 'linearizable: 3 operations, keys: 2')
  end)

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
      [saved.latin1 '[["kv.set",\n["Grüße",1]]]'] = '2:5: byte FC is no UTF-8',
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
    assert.equal(10, #files)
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
    for _, words in ipairs { 'run ', 'sim ' } do p:says(words .. script, 0, 'words/guests.lua:1:10: byte E4 is no UTF-8', 'G\228ste\n') end
  end)

  it('may have comments in any encoding, where it is Lua', function()
    local text = "-- café --[[ ü\nlocal a = '--ok' --[==[ Grüße\n]] ü ]==] print(a, [[--ok]])\n"
    for _, way in ipairs { function(t) return t end, saved.latin1 } do
      p:says('run ' .. p:write('comments.lua', way(text)), 0, '--ok\t--ok\n')
      p:says('sim ' .. p:path 'comments.lua', 0, '--ok\t--ok\n')
    end
    local short = service:gsub('%[%[.-%]%]', "'é'"):gsub("'é'", '1')
    local hashes = p:says([[run -e 'local node = require "tidelock.node" for _, file in ipairs { ... } do
      print(node.hash(assert(node.bundle("", file)))) end' ]] .. p:write('greet.lua', short) .. ' '
      .. p:write('greet/greet.lua', saved.latin1(short)), 0)
    assert.equal(hashes:match '%x+\n':rep(2), hashes)
  end)

  it('is refused in an encoding that only a person can name, with the place; only what no node runs is run as it is', function()
    local texts = { service, spec, config, "print(1)\n\nprint('Grüße')\n" }
    local exits = { 1, 1, 78, 0 } -- the spec expects what it does not say
    p:write('greet.lua', service)
    for i, words in ipairs { 'check FILE', 'test FILE', 'start --config FILE', 'run FILE' } do
      local line, before = 1, texts[i]:match '^(.-)ü' -- what stands before it in other lines are comments
      for _ in before:gmatch '\n' do line = line + 1 end
      local file = p:write('latin1.lua', (saved.latin1(texts[i]):gsub('\n', '\r\n')))
      local status, said = p:run((words:gsub('FILE', function() return file end)))
      assert.equal(exits[i], status, said)
      local place = ('latin1.lua:%d:%d: byte FC is no UTF-8'):format(line, #before:match '[^\n]*$' + 1)
      assert.truthy(said:find(place, 1, true) and said:find('iconv', 1, true), words .. '\n' .. place .. '\n' .. said)
    end
    for _, bytes in ipairs { '\127ELF\2\1\1\0\0\0\200', ('\200\3\17ab\5\240'):rep(20) } do
      p:says('check ' .. p:write('binary.lua', bytes), 1, 'this is no text file')
    end
    p:says('test ' .. p:write('bytes_spec.lua', saved.latin1 "it('Grüße', function() assert.equal(5, #'Grüße') end)\n"), 0, '1 passed')
  end)
end)
