-- What runtime 3 changes in string.rep, unpack, ctx.log and writes to _G.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local sh = require 'spec.support.sh'

local SERVICE = "return { name = 't', version = 1, commands = { run = function(ctx) %s end } }"

local function run(body, runtime) return machine.new { runtime = runtime, t = SERVICE:format(body) }:call 't.run' end

describe('string.rep', function()
  it('puts a separator between the copies', function()
    assert.same({ 'a, a, a', 'a', '', '--', 'a0a' },
      run "return { ('a'):rep(3, ', '), ('a'):rep(1, '-'), ('a'):rep(0, '-'), (''):rep(3, '-'), ('a'):rep(2, 0) }")
    assert.equal('aaa', run("return ('a'):rep(3, ', ')", 2))
  end)

  it('counts the separators towards its limit', function()
    assert.equal(2 ^ 20, run "return #(''):rep(1025, ('-'):rep(1024))")
    assert.equal('TOO_LARGE', select(2, run "return (''):rep(1026, ('-'):rep(1024))").code)
  end)
end)

describe('unpack and string.byte', function()
  it('return as many values as a function may take', function()
    local pass = "local function pass(n, ...) if n == 0 then return string.char(...) end return (pass(n - 1, ...)) end "
    assert.equal(('x'):rep(1000), run(pass .. "return pass(10, unpack { ('x'):rep(1000):byte(1, -1) })"))
  end)

  it('return 200 values under runtime 2', function()
    assert.matches('unpack: more than 200 values', select(2, run('unpack({}, 1, 201)', 2)).message)
    assert.matches('string.byte: more than 200 values', select(2, run("('x'):rep(201):byte(1, -1)", 2)).message)
  end)
end)

describe('ctx.log', function()
  it('logs no address, and accepts what runtime 2 accepts', function()
    local body = "ctx.log('%s %q %p %d %d %a%%', {}, type, ctx, 1e300, 1e18, 1, 'unused') return true"
    assert.is_true(run(body, 2))
    local path = os.tmpname()
    local file = assert(io.open(path, 'w'))
    file:write(("package.path = './?.lua;./lua/?.lua;' .. package.path require('spec.support.machine').new { t = %q }:call 't.run'")
      :format(SERVICE:format(body)))
    file:close()
    local _, out = sh(('LOG=1 %s %s 2>&1'):format(core.luajit, path))
    os.remove(path)
    assert.truthy(out:find('t: table "function" NULL 9223372036854774784 1000000000000000000 0x1p+0%', 1, true), out)
  end)
end)

describe('_G', function()
  it('refuses the names that rewritten instructions ask for', function()
    for _, write in ipairs { '_G[name] = 1', 'rawset(_G, name, 1)', 'setmetatable({}, { __newindex = _G })[name] = 1' } do
      assert.matches('reserved', select(2, run([[local name = '\1(' ]] .. write)).message)
    end
    assert.equal(1, run [[return rawset({}, '\1(', 1)['\1('] ]])
  end)
end)
