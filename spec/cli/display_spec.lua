-- c:display records and prints a text, or a block of a file.
local P = require 'spec.support.processes'

local SOURCE = 'return {\n  short = 1,\n  close = function()\n    a()\n\n    b()\n  end,\n  last = 2,\n  block = "genesis",\n}\n'
local SCRIPT = [[
local c = require 'tidelock.cluster' { nodes = 1, machine = 'examples/kv.lua' }
local last
c.recording:follow(function(line) if line.kind == 'display' then last = line end end)
local function shows(expected, ...)
  c:display(...)
  assert(last.text == expected, last.text)
end
local function refuses(expected, ...)
  local ok, why = pcall(c.display, c, ...)
  assert(not ok and why:find(expected, 1, true), why)
end
shows('100%\n<b>\\x1b\\xff', '100%\r\n<b>\27\255\n', { title = 'Rows' })
shows('close = function()\n  a()\n\n  b()\nend,', { file = arg[1], block = 'close =' })
assert(last.title == arg[1])
shows('short = 1,', { file = arg[1], block = 'short' })
shows('block = "genesis",', { file = arg[1], block = 'block =' })
shows('last = 2,', { file = arg[1], block = 'last' })
c:display { file = arg[0], block = 'function vote' }
local function vote() return 1 end
assert(last.text:find 'return 1 end$', last.text)
c:display { file = arg[0], block="function vote", title = 'function vote' }
shows(('x'):rep(4095) .. '... (4 more bytes)', ('x'):rep(4095) .. 'éé')
shows('a', 'a', { title = 'two\nlines' })
assert(not last.title:find '\n')
shows(nil)
local function marks(first, mark, options)
  options.file = arg[1]
  c:display(options)
  assert(last.first == first and last.mark == mark, ('%s %s'):format(last.first, last.mark))
end
marks(1, nil, {})
marks(1, 8, { mark = 'last' })
marks(3, 6, { block = 'close =', mark = 'b' })
marks(3, 7, { block = 'close =', mark = 7 })
shows('a', 'a')
assert(last.first == nil)
refuses('no shown line', { file = arg[1], block = 'close =', mark = 'last' })
refuses('lines 3 and 4', { file = arg[1], block = 'close =', mark = '()' })
refuses('from 3 to 7', { file = arg[1], block = 'close =', mark = 8 })
refuses('from 3 to 7', { file = arg[1], block = 'close =', mark = 3.5 })
refuses('contains "open"', { file = arg[1], block = 'open' })
refuses('lines 2 and 8', { file = arg[1], block = 't =' })
refuses('lines 3 and 4', { file = arg[1], block = '()' })
refuses('blok', { file = arg[1], blok = 'short' })
refuses('cannot read', { file = arg[1] .. '.missing' })
refuses('titel', 'a', { titel = 'b' })
refuses('takes a string', nil, { title = 'a snapshot that is missing' })
refuses('takes a string', 'a', 'b')]]

describe('c:display', function()
  for _, mode in ipairs { 'sim', 'live' } do
    it('shows bounded text and blocks of source in mode ' .. mode, function()
      local p = P.new(0)
      finally(function() p:close() end)
      local words = ('run --mode %s %s %s'):format(mode, p:write('talk.lua', SCRIPT), p:write('source.lua', SOURCE))
      p:says(words, 0, 'Rows\n          | 100%\n          | <b>', '\n          >   b()\n')
    end)
  end
end)
