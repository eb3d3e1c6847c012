-- load, the cache of compiled files, and errors as they were raised (src/script/module/loaded_code.h, src/script/module/require.h).
local machine = require 'spec.support.machine'

local function source(body, top)
  return (top or '') .. " return { name = 'm', version = 1, state = { rows = 'map' }, commands = { run = function(ctx, n)\n"
    .. body .. '\nend } }'
end

local function host(main, files, runtime)
  local m = machine.new { runtime = runtime }
  local ok, err = m:entry(8, machine.pack { kind = 'machine', mount = 'm', expect = '' }
    .. machine.pack { 1, 'machine', 'm', 'main', { { 'main', main }, unpack(files or {}) } })
  assert(ok, err and err.message)
  return m
end

local function call(m, ...)
  local got, err = m:call('m.run', ...)
  return assert(not err, err and err.message) and got
end

local function run(body, top, files, runtime) return call(host(source(body, top), files, runtime)) end

local function failure(body, top, files, runtime) return (select(2, host(source(body, top), files, runtime):call 'm.run')) end

describe('load does what it does in LuaJIT:', function()
  for _, body in ipairs {
    'return { load("local a, b = ... return a ^ b, #{ 1, 2 } .. a, a < b")(2, 3) }',
    'return { loadstring("return x ^ 2, #t .. x, x < t[1], ...", "n", "t", { x = 3, t = { 4 } })(5) }',
    'local parts, i = { "return ", 4, " + 1", "", "ignored" }, 0 return load(function() i = i + 1 return parts[i] end)()',
    'return { select(2, load "return +"), select(2, load("x =", "=name")), (select(2, load("x =", "@a.lua"))) }',
    'return select(2, load("return 1", "n", "b"))',
    'return select(2, load "return pcall(function() local t t.x = 1 end), 1, select(2, pcall(function() error(\'x\') end))"())',
    'return load "local _, e = pcall(function() error \'x\' end) return e"()',
    'local env = {} load("x = 1 function f() y = x end f()", "n", "t", env)() return { env.x, env.y, x == nil }',
    'local s = "" load("return #a .. b", "n", "t", setmetatable({}, { __index = function(_, k) s = s .. k return k end }))() return s',
    'local f = load "return function() return x end" local a = setfenv(f, { x = 1 })() return { setfenv(f, { x = 2 })()(), a() }',
    'local env = { x = 1 } return { getfenv(load("", "n", "t", env)) == env, getfenv(load "") == _G, getfenv() == _G, getfenv(0) == _G }',
    'return load "setfenv(1, { x = 7 }) return x"()',
    'return load("return load \'return type(pairs)\'()", "n", "t", { load = load })()',
  } do
    it(body, function() assert.same(assert(loadstring(body))(), run(body)) end)
  end
end)

describe('load', function()
  it('refuses bytecode, and what a deploy refuses', function()
    for text, why in pairs { [string.dump(function() end)] = 'bytecode is not accepted', ['return 1LL'] = '64-bit',
      ['#\n' .. string.dump(function() end):gsub('%z', '')] = 'cannot load malformed bytecode', [('('):rep(200)] = 'nested deeper' } do
      assert.matches(why, run(('return (select(2, load(%q, "=n")))'):format(text)), 1, true)
    end
    assert.equal('reader function must return a string', run 'return (select(2, load(function() return {} end)))')
  end)

  it('bounds the source', function()
    assert.matches('larger than 1 MiB', run 'return (select(2, load((" "):rep(2 ^ 20) .. " ")))')
    assert.matches('larger than 1 MiB', run 'local s = (" "):rep(9999) return (select(2, load(function() return s end)))')
  end)

  it('takes as many functions as fit into a source', function()
    assert.equal(2, run [[local half = 'function() return { ' .. ('function()end,'):rep(35000) .. '} end, '
      return #assert(load('return { ' .. half .. half .. '}'))()]])
  end)

  it('is charged, as is the code that it loads', function()
    assert.equal('BUDGET', failure 'local s = (" "):rep(1e6) for _ = 1, 6 do load(s) end'.code)
    assert.equal('BUDGET', failure 'load(("x=1.5e300 "):rep(90000))'.code)
    assert.equal('BUDGET', failure 'load(("x=#y "):rep(30000))'.code)
    assert.equal('BUDGET', failure 'pcall(load("while true do end", "n", "t", {}))'.code)
    assert.equal('DEPTH', failure 'local env = {} return setmetatable(env, { __index = load("return x", "n", "t", env) }).x'.code)
  end)

  it('names a place once, whatever the chunk is called', function()
    assert.matches('^a%.b:1: attempt to index', failure 'load("local t t.x = 1", "=a:b")()'.message)
  end)

  it('leaves nothing in the module after a call', function()
    for _, case in ipairs {
      { 'count = 0', 'return load "count = count + 1 return count"()' },
      { '', 'return load "string.count = (string.count or 0) + 1 return string.count"()' },
      { 'count = 0 local f = load "count = count + 1 return count"', 'return f()' },
      { 'local f = load("count = count + 1 return count", "n", "t", { count = 0 })', 'return f()' },
      { 'local f = load("return function() t[1] = t[1] + 1 return t[1] end", "n", "t", { t = { 0 } })()', 'return f()' },
      { 'local f = load("return count", "n", "t", { count = 1 })', 'local count = f() setfenv(f, { count = 2 }) return count' },
      { 'count = 1 local f = load "return count"', 'local count = f() setfenv(f, { count = 2 }) return count' },
      { 'count = 0', 'local G = getfenv() G.count = G.count + 1 return G.count' },
    } do
      local m = host(source(case[2], case[1]))
      assert.same({ 1, 1, 1 }, { call(m), call(m), call(m) }, case[1] .. case[2])
    end
  end)

  it('keeps the globals of deployed functions', function()
    assert.matches('only code from load', failure 'setfenv(function() end, {})'.message)
  end)

  it('is not available under runtime 3', function()
    assert.matches('load is not available', failure('load "return 1"', '', nil, 3).message)
  end)
end)

describe('a file that calls require', function()
  it('runs in each of them, and costs each the same', function()
    -- The long constant makes comparisons cost more.
    local files = { { 'a', ('local s = %q return { s = s, n = 0 }'):format(('x'):rep(300000)) } }
    local m = host(source [[local a = require 'a' a.n = a.n + 1 for _ = 1, 50 do local _ = a.s < a.s end return a.n]], files)
    local cold = m:cost 'm.run'
    assert.same({ cold, 1 }, { m:cost 'm.run' })
  end)

  it('has as much of the stack in each of them', function()
    -- Each level takes about 200 slots, and each further argument one.
    local top = 'local function dive(levels, ...) local ' .. ('_, '):rep(190) .. [[_
      if levels > 0 then return (dive(levels - 1, ...)) end
      return (function(...) return (require 'a') end)(unpack({}, 1, ...)) end]]
    local main, files = source('return dive(math.floor(n / 1000), n % 1000)', top), { { 'a', 'for _ = 1, 5000 do end' } }
    local warm = host(main, files)
    local function last_that_fits(fits, step)
      while warm:call('m.run', fits + step) do fits = fits + step end
      return fits
    end
    local n = last_that_fits(last_that_fits(100000, 1000), 1)
    assert.equal('DEPTH', select(2, warm:call('m.run', n + 1)).code)
    assert.is_true(call(host(main, files), n))
  end)
end)

describe('pcall', function()
  local CATCH = 'local _, e = pcall(error, "empty", 0) return type(e)'
  local TRY = 'return function(f) local ok, e = pcall(f) return ok, e end'
  local ROCK = { { 'lua_modules/try', TRY } }

  it('returns what was raised in a rock, from runtime 4 on', function()
    local body = 'local _, e = require "try"(function() error("empty", 0) end) return type(e)'
    assert.same({ 'string', 'table', 'table' }, { run(body, '', ROCK), run(body, '', ROCK, 3), run(body, '', { { 'try', TRY } }) })
    assert.is_true(run('return select(2, require "try"(error)) == nil', '', ROCK))
  end)

  it('returns an error table to a service that a rock calls', function()
    assert.equal('table', run('return (select(2, require "try"(function() ' .. CATCH .. ' end)))', '', ROCK))
  end)

  it('returns what was raised in a module that asks for it, also while it loads', function()
    local top = "require 'tidelock.plain_errors' local early = (function() " .. CATCH .. ' end)()'
    assert.same({ 'string', 'string' }, { run(CATCH, top), run('return early', top) })
  end)

  it('forgets that one call has asked for it', function()
    local m = host(source('if n then require "tidelock.plain_errors" end ' .. CATCH))
    assert.same({ 'string', 'table' }, { call(m, true), call(m) })
  end)

  it('is still a savepoint in a rock, passes refusals on, and cannot catch BUDGET', function()
    assert.is_false(run('require "try"(function() ctx.db.rows:put(1, 1) error "x" end) return ctx.db.rows:has(1)', '', ROCK))
    local err = failure('local _, e = require "try"(function() ctx.fail("SOLD_OUT", "none", { 1 }) end) error(e, 0)', '', ROCK)
    assert.same({ 'SOLD_OUT', 'none', { 1 } }, { err.code, err.message, err.data })
    assert.equal('BUDGET', failure('require "try"(function() while true do end end)', '', ROCK).code)
  end)
end)
