-- From runtime 3 on, services run ordinary Lua. Where it can, this file asks the interpreter that runs it what is right.
local machine = require 'spec.support.machine'

local function source(body)
  return "return { name = 'm', version = 1, state = { rows = 'map' }, commands = { run = function(ctx)\n" .. body .. '\nend } }'
end

-- `files`: { name, source } for each required file.
local function host(main, files, runtime)
  local m = machine.new { runtime = runtime }
  local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = '' }
    .. machine.pack { 1, 'machine', 'm', 'main', { { 'main', main }, unpack(files or {}) } })
  assert(ok, err and err.message)
  return m
end

local function run(body, files, runtime)
  local got, err = host(source(body), files, runtime):call 'm.run'
  return assert(not err, err and err.message) and got
end

local function fails(body, why, files)
  local _, err = host(source(body), files):call 'm.run'
  assert.truthy(err and err.message:find(why, 1, true), body .. ': ' .. tostring(err and err.message))
end

describe('a service computes what plain Lua does:', function()
  for _, body in ipairs {
    'return { next { x = 7 } }',
    'return next {} == nil',
    'return _VERSION',
    'return { jit.version_num >= 20100, os.getenv "NO_SUCH_VARIABLE" == nil, debug.getinfo(print).what, debug.getinfo(99) == nil }',
    'local t = setmetatable({}, { __metatable = false, __newindex = error }) table.insert(t, 1) return { rawset(t, 2, 2)[2], getmetatable(t) }',
    'local class = setmetatable({}, { __index = function() return 1 end }) return getmetatable(setmetatable({}, class)) == class',
    'return (next { x = 7 }) or "none"',
    'local key = next { x = 7 } or { "none" } return key',
    'local key = next { x = 7 } if key then return key end',
    'local key, value = next { x = 7 } key = not key return value',
    'return ("%s"):format(next { x = 7 } or tostring(1))',
    'local sum = 0 for k, v in next, { 1, 2, a = 3, b = 4 } do sum = sum + v end return sum',
    'local t, n = { a = 1, b = 2, c = 3 }, 0 for k in next, t do t[k] = nil n = n + 1 end return { n, next(t) == nil }',
    'local t, n = { 1, 2, a = 3 }, 0 for _ in next, t do for _ in next, t do n = n + 1 end end return n',
    'local f, t = pairs { x = 7 } return { f(t, nil), (f(t, nil)), f(t, "x") == nil }',
    'local f = pairs {} return { f { y = 1 } }',
    'return { xpcall(function(a, b) return a + b end, error, 1, 2) }',
    'return { xpcall(function() error("boom", 0) end, function(e) return type(e) .. " " .. e end) }',
    'return { xpcall(function() error { 7 } end, function(e) return e[1] end) }',
    'local _, e = pcall(error, "boom", 0) return { tostring(e), "<" .. e .. ">", ("%s"):format(e), e:match "o+", e:upper() }',
    'return { _G._G == _G, _G.pairs == pairs, rawget(_G, "string") == string, package.loaded.math == math, require "table" == table }',
    'return { no_such_global == nil, table.no_such_field == nil, ("").no_such_method == nil, type(io.open), type(load) }',
    'return { table.getn { 1, 2 }, table.maxn { [7] = 1 }, table.move({ 1, 2, 3 }, 1, 3, 2), table.move({ 1, 2 }, 2, 2, 1, {}) }',
  } do
    it(body, function() assert.same(assert(loadstring(body))(), run(body)) end)
  end
end)

describe('next', function()
  it('stores and returns a table whose metatable only tags it, as JSON libraries do, in edition 1', function()
    assert.same({ { a = 1 }, { 2 } }, run([[ctx.db.rows:put(1, setmetatable({ a = 1 }, { __jsontype = 'object' }))
      return { ctx.db.rows:get(1), setmetatable({ 2 }, {}) }]], nil, 9))
  end)

  it('visits keys in the order of pairs', function()
    assert.equal('false true -1 2 a b', run [[local out = {}
      for k in next, { b = 1, a = 1, [2] = 1, [-1] = 1, [true] = 1, [false] = 1 } do out[#out + 1] = tostring(k) end
      return table.concat(out, ' ')]])
  end)

  it('traverses a large table within the budget', function()
    assert.equal(50000, run 'local t, n = {}, 0 for i = 1, 50000 do t["k" .. i] = i end for _ in next, t do n = n + 1 end return n')
  end)

  it('empties a large set within the budget, also one that grows meanwhile', function()
    for _, key in ipairs { '"k" .. i', 'i', '{}' } do
      assert.equal(60000, run([[local t, n = {}, 0 for i = 1, 30000 do t[]] .. key .. [[] = true end
        for k in function() return (next(t)) end do
          t[k], n = nil, n + 1
          if n <= 30000 then local i = -n t[]] .. key .. [[] = true end
        end return n]]))
    end
    assert.equal(20000, run [[local t, n = {}, 0 for i = 1, 20000 do t['k' .. i] = i end
      for k in next, t do local first = next(t) t[k], n = nil, n + (first == k and 1 or 0) end return n]])
  end)

  it('returns the least key after any change, at the same cost in each call, and leaves no trace', function()
    local m = host('local kept = {} for i = 1, 40 do kept[i * 5] = i end\n' .. source [[
      local x = 1
      local function draw(n) x = x * 16807 % 2147483647 return x % n + 1 end
      for _, t in ipairs { {}, kept } do
        for step = 1, 4000 do
          local key, what = draw(2) == 1 and draw(300) or 'k' .. draw(300), draw(400)
          if what == 1 then rawset(t, key, 1)
          elseif what == 2 then table.insert(t, 1)
          elseif what == 3 then t[('a'):rep(600)] = 1
          elseif what < (step % 2000 < 1000 and 250 or 120) then t[key] = step
          elseif what < 300 then t[key] = nil
          else
            local first, value = next(t)
            local step_pairs = pairs(t)
            assert(first == step_pairs() and value == t[first or 0] and getmetatable(t) == nil)
            if what < 310 then
              local count = 0
              for _ in next, t do count = count + 1 end
              for _ in pairs(t) do count = count - 1 end
              assert(count == 0)
            end
            t[first or 0] = nil
          end
        end
      end
      local t = {} for i = 1, 50 do t[i] = i end
      return { next(t), next(t), t, tostring(select(2, pcall(function() t[nil] = 1 end))):match 'index is nil' }]])
    local cost, got = m:cost 'm.run'
    assert.same({ 1, 1, 50, 'index is nil' }, { got[1], got[2], #got[3], got[4] })
    assert.same({ cost, got }, { m:cost 'm.run' })
  end)

  it('does not keep ctx.call from copying a table of the module', function()
    local m = machine.new { m = source 'ctx.call "o.run"[1] = 0 return ctx.call "o.run"[1]',
      o = 'local t = {} for i = 1, 50 do t[i] = i end\n' .. source 'local _ = { next(t), next(t) } return t' }
    assert.equal(1, (m:call 'm.run'))
  end)

  it('still tells for free whether a large table is empty', function()
    for _, test in ipairs { 'if next(t) then n = n + 1 end', 'if not next(t) then return 0 end n = n + 1',
      'if next(t) ~= nil then n = n + 1 end',
      'local empty = not next(t) n = n + (empty and 0 or 1)', 'n = n + (next(t) and 1 or 0)', 'if next(t) or n < 0 then n = n + 1 end' } do
      assert.equal(5000, run('local t, n = {}, 0 for i = 1, 20000 do t[i] = i end for _ = 1, 5000 do ' .. test .. ' end return n'))
    end
  end)
end)

describe('tables and functions as keys', function()
  it('come in the order of their creation, after all other keys', function()
    local main = 'local a, b = {}, {}\n' .. source [[local c, d, f = {}, {}, function() end
      local out = {}
      for _, name in pairs { [f] = 'f', [d] = 'd', [b] = 'b', z = 'z', [c] = 'c', [pairs] = 'p', [a] = 'a' } do out[#out + 1] = name end
      for _, name in next, { [d] = 'd', [c] = 'c' } do out[#out + 1] = name end
      return table.concat(out)]]
    assert.equal('zabcdpfcd', host(main):call 'm.run')
  end)

  it('have no order if the host or another service created them', function()
    fails('for _ in pairs { [ctx.db.rows] = 1 } do end', 'have no order')
    for _, key in ipairs { 'ctx', 'ctx.db', 'ctx.id' } do fails('for _ in pairs { [' .. key .. '] = 1 } do end', 'have no order') end
    local m = machine.new { runtime = 4, m = source 'local a, b = unpack(ctx.call "o.run") for _ in pairs { [a] = 1, [b] = 1 } do end',
      o = 'local both = { {}, {} }\n' .. source 'return both' }
    assert.matches('have no order', select(2, m:call 'm.run').message)
  end)

  it('follow the same rules if a command ends with a tail call of next', function()
    local m = machine.new { m = source 'return next { [ctx.call "o.run"] = 1, [ctx.call "p.run"] = 1 }',
      o = 'local function f() end\n' .. source 'return f', p = 'local _, f = {}, function() end\n' .. source 'return f',
      own = 'local a, b = { "a" }, { "b" }\n' .. source 'return next { [b] = 1, [a] = 1 }' }
    assert.matches('have no order', select(2, m:call 'm.run').message)
    assert.same({ 'a' }, (m:call 'own.run'))
  end)
end)

describe('a caught error', function()
  it('keeps its fields, is a value, and names a code of its own', function()
    assert.same({ 'SOLD_OUT: none left', { code = 'SOLD_OUT', message = 'none left' }, true }, run [[
      local _, e = pcall(ctx.fail, 'SOLD_OUT', 'none left')
      return { tostring(e), e, getmetatable(e) == nil and e.match == nil }]])
  end)

  it('has undone its changes before the handler of xpcall runs', function()
    assert.same({ false, 0 }, run 'return { xpcall(function() ctx.db.rows:put(1, 1) error "x" end, function() return ctx.db.rows:len() end) }')
    assert.same({ false, 'main.lua:2: x' }, run 'return { xpcall(function() error "x" end, debug.traceback) }')
    assert.is_true(run 'local meta = {} return debug.getmetatable(setmetatable({}, meta)) == meta')
  end)

  it('is never the end of the budget, also for xpcall', function()
    local m = host(source 'xpcall(function() while true do end end, function() end) return 1')
    m:limit('budget', 100000)
    assert.equal('BUDGET', select(2, m:call 'm.run').code)
  end)
end)

describe('require', function()
  it('finds init files and lua_modules, and passes the name', function()
    assert.same({ 'a', 'b init', 'c rock', 'd.e rock init' }, run('return { require "a", require "b", require "c", (require("d." .. "e")) }', {
      { 'a', 'return ...' }, { 'b.init', 'return ... .. " init"' }, { 'lua_modules/a', 'error "hidden"' },
      { 'lua_modules/c', 'return ... .. " rock"' }, { 'lua_modules/d.e.init', 'return ... .. " rock init"' } }))
  end)

  it('runs a file once in each call, at the same cost', function()
    local m = host(source 'require("n").n = require("n").n + 1 return require("n").n', { { 'n', 'return { n = 0 }' } })
    local cost = m:cost 'm.run'
    assert.same({ cost, 1 }, { m:cost 'm.run' })
  end)

  it('prefers a file to a standard library of the same name', function()
    assert.equal('mine', run('return require "utf8"', { { 'utf8', 'return "mine"' } }))
  end)

  it('names files by their paths, and can be caught', function()
    fails('require "lib.money"', 'lib/money.lua:1: x', { { 'lib.money', 'error "x"' } })
    fails('require "a"', "require 'a': a circle", { { 'a', 'require "b"' }, { 'b', 'require "a"' } })
    assert.matches("module 'lpeg' not found", run 'return tostring(select(2, pcall(require, "lpeg")))')
  end)

  it('is charged if a module compiles a file again and again while it loads', function()
    assert.error_matches(function()
      host('while true do require "a" package.loaded.a = nil end', { { 'a', '--' .. ('x'):rep(100000) } })
    end, 'budget')
  end)
end)

describe('tostring of a table', function()
  it('tells objects apart in a required file, and starts again with each call', function()
    local m = host('local name = require "name"\n' .. source 'local t = {} return { name(t), name {}, name(t), tostring(t) }',
      { { 'name', 'tostring {} return function(t) return (tostring(t)) end' } })
    for _ = 1, 2 do assert.same({ 'table: 0x00000002', 'table: 0x00000003', 'table: 0x00000002', 'table' }, (m:call 'm.run')) end
  end)
end)

describe('a metatable of _G', function()
  it('sees the globals of its module, and none of the operators', function()
    local m = host([[setmetatable(_G, { __index = function(_, name) error('undeclared ' .. name) end,
      __newindex = function(_, name) error('assigned ' .. name) end })
      return { name = 'm', version = 1, commands = { read = function() return typo end, write = function() typo = 1 end,
        run = function(_, a, b) return #a .. tostring(a < b) .. type(getmetatable(_G).__index) end } }]])
    assert.equal('1truefunction', m:call('m.run', 'a', 'b'))
    assert.matches('undeclared typo', select(2, m:call 'm.read').message)
    assert.matches('assigned typo', select(2, m:call 'm.write').message)
  end)
end)

describe('print', function()
  it('writes to the log of the node', function()
    local _, said = require('spec.support.core').child(([[
      local machine = require 'spec.support.machine'
      local m = machine.new { m = %q }
      machine.C.log_setup(machine.C.LOG_INFO, machine.C.LOG_TEXT)
      m:call 'm.run']]):format(source 'print("a %s", 1, nil, {})'))
    assert.matches('m: a %s 1 nil table\n', said, 1, true)
  end)
end)
