-- Pauses, limits and groups as an operator sees them: tidelock tasks, status, doctor, the metrics and the audit trail.
local P, sh = require 'spec.support.processes', require 'spec.support.sh'
local json, quote = require 'dkjson', require 'internal.shell'.quote

describe('tidelock tasks with groups', function()
  local p

  local function start(options)
    p:start(1, 'n1', ('%s --cluster %s'):format(options or '--machine spec/live/page/task_groups.lua', p.line))
    p:ready()
  end

  local function answer(words) return json.decode(p:says(words .. ' --json', 0)).ok end
  local function metrics() return (select(2, sh(('curl -s -m 60 http://127.0.0.1:%d/metrics'):format(p.ports[1])))) end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('shows the pause of a whole task everywhere, until it is resumed', function()
    start()
    p:says('call shop.order acme 7', 0)
    p:wait('the age of the task', function() return metrics():find 'tidelock_tasks_ready_age_seconds{' end)
    p:says('tasks shop --pause mail', 0, 'shop.mail is paused;', '--resume mail')
    p:says('tasks shop --pause mail', 0, 'is paused already')
    p:says('tasks shop', 0, '0 failed; paused by an operator', 'waits: the whole task is paused by an operator', 'priority 7  group "acme"',
      '--resume mail\n')
    p:wait('the problem', function() return p:says('status', 0):find 'tasks shop.mail: PAUSED by an operator' end)
    p:says('doctor', 1, 'PAUSED', '--resume mail')
    assert.matches('\ntidelock_tasks_blocked{mount="shop",task="mail",reason="paused"} 1\n', metrics(), 1, true)
    assert.not_matches('tidelock_tasks_ready_age_seconds{', metrics(), 1, true) -- so nothing advises a worker
    assert.same({ true, false }, { answer 'tasks shop --resume mail', answer 'tasks shop --resume mail' })
    p:wait('the end of the problem', function() return not p:says('status', 0):find 'PAUSED' end)
    p:says('audit', 0, 'shop.tasks.pause mail', 'shop.tasks.resume mail')
  end)

  it('says what still stops tasks after a resume', function()
    start()
    p:says('call shop.order acme', 0)
    p:says('call shop.limit 0 acme', 0)
    p:says('tasks shop --pause mail', 0)
    assert.not_matches('warning', p:says('tasks shop --pause mail --group acme', 0, "the group 'acme' of shop.mail is paused"))
    p:says('tasks shop --resume mail --group acme', 0, 'is resumed', 'still stops this group', 'the whole task is still paused')
    p:says('tasks shop --pause mail --group acne', 0, 'check its name')
    assert.not_matches('still stops', p:says('tasks shop --resume mail', 0, 'the pause of 1 group remains'))
    p:says('tasks shop', 0, 'waits: its group is at its limit of running tasks', 'ctx.task_limit', '--groups mail')
    p:says('tasks shop --groups mail', 0, '1 ready, 0 running; limits {', '"running":0', '--resume mail --group=acne')
    p:says('call shop.limit 0', 0)
    p:says('tasks shop --resume mail', 0, 'nothing was changed', 'still stops the whole task')
    p:says('audit', 0, 'shop.tasks.pause mail acne')
  end)

  it('escapes groups, and prints commands that resume exactly them', function()
    start()
    for _, group in ipairs { "it's $HOME", '--json', 'a\27[2J\\\'\n\226\128\174b', 'tidelock status' } do
      local id = tonumber(p:says('call shop.order --text -- ' .. quote(group), 0))
      local said = p:says('tasks shop --pause mail --group=' .. quote(group), 0) .. p:says('tasks shop --groups mail', 0)
        .. p:says('audit', 0) .. p:says('tasks shop', 0, 'its group is paused')
      assert.is_nil(said:find '\27' or said:find '\226\128\174')
      local words = p:says(('tasks shop %d'):format(id), 0):match 'to resume: tidelock ([^\n]*)'
      assert.equal(0, (sh('bash ' .. p:write('pasted', ('%s %s --to 127.0.0.1:%d 2>&1'):format(P.BIN, words, p.ports[1])))))
      assert.not_matches('paused', p:says('tasks shop --groups mail', 0))
    end
  end)

  it('shows a running task that was told to stop', function()
    start()
    local id = answer 'call shop.order acme'
    p:says('call shop.mail.take lease 1', 0)
    p:says(('call shop.cancel %d'):format(id), 0)
    p:says(('tasks shop %d'):format(id), 0, 'running, told to stop')
  end)

  it('reads all pages of groups', function()
    start()
    p:says('call shop.fill 150', 0)
    for limit, expected in pairs { [1] = { 2, true }, [149] = { 150, true }, [150] = { 151, false } } do
      local found = answer('tasks shop --groups mail --limit ' .. limit)
      assert.same(expected, { #found.rows, found.more })
    end
    p:says('tasks shop --groups mail', 0, 'raise --limit')
    assert.not_matches('warning', p:says('tasks shop --pause mail --group 99', 0))
  end)

  it('refuses wrong requests, and pauses nothing', function()
    start()
    for words, text in pairs { ['shop --group a'] = 'needs --pause', ["shop --pause mail --group ''"] = 'is empty',
      ['--pause mail'] = 'takes a mount', ['shop 17 --pause mail'] = 'no ID', ['shop --pause mail --resume mail'] = 'with --resume',
      ['shop --pause mail --groups a'] = 'with --groups', ['shop --pause mail --state ready'] = 'with --state' } do
      p:says('tasks ' .. words, 2, text)
    end
    p:says('tasks shop --pause male', 5, "there is no task 'male'")
    p:says('tasks shoe --pause mail', 2, 'no service with tasks or flows runs as shoe')
    assert.not_matches('paused', p:says('tasks shop --groups mail', 0))
  end)

  it('names the runtime if it has no pauses', function()
    start('--runtime 9 --machine spec/live/page/tasks.lua')
    p:says('tasks shop --pause mail', 2, 'the cluster is on runtime 9')
  end)
end)
