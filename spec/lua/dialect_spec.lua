-- Runtimes 1 to 3 have two dialects, and runtime 4 has none (script/old/dialect.h).
local ffi = require 'ffi'
local debian = require 'spec.support.debian'
local machine = require 'spec.support.machine'
local core = require 'spec.support.core'
local C = core.load('script/old/dialect.h', 'script/extension/format.h', 'script/extension/policy.h')

describe('a dialect', function()
  it('has a name, and the fingerprint that 0.3.0 announces', function()
    for name, fingerprint in pairs { debian12 = 0xae70b1a5f1c4050bULL, debian13 = 0x865e5f95bf80d245ULL } do
      assert.equal(fingerprint, C.dialect_fingerprint(C.dialect_parse(name)))
      assert.is_true(C.dialect_parse(name) == C.dialect_of_fingerprint(fingerprint))
    end
    assert.is_true(C.dialect_parse(nil) == C.DIALECT_NONE and C.dialect_parse 'debian14' == C.DIALECT_NONE)
    assert.is_true(C.dialect_of_fingerprint(C.dialect_fingerprint(C.DIALECT_NONE)) == C.DIALECT_NONE)
  end)

  it('is by default that of the linked LuaJIT', function()
    assert.is_true(C.dialect_parse(debian) == C.dialect_default())
  end)
end)

ffi.cdef 'int setenv(const char *, const char *, int); int unsetenv(const char *);'
local function written_on(dialect) ffi.C.setenv('TIDELOCK_WRITTEN_ON', dialect, 1) end

-- Deploys a service whose command t.run has this body. Returns the machine, and the outcome of the deploy.
local function deploy(runtime, body, top)
  local m = machine.new { runtime = runtime }
  local source = ("%s return { name = 't', version = 1, state = { n = 'map' }, commands = { run = function(ctx) %s end } }")
    :format(top or '', body)
  return m, m:entry(8, machine.pack { kind = 'machine', mount = 't', expect = '' }
    .. machine.pack { 1, 'machine', 't', 't', { { 't', source } } })
end

local function cost(runtime, fields) return (deploy(runtime, 'for i = 1, 1000 do local _ = { ' .. fields .. ' } end'):cost 't.run') end

local NAMES = ('u'):rep(61, ','):gsub('()u', 'u%1')
local UPVALUES = ('local %s return type(function()\nreturn %s\nend)'):format(NAMES, NAMES)
local CONCAT = "return select(2, pcall(error, 'e')) .. setmetatable({}, { __concat = function() return %s end })"

for _, dialect in ipairs { 'debian12', 'debian13' } do
  describe('with a log of ' .. dialect, function()
    local is_13 = dialect == 'debian13'
    before_each(function() written_on(dialect) end)
    after_each(function() ffi.C.unsetenv 'TIDELOCK_WRITTEN_ON' end)

    it('runtime 3 gives the recorded results and costs of 0.3.0', function()
      local recorded = {}
      for line in io.lines('spec/fixtures/0.3.0/' .. dialect .. '/programs.txt') do recorded[#recorded + 1] = line end
      assert.same(recorded, dofile 'spec/fixtures/0.3.0/programs.lua' { runtime = 3 })
    end)

    it('runtime 3 prices a nil field as 0.3.0 did', function()
      local five = 'a = 1, b = 1, c = 1, d = 1, e = 1'
      assert.equal(cost(3, five .. (is_13 and ', f = 1' or '')), cost(3, five .. ', f = nil'))
    end)

    it('runtime 4 prices a constructor by its constants', function()
      assert.equal(cost(4, ('1,'):rep(48)), cost(4, ('k,'):rep(48):gsub('()k', '[%1000] = 1') .. 'a = nil, b = nil'))
      assert.equal(cost(4, ('1,'):rep(48)), cost(4, (('k,'):rep(8):gsub('()k', 'k%1 = 1'))))
    end)

    it('runtime 4 does not copy the nil values that it does not charge for', function()
      local m = deploy(4, ('local all = {} for i = 1, 5000 do all[i] = { %s 7, %s } end return all[9][20001]')
        :format(('nil,'):rep(20000), (('k,'):rep(5000):gsub('()k', 'k%1 = nil'))))
      assert.equal(7, m:call 't.run')
    end)

    it('tonumber reads the prefix 0b in base 2 only where 0.3.0 did', function()
      for runtime = 1, 4 do assert.equal(is_13 and runtime < 4 and 3 or 0, deploy(runtime, "return tonumber('0b11', 2) or 0"):call 't.run') end
    end)

    it('a caught error can be joined with an object', function()
      for runtime = 3, 4 do
        assert.equal('x', deploy(runtime, CONCAT:format "'x'"):call 't.run')
        local result, err = deploy(runtime, CONCAT:format 'true'):call 't.run'
        assert.equal(is_13 or runtime == 4 or 't.lua:1: attempt to concatenate a boolean value', result or err.message)
      end
    end)

    it('runtime 4 refuses 61 upvalues, even before a syntax error', function()
      for _, ending in ipairs { '', '+' } do
        assert.equal('t.lua:3: function at line 1 has more than 60 upvalues; put some of the outer locals that it uses into a table',
          select(3, deploy(4, UPVALUES .. ending)).message)
      end
    end)

    it('runtime 5 names no function for too many upvalues', function()
      assert.equal('t.lua:3: a function has more than 60 upvalues; put some of the outer locals that it uses into a table',
        select(3, deploy(5, UPVALUES)).message)
    end)

    it('a tie that __concat returns is rounded away from zero, or runtime 1 parks', function()
      for runtime = 1, machine.C.RUNTIME_NEWEST do
        local m = deploy(runtime, "return 'n' .. '' .. setmetatable({}, { __concat = function() return 100000000000005 end })")
        if runtime == 1 and tostring(100000000000005) == '1e+14' then
          assert.is_nil((m:entry(4, machine.pack 't.run' .. machine.pack {})))
          assert.matches('__concat in a chain', ffi.string(m:status().parked_why))
        else
          assert.equal('n1.0000000000001e+14', m:call 't.run')
        end
      end
    end)

    it('the error for a sum beyond 2^53 rounds a tie away from zero', function()
      for runtime = 3, machine.C.RUNTIME_NEWEST do
        local m = deploy(runtime, "ctx.db.n:put('a', 2^53 - 10) return ctx.db.n:add('a', 100000000000005)")
        assert.matches('1.0000000000001e+14 cannot be added', select(2, m:call 't.run').message, 1, true)
      end
    end)

    it('line breaks of two kinds count separately around a dot', function()
      for _, dot in ipairs { '\r.\n', '\n.\r' } do
        assert.matches('^t.lua:3:', select(2, deploy(4, 'return ({})' .. dot .. 'none.x'):call 't.run').message)
      end
    end)

    it('runtime 3 treats 61 upvalues as 0.3.0 did, or parks', function()
      local m, ok, err = deploy(3, UPVALUES)
      if not is_13 then
        assert.equal('t.lua:3: function at line 1 has more than 60 upvalues; mend the syntax', err.message)
      elseif loadstring(UPVALUES) then
        assert(ok and m:entry(machine.C.ENTRY_RUNTIME, machine.pack(4)))
        assert.equal('function', m:call 't.run')
      else
        assert.is_nil(ok)
        assert.matches('60 upvalues.* run a build for Debian 13, .* snapshot$', ffi.string(m:status().parked_why))
      end
    end)

    for kind, fields in pairs { format = 'version = 1, write = f, read = f', policy = 'review = f' } do
      it('runtime 3 refuses a ' .. kind .. ' with 61 upvalues only where 0.3.0 did', function()
        local m = require 'spec.support.membership'.new { 1, 2, 3, runtime = 3 }
        local source = ("local function f() %s end return { name = 't', %s }"):format(UPVALUES, fields)
        local ok = m:entry(8, machine.pack { kind = kind, mount = '', expect = '' } .. machine.pack { 1, kind, '', 't', { { 't', source } } })
        assert.equal(is_13 and loadstring(UPVALUES) and true, ok)
        if ok == nil then assert.matches('run a build for Debian 13', ffi.string(m:status().parked_why)) end
      end)

      it('runtime 4 opens a deployed ' .. kind .. ' that relies on the dialect', function()
        local source = ("assert(tonumber('0b11', 2) == %s) local function f() end return { name = 't', %s }")
          :format(is_13 and 3 or 'nil', fields)
        local bundle, why = machine.pack { 1, kind, '', 't', { { 't', source } } }, core.buffer()
        local opened, tree = ffi.new('struct ' .. kind .. ' *[1]'), C.tree_new()
        local status = kind == 'format' and C.format_open(core.slice(bundle), 2 ^ 24, 4, C.DIALECT_DEBIAN_12, opened, why)
          or C.policy_open(core.slice(bundle), tree, core.slice 'head', 4, C.DIALECT_DEBIAN_12, false, 0, opened, why)
        C[kind .. '_close'](opened[0])
        C.tree_free(tree)
        assert.same({ 0, '' }, { tonumber(status), core.buffer_text(why) }, bundle)
      end)
    end

    it('runtime 4 loads a module that relies on the dialect', function()
      local m = deploy(3, 'return 1', ("assert(tonumber('0b11', 2) == %s)"):format(is_13 and 3 or 'nil'))
      assert(m:entry(machine.C.ENTRY_RUNTIME, machine.pack(4)))
      assert.equal(1, m:call 't.run')
    end)
  end)
end
