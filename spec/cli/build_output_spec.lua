-- What a build prints, and what it leaves after a failure. The Makefile runs on a tree of empty sources, with a mock of the compiler.
local P = require 'spec.support.processes'

local SOURCES = 120
local OBJECTS = SOURCES + 3 + 1 -- with those of llhttp, and that of the embedded files

-- It warns about one file, and fails to link if $BROKEN is set. A failing linker deletes its output.
local COMPILER = [[#!/bin/sh
case $* in
  -print-prog-name=ar) exec echo /compiler/ar ;;
  *src/f110.c) echo 'src/f110.c:1: warning: the whole text of a warning' >&2 ;;
esac
while [ $# -gt 1 ] && [ "$1" != -o ]; do shift; done
[ "$1" = -o ] || exit 0
rm -f "$2"
[ -z "$BROKEN" ] || exit 1
echo built > "$2"
]]

describe('a build', function()
  local p

  local function make(arguments, wrapper)
    local command = 'make CC=./cc -o build/.luajit -o build/release/embed.o -o build/release/native.exports ' .. arguments
    return P.sh(('cd %s && env -i PATH="$PATH" TERM=xterm %s 2>&1 < /dev/null'):format(p.dir, (wrapper or '%s'):format(command)))
  end

  local function lines_of(text)
    local lines = {}
    for line in text:gmatch '[^\n]+' do table.insert(lines, line) end
    return lines
  end

  -- pkg-config is left out, because these sources need no library.
  local BINARY = 'PKG_CONFIG=true build/release/tidelock'

  before_each(function()
    p = P.new(0)
    p:write('cc', COMPILER)
    assert.equal(0, (P.sh(([[cp --parents Makefile $(find src -name "*.mk") src/package/compiler.sh %s && cd %s &&
      chmod +x cc && mkdir examples && touch $(seq -f src/f%%03g.c %d)]]):format(p.dir, p.dir, SOURCES))))
  end)
  after_each(function() p:close() end)

  it('prints a line for every 50 files, and all warnings', function()
    local status, said = make(BINARY)
    assert.equal(0, status, said)
    assert.same({ ('[50/%d] CC src/f050.c'):format(OBJECTS), ('[100/%d] CC src/f100.c'):format(OBJECTS),
      'src/f110.c:1: warning: the whole text of a warning', 'LINK build/release/tidelock' }, lines_of(said))
  end)

  it('keeps its count on one line of a terminal, which a warning replaces', function()
    local status, said = make(BINARY, "script -qec '%s' /dev/null")
    assert.equal(0, status, said)
    assert.equal(2, #lines_of(said), said)
    for _, count in ipairs { 1, 2, SOURCES } do assert.matches(('\27[K[%d/%d] CC\r'):format(count, OBJECTS), said, 1, true) end
    assert.matches('\rsrc/f110.c:1: warning: the whole text of a warning\r\n', said, 1, true)
  end)

  it('prints every command with V=1, also on a terminal', function()
    local _, said = make('V=1 ' .. BINARY, "script -qec '%s' /dev/null")
    assert.equal(SOURCES, select(2, said:gsub('%-c %-o build/release/f%d+%.o', '')))
    assert.matches('mkdir -p build/release', said, 1, true)
    assert.not_matches('\27', said)
  end)

  it('keeps the old binary if linking fails', function()
    assert.equal(0, (make(BINARY)))
    assert.equal(2, (make('-W build/release/f001.o BROKEN=1 ' .. BINARY)))
    assert.equal('built\n', p:read 'build/release/tidelock')
  end)

  it("uses the compiler's own archiver, unless AR names another", function()
    local show = [[--eval='show: ; @echo $(AR)' show]]
    assert.equal('/compiler/ar\n', (select(2, make(show))))
    assert.equal('mine\n', (select(2, make('AR=mine ' .. show))))
  end)
end)
