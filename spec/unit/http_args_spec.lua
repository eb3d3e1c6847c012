-- Arguments in an address and in a body (src/wire/http_args.h), and numbers that must stay what they are.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('wire/http_args.h', 'wire/json_write.h')

-- Shows a packed value as JSON.
local function show(packed)
  local out = core.buffer()
  assert.equal(0, tonumber(C.json_write(out, C.buffer_slice(packed))))
  return core.text(out)
end

-- -> the list of arguments as JSON, the options; or nil and why
local function query(text)
  local args, options, why = core.buffer(), ffi.new('struct http_options'), ffi.new('char[?]', 400)
  if not C.http_args_of_query(core.slice(text), options, args, why) then return nil, ffi.string(why) end
  return show(args), options
end

local function body(text)
  local args, why, by_name = core.buffer(), ffi.new('char[?]', 400), ffi.new('bool[1]')
  if not C.http_args_of_body(core.slice(text), by_name, args, why) then return nil, ffi.string(why) end
  assert.equal(text:find('^%s*{') ~= nil, by_name[0])
  return show(args)
end

local function encode(text)
  return (text:gsub('[^%w]', function(c) return ('%%%02x'):format(c:byte()) end))
end

describe('the arguments of an address', function()
  it('are given by name, or as a list', function()
    assert.equal('[]', (query ''))
    assert.equal('[{"key":"a"}]', (query 'key=a'))
    assert.equal('[{"a b":"c d","e":""}]', (query '&a+b=c%20d&&e='))
    assert.equal('[{"nx":true}]', (query 'nx'))
    assert.equal('["a",null,{"b":1}]', (query('args=' .. encode '["a",null,{"b":1}]')))
    assert.equal('[{"args":"a"}]', (query 'args=a'))
  end)

  it('leave what is no argument to the node', function()
    local args, options = query 'live&read=stale&key=a'
    assert.equal('[{"key":"a"}]', args)
    assert.same({ true, true, C.READ_STALE }, { options.live, options.has_read, tonumber(options.read) })
    args, options = query 'read=yes&live=1'
    assert.equal('[{"read":"yes","live":1}]', args)
    assert.same({ false, false }, { options.live, options.has_read })
  end)

  it('are numbers only where the number prints back as it is written', function()
    for _, word in ipairs { '0', '5', '-7', '1.5', '-0.25', '9007199254740992', 'true', 'false', '123456789012345' } do
      assert.equal('[{"a":' .. word .. '}]', (query('a=' .. word)))
    end
    for _, word in ipairs { '007', '1.50', '-0', '1e3', '9007199254740993', '1.', '.5', '+1', '', '-', '0x10', 'null', '[1]', '"a"',
      '123456789012345678901', '1.2.3' } do
      assert.equal(('[{"a":"%s"}]'):format(word:gsub('"', '\\"')), (query('a=' .. encode(word))))
    end
  end)

  it('are any bytes, under any names', function()
    local random = core.random(7)
    for _ = 1, 2000 do
      local name, value = 'n', 'v'
      for _ = 1, random(0, 12) do name, value = name .. string.char(random(0, 255)), value .. string.char(random(0, 255)) end
      local expected = core.buffer()
      C.pack_array(expected, 1)
      C.pack_map(expected, 1)
      C.pack_text(expected, core.slice(name))
      C.pack_text(expected, core.slice(value))
      assert.equal(show(expected), (query(encode(name) .. '=' .. encode(value))))
    end
  end)

  it('are refused with their name', function()
    local many = ''
    for i = 1, 65 do many = many .. '&x' .. i .. '=1' end
    for text, why in pairs { ['a=%4'] = 'a has a %', ['a=%zz'] = 'a has a %', ['a=1&a=2'] = 'a is given twice',
      ['args=[1&b=2'] = 'args must be JSON', ['args=[1]&b=2'] = 'args has all arguments', ['args=[1]&args=[2]'] = 'args is given twice',
      [many] = 'x65 is one argument too many' } do
      local args, said = query(text)
      assert.is_nil(args, text)
      assert.truthy(said:find(why, 1, true), said)
    end
  end)
end)

describe('the arguments of a body', function()
  it('are a list, an object by names, or none', function()
    assert.equal('["a",1]', (body ' ["a",1] '))
    assert.equal('["a",null,2]', (body '["a",null,2]'))
    assert.equal('[{"key":"a","value":{"b":[1]}}]', (body '{"key":"a","value":{"b":[1]},"ttl":null}'))
    assert.equal('[{"user":{"email":null}}]', (body '{"user":{"email":null}}'))
    assert.equal('[]', (body ' \n'))
    assert.equal('[9007199254740992]', (body '[9007199254740992]'))
  end)

  it('are refused with the place', function()
    for text, why in pairs { ['5'] = 'must be a list of arguments', ['"a"'] = 'must be a list of arguments', ['[1'] = 'column',
      ['[[null]]'] = 'null in a list', ['[9007199254740993]'] = '2^53',
      ['{"a":1,"b":2,"a":3}'] = 'twice', ['{' .. ('abcdefghijklmnopqrst'):gsub('.', '"%0":1,') .. '"a":2}'] = 'twice',
      ['{"a":1,"a":2}'] = 'twice', ['[1] 2'] = 'column', ['\255'] = 'list of arguments' } do
      local args, said = body(text)
      assert.is_nil(args, text)
      assert.truthy(said:find(why, 1, true), text .. ': ' .. said)
    end
  end)
end)
