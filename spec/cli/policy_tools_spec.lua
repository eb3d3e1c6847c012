-- `tidelock new`, `test` and `check` for membership policies.
local sh = require 'spec.support.sh'

local ROOT = select(2, sh 'pwd'):gsub('\n', '')
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release'):gsub('^[^/]', ROOT .. '/%0') .. '/tidelock'

describe('a membership policy', function()
  local dir
  before_each(function() dir = select(2, sh 'mktemp -d'):gsub('\n', '') end)
  after_each(function() sh('rm -rf ' .. dir) end)

  local function run(words) return sh(('cd %s && %s %s 2>&1'):format(dir, BIN, words)) end

  local function write(name, text)
    local file = assert(io.open(dir .. '/' .. name, 'w'))
    file:write(text)
    file:close()
  end

  local function has(said, text) assert.truthy(said:find(text, 1, true), said) end

  -- A policy whose review runs `body` for each member m.
  local function for_each(body, more)
    return ("return { name = 'p', %s review = function(ctx, view) for _, m in ipairs(view.members) do %s end end }"):format(more or '', body)
  end

  it('is written by new, with a spec that passes, and passes check', function()
    local status, said = run 'new mine --policy'
    assert.equal(0, status, said)
    assert.equal('mine.lua\nmine_spec.lua\ntidelock_types.lua\n', (select(2, sh('ls ' .. dir))))
    status, said = run 'test'
    assert.equal(0, status, said)
    has(said, '3 passed')
    assert.falsy(said:find 'decided by', said)
    assert.same({ 0, '' }, { run 'check --strict mine.lua' })
    assert.equal(6, (run 'new mine --policy'))
    assert.equal(2, (run 'new other --policy --web'))
  end)

  it('may not drop a silent voter of three; its review is undone, and it continues', function()
    for _, op in ipairs { 'remove', 'demote' } do
      local body = ([[if view.members[4] and view.members[4].id == 7 and view.members[4].caught_up then
          return { op = 'replace', id = 2, with = 7 }
        end
        if m.role == 'voter' and m.silent_ms > 5000 and ctx.db.asked:add(m.id, 1) == 1 then return { op = %q, id = m.id } end]]):format(op)
      local fields = "every = '1s', state = { asked = 'map' }, admit = function() return true end,"
      write('two.lua', for_each(body, fields))
      write('p_spec.lua', [[
        local function after_outage(file, nodes)
          local h = require 'tidelock.test'.policy(file, { nodes = nodes })
          h:silence(2)
          h:advance(20000)
          return h
        end
        it('refuses', function()
          assert.same({ 1, 3, 4 }, after_outage('two.lua', 4):voters())
          local h = after_outage('two.lua', 3)
          assert.same({ 1, 2, 3 }, h:voters())
          assert.truthy(h:status().waiting.why:find ' 2 is refused, because that voter is silent')
          assert(h:join { id = 7 })
          h:advance(2000)
          assert.same({ 1, 3, 7 }, h:voters())
        end)]])
      local status, said = run 'test'
      assert.equal(0, status, said)
    end
  end)

  it('runs in a host that elects leaders, stops without a majority, and reports failures and misuse', function()
    write('p.lua', for_each "if m.parked then return { op = 'remove', id = 9 } end")
    write('p_spec.lua', [[
      local test = require 'tidelock.test'
      local function raises(text, f) assert.truthy(tostring(select(2, pcall(f))):find(text, 1, true)) end
      it('elects', function()
        local h = test.policy('p.lua', { nodes = { { priority = 9 }, {}, { priority = 5 } } })
        h:silence(1)
        assert.is_nil(h:leader())
        h:advance(10000)
        assert.equal(3, h:leader())
        h:silence(2)
        h:advance(5000)
        assert.equal('NO_LEADER', select(2, h:request { op = 'remove', id = 1 }).code)
        h:resume(1, 2)
        h:advance(10000)
        assert(h:request { op = 'demote', id = 3 })
        assert.same({ { 1, 2 }, { 3 } }, { h:voters(), h:learners() })
      end)
      it('fails', function()
        raises('the policy failed: review asks', function() test.policy('p.lua'):park(2) end)
        local h = test.policy('p.lua', { may_fail = true })
        assert.is_nil(h:failure())
        h:park(2)
        assert.truthy(h:failure():find 'node 9 is no member')
      end)
      it('refuses misuse', function()
        raises('use test.policy', function() test.host 'p.lua' end)
        raises("no field 'zones'", function() test.policy('p.lua'):join { zones = 'a' } end)
        raises('node 7 was never a member', function() test.policy('p.lua'):silence(7) end)
        raises('check their zones and tags', function() test.policy('p.lua', { nodes = { { tags = { disk = true } } } }) end)
      end)]])
    local status, said = run 'test'
    assert.equal(0, status, said)
    has(said, '3 passed')
  end)

  it('passes check --strict if it is built in', function()
    write('manual.lua', "return require 'tidelock.policy'.manual")
    write('zones.lua', "return require 'tidelock.policy'.zones { target = 5, leader = 'berlin' }")
    assert.same({ 0, '' }, { run 'check --strict manual.lua zones.lua' })
  end)

  it('passes check --strict if it calls the review of autopilot, and declares no maps', function()
    write('p.lua', [[local pilot = require 'tidelock.policy'.autopilot {}
      return { name = 'p', review = function(ctx, view) return pilot.review(ctx, view) end }]])
    assert.same({ 0, '' }, { run 'check --strict p.lua' })
  end)

  for title, case in pairs {
    ['promotes a learner that lags'] = { "if m.role == 'learner' then return { op = 'promote', id = m.id } end",
      'with a healthy cluster, the policy failed', 'node 4 joins in zone a' },
    ['assumes a spare'] = { "if m.silent_ms > 600000 then return { op = 'replace', id = m.id, with = view.members[4].id } end",
      'the policy failed', 'falls silent', more = 'every = "1s",' },
    ['fails only in a zone that it names'] = { "if m.zone == 'oslo' and m.silent_ms > 0 then error 'no' end",
      'with a lost zone, the policy failed', '3 in zone oslo' },
  } do
    it('fails check with a counterexample if it ' .. title, function()
      write('p.lua', for_each(case[1], case.more))
      local status, said = run 'check p.lua'
      assert.equal(1, status, said)
      has(said, case[2])
      has(said, case[3])
    end)
  end

  for title, case in pairs {
    ['removes healthy voters'] = { "if m.silent_ms and not m.is_leader then return { op = 'remove', id = m.id } end",
      'tolerate fewer failures: it leaves the voters { 1 }' },
    ['is refused the removal of a dead voter'] = { [[if m.role == 'voter' and m.silent_ms > 60000 and #view.members == 3 then
      return { op = 'remove', id = m.id } end]], 'is refused, because that voter is silent', more = "every = '1s'," },
    ['crowds one zone'] = { "if m.id == 4 and m.role == 'learner' and m.caught_up then return { op = 'promote', id = 4 } end",
      'no longer survives the loss of zone a' },
    ['counts in seconds'] = { "if m.role == 'learner' and m.silent_ms > 3600 then return { op = 'remove', id = m.id } end",
      'removes a spare that has only restarted', more = 'every = "1s",' },
    ['always transfers'] = { "if m.role == 'voter' and not m.is_leader then return { op = 'transfer', id = m.id } end", 'never settles;' },
    ['follows each flap'] = { [[local voters = 0
      for _, other in ipairs(view.members) do voters = voters + (other.role == 'voter' and 1 or 0) end
      if voters > 3 and m.role == 'voter' and m.silent_ms > 0 then return { op = 'demote', id = m.id } end
      if m.role == 'learner' and m.steady_ms > 0 then return { op = 'promote', id = m.id } end]],
      'never settles while a node flaps', more = 'every = "500ms",' },
  } do
    it('gets a warning, and fails check --strict, if it ' .. title, function()
      write('p.lua', for_each(case[1], case.more))
      local status, said = run 'check --strict p.lua'
      assert.equal(1, status, said)
      has(said, 'warning: p.lua: ')
      has(said, case[2])
      if title == 'crowds one zone' then assert.same({ 0, said }, { run 'check p.lua' }) end
    end)
  end

  it('gets a warning if admit refuses every operator without a reason', function()
    write('p.lua', "return { name = 'p', admit = function() end }")
    local status, said = run 'check --strict p.lua'
    assert.equal(1, status, said)
    has(said, 'admit refuses every request of an operator')
    write('p.lua', "return { name = 'p', admit = function(_, _, change) return change.op ~= 'remove' end }")
    assert.same({ 0, '' }, { run 'check --strict p.lua' })
  end)

  it('gets a note if review never decides', function()
    write('p.lua', for_each "if m.role == 'voters' then return { op = 'remove', id = m.id } end")
    local status, said = run 'check --strict p.lua'
    assert.equal(0, status, said)
    has(said, 'note: p.lua: review changed no member')
  end)
end)
