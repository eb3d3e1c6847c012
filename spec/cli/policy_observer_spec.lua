-- test.policy, h:input, and what `check` finds with faults of disks.
local P, sh = require 'spec.support.processes', require 'spec.support.sh'

local BIN = select(2, sh('realpath ' .. P.BIN)):gsub('%s', '')

describe('a policy on simulated nodes', function()
  local p
  before_each(function() p = P.new(0) end)
  after_each(function() p:close() end)

  local function run(words) return sh(('cd %s && %s %s 2>&1'):format(p.dir, BIN, words)) end

  local function has(said, text) assert.truthy(said:find(text, 1, true), said) end

  local function write_policy(review, fields)
    p:write('p.lua', ([[return { name = 'p', every = '1s', %s admit = function() return true end,
      review = function(_, view) %s end }]]):format(fields or '', review))
  end

  local function passes(body)
    p:write('p_spec.lua', ([[
      local test = require 'tidelock.test'
      local function raises(text, ...) assert.matches(text, tostring(select(2, pcall(...))), 1, true) end
      it('passes', function()
        local h = test.policy 'p.lua'
        local function seen(id) return h:status().members[id] end
        %s
      end)]]):format(body))
    local status, said = run 'test p_spec.lua'
    assert.equal(0, status, said)
    return said
  end

  it('sees only a large lag, and a voter stays caught up', function()
    write_policy ''
    passes [[
      h:lag(3, 600)
      h:advance(15000)
      assert.is_true(seen(3).lag < 10)
      h:lag(3, 1500)
      h:advance(1000)
      assert.same({ true, true, 0, false }, { seen(3).lag > 1024, seen(3).caught_up, seen(3).silent_ms, seen(3).slow })
      assert.is_false(seen(h:join { lag = 10 }).caught_up)]]
  end)

  it('sees full and slow disks, parked nodes, and their repair', function()
    write_policy ''
    passes [[
      h:join {}
      h:join {}
      h:fill_disk(3)
      h:slow_disk(4, 300)
      h:park(5)
      h:advance(30000)
      assert.same({ true, 0, true, true }, { seen(3).full, seen(3).silent_ms, seen(4).slow, seen(5).parked })
      h:fill_disk(3, false)
      h:slow_disk(4, 0)
      h:resume(5)
      h:advance(10000)
      assert.same({ false, false, false }, { seen(3).full, seen(4).slow, seen(5).parked })]]
  end)

  it('admits a wiped node only after its removal', function()
    write_policy ''
    passes [[
      h:wipe(3)
      h:resume(3)
      h:advance(5000)
      assert.is_true(seen(3).silent_ms > 4000)
      assert.equal('EXISTS', select(2, h:join { id = 3 }).code)
      assert(h:request { op = 'remove', id = 3 })
      assert(h:join { id = 3 })
      assert(h:request { op = 'promote', id = 3 })
      assert.same({ 1, 2, 3 }, h:voters())]]
  end)

  it('gets its input', function()
    write_policy("if view.members[view.input.cordon].role == 'voter' then return { op = 'demote', id = view.input.cordon } end",
      "input = 'ops.wishes',")
    passes [[
      assert.equal('DENIED', select(2, h:join {}).code)
      raises('input: a query cannot return this value', h.input, h, { [2] = true })
      h:input { cordon = 3 }
      h:advance(2000)
      assert.same({ { op = 'demote', id = 3 } }, h:decisions())
      h:input(nil, 'out of order')
      h:advance(2000)
      assert.matches('out of order', h:status().input_error)]]
    local status, said = run 'check --strict p.lua'
    assert.equal(0, status, said)
    has(said, 'note: p.lua: check tried no outages, because it has no answer of ops.wishes')
  end)

  it('starts with the zones of seven founders, at the given time', function()
    write_policy ''
    passes [[
      local nodes = {}
      for id = 1, 7 do nodes[id] = { zone = 'z' .. id, tags = { disk = 'ssd' } } end
      h = test.policy('p.lua', { nodes = nodes, now = 1000000 })
      assert.same({ 'z7', 'ssd' }, { seen(7).zone, seen(7).tags.disk })
      assert.near(1000000, h:now(), 120000)]]
  end)

  it('sees full disks in the copy that a deploy tries it on', function()
    write_policy "if view.members[3].full and view.members[3].role == 'voter' then return { op = 'demote', id = 3 } end"
    passes [[
      seen(3).full = true
      local bundle = require 'tidelock.node'.bundle('', 'p.lua', 'policy')
      local copy = require 'tools.test.policy_host'.of_members(bundle, h:status().members, { runtime = 7 }, h:now())
      copy:advance(1000)
      assert.same({ 1, 2 }, copy:voters())]]
  end)

  it('reports failures and misuse', function()
    write_policy 'if view.voters_up < 3 then return {} end'
    passes [[
      raises('always runs simulated nodes; remove it', test.policy, 'p.lua', { observer = 'node' })
      raises('from 1 to 7', test.policy, 'p.lua', { nodes = 8 })
      raises('from 1 to 7', h.join, h, { id = 8 })
      raises('node 2 has data', h.join, h, { id = 2 })
      raises('node 1 leads', h.lag, h, 1, 10)
      raises('node 5 was never a member', h.fill_disk, h, 5)
      raises('the policy has no input', h.input, h, {})
      h:silence(2)
      raises('return nil instead of an empty list', h.advance, h, 3000)]]
    has(select(2, run 'check p.lua'), 'return nil instead of an empty list')
  end)

  it('fails check for a fault of a disk only if it reads a new field', function()
    local review = "local costs = { slow = 500 } for _, m in ipairs(view.members) do if m.role == 'voter' and %s then error 'no' end end"
    write_policy(review:format 'm.lag > costs.slow')
    local status, said = run 'check --strict p.lua'
    assert.equal(0, status, said)
    has(said, 'note: p.lua: with a full voter, the policy failed')
    write_policy(review:format 'm.full')
    status, said = run 'check p.lua'
    assert.equal(1, status, said)
    has(said, 'the disk of node 2 fills up')
  end)

  it('does not take a tag for a new field', function()
    for _, tags in ipairs { 'm.tags', 'tags' } do
      write_policy((([[for _, m in ipairs(view.members) do
        local tags = m.tags
        if m.role == 'voter' and m.lag > 500 then error(TAGS.slow or TAGS.role or 'no') end
      end]]):gsub('TAGS', tags)))
      local status, said = run 'check --strict p.lua'
      assert.equal(0, status, said)
      has(said, 'note: p.lua: with a full voter')
    end
  end)

  it('reads its input during a wait, and keeps the wait while no majority has space', function()
    write_policy("return { wait = math.max(view.input - view.now, 100), why = view.now < view.input and 'early' or 'due' }",
      "input = 'ops.wishes',")
    passes [[
      h:input(h:now() + 3600000)
      h:advance(2000)
      h:input(h:now() + 30000)
      h:advance(2000)
      assert.is_true(h:status().waiting['until'] < h:now() + 30000)
      h:fill_disk(2)
      h:fill_disk(3)
      h:advance(35000)
      assert.equal('due', h:status().waiting.why)]]
  end)

  it('sees a spare get space beside a flapping voter', function()
    p:write('p.lua', "return require 'tidelock.policy'.autopilot {}")
    passes [[
      h:join {}
      for id = 2, 4 do h:fill_disk(id) end
      h:advance(5000)
      for _ = 1, 9 do
        h:silence(3)
        h:advance(2500)
        h:resume(3)
        h:advance(2000)
      end
      h:fill_disk(4, false)
      h:advance(20000)
      assert.equal('voter', seen(4).role)]]
  end)

  it('from the template replaces a dead voter beside a full one', function()
    assert.equal(0, (run 'new p --policy'))
    passes [[
      h = test.policy('p.lua', { nodes = { { zone = 'a' }, { zone = 'b' }, { zone = 'c' } } })
      assert(h:join { zone = 'c' })
      h:fill_disk(2)
      h:advance(1000)
      h:silence(3)
      h:advance(40000)
      assert.same({ 1, 2, 4 }, h:voters())]]
  end)

  it('may wrap autopilot with a state of its own, and without a ctx', function()
    p:write('p.lua', [[local pilot = require 'tidelock.policy'.autopilot {}
      return { name = 'p', state = pilot.state or { seen = 'map' }, admit = pilot.admit,
        observe = function(ctx, event) ctx.db.seen:put(event.id, 1) end,
        review = function(_, view) return pilot.review(nil, view) end }]])
    local status, said = run 'check p.lua'
    assert.equal(0, status, said)
  end)

  -- Each outage strikes one founder, for much less or much more time than the policy waits, so that timing decides nothing.
  local function outages(seed)
    local function draw(count)
      seed = seed * 48271 % 2147483647
      return math.floor(seed / 7) % count + 1
    end
    local founders, list = { 1, 2, 3 }, {}
    while founders[1] do
      local at, is_long = draw(#founders), draw(2) == 1
      local fault = is_long and ({ 'dead', 'full', 'wiped' })[draw(3)] or ({ 'restart', 'shutdown' })[draw(2)]
      table.insert(list, ('{ fault = %q, id = %d }'):format(fault, founders[at]))
      if is_long then table.remove(founders, at) end
    end
    return table.concat(list, ', ')
  end

  local PLAY = [[
    local up = { true, true, true, true, true, true }
    for _, outage in ipairs { %s } do
      local fault, id = outage.fault, outage.id
      if fault == 'full' then fill(id) else kill(id) end
      if fault == 'wiped' then wipe(id) end
      pass(3000)
      if fault == 'shutdown' then
        for other = 1, 6 do if up[other] and other ~= id then kill(other) end end
        pass(30000)
        for other = 1, 6 do if up[other] and other ~= id then start(other) end end
        pass(3000)
      end
      up[id] = fault == 'restart' or fault == 'shutdown'
      if up[id] then start(id) end
      pass(up[id] and 3000 or 20000)
      local reasons = {}
      for i, decision in ipairs(decisions()) do reasons[i] = decision.why end
      print(('<%%s %%d: %%s>'):format(fault, id, table.concat(reasons, ', ')))
    end]]

  for seed = 1, tonumber(os.getenv 'SEEDS') or 3 do
    it('decides as in a script, with the outages of seed ' .. seed, function()
      write_policy [[
        for _, m in ipairs(view.members) do
          if m.id <= 3 and (m.full or m.silent_ms > 12000) then
            for _, spare in ipairs(view.members) do
              if spare.id == m.id + 3 and spare.steady_ms > 0 then
                return { op = 'replace', id = m.id, with = spare.id, why = m.id .. (m.full and ' is full' or ' is dead') }
              end
            end
          end
        end]]
      local play = PLAY:format(outages(seed))
      local in_host = passes([[
        for _ = 4, 6 do assert(h:join {}) end
        local function bound(name) return function(value) return h[name](h, value) end end
        local kill, start, fill, wipe = bound 'silence', bound 'resume', bound 'fill_disk', bound 'wipe'
        local pass, decisions = bound 'advance', bound 'decisions'
        ]] .. play)
      p:write('n.lua', "return { name = 'n', version = 1, commands = { touch = function() end } }")
      p:write('script.lua', [[
        local c = require 'tidelock.cluster' { nodes = 6, founders = 3, machine = 'n.lua', policy = 'p.lua' }
        c:wait_leader()
        local function start(id) c:node(id):start() end
        for id = 4, 6 do start(id) end
        c:sleep(5000)
        local function bound(name) return function(value) return c[name](c, value) end end
        local kill, fill, wipe, pass = bound 'kill', bound 'fill_disk', bound 'wipe', bound 'sleep'
        local function decisions()
          local list = {}
          for _, line in ipairs(assert(c:query 'tidelock.members_history')) do
            if line.by == 'policy' then table.insert(list, line) end
          end
          return list
        end
        ]] .. play)
      local status, in_script = run(('run --mode sim --seed %d script.lua'):format(seed))
      assert.equal(0, status, in_script)
      local function story(said) return (said:gsub('[^<]*(%b<>)[^<]*', '%1\n')) end
      assert.equal(story(in_script), story(in_host))
      assert.matches(': %d is %l+, %d is %l+, %d is %l+>\n$', story(in_host))
    end)
  end
end)
