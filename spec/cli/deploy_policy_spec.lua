-- What `deploy --policy` says about a policy before it deploys it: three real nodes.
local P = require 'spec.support.processes'

describe('the deploy of a policy', function()
  local p
  setup(function()
    p = P.new(3)
    for id = 1, 3 do p:start(id, 'n' .. id, ('--machine examples/kv.lua --tag disk=d%d --cluster %s'):format(id, p.line)) end
    p:ready()
    p:wait('the tags', function() return select(2, select(2, p:run 'members'):gsub('disk=d', '')) == 3 end)
  end)
  teardown(function() p:close() end)

  local function deploy(review)
    return 'deploy --policy ' .. p:write('p.lua', ("return { name = 'p', every = '1s', review = function(ctx, view) %s end }"):format(review))
  end

  local function on_terminal(words)
    return P.sh(("echo n | script -qec '%s %s --to 127.0.0.1:%d' /dev/null"):format(P.BIN, words, p.ports[1]))
  end

  it('lists the decisions, and warns that fewer failures are tolerated', function()
    local words = deploy [[for _, m in ipairs(view.members) do
      if not m.is_leader then return { op = 'remove', id = m.id, why = m.tags.disk .. '\27' } end end]]
    local warning = 'would tolerate fewer failures: 0 with 1 voter, instead of 1 with 3 voters'
    local said = p:says(words .. ' --dry-run', 0, warning)
    assert.equal(2, select(2, said:gsub('after %d s: remove (%d) %-%- d%1', '')), said)
    assert.falsy(said:find '\27')
    p:says(words .. ' --dry-run --json', 0, '"after":{"tolerates":0,"voters":1}')
    said = select(2, on_terminal(words))
    assert.truthy(said:find('remove.*' .. warning .. '.*deploy it%?'), said)
    p:says('members', 0, 'policy manual')
  end)

  it('does not accuse a policy that leaves a healthy cluster alone', function()
    local said = p:says('deploy --dry-run --policy examples/policy_autopilot_three.lua', 0, 'the policy decides nothing')
    assert.falsy(said:find 'warning', said)
  end)

  it('refuses a policy that fails, unless that is accepted', function()
    local words, failure = deploy "error 'out of ideas'", 'the policy fails on the present members: '
    p:says(words .. ' --dry-run', 6, failure, 'out of ideas')
    local code, said = on_terminal(words)
    assert.same({ 6, true }, { code, said:find(failure, 1, true) ~= nil and not said:find 'deploy it%?' }, said)
    p:says('members', 0, 'policy manual')
    p:says(words .. ' --yes', 6, failure)
    p:says(words .. ' --accept policy@1', 0, failure, 'the policy is version 1')
    p:says('deploy --policy manual', 0)
  end)

  it('prints what check finds, line by line', function()
    local words = deploy "if view.members[4] then error 'a spare' end"
    for _, more in ipairs { ' --dry-run', '' } do p:says(words .. more, 0, 'with a healthy cluster', 'a spare\n    the voters are 1') end
    p:says('deploy --policy manual', 0)
  end)

  local STEERED = [[return { name = 'steered', every = '100ms', input = 'ops.wishes',
    review = function(ctx, view) return { wait = 100, why = 'the wish is ' .. tostring(view.input) } end }]]

  it('says who steers a policy with an input, and tries it with the present answer', function()
    local words = 'deploy --policy ' .. p:write('steered.lua', STEERED)
    local notice = 'anybody who can write to or deploy the service ops steers the members'
    p:says(words, 0, notice, 'the policy was not tried')
    p:wait('the error', function() return select(2, p:run 'members'):find "the policy's input fails: UNKNOWN_COMMAND" end)
    p:wait('the problem', function() return select(2, p:run 'status --json'):find 'policy_input_failed' end)
    p:says('deploy ' .. p:write('ops.lua', [[return { name = 'ops', version = 1, commands = { none = function() end },
      queries = { wishes = function() return 5 end } }]]), 0)
    p:wait('the answer', function() return select(2, p:run 'members'):find 'the policy waits: the wish is 5' end)
    p:says(words .. ' --dry-run', 0, notice, 'then it waits: the wish is 5')
    p:wait('its end', function() return not select(2, p:run 'status --json'):find 'policy_input_failed' end)
    local failing = p:write('failing.lua', (STEERED:gsub('tostring', 'error')))
    p:says('deploy --dry-run --policy ' .. failing, 6, 'policy: the policy fails on the present members')
    p:says('deploy --policy manual', 0)
  end)

  it('says that an input must be a query', function()
    p:says('deploy --dry-run --policy ' .. p:write('command.lua', (STEERED:gsub('ops.wishes', 'kv.set'))), 0, 'name a query')
  end)

  it('sees a member that has died under manual, and for how long', function()
    p:stop(3, 'KILL')
    local words = deploy "if view.members[3].silent_ms > 30000 then return { op = 'address', id = 3, address = 'h:3' } end"
    p:wait('the decision', function() return select(2, p:run(words .. ' --dry-run')):find 'after [23]%d s: address 3' end)
  end)
end)
