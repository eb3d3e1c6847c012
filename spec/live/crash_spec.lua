-- A node that crashes while it applies an entry comes up parked before it, and its messages lead the operator out.
local P = require 'spec.support.processes'
local crashing = require 'spec.support.crashing'

local SERVICE = [[
local m = { name = 'm', version = %d, state = { rows = 'map' }, commands = {}, queries = {}, timers = {} }
local function crash(how) math.frexp(666000 + how) end
function m.commands.add(ctx, key) return ctx.db.rows:add(key, 1) end
function m.commands.bad(ctx, how) ctx.db.rows:add('bad', 1) crash(how) end
function m.queries.get(ctx, key) return ctx.db.rows:get(key) or 0 end
function m.queries.bad_query() crash(1) end
%s
return m]]

describe('a crash', function()
  local p, mutant

  local function service(version, more) return p:write('m.lua', SERVICE:format(version, more or '')) end
  local function succeeds(words) return p:says(words .. ' --timeout 60000', 0) end
  local function get(key) return tonumber(succeeds('query m.get ' .. key)) end
  local function has_ended(id) return P.sh('test -s ' .. p.pids[id].ended) == 0 end
  local function await_end(id) p:wait('the node ends', function() return has_ended(id) end) end

  local function start(id, binary, words)
    p:stop(id, 'KILL')
    p.binary = binary or mutant
    p:start(id, 'n' .. id, words)
    p.binary = P.BIN
  end

  -- The first `healthy` nodes run without the bug.
  local function form(size, more, healthy)
    p = P.new(size)
    mutant = crashing(p)
    -- The calls that a first start generates would crash too.
    local words = ('--accept check@1 --machine %s --cluster %s'):format(service(1, more), p.line)
    for id = 1, size do start(id, id <= (healthy or 0) and P.BIN, words) end
    p:ready()
    succeeds 'call m.add kept'
  end

  -- Restarts nodes as a supervisor would, until all run and status matches. -> the capture
  local function await_status(pattern)
    local found
    p:wait(pattern, function()
      for id in ipairs(p.ports) do if has_ended(id) then start(id) end end
      local said = select(2, p:run 'status')
      found = not said:find 'does not answer' and not said:find 'starting' and said:match(pattern)
      return found
    end)
    return found
  end

  -- Sends a request whose client has gone before the node returns, so that it is sent once.
  local function provoke(words)
    p:background(words .. ' --timeout 60000', 'client')
    p:wait('a node ends', function()
      for id in ipairs(p.ports) do if has_ended(id) then return true end end
    end)
    local status = p:path 'client.status'
    p:wait('the client ends', function() return P.sh(('test -e %s || ! kill -KILL -%d 2> /dev/null'):format(status, p.begun[status])) == 0 end)
  end

  local function skip(what, option)
    local at = await_status 'tidelock skip (%d+)'
    p:says('status', 3, 'PARKED at entry ' .. at, ('parked at entry %s: it crashed in %s'):format(at, what))
    p:wait('the skip', function() return p:run('skip ' .. at .. (option or '')) == 0 or not select(2, p:run 'status'):find 'PARKED' end)
    p:ready()
  end

  after_each(function() p:close() end)

  it('of any kind parks a single node until the entry is skipped', function()
    form(1)
    for how, signal in ipairs { 11, 6, 11, 4, 8, 7 } do
      provoke('call m.bad ' .. how)
      assert.equal(128 + signal, tonumber(p:read 'n1.ended'))
      skip 'm.bad'
    end
    start(1)
    assert.same({ 1, 0 }, { get 'kept', get 'bad' })
  end)

  it('ends each of three nodes once, and loses only that entry', function()
    form(3)
    provoke 'call m.bad 1'
    local at = await_status 'tidelock skip (%d+)'
    assert.matches('tidelock skip ' .. at, (select(2, p:run 'doctor')))
    for id = 1, 3 do start(id) end
    skip 'm.bad'
    succeeds('deploy ' .. service(2, 'function m.commands.bad() end -- check: as it is'))
    succeeds 'call m.bad 1'
    assert.same({ 1, 0 }, { get 'kept', get 'bad' })
    for id = 1, 3 do
      local log = p:read(('n%d.log'):format(id))
      assert.equal(1, select(2, log:gsub('crashed while applying an entry; start it again', '')))
      assert.matches('it crashed in m.bad[^\n]*tidelock skip ' .. at, log)
    end
  end)

  it('in a recurring timer leaves time for a deploy, and the other timers run', function()
    local timers = [[
      function m.commands.arm(ctx) ctx.after(0, 'once', 'armed') ctx.after(300, 'once', 'later') end
      function m.timers.once(ctx, key) ctx.db.rows:add(key, 1) end
      m.timers.tick = { every = '100ms', run = function(ctx) if ctx.db.rows:has 'armed' then %s end end }]]
    form(3, timers:format 'crash(1)')
    provoke 'call m.arm'
    skip 'the timer m.tick'
    succeeds('deploy ' .. service(2, timers:format "ctx.db.rows:add('ticks', 1)"))
    p:wait('timers run again', function() return get 'ticks' > 3 end)
    assert.same({ 1, 1 }, { get 'armed', get 'later' })
  end)

  it('in many timers of one entry takes a skip for each, or one for all', function()
    form(1, 'function m.commands.arm(ctx) for _ = 1, 20 do ctx.after(0, "bad") end end function m.timers.bad() crash(1) end')
    provoke 'call m.arm'
    provoke('skip ' .. await_status 'tidelock skip (%d+)')
    skip('the timer m.bad', ' --all')
    assert.equal(1, get 'kept')
  end)

  it('in a deploy leaves the old version after the skip', function()
    form(1)
    for _, case in ipairs {
      { 'the deploy of m', 'crash(1)' },
      { 'the migration of m', "m.migrate = { [m.version] = function(ctx) \z
        if ctx.db.rows:add('bad', 1) < 3 then return 'more' end crash(1) end }" },
    } do
      provoke('deploy ' .. service(2, case[2]))
      skip(case[1])
      assert.same({ 1, 0 }, { get 'kept', get 'bad' })
    end
    succeeds('deploy ' .. service(2))
  end)

  it('of one node in three is repaired by a rebuild, which lasts', function()
    form(3, nil, 2)
    provoke 'call m.bad 1'
    await_status 'tidelock rebuild 3'
    succeeds 'rebuild 3'
    p:wait('its own snapshot', function() return P.sh(('ls %s | grep -q "^snapshot-[0-9]"'):format(p:path 'n3')) == 0 end)
    start(3)
    p:ready()
    assert.equal(1, get('bad --to 127.0.0.1:' .. p.ports[3]))
  end)

  it('at a sealed entry allows no skip, but a retry with another binary or without the note', function()
    form(1, nil, 1)
    succeeds 'call m.bad 1'
    p:sealed()
    start(1)
    local at = await_status 'PARKED at entry (%d+)'
    p:says('skip --timeout 60000 ' .. at, 6, 'a majority has applied this entry')
    P.sh(('cp %s %s && touch -t 200101010000 %s'):format(P.BIN, p:path 'fixed', p:path 'fixed'))
    start(1, p:path 'fixed')
    assert.equal(1, get 'bad')
    assert(os.remove(p:path 'n1/crashed-at'))
    start(1, P.BIN)
    assert.equal(1, get 'bad')
  end)

  it('in a query, or by a signal from outside, parks nothing', function()
    form(1)
    provoke 'query m.bad_query'
    for i, signal in ipairs { 'KILL', 'SEGV', 'ABRT' } do
      p:write('n1.log', '')
      start(1)
      if i == 1 then p:background('call m.bad 7 --timeout 60000', 'client') end
      p:wait('the entry is being applied', function() return p:read('n1.log'):find 'thread %d+ hangs' end)
      P.sh(('kill -%s %s'):format(signal, p:read('n1.log'):match 'thread (%d+) hangs'))
      await_end(1)
    end
    start(1, P.BIN)
    assert.equal(1, get 'bad')
  end)
end)
