-- Errors that name a line of the library for tasks and flows (src/script/work/). They are stored, so runtimes up to 7 must keep those numbers.
local core = require 'spec.support.core'
local flows = require 'spec.support.flows'
local machine = require 'spec.support.machine'
local sh = require 'spec.support.sh'
local C = core.load 'machine/machine.h'

local PRELUDE = [[
local LIMITS = { most = 3 } m.constants = { LIMITS = LIMITS }
local function raising(level)
  local function raise() error('bug', level) end
  return setmetatable({}, { __index = raise, __tostring = raise })
end
local function unprintable() return setmetatable({}, { __tostring = function() end }) end
]]

local function source(body, version)
  return flows.module('', version, PRELUDE .. ('function m.flows.f(flow) %s end'):format(body))
end

local function started(runtime, body)
  local m = machine.new { runtime = runtime, m = source(body, 1) }
  assert.is_nil(select(2, m:call('m.start', 'a')))
  return m
end

-- Each of these returns a function that gives the message of an error under a runtime.

local function in_flow(body)
  return function(runtime)
    local m = started(runtime, body)
    flows.settle(m)
    return flows.flow(m).error.message
  end
end

local function in_step(body) return in_flow(("flow.step('s', function(ctx) %s end)"):format(body)) end

-- Such a step runs inside the replay. Its failure is recorded, before it runs again by itself.
local function in_long_flow(body)
  return function(runtime)
    local m = started(runtime, ("for i = 1, 20 do flow.step('s', function(ctx) if i == 20 then %s end end) end"):format(body))
    while C.machine_timer_failure(m.m) == nil do assert(m:due()) end
    return core.ffi.string(C.machine_timer_failure(m.m)):match 'SCRIPT_ERROR: (.*)'
  end
end

local function in_deploy(body)
  return function(runtime)
    local m = started(runtime, "flow.sleep '1h'")
    flows.settle(m)
    return flows.deploy(m, source(body, 2)).message:match 'raises "(.-)"'
  end
end

local function in_load(declaration)
  return function(runtime) return machine.refusal(flows.module('', 1, PRELUDE .. declaration), runtime) end
end

-- `line` is that of versions 0.5.0 to 0.7.0.
local CASES = {
  { line = 56, what = 'a key of a declaration', run = in_load 'm.flows.f = { run = print, [unprintable()] = 1 }', loads = true },
  { line = 171, what = 'the metamethod of an error', run = in_flow 'error(raising(2))' },
  { line = 178, what = 'the caller of that', run = in_flow 'error(raising(4))' },
  { line = 190, what = 'the caller of a flow', run = in_flow "error('bug', 3)" },
  { line = 200, what = 'a step that changes a constant', run = in_step 'LIMITS.most = 4' },
  { line = 200, what = 'a step that leaves a function in a row', run = in_step 'ctx.state.rows[1] = {} ctx.state.rows[1].f = function() end' },
  { line = 201, what = 'the error of a step', run = in_step 'error(raising(5))' },
  { line = 214, what = 'the beginning of a step', run = in_step "error('bug', 6)" },
  { line = 274, what = 'the error of a flow', run = in_flow 'error(raising(5))' },
  { line = 285, what = 'the replay', run = in_flow "error('bug', 4)" },
  { line = 288, what = 'a step inside the replay', run = in_long_flow "error('bug', 7)" },
  { line = 297, what = 'the end of a flow', run = in_flow 'error(raising(6))' },
  { line = 302, what = 'the choice of a step', run = in_step "error('bug', 7)" },
  { line = 333, what = 'the name in ctx.start', run = in_step "ctx.start(raising(4), 'b')" },
  { line = 470, what = 'the replay of a deploy', run = in_deploy "error('bug', 4)" },
}

-- The SHA-256 of the files in 0.3.0. Never update these: even a new comment line changes the errors that old logs store.
local RUNTIME3_HASHES = {
  ['flows.lua'] = '0e3719f4f431b0726a14ac0217665ed9e7f5b41f2c72bfd9523ab4e55abfcf86',
  ['tasks.lua'] = 'a43fd447d54d04aca34948973ff3261ab66f6389fe8e62a20240046f3cca1cc7',
}

describe('the library of runtime 3', function()
  it('is that of 0.3.0, byte for byte', function()
    local status, output = sh 'cd src/script/old/runtime3 && sha256sum *.lua'
    assert.equal(0, status, output)
    local hashes = {}
    for hash, name in output:gmatch '(%x+) +(%S+)' do hashes[name] = hash end
    assert.same(RUNTIME3_HASHES, hashes)
  end)
end)

-- It is bundled into each policy that requires it, so even a new comment changes the hash of users' code.
describe('tidelock.policy', function()
  it('is that of 0.11.0, byte for byte', function()
    assert.matches('^e0a84ed53d4d9c60a164073a9dbf742b', (select(2, sh 'sha256sum lua/tidelock/policy.lua')))
  end)
end)

describe('an error of runtime 7', function()
  for _, case in ipairs(CASES) do
    it(('names line %d for %s'):format(case.line, case.what), function()
      assert.matches(('^%%(tidelock%%):%d: '):format(case.line), case.run(7))
    end)
  end
end)

describe('an error of runtime 8', function()
  for _, case in ipairs(CASES) do
    if not case.loads then -- no message handler runs while a module loads
      it('names no line of the library for ' .. case.what, function()
        assert.equal(case.run(7):match '^%(tidelock%):%d+: (.*)', case.run(8))
      end)
    end
  end

  it("names the service's line instead, if one is running", function()
    local run = in_flow "local _, err = pcall(function() flow.sleep(('9'):rep(400) .. 'd') end) error(err, 0)"
    assert.matches('^%(tidelock%):75: attempt', run(7))
    assert.matches('^module%.lua:%d+: attempt', run(8))
  end)
end)
