-- The tools and ordinary Lua: notes about module state, unknown globals, unavailable functions, and third-party code.
local P = require 'spec.support.processes'

local ROCKS = 'lua_modules/share/lua/5.1/'
local RESTORED = ', which is restored when the call ends; keep what later calls need in ctx.state (tidelock help services)\n'

local p
before_each(function() p = P.new(0) end)
after_each(function() p:close() end)

local function write(files)
  for path, text in pairs(files) do
    if path:find '/' then P.sh('mkdir -p ' .. p:path(path:match '^.*/')) end
    p:write(path, text)
  end
end

-- `top` is line 1 of s.lua, and `body` is line 2.
local function service(top, body)
  return ("%s\nreturn { name = 's', version = 1, commands = { go = { args = '', run = function(ctx) %s end } } }\n"):format(top, body)
end

local function check(top, body)
  write { ['s.lua'] = service(top, body) }
  return { p:run('check ' .. p:path 's.lua') }
end

describe('a field that is nil in a table constructor', function() -- src/script/module/parse.h
  it('does not crash check', function()
    write { ['s.lua'] = require 'spec.support.nil_fields' 's' }
    p:says('check ' .. p:path 's.lua', 0)
  end)

  it('is analysed after the module has replaced methods of strings', function()
    write { ['other.lua'] = 'return { next = nil }' }
    local status, said = unpack(check("string.sub, string.byte = tostring, tostring require 'other'", 'return ctx.nothing'))
    assert.equal(1, status, said)
    assert.matches("ctx has no field 'nothing'", said)
  end)
end)

describe('a write to the module', function()
  local PROVEN = 's.lua:2: s.go() writes to the module, and a later s.go() shows that the write was forgotten; '
    .. 'declare the value in `vars`, and keep it in ctx.state (tidelock help services)\n'

  for _, case in ipairs {
    { 'local n = 1', 'n = n * 2 return n', "assigns the variable 'n'", proof = PROVEN },
    { 'local n = 0', 'return pcall(function() n = 1 end)', "assigns the variable 'n'" },
    { 'local cache', 'if not cache then cache = { 1 } end return cache[1]', "assigns the variable 'cache'" },
    { '', 'total = 1 return total + 1', "assigns the global 'total'" },
    { 'SEEN = {}', 'SEEN[ctx.now] = true', "writes to the table 'SEEN'" },
    { 'local list = {}', 'table.insert(list, 1) return list[1] + 1', "writes to the table 'list'" },
    { 'local t = {}', 't.inner = { n = 1 } return t.inner.n', "writes to the table 't'" },
    { 'local id = {}', 'return setmetatable({}, { __call = function() id.n = 1 end })()', "writes to the table 'id'" },
  } do
    it('is a note of check, which fails only with a proof: ' .. case[2], function()
      assert.same({ case.proof and 1 or 0, 'note: s.lua:2: this ' .. case[3] .. RESTORED .. (case.proof or '') }, check(case[1], case[2]))
    end)
  end

  it('is found in an object that is called', function()
    assert.same({ 1, "note: s.lua:1: this writes to the table 'id'" .. RESTORED .. PROVEN },
      check('local id = setmetatable({ n = 0 }, { __call = function(self) self.n = self.n + 1 return self.n end })', 'return id()'))
  end)

  it('is not a write to a variable of the call, nor one that a comment allows', function()
    assert.same({ 0, '' }, check('', 'local n = 0 local function add() n = n + 1 end add() return n'))
    assert.same({ 0, '' }, check('local n = 0 local function add() n = n + 1 end -- check: as it is', 'add() return n'))
  end)

  it("is noted in the author's other files", function()
    write { ['lib/ids.lua'] = 'local n = 0\nreturn function() n = n + 1 return n end' }
    assert.same({ 1, "note: lib/ids.lua:2: this assigns the variable 'n'" .. RESTORED .. PROVEN },
      check("local id = require 'lib.ids'", 'return id()'))
  end)

  it('is a note of test, once, and the spec passes', function()
    write { ['s.lua'] = service('local n = 0', 'n = n + 1 return n'), ['s_spec.lua'] = [[
      for i = 1, 2 do it('counts', function() assert.equal(1, require 'tidelock.test'.host 's.lua':call 'go') end) end]] }
    local said = p:says('test ' .. p:path 's_spec.lua', 0, '2 passed', "  note    s.lua:2: this assigns the variable 'n'" .. RESTORED)
    assert.equal(1, select(2, said:gsub('  note  ', '')))
  end)

  it('is a note of dev', function()
    write { ['s.lua'] = service('local n = 0', 'n = 1 return n') }
    p:background(('dev %s --nodes 1'):format(p:path 's.lua'), 'dev', 'TMPDIR=' .. p.dir .. ' ')
    p:wait('the note', function() return p:read 'dev.said':find("note: s.lua:2: this assigns the variable 'n'", 1, true) end)
  end)
end)

describe('the proof of a lost write', function()
  local function checked(top, add, get)
    write { ['s.lua'] = ([[%s
      return { name = 's', version = 1, state = { rows = 'map' },
        commands = { add = { args = 'n:int', run = function(ctx, n) %s end } },
        queries = { get = { args = 'n:int', run = function(ctx, n) %s end } } }]]):format(top, add, get or 'return 0') }
    return p:run('check ' .. p:path 's.lua')
  end

  for name, case in pairs {
    ['a counter'] = { 'local count = 0', 'count = count + 1 + n % 2 return count' },
    ['a counter of rows'] = { 'local count = 0', 'count = count + 1 + n % 2 ctx.db.rows:put(count, n) return count' },
    ['a counter that no answer shows'] = { 'local count = 0', 'count = count + 1 + n % 2 ctx.db.rows:put(count, n)' },
    ['a table that only a query reads'] = { 'local seen = {}', 'seen[n] = true', 'return seen[n] or ctx.fail "NOT_FOUND"' },
  } do
    it('fails ' .. name .. ', which forgets a write', function()
      local code, said = checked(unpack(case))
      assert.equal(1, code)
      assert.matches('\ns.lua:3: s.add%b() writes to the module, and a later s.%a+%b() shows [^\n]*ctx.state', said)
    end)
  end

  it('is not needed for a variable that is only incremented', function()
    local code, said = checked('local count = 0', 'if n == 48151623 then count = count + 1 return count end')
    assert.equal(1, code)
    assert.matches("s.lua:3: the counter 'count' starts again in each call", said, 1, true)
    assert.equal(0, (checked('local count = 0', 'count = 0 for _ = 1, 3 do count = count + 1 end return count')))
  end)

  local CACHE = 'local cache = {} local function get(ctx, n) cache[n] = cache[n] or ctx.db.rows:get(n) or 0 return cache[n] end'
  for name, case in pairs {
    ['a memo'] = { 'local memo = {}', 'memo[n] = memo[n] or n % 7 return memo[n]' },
    ['a cache that commands update'] = { CACHE, 'cache[n] = get(ctx, n) + 1 ctx.db.rows:put(n, cache[n]) return cache[n]',
      'return get(ctx, n)' },
    ['a cache for one call'] = { CACHE, 'ctx.db.rows:put(n, get(ctx, n) + 1) return get(ctx, n)', 'return get(ctx, n)' },
    ['a ctx in a variable'] = { 'local saved', 'saved = saved or ctx return saved.db.rows:add(n, 1)' },
  } do
    it('only notes ' .. name, function()
      local code, said = checked(unpack(case))
      assert.equal(0, code, said)
      assert.matches('^note: ', said)
    end)
  end
end)

describe('a branch that works for one caller and would fail for another', function()
  local function shared(read)
    write { ['s.lua'] = ([[local function with_row(ctx, change)
        local before = ctx.db.rows:get 'n' or 0
        if change(before) ~= before then ctx.db.rows:put('n', change(before)) end
      end
      return { name = 's', version = 1, state = { rows = 'map' },
        commands = { add = function(ctx) with_row(ctx, function(n) return n + 1 end) end },
        queries = { get = function(ctx) with_row(ctx, function(n) return %s end) end,
          first = function(ctx) local step = ctx.db.rows:pairs() return (step()) end } }]]):format(read) }
    return { p:run('check ' .. p:path 's.lua') }
  end

  it('is a note', function() assert.same({ 0, 'note: s.lua:3: put: a query does not write; make it a command\n' }, shared 'n') end)

  it('fails if a call crashes there, although others succeed', function()
    local found = shared 'math.min(n, 1)'
    assert.equal(1, found[1])
    assert.matches('\ns.lua:3: s.get() fails after s.add(), s.add(): SCRIPT_ERROR', found[2], 1, true)
  end)
end)

describe('third-party code', function()
  local LIBRARY = [[
    local M, cache = { calls = 0 }, {}
    function M:square(n) self.calls = self.calls + 1 cache[n] = n * n if n < 0 then io.write(typo) end return cache[n] end
    function M.new() return { items = {}, push = function(self, item) table.insert(self.items, item) end } end
    return M]]

  it('is not linted in lua_modules, or if it has a copyright notice that the service lacks', function()
    write { [ROCKS .. 'rock/init.lua'] = LIBRARY, ['copy.lua'] = '-- Copyright (c) its authors\n' .. LIBRARY }
    assert.same({ 0, '' }, check("local a, b = require 'rock', require 'copy'", 'return a:square(2) + b:square(3)'))
  end)

  it('fails no service if it is not recognized, unless the file uses ctx', function()
    write { ['copy.lua'] = '-- Copyright (c) its authors\n' .. LIBRARY, ['own.lua'] = '-- Takes a ctx.\n' .. LIBRARY }
    local found = check("local b = require 'copy' -- Copyright (c) its authors", 'return b:square(3)')
    assert.equal(0, found[1])
    assert.matches('note: copy.lua:3: io.write is not available', found[2], 1, true)
    assert.equal(1, check("local b = require 'own'", 'return b:square(3)')[1])
  end)

  it('gives a note where it changes an object that the author keeps in the module', function()
    write { [ROCKS .. 'rock.lua'] = LIBRARY }
    assert.same({ 0, "note: s.lua:2: this call may write to the table 'queue'" .. RESTORED },
      check("local queue = require 'rock'.new()", 'queue:push(1) return queue.items[1] + 1'))
  end)
end)

describe('check', function()
  it('accepts ordinary Lua', function()
    write { ['pkg/init.lua'] = 'return { name = ... }', ['late.lua'] = 'return { n = 1 }' }
    assert.same({ 0, '' }, check([[local pkg, clock = require 'pkg', os.clock function string.twice(s) return s .. s end ]]
      .. [[LIMIT = #('a'):twice() + math.exp(1) ]],
      [[print(ctx.now, next { 1 }) local _, n = xpcall(function(x) return x ^ 2 end, debug.traceback, LIMIT) pcall(io.read) ]]
      .. [[return { n, pkg.name:twice(), require 'late'.n, os.date '%Y', table.unpack(table.pack(1)) }]]))
  end)

  it('knows the globals of the sandbox, and which of them are unavailable', function()
    local list = [[
      local function list(t, prefix, out)
        for name, one in pairs(t) do
          local why = type(one) == 'function' and select(2, pcall(one))
          out[prefix .. name] = tostring(why):find 'is not available' and 'unavailable' or type(one)
          if type(one) == 'table' and prefix == '' and name ~= '_G' then list(one, name .. '.', out) end
        end
        return out
      end]]
    write { ['s.lua'] = service(list, "return list(_G, '', {})"), ['compare.lua'] = list .. [[
      local real, imitated = assert(require 'tidelock.test'.host(...):call 'go'), list(require 'tools.check.environment'.new({}, 's'), '', {})
      for _, names in ipairs { real, imitated } do
        for name in pairs(names) do assert(real[name] == imitated[name], name .. ' differs in lua/tools/check/environment.lua') end
      end]] }
    p:says(('run %s %s'):format(p:path 'compare.lua', p:path 's.lua'), 0)
  end)

  it('reports a global that does not exist, also at the top of a file', function()
    assert.same({ 1, "s.lua:1: there is no variable 'maximun'; define it, or correct the name\n"
      .. "s.lua:2: there is no variable 'tostrng'; did you mean tostring?\n" }, check('local max = maximun', 'return tostrng(max)'))
  end)

  it('only notes a global of which the file tests whether it exists', function()
    assert.same({ 0, "note: s.lua:2: there is no variable 'verbose'; define it, or correct the name\n" },
      check('', 'if verbose then print(verbose) end'))
  end)

  for call, why in pairs { ['io.stderr:write(1)'] = 'io.stderr.write', ['clock()'] = 'os.clock', ['debug.getlocal()'] = 'debug.getlocal',
    ["loadfile 'a.lua'"] = 'loadfile', ['coroutine.wrap(print)'] = 'coroutine.wrap' } do
    it('reports a call of ' .. why, function()
      local found = check('local clock = os.clock', 'if ctx.now == 1 then return ' .. call .. ' end')
      assert.equal(1, found[1])
      assert.matches('^s.lua:2: ' .. why .. ' is not available in a service; [^\n]+\n$', found[2])
    end)
  end

  it('accepts load, and the request for plain errors', function()
    assert.same({ 0, '' }, check("require 'tidelock.plain_errors' local f = load('return price', 'n', 't', { price = 3 })",
      "return f() + load 'return 1'()"))
  end)

  it('reads the pieces of a source for load, until one is no string', function()
    local top = "local pieces = { 'return ', 1 } assert(load(function() return table.remove(pieces, 1) end)() == 1) "
      .. 'assert(not load(function() return false end))'
    assert.same({ 0, '' }, check(top, 'return 1'))
  end)

  it('follows a require in a call, and names a file in a directory by its path', function()
    write { ['lib/money.lua'] = 'return { read = function()\nreturn (io.read()) end }' }
    local found = check('', "return require 'lib.money'.read()")
    assert.equal(1, found[1])
    assert.matches('^note: lib/money.lua:2: io.read is not available[^\n]*\nlib/money.lua:2: s.go%(%) fails', found[2])
    assert.same({ 1, "s.lua:2: module 'lib.mony' not found; add its file, or correct the name\n" }, check('', "return require 'lib.mony'"))
  end)
end)
