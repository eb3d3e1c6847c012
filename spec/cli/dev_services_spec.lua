-- `tidelock dev` with several services: their backups, refused files, findings, and kills at any moment.
local P, json, seeds = require 'spec.support.processes', require 'dkjson', require 'spec.support.seeds'
local sh = P.sh

local NAMES = { 'shop', 'pay', 'mail' }
local SERVICE = [[
local M = { name = '$name', version = $version, state = { rows = 'map' }, commands = {}, queries = {} }
function M.init(ctx) ctx.state.rows.price = 1 end
M.migrate = M.version > 1 and { [$version] = function(ctx) ctx.state.rows.price = ctx.state.rows.price * $factor end } or nil
M.commands.set = { args = 'key', run = function(ctx, key) ctx.state.rows[key] = 1 end }
M.queries.get = { args = 'key', run = function(ctx, key) return ctx.state.rows[key] end }
$more
return M
]]

describe('dev with three services', function()
  local p, pid, port, nodes

  local function write(name, version, factor, more)
    p:write('new', (SERVICE:gsub('%$(%a+)', { name = name, version = version, factor = factor or 1, more = more or '' })))
    os.rename(p:path 'new', p:path(name .. '.lua'))
  end

  -- Returns what dev says from the action on, once that matches `last`.
  local function after(last, action, ...)
    local offset = #p:read 'dev.said'
    action(...)
    p:wait(last, function() return p:read 'dev.said':find(last, offset + 1) end)
    return p:read 'dev.said':sub(offset + 1)
  end

  local function launch()
    local line = ('TMPDIR=@ %s dev @/shop.lua @/pay.lua @/mail.lua --data @/data --nodes %d --port %d >> @/dev.said 2>&1 & echo $!')
      :gsub('@', p.dir)
    pid = tonumber((select(2, sh(line:format(P.BIN, nodes, port)))))
  end

  local function start() return after('In a browser', launch) end

  local function stop(signal)
    if pid then sh(('kill -%s %d; while kill -0 %d 2> /dev/null; do sleep 0.05; done'):format(signal, pid, pid)) end
    pid = nil
  end

  local function run(words) return select(2, sh(('%s %s --to 127.0.0.1:%d 2>&1'):format(P.BIN, words, port))) end
  local function get(name, key) return tonumber(run(('query %s.get %s'):format(name, key))) end
  local function touch(name) sh('touch ' .. p:path('data/' .. name)) end
  local function save(name, ...) return after(name .. ' deployed again', write, name, ...) end
  local function count(text) return select(2, p:read 'dev.said':gsub(text, '')) end

  local function edit_state(edit)
    local state = json.decode(p:read 'data/tidelock-dev.json')
    edit(state)
    p:write('data/tidelock-dev.json', json.encode(state))
  end

  before_each(function()
    p = P.new(0)
    port = tonumber(P.dev_port():match '%d+')
    nodes = 1
    p:write('dev.said', '')
    for _, name in ipairs(NAMES) do write(name, 1) end
  end)

  after_each(function()
    stop 'INT'
    p:close()
  end)

  -- dev is paused, so that the nodes have read the first version and dev has not yet begun to watch.
  local function save_during_start(...)
    launch()
    p:wait('a node', function() return sh(('ls -d %s/*/ 2>&1'):format(p:path 'data')) == 0 end)
    sh('kill -STOP ' .. pid)
    local answered = pcall(p.wait, p, 'the first version', function() return get('shop', 'price') == 1 end)
    write('shop', ...)
    sh('kill -CONT ' .. pid)
    assert.is_true(answered)
  end

  it('deploys a file that is saved while the nodes start', function()
    save_during_start(2, 7)
    p:wait('the second version', function() return get('shop', 'price') == 7 end)
  end)

  it('reports a broken file that is saved while the nodes start, and deploys its correction', function()
    after('In a browser.*shop%.lua:%d+: ', save_during_start, 2, 7, 'local broken = {')
    save('shop', 2, 7)
    assert.equal(7, get('shop', 'price'))
  end)

  it('names a broken file that is saved before the nodes have read it', function()
    -- dev calls `ls` to see whether its directory is empty, which is after it has built the services.
    sh(('mkdir %s %s'):format(p:path 'bin', p:path 'data'))
    sh('chmod +x ' .. p:write('bin/ls', ("#!/bin/sh\necho 'local broken = {' > %s\n"):format(p:path 'shop.lua')))
    local status, said = sh(('PATH=@/bin:$PATH timeout 60 %s dev @/shop.lua --data @/data --nodes 1 --port %d 2>&1'):gsub('@', p.dir)
      :format(P.BIN, port))
    assert.equal(1, status, said)
    assert.matches('shop%.lua:%d+: ', said)
  end)

  it("repeats each service's migration, and says which offers a return withdraws", function()
    start()
    local request = save('shop', 2, 0):match '  (touch [^\n]+)'
    run 'call mail.set between'
    save('pay', 2, 0)
    save('shop', 2, 3)
    save('pay', 2, 5)
    assert.not_matches('withdraws', after('pay deployed again', touch, 'remigrate'))
    assert.same({ 0, 5, 1 }, { get('shop', 'price'), get('pay', 'price'), get('mail', 'between') })
    assert.matches('version 2 of pay, and withdraws', after('pay deployed again', sh, request))
    assert.same({ 3, 5 }, { get('shop', 'price'), get('pay', 'price'), get('mail', 'between') })
    assert.equal(2, tonumber((select(2, sh(('ls %s/data/before* | wc -l'):format(p.dir))))))
    after('no backup from before a new version of mail', touch, 'remigrate-mail')
    after('To deploy it.*remigrate%-pay', write, 'pay', 1)
    sh(('rm %s/data/before*'):format(p.dir))
    after('nothing was changed', sh, request)
    assert.equal(3, get('shop', 'price'))
  end)

  local function as_released(state)
    os.rename(p:path('data/' .. state.backups[1].file), p:path 'data/before.snapshot')
    state.before = { mount = 'shop', version = 2, time = '2026-01-01 12:00:00', plain = true }
    state.backups = nil
    state.backups_made = nil
  end

  for _, case in ipairs {
    { name = 'the backup of 0.6.0', edit = as_released },
    { name = 'a backup whose deploy a killed dev has not recorded', edit = function(state) state.pending = table.remove(state.backups) end },
  } do
    it('returns to ' .. case.name, function()
      start()
      save('shop', 2, 0)
      stop 'KILL'
      edit_state(case.edit)
      write('shop', 2, 3)
      start()
      after('shop deployed again', touch, 'remigrate')
      assert.equal(3, get('shop', 'price'))
    end)
  end

  it('finishes forming with the addresses and the code of the first start', function()
    local first = P.new(2)
    finally(function() first:close() end)
    local flags = ('--cluster %s --machine %s'):format(first.line, p:path 'shop.lua')
    first:start(2, 'n2', flags)
    first:wait('node 2', function() return sh(('%s status --json --to %s | grep -q forming'):format(P.BIN, first.line:match '2=(.*)')) == 0 end)
    sh('mkdir ' .. p:path 'data')
    p:copy_running(first:path 'n2', p:path 'data/n2') -- its disk gets no further
    first:start(1, 'n1', flags)
    first:ready()
    for id = 1, 2 do first:stop(id, 'KILL') end
    sh(('mv %s %s/data'):format(first:path 'n1', p.dir))
    p:write('data/tidelock-dev.json', '{"nodes":2}')
    nodes = 2
    write('shop', 2, 3)
    start()
    assert.equal(3, get('shop', 'price'))
  end)

  it('deploys a refused caller once its callee is saved, and reports the refusal once', function()
    start()
    after('shop.lua was not deployed', write, 'shop', 1, 1, "function M.queries.ask(ctx) return ctx.call('pay.new') end")
    save('mail', 1, 2)
    after('shop deployed again', write, 'pay', 1, 1, 'function M.queries.new() return 7 end')
    p:wait('both', function() return run 'query shop.ask' == '7\n' end)
    assert.equal(1, count 'was not deployed')
  end)

  it('deploys a refused file once its timers are cancelled', function()
    write('shop', 1, 1, "M.timers = { remind = function() end } function M.commands.book(ctx) return ctx.after(1e9, 'remind') end")
    start()
    local id = tonumber(run 'call shop.book')
    after('timers are pending', write, 'shop', 1)
    after('shop deployed again', run, ('tasks shop --pending --cancel %d'):format(id))
    assert.equal(1, count 'was not deployed')
  end)

  -- A schedule is listed among the pending timers for ever, but does not block a deploy.
  it('deploys a refused file that also drops a schedule, once its timers are cancelled', function()
    write('shop', 1, 1, [[
      M.timers = { remind = function() end, tidy = { every = '1d', run = function() end } }
      function M.commands.book(ctx) return ctx.after(1e9, 'remind') end]])
    start()
    local id = tonumber(run 'call shop.book')
    after('timers are pending', write, 'shop', 1)
    assert.matches('tidy', run 'tasks shop --pending')
    after('shop deployed again', run, ('tasks shop --pending --cancel %d'):format(id))
  end)

  it('deploys a file whose timers are cancelled right after a second refusal', function()
    write('shop', 1, 1, "M.timers = { remind = function() end } function M.commands.book(ctx) return ctx.after(1e9, 'remind') end")
    start()
    local id = tonumber(run 'call shop.book')
    after('timers are pending', write, 'shop', 1)
    local entry = tonumber(save('mail', 1, 2):match 'from entry (%d+)')
    p:wait('the second refusal', function() return tonumber(run 'status --json':match '"applied": ?(%d+)') > entry end)
    after('shop deployed again', run, ('tasks shop --pending --cancel %d'):format(id))
  end)

  it("shows findings in the page's log, and each note once", function()
    local faulty = [[return { name = 'shop', version = 1, commands = {
      never = function(ctx) return ctx.fail('NO') end,
      ask = function() return tonumber('x') + 1 end } }]]
    p:write('shop.lua', faulty)
    p:write('moved', '\n' .. faulty)
    local page = after('fails on the initial state', launch):match 'In a browser, (%S+)'
    after('fails on the initial state', os.rename, p:path 'moved', p:path 'shop.lua')
    local _, log = sh(('curl -fsS %slog.json'):format(page))
    assert.equal(2, select(2, log:gsub('fails on the initial state', '')))
    assert.equal(1, select(2, log:gsub('note: [^"]*never', '')))
    assert.equal(1, count 'note: [^\n]*never')
  end)

  for seed = seeds.range(1), select(2, seeds.range(1)) do
    it('survives saves, migrations, returns, branches and kills, seed ' .. seed, function()
      math.randomseed(seed)
      nodes = seed % 2 == 1 and 3 or 1
      local files, branch, writes, edits = {}, {}, {}, 0
      local migrated = {} -- by 'VERSION of NAME': the number of writes before dev could first have deployed it

      local function check_out(name, file)
        files[name] = file
        write(name, file.version, 1, ('function M.queries.edit() return %d end'):format(file.edit))
      end
      local function edit(name, version)
        edits = edits + 1
        check_out(name, { version = version, edit = edits })
      end
      local function settle()
        local page = p:read 'dev.said':match '.*In a browser, (%S+)'
        for _, name in ipairs(NAMES) do
          p:wait('the code of ' .. name .. ', or a question', function()
            if tonumber(run(('query %s.edit'):format(name))) == files[name].edit then return true end
            return select(2, sh(('curl -s %squestion.json'):format(page))):find(name .. '.lua is not deployed', 1, true)
          end)
        end
      end
      local function is_announced(number)
        for target in p:read 'dev.said':sub(writes[number].offset):gmatch 'returning to the state before version (%d+ of %a+)' do
          if migrated[target] < number then return true end
        end
        return false
      end

      local actions, changed = {}, {}
      function actions.save(name) edit(name, files[name].version) end
      function actions.migrate(name)
        edit(name, edits + 1)
        migrated[files[name].version .. ' of ' .. name] = #writes
        changed[#changed + 1] = name
      end
      function actions.remigrate()
        local request = math.random(3) == 1 and 'remigrate' or 'remigrate-' .. changed[math.random(#changed)]
        after(' backup ', touch, request) -- it names the backup of the discarded writes, or says that it has none
      end
      function actions.switch()
        for _, name in ipairs(NAMES) do
          local other = branch[name]
          branch[name] = files[name]
          check_out(name, other)
        end
      end

      for _, name in ipairs(NAMES) do
        edit(name, 1)
        branch[name] = files[name]
      end
      start()
      local steps = { 'migrate' }
      for _, step in ipairs { 'save', 'migrate', 'migrate', 'remigrate', 'remigrate', 'switch', 'switch' } do
        table.insert(steps, math.random(2, #steps + 1), step)
      end
      for number, step in ipairs(steps) do
        local name = NAMES[math.random(#NAMES)]
        writes[number] = { name = name, offset = #p:read 'dev.said' }
        assert.equal('null\n', run(('call %s.set key%d'):format(name, number)))
        actions[step](NAMES[math.random(#NAMES)])
        if (number + seed) % 3 == 0 then
          sh(('sleep %.2f'):format(math.random() * 0.4)) -- varies how far dev gets
          stop 'KILL'
          start()
        elseif step == 'remigrate' then
          after(name .. '[%.%a ]* deployed', actions.save, name) -- dev turns to a save only after the return
        end
        settle()
        for earlier, one in ipairs(writes) do
          assert(is_announced(earlier) or get(one.name, 'key' .. earlier) == 1, ('write %d is lost\n%s'):format(earlier, p:read 'dev.said'))
        end
      end
    end)
  end
end)
