-- make refuses a path that would lead a recipe to delete the wrong files (src/package/paths.mk). The makefiles run without the sources.
local P = require 'spec.support.processes'
local quote = require('internal.shell').quote

local UNSAFE = { 'a b', 'a ', 'a\tb', 'a\nb', 'a*', 'a?', 'a[b]', 'a{b,c}', "a'b", 'a"b', 'a`b', 'a\\b',
  'a;b', 'a&b', 'a|b', 'a<b', 'a>b', 'a(1)' }
local PLAIN = 'tidelock-1.0~rc1+git@2é'

-- The targets of those makefiles that are not files.
local function targets_of(makefiles)
  local targets = {}
  for name in select(2, P.sh('cat ' .. makefiles)):gmatch '\n(%l[%w-]*):' do targets[#targets + 1] = name end
  assert.is_true(#targets > 10)
  return targets
end

describe('the paths of make', function()
  local p, tree

  local function rename(name)
    assert(os.rename(tree, p:path(name)))
    tree = p:path(name)
  end

  local function make(arguments, environment)
    return P.sh(('cd %s && env -i PATH=%s:"$PATH" HOME=%s %s make CC=false %s 2>&1')
      :format(quote(tree), p.dir, p.dir, environment or '', arguments))
  end

  -- stop.mk ends make before any recipe, even if a check is missing. `make -n` would still run the recipes that start make.
  local function expect(pattern, arguments, environment)
    local _, said = make('-f Makefile -f ../stop.mk ' .. arguments, environment)
    assert(said:find('%*%*%* ' .. pattern), ('make %s in %s: %s'):format(arguments, tree, said))
  end

  before_each(function()
    p = P.new(0)
    tree = p:path 'tree'
    P.sh('ln -s /bin/echo ' .. p:path 'git') -- passes the check for the history, which this copy lacks
    p:write('stop.mk', '$(error accepted)\n')
    assert.equal(0, (P.sh(('mkdir %s && cp --parents Makefile $(find src spec -name "*.mk") %s'):format(tree, tree))))
  end)
  after_each(function() p:close() end)

  it('refuses each target of spec/ in a folder with a space', function()
    rename 'tidelock copy'
    for _, target in ipairs(targets_of '$(find spec -name "*.mk")') do expect('[^\n]*tidelock copy.*space.*Move', target) end
    expect('.*space', 'all build/arm64/.sysroot')
  end)

  it('accepts the other targets there', function()
    rename 'tidelock copy (2)'
    expect('accepted', '')
    expect('accepted', table.concat(targets_of 'Makefile $(find src -name "*.mk")', ' '), 'TMPDIR=' .. quote(tree))
    assert.equal(0, (P.sh('rm -r ' .. quote(tree .. '/spec')))) -- as in the source rock
    expect('accepted', 'build/release/.luajit-accepted build/release/libtidelock.so')
  end)

  it('treats the special characters of the shell like a space', function()
    for _, name in ipairs { 'a$b', 'a,b', 'a:b', 'a\\ b', unpack(UNSAFE) } do
      rename(name)
      expect('.*space', 'test')
    end
    rename(PLAIN)
    expect('accepted', table.concat(targets_of 'Makefile $(find src spec -name "*.mk")', ' '))
  end)

  it('refuses to install into such a path', function()
    for _, name in ipairs(UNSAFE) do expect('PREFIX.*space.*symbolic link', 'install PREFIX=' .. quote(name)) end
    for _, name in ipairs { 'PREFIX', 'DESTDIR', 'LIBDIR', 'INCLUDEDIR' } do
      expect(name .. '.*space', 'uninstall-library', name .. '="a b"')
      expect('accepted', 'all install-deps', name .. '="a b"')
    end
    expect('accepted', 'install PREFIX= DESTDIR=' .. PLAIN)
  end)

  it('uninstalls only from the prefix', function()
    assert.equal(0, (P.sh(('cd %s && mkdir -p work "work 2/bin" .local/bin'):format(p.dir))))
    local kept = p:write('work/kept', '')
    assert.equal(2, (make 'uninstall MACOS=yes PREFIX="../work 2"'))
    for prefix, folder in pairs { ['~/.local'] = '.local', ['../work\\ 2'] = 'work 2' } do
      local binary = p:write(folder .. '/bin/tidelock', '')
      assert.equal(0, (make('uninstall PREFIX=' .. quote(prefix))))
      assert.is_nil((io.open(binary)))
    end
    assert(io.open(kept)):close()
  end)

  it('refuses to test with a TMPDIR that is unsafe or missing', function()
    expect('TMPDIR.*space', 'test', 'TMPDIR="../a b"')
    expect('TMPDIR.*space', 'test', "TMPDIR='../a$b'")
    expect('TMPDIR.*not a writable folder', 'test', 'TMPDIR=' .. p:path 'missing')
    expect('accepted', 'test', 'TMPDIR=' .. p.dir)
    expect('accepted', 'test', 'TMPDIR=')
  end)

  it('refuses a folder for results that is unsafe or empty', function()
    expect('BUILD is empty', 'BUILD=')
    for name, target in pairs { SITE = 'site', DIST = 'dist', DEB = 'deb', WHEEL = 'wheel', DIST_ROOTS = 'test-dist',
      DEBIAN_ROOT = 'debian', NEXT_DEBIAN_ROOT = 'test-next-debian' } do
      expect(name .. '.*space', ('%s %s="a b"'):format(target, name))
      expect(name .. ' is empty', ('%s %s='):format(target, name))
    end
  end)

  it('replaces no folder outside build/ with a package', function()
    assert.equal(0, (P.sh(('cd %s && mkdir -p build/old/page ../www/page ../empty && ln -s ../../www build/link'):format(tree))))
    for name, target in pairs { SITE = 'site', DIST = 'dist', DEB = 'deb' } do
      for _, path in ipairs { '../www', '~/www', 'build/../../www', 'build/link/' } do
        expect(name .. '.*would delete', ("%s %s='%s'"):format(target, name, path))
      end
      for _, path in ipairs { '../new', '../empty', 'build/old', './build/old', tree .. '/build/old' } do
        expect('accepted', ('%s %s=%s'):format(target, name, path))
      end
      expect('accepted', target, name .. '=../www')
    end
  end)
end)
