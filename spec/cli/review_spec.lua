-- The review of a deploy: what it lists and warns of, and how that reaches people and scripts.
local P, json, seeds = require 'spec.support.processes', require 'dkjson', require 'spec.support.seeds'
local progress, recorded = require 'spec.support.progress', require 'spec.support.recorded'

local SERVICE = [[
local PLANS, User = {}, { $defaults }
User.__index = User
function User.greet() return $greeting end
function User.part() return -$greeting end
for id in ('$plans'):gmatch '%S+' do PLANS[#PLANS + 1] = { id = id } end
local M = { name = 'app', version = $version, state = { users = 'map' }, constants = { PLANS = PLANS, User = User }, commands = {}, $classes }
function M.commands.join(ctx) ctx.db.users:put(1, setmetatable({ plan = PLANS[2], offer = PLANS[4] }, User)) end
$more
return M]]
local FIRST = { defaults = '', greeting = 1, plans = 'free trial pro team max', version = 2, classes = 'classes = { users = User }', more = '' }

describe('the review of a deploy', function()
  local p

  local function file(edits)
    return p:write('app.lua', (SERVICE:gsub('%$(%a+)', function(name) return edits[name] or FIRST[name] end)))
  end

  local function start(options, first)
    p:start(1, 'n1', ('--cluster %s --machine %s %s'):format(p.line, file(first or { version = 1 }), options or ''))
    p:says('status --wait --timeout 20s', 0)
    p:says('call app.join', 0)
  end

  -- Without a status, a warning must stop the deploy, and nothing else may.
  local function kinds(words, status)
    local got, said = p:run(words .. ' --json')
    local result, list = json.decode(said:match '%f[^\n%z]{[^\n]*'), {}
    local review = (result.error or result).review
    for i, warning in ipairs(review and review.warnings or {}) do list[i] = warning.kind end
    assert.equal(status or list[1] and 6 or 0, got, said)
    return table.concat(list, ' ')
  end

  local function warnings(edits) return kinds('deploy --dry-run ' .. file(edits)) end

  before_each(function() p = P.new(1) end)
  after_each(function() p:close() end)

  it('names what changes the answers of untouched rows, in generated edits', function()
    local first, last = seeds.range(600)
    local harmless = { ['not warned'] = 0, warned = 0, refused = 0 }
    for from = first, last, 200 do
      progress.step('seed ' .. from)
      local said = p:says(('run spec/cli/tester/random_edits.lua %d %d'):format(from, math.min(from + 199, last)), 0)
      assert.not_matches('FAILED', said)
      assert.matches('^%d+\t', said)
      for count, outcome in said:gmatch '(%d+)\tharmless, by key: ([%a ]+)' do harmless[outcome] = harmless[outcome] + count end
    end
    local alarms = harmless.warned + harmless.refused
    -- A share of a small or arbitrary sample varies too much, so only the usual seeds have the limit.
    if first == 1 and last >= 500 then assert.is_true(alarms <= 0.03 * (alarms + harmless['not warned']), alarms) end
  end)

  it('advises lines that load and keep the meaning of rows, for generated keys', function()
    local said = p:says(('run spec/cli/tester/random_advice.lua %s %d %d'):format(p:path 'm.lua', seeds.range(70)), 0)
    assert.is_nil(said:match 'FAILED[^\n]*')
    assert.matches('^[%l_]+\n', said)
  end)

  it('prints each change once, and values before methods', function()
    local items = [[local ITEMS = {} M.constants.ITEMS = ITEMS
      for i = 1, 9 do ITEMS['a' .. i] = { owner = User, f = function() return i + # end } end
      ITEMS.wine = { owner = User, tax = { percent = # } }
      function M.init(ctx) for name, item in pairs(ITEMS) do ctx.db.users:put(name, { item }) end end]]
    start('', { version = 1, more = items:gsub('#', '19') })
    p:says('deploy --dry-run ' .. file { greeting = 2, more = items:gsub('#', '21') }, 0,
      'these changes:\n  ~ ITEMS.wine, in 1 row of users: ITEMS.wine.tax.percent: 19 -> 21\n')
    local said = p:says('deploy --dry-run ' .. file { greeting = 2, more = items:gsub('#', '19') }, 0, '; and 9 more: User: greet() edited')
    assert.equal(1, select(2, said:gsub('greet', '')))
  end)

  it('escapes characters that reorder a line, but leaves --json as it is', function()
    start()
    local deploy = 'deploy --dry-run ' .. file { plans = 'free a\226\128\174b pro team max' }
    assert.not_matches('\226\128\174', p:says(deploy, 6, 'a\\xe2\\x80\\xaeb'))
    assert.matches('a\226\128\174b', json.decode(p:says(deploy .. ' --json', 6):match '%f[^\n%z]{[^\n]*').error.review.changes[1])
  end)

  it('does not say that rows stay if a map is removed', function()
    start('', { version = 1, more = "M.state.old = 'map'" })
    assert.not_matches('rows stay', p:says('deploy --dry-run ' .. file { more = "M.state.new = 'map'" }, 0))
  end)

  it('reaches every command, and stops a deploy', function()
    start()
    p:says('backup ' .. p:path 'backup', 0)
    local edited = file { plans = 'free pro team max' }
    local rehearse = 'rehearse --seeds none --from ' .. p:path 'backup'
    for _, case in ipairs { { rehearse, 1 }, { rehearse .. ' --accept shifted@2 --accept replaced@2', 0 }, { 'deploy --dry-run', 6 },
      { 'deploy --shadow 1ms --eager', 0 }, { 'deploy --accept shifted@2', 6 } } do
      local words, status = case[1] .. ' ' .. edited, case[2]
      p:says(words, status, '~ PLANS[2], in 1 row of users: PLANS[2].id: "trial" -> "pro"', ': rows store PLANS[2]')
      assert.equal('shifted replaced', kinds(words, status))
    end
    assert.equal('shifted replaced', kinds('deploy --accept shifted@2 --accept replaced@2 ' .. edited, 0))
    p:says('deploy ' .. edited, 0, 'already deployed')
  end)

  it('begins with what rows will see, and then lists other changes, and additions in one line', function()
    start()
    p:says('call app.join', 0)
    local more = 'function User.wave() end PLANS[1].price, PLANS[3].price = 1, 3'
    local edited = file { greeting = 2, plans = 'gratis trial pro team max', more = more }
    local said = p:says('deploy --dry-run ' .. edited, 0, 'stored rows will see these changes:\n'
      .. '  ~ User, in 1 row of users; class of users, in up to 1 row of users: User: greet() edited, part() edited, wave() added\n'
      .. 'other changes in constants and classes:\n  ~ PLANS[1].id: "free" -> "gratis"\n  + PLANS[1].price, PLANS[3].price\n')
    assert.not_matches('rows stay', said)
    local review = json.decode(p:says('deploy --dry-run --json ' .. edited, 0):match '%f[^\n%z]{[^\n]*').review
    assert.same({ true, 'User', { { map = 'users', rows = 1 } } }, { review.rows_read, review.rows[1].name, review.rows[1].maps })
    p:says('deploy --dry-run ' .. file { plans = 'gratis trial pro team max' }, 0, 'which no stored row uses', 'rows stay as version 1')
  end)

  it('warns if the numbers of a stored table are now under another key', function()
    local function plans(text)
      return ('local P = { %s } M.constants.P = P function M.commands.buy(ctx) ctx.db.users:put(2, { P.a }) end'):format(text)
    end
    start('', { version = 1, more = plans 'a = { price = { cents = 1 } }, b = { price = { cents = 2 } }' })
    p:says('call app.buy', 0)
    assert.equal('', warnings { more = plans 'a = { price = { cents = 2 } }, b = { price = { cents = 2 } }' })
    local moved = plans 'a = { price = { cents = 3 } }, b = { price = { cents = 2 } }, old = { price = { cents = 1 } }'
    assert.equal('numbers_moved', warnings { more = moved })
    local was = p:says('deploy --dry-run ' .. file { more = moved }, 6):match 'was = %b{}'
    assert.equal('', warnings { more = moved .. ' M.' .. was })
  end)

  it('warns of a shift behind a `was` that is left over', function()
    local was = 'M.was = { PLANS = PLANS }'
    start('', { version = 1, more = was })
    assert.equal('', warnings { plans = 'free test pro team max', more = was })
    assert.equal('left_over', warnings { plans = 'new free trial pro team max', more = was })
    p:says('deploy --dry-run ' .. file { plans = 'free trial pro max', more = was }, 6, 'the former PLANS[5] has taken')
  end)

  it('does not warn of an edit in place that gives a value the strings of another', function()
    local function stages(stage)
      return ([[local L = { a = { n = 1, stage = '%s' }, b = { n = 2, stage = 'live' } } M.constants.L, M.was = L, { L = L }
        function M.commands.use(ctx) ctx.db.users:put(2, { L.a }) end]]):format(stage)
    end
    start('', { version = 1, more = stages 'beta' })
    p:says('call app.use', 0)
    assert.equal('', warnings { more = stages 'live' })
  end)

  it('counts the rows that store a name which is gone', function()
    start()
    p:says('deploy --dry-run ' .. file { plans = 'free trial' }, 6, 'PLANS[4], in 1 row of users: this version does not declare it')
  end)

  it('lists what rows see among the changes of rows, however many there are', function()
    local function price(n) return ('PLANS[2].price = { a = #, b = #, c = #, d = #, e = #, net = # }'):gsub('#', n) end
    start('', { version = 1, more = price(1) })
    local said = p:says('deploy --dry-run ' .. file { more = price(2) }, 0, 'net: 1 -> 2')
    assert.not_matches('other changes', said)
  end)

  it('compares the class of a variable, and counts it only if it has a row', function()
    local function variable(k)
      return ([[local A = { k = %d } A.__index = A M.constants.A, M.classes.object, M.vars = A, A, { 'object' }
        function M.commands.set(ctx) ctx.state.object = setmetatable({}, A) end]]):format(k)
    end
    start('', { version = 1, more = variable(1) })
    p:says('deploy --dry-run ' .. file { more = variable(2) }, 0, 'which no stored row uses', 'A.k: 1 -> 2')
    p:says('call app.set', 0)
    p:says('deploy --dry-run ' .. file { more = variable(2) }, 0, 'class of object, in up to 1 row of vars: A.k: 1 -> 2')
  end)

  it('warns if a module of another name takes rows, and its version keeps a migrate from running', function()
    start('', { version = 3 })
    local other = "M.name = 'other' M.migrate = { [M.version] = function() end }"
    local function as_app(edits) return kinds('deploy --dry-run app=' .. file(edits)) end
    assert.equal('version', as_app { more = other })
    assert.equal('', as_app { more = other, version = 4 })
    assert.equal('', as_app { more = "M.name = 'other'" })
  end)

  it('warns if a variable with a row is dropped while another is added, and notes a plain removal', function()
    start('', { version = 1, more = "M.vars = { 'unset', last = 0 }" })
    assert.equal('renamed', warnings { more = "M.vars = { 'unset', serial = 0 }" })
    assert.equal('', warnings { more = 'M.vars = { last = 0, serial = 0 }' })
    local migrates = 'M.vars = { serial = 0 } M.migrate = { [2] = function(ctx) %s end }'
    assert.equal('renamed', warnings { more = migrates:format 'ctx.db.users:del(2)' })
    assert.equal('', warnings { more = migrates:format 'ctx.state.serial = 100' })
    p:says('deploy --dry-run ' .. file { more = "M.vars = { 'unset' }" }, 0, 'note: this version drops the variable last')
  end)

  it('warns only of names that rows store, and that `was` does not explain', function()
    start()
    assert.equal('', warnings { plans = 'gratis trial pro team' })
    p:says('deploy --dry-run ' .. file { plans = 'free test pro team' }, 6, 'for this deploy only was = { ["PLANS"] = PLANS }')
    p:says('deploy --dry-run ' .. file { plans = 'free trial team' }, 6, 'If PLANS[4] was renamed, add these entries to any others in was')
    assert.equal('dropped', warnings { plans = 'free trial' })
    assert.equal('replaced', warnings { plans = 'free \\255\\27 pro team' })
    assert.equal('', warnings { plans = 'free test pro team', more = 'M.was = { PLANS = PLANS }' })
    assert.equal('replaced', warnings { plans = 'free pro team max', more = "M.was = { ['PLANS[4]'] = PLANS[3] }" })
  end)

  it('proposes one `was` for a list, and says what a `was` does', function()
    start()
    assert.not_matches('for this deploy only', p:says('deploy --dry-run ' .. file { plans = 'free pro team max' }, 6, 'was = {'))
    local inserted = file { plans = 'free new trial pro team max', more = "M.was = { ['PLANS[2]'] = PLANS[3], ['PLANS[4]'] = PLANS[5] }" }
    assert.not_matches('the same as', p:says('deploy ' .. inserted, 0, 'rows that store PLANS[2] get PLANS[3]'))
  end)

  it('warns if a map loses its class', function()
    start()
    assert.equal('class', warnings { classes = '' })
  end)

  it('tells a replaced class without a name from an edited one', function()
    local classes = 'local A, B = { f = function() return %d end }, { g = function() end } A.__index, B.__index = A, B M.classes.users = %s'
    start('', { version = 1, more = classes:format(1, 'A') })
    assert.equal('class', warnings { more = classes:format(1, 'B') })
    assert.equal('', warnings { more = classes:format(2, 'A') })
    assert.equal('', warnings { more = classes:format(2, 'A M.constants.A = A') })
    p:says('deploy --dry-run ' .. file { more = 'M.migrate = { [M.version] = function() end }' }, 6, 'Check that the migrate')
  end)

  it('leaves a dropped name to the cluster if a migrate runs', function()
    start('', { version = 1, classes = '' })
    local function deploy(body)
      return 'deploy ' .. file { plans = 'free trial', classes = '', more = ('M.migrate = { [M.version] = function(ctx) \z
        %s end }'):format(body) }
    end
    p:says(deploy '', 6, 'a row uses the constant PLANS[4]')
    p:says(deploy 'ctx.db.users:put(1, {})', 0, 'note: rows store PLANS[4]')
  end)

  it('shows long numbers in full, and upvalues by name', function()
    local rate = 'local rate = 0.1 function User.fee() return rate end User.id = 1234567890123456'
    start('', { version = 1, more = rate })
    p:says('deploy --dry-run ' .. file { more = rate:gsub('0%.1', '0.2'):gsub('6$', '7') }, 0,
      'User.fee.(upvalue rate): 0.1 -> 0.2\n', 'User.id: 1234567890123456 -> 1234567890123457')
    assert.not_matches('changes', p:says('deploy --dry-run ' .. file { more = rate:gsub('rate', 'share') }, 0))
  end)

  it('turns an error in one check into a warning, and runs the others', function()
    p:says('run ' .. p:write('broken.lua', [[
      local deploy = require 'internal.deploy'
      function deploy.skipped_versions() error('broken', 0) end
      require 'internal.review_calls'.check = function(review) review:warn('call', 'later') end
      for _, warning in ipairs(require 'internal.review'.of({}, { hash = 'a' }, { hash = 'b' }).warnings) do
        print(warning.kind, warning.text)
      end]]), 0, 'unknown\ta part of the review failed (broken)', 'call\tlater')
  end)

  it('works with the rights to one service, and assumes the worst if it may not read the rows', function()
    start()
    local edited = file { plans = 'free test pro team' }
    for role, text in pairs { deploy = 'replaced: rows store PLANS[2]', read = 'replaced: rows may store PLANS[2]' } do
      local token = p:says(('token add %s --role app=%s'):format(role, role), 0):match '%f[^\n%z](%S+)\n'
      local status, said = p:run('deploy --dry-run ' .. edited, 'TIDELOCK_TOKEN=' .. token .. ' ')
      assert.equal(6, status, said)
      assert.matches(text, said, 1, true)
    end
  end)

  it('notes once when next stops converting the rows of a service that was deployed under runtime 6', function()
    if not recorded.open(p, '0.11.0/held6') then return pending(recorded.NO_NAMESPACE) end
    p:start(1, '.')
    p:ready()
    p:wait('the runtime has risen', function() return tonumber(p:says('limits runtime', 0):match '%d+') > 6 end)
    local _, agenda = P.sh 'cat spec/fixtures/0.7.0/agenda.lua'
    local function deploy(version) return 'deploy ' .. p:write('agenda.lua', (agenda:gsub('= VERSION,', '= ' .. version .. ','))) end
    p:says(deploy(2), 0, 'note: from this deploy on, a table of 32')
    assert.not_matches('from this deploy on', p:says(deploy(3), 0))
  end)

  -- Reviews a deploy with a client that only says under which runtime the old version was deployed.
  local function review_under(runtime, old, new)
    local script = p:write('rules.lua', [[
      local deploy, wire = require 'internal.deploy', require 'tidelock.wire'
      local client = { raw = function(_, _, args) return args == wire.pack { 'app', 'runtime' } and wire.pack(tonumber(arg[1])) or nil end }
      local reviewed = require 'internal.review'.of(client, assert(deploy.build(arg[2])), assert(deploy.build(arg[3])))
      for _, warning in ipairs(reviewed.warnings) do print(warning.kind, warning.text) end
      for _, note in ipairs(reviewed.notes) do print('note', note) end]])
    return p:says(('run %s %d %s %s'):format(script, runtime, old, new), 0)
  end

  it('notes next only if the stored code is of edition 2 and reads that global', function()
    local function review(edition, body)
      local text = "return { name = 'app', version = %d, %s commands = { run = function(_, t) return %s end } }"
      return review_under(6, p:write('old.lua', text:format(1, edition == 2 and 'edition = 2,' or '', body)),
        p:write('new.lua', text:format(2, '', body)))
    end
    assert.matches('^note\tfrom this deploy on', review(2, 'next(t)'))
    assert.equal('', review(1, 'next(t)'))
    assert.equal('', review(2, 't.next'))
  end)

  it('warns when filters and on_expire begin to see the class', function()
    local old, with_default = p:path 'old.lua', { defaults = "owner = 'nobody'" }
    assert(os.rename(file { version = 1 }, old))
    assert.equal('', review_under(5, old, file {}))
    assert.matches('^class_rule', review_under(5, old, file { more = 'function M.on_expire() end' }))
    assert.matches('^class_rule\tfrom this deploy on.*rawget.*setmetatable%(row, nil%)', review_under(5, old, file(with_default)))
    assert.equal('', review_under(6, old, file(with_default)))
  end)
end)
