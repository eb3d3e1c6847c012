-- `tidelock dev` with a service whose commands take many seconds to try: it waits for that neither to begin, nor to end.
local P = require 'spec.support.processes'

local SLOW = [[
local m = { name = 'slow', version = 1, commands = {} }
function m.commands.work(ctx) for _ = 1, 2500000 do end return ctx.fail('NO') end
function m.commands.ask() return tonumber('x') + 1 end
return m
]]

describe('dev', function()
  local p, pid

  -- Ends dev by Ctrl-C.
  local function finish()
    if pid then P.sh(('kill -INT %d; while kill -0 %d 2> /dev/null; do sleep 0.01; done'):format(pid, pid)) end
    pid = nil
  end

  before_each(function() p = P.new(0) end)
  after_each(function()
    finish()
    p:close()
  end)

  -- Starts dev, and waits until its nodes run.
  local function begin(text)
    p:write('slow.lua', text)
    local _, started = P.sh(('TMPDIR=%s %s dev ' .. P.dev_port()
      .. ' %s --nodes 1 > %s 2>&1 & echo $!'):format(p.dir, P.BIN, p:path 'slow.lua', p:path 'said'))
    pid = tonumber(started:match '%d+')
    p:wait('dev is ready', function() return p:read 'said':find('In a browser', 1, true) end)
  end

  -- The process that calls the commands -> its id
  local function trial()
    local found
    p:wait('a process that calls the commands', function()
      for child in select(2, P.sh(('cat /proc/%d/task/%d/children'):format(pid, pid))):gmatch '%d+' do
        found = P.sh(('grep -q dev_trials /proc/%s/cmdline 2> /dev/null'):format(child)) == 0 and child or found
      end
      return found
    end)
    return found
  end

  it('deploys and ends while the commands of a service are tried, however long that takes', function()
    begin(SLOW)
    local first = trial()
    P.pause(first)
    p:write('new', SLOW .. '-- saved\n')
    os.rename(p:path 'new', p:path 'slow.lua')
    p:wait('it is deployed', function() return p:read 'said':find('deployed again', 1, true) end)
    p:wait('the end of what is out of date', function() return P.sh('test -e /proc/' .. first) ~= 0 end)
    local second = trial()
    P.pause(second)
    finish()
    assert.not_equal(0, (P.sh('test -e /proc/' .. second)))
  end)

  it('prints a call that crashes, once the nodes run', function()
    begin((SLOW:gsub('2500000', '1')))
    p:wait('the finding', function() return p:read 'said':find('slow.lua:3: slow.ask() fails on the initial state', 1, true) end)
    finish()
    assert.truthy(p:read 'said':find 'In a browser.*slow.ask%(%) fails')
  end)
end)
