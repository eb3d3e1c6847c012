-- Which words of `tidelock call` are options of tidelock, options of the service, and arguments (lua/cli/words.lua).
local core, machine, words = require 'spec.support.core', require 'spec.support.machine', require 'cli.words'
local C = core.load 'script/module/args.h'

local function declared(text)
  if not text then return nil end
  local parsed, out = core.ffi.new 'struct args *[1]', core.buffer()
  assert(C.args_parse(core.slice(text), { rules = C.RUNTIME_NEWEST }, parsed, out) == 0, core.buffer_text(out))
  C.args_describe(parsed[0], out)
  C.args_free(parsed[0])
  local list, at = machine.unpack(core.buffer_text(out)), 0
  for word in text:gmatch('%S+') do at, list[at + 1].word = at + 1, word end
  return list
end

local function near(name) return name == 'tll' and 'ttl' or nil end

-- Reads words for a command that takes this. -> 'kv.set [a,<cert.pem] nx=true --json=true', or why they are refused
local function read(takes, ...)
  local line, why = words.read { ... }
  if not line then return why end
  if line.help then return 'help' end
  local given, bad = words.place(line, words.asks(line) and declared(takes) or nil, near)
  if not given then return bad end
  local list, parts = {}, { line.name }
  for i, one in ipairs(given.arguments) do list[i] = one.word or '<' .. one.input end
  parts[#parts + 1] = '[' .. table.concat(list, ',') .. ']'
  table.sort(given.named, function(a, b) return a.name < b.name end)
  for _, one in ipairs(given.named) do parts[#parts + 1] = one.name .. '=' .. (one.input and '<' .. one.input or tostring(one.value)) end
  local options = {}
  for name, value in pairs(given.options) do options[#options + 1] = '--' .. name .. '=' .. tostring(value) end
  table.sort(options)
  for _, option in ipairs(options) do parts[#parts + 1] = option end
  return table.concat(parts, ' ')
end

local KV = 'key value:any [nx:flag] [ttl:ms]'
local CERT = '-----BEGIN CERTIFICATE-----\nMIIB=\n-----END CERTIFICATE-----'

local function gives(wanted, takes, ...) assert.equal(wanted, read(takes, ...)) end

local function refuses(wanted, takes, ...)
  local said = read(takes, ...)
  for _, part in ipairs(wanted) do assert.truthy(said:find(part, 1, true), said) end
end

describe('a word behind the name of a command', function()
  it('is an option where the command declares it', function()
    gives('kv.set [a,1] nx=true', KV, 'kv.set', 'a', '1', '--nx')
    gives('kv.set [a,1] nx=true', KV, 'kv.set', '--nx', 'a', '1')
    gives('kv.set [a,1] ttl=5s', KV, 'kv.set', 'a', '1', '--ttl', '5s')
    gives('kv.set [a,1] ttl=5s', KV, 'kv.set', '--ttl=5s', 'a', '1')
    gives('kv.set [a,1] nx=true ttl=5s', KV, '--ttl=5s', '--nx', 'kv.set', 'a', '1')
    gives('lock.acquire [door,bob] wait=true', 'name owner [wait:flag]', 'lock.acquire', '--wait', 'door', 'bob')
    gives('x.y [a] on=false', 'name [on:flag]', 'x.y', '--on', 'false', 'a')
    gives('x.y [a] done=true', 'name [done]', 'x.y', 'a', '--done')
    gives('x.y [a] cert=' .. CERT, 'name [cert]', 'x.y', 'a', '--cert', CERT)
  end)

  it('is text where it looks like no option', function()
    gives('kv.set [cert,' .. CERT .. ']', KV, 'kv.set', 'cert', CERT)
    for _, text in ipairs { '---', '--5', '-x', '-h', '-5', '--todo buy milk', '-- ', '--ü', '\n--nx' } do
      gives('kv.set [a,' .. text .. ']', KV, 'kv.set', 'a', text)
    end
    gives('kv.set [a,--nx]', KV, 'kv.set', 'a', '--', '--nx')
    gives('kv.set [a,--,--to,-]', KV, 'kv.set', '--', 'a', '--', '--to', '-')
    gives('kv.set [a,--nx]', KV, '--', 'kv.set', 'a', '--nx')
  end)

  it('is refused where it looks like an option that nobody has', function()
    refuses({ 'kv.set has no option --ttl', 'it takes key value:any', 'after a word --' }, 'key value:any', 'kv.set', 'colour', '--ttl', '5s')
    refuses({ 'no option --tll; did you mean --ttl?' }, KV, 'kv.set', 'a', '1', '--tll=5s')
    refuses({ 'no option --todo', 'it takes nothing' }, '', 'x.y', '--todo')
    refuses({ "argument 'value': is missing", '--ttl was taken for an option' }, KV, 'kv.set', 'colour', '--ttl', '5s')
    refuses({ "argument 'value': is given twice" }, KV, 'kv.set', 'a', '1', '--value', '2')
    refuses({ '--ttl is given twice' }, KV, 'kv.set', 'a', '1', '--ttl', '2', '--ttl', '3')
    refuses({ '--help stands alone' }, KV, 'kv.set', 'a', '--help')
    refuses({ '--value wants a value' }, KV, 'kv.set', 'a', '--value')
    refuses({ '--key wants a value' }, KV, 'kv.set', '--key', '--value', '1')
  end)

  it('is an option of tidelock where the command does not have it', function()
    gives('kv.set [a,1] --to=127.0.0.1:7301', KV, 'kv.set', 'a', '1', '--to', '127.0.0.1:7301')
    gives('kv.get [a] --json=true --read=stale --timeout=300', 'key', 'kv.get', '--json', 'a', '--read=stale', '--timeout', '300')
    gives('kv.get [a] --json=true', 'key', '--json', 'kv.get', 'a')
    refuses({ '--timeout wants a value' }, 'key', 'kv.get', 'a', '--timeout')
    refuses({ '--timeout wants a value' }, 'key', 'kv.get', 'a', '--timeout', '--json')
    refuses({ '--json takes no value' }, 'key', 'kv.get', 'a', '--json=1')
    assert.equal('help', read(KV, 'kv.set', '--help'))
    assert.equal('help', read(KV, '-h'))
  end)

  it('is never taken for the wrong one of two', function()
    local MAIL = 'subject [to] [timeout:ms] [json:flag]'
    -- An option that tidelock cannot mean is the command's.
    gives('mail.send [hi] timeout=5s', MAIL, 'mail.send', 'hi', '--timeout', '5s')
    gives('mail.send [hi] to=ada@example.org', MAIL, 'mail.send', 'hi', '--to', 'ada@example.org')
    -- An option whose argument the command has by its place is tidelock's.
    gives('mail.send [hi,ada] --to=127.0.0.1:7301', MAIL, 'mail.send', 'hi', 'ada', '--to', '127.0.0.1:7301')
    gives('log.add [hello] --text=true', 'text', 'log.add', '--text', 'hello')
    refuses({ '--to is an option of tidelock and an argument of mail.send', 'before the name', 'by its place' }, MAIL, 'mail.send', 'hi',
      '--to', '127.0.0.1:7301')
    refuses({ '--timeout is an option of tidelock and' }, MAIL, 'mail.send', 'hi', '--timeout', '5000')
    refuses({ '--json is an option of tidelock and' }, MAIL, 'mail.send', 'hi', '--json')
    gives('mail.send [hi] --timeout=5000', MAIL, '--timeout', '5000', 'mail.send', 'hi')
  end)

  it("does not ask for the declaration within a short time that may be the command's own", function()
    local function timeout(...) return words.likely(assert(words.read { ... })).timeout end
    assert.equal('1s', timeout('lock.take', 'a', '--timeout', '1ms'))
    assert.equal('30s', timeout('lock.take', 'a', '--timeout', '30s'))
    assert.equal('1ms', timeout('--timeout', '1ms', 'lock.take', 'a'))
  end)

  it('brings a value from a file', function()
    gives('kv.set [cert,<cert.pem]', KV, 'kv.set', 'cert', '--file', 'cert.pem')
    gives('kv.set [cert,<-] nx=true', KV, 'kv.set', 'cert', '-', '--nx')
    gives('kv.set [cert] value=<-', KV, 'kv.set', 'cert', '--value', '-')
    gives('kv.set [cert] value=-', KV, 'kv.set', 'cert', '--value=-')
    gives('kv.set [cert] nx=true value=<cert.pem', KV, 'kv.set', 'cert', '--value', '--file', 'cert.pem', '--nx')
    gives('kv.set [cert,<cert.pem] nx=true', KV, 'kv.set', 'cert', '--nx', '--file=cert.pem')
    refuses({ 'standard input is one value', '--file NAME' }, KV, 'kv.set', '-', '--value', '-')
    refuses({ 'standard input is one value' }, nil, 'x.y', '-', '-')
    gives('x.y [<-,<-] --text=true', nil, 'x.y', '-', '-', '--text') -- there they are words
    gives('doc.put [a] file=a.txt', 'name [file]', 'doc.put', 'a', '--file', 'a.txt')
    refuses({ 'stands where its value goes' }, KV, '--file', 'a', 'kv.set', 'cert')
    refuses({ 'does not declare', '- < NAME' }, nil, 'doc.put', 'a', '--file', 'a.txt')
  end)

  it('goes to a command that declares nothing as it always did', function()
    gives('x.y [a] force=true nx=true ttl=5s', nil, 'x.y', 'a', '--ttl', '5s', '--nx', '--force')
    gives('x.y [a,' .. CERT .. '] --to=a:1', nil, 'x.y', 'a', CERT, '--to', 'a:1')
  end)

  it('asks for the declaration only where it matters', function()
    local function asks(...) return words.asks(words.read { ... }) end
    assert.is_false(asks('kv.set', 'a', '1'))
    assert.is_false(asks('kv.set', 'cert', CERT))
    assert.is_false(asks('--to', 'a:1', '--json', 'kv.set', 'a', '--', '--nx'))
    assert.is_false(asks('--', 'kv.set', 'a', '--nx'))
    assert.is_false(asks('kv.set', 'a', '1', '--dry-run'))
    assert.is_true(asks('kv.set', 'a', '1', '--nx'))
    assert.is_true(asks('kv.set', 'a', '1', '--to', 'a:1'))
  end)
end)

describe('--as after the name of a command that declares nothing', function()
  it("is tidelock's while the users of dev are in effect", function()
    local P = require 'spec.support.processes'
    local line = [[TIDELOCK_DEV_USERS=%s %s run -e 'local words = require "cli.words"
      print(words.place(words.read { "notes.purge", "--as", "ann" }).options.as)']]
    assert.same({ 0, 'ann\n' }, { P.sh(line:format('users.json', P.BIN)) })
    assert.same({ 0, 'nil\n' }, { P.sh(line:format('', P.BIN)) })
  end)
end)
