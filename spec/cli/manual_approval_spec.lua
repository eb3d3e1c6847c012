-- Runs the approval of lua/help/flows.md, as the page has it.
local P = require 'spec.support.processes'

local file = assert(io.open 'lua/help/flows.md')
local service, approval = file:read '*a':match '```lua\n(.-)return shop\n```.-\n## Send a signal\n.-```lua\n(.-)```'
file:close()

local SOURCE = service .. approval .. [[
function shop.commands.submit(ctx) ctx.start('approval', 'claim', { 'dev|ann', 'dev|bob' }) end
return shop]]

local SPEC = [[
local h
before_each(function()
  h = require 'tidelock.test'.host 'shop.lua'
  h:call 'submit'
  h:advance(0)
end)

local function refusal(user, times)
  local batch = {}
  for i = 1, times do batch[i] = { 'approve', 'claim' } end
  h.user = user
  local _, err = h:batch(batch)
  h.user = nil
  h:advance(0)
  return err and err.code
end

it('takes each approver in turn', function()
  assert.equal('NOT_YOUR_TURN', refusal('dev|bob', 1))
  assert.is_nil(refusal('dev|ann', 1))
  assert.equal('NOT_YOUR_TURN', refusal('dev|ann', 1))
  assert.is_nil(refusal('dev|bob', 1))
  assert.equal('approved', h:query('progress', 'claim').result)
  assert.equal('NOT_YOUR_TURN', refusal('dev|bob', 1))
end)

it('expires', function()
  h:advance(3 * 24 * 3600 * 1000)
  assert.equal('expired', h:query('progress', 'claim').result)
  assert.equal('NOT_YOUR_TURN', refusal('dev|ann', 1))
end)

it('refuses a repeated signal', function()
  local code = refusal('dev|ann', 2)
  print(('twice: %s, %s'):format(code, h:query('progress', 'claim').state))
end)
]]

describe("the manual's approval", function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  it('takes each approver in turn, and refuses a repeated signal', function()
    p:says('check ' .. p:write('shop.lua', SOURCE), 0)
    p:says('test ' .. p:write('shop_spec.lua', SPEC), 0, 'twice: CONFLICT, open')
  end)

  it('drops that signal with buffer = false, and counts it as the next approval with buffer = true', function()
    for buffer, outcome in pairs { [false] = 'twice: NOT_YOUR_TURN, open', [true] = 'twice: nil, ended' } do
      p:write('shop.lua', (SOURCE:gsub("id, 'approve'", ('%%0, true, { buffer = %s }'):format(buffer))))
      p:says('test ' .. p:write('shop_spec.lua', SPEC), 0, outcome)
    end
  end)
end)
