-- The pages of a node, and examples/guests.html, in headless Chromium and Firefox: `make test-page`. steps.mjs says what is done there.
local closed_port = require 'spec.support.closed_port'
local P = require 'spec.support.processes'
local proxy = require 'spec.support.proxy'
local steps = require 'spec.live.doors.steps'

local function record_demos(p)
  for name in select(2, P.sh 'ls examples/demos'):gmatch '(%w+)%.lua' do
    p:says(('sim examples/demos/%s.lua --seed 1 --html %s'):format(name, p:path(name .. '.html')), 0)
  end
end

describe('the page in a browser', function()
  it('shows a cluster, runs commands, follows queries and events, and sees a leader die', function()
    local p = P.new(3)
    p.times = '' -- the usual ones: a busy machine chooses no other leader meanwhile
    finally(function() p:close() end)
    local seat = [[
return { name = 'seat', version = %d, commands = { take = { session = true, args = 'number',
  run = function(ctx, number) return ctx.session .. ' has ' .. number end }%s } }]]
    p:write('raw.lua', "return { name = 'raw', version = 1, apply = function(_, ...) return { ... } end }")
    p:write('seat.lua', seat:format(1, ''))
    p:write('newer.lua', seat:format(2, ", leave = function() return 'free' end"))
    for id = 1, 3 do
      p:start(id, 'n' .. id, ('--machine examples/kv.lua --machine examples/bank.lua --machine examples/guests.lua --machine %s --machine %s '
        .. '--http-files examples/guests.html --cluster %s'):format(
        p:path 'seat.lua', p:path 'raw.lua', p.line))
    end
    p:ready()
    p:run('transfer 3')
    assert.equal(0, (P.sh(P.BIN .. ' sim examples/kv.lua --seed 1 --trace 2>&1 > ' .. p:path 'run.jsonl')))
    local code, said = P.sh(('node spec/live/page/steps.mjs %d %d %d %s %s %s %s 2>&1'):format(p.ports[1], p.ports[3], p.pids[3].pid, P.BIN,
      p:path 'newer.lua', p:path 'run.jsonl', os.getenv('SHOTS') or ''))
    if code == 0 then p.pids[3] = nil end -- it was killed
    assert.equal(0, code, said)
  end)

  it('runs the page of tidelock new --web as two users, and reloads it on save', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('new stock --web --dir ' .. p.dir, 0)
    p:background('dev --users ann,bob --http-host stock.localhost ' .. p:path 'stock.lua', 'dev', ('TMPDIR=%s '):format(p.dir))
    local url
    p:wait('the address of the page', function()
      url = p:read 'dev.said':match 'Your page: (%S+)\n'
      return url
    end)
    local dev_url = p:read 'dev.said':match 'In a browser, (%S+)'
    local code, said = P.sh(('node spec/live/page/new_web.mjs %s %s %s %s 2>&1'):format(url, dev_url, p:path 'stock.html',
      os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  for _, browser in ipairs { 'Chromium', 'Firefox' } do
    it("keeps a prototype's user when any node dies, and asks for the new link after a restart, in " .. browser, function()
      local p = P.new(0)
      finally(function() p:close() end)
      p:says('new stock --web --dir ' .. p.dir, 0)
      local code, said = P.sh(('node spec/live/page/prototype.mjs %s %s %s %s %s 2>&1'):format(browser, P.BIN, p.dir, P.dev_port():match '%d+',
        os.getenv('SHOTS') or ''))
      assert.equal(0, code, said)
    end)
  end

  it('shows the format, the policy, the last snapshot and decisions', function()
    local p = P.new(3)
    p.times = ''
    finally(function() p:close() end)
    p:write('flap.lua', [[return { name = 'flap', version = 7, review = function(_, view)
      return { op = 'transfer', id = view.leader % 3 + 1, why = '<img src=x> is <b>closer</b>' } end }]])
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:says(('snapshot --to 127.0.0.1:%d'):format(p.ports[1]), 0)
    local code, said = P.sh(('node spec/live/page/decisions.mjs %d %s %s %s 2>&1'):format(p.ports[1], P.BIN, p:path 'flap.lua',
      os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('browses a million rows', function()
    local p = P.new(3)
    p.times = ''
    finally(function() p:close() end)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine spec/live/page/shop.lua --cluster ' .. p.line) end
    p:ready()
    local lines = { 'shop.fill_odd' }
    for last = 2000, 1000000, 2000 do lines[#lines + 1] = ('shop.fill %d %d'):format(last - 1999, last) end
    p:says('repl --timeout 60000 --stop-on-error < ' .. p:write('lines', table.concat(lines, '\n')), 0)
    p:write('broken.lua', "return { name = 'shop', version = 2, state = { items = { row = '[shelf:any] ...', "
      .. "index = { shelf = 'shelf' } }, odd = 'map' },\n"
      .. "  migrate = { [2] = function(ctx) return ctx.db.items:get(0).stock end }, queries = { one = function() return 1 end } }")
    local code, said = P.sh(('node spec/live/page/data.mjs %d %d %s %s %s 2>&1'):format(p.ports[1], p.pids[1].pid, P.BIN, p:path 'broken.lua',
      os.getenv('SHOTS') or ''))
    if code == 0 then p.pids[1] = nil end -- it was killed
    assert.equal(0, code, said)
  end)

  for _, browser in ipairs { 'Chromium', 'Firefox' } do
    it('sends and finds random values as they were typed, in ' .. browser, function()
      local p = P.new(1)
      finally(function() p:close() end)
      p:start(1, 'n1', '--machine spec/live/page/typed.lua --cluster ' .. p.line)
      p:ready()
      local code, said = P.sh(('node spec/live/page/typed.mjs %s %d %s %s %s 2>&1'):format(browser, p.ports[1], P.BIN,
        os.getenv('SEED') or #browser, os.getenv('SHOTS') or ''))
      assert.equal(0, code, said)
    end)

    it('shows nothing as current that is not, in ' .. browser, function()
      local p = P.new(1)
      finally(function() p:close() end)
      p:says('new stock --web --dir ' .. p.dir, 0)
      p:start(1, 'n1', '--machine examples/kv.lua --machine spec/live/page/tasks.lua --cluster ' .. p.line)
      p:background(('dev %s spec/live/page/tasks.lua'):format(p:path 'stock.lua'), 'dev', ('TMPDIR=%s '):format(p.dir))
      p:ready()
      p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' and p:read 'dev.said':find 'Your page: %S+\n' end)
      local code, said = P.sh(('node spec/live/page/current.mjs %s %s %s %s %d %d %s 2>&1'):format(browser, P.BIN,
        p:read 'dev.said':match 'In a browser, (%S+)', p:read 'dev.said':match 'Your page: (%S+)', p.ports[1], p.pids[1].pid,
        os.getenv('SHOTS') or ''))
      if code == 0 then p.pids[1] = nil end -- it was killed
      assert.equal(0, code, said)
    end)
  end

  it('asks for a token where the node wants one', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:run('key new ' .. p:path 'key')
    p:start(1, 'n1', ('--machine examples/kv.lua --machine examples/bank.lua --cluster %s --key %s'):format(p.line, p:path 'key'))
    local with = ' --timeout 20000 --cluster-key ' .. p:path 'key'
    assert.equal(0, (p:run('status --wait' .. with)))
    p:write('token', (select(2, p:run('token add anna --role kv=write' .. with))))
    p:write('admin', p:says('token add boss --role admin' .. with, 0))
    p:says('call kv.set colour teal' .. with, 0)
    local code, said = P.sh(('node spec/live/page/token.mjs %d %s %s %s 2>&1'):format(p.ports[1], p:path 'token', p:path 'admin',
      os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  for _, browser in ipairs { 'Chromium', 'Firefox' } do
    it('lets an operator browse and log out, and keeps the tokens of clusters apart, in ' .. browser, function()
      require 'spec.live.page.logins'(browser)
    end)
  end

  it('lists tasks and flows, and retries, cancels and releases them', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine spec/live/page/tasks.lua --cluster ' .. p.line)
    p:ready()
    p:says('call shop.fill', 0)
    local reader, operator = p:says('token add reader --role shop=read', 0), p:says('token add operator --role shop=deploy', 0)
    p:says('backup ' .. p:path 'backup', 0)
    p:stop(1)
    p:says(('restore %s --data %s --keep-tokens'):format(p:path 'backup', p:path 'restored'), 0)
    p:start(1, 'restored', '--cluster ' .. p.line)
    p:ready()
    local code, said = P.sh(('node spec/live/page/tasks.mjs %d %s %s %s 2>&1'):format(p.ports[1], reader:match 'tidelock_%w+',
      operator:match 'tidelock_%w+', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('shows why tasks wait, and pauses and resumes them', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine spec/live/page/task_groups.lua --cluster ' .. p.line)
    p:ready()
    local reader, operator = p:says('token add reader --role shop=read', 0), p:says('token add operator --role shop=deploy', 0)
    local code, said = P.sh(('node spec/live/page/task_groups.mjs %d %s %s %s 2>&1'):format(p.ports[1], reader:match 'tidelock_%w+',
      operator:match 'tidelock_%w+', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('keeps streams with tokens alive: below the prefix of a proxy, from other origins, and while nodes are down', function()
    local p, of_manual, plain = P.new(2), closed_port(), closed_port()
    finally(function() p:close() end)
    local key = ' --timeout 60000 --cluster-key ' .. p:path 'key'
    local function start(id)
      p:start(id, 'n' .. id, ('--machine examples/kv.lua --machine examples/guests.lua --http-files examples/guests.html --cluster %s --key %s '
        .. '--http-host db.example --http-origin https://127.0.0.1:%d'):format(p.line, p:path 'key', plain))
    end
    local function after(step)
      local function done() return p:read 'browser.said':find('%f[%w]ok [^\n]*' .. step) end
      for _ = 1, 2 do pcall(p.wait, p, step, function() return done() or io.open(p:path 'browser.status') end) end -- outlasts its own wait
      assert(done(), p:read 'browser.said')
    end
    p.times = ''
    p:says('key new ' .. p:path 'key', 0)
    p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
    for id = 1, 2 do start(id) end
    p:says('status --wait' .. key, 0)
    p:says('call kv.set k before' .. key, 0)
    local token = p:says('token add anna --role admin' .. key, 0):match '%S+'
    proxy.start(p, 'nginx', of_manual, proxy.of_manual(p, 'nginx', of_manual))
    proxy.start(p, 'nginx', plain, (proxy.of_manual(p, 'nginx', plain):gsub('error_page[^;]*;', '')))
    p.binary = 'node'
    p:background(('spec/live/page/proxy.mjs %d %d %d %d %s %s'):format(p.ports[1], p.ports[2], of_manual, plain, token,
      os.getenv('SHOTS') or ''), 'browser')
    p.binary = P.BIN
    after 'the page works'
    after 'the page of another member'
    for id = 1, 2 do p:stop(id, 'KILL') end
    after 'while no node runs'
    start(1)
    after 'while there is no leader'
    start(2)
    p:says('status --wait' .. key, 0)
    p:says('call kv.set k after' .. key, 0)
    after 'all are current'
    p:wait('the browser has closed', function() return io.open(p:path 'browser.status') and p:read 'browser.status' ~= '' end)
    assert.equal('0\n', p:read 'browser.status', p:read 'browser.said')
  end)

  it('books seats behind nginx, as a guest and with the login of a provider', function()
    local p, port, provider = P.new(1), closed_port(), closed_port()
    finally(function() p:close() end)
    local key = ' --timeout 60000 --cluster-key ' .. p:path 'key'
    local page = assert(io.open 'examples/seats.html'):read('*a'):gsub("ISSUER = ''", ("ISSUER = 'http://127.0.0.1:%d'"):format(provider))
    p:says('key new ' .. p:path 'key', 0)
    p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
    p:start(1, 'n1', ('--machine examples/seats.lua --machine examples/mock_bank.lua --http-files %s --cluster %s --key %s'
      .. ' --http-host db.example'):format(p:write('seats.html', page), p.line, p:path 'key'))
    p:says('status --wait' .. key, 0)
    p:write('payments.token', p:says('token add payments --role seats.charge=work' .. key, 0):match '%S+')
    local bank = p:says('token add bank --role bank=write' .. key, 0):match '%S+'
    p:background(('work seats.charge --token-file %s -- examples/charge.sh'):format(p:path 'payments.token'), 'worker',
      ('PATH=%s:$PATH TIDELOCK_TLS_CA=%s BANK_TOKEN=%s '):format(P.BIN:match '(.*)/', p:path 'cluster.crt', bank))
    proxy.start(p, 'nginx', port, proxy.of_manual(p, 'nginx', port))
    local code, said = P.sh(('node spec/live/page/seats.mjs https://127.0.0.1:%d/db/files/seats.html %d %s %s 127.0.0.1:%d %s 2>&1')
      :format(port, provider, P.BIN, p.dir, p.ports[1], os.getenv('SHOTS') or ''))
    assert.equal(0, code, said .. p:read 'worker.said')
  end)

  it('logs a guest in at oidc-provider, and keeps the seat', function()
    local p, provider = P.new(1), closed_port()
    finally(function() p:close() end)
    local page = assert(io.open 'examples/seats.html'):read('*a'):gsub("ISSUER = ''", ("ISSUER = 'http://127.0.0.1:%d'"):format(provider))
    p:start(1, 'n1', ('--machine examples/seats.lua --http-files %s --cluster %s'):format(p:write('seats.html', page), p.line))
    p:ready()
    local code, said = P.sh(('node spec/live/page/oidc.mjs %s %d %s %s 127.0.0.1:%d 2>&1'):format(require 'spec.support.npm'(), provider, P.BIN,
      p.dir, p.ports[1]))
    assert.equal(0, code, said)
  end)

  it('runs the client from another origin, with bytes, bursts and a sleeping tab', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', ('--machine examples/kv.lua --cluster %s --http-files %s --http-origin http://localhost:%d'):format(p.line,
      p:write('tab.html', '<title>Tab</title>'), p.ports[1]))
    p:ready()
    local code, said = P.sh(('node spec/live/page/client.mjs %d 2>&1'):format(p.ports[1]))
    assert.equal(0, code, said)
  end)

  for _, through_nginx in ipairs { false, true } do
    it('counts exactly once in ten tabs while nodes are killed and paused' .. (through_nginx and ', behind nginx' or ''), function()
      local p, port = P.new(3), closed_port()
      local function signal(name, id) P.sh(('kill -%s %d'):format(name, p.pids[id].pid)) end
      finally(function()
        for id in pairs(p.pids) do signal('CONT', id) end
        p:close()
      end)
      local flags = ('--cluster %s --http-files %s --machine %s'):format(p.line, p:write('tab.html', '<title>Tab</title>'),
        p:write('tally.lua', [[return { name = 'tally', version = 1, state = { count = 'map' },
          commands = { add = function(ctx) return ctx.db.count:add('all', 1) end },
          queries = { plus = { args = 'n:int', run = function(ctx, n) return (ctx.db.count:get 'all' or 0) + n end } } }]]))
      local url, key, token = 'http://127.0.0.1:' .. p.ports[1], '', ''
      if through_nginx then
        p:says('key new ' .. p:path 'key', 0)
        p:write('cluster.crt', p:says('key cert ' .. p:path 'key', 0))
        url, key = ('https://127.0.0.1:%d/db'):format(port), ' --cluster-key ' .. p:path 'key'
        flags = ('%s --key %s --http-host db.example'):format(flags, p:path 'key')
      end
      local function ready() p:says('status --wait --timeout 60000' .. key, 0) end
      local function phase(name)
        p:write('phase', name)
        p:wait(name, function() return p:read 'browser.said':find('ok ' .. name, 1, true) or io.open(p:path 'browser.status') end)
        assert.matches('ok ' .. name, p:read 'browser.said', 1, true)
      end
      p.times = ''
      for id = 1, 3 do p:start(id, 'n' .. id, flags) end
      ready()
      if through_nginx then
        token = p:says('token add anna --role write --timeout 60000' .. key, 0):match '%S+'
        proxy.start(p, 'nginx', port, proxy.of_manual(p, 'nginx', port))
      end
      p.binary = 'node'
      p:background(('spec/live/page/tabs.mjs %s/files/tab.html %s %s'):format(url, p:write('phase', ''), token), 'browser')
      p.binary = P.BIN
      phase 'started'
      for id = 1, 3 do
        p:stop(id, 'KILL')
        phase('killed ' .. id)
        p:start(id, 'n' .. id, flags)
        ready()
      end
      for id = 1, 3 do
        signal('STOP', id)
        phase('paused ' .. id)
        signal('CONT', id)
        ready()
      end
      phase 'end'
      p:wait('the browser has closed', function() return io.open(p:path 'browser.status') and p:read 'browser.status' ~= '' end)
      assert.equal('0\n', p:read 'browser.status', p:read 'browser.said')
      print(p:read 'browser.said':match '{.*}')
    end)
  end

  it('warns against stopping a node that would lose a removed file', function()
    local p = P.new(1)
    finally(function() p:close() end)
    p:start(1, 'n1', '--machine examples/kv.lua --cluster ' .. p.line)
    p:ready()
    P.sh('mkdir ' .. p:path 'n1/snapshot.new') -- a snapshot needs that name
    p:says('bench kv.set one {value} --each --keys 200 --size 100000 --clients 1 --pipeline 4', 0) -- more than a file of the log
    local code, said = P.sh(('node spec/live/page/removed.mjs %d %s %s 2>&1'):format(p.ports[1], p:path 'n1', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
    p:ready()
  end)

  it('shows the lab: the tour by mouse, free play, keys, lessons, and a file of the user', function()
    local p = P.new(2)
    local file = p:write('mine.txt', '# <b>Mine</b>\ncampaign 1\nexpect 1 leader\n')
    finally(function() p:close() end)
    p:background(('lab %s --port %d'):format(file, p.ports[2]), 'lab')
    p:start(1, 'n1', '--machine examples/kv.lua --cluster 1=127.0.0.1:' .. p.ports[1])
    assert.equal(0, (p:run(('status --wait --timeout 20000 --to 127.0.0.1:%d'):format(p.ports[1]))))
    local code, said = P.sh(('node spec/live/page/lab.mjs %d %d %s 2>&1'):format(p.ports[1], p.ports[2], os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  for _, browser in ipairs { 'chromium', 'firefox' } do
    it("explains each step of the lab's first lessons in full view, and keeps a free play, in " .. browser, function()
      local p = P.new(1)
      finally(function() p:close() end)
      p:background('lab --port ' .. p.ports[1], 'lab')
      p:wait('the address of the lab', function() return p:read 'lab.said':find 'http://' end)
      local code, said = P.sh(('node spec/live/page/lessons.mjs %s http://127.0.0.1:%d/page/lab.html 2>&1'):format(browser, p.ports[1]))
      assert.equal(0, code, said)
    end)
  end

  it('presents a demo, breaks the cluster of dev by mouse, and plays a saved script and reports', function()
    local p = P.new(1)
    finally(function() p:close() end)
    local code, said = P.sh(('DEV_PORT=%s node spec/live/page/show.mjs %s %s %d %s 2>&1'):format(P.dev_port():match '%d+', P.BIN, p.dir,
      p.ports[1], os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("shows a talk's messages, refusals and outside calls at its prompts", function()
    local p = P.new(1)
    finally(function() p:close() end)
    local code, said = P.sh(('node spec/live/page/talk.mjs %s %s %d %s 2>&1'):format(P.BIN, p.dir, p.ports[1], os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('can be read from the back of the room at each prompt of every demo', function()
    local p = P.new(0)
    finally(function() p:close() end)
    record_demos(p)
    local code, said = P.sh(('node spec/live/page/legible.mjs %s %s/*.html 2>&1'):format(os.getenv('SHOTS') or '-', p.dir))
    assert.equal(0, code, said)
    assert.truthy(said:find 'visited failover', said)
  end)

  it('shows the same texts of every demo in Firefox, and with a tall and a wide font', function()
    local p = P.new(0)
    finally(function() p:close() end)
    record_demos(p)
    for _, name in ipairs { 'one_bad_switch', 'labels' } do
      p:says(('sim spec/live/page/%s.lua --seed 1 --html %s.html'):format(name, p:path(name)), 0)
    end
    local code, said = P.sh(('node spec/live/page/same_texts.mjs %s %s/*.html 2>&1'):format(os.getenv('SHOTS') or '-', p.dir))
    assert.equal(0, code, said)
    assert.matches('compared [1-9]%d+ texts in the picture of failover', said)
  end)

  -- A show differs from a recording: it may run on real processes, has all clusters, and gets whole results.
  for script in select(2, P.sh 'ls examples/demos/*.lua spec/live/page/one_bad_switch.lua'):gmatch '%S+' do
    local name = script:match '([^/]+)%.lua$'
    it('cuts no name, result or pinned value of the talk ' .. name, function()
      local p = P.new(1)
      finally(function() p:close() end)
      local report = p:path(name .. '.html')
      p:says(('sim %s --seed 1 --html %s'):format(script, report), 0)
      p:background(('run %s --show=%d'):format(script, p.ports[1]), 'show', ('TMPDIR=%s '):format(p.dir))
      p:wait('the address of the show', function() return p:read 'show.said':find 'http://' end)
      local code, said = P.sh(('node spec/live/page/whole_texts.mjs http://127.0.0.1:%d/ %s %s 2>&1'):format(p.ports[1], report,
        os.getenv('SHOTS') or ''))
      assert.equal(0, code, said)
    end)
  end

  it("follows a speaker's clicks, and ends demos with verdicts that match the picture, in both browsers", function()
    local p = P.new(2)
    finally(function() p:close() end)
    require 'spec.support.site'(p:path 'site')
    for i, browser in ipairs { 'Chromium', 'Firefox' } do
      -- On virtual time, a busy machine causes no further election.
      p:background(('run examples/demos/failover.lua --mode sim --show=%d 20'):format(p.ports[i]), browser)
      p:wait('the address of the show', function() return p:read(browser .. '.said'):find 'http://' end)
      local code, said = P.sh(('node spec/live/page/speaker.mjs %s http://127.0.0.1:%d/ %s %s 2>&1'):format(browser, p.ports[i], p:path 'site',
        os.getenv('SHOTS') or ''))
      assert.equal(0, code, said)
    end
  end)

  it('wraps or moves the labels of a picture', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('sim spec/live/page/labels.lua --seed 1 --html ' .. p:path 'labels.html', 0)
    p:says('sim spec/live/page/seven.lua --seed 1 --html ' .. p:path 'seven.html', 0)
    local code, said = P.sh(('node spec/live/page/labels.mjs %s %s %s 2>&1'):format(p:path 'labels.html', p:path 'seven.html',
      os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("runs a show, dev's page and the lab in Firefox", function()
    local p = P.new(2)
    finally(function() p:close() end)
    p:write('talk.lua', [[local c = require 'tidelock.cluster' { mode = 'sim', machines = { kv = 'examples/kv.lua' } }
      c:show('kv.get', 'colour')
      assert(c:with { name = 'Ann' }:call('kv.set', 'colour', 'green'))
      c:sleep(1000)
      c:prompt('Ann has painted it')]])
    p:background(('run %s --show=%d'):format(p:path 'talk.lua', p.ports[1]), 'show')
    p:background('lab --port ' .. p.ports[2], 'lab')
    p:background('dev examples/kv.lua', 'dev', ('TMPDIR=%s '):format(p.dir))
    local addresses = {}
    for i, name in ipairs { 'show', 'dev', 'lab' } do
      p:wait('the address of ' .. name, function()
        addresses[i] = p:read(name .. '.said'):match(name == 'dev' and 'In a browser, (%S+)%s' or '(http://%S+)%s')
        return addresses[i]
      end)
    end
    local code, said = P.sh(('node spec/live/page/in_firefox.mjs %s %s 2>&1'):format(table.concat(addresses, ' '), os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('hides no value, call or result in a crowded picture', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('run spec/live/page/crowded.lua ' .. p:path 'crowded.html', 0)
    local code, said = P.sh(('node spec/live/page/crowded.mjs %s %s 2>&1'):format(p:path 'crowded.html', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('shows who acts, and what became of each write', function()
    local p = P.new(0)
    finally(function() p:close() end)
    for _, script in ipairs { 'spec/live/page/actors', 'spec/live/page/dead_log', 'examples/demos/lock', 'examples/demos/partition' } do
      p:says(('sim %s.lua --seed 1 --html %s.html'):format(script, p:path(script:match '[^/]+$')), 0)
    end
    local code, said = P.sh(('node spec/live/page/actors.mjs %s %s 2>&1'):format(p.dir, os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('draws each mark of the table of faults', function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:says('run --mode sim spec/live/page/marks.lua ' .. p:path 'marks.html', 0)
    local code, said = P.sh(('node spec/live/page/marks.mjs %s %s 2>&1'):format(p:path 'marks.html', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
    for _, row in ipairs(require 'tools.cluster.faults'.rows) do
      assert(not row.mark or said:find('found ' .. row.mark .. '\n', 1, true), ('marks.lua does not cause the mark %s'):format(row.mark))
    end
  end)

  it("calls the service on dev's page, and shows each replica while nodes fail", function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:background('dev examples/kv.lua', 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local code, said = P.sh(('node spec/live/page/dev.mjs %s %s %s %s 2>&1'):format(p:read 'dev.said':match 'In a browser, (%S+)', P.BIN,
      p:read 'dev.said':match 'TIDELOCK_TO=(%S+)', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("acts as a guest and as each user on dev's page, but not on a node's", function()
    local p = P.new(0)
    finally(function() p:close() end)
    p:write('club.lua', [[return { name = 'club', version = 1, state = { notes = 'map' },
      commands = {
        write = { allow = 'guests', session = true, args = 'text', run = function(ctx, text) ctx.state.notes[ctx.user] = text end },
        reset = { args = '', run = function() end },
        audit = { allow = { role = 'staff' }, args = '', run = function(ctx) return ctx.claims.role end } },
      queries = {
        mine = { allow = 'guests', args = '', run = function(ctx) return ctx.state.notes[ctx.user or ''] or 'nothing' end },
        member = { allow = 'users', args = '', run = function(ctx) return ctx.user or 'nobody' end } } }]])
    p:background(('dev %s --users ann,bob:staff'):format(p:path 'club.lua'), 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local code, said = P.sh(('node spec/live/page/act_as.mjs %s %s %s 2>&1'):format(p:read 'dev.said':match 'In a browser, (%S+)',
      p:read 'dev.said':match 'TIDELOCK_TO=([^,%s]+)', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("books a train on dev's page after the leader has died", function()
    local p = P.new(0)
    finally(function() p:close() end)
    local project = p:path 'travel' -- the page shows the name of this folder
    assert.equal(0, (P.sh(('mkdir %s && cp spec/live/page/trains.lua %s'):format(project, project))))
    p.binary = ('env -C %s "$(realpath %s)"'):format(project, P.BIN)
    p:background('dev trains.lua --users ann,bob', 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local address = p:read 'dev.said':match 'In a browser, (%S+)'
    local code, said = P.sh(('node spec/live/page/screenshot.mjs %s %s 2>&1'):format(address, os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("shows typed cells, one of many functions, and whole panels on dev's page", function()
    local p = P.new(0)
    finally(function() p:close() end)
    assert.equal(0, (P.sh('cp spec/live/page/workbench.lua ' .. p.dir)))
    p:background('dev --nodes 1 ' .. p:path 'workbench.lua', 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local code, said = P.sh(('node spec/live/page/workbench.mjs %s %s %s %s 2>&1'):format(p:read 'dev.said':match 'In a browser, (%S+)',
      p:read 'dev.said':match 'TIDELOCK_TO=([^,%s]+)', p:path 'workbench.lua', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("plays a game on dev's page, and finds the mistakes in it", function()
    local p = P.new(0)
    finally(function() p:close() end)
    assert.equal(0, (P.sh('cp spec/live/page/game.lua ' .. p.dir)))
    p:background('dev --users ann,bob ' .. p:path 'game.lua', 'dev', ('TMPDIR=%s '):format(p.dir))
    p:wait('dev is ready', function() return p:read 'dev.said':find 'In a browser' end)
    local code, said = P.sh(('node spec/live/page/game.mjs %s %s %s 2>&1'):format(p:read 'dev.said':match 'In a browser, (%S+)',
      p:path 'game.lua', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it("runs timers and takes a webhook on dev's page, and follows the next project", function()
    local p = P.new(2)
    finally(function() p:close() end)
    local code, said = P.sh(('DEV_PORT=%s node spec/live/page/project.mjs %s %s %d %d %s 2>&1'):format(P.dev_port():match '%d+',
      P.BIN, p.dir, p.ports[1], p.ports[2],
      os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('shows the website to a visitor', function()
    local p = P.new(0)
    finally(function() p:close() end)
    require 'spec.support.site'(p:path 'site')
    local code, said = P.sh(('node spec/live/page/site.mjs %s %s 2>&1'):format(p:path 'site', os.getenv('SHOTS') or ''))
    assert.equal(0, code, said)
  end)

  it('hears from an EventSource what all clients are told', function()
    local p = P.new(3)
    finally(function() p:close() end)
    for id = 1, 3 do p:start(id, 'n' .. id, '--machine spec/live/doors/service.lua --cluster ' .. p.line) end
    p:ready()
    p:run('call t.put colour teal')
    local addresses, wanted = {}, {}
    for _, step in ipairs(steps.usual) do
      if step.live then
        local refusal = step.answer:match '^{"error":(.*),"definite":true}}$'
        addresses[#addresses + 1] = step.live .. '\n'
        wanted[#wanted + 1] = refusal and refusal:find '"UNKNOWN_COMMAND"' and 'closed'
          or refusal and 'refused ' .. refusal .. '}' or 'message ' .. step.answer
      end
    end
    local _, said = P.sh(('node spec/live/doors/event_source.mjs %d %s 2>&1'):format(p.ports[1],
      p:write('addresses', table.concat(addresses))))
    assert.equal(table.concat(wanted, '\n') .. '\n', said)
  end)
end)
