-- tidelock tasks on flows that have ended with an error, and on flows that sleep.
local P = require 'spec.support.processes'
local json = require 'dkjson'

-- The step `book` refuses until the command `open` has run.
local SHOP = [[
local shop = { name = 'shop', version = 3, state = { rows = 'map' }, commands = {}, queries = {}, flows = {} }
local function count(name) return function(ctx) return ctx.db.rows:add(name, 1) end end
local function checkout(flow)
  flow.step('charge', count 'charged')
  flow.step('book', function(ctx) return ctx.db.rows:get 'open' and ctx.db.rows:add('booked', 1) or ctx.fail('CLOSED', 'not yet') end)
end
shop.flows.order = { run = checkout, cancel = function(flow) flow.step('refund', count 'refunded') end }
shop.tasks = { send = { backoff = '1h' } }
shop.flows.pay = { run = function(flow) return flow.task 'send' end, cancel = function(_, _, steps) return nil, steps[1].error end }
function shop.flows.plain() return nil, 'never' end
function shop.flows.long(flow)
  for _ = 1, 29 do flow.step('fill', function() return ('x'):rep(200) end) end
  flow.step('last', function(ctx) ctx.fail('NO', ('y'):rep(300)) end)
end
function shop.flows.trial(flow, again)
  flow.sleep '3d'
  flow.wait('paid', '3d')
  if not again then flow.restart(true) end
  flow.wait 'paid'
end
function shop.commands.start(ctx, name, id, input) ctx.start(name, id, input) end
function shop.commands.open(ctx) ctx.db.rows:put('open', true) end
function shop.queries.totals(ctx)
  local rows = ctx.db.rows
  return ('%d charged, %d booked, %d refunded'):format(rows:get 'charged' or 0, rows:get 'booked' or 0, rows:get 'refunded' or 0)
end
return shop]]

describe('tidelock tasks', function()
  local p

  local function start(flags, directory)
    p:start(1, directory or 'n1', ('--machine %s --cluster %s %s'):format(p:write('shop.lua', SHOP), p.line, flags or ''))
    p:ready()
  end

  local function await(words, text)
    p:wait(words .. ' says ' .. text, function() return select(2, p:run(words)):find(text, 1, true) end)
  end

  local function end_with_error(name, id)
    p:says(([[call shop.start %s '"%s"' tea]]):format(name, id), 0)
    await(("tasks shop --flows '%s'"):format(id), 'ended')
  end

  local function on_terminal(answer, words)
    return P.sh(("echo %s | script -qec '%s %s --to 127.0.0.1:%d' /dev/null"):format(answer, P.BIN, words, p.ports[1]))
  end

  local function start_payment(id)
    p:says(([[call shop.start pay '"%s"']]):format(id), 0)
    await('tasks shop --flows ' .. id, 'waits for the task')
  end

  local function fail_payment(id, err)
    start_payment(id)
    local task = json.decode(p:says(('call shop.send.take lease-%s 1 --json'):format(id), 0)).ok.tasks[1]
    p:says(("call shop.send.report '%s'"):format(json.encode { { id = task.id, key = task.key, attempt = 1, error = err } }), 0)
  end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  for _, way in ipairs { 'kill -9', 'a restore' } do
    it('shows, reopens, continues and cancels flows after ' .. way, function()
      start()
      end_with_error('order', 'a b')
      end_with_error('order', '7')
      if way == 'a restore' then p:says('backup ' .. p:path 'backup', 0) end
      p:stop(1, 'KILL')
      if way == 'a restore' then p:says(('restore %s --data %s'):format(p:path 'backup', p:path 'n2'), 0) end
      start('', way == 'a restore' and 'n2' or 'n1')
      local released = p:says('tasks shop --release', 0)
      assert.equal(way == 'a restore', released:find 'timers, schedules and expiries .* new keys' ~= nil, released)

      p:says("tasks shop 'a b'", 0, 'input "tea"', 'step charge  result 1', 'step book  CLOSED', '--reopen')
      p:says('tasks shop --flows', 0, 'version 3')
      await('doctor', '--reopen ID, or --code CODE --reopen all')
      p:says("tasks shop --retry 'a b'", 5, 'NOT_FOUND', "tidelock tasks shop --reopen 'a b'")
      p:says('tasks shop --cancel 7', 5, 'tidelock tasks shop --reopen 7')
      p:says('tasks shop --flows --state error --retry all', 0, 'retried 0 of 0', '--code CODE --reopen all')

      p:says('tasks shop --reopen 7 --yes', 0, 'will run again', 'tidelock tasks shop --flows --cancel 7', 'may repeat a compensation')
      p:says('tasks shop --reopen 7', 6, 'has not ended')
      p:says('tasks shop --flows --state failed', 0, 'failed, reopened')
      p:says('tasks shop --flows --cancel 7', 0)
      assert.same({ compensates = true, cancelled = false, repeats = true }, json.decode(p:says("tasks shop --reopen 'a b' --json", 0)).ok)
      p:says('call shop.open', 0)
      p:says("tasks shop --retry 'a b'", 0)
      await('query shop.totals', '2 charged, 1 booked, 1 refunded')
      await("tasks shop 'a b'", 'input and history are gone')
      assert.not_matches('reopen', p:says("tasks shop --retry 'a b'", 5))
    end)
  end

  it('shows the whole history of an ended flow, or says why it cannot', function()
    start()
    end_with_error('long', 'a')
    p:says('tasks shop a', 0, 'input "tea"', '\n   1  ', '\n  30  ')
    assert.equal(30, #json.decode(p:says('tasks shop a --json', 0)).ok.history)
    p:says('limits answer_bytes 4096', 0)
    p:says('tasks shop a', 0, 'ended', 'history cannot be shown: TOO_LARGE', '--limit', '--reopen')
    assert.equal('TOO_LARGE', json.decode(p:says('tasks shop a --json', 0):match '{.*').ok.history_error.code)
    assert.not_matches('cannot be shown', p:says('tasks shop a --limit 2', 0, '\n  29  '))
  end)

  it('reopens all flows that a selection names', function()
    start()
    end_with_error('order', 'early')
    assert.matches('no service with tasks or flows runs as other', (select(2, p:run 'tasks other --reopen early')))
    end_with_error('order', 'late')
    end_with_error('plain', 'other')

    p:says('tasks shop --reopen all </dev/null', 2, 'would reopen 3 flows of shop; add --yes', '2 CLOSED, 1 FAILED', '--code CODE')
    p:says('tasks shop --code CLOSED --limit 1 --reopen all --yes', 0, 'reopened 1 of 1 flow')
    p:says('tasks shop --name order --reopen all --yes', 0, 'reopened 1 of 1 flow', '--state failed --name order --retry all',
      'may repeat a compensation')
    local answer = json.decode(p:says('tasks shop --state ended --reopen all --yes --json', 0)).ok
    assert.same({ 1, 1, {} }, { answer.selected, answer.changed, answer.refused })
    p:says('tasks shop --retry other', 0)
    await('tasks shop other', 'ended')
    assert.not_matches('compensation', p:says('tasks shop --reopen other', 0, 'no step will run again'))

    end_with_error('plain', 'all')
    p:says('tasks shop --reopen all --yes', 2, 'also the ID of a flow')
    p:says('tasks shop --name plain --reopen all --yes --json', 0, '"changed":1', '"refused":[]')
  end)

  it('selects ended flows by the code of their error', function()
    local function listed(words)
      local ids = {}
      for i, row in ipairs(json.decode(p:says('tasks shop --json ' .. words, 0)).ok.rows) do ids[i] = row.id end
      return table.concat(ids, ' ')
    end
    start()
    for id, name in pairs { all = 'plain', b = 'order', c = 'order' } do end_with_error(name, id) end
    p:says('call shop.start trial d', 0)
    p:says('tasks shop --cancel d', 0)
    for words, ids in pairs { CLOSED = 'b c', ['CLOSED --limit 1'] = 'b', ['CLOSED --name plain'] = '', CANCELLED = 'd', OTHER = '' } do
      assert.equal(ids, listed('--code ' .. words), words)
    end
    assert.matches('2 CLOSED, 1 FAILED.*reopen 3 flows of shop%?', (select(2, on_terminal('n', 'tasks shop --state error --reopen all'))))
    p:says('tasks shop --code FAILED --retry all', 0, 'retried 0 of 0 flows', '--code FAILED --reopen all')
    p:says('tasks shop --code FAILED --reopen all --yes', 0, 'reopened 1 of 1')
    assert.equal('all', listed '--flows --state failed')
  end)

  it('cancels a task whose id is also that of a flow only by force', function()
    start()
    start_payment '999'
    local id = p:says('tasks shop --flows 999', 0):match 'waits for the task (%d+)'
    start_payment(id)
    local other = p:says('tasks shop --flows ' .. id, 0):match 'waits for the task (%d+)'
    p:says('tasks shop --yes --cancel ' .. id, 6, 'both a task (send) and a flow', '--force', '--flows')
    p:says('tasks shop --force --cancel ' .. id, 0, ('task %s is cancelled'):format(id))
    p:says('tasks shop --cancel 999', 5)
    p:says('tasks shop --cancel ' .. other, 0)
  end)

  it('refuses to cancel a flow with an unknown outcome, and says how to end it', function()
    start()
    fail_payment('refused', { code = 'DOWN', definite = true })
    fail_payment('delayed', { code = 'LOST', definite = false })
    fail_payment('lost', { code = 'LOST', definite = false, retry = false })
    await('tasks shop lost', 'ended')
    p:says('tasks shop --reopen lost', 0)
    p:says('tasks shop --flows --name pay --cancel all --yes', 6, 'outcome is unknown in flow')
    p:says('tasks shop --cancel refused', 0)
    for _, id in ipairs { 'delayed', 'lost' } do
      local said = p:says('tasks shop --cancel ' .. id, 6, 'outcome is unknown in flow ' .. id, '--retry', '--force')
      assert.equal('true\n', p:says(said:match 'tidelock (call [^\n]*)', 0))
    end
    await('tasks shop lost', 'if it was cancelled before, only its `cancel` continues')
    local advice = p:says('tasks shop --reopen lost', 0, 'gets the late results', 'tidelock tasks shop --cancel lost --force')
    assert.not_matches('no step will run again', advice)
    assert.not_matches('warning', p:says('tasks shop --cancel lost --force', 0, 'is cancelled'))
    await('tasks shop', '0 open, 0 failed')
    p:says('tasks shop --code CANCELLED --reopen all --yes', 0, '1 flow had been cancelled', '1 flow will give late results')
  end)

  it('says how to end a reopened flow that would get late results, even if its id could be that of a task', function()
    start()
    fail_payment('7', { code = 'LOST', definite = false, retry = false })
    await('tasks shop --flows 7', 'ended')
    p:says('tasks shop --reopen 7', 0)
    p:says('call shop.tasks.cancel --text -- 7', 0)
    await('tasks shop --flows 7', 'if it was cancelled before')
    local said = p:says('tasks shop --flows --state error --reopen all --yes', 0, '1 flow will give late results')
    local advice = assert(said:match 'settled by hand with ([^\n]*)', said)
    p:says('tasks shop ' .. advice:gsub('ID', '7'), 0, 'flow 7 is cancelled')
  end)

  local OPERATIONS = { 'shop.tasks.reopen 7', 'shop.tasks.retry 7', 'shop.tasks.reopen 8; shop.tasks.cancel 8 true' }
  for runtime, expected in pairs { [9] = {}, [10] = OPERATIONS } do
    it(('audits %d operations on flows under runtime %d'):format(#expected, runtime), function()
      start('--runtime ' .. runtime)
      end_with_error('order', '7')
      end_with_error('order', '8')
      p:says('tasks shop --retry none', 5)
      p:says('tasks shop --reopen 7', 0)
      p:says('tasks shop --flows --retry 7', 0)
      p:says('tasks shop --settle 8', 0)
      p:says('call --dry-run shop.tasks.release', 0)
      p:says('call --batch ' .. p:write('batch', '[["shop.tasks.counts", []], ["shop.open", []]]'), 0)
      local details = {}
      for i, record in ipairs(json.decode(p:says('audit --json', 0)).ok) do
        assert.same({ 'anonymous', 'tasks' }, { record.who, record.action })
        details[i] = record.detail
      end
      assert.same(expected, details)
      p:says('backup ' .. p:path 'backup', 0)
      p:says(('restore %s --data %s'):format(p:path 'backup', p:path 'n2'), 0)
    end)
  end

  it('audits the cancellation of a timer', function()
    start()
    p:says('deploy --yes ' .. p:write('bell.lua', [[return { name = 'bell', version = 1, timers = { ring = function() end },
      commands = { set = function(ctx) ctx.after(3600000, 'ring') end } }]]), 0)
    p:says('call bell.set', 0)
    p:says('tasks bell --pending --cancel all --yes', 0)
    p:says('audit', 0, 'tidelock.pending_timer_change bell cancel ')
  end)

  it('settles an ended flow in one entry, so that no deploy can continue it, and settles an open one', function()
    start()
    end_with_error('order', '7')
    p:says('call shop.open', 0)
    p:says('tasks shop --flows --cancel 7 --force', 5, 'tidelock tasks shop --settle 7')
    local index = json.decode(p:says('tasks shop --settle 7 --json', 0)).index
    local entry = p:says('log cat ' .. p:path 'n1', 0):match(('\n *%d [^\n]*'):format(index))
    assert.matches('tasks%.reopen.*tasks%.cancel', entry)
    p:stop(1, 'KILL')
    start()
    p:says('deploy ' .. p:write('next.lua', (SHOP:gsub('version = 3', 'version = 4'))), 0)
    p:says('tasks shop --reopen 7', 6, 'cancelled to its end')
    p:says('tasks shop --settle 7', 0, 'already settled', 'it can still take effect')
    assert.is_false(json.decode(p:says('tasks shop --settle 7 --json', 0):match '{.*}').ok)
    p:says('query shop.totals', 0, '1 charged, 0 booked, 0 refunded')

    start_payment('open')
    p:says('tasks shop --settle open', 0, 'flow open is settled', 'it can still take effect')
    await('tasks shop', '0 open, 0 failed')
    p:says('tasks shop --settle nobody', 5, "there is no flow 'nobody'")
    p:says([[call shop.start order '"fine"' tea]], 0)
    await('tasks shop fine', 'ended')
    p:says('tasks shop --settle fine', 6, 'has succeeded, so there is nothing to settle')
    for _, words in ipairs { '--timers', '--pending', '--reopen a', '--name order', 'a' } do
      p:says('tasks shop --settle a ' .. words, 2, 'cannot be combined')
    end
  end)

  it('settles a flow with the role deploy, and with no lesser one', function()
    start()
    end_with_error('order', 'a')
    for _, case in ipairs { { 'write', 7 }, { 'deploy', 0 } } do
      local role, status = unpack(case)
      local token = p:write(role, p:says(('token add %s --role shop=%s'):format(role, role), 0))
      p:says('tasks shop --settle a --token-file ' .. token, status)
    end
  end)

  it('ends a sleep and a timeout, also after the flow has restarted, but no other wait', function()
    start()
    p:says([[call shop.start trial '"7"']], 0)
    for _ = 1, 2 do
      await('tasks shop --flows 7', 'sleeps until')
      p:says('tasks shop --flows --run 7', 0, 'sleep has ended at step 1')
      await('tasks shop --flows 7', 'signal paid until')
      p:says('tasks shop --flows --run 7', 0, 'wait has timed out at step 2')
    end
    await('tasks shop --flows 7', '   3  ')
    p:says('tasks shop --flows --run 7', 6, 'no wait with a timeout')
    p:says('tasks shop --flows --run nobody', 5, 'NOT_FOUND')
  end)

  it('refuses options that do not fit --reopen or --flows --run', function()
    for _, words in ipairs { '--timers', '--pending', '--retry a', '--name order', '--code NO', '--limit 1', 'a' } do
      p:says('tasks shop --reopen a ' .. words, 2, 'cannot be combined')
    end
    p:says('tasks shop --state failed --reopen all', 2, 'use --state error')
    for _, words in ipairs { '--timers', '--pending', '--release', '--state failed', 'a' } do
      assert.matches('cannot be combined with %-%-code', p:says('tasks shop --code NO ' .. words, 2))
    end
    p:says('tasks --reopen all', 2, 'name the mount')
    for _, words in ipairs { 'all', 'all --state open', 'a --name trial' } do
      p:says('tasks shop --flows --run ' .. words, 2, 'name one flow')
    end
  end)
end)
