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

  local function start(options)
    p:start(1, 'n1', ('--cluster %s --machine %s %s'):format(p.line, file(1), options or ''))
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
      p:says(command .. ' --fail-on-warning ' .. file(2, MIGRATE), 0, NOTE .. '2 open flows and 1 task,')
    end
    assert.not_matches('inputs', p:says('deploy ' .. file(3, MIGRATE), 0))
  end)

  it('warns that runtime 7 buffers every signal', function()
    start '--runtime 7'
    local file_with_option = file(2, "function M.commands.pay(ctx, id) ctx.signal(id, 'paid', nil, { buffer = false }) end")
    p:says('deploy --dry-run --json ' .. file_with_option, 0, '"kind":"runtime"',
      'needs runtime 8 for ctx.signal with { buffer = false }, and that option is ignored while the cluster is on runtime 7')
  end)

  it('finds { buffer = false } only as the fourth argument of ctx.signal', function()
    local script = p:write('needs.lua', [[
      local function expect(is_lacking, body, runtime)
        local source = 'local NOW = { buffer = false } return function(ctx, x) ' .. body .. ' end'
        local names = require 'internal.runtime_needs'.find({ files = { { 's.lua', source } } }, runtime or 7)
        if (names[1] ~= nil) ~= is_lacking then print(body) end
      end
      expect(true, "ctx.signal(x, 'a', { x }, { buffer = false })")
      expect(true, "return ctx.signal(x .. 1, 'a', x or f(x), NOW)")
      expect(true, "ctx.signal(x, 'a', 1, { buffer = false, other = x })")
      expect(true, "return function() local f = function() return x end return ctx.signal(x, 'a', f, { buffer = false }) end")
      expect(true, "if x then return ctx.signal(x, 'a', 1, { buffer = false }) end x(function() return x end)")
      expect(false, "ctx.signal(x, 'a', 1, { buffer = false })", 8)
      expect(false, "ctx.signal(x, 'a', { buffer = false })")
      expect(false, "ctx.signal(x, 'a', { inner = { buffer = false } })")
      expect(false, "ctx.signal(x, 'a', 1, { buffer = true })")
      expect(false, "ctx.signal(x, 'a', 1, { buffer = x })")
      expect(false, "ctx.signal(x, 'a', 1, x)")
      expect(false, "x.signal(x, 'a', 1, { buffer = false })")]])
    assert.equal('', p:says('run ' .. script, 0))
  end)
end)
