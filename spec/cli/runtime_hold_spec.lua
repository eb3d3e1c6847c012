-- TIDELOCK_RUNTIME concerns only `tidelock start`. The tools that try a service run the newest runtime.
local P = require 'spec.support.processes'

local NEWEST = tonumber(require 'spec.support.machine'.C.RUNTIME_NEWEST)

local SERVICE = [[return { name = 'new', version = 1, edition = 2, commands = { ping = { args = '', run = function() return 'pong' end } } }]]

describe('TIDELOCK_RUNTIME', function()
  local p, file
  before_each(function()
    p = P.new(1)
    file = p:write('new.lua', SERVICE)
  end)
  after_each(function() p:close() end)

  local function hold(value) p.binary = ('env TIDELOCK_RUNTIME=%s TMPDIR=%s %s'):format(value, p.dir, P.BIN) end
  local function script(code) return 'run -e "' .. code .. '"' end

  local tools = {
    ['the test host'] = script "assert(require 'tidelock.test'.host('FILE'):call 'ping')",
    ['a script on virtual time'] = script "assert(require 'tidelock.cluster' { mode = 'sim', machine = 'FILE' }:call 'new.ping')",
    ['a script with processes'] = script("local c = require 'tidelock.cluster' { nodes = 1, machine = 'FILE' } "
      .. "c:wait_leader() assert(c:call 'new.ping')"),
    check = 'check --strict FILE',
    sim = 'sim FILE --seeds 1..1',
  }
  for name, words in pairs(tools) do
    it('is ignored by ' .. name, function()
      for _, value in ipairs { 4, 'nonsense' } do -- runtime 4 refuses edition 2
        hold(value)
        p:says(words:gsub('FILE', file), 0)
      end
    end)
  end

  it('does not reach the nodes of dev, which has no option --runtime', function()
    p:says(('dev %s --runtime %d'):format(file, NEWEST), 2, '--runtime')
    hold(NEWEST)
    p:background(('dev %s --nodes 1 %s'):format(file, P.dev_port()), 'dev')
    p:wait('dev is up', function() return p:read 'dev.said':find 'Ctrl%-C' and p:read 'dev.said':find 'export TIDELOCK_TO=%S+%s' end)
    p:says('status --json --to ' .. p:read 'dev.said':match 'export TIDELOCK_TO=(%S+)', 0, '"lowest":0')
    P.sh('kill -TERM ' .. p:read 'dev.group':match '%d+')
    p:wait('dev ends', function() return P.sh('test -e ' .. p:path 'dev.status') == 0 end)
  end)

  it('holds a node, and is refused if it names no runtime that can be held', function()
    local flags = ('--cluster %s --machine %s'):format(p.line, file)
    local start = ('start --trust-local --id 1 --data %s --listen 127.0.0.1:%d %s'):format(p:path 'n', p.ports[1], flags)
    for _, value in ipairs { 0, 3, NEWEST + 1, '0.5.0' } do
      hold(value)
      p:says(start, 2, 'TIDELOCK_RUNTIME=' .. value .. ': ')
    end
    hold(NEWEST)
    p:start(1, 'n', flags)
    p:ready()
    p:says('status --json', 0, '"own":' .. NEWEST)
  end)
end)
