-- The reader of WebSocket frames, against an encoder written from RFC 6455.
local bit, ffi = require 'bit', require 'ffi'
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'
local C = core.load('wire/websocket.h')

local FINAL, TEXT, CLOSE, PING, PONG = 0x80, 1, 8, 9, 10
local MIB = 1024 * 1024

local function header(first, size)
  local function big_endian(bytes)
    local out = {}
    for i = 1, bytes do out[i] = string.char(math.floor(size / 256 ^ (bytes - i)) % 256) end
    return table.concat(out)
  end
  return string.char(first) .. (size < 126 and string.char(0x80 + size) or size < 65536 and '\254' .. big_endian(2) or '\255' .. big_endian(8))
end

local function frame(first, payload, mask)
  local bytes = ffi.new('uint8_t[?]', #payload + 1, payload)
  for i = 0, mask and #payload - 1 or -1 do bytes[i] = bit.bxor(bytes[i], mask:byte(i % 4 + 1)) end
  return header(first, #payload) .. (mask or '\0\0\0\0') .. ffi.string(bytes, #payload)
end

-- Delivers the bytes in pieces of next_size(), as a connection does. -> what was read, the number of unused bytes
local function read(bytes, next_size)
  local reader, scratch, event = ffi.new 'struct websocket_reader', ffi.new 'struct buffer', ffi.new 'struct websocket_event'
  local names = { [C.WEBSOCKET_GOT_TEXT] = 'text ', [C.WEBSOCKET_GOT_PING] = 'ping ', [C.WEBSOCKET_GOT_PONG] = 'pong ' }
  local got, used, arrived = {}, 0, 0
  while true do
    local input = ffi.new('struct slice', ffi.cast('const uint8_t *', bytes) + used, arrived - used)
    local step = tonumber(C.websocket_read(reader, input, scratch, event))
    used = used + tonumber(event.used)
    if step == C.WEBSOCKET_GOT_END then got[#got + 1] = event.code break end
    if names[step] then got[#got + 1] = names[step] .. (event.payload.size > 0 and ffi.string(event.payload.data, event.payload.size) or '')
    elseif arrived == #bytes then break
    else
      arrived = math.min(#bytes, math.max(arrived + (next_size and next_size() or #bytes), used + tonumber(event.need)))
      C.buffer_close(scratch) -- other clients use it in between
    end
  end
  C.websocket_reader_close(reader)
  C.buffer_close(scratch)
  return got, #bytes - used
end

describe('the WebSocket reader', function()
  it('returns the messages and control frames that were sent, however they are fragmented and split', function()
    for seed in seeds.each(seeds.range(1000)) do
      math.randomseed(seed)
      local random, frames, expected = math.random, {}, {}
      local function add(first, payload) frames[#frames + 1] = frame(first, payload, string.char(random(0, 255), random(0, 255), 7, 200)) end
      local function controls()
        while random(3) == 1 do
          local opcode, payload = random(PING, PONG), ('\255'):rep(random(0, 1) * random(125))
          add(FINAL + opcode, payload)
          expected[#expected + 1] = (opcode == PING and 'ping ' or 'pong ') .. payload
        end
      end
      for _ = 1, random(6) do
        local size = ({ 0, 1, 125, 126, 4090, 9000, 65535, 65536 })[random(random(8))]
        local text = (('é€%d'):format(random(999))):rep(math.floor(size / 8))
        text = text .. ('x'):rep(size - #text)
        local at, opcode = 1, TEXT
        controls()
        while random(2) == 1 do
          local length = random(0, #text - at + 1)
          add(opcode, text:sub(at, at + length - 1))
          at, opcode = at + length, 0
          controls()
        end
        add(FINAL + opcode, text:sub(at))
        expected[#expected + 1] = 'text ' .. text
      end
      local most = 10 ^ random(0, 5)
      assert.same({ expected, 0 }, { read(table.concat(frames), function() return random(most) end) }, 'seed ' .. seed)
    end
  end)

  it('ends with the status code that the RFC gives each violation', function()
    for name, case in pairs {
      unmasked = { '\129\1x', 1002 }, extension = { frame(FINAL + 0x40 + TEXT, 'x'), 1002 }, binary = { frame(FINAL + 2, 'x'), 1003 },
      ['reserved opcode'] = { frame(FINAL + 3, ''), 1002 }, ['reserved control opcode'] = { frame(FINAL + 11, ''), 1002 },
      ['continuation first'] = { frame(FINAL, 'x'), 1002 }, ['text inside text'] = { frame(TEXT, 'a') .. frame(FINAL + TEXT, 'b'), 1002 },
      ['fragmented ping'] = { frame(PING, ''), 1002 }, ['long ping'] = { frame(FINAL + PING, ('x'):rep(126)), 1002 },
      ['long form of a short length'] = { '\129\254\0\1\0\0\0\0x', 1002 },
      ['not UTF-8'] = { frame(TEXT, '\195') .. frame(FINAL, 'x'), 1007 }, surrogate = { frame(FINAL + TEXT, '\237\160\128'), 1007 },
      ['empty close'] = { frame(FINAL + CLOSE, ''), 1000 }, ['close'] = { frame(FINAL + CLOSE, '\15\160bye'), 4000 },
      ['half a code'] = { frame(FINAL + CLOSE, '\3'), 1002 }, ['reserved code'] = { frame(FINAL + CLOSE, '\3\237'), 1002 },
      ['reason not UTF-8'] = { frame(FINAL + CLOSE, '\3\232\255'), 1007 },
      ['large frame, by its header'] = { header(FINAL + TEXT, 2 * MIB + 1) .. '\0\0\0\0x', 1009 },
      ['huge frame'] = { header(FINAL + TEXT, 2 ^ 62) .. '\0\0\0\0x', 1009 },
      ['large in fragments'] = { frame(TEXT, ('x'):rep(2 * MIB)) .. frame(FINAL, 'x'), 1009 },
      ['endless empty fragments'] = { frame(TEXT, '') .. frame(0, ''):rep(700000), 1009 },
    } do
      assert.same({ case[2] }, (read(case[1])), name)
    end
  end)

  it('accepts a message of exactly 2 MiB', function()
    local text = ('x'):rep(2 * MIB)
    assert.is_true(read(frame(FINAL + TEXT, text), function() return 100000 end)[1] == 'text ' .. text)
  end)
end)
