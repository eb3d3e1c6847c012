-- Bounds, lists and maps in the `args` of commands (src/script/module/type.h): what is taken, how each refusal reads, and what
-- the readers of a declaration make of it.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local seeds = require 'spec.support.seeds'

-- A service whose command c takes this, and answers with what its function got.
local function module(args, version)
  return ([[return { name = 'm', version = %d, commands = { c = { args = '%s', run = function(ctx, ...) return { ... } end } } }]]):format(
    version or 1, args)
end

local function refused(args)
  local bundle, why = machine.bundle('m', module(args))
  return bundle == nil and why:match 'args: "[^"]+": (.*)' or 'taken'
end

local LIST = "argument 'tags': must be a list, like [\"a\",\"b\"]"

-- For each declaration: what comes in as a list, and what the function gets, or the error.
local cases = {
  ['n:int(1..100)'] = { { 1, { 1 } }, { '100', { 100 } }, { 0, "argument 'n': must be from 1 to 100, got 0" },
    { '101', "argument 'n': must be from 1 to 100, got 101" }, { 1.5, "argument 'n': must be a whole number up to 2^53" } },
  ['n:int(1..)'] = { { 1, { 1 } }, { 2 ^ 53, { 2 ^ 53 } }, { -5, "argument 'n': must be at least 1, got -5" } },
  ['n:int(..-1)'] = { { -1, { -1 } }, { 0, "argument 'n': must be at most -1, got 0" } },
  ['n:number(0..0.1)'] = { { 0, { 0 } }, { '0.1', { 0.1 } }, { 0.11, "argument 'n': must be from 0 to 0.1, got 0.11" },
    { 'x', "argument 'n': must be a number, like 2 or 2.5; a whole one is at most 2^53" } },
  ['n:number(-.5...5)'] = { { -0.5, { -0.5 } }, { 0.5, { 0.5 } }, { 1, "argument 'n': must be from -0.5 to 0.5, got 1" } },
  ['t:ms(1..1m)'] = { { '1s', { 1000 } }, { 60000, { 60000 } }, { 0, "argument 't': must be from 1 to 60000 ms, got 0" } },
  ['name:text(1..3)'] = { { 'abc', { 'abc' } }, { 12, { '12' } }, { '', "argument 'name': must have from 1 to 3 bytes, got 0" },
    { 'äö', "argument 'name': must have from 1 to 3 bytes, got 4" }, { 1234, "argument 'name': must have from 1 to 3 bytes, got 4" } },
  ['name(1..)'] = { { 'a', { 'a' } }, { '', "argument 'name': must have at least 1 byte, got 0" } },
  ['tags[]'] = { { { 'a', 'b' }, { { 'a', 'b' } } }, { {}, { {} } }, { '["a",1]', { { 'a', '1' } } }, { '[]', { {} } },
    { 'a', LIST }, { 5, LIST }, { '{"a":1}', LIST }, { '', LIST },
    { '[a]', "argument 'tags': must be JSON: text stands in double quotes: \"a\" (column 2)" },
    { { { 'a' } }, "argument 'tags': element 1 must be text" } },
  ['n:int(1..)[](1..2)'] = { { { 1 }, { { 1 } } }, { { '1', '2' }, { { 1, 2 } } },
    { {}, "argument 'n': must have from 1 to 2 elements, got 0" }, { { 1, 2, 3 }, "argument 'n': must have from 1 to 2 elements, got 3" },
    { { 1, 0 }, "argument 'n': element 2 must be at least 1, got 0" },
    { { 1, 'x' }, "argument 'n': element 2 must be a whole number up to 2^53" } },
  ['at:map'] = { { { city = 'Rome' }, { { city = 'Rome' } } }, { '{"city":"Rome"}', { { city = 'Rome' } } }, { '{}', { {} } },
    { { 'a' }, "argument 'at': must be a map, like {\"city\":\"Rome\"}" }, { '5', "argument 'at': must be a map, like {\"city\":\"Rome\"}" } },
  ['at:map[]'] = { { { { x = 1 } }, { { { x = 1 } } } }, { { 'x' }, "argument 'at': element 1 must be a map, like {\"city\":\"Rome\"}" } },
}

describe('arguments with bounds, lists and maps', function()
  for args, list in pairs(cases) do
    it('are taken, and refused with a reason: ' .. args, function()
      local m = machine.new { m = module(args) }
      for _, case in ipairs(list) do
        local got, err = m:call('m.c', case[1])
        if type(case[2]) == 'table' then assert.same(case[2], got or err.message)
        else assert.same({ 'BAD_ARGS', case[2] }, { err and err.code, err and err.message }) end
      end
    end)
  end

  it('are the same by place, where plain ones go a short way, as by name', function()
    local values = { 0, 7, -1, 2 ^ 31 - 1, 2 ^ 31, -2 ^ 31, 2 ^ 53, 1.5, true, '', '7', 'abcd', '\255\0', ('x'):rep(1535), ('x'):rep(1536) }
    for _, kind in ipairs { 'text', 'text(1..3)', 'chars(..3)', 'any', 'json', 'int', 'int(0..7)', 'number(..6)', 'ms', 'bool', 'int[]' } do
      for _, last in ipairs { '[z]', 'z:text=last', 'z', 'z...' } do
        local m = machine.new { m = module(('a v:%s %s'):format(kind, last)) }
        for _, value in ipairs(values) do
          assert.same({ m:call('m.c', { a = 'a', v = value }) }, { m:call('m.c', 'a', value) })
        end
      end
    end
  end)

  it('have defaults, options and a rest of the same types', function()
    local m = machine.new { m = module 'limit:int(1..100)=20 [tag:text(1..)] more:int(0..9)...' }
    assert.same({ 20 }, m:call 'm.c')
    assert.same({ 5, 'a', 1, 2 }, m:call('m.c', 5, 'a', 1, '2'))
    assert.same({ 100, 'b', 3 }, m:call('m.c', { limit = 100, tag = 'b', more = { 3 } }))
    for _, case in ipairs { { { { limit = 0 } }, "argument 'limit': must be from 1 to 100, got 0" },
      { { 5, '' }, "argument 'tag': must have at least 1 byte, got 0" }, { { 5, 'a', 10 }, "argument 'more': must be from 0 to 9, got 10" } } do
      assert.equal(case[2], select(2, m:call('m.c', unpack(case[1]))).message)
    end
    local texts = machine.new { m = module 'tags:text...' }
    assert.equal("argument 'tags': must be text", select(2, texts:call('m.c', 'a', { 'b' })).message)
  end)

  it('give a default as if it had come as text', function()
    for word, value in pairs { ['n:int=-7'] = -7, ['n:int=1e3'] = 1000, ['n:int=4294967296'] = 2 ^ 32, ['n:ms=2s'] = 2000,
      ['n:number=0.5'] = 0.5, ['n:text=12'] = '12', ['n:chars=ä'] = 'ä', ['n:bool=true'] = true, ['n:json=12'] = 12 } do
      local m = machine.new { m = module('first ' .. word) }
      assert.same({ 'a', value }, m:call('m.c', 'a'))
    end
    local m = machine.new { m = module 'first t:ms' }
    assert.matches("argument 't': must be a time", select(2, m:call('m.c', 'a', -1)).message)
  end)

  it('come by name behind a list, and not behind a map', function()
    local m = machine.new { m = module '[tags[]] [size:int]' }
    assert.same({ { 'a' }, 1 }, m:call('m.c', { tags = { 'a' }, size = 1 }))
    local map = machine.new { m = module '[at:map]' }
    assert.same({ { at = 1 } }, map:call('m.c', { at = 1 }))
  end)

  it('take texts of characters, which are UTF-8', function()
    local m = machine.new { m = module 'name:chars(1..3) [tags:chars[]]' }
    assert.same({ 'äöü', { 'é' } }, m:call('m.c', 'äöü', { 'é' }))
    for why, args in pairs { ["argument 'name': must have from 1 to 3 characters, got 4"] = { 'äöüß' },
      ["argument 'name': must be UTF-8, which its byte 2 is not"] = { 'a\255' },
      ["argument 'tags': element 2 must be UTF-8, which its byte 1 is not"] = { 'a', { 'b', '\195' } } } do
      local _, err = m:call('m.c', unpack(args))
      assert.same({ 'BAD_ARGS', true }, { err.code, err.message:find(why, 1, true) ~= nil }, err.message)
    end
    assert.equal('the default must have at least 2 characters, got 1', refused 'n:chars(2..)=ä')
  end)

  it('are refused at load where they make no sense', function()
    local bounds = 'bounds are like (1..100), (1..) or (..100)'
    for args, why in pairs { ['n:int(5)'] = bounds, ['n:int(..)'] = bounds, ['n:int(a..b)'] = bounds, ['n:int(1.5..2)'] = bounds,
      ['n:text(-1..2)'] = bounds, ['n:int(1..2'] = 'a parenthesis is not closed', ['n:int(2..1)'] = 'no value is within these bounds',
      ['n:bool(0..1)'] = 'only text chars int number ms have bounds', ['n:any(1..)'] = 'only text chars int number ms have bounds',
      ['n:flag[]'] = 'a list has elements of the types any text int number bool ms map chars',
      ['n[]:int'] = 'the type stands before the brackets, as in ids:int[]', ['n:string'] = 'there is no type string; it is called text',
      ['n:list'] = 'a list is written as tags[] or ids:int[]',
      ['n:int[][]'] = 'lists do not nest; declare a list of lists as any',
      ['n:int(1..)x'] = 'the types are any text int number bool ms flag json map chars',
      ['n:int(1..5)=6'] = 'the default must be from 1 to 5, got 6',
      ['n:text(2..)=a'] = 'the default must have at least 2 bytes, got 1', ['n:text[]=a'] = 'the default has no place here; write [name:type]',
      ['N:int'] = 'a name is made of a-z, 0-9 and _', ['(1..2)'] = 'a name is made of a-z, 0-9 and _' } do
      assert.equal(why, refused(args), args)
    end
  end)

  it('are nothing that a module may have by the rules of version 0.1.0', function()
    for args, why in pairs { ['n:int(1..2)'] = 'the types are any text int number bool ms flag json', ['n:map'] = 'the types are any text int '
      .. 'number bool ms flag json', ['tags[]'] = 'a name is made of a-z, 0-9 and _', ['name(1..)'] = 'a name is made of a-z, 0-9 and _' } do
      local m = machine.new { runtime = 1, m = module 'n' }
      local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = m:code_hash 'm' }
        .. assert(machine.bundle('m', module(args, 2))))
      assert.is_false(ok)
      assert.equal(('module.lua:1: commands.c: args: "%s": %s'):format(args, why), err.message)
    end
  end)
end)

describe('a declaration', function()
  it('is described to tools', function()
    local m = machine.new {
      m = module 'x:number(.5...75) tags:text(1..)[](0..5) limit:int(1..100)=20 [ttl:ms(1..1m)] v:json={"...":[1]} more...' }
    assert.same({
      { name = 'x', type = 'number', least = 0.5, most = 0.75 },
      { name = 'tags', type = 'text', list = true, least = 1, least_count = 0, most_count = 5 },
      { name = 'limit', type = 'int', least = 1, most = 100, optional = true, default = '20' },
      { name = 'ttl', type = 'ms', least = 1, most = 60000, optional = true },
      { name = 'v', type = 'json', optional = true, default = '{"...":[1]}' },
      { name = 'more', type = 'any', rest = true },
    }, m:query('tidelock.code', 'm', 'interface').commands.c.args)
  end)

  it('has calls made up that it takes', function()
    local args = 'a:text(3..5) b:int(5..) c:int(..-5) d:number(0.25..0.5) e:ms(1s..2s) f:int(1..3)[](2..4) g:map h[] i:text(..0) j:int(7..7)...'
    local text, C, ffi = module(args), core.load 'tools/test/sim_hooks.h', core.ffi
    local m, tree = machine.new { m = text }, ffi.gc(core.C.tree_new(), core.C.tree_free)
    local vm, why, prng = ffi.gc(C.vm_new(tree, 64 * 1024 * 1024), C.vm_free), core.buffer(), ffi.new 'struct prng'
    assert.equal(0, tonumber(C.vm_mount_scratch(vm, core.slice(assert(machine.bundle('m', text))), why)))
    C.prng_seed(prng, 7)
    for _ = 1, 500 do
      local packed = core.buffer()
      C.vm_random_args(vm, core.slice 'm.c', prng, nil, packed)
      local ok, value = m:entry(4, machine.pack 'm.c' .. core.buffer_text(packed))
      assert.is_true(ok, type(value) == 'table' and value.message or nil)
    end
  end)
end)

describe('declarations at random', function()
  local parts = { 'a', 'b1', '_', ':', 'int', 'text', 'ms', 'number', 'any', 'map', 'json', 'flag',
    '(', ')', '..', '...', '.', '1', '5', '-2', '1s',
    '[', ']', '[]', '=', 'x', ' ', '(1..5)', '(..9)', ':int(1..)', '[](2..)', ':number(.5..1)' }

  it('are refused with a reason, or described with one argument for each word', function()
    math.randomseed(11)
    local taken = 0
    for _ = 1, seeds.some(1600) do
      local list = {}
      for i = 1, math.random(6) do list[i] = parts[math.random(#parts)] end
      local args = 'k' .. table.concat(list)
      local bundle, why = machine.bundle('m', module(args))
      if bundle then
        local of = machine.new { m = module(args) }:query('tidelock.code', 'm', 'interface').commands.c.args
        assert.equal(select(2, args:gsub('%S+', '')), #of, args)
        taken = taken + 1
      else assert.truthy(why:find('commands.c: args: ', 1, true), args .. ': ' .. why) end
    end
    assert.is_true(taken > 10, taken)
  end)
end)
