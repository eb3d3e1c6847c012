-- Hashes, base64 and UUIDs, as services and scripts have them (script/language/lib_hash.c, script/host/ctx.c).
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local ffi = core.ffi
local C = core.load('base/base64.h', 'base/sha256.h', 'script/host/vm.h')

local service = [==[
local base64, hash = require 'tidelock.base64', require 'tidelock.hash'
local m = { name = 'm', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }
local libraries = { base64 = base64, hash = hash }
function m.queries.run(_, library, name, ...)
  local one, two = libraries[library][name](...)
  return { tostring(one), tostring(two) }
end
function m.queries.spend(_, library, name, size)
  local text = ('x'):rep(size)
  while true do libraries[library][name](text) end
end
function m.commands.ids(ctx) return { ctx.uuid(), ctx.uuid(), ctx.random() } end
function m.queries.id(ctx) return ctx.uuid() end
return m
]==]

local m = machine.new { t = service }

local function run(...)
  local out, err = m:query('t.run', ...)
  return out and out[1] or err.message, out and out[2]
end

local function bytes(random, count)
  local out = {}
  for i = 1, count do out[i] = string.char(random(0, 255)) end
  return table.concat(out)
end

describe('tidelock.hash', function()
  it('gives what others give for the same text', function()
    assert.equal('e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855', run('hash', 'sha256', ''))
    assert.equal('ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad', run('hash', 'sha256', 'abc'))
    assert.equal('248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1',
      run('hash', 'sha256', 'abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq'))
    assert.equal('2d06800538d394c2', run('hash', 'xxh3', ''))
    assert.equal('78af5f94892f3950', run('hash', 'xxh3', 'abc'))
  end)

  -- A provider is what OpenSSL 3 computes by, and a machine's settings can leave it without one.
  it('does not depend on the settings of OpenSSL', function()
    local path = os.tmpname()
    local file = assert(io.open(path, 'w'))
    file:write('openssl_conf = all\n[all]\nproviders = some\n[some]\nnull = on\n[on]\nactivate = 1\n')
    file:close()
    local _, said = core.child(([[
      local ffi = require 'ffi'
      ffi.cdef 'int setenv(const char *, const char *, int);'
      ffi.C.setenv('OPENSSL_CONF', '%s', 1)
      local hash = ffi.new 'uint8_t[32]'
      require 'spec.support.core'.load 'base/sha256.h'.sha256('abc', 3, hash)
      io.write(hash[0], ' ', hash[31])]]):format(path))
    os.remove(path)
    assert.equal('186 173', said)
  end)

  it('refuses what is no text', function()
    assert.truthy(run('hash', 'sha256', 1):find('hash.sha256: text is expected, got number', 1, true))
    assert.truthy(run('hash', 'xxh3'):find('hash.xxh3: text is expected, got no value', 1, true))
    assert.equal(run('hash', 'sha256', 'abc'), run('hash', 'sha256', 'abc', 1)) -- as from gsub
  end)
end)

describe('tidelock.base64', function()
  it('writes as RFC 4648 says', function()
    local want = { [''] = '', f = 'Zg==', fo = 'Zm8=', foo = 'Zm9v', foob = 'Zm9vYg==', ['\251\255'] = '+/8=' }
    for text, coded in pairs(want) do assert.equal(coded, run('base64', 'encode', text)) end
    assert.equal('-_8', run('base64', 'encode', '\251\255', 'url'))
    assert.equal('Zm9v', run('base64', 'encode', 'foo', 2)) -- as from gsub
    assert.truthy(run('base64', 'encode', 'foo', 'URL'):find("only 'url' can stand", 1, true))
  end)

  it('reads back what it wrote, in either alphabet, broken into lines or not', function()
    local random = core.random(5)
    for size = 0, 60 do
      local text = bytes(random, size)
      for _, kind in ipairs { 'standard', 'url' } do
        local coded = run('base64', 'encode', text, kind == 'url' and kind or nil)
        assert.same({ text, 'nil' }, { run('base64', 'decode', coded) })
        assert.same({ text, 'nil' }, { run('base64', 'decode', (coded:gsub('.....', '%0\r\n'))) })
      end
    end
  end)

  it('says what is wrong, and takes one text for each value', function()
    for text, why in pairs { ['Zm9v!'] = 'a wrong character at 5', ['Zg=='] = false, ['Zg='] = 'its end is missing', Z = 'its end is missing',
      ['Zg==Zg=='] = 'a wrong character at 5', Zh = 'bits that belong to no byte', ['===='] = 'its end is missing' } do
      local got, said = run('base64', 'decode', text)
      assert.equal(why and 'nil' or 'f', got, text)
      assert.truthy(not why or said:find(why, 1, true), said)
    end
    -- JSON is stricter with bytes: each text that reads as the same bytes would be another value.
    for text, good in pairs { ['+/8='] = true, ['-_8='] = false, ['+/8'] = false, ['+/8=\n'] = false, ['+/9='] = false } do
      local out, at = core.buffer(), ffi.new 'size_t[1]'
      assert.equal(good, tonumber(C.base64_decode(core.slice(text), true, out, at)) == 0, text)
    end
  end)
end)

describe('ctx.uuid', function()
  it('gives UUIDs of version 4, the same on each replica', function()
    local seen, other = {}, machine.new { t = service }
    for _ = 1, 50 do
      local list = m:call 't.ids'
      assert.same(list, other:call 't.ids')
      for i = 1, 2 do
        assert.truthy(list[i]:find '^%x%x%x%x%x%x%x%x%-%x%x%x%x%-4%x%x%x%-[89ab]%x%x%x%-%x%x%x%x%x%x%x%x%x%x%x%x$', list[i])
        assert.is_nil(seen[list[i]])
        seen[list[i]] = true
      end
    end
  end)

  it('is refused in a query, which would give one twice, and one that a command has given', function()
    assert.truthy(select(2, m:query 't.id').message:find('ctx.uuid: a query gives the same one twice; make it a command', 1, true))
  end)

  -- Of a billion entries, two may begin with the same random numbers.
  it('differs between two entries whose random numbers do not', function()
    local tree = ffi.gc(C.tree_new(), C.tree_free)
    local vm = ffi.gc(C.vm_new(tree, 64 * 1024 * 1024), C.vm_free)
    assert.equal(0, tonumber(C.vm_mount_scratch(vm, core.slice(assert(machine.bundle('t', service))), core.buffer())))
    local limits = ffi.new('struct vm_limits[1]', { { budget = 1e6, depth = 200, args_bytes = 1e6, answer_bytes = 1e6, runtime = 2 } })
    local function ids(index)
      local facts, out = ffi.new('struct vm_entry[1]', { { index = index, seed = 7 } }), core.buffer()
      C.vm_begin(vm, facts, limits)
      local outcome = tonumber(C.vm_call(vm, core.slice 't.ids', core.slice(machine.pack {}), false, out))
      C.vm_end(vm)
      assert.equal(0, outcome, core.buffer_text(out))
      return machine.unpack(core.buffer_text(out))
    end
    local one, two = ids(1), ids(2)
    assert.same(one, ids(1))
    assert.equal(one[3], two[3])
    assert.are_not.equal(one[1], two[1])
  end)
end)

describe('the libraries', function()
  it('charge by what they read', function()
    local small = machine.new { t = service }
    small:limit('budget', 500000)
    for _, one in ipairs { { 'hash', 'sha256' }, { 'hash', 'xxh3' }, { 'base64', 'encode' }, { 'base64', 'decode' } } do
      for _, size in ipairs { 0, 100, 1000000 } do
        local _, err = small:query('t.spend', one[1], one[2], size)
        assert.equal('BUDGET', err.code)
      end
    end
  end)

  it('are not there by the rules of 0.1.0, which refused them', function()
    for name, why in pairs { hash = 'the bundle has no tidelock.hash.lua', base64 = 'the bundle has no tidelock.base64.lua' } do
      local text = ("local it = require 'tidelock.%s' return { name = 'm', version = 1, commands = {} }"):format(name)
      local old = machine.new { runtime = 1, m = text }
      local _, err = old:call 'm.c'
      assert.truthy(err.message:find(why, 1, true), err.message)
    end
  end)
end)
