-- A machine of runtime 4 meets an entry with two possible outcomes (machine/old/self_calls.h). live/self_calls_spec.lua has real old logs.
local core, machine = require 'spec.support.core', require 'spec.support.machine'
local ffi, C = core.ffi, machine.C

local SERVICE = [[return { name = 'm', version = 1, state = { rows = 'map' }, queries = { look = function() return 1 end },
  init = function(ctx) ctx.call 'm.look' ctx.db.rows:put('n', 0) end,
  commands = { add = function(ctx) local n = ctx.call 'm.look' return ctx.db.rows:add('n', n) end,
    hide = function(ctx) ctx.call 'm.look' return (pcall(function() return ctx.now end)) end,
    pass = function(ctx) return ctx.call 'm.look' end } }]]

-- Applies an entry as one of a log, and returns its answer, its error code, or why the machine has parked.
local function replay(m, kind, payload, term)
  local record = core.buffer()
  C.entry_encode(record, ffi.new('struct entry', { index = m.index + 1, term = term or 1, kind = kind, payload = core.slice(payload) }), 0)
  local level = C.log_set_level(C.LOG_NONE)
  local ok, bytes = m.own:apply_record(core.buffer_text(record))
  C.log_set_level(level)
  if ok == nil then return bytes end
  m.index = m.index + 1
  return ok and machine.unpack(bytes) or machine.unpack(bytes).code
end

local function call(m, name, term) return replay(m, C.ENTRY_COMMAND, machine.pack(name) .. machine.pack {}, term) end

-- The next entry is number 3. The module was loaded for its init, so that call of its query has one outcome.
local function old_machine(refused)
  local m = machine.empty { runtime = 4 }
  if refused then C.self_calls_init(C.machine_self_calls(m.m), refused) end
  assert.is_nil(replay(m, C.ENTRY_CONFIGURATION, 'set'))
  m.index = 1
  replay(m, C.ENTRY_BUNDLE, machine.bundle('m', SERVICE))
  m.index = 2
  return m
end

describe('an old call of a service\'s own query', function()
  it('parks a machine that knows nothing about it, even inside a pcall', function()
    for _, name in ipairs { 'm.add', 'm.hide' } do
      local m = old_machine()
      assert.equal(1, call(m, 'm.pass'))
      assert.matches('^in entry 4, a service calls its own query', call(m, name))
    end
  end)

  it('is refused exactly where the operator says', function()
    local m, outcomes = old_machine '3, 5-6', {}
    for i = 1, 5 do outcomes[i] = call(m, 'm.add') end
    assert.same({ 'SCRIPT_ERROR', 1, 'SCRIPT_ERROR', 'SCRIPT_ERROR', 2 }, outcomes)
  end)

  it('takes no list that could mean something else', function()
    for _, list in ipairs { '', '0', '3,', ',3', '3-', '-3', '5-3', '3 4', '3;4', '3-4-5', 'none,3', 'all', '1e3', '+3', ('9'):rep(20) } do
      assert.same({ list, false }, { list, C.self_calls_parse(list, core.buffer()) })
    end
  end)
end)
