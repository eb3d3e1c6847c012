-- The commands that try a service follow TIDELOCK_RUNTIME (lua/internal/runtime_hold.lua).
local P = require 'spec.support.processes'

local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

-- A map is a userdata up to runtime 4, and a table from then on.
local OLD = [[return { name = 'old', version = 1, state = { rows = 'map' }, commands = { kind = { args = '', run = function(ctx)
  assert(type(ctx.db.rows) == 'userdata', 'the runtime is too new')
  return 'as in 0.4.0'
end } } }]]
local NEW = "return { name = 'new', version = 1, edition = 2, queries = { ping = function() return 'pong' end } }"
local TOO_NEW = 'this module needs runtime 5, but --runtime or TIDELOCK_RUNTIME holds the runtime at 4; raise or remove the hold'

describe('TIDELOCK_RUNTIME', function()
  local p
  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  local function hold(value) p.binary = ('env TIDELOCK_RUNTIME=%s TMPDIR=%s %s'):format(value, p.dir, P.BIN) end
  local function script(code) return 'run -e "' .. code .. '"' end
  local function start(file)
    return ('start --id 1 --data %s --listen 127.0.0.1:%d --cluster %s --machine %s'):format(p:path 'n', p.ports[1], p.line, file)
  end

  -- Each has the arguments with which it calls old.kind.
  local tools = {
    ['the test host'] = script "assert(require 'tidelock.test'.host('FILE'):call 'kind')",
    ['a script on virtual time'] = script "assert(require 'tidelock.cluster' { mode = 'sim', machine = 'FILE' }:call 'old.kind')",
    ['a script with processes'] = script("local c = require 'tidelock.cluster' { nodes = 1, machine = 'FILE' } "
      .. "c:wait_leader() assert(c:call 'old.kind')"),
    check = 'check --strict FILE',
  }
  for name, words in pairs(tools) do
    it('is followed by ' .. name, function()
      local old = words:gsub('FILE', p:write('old.lua', OLD))
      p:says(old, 1, 'the runtime is too new')
      hold(4)
      p:says(old, 0)
      p:says(words:gsub('FILE', p:write('new.lua', NEW)), 1, TOO_NEW)
    end)
  end

  it('is followed by sim', function()
    local words = ('sim %s --strict --seeds 1..1'):format(p:write('old.lua', OLD))
    p:says(words, 1, 'the runtime is too new')
    hold(4)
    p:says(words, 0)
  end)

  it('is followed by dev, like its option', function()
    local file = p:write('old.lua', OLD)
    p:background(('dev %s --nodes 1 --runtime 4 %s'):format(file, P.dev_port()), 'dev', 'TMPDIR=' .. p.dir .. ' ')
    p:wait('dev is up', function() return p:read 'dev.said':find 'Ctrl%-C' and p:read 'dev.said':find 'curl' end)
    p:says('call old.kind --to ' .. p:read 'dev.said':match 'curl (%S+)', 0, 'as in 0.4.0')
    p:write('old.lua', NEW)
    p:wait('the refusal', function() return p:read 'dev.said':find(TOO_NEW, 1, true) end)
    P.sh('kill -TERM ' .. p:read 'dev.group':match '%d+')
    p:wait('dev ends', function() return P.sh('test -e ' .. p:path 'dev.status') == 0 end)
    assert.not_matches('the runtime is too new', p:read 'dev.said')
    hold(4)
    p:says('dev ' .. p:write('new.lua', NEW), 1, TOO_NEW)
  end)

  it('founds no cluster with a module that needs a newer runtime', function()
    hold(4)
    p:says(start(p:write('new.lua', NEW)), 78, TOO_NEW)
  end)

  it('is ignored by a replay', function()
    p:start(1, 'n', ('--cluster %s --machine %s'):format(p.line, p:write('new.lua', NEW)))
    p:ready()
    p:stop(1)
    hold(4)
    p:says(('at last --data %s -e new.ping'):format(p:path 'n'), 0, 'pong')
  end)

  it('is refused if it names no runtime that can be held', function()
    local file = p:write('old.lua', OLD)
    local fix = ('from 4 to %d'):format(NEWEST)
    p:says(start(file) .. ' --runtime 3', 2, '--runtime 3: ', fix)
    p:says('dev --runtime 3 ' .. file, 2, '--runtime 3: ', fix)
    for _, value in ipairs { 0, 3, NEWEST + 1, '0.5.0' } do
      hold(value)
      local named = 'TIDELOCK_RUNTIME=' .. value .. ': '
      for _, words in ipairs { start(file), 'check ' .. file, 'dev ' .. file } do p:says(words, 2, named, fix) end
      p:says('sim ' .. file, 78, named, fix)
      local status, said = p:run((tools['the test host']:gsub('FILE', file)))
      assert.not_equal(0, status)
      assert.matches(named, said, 1, true)
    end
  end)
end)
