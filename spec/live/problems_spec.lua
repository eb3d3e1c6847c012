-- A real node's problems (src/wire/problems.c): status, doctor, the metric and the manual agree, and a repair ends a problem.
local P = require 'spec.support.processes'

local SERVICE = [[
local s = { name = 'shop', version = 1, state = { m = 'map' }, commands = {}, flows = {} }
function s.commands.begin(ctx) ctx.start('order', 'a') end
function s.commands.repair(ctx) ctx.db.m:put('price', { n = 1 }) end
function s.flows.order() error 'a bug in the flow' end
s.timers = { billing = { every = '100ms', run = function(ctx) return ctx.db.m:get('price').n end } }
return s]]
local POLICY = "return { name = 'p', version = %d, every = '100ms', review = function() %s end }"
local FORMAT = "return { name = 'f', version = 1, write = function() error 'a bug in the format' end, read = function() end }"

describe('the problems of a node', function()
  local p
  setup(function()
    p = P.new(1)
    p:start(1, 'n1', ('--machine %s --cluster %s'):format(p:write('shop.lua', SERVICE), p.line))
    p:ready()
  end)
  teardown(function() p:close() end)

  local function metrics() return (select(2, P.sh(('curl -s 127.0.0.1:%d/metrics'):format(p.ports[1])))) end
  local function count(code) return tonumber(metrics():match('\ntidelock_problems{code="' .. code .. '",[^}]*} (%d+)')) end

  -- Checks that each view shows the problem, then repairs it, and checks that none does.
  local function lasts_until(code, text, repair)
    p:wait(code .. ' begins', function() return count(code) == 1 end)
    p:says('status', 0, text)
    p:says('doctor', 1, text)
    p:says('doctor --json', 1, ('"code":"%s"'):format(code))
    p:says(repair, 0)
    p:wait(code .. ' ends', function() return count(code) == 0 end)
    for _, command in ipairs { 'status', 'doctor' } do assert.not_matches(text, (select(2, p:run(command))), 1, true) end
  end

  it('are those of the manual, with the most severe first', function()
    local real, documented = {}, {}
    for code, scope, severity in metrics():gmatch '\ntidelock_problems{code="(.-)",scope="(.-)",severity="(.-)"}' do
      real[#real + 1] = ('`%s` | %s | %s'):format(code, severity, scope)
    end
    local manual = io.open('lua/help/status.md'):read '*a'
    for severity, scope, codes in manual:gmatch '\n| (%l+) | (%l+) | ([^\n]*)' do
      for code in codes:gmatch '`[%l_]+`' do documented[#documented + 1] = ('%s | %s | %s'):format(code, severity, scope) end
    end
    local sorted = { unpack(real) }
    table.sort(sorted)
    table.sort(documented)
    assert.same(sorted, documented)
    assert.matches('^[^|]*| critical .*| warning .*| notice | %l+$', table.concat(real, '\n'))
    assert.not_matches('| [wn]%l+ | .*| critical |', table.concat(real, '\n')) -- commands expect critical problems first
  end)

  it('include a timer, until a retry succeeds', function()
    p:wait('the timer fails', function() return count 'timer_failed' == 1 end)
    p:says('call shop.repair', 0)
    lasts_until('timer_failed', 'shop.billing FAILED', 'tasks shop --timers --retry all --yes')
  end)

  it('include failed timers that fill half of their space, which are listed in several pages', function()
    local flood = p:write('flood.lua', [[return { name = 'flood', version = 1, timers = { fail = function() error 'a bug' end },
      commands = { arm = function(ctx, count, size) for _ = 1, count do ctx.after(0, 'fail', ('x'):rep(size)) end end } }]])
    p:says('deploy --yes ' .. flood, 0)
    p:says('call flood.arm 1001 1', 0)
    p:wait('all have failed', function() return select(2, p:run 'tasks flood --timers --limit 1'):find '1001 failed' end)
    assert.equal(1001, select(2, select(2, p:run 'tasks flood --timers --limit 2000'):gsub('a bug', '')))
    assert.equal(0, count 'failures_near_limit')
    local space = tonumber(select(2, p:run 'status --json'):match '"bytes_max":(%d+)')
    for _ = 1, math.ceil(0.5 * space / 1e6) do p:says('call flood.arm 20 50000', 0) end
    lasts_until('failures_near_limit', 'the failed timers and hooks of flood take 5', 'undeploy --yes flood')
  end)

  it('include a flow, until it is cancelled', function()
    p:says('call shop.begin', 0)
    lasts_until('flows_failed', 'a bug in the flow', 'tasks shop --flows --cancel a')
    assert.not_matches('shop.order', (select(2, p:run 'doctor')))
  end)

  it('include a large variable, until it shrinks', function()
    local diary = p:write('diary.lua', [[return { name = 'diary', version = 1, vars = { days = 0, text = '' },
      commands = { fill = function(ctx, size) ctx.state.text = ('x'):rep(size) end } }]])
    p:says('deploy --yes ' .. diary, 0)
    p:says('call diary.fill 70000', 0)
    p:wait('it begins', function() return count 'variable_large' == 1 end)
    p:says('doctor', 0, 'the variable text of diary has grown to 700', 'above 1048576 (row_bytes)', 'keep what grows in a map')
    p:says('call diary.fill 60000', 0)
    p:wait('it ends', function() return count 'variable_large' == 0 end)
    p:says('limits row_bytes 100000', 0)
    p:wait('it begins at half of a lower limit', function() return count 'variable_large' == 1 end)
    p:says('undeploy --yes diary', 0)
    p:wait('it ends with its service', function() return count 'variable_large' == 0 end)
  end)

  it('include a policy, until another is deployed', function()
    p:says('deploy --accept policy@1 --policy ' .. p:write('bad.lua', POLICY:format(1, "error 'a bug in the policy'")), 0)
    lasts_until('policy_failed', 'a bug in the policy', 'deploy --yes --policy ' .. p:write('good.lua', POLICY:format(2, '')))
  end)

  it('include a snapshot format, until it is replaced', function()
    p:says('deploy --yes --unchecked --format ' .. p:write('format.lua', FORMAT), 0)
    p:says('snapshot', 0, '"format_failed":"the format f 1 failed to write: ')
    lasts_until('format_failed', 'a bug in the format', 'deploy --yes --format default')
  end)

  it('include an election timeout that lacks its unit', function()
    assert.equal(0, count 'election_short')
    p:stop(1)
    p.times = '--election 2'
    p:start(1, 'n1', '')
    p:wait('the node reports it', function() return count 'election_short' == 1 end)
    p:says('doctor', 1, 'only 2 ms', '--election')
  end)
end)

-- Returns what the rows say about a status, which is a Lua table as text.
local function problem(code, status)
  local said = ''
  for _, found in ipairs(require 'spec.support.problems_of'(assert(loadstring('return ' .. status))())) do
    if found.code == code then said = said .. ('%s\t%s\t%s\n'):format(found.severity, found.message, found.advice) end
  end
  return said
end

describe('a slow link', function()
  it('is a warning that names the other node', function()
    local status = "{ members = { { id = 1, slow_link_ms = 0 }, { id = 2, address = 'b:7301', slow_link_ms = %d } } }"
    assert.matches('^warning\tfor 7 s, the link to node 2 at b:7301 .*more bandwidth', problem('link_slow', status:format(7000)))
    assert.equal('', problem('link_slow', status:format(0)))
  end)
end)

describe('a problem with memory', function()
  it('is a warning during a pause, and a notice for an hour after it', function()
    assert.matches('^warning.*no entries for 1%.5 s.*40%% of', problem('apply_paused', '{ memory_pauses = { present_ms = 1500 } }'))
    local after = '{ memory_pauses = { present_ms = 0, last_ms = 1500, total_ms = 4000, last_ago_ms = %d } }'
    assert.equal('', problem('apply_paused', after:format(60000)))
    assert.matches('^notice.*for 1%.5 s, 60 seconds ago.*4%.0 s', problem('memory_pauses', after:format(60000)))
    assert.equal('', problem('memory_pauses', after:format(3600000)))
  end)

  it('names what fills the state', function()
    local full = '{ memory = { state = 9000 }, service = { limits = { state_bytes = 10000 } }, sessions = 7, service_rows = %d }'
    assert.matches('90%% of the limit state_bytes; at.*\tdelete rows', problem('state_near_limit', full:format(150)))
    assert.matches('mostly for 7 sessions.*\tlet clients advance done_below', problem('state_near_limit', full:format(1)))
  end)
end)

describe('a state above 40 % of the memory', function()
  it('is a notice, which changes no exit code', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local service = p:write('big.lua', [[return { name = 'big', version = 1, state = { rows = 'map' },
      commands = { fill = function(ctx, first) for i = first, first + 399 do ctx.db.rows:put(i, ('x'):rep(50000)) end end } }]])
    p:start(1, 'n1', ('--memory-bytes 512MiB --machine %s --cluster %s'):format(service, p.line))
    p:ready()
    for part = 1, 10 do p:says('call big.fill ' .. part * 400, 0) end
    assert.not_matches('headroom_low', (select(2, p:run 'doctor --json')))
    p:says('call big.fill 0', 0)
    assert.matches('"code":"headroom_low","node":0,"severity":"notice"', (select(2, p:run 'doctor --json')))
  end)
end)
