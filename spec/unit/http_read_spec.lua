-- Requests of HTTP/1.1, whole and in pieces (src/wire/http_read.h), against what they were made of.
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('wire/http_read.h')

local function text(slice) return slice.size == 0 and '' or ffi.string(slice.data, slice.size) end

-- Reads all requests of `bytes`, which come in pieces; piece(left) says how many bytes the next one has. -> a list, and why it ended
local function read(bytes, piece)
  local reader, request, used = ffi.new('struct http_reader'), ffi.new('struct http_request'), ffi.new('size_t[1]')
  local found, at, there = {}, 0, 0
  C.http_read_begin(reader)
  while there < #bytes do
    there = math.min(#bytes, there + piece(#bytes - there))
    while at < there do
      local copy = bytes:sub(at + 1, there) -- lies elsewhere each time
      local slice = core.slice(copy)
      local state = C.http_read(reader, slice, used)
      if state == C.HTTP_AT_FAULT then
        local status, why = reader.status, ffi.string(reader.why)
        C.http_read_close(reader)
        return found, status, why
      end
      if state ~= C.HTTP_AT_END then break end
      C.http_read_request(reader, slice, request)
      found[#found + 1] = { method = tonumber(request.method), target = text(request.path) .. '?' .. text(request.query),
        body = text(request.body),
        host = text(request.fields[C.FIELD_HOST]), session = text(request.fields[C.FIELD_SESSION]), keeps = request.keep_alive }
      at = at + tonumber(used[0])
      C.http_read_begin(reader)
    end
  end
  C.http_read_close(reader)
  return found
end

local function whole(left) return left end
local function status_of(bytes) return select(2, read(bytes, whole)) end

local METHODS = { GET = C.METHOD_GET, HEAD = C.METHOD_HEAD, POST = C.METHOD_POST, OPTIONS = C.METHOD_OPTIONS, DELETE = C.METHOD_OTHER }

-- Makes a request at random -> its bytes, and what it must be read as
local function make(random)
  local names = {}
  for name in pairs(METHODS) do names[#names + 1] = name end
  table.sort(names)
  local name = names[random(#names)]
  local one = { method = tonumber(METHODS[name]), target = '/v1/kv/get?key=' .. ('x'):rep(random(0, 90)), body = '',
    host = 'node-' .. random(9), session = random(2) == 1 and ('s'):rep(random(60)) or '', keeps = random(4) > 1 }
  local lines = { ('%s %s HTTP/1.1'):format(name, one.target), 'hOst:' .. (' '):rep(random(0, 3)) .. one.host .. ' ', 'X-Other: a, b' }
  if one.session ~= '' then lines[#lines + 1] = 'Tidelock-Session: ' .. one.session end
  if not one.keeps then lines[#lines + 1] = 'Connection: close' end
  local sent = ''
  if name == 'POST' then
    for _ = 1, random(0, 200) do one.body = one.body .. string.char(random(0, 255)) end
    if random(2) == 1 then
      lines[#lines + 1], sent = 'Content-Length: ' .. #one.body, one.body
    else
      lines[#lines + 1] = 'Transfer-Encoding: chunked'
      local at = 1
      while at <= #one.body do
        local chunk = one.body:sub(at, at + random(0, 80))
        sent, at = ('%s%x\r\n%s\r\n'):format(sent, #chunk, chunk), at + #chunk
      end
      sent = sent .. '0\r\n' .. (random(3) == 1 and 'Host: trailer\r\n' or '') .. '\r\n'
    end
  end
  return table.concat(lines, '\r\n') .. '\r\n\r\n' .. sent, one
end

describe('requests of HTTP', function()
  it('are read as they were made, one behind the other, however they are cut', function()
    local random = core.random(19)
    for _ = 1, 600 do
      local bytes, made = '', {}
      for i = 1, random(4) do
        local more
        more, made[i] = make(random)
        bytes = bytes .. more
      end
      local most = random(2) == 1 and 3 or 150
      assert.same({ made }, { read(bytes, function(left) return random(math.min(left, most)) end) })
      assert.same({ made }, { read(bytes, whole) })
    end
  end)

  it('are refused for their size: the head at 16 KiB, the body at 2 MiB, before it is there', function()
    local head = 'GET / HTTP/1.1\r\nHost: a\r\nX: '
    assert.equal(1, #read(head .. ('x'):rep(16384 - #head) .. '\r\n\r\n', whole))
    assert.equal(431, status_of(head .. ('x'):rep(16385 - #head) .. '\r\n\r\n'))
    assert.equal(431, select(2, read(head .. ('x'):rep(20000), function() return 100 end)))
    assert.equal(414, status_of('GET /' .. ('x'):rep(20000) .. ' HTTP/1.1\r\nHost: a\r\n\r\n'))
    assert.equal(413, status_of 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2097153\r\n\r\n')
    assert.is_nil(status_of 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2097152\r\n\r\n')
    local chunk = '100000\r\n' .. ('x'):rep(0x100000) .. '\r\n'
    local chunked = 'POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n' .. chunk .. chunk
    assert.equal(2 * 0x100000, #read(chunked .. '0\r\n\r\n', whole)[1].body)
    assert.equal(413, status_of(chunked .. '1\r\nx\r\n0\r\n\r\n'))
    local begun = 'POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n'
    assert.equal(20000, #read(begun .. '4e20\r\n' .. ('x'):rep(20000) .. '\r\n0\r\nX: y\r\n\r\n', whole)[1].body)
    assert.equal(413, status_of(begun .. '1;' .. ('x'):rep(5 * 0x100000)))
    assert.equal(413, status_of(begun .. '0\r\n' .. ('X: y\r\n'):rep(1000000)))
  end)

  it('are refused where two readers could see two things', function()
    for _, lines in ipairs { 'Content-Length: 1\r\nTransfer-Encoding: chunked', 'Content-Length: 1\r\nContent-Length: 2', 'Content-Length: +1',
      'Transfer-Encoding: gzip', 'Host: b', 'X : a', 'Tidelock-Seq: 1\r\nTidelock-Seq: 2', 'X: a\0b', 'Content-Length: 0x1' } do
      assert.equal(400, status_of('POST / HTTP/1.1\r\nHost: a\r\n' .. lines .. '\r\n\r\nx'), lines)
    end
  end)

  it('that are malformed are told what to write', function()
    for start, advice in pairs {
      ['GET /v1/kv/get?key=a b HTTP/1.1\r\n'] = 'write a space in an address as %20',
      ['GET /livez HTTP/1.1\nHost: a\n\n'] = 'end each line with CR LF',
      ['GET /livez HTTP/1.1\r\nX:\nHost: a\r\n\r\n'] = 'end each line with CR LF',
      ['GET /livez HTTP/1.1\r\nHost: a\rX: b\r\n\r\n'] = 'end each line with CR LF',
      ['POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\nx'] = 'end each line with CR LF',
      ['GET livez HTTP/1.1\r\n'] = 'begin an address with /',
      ['GET /livez HTTP/1.1\r\nHost\r\n\r\n'] = 'write each field of the head as NAME: VALUE',
      ['GET /livez HTTP/1.1\r\nX: \1\r\n\r\n'] = 'without control characters',
    } do
      for _, size in ipairs { 1, #start } do
        local _, status, why = read(start, function(left) return math.min(left, size) end)
        assert.equal(400, status, start)
        assert.truthy(why:find(advice, 1, true), start .. why)
      end
    end
  end)

  it('of other versions and methods are told so', function()
    assert.same({ {}, 505, 'this port speaks HTTP/1.1' }, { read('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', whole) })
    assert.equal(501, status_of 'FETCH / HTTP/1.1\r\n\r\n')
    assert.equal(501, status_of 'CONNECT a:80 HTTP/1.1\r\nHost: a\r\n\r\n')
    assert.equal(400, status_of 'GET / HTTP/1.1\r\n\r\n')
    local upgrade = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\n\r\n'
    assert.equal(2, #read(upgrade .. upgrade, whole))
    assert.is_false(read('GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n', whole)[1].keeps)
  end)
end)
