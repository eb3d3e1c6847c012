-- Text of others in lines of the log and of the command line: it stays within its line and steers no terminal (src/base/escape.c,
-- lua/internal/escape.lua: the same cases for both).
local core, escape = require 'spec.support.core', require 'internal.escape'
local ffi = core.ffi
local C = core.load('base/escape.h', 'base/trace.h')

local function with(write, text, room)
  local to = ffi.new('char[?]', room or 256)
  return ffi.string(to, write(to, room or 256, text, #text))
end

describe('text of others', function()
  it('stays within its line, and readable', function()
    for text, wanted in pairs {
      ['plain, "quoted" \\ and ümläut €𝄞'] = 'plain, "quoted" \\ and ümläut €𝄞',
      ['a\nb\r\tc\27[31m\127\0.'] = 'a\\x0ab\\x0d\\x09c\\x1b[31m\\x7f\\x00.',
      ['\194\15531m'] = '\\xc2\\x9b31m', -- U+009B steers as ESC [ does
      ['caf\233 \255'] = 'caf\\xe9 \\xff',
      ['\237\160\128 \192\175 \244\144\128\128'] = '\\xed\\xa0\\x80 \\xc0\\xaf \\xf4\\x90\\x80\\x80',
      ['\226\130'] = '\\xe2\\x82',
      [''] = '',
    } do
      assert.equal(wanted, with(C.escape_line, text))
      assert.equal(wanted, escape.line(text))
    end
    assert.equal('a\n\tb\\x1b[0m ü', escape.lines('a\n\tb\27[0m ü'))
  end)

  it('is a Lua string that shows its invisible characters', function()
    for text, wanted in pairs {
      ["it's ü 𝄞"] = [['it\'s ü 𝄞']],
      ['a\226\128\174b'] = [['a\xe2\x80\xaeb']], -- U+202E turns text round
      ['a\243\160\128\128\243\160\129\129\243\160\135\175b'] = [['a\xf3\xa0\x80\x80\xf3\xa0\x81\x81\xf3\xa0\x87\xafb']], -- tags, U+E01EF
    } do
      assert.equal(wanted, escape.lua(text))
      assert.equal(text, loadstring('return ' .. wanted)())
    end
  end)

  it('shows every character that Unicode draws as nothing, and leaves the letters beside them', function()
    local function utf8(point)
      local tail, room = '', 64
      while point >= room do point, room, tail = math.floor(point / 64), room / 2, string.char(128 + point % 64) .. tail end
      return string.char(256 - 2 * room + point) .. tail
    end
    assert.equal('ü€𝄞', utf8(0xFC) .. utf8(0x20AC) .. utf8(0x1D11E))
    -- The property Default_Ignorable_Code_Point, and the spaces
    for _, range in ipairs { { 0xA0 }, { 0xAD }, { 0x34F }, { 0x61C }, { 0x115F, 0x1160 }, { 0x1680 }, { 0x17B4, 0x17B5 }, { 0x180B, 0x180F },
      { 0x2000, 0x200F }, { 0x2028, 0x202F }, { 0x205F, 0x206F }, { 0x3000 }, { 0x3164 }, { 0xFE00, 0xFE0F }, { 0xFEFF }, { 0xFFA0 },
      { 0xFFF0, 0xFFF8 }, { 0x1BCA0, 0x1BCA3 }, { 0x1D173, 0x1D17A }, { 0xE0000, 0xE0FFF } } do
      for point = range[1], range[2] or range[1] do
        local shown = escape.lua('ü' .. utf8(point) .. 'ü')
        assert.truthy(shown:find "^'ü[\\x%x]+ü'$", ('U+%04X'):format(point))
        assert.equal('ü' .. utf8(point) .. 'ü', loadstring('return ' .. shown)())
      end
    end
    for _, point in ipairs { 0x115E, 0x1161, 0x1820, 0x3042, 0x3163, 0x3165, 0x1D172 } do
      assert.equal("'" .. utf8(point) .. "'", escape.lua(utf8(point)))
    end
  end)

  it('is the inside of a JSON string, too', function()
    assert.equal([[a\"b\\c\u000a\u001b\u009b \\xe9 ü]], with(C.escape_json, 'a"b\\c\n\27\194\155 \233 ü'))
  end)

  it('is cut between characters where there is no room', function()
    for room, wanted in pairs { [1] = '', [2] = 'a', [3] = 'a', [4] = 'aü', [7] = 'aü', [8] = 'aü\\x0a' } do
      assert.equal(wanted, with(C.escape_line, 'aü\n', room))
    end
  end)
end)

-- Runs f, and returns the log's text on stderr meanwhile.
local function logged(f)
  ffi.cdef 'int dup(int); int dup2(int, int); int open(const char *, int, ...); int close(int); int fflush(void *);'
  local path = os.tmpname()
  local kept, fd = ffi.C.dup(2), ffi.C.open(path, 1)
  ffi.C.dup2(fd, 2)
  f()
  ffi.C.fflush(nil)
  ffi.C.dup2(kept, 2)
  ffi.C.close(kept)
  ffi.C.close(fd)
  local file = assert(io.open(path))
  local text = file:read('*a')
  file:close()
  os.remove(path)
  return text
end

describe('a line of the log', function()
  it('is one line, in text and in JSON, whatever a service logs', function()
    local said = 'bad\27[2J\n2026-01-01T00:00:00.000Z error n1 raft: all is lost \233'
    local text = logged(function()
      C.log_write('LOG_ERROR', 'service', '%s', said)
      C.log_setup('LOG_INFO', 'LOG_JSON')
      C.log_write('LOG_ERROR', 'service', '%s', said)
      C.log_setup('LOG_INFO', 'LOG_TEXT')
    end)
    local plain, json, more = text:match('^([^\n]*)\n([^\n]*)\n(.*)$')
    assert.equal('', more)
    assert.truthy(plain:find('service: bad\\x1b[2J\\x0a2026-01-01T00:00:00.000Z error n1 raft: all is lost \\xe9', 1, true), plain)
    assert.truthy(json:find([["msg":"bad\u001b[2J\u000a2026-01-01T00:00:00.000Z error n1 raft: all is lost \\xe9"}]], 1, true), json)
  end)
end)
