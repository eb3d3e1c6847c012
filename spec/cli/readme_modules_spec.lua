-- The README's service, membership policy and snapshot format do what its text says.
local P = require 'spec.support.processes'

describe('the modules in the README', function()
  local p

  setup(function()
    p = P.new(0)
    local _, readme = P.sh 'cat README.md'
    for block in readme:gmatch '```lua\n(.-)```' do p:write(block:match '^%-%- %S-(%w+%.lua)', block) end
  end)

  teardown(function() p:close() end)

  local function passes(body)
    p:write('readme_spec.lua', ("local test = require 'tidelock.test'\nit('works', function()\n%s\nend)"):format(body))
    p:says('test ' .. p:path 'readme_spec.lua', 0)
  end

  it('get no warning from check', function()
    for _, file in ipairs { 'poll.lua', 'promote.lua', 'lines.lua' } do p:says('check --strict ' .. p:path(file), 0) end
  end)

  it('count votes, and keep them in a snapshot of JSON lines', function()
    passes [[
      local h = test.host 'poll.lua'
      for _, choice in ipairs { 'tea', 'coffee', 'tea' } do h:call('vote', choice) end
      h:through_snapshot 'lines.lua'
      assert.same({ votes = 2, total = 3 }, h:query('result', 'tea'))
      assert.equal('["poll","votes","tea",1]\n', test.round_trip('lines.lua', { ['poll.votes'] = { { 'tea', 1 } } }))]]
  end)

  it('promote a new node after ten seconds', function()
    passes [[
      local h = test.policy 'promote.lua'
      assert(h:request { op = 'add', id = 4, address = 'h:7303' }) -- the address of the simulated node
      assert(h:join { id = 4 })
      h:advance(5000)
      assert.same({ 1, 2, 3 }, h:voters())
      h:advance(10000)
      assert.same({ 1, 2, 3, 4 }, h:voters())]]
  end)
end)
