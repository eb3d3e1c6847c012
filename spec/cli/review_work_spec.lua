-- What the review of a deploy says about flows and tasks.
local P = require 'spec.support.processes'

local SERVICE = [[
local M = { name = 'shop', version = %d, commands = {}, flows = {}, tasks = { mail = {} } }
function M.flows.order(flow) flow.wait 'paid' end
function M.commands.order(ctx, id) ctx.start('order', id) end
function M.commands.mail(ctx) ctx.task('mail', {}) end
%s
return M]]

describe('the review of a deploy', function()
  local p

  local function file(version, more) return p:write('shop.lua', SERVICE:format(version, more or '')) end

  local function start()
    p:start(1, 'n1', ('--cluster %s --machine %s'):format(p.line, file(1)))
    p:says('status --wait --timeout 20s', 0)
  end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('counts the open flows and tasks in a note, if a migrate runs', function()
    local MIGRATE, NOTE = 'M.migrate = { [2] = function() end }', 'note: migrate does not convert the inputs of '
    start()
    assert.not_matches('inputs', p:says('deploy --dry-run ' .. file(2, MIGRATE), 0))
    p:says('call shop.mail', 0)
    p:says('deploy --dry-run ' .. file(2, MIGRATE), 0, NOTE .. '1 task,')
    p:says('call shop.order a', 0)
    p:says('call shop.order b', 0)
    assert.not_matches('inputs', p:says('deploy --dry-run ' .. file(2), 0))
    p:says('backup ' .. p:path 'backup', 0)
    local token = p:says('token add shop --role shop=deploy', 0):match '%f[^\n%z](%S+)\n'
    assert.matches(NOTE .. '2 open', select(2, p:run('deploy --dry-run ' .. file(2, MIGRATE), 'TIDELOCK_TOKEN=' .. token .. ' ')))
    for _, command in ipairs { 'rehearse --seeds none --from ' .. p:path 'backup', 'deploy' } do
      p:says(command .. ' ' .. file(2, MIGRATE), 0, NOTE .. '2 open flows and 1 task,')
    end
    assert.not_matches('inputs', p:says('deploy ' .. file(3, MIGRATE), 0))
  end)

  it('warns of reordered entries of flow.tasks, and notes a migrate, while a flow is open or can be reopened', function()
    local TRIP = [[function M.flows.trip(flow) flow.wait 'go' flow.step('pay', function(ctx) ctx.fail('DOWN', 'down') end)
        local _ = flow.tasks { %s = { 'mail', 1 }, room = { 'mail', 2 } } end
      function M.commands.trip(ctx) ctx.start('trip', 't') end
      function M.commands.go(ctx) ctx.signal('t', 'go') end
      M.migrate = { [M.version] = function() end }]]
    local function review(name, ...) return p:says('deploy --dry-run --json ' .. file(3, TRIP:format(name)), ...) end
    start()
    p:says('deploy ' .. file(2, TRIP:format 'car'), 0)
    review('vehicle', 0)
    p:says('call shop.trip', 0)
    review('vehicle', 6, '"kind":"task_order"', 'shop.lua:6 of version 2 has { car, room }', '{ room, vehicle }', '1 open flow')
    review('auto', 0)
    p:says('call shop.go', 0)
    p:wait('the end of the flow', function() return p:says('tasks shop t', 0):find 'ended' end)
    review('vehicle', 6, '"kind":"task_order"', 'the inputs of 1 ended flow that may be reopened,')
  end)

  it('compares the sorted names of each literal flow.tasks that repeats a task', function()
    local script = p:write('order.lua', [[
      local function code(body)
        body = body:gsub('(%l+):(%u)', "%1 = { '%2', { x, id = x.f { 'Z' } } },"):gsub('<', ' flow.tasks {'):gsub('>', '}')
        return { files = { { 's', 'return function(flow, x) ' .. body .. ' end' } } }
      end
      local function expect(count, old, new)
        if #require 'internal.task_order'.changes(code(old), code(new)) ~= count then print(old, new) end
      end
      expect(0, '<b:T c:T>', '<c:T b:T>')
      expect(0, '<b:T c:T>', '<a:T c:T>')
      expect(0, '<b:T c:T>', '<b:T c:T d:T>')
      expect(1, '<b:T c:T>', '<d:T c:T>')
      expect(1, '<b:T c:T>', '<b:T c:T a:T>')
      expect(1, '<b:T c:T>', '<c:T>')
      expect(1, '<b:T c:T>', '<e:T d:T>')
      expect(1, '<b:T c:T>', 'flow.tasks(x)')
      expect(1, '<b:T>', '<b:T a:T>')
      expect(0, '<b:T c:U>', '<d:T c:U>')
      expect(1, '<b = { x }, c = x>', '<d = { x }, c = x>')
      expect(0, "<{ 'T' }, { 'T' }>", '')
      expect(0, "<b:T c:T [x] = { 'T' }>", '')
      expect(0, '<b:T c:T x()>', '')
      expect(0, '<b:T c:T>', 'if flow.version ~= 1 then <d:T c:T> else <b:T c:T> end')
      expect(1, '<b:T c:T> <b:T c:T>', '<b:T c:T> <d:T c:T>')
      expect(0, '<b:T c:T> <b:T c:T>', '<b:T c:T>')
      expect(0, '<b:T c:T> <m:T n:T>', '<m:T o:T> <a:T c:T>')
      expect(1, 'if x then return <b:T c:T> end x(function() return x end)', 'x(function() return <d:T c:T> end)')]])
    assert.equal('', p:says('run ' .. script, 0))
  end)

  it("points to the log for a crash in an end user's flow, and the log has its line and cause", function()
    local LEASE = [[function M.flows.lease(flow, key) %s flow.wait 'end' end -- check: as it is
      M.commands.lease = { allow = 'guests', run = function(ctx) ctx.start('lease', 'a\nb', 'soon') end }]]
    start()
    p:says('deploy ' .. file(2, LEASE:format ''), 0)
    local _, guest = P.sh(("curl -s -H 'Content-Type: application/json' -d '[]' %s/v1/guest"):format(p.line:match '=(.*)'))
    assert.equal(0, (p:run('call shop.lease', ('TIDELOCK_TOKEN=%s '):format(guest:match '"token":"(.-)"'))))
    p:wait('the flow', function() return p:says('tasks shop --flows', 0):find 'signal end' end)
    for _, case in ipairs {
      { 'flow.sleep(key.hours * 2)', "shop.lua:5: attempt to perform arithmetic on field 'hours'" },
      { 'flow.sleep(key)', 'shop.lua:5: flow.sleep: the duration' },
      { 'local _, err = pcall(flow.wait, {}) error(err)', 'shop.lua:5: flow.wait: the list of signals is empty' },
      { ('flow.sleep(flow["\\n\\27%%s%s"].x)'):format(('x'):rep(5000)), "shop.lua:5: attempt to index field '\\x0a\\x1b%sxxx" },
    } do
      local said = p:says('deploy ' .. file(3, LEASE:format(case[1])), 6, 'only its operators', '"the check of an open flow of shop"')
      assert.not_matches(case[2], said, 1, true)
      local line = p:read 'n1.log':match '.*(the check of an open flow of shop failed at [^\n]*)'
      assert.matches(case[2], line, 1, true)
      assert.matches('(id a\\x0ab)', line, 1, true)
      assert.is_true(#line < 800)
    end
    assert.not_matches('the check of', p:says('deploy ' .. file(3, LEASE:format 'pcall(flow.wait, {}) flow.sleep(1)'), 6))
    assert.equal(4, select(2, p:read 'n1.log':gsub('the check of an open flow', '')))
  end)
end)
