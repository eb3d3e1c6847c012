-- Services that require other files: what a bundle contains, and how the commands name those files.
local P = require 'spec.support.processes'

local ROCKS = 'lua_modules/share/lua/5.1/'

local p
before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

local function write(files)
  for path, text in pairs(files) do
    P.sh(('mkdir -p "$(dirname %s)"'):format(p:path(path)))
    p:write(path, text)
  end
end

local function service(top, body)
  return ("%s\nreturn { name = 's', version = 1, commands = { go = function(ctx) %s end } }\n"):format(top, body or 'return 1')
end

local function script(text) return p:says(('run %s %s'):format(p:write('script.lua', text), p:path 's.lua'), 0) end

-- Returns the names in the bundle of s.lua, and the result or error message of its command.
local function try()
  return script [[
    local names = {}
    for i, file in ipairs(assert(require 'internal.deploy'.build(..., 'machine', true)).files) do names[i] = file[1] end
    local value, err = require 'tidelock.test'.host(...):call 'go'
    io.write(table.concat(names, ' '), ' -> ', tostring(value or err.message))]]
end

describe('a bundle', function()
  it('takes a file, then a directory with init.lua, then the tree of LuaRocks', function()
    write { ['s.lua'] = service("local a, b, c, d = require 'a', require 'b', require 'x.c', require 'd'", 'return a .. b .. c .. d'),
      ['a.lua'] = 'return 1', ['a/init.lua'] = 'return 0', ['b/init.lua'] = 'return 2', [ROCKS .. 'b.lua'] = 'return 0',
      [ROCKS .. 'x/c.lua'] = 'return 3', [ROCKS .. 'd/init.lua'] = "return require 'lib/e'", ['lib/e.lua'] = 'return 4' }
    assert.equal('s a b.init lib/e lua_modules/d.init lua_modules/x.c -> 1234', try())
  end)

  it('takes lua_modules from a directory above, but only if the service does not load without it', function()
    local function files(top)
      write { ['app/src/s.lua'] = service(top) }
      return script(("local built = require 'internal.deploy'.build(%q, 'machine', true) io.write(built and #built.files or 'none')")
        :format(p:path 'app/src/s.lua'))
    end
    write { [ROCKS .. 'a.lua'] = "return require 'b'", [ROCKS .. 'b/init.lua'] = 'return 1' }
    assert.equal('3', files "require 'a'")
    assert.equal('1', files "pcall(require, 'a')")
    write { ['app/.git'] = '' }
    assert.equal('none', files "require 'a'")
  end)

  it('follows pcall(require, name), and needs no file for a name that is never loaded', function()
    write { ['s.lua'] = service("local has = pcall(require, 'lpeg')", "return select(2, pcall(require, 'a')).n .. tostring(has)"),
      ['a.lua'] = "return { n = 1, f = function(x) return require 'absent', require 'broken', require('p.' .. x) end }",
      ['broken.lua'] = 'return 1LL +', ['p/init.lua'] = 'return 0' }
    assert.equal('s a broken -> 1false', try())
  end)

  it('includes files whose names are computed while the module loads', function()
    write { ['s.lua'] = service("local n = 0 for _, x in ipairs { 'a', 'b' } do n = n + require('p.' .. x) end", 'return n'),
      ['p/a.lua'] = "return select(2, pcall(require, 'p.' .. 'c'))", ['p/b.lua'] = 'return 2', ['p/c.lua'] = 'return 40',
      ['p/unused.lua'] = 'return 0' }
    assert.equal('s p.a p.b p.c -> 42', try())
  end)

  it('has at most 256 files, however their names come about #long', function()
    local files = { ['s.lua'] = service "for i = 1, 256 do require('f' .. i) end" }
    for i = 1, 256 do files['f' .. i .. '.lua'] = 'return 1' end
    write(files)
    p:says('check ' .. p:path 's.lua', 1, 'f256.lua: a service has at most 256 files')
  end)

  it('says where it looked for a file that loading needs, and names the file that does not compile', function()
    write { ['s.lua'] = service "require 'lib.money'" }
    p:says('check ' .. p:path 's.lua', 1, "s.lua:1: module 'lib.money' not found: there is no lib/money.lua or lib/money/init.lua beside "
      .. 'the service, or in lua_modules/share/lua/5.1')
    write { ['lib/money.lua'] = '\nreturn +' }
    p:says('check ' .. p:path 's.lua', 1, 'lib/money.lua:2: ')
  end)

  it('says why a name that a call computes is missing', function()
    write { ['s.lua'] = service('', "return require('a' .. 'b')"), ['ab.lua'] = 'return 1' }
    assert.matches("s -> s.lua:2: module 'ab' not found: it was not deployed", try(), 1, true)
  end)
end)

describe('a cluster', function()
  local files = { ['s.lua'] = service("local m, r = require 'lib.money', require 'rock.r'", 'return m.x + r'),
    ['lib/money/init.lua'] = 'return { x = 1 }', [ROCKS .. 'rock/r.lua'] = 'return 2' }

  it('exports the files of a service to where require finds them', function()
    write(files)
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, p:path 's.lua'))
    p:ready()
    p:says('code export s ' .. p:path 'out', 0)
    for path, text in pairs(files) do assert.equal(text .. (text:find '\n$' and '' or '\n'), p:read('out/s/' .. path)) end
    p:says('deploy ' .. p:path 'out/s/s.lua', 0, 'this code is already deployed')
  end)
end)

describe('tidelock.csv in a script', function()
  it('reads and writes a row with empty fields', function()
    local out = script [[
      local csv = require 'tidelock.csv'
      print(csv.encode(csv.decode ',a,,[1],'))]]
    assert.equal(',a,,[1],', out:match '[^\n]*')
  end)
end)

it('a spec requires tidelock.cron', function()
  write { ['spec/s_spec.lua'] = "it('has it', function() assert.equal(60000, require 'tidelock.cron'.next('* * * * *', 0)) end)" }
  p:says('test ' .. p:path 'spec/s_spec.lua', 0, '1 passed')
end)

it('a spec requires the packages and rocks of its service', function()
  write { ['geo/init.lua'] = 'return 1', [ROCKS .. 'rock.lua'] = 'return 2',
    ['spec/s_spec.lua'] = "it('finds them', function() assert.equal(3, require 'geo' + require 'rock') end)" }
  p:says('test ' .. p:path 'spec/s_spec.lua', 0, '1 passed')
end)

it('the simulator has time to send snapshots that contain large libraries', function()
  local digits, x = {}, 1
  for i = 1, 60000 do
    x = x * 48271 % 2147483647
    digits[i] = x
  end
  write { ['big.lua'] = ('return "%s"'):format(table.concat(digits)), ['s.lua'] = [[local big = require 'big'
    return { name = 's', version = 1, state = { m = 'map' },
      commands = { go = { args = '', run = function(ctx) ctx.db.m:put(1, #big) end } } }]] }
  p:says(('sim %s --seed 15'):format(p:path 's.lua'), 0)
end)
