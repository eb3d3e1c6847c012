-- Requests and answers of Redis clients (src/wire/resp_read.h, resp_write.h), against a plain model.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local ffi = core.ffi
local C = core.load('wire/resp_read.h', 'wire/resp_write.h')

local OK, INCOMPLETE, INVALID, TOO_LARGE = 0, 1, 2, 3

local function request(words)
  local out = { ('*%d\r\n'):format(#words) }
  for i, word in ipairs(words) do out[i + 1] = ('$%d\r\n%s\r\n'):format(#word, word) end
  return table.concat(out)
end

-- Reads one request whose bytes come as `sizes` says -> status, walk, why, the least size that was told
local function read(bytes, sizes)
  local walk, need, why = ffi.new('struct resp_walk'), ffi.new('size_t[1]'), ffi.new('const char *[1]')
  local least = 0
  for _, size in ipairs(sizes or { #bytes }) do
    local status = tonumber(C.resp_read(core.slice(bytes:sub(1, size)), walk, need, why))
    least = math.max(least, tonumber(need[0]))
    if status ~= INCOMPLETE then return status, walk, why[0] ~= nil and ffi.string(why[0]) or nil, least end
  end
  return INCOMPLETE, walk, nil, least
end

local function words_of(bytes, walk)
  local words, out = C.resp_words_make(core.slice(bytes), walk), {}
  local place = ffi.new('struct resp_words[1]', words)
  while place[0].left > 0 do out[#out + 1] = core.text(C.resp_next(place)) end
  return out
end

local function random_words(random)
  local out = {}
  for i = 1, random(0, 8) do
    local word = {}
    for at = 1, random(4) == 1 and random(0, 300) or random(0, 5) do word[at] = string.char(random(0, 255)) end
    out[i] = table.concat(word)
  end
  return out
end

describe('a request of a Redis client', function()
  it('is its words, whatever pieces it comes in, and what follows it is another one', function()
    local random = core.random(3)
    for _ = 1, 1500 do
      local words = random_words(random)
      local bytes = request(words)
      local all, sizes = bytes .. request(random_words(random)), {}
      for size = 1, #all do if size == #all or random(5) == 1 then sizes[#sizes + 1] = size end end
      local status, walk, _, least = read(all, sizes)
      assert.equal(OK, status)
      assert.equal(#bytes, tonumber(walk.passed))
      assert.same(words, words_of(all, walk))
      assert(least <= #bytes)
    end
  end)

  it('is read once, also if it comes in many pieces', function()
    local bytes = request { 'set', 'key', 'value' }
    local walk, need, why = ffi.new('struct resp_walk'), ffi.new('size_t[1]'), ffi.new('const char *[1]')
    local first = #request { 'set', 'key' }
    assert.equal(INCOMPLETE, tonumber(C.resp_read(core.slice(bytes:sub(1, first)), walk, need, why)))
    local passed = tonumber(walk.passed)
    local rest = ('?'):rep(passed) .. bytes:sub(passed + 1) -- looks at nothing that it has passed
    assert.equal(OK, tonumber(C.resp_read(core.slice(rest), walk, need, why)))
    assert.equal(#bytes, tonumber(walk.passed))
  end)

  it('is incomplete at each byte before its end', function()
    local bytes = request { 'mget', '', 'a\r\nb' }
    for size = 0, #bytes - 1 do assert.equal(INCOMPLETE, (read(bytes:sub(1, size)))) end
  end)

  it('has bounds, and is refused before its bytes are there', function()
    local most = {}
    for i = 1, 4096 do most[i] = 'a' end
    assert.equal(OK, (read(request(most))))
    for bytes, expected in pairs { ['*4097\r\n'] = 'at most 4096 words', ['*99999999999'] = 'at most 4096 words',
      ['*2\r\n$2097152\r\n'] = 'at most 2 MiB', ['*1\r\n$9999999999\r\n'] = 'at most 2 MiB' } do
      local status, _, why = read(bytes)
      assert.equal(TOO_LARGE, status)
      assert(why:find(expected, 1, true), why)
    end
  end)

  it('that is none is refused with what was expected', function()
    for bytes, expected in pairs { ['PING\r\n'] = 'begins with *', ['*x\r\n'] = 'begins with *', ['*-1\r\n'] = 'begins with *',
      ['*1\n'] = 'begins with *', ['*1\r\n+PING\r\n'] = 'begins with $', ['*1\r\n$-1\r\n'] = 'begins with $',
      ['*1\r\n$4\r\nPINGS\r\n'] = 'longer than its size', ['*1\r\n*1\r\n$1\r\na\r\n'] = 'begins with $' } do
      local status, _, why = read(bytes)
      assert.equal(INVALID, status)
      assert(why:find(expected, 1, true), why)
    end
  end)
end)

-- Reads an answer as a client does -> value, the place after it
local function parse(bytes, at)
  local mark, head, after = bytes:sub(at, at), bytes:match('^([^\r]*)\r\n()', at + 1)
  if mark == ':' then return tonumber(head), after
  elseif mark == ',' then return { double = tonumber(head) }, after
  elseif mark == '_' or head == '-1' then return 'null', after
  elseif mark == '#' then return head == 't', after
  elseif mark == '$' then return { text = bytes:sub(after, after + head - 1) }, after + head + 2
  elseif mark == '*' or mark == '%' then
    local out = { mark = mark }
    for i = 1, head * (mark == '%' and 2 or 1) do out[i], after = parse(bytes, after) end
    return out, after
  end
  error('no answer: ' .. bytes:sub(at, at + 20))
end

-- Returns the answer that a value must give, by the table of resp_write.h.
local function expected(value, three)
  if type(value) == 'boolean' then return three and value or not three and (value and 1 or 0) end
  if type(value) == 'string' then return { text = value } end
  if type(value) == 'number' then
    if value == math.floor(value) then return value end
    return three and { double = value } or { text = ('%.17g'):format(value) }
  end
  local out = { mark = '*' }
  if #value > 0 or next(value) == nil then
    for i, one in ipairs(value) do out[i] = expected(one, three) end
    return out
  end
  local keys = {}
  for key in pairs(value) do keys[#keys + 1] = key end
  table.sort(keys)
  for _, key in ipairs(keys) do
    out[#out + 1] = expected(key, three)
    out[#out + 1] = expected(value[key], three)
  end
  out.mark = three and '%' or '*'
  return out
end

local function write(name, ...)
  local out = core.buffer()
  local status = C[name](out, ...)
  assert(status == nil or tonumber(status) == OK)
  return core.buffer_text(out)
end

local function random_value(random, depth)
  local kind = random(depth > 3 and 4 or 6)
  if kind == 1 then return random(2) == 1
  elseif kind == 2 then return random(-2 ^ 53, 2 ^ 53)
  elseif kind == 3 then return random(1000) / 8
  elseif kind == 4 then return random_words(random)[1] or '' end
  local out = {}
  for i = 1, random(0, 4) do out[kind == 5 and i or 'k' .. i] = random_value(random, depth + 1) end
  return out
end

describe('an answer to a Redis client', function()
  it('is the value, in the types that its protocol has', function()
    local random = core.random(4)
    for _ = 1, 1500 do
      local value = random_value(random, 1)
      for version = 2, 3 do
        local bytes = write('resp_value', core.slice(machine.pack(value)), version)
        local got, after = parse(bytes, 1)
        assert.equal(#bytes + 1, after)
        local function same(one, other)
          if type(one) ~= 'table' or type(other) ~= 'table' then return one == other end
          if one.text and one.text ~= other.text then return tonumber(one.text) == tonumber(other.text) and tonumber(one.text) ~= nil end
          for key in pairs(one) do if not same(one[key], other[key]) then return false end end
          return #one == #other
        end
        assert(same(expected(value, version == 3), got), bytes)
      end
    end
  end)

  it('is text where Redis keeps text', function()
    for value, text in pairs { [5] = '5', [0.5] = '0.5', [true] = 'true', teal = 'teal', ['a\0\r\n'] = 'a\0\r\n' } do
      assert.equal(('$%d\r\n%s\r\n'):format(#text, text), write('resp_value_text', core.slice(machine.pack(value)), 2))
    end
    assert.equal('$13\r\n{"a":[1,"x"]}\r\n', write('resp_value_text', core.slice(machine.pack { a = { 1, 'x' } }), 2))
    assert.equal('_\r\n', write('resp_value_text', core.slice '\192', 3))
  end)

  it('that is an error is one line, with the prefix of its code', function()
    local function refusal(code, message, definite)
      return write('resp_refusal', core.slice(machine.pack { code = code, message = message }), definite)
    end
    assert.equal('-NO_FUNDS 2 are  missing\r\n', refusal('NO_FUNDS', '2 are\r\nmissing', true))
    assert.equal('-ERR unknown command: there is no kv.x\r\n', refusal('UNKNOWN_COMMAND', 'there is no kv.x', true))
    assert.equal('-UNKNOWN no answer in time\r\n', refusal('TIMEOUT', 'no answer in time', false))
    assert.equal('-TIMEOUT no answer in time\r\n', refusal('TIMEOUT', 'no answer in time', true))
    assert.equal('-CLUSTERDOWN no leader\r\n', refusal('NO_LEADER', 'no leader', true))
    for code in ('UNKNOWN CLUSTERDOWN MOVED NOPERM SCRIPT LOADING READONLY'):gmatch '%u+' do -- as a service's own codes
      assert.equal(('-REFUSED %s: no\r\n'):format(code), refusal(code, 'no', true))
    end
  end)
end)
