-- The host charges a module's work while it loads like a command's: in the check of files, and in the entry that brings
-- it. One that is in force was taken by the rules of its time, and loads for ever.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local membership = require 'spec.support.membership'
local nil_fields = require 'spec.support.nil_fields'
local snapshot = require 'spec.support.snapshot'
local C = machine.C

-- Each spends more than the budget. The first is charged by the length of a text that tonumber rejects at its first byte, so it takes no time.
local WORK = [[local x = ('x'):rep(1048576) for _ = 1, 160 do tonumber(x) end ]]
local COMPARISONS = [[local x = ('x'):rep(1048576) local a, b = x .. 2, x .. 1 for _ = 1, 1300 do if a < b then break end end ]]
local SERVICE = "return { name = 'm', version = 1, commands = { one = function() return 1 end } }"
local FORMAT = "return { name = 'f', version = 1, write = function() end, read = function() end }"
local POLICY = "return { name = 'p', review = function() end }"
local REFUSAL = '^[a-z]+%.lua:1: the budget of instructions is spent while the module is loaded; do less outside of its functions: '

-- Bytes that no check has seen: from a client of another version.
local function pack(kind, mount, text) return machine.pack { 1, kind, mount, 'module', { { 'module', text } } } end

describe('a module that works for long while it is loaded', function()
  local kinds = { machine = { 'm', SERVICE }, format = { '', FORMAT }, policy = { '', POLICY } }

  it('is refused by the check of its files, whatever it is', function()
    for kind, one in pairs(kinds) do
      for _, work in ipairs { '', WORK, kind == 'machine' and COMPARISONS or nil } do
        local good = work == ''
        local why = core.buffer()
        local status = tonumber(C.bundle_check(core.slice(pack(kind, one[1], work .. one[2])), why))
        assert.equal(good, status == 0, kind .. ': ' .. core.buffer_text(why))
        if not good then assert.truthy(core.buffer_text(why):find(REFUSAL), core.buffer_text(why)) end
      end
    end
  end)

  it('is refused by the entry that brings it, which by the first rules takes it', function()
    for kind, one in pairs(kinds) do
      for runtime = 1, 2 do
        local m = kind == 'policy' and membership.new { 1, 2, 3, runtime = runtime } or machine.new { runtime = runtime }
        local ok, err = m:entry(8, machine.pack { kind = kind, mount = one[1], expect = '' } .. pack(kind, one[1], WORK .. one[2]))
        assert.equal(runtime == 1, ok, kind .. ': ' .. tostring(err and err.message))
        if runtime == 2 then assert.truthy(err.message:find(REFUSAL), err.message) end
      end
    end
  end)

  it('stays in force when newer rules come, and can be described', function()
    local m, bundle = machine.new { runtime = 1 }, pack('machine', 'm', WORK .. SERVICE)
    assert(m:entry(3, bundle))
    assert.is_true(m:entry(14, machine.pack(2)))
    assert.equal(1, m:call 'm.one')
    local out, why = core.buffer(), core.buffer()
    assert.equal(0, tonumber(C.bundle_describe(core.slice(bundle), out, why)), core.buffer_text(why))
    assert.same({ one = false }, machine.unpack(core.buffer_text(out)).commands)
  end)
end)

local function deploy(m, kind, text)
  local mount = kind == 'machine' and 'm' or ''
  return m:entry(8, machine.pack { kind = kind, mount = mount, expect = '' } .. pack(kind, mount, text))
end

describe('a module that was accepted', function()
  it('loads from a snapshot, however close to the depth limit it came', function()
    local deep = 'local function f(n) return n > 0 and f(n - 1) + 1 or 0 end for _ = 1, %d do end f(%d) '
    for runtime = 2, C.RUNTIME_NEWEST do
      local outcomes = {}
      for depth = 194, 224, 2 do
        local m = machine.new { runtime = runtime }
        local ok = deploy(m, 'machine', deep:format(depth * 37 % 100, depth) .. SERVICE)
        outcomes[ok] = true
        if ok then
          snapshot.with_disk(function(disk)
            assert.equal('OK', (snapshot.take(m, disk, 'a')))
            assert.equal(1, assert(snapshot.build(disk, 'a')):call 'm.one')
          end)
        end
      end
      assert.same({ [true] = true, [false] = true }, outcomes)
    end
  end)

  it('keeps its constant fields beside fields that are nil, in every runtime', function() -- src/script/module/parse.h
    for runtime = 1, C.RUNTIME_NEWEST do
      local m = machine.new { runtime = runtime }
      assert.same({ true }, { (deploy(m, 'machine', nil_fields 'm')) })
      assert.same({ kept = 1 }, m:call 'm.f1')
      assert.same({ kept = 200 }, m:call 'm.f200')
    end
  end)

  it('can be described if it iterates over object keys while it loads', function()
    local bundle, why = assert(machine.bundle('m', 'for _ in pairs { [{}] = 1, [function() end] = 2 } do end ' .. SERVICE)), core.buffer()
    assert.equal(0, tonumber(C.bundle_describe(core.slice(bundle), core.buffer(), why)), core.buffer_text(why))
  end)

  it('gets the metatables of its timers in the order of their names', function()
    local m = machine.new { m = [[
      local timers = {}
      for name in ('hgfedcba'):gmatch '.' do timers[name] = { every = '1d', run = function() end } end
      return { name = 'm', version = 1, timers = timers, commands = { order = function()
        local names, order = {}, ''
        for name, timer in pairs(timers) do names[getmetatable(timer)] = name end
        for _, name in pairs(names) do order = order .. name end
        return order
      end } }]] }
    assert.equal('abcdefgh', m:call 'm.order')
  end)
end)

describe('a module that holds too much memory while it loads', function()
  for kind, text in pairs { machine = SERVICE, format = FORMAT, policy = POLICY } do
    it('is refused by call_bytes as a ' .. kind, function()
      local m = membership.new { 1, 2, 3 }
      assert(m:entry(C.ENTRY_RUNTIME, machine.pack(4) .. machine.pack(0) .. machine.pack(2 ^ 22)))
      for _, work in ipairs { "local s = 'x' for _ = 1, 23 do s = s .. s end ", 'local t = {} for i = 1, 1e5 do t[i] = {} end ' } do
        local ok, err = deploy(m, kind, work .. text)
        assert.is_false(ok)
        assert.matches('more memory than the limit call_bytes', err.message)
      end
      assert.is_true((deploy(m, kind, 'for i = 1, 1e5 do local garbage = { i } end ' .. text)))
    end)
  end
end)
