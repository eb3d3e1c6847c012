-- `tidelock why`, and the past that it reads, with real nodes. why_model.lua holds it against a model.
local P, seeds = require 'spec.support.processes', require 'spec.support.seeds'

local p

local SHOP = [[
local shop = { name = 'shop', version = 1, state = { stock = 'map', old = 'map' }, commands = {}, timers = {} }
function shop.commands.put(ctx, k, v) ctx.db.stock:put(k, v) end
function shop.commands.relay(ctx, k)
  ctx.call('kv.set', k, 'relayed')
end
function shop.commands.fill(ctx, n) for i = 1, n do ctx.db.old:put(i, i) end end -- check: as it is
function shop.commands.burst(ctx) ctx.db.stock:put('a', 'burst') math.frexp(666001) end
function shop.commands.pad() end
--MORE
return shop
]]

local function start(words)
  p:start(1, 'n', ('--cluster %s --machine examples/kv.lua --machine %s %s'):format(p.line, p:write('shop.lua', SHOP), words or ''))
  p:ready()
end

local function version(number, more) return p:write('shop.lua', (SHOP:gsub('version = 1', 'version = ' .. number):gsub('%-%-MORE', more))) end
local function lua(code) return p:says('run ' .. p:write('script.lua', "local c = require 'tidelock.client'.new()\n" .. code), 0) end
local function kept() return select(2, P.sh(('cd %s && ls | grep ^past-'):format(p:path 'n'))) end

-- Fills a file of the log, and has a snapshot give it back.
local function cut_log() lua "for _ = 1, 20 do c:call('shop.pad', ('x'):rep(900000)) end assert(c:snapshot())" end

before_each(function() p = P.new(1) end)
after_each(function() p:close() end)

describe('tidelock why', function()
  it('says what a plain model says of the history of a row', function()
    local said = p:says(('run spec/live/why_model.lua 1 %d 300'):format(seeds.some(1)), 0, 'writes as the model has them')
    assert.is_true(tonumber(said:match '(%d+) writes') > 30 and tonumber(said:match 'after entry (%d+)') > 0, said)
  end)

  it('shows cause, caller, line, and the row before and after; and says what is wrong with a question', function()
    start()
    p:says([[call shop.put '["berlin",7]' '"\u001b[2J"']], 0)
    p:says('call shop.relay 4711 --text --session ' .. p:says('call tidelock.session_open 30000', 0):match '%S+' .. ' --seq 5', 0)
    p:sealed()
    local said = p:says('why shop.stock berlin 7', 0, '  cause   shop.put ["berlin",7] ', '  before  no row\n  after   "\\u001b[2J"',
      '  line    shop.lua:2  function shop.commands.put(', '1 change in entries 1 to ', 'node 1 has the past from entry 1 on',
      "the cluster's digest")
    assert.equal(said, p:says([[why shop.stock '["berlin",7]']], 0))
    p:says('why kv.rows 4711', 0, ', seq 5\n  cause   shop.relay "4711"\n  key     "4711"\n  line    kv.lua:', '  from    ', 'shop.lua:4\n')
    local put = tonumber(said:match 'entry (%d+)')
    p:says('why kv.rows 4711 --before ' .. put, 5, ('no change in entries 1 to %d; there is no such row'):format(put - 1))
    p:says('why kv.rows 4711 --before "1d ago"', 5, 'is too long ago: the past begins at ')
    p:says('why kv.rows 4711 --before noon', 2, '--before noon is no moment')
    p:says('why kv.rowz 4711', 5, 'there is no map kv.rowz; did you mean kv.rows?')
    p:says('why kv.rows', 2, 'why takes a map and a key')
    p:says('why kv.rows null', 2, 'not null')
    p:says('why kv.rows a --data ' .. p.dir, 1, 'no log is here')
    p:says('call tidelock.past_log 0 1', 2, 'BAD_ARGS')
    p:says('call tidelock.past_snapshot 3 0 1', 5, 'NOT_FOUND')
  end)

  it('warns if its node has no leader, and so does `at`', function()
    p:close()
    p = P.new(2)
    for id = 1, 2 do p:start(id, 'n' .. id, '--machine examples/kv.lua --cluster ' .. p.line) end
    p:ready()
    p:says('call kv.set a 1', 0)
    local to, warning = ' --to 127.0.0.1:' .. p.ports[2], 'node 2 has no leader, so newer entries may exist'
    p:sealed() -- node 2 has applied it
    p:wait('no warning', function() return not p:says('why kv.rows a' .. to, 0):find 'has no leader' end) -- a leader may stall
    p:stop(1, 'KILL')
    p:wait('no leader', function() return select(2, p:run('why kv.rows a')):find(warning) end)
    p:says('why kv.rows a --json' .. to, 0, '"warning":"' .. warning)
    assert.falsy(p:says('at last -e where' .. to, 0, warning, ', as on node 2'):find 'in the cluster')
    p:says('at last --json -e "kv.get a"' .. to, 0, '{"warning":"' .. warning)
    p:says('at 2999-01-01T00:00:00Z -e where' .. to, 5, 'is in the future')
    p:says('at last -e "break kv.lua:0"' .. to, 2, 'lines begin at 1')
    p:says('repl -e step' .. to, 2, 'tidelock at')
    p:says('log replay --without 5 --without 7' .. to, 2, '--without once')
  end)

  it('warns if a directory has a snapshot that is newer than its log', function()
    start()
    p:sealed()
    p:copy_running(p:path 'n', p:path 'old')
    lua "c:call('kv.set', 'a', 1) assert(c:snapshot())"
    P.sh(('cp %s/snapshot-* %s'):format(p:path 'n', p:path 'old'))
    p:says('why kv.rows a --data ' .. p:path 'old', 5, 'a snapshot beside it has later entries')
    p:says('at last -e where --data ' .. p:path 'old', 0, 'a snapshot beside it has later entries')
  end)

  it('says that the time of a row ran out, though a timer of the same entry removed it', function()
    local said = p:says('run ' .. p:write('late.lua', [[
      for _, expires in ipairs { 1000, 1001 } do
        io.write(require 'cli.why_text'.text({ index = 9, stamp = 1000, kind = 'due', payload = '', writes = { { part = 'the timer s.drop',
          key = '\1', before = '\2', before_expires = expires, lines = { 's.lua:3' } } } }, '\1'))
      end]]), 0)
    assert.truthy(said:find 'cause   its time ran out\n  before.*cause   the timer s.drop\n  line', said)
  end)

  it('follows a row through a migration that is taken back, an upgrade, and the end of a large map', function()
    start()
    p:says('call shop.put a 1', 0)
    p:says('call shop.fill 5000', 0)
    p:says('deploy --yes ' .. version(2, [[shop.migrate = { [shop.version] = function(ctx)
      if ctx.db.stock:add('a', 1) == 3 then error('no') end return 'more' end }]]), 1)
    p:says('deploy --drop old ' .. version(3, "function shop.upgrade_row(_, _, value) return value end shop.state.old = nil"), 0)
    p:says('call shop.put a 5', 0)
    local said = p:says('why shop.stock a', 0):gsub('entry %d[^\n]*\n', ''):gsub('  line [^\n]*\n', ''):gsub('%s+', ' ')
    assert.truthy(said:find('cause shop.put "a" 5 before 1 after 5, written by version 3 cause the migration of shop was taken back before 2 '
      .. 'after 1 cause a deploy of shop before 1 after 2 cause shop.put "a" 1 before no row after 1 4 changes', 1, true), said)
    for _, key in ipairs { 1, 5000 } do p:says('why shop.old ' .. key, 0, 'a deploy of shop dropped the map', '2 changes') end
  end)

  it('shows the last changes of a row that thousands of entries change, and no entry that was skipped', function()
    p.binary = require 'spec.support.crashing'(p)
    start()
    p:says('bench --each --keys 60000 shop.put a {n}', 0)
    local status
    p:wait('the command is sent', function() -- 3: the time was over before that
      status = p:run 'call shop.burst --timeout 300'
      return status ~= 3
    end)
    assert.equal(4, status)
    p:wait('the node crashes', function() return p:read('n.log'):find 'crashed while' end)
    p:stop(1, 'KILL')
    p:start(1, 'n')
    p:wait('the node parks', function() return select(2, p:run 'status'):find 'PARKED at entry' end)
    p:says('why shop.stock a --limit 1', 0, '  cause   shop.put "a" ') -- a parked node has a past
    p:says('skip ' .. select(2, p:run 'status'):match 'PARKED at entry (%d+)', 0)
    p:says('bench --each --keys 50000 shop.pad {n}', 0)
    for _, from in ipairs { '', '--data ' .. p:path 'n' } do
      local said = p:says('why shop.stock a --limit 3 ' .. from, 0, '3 changes', 'for older ones: --before ')
      assert.same({ 3, 0 }, { select(2, said:gsub('  line    shop.lua:2 ', '')), (select(2, said:gsub('burst', ''))) })
    end
  end)
end)

describe('a long search', function()
  it('finds on several cores what one process finds, also if its copies fail; and names first the change that has lasted', function()
    start()
    for value = 1, 3 do
      p:says('call shop.put a ' .. value, 0)
      for _, one in ipairs(({ { 'early', 'lasts' }, { 'away', 'lasts' }, {} })[value]) do p:says('call shop.put b ' .. one, 0) end
      p:says('bench --each --keys 20000 shop.pad {n}', 0)
      p:says('call shop.put a -' .. value, 0)
      p:sealed()
      p:says('snapshot', 0)
    end
    assert.equal('ok\n', lua [[
      local past, history, wire = require 'tools.replay.past', require 'tools.replay.row_history', require 'tidelock.wire'
      local source, row = assert(past.open { client = c }), { mount = 'shop', map = 'stock', keys = { wire.pack 'a' } }
      local loads
      require 'tidelock.sys'.cores = function() return 2 end
      function source:load(...) loads = loads + 1 return getmetatable(self).load(self, ...) end
      local function told(limit, connect)
        local lines = {}
        loads = 0
        local found, why = history.find(source, row, source.last, limit, function(entry)
          lines[#lines + 1] = require 'cli.why_text'.json(entry)
        end, connect)
        assert(#lines == math.min(limit, 6) and not why, why)
        return table.concat(lines) .. wire.pack { found.count, found.first, found.more, found.exists, found.verified, found.maps }
      end
      for _, limit in ipairs { 1, 2, 3, 20 } do assert(told(limit) == told(limit, require 'tidelock.client'.new) and loads == 0) end
      assert(told(20) == told(20, error) and loads == 3)
      print 'ok']])
    for _, from in ipairs { '', ' --data ' .. p:path 'n' } do
      local said = p:says('why shop.stock b' .. from, 0, '4 changes')
      local lasted, first, last = said:match('^the row is "lasts" after entry %d+; [^\n]*\nentry (%d+) made it so, at [^\n]*: shop.put "b" '
        .. '"lasts", in shop.lua:2\nthe snapshots since agree; searching entries (%d+) to (%d+),')
      local indexes, values = {}, {}
      for index, value in said:gmatch '\nentry (%d+)  .-  after   "(%l+)"' do indexes[#indexes + 1], values[#values + 1] = index, value end
      assert.same({ { 'lasts', 'away', 'lasts', 'early' }, indexes[3] }, { values, lasted }, said)
      assert.is_true(tonumber(first) <= tonumber(indexes[2]) and tonumber(indexes[1]) <= tonumber(last), said)
    end
    assert.truthy(p:says('why shop.stock a', 0, '6 changes'):find '^entry %d+  ')
    assert.truthy(p:says('why shop.stock b --json --limit 1', 0):find '^{"index":')
    p:says('why shop.stock c', 5, 'there is no such row after entry ', 'it was so before entry 1, too', 'no change in entries 1 to ')
  end)
end)

describe('the past of a node', function()
  it('lasts over snapshots and restarts; damage in it stops only its readers; and it can be off', function()
    start '--snapshot-keep 0'
    for value = 1, 3 do
      p:says('call shop.put a ' .. value, 0)
      cut_log()
    end
    p:wait('old files', function() return select(2, kept():gsub('past%-snapshot', '')) >= 2 and kept():find 'past%-log%-0+1%-' end)
    p:stop(1, 'KILL')
    p:says('why shop.stock a --data ' .. p:path 'n', 0, '3 changes in entries 1 to ', "the cluster's digest")
    P.sh(('for f in %s/past-snapshot-*; do truncate -s 3000 $f; done'):format(p:path 'n'))
    start '--snapshot-keep 0'
    p:says('why shop.stock a', 0, '3 changes in entries 1 to ')
    P.sh(('truncate -s 5000 %s/%s'):format(p:path 'n', kept():match 'past%-log%-0+1%-%x+'))
    p:says('why shop.stock a', 1, 'entry 1 is damaged; another node may have it')
    p:says('call shop.put a 4', 0)
    p:says('why shop.stock a --limit 1', 0, '  before  3\n  after   4')
    p:stop(1)
    start '--past-bytes off'
    p:wait('no old files', function() return kept() == '' end)
    p:says('why shop.stock a', 0, '1 change in entries ')
  end)

  it('names a file of the log that is emptied; the only voter checks that once, and goes on', function()
    start()
    p:says('call shop.put a 1', 0)
    cut_log()
    p:stop(1)
    start()
    p:write('n/log-00000001', '') -- in place: a node notices a removal within seconds, and then its past begins behind the file
    for _ = 1, 3 do
      p:says('why shop.stock a', 1, 'file log-00000001', 'another node may have it: ask that one with --to')
      p:wait('it warns', function() return p:read('n.log'):find 'this node is the only voter' end)
    end
    p:says('call shop.put a 2', 0)
    assert.equal(1, select(2, p:read('n.log'):gsub('this node is the only voter', '')))
  end)

  it('may lose its oldest files before or during a search, which then ends where the past begins', function()
    start '--snapshot-keep 0'
    for value = 1, 3 do
      p:says('call shop.put a ' .. value, 0)
      cut_log()
    end
    p:says('call shop.put a 4', 0)
    p:wait('old files', function() return select(2, kept():gsub('past%-log', '')) >= 3 end)
    assert.equal('1 false nil\n', lua(([[
      local source = assert(require 'tools.replay.past'.open { client = c })
      local row = { mount = 'shop', map = 'stock', keys = { require 'tidelock.wire'.pack 'a' } }
      local found, why = require 'tools.replay.row_history'.find(source, row, source.last, 20, function() os.execute 'rm -f %s/past-*' end)
      print(('%%d %%s %%s'):format(found.count, found.more, why))]]):format(p:path 'n')))
    p:says('why shop.stock a', 0, '1 change in entries ')
  end)

  it('has the state after each entry, by index or by time', function()
    start '--snapshot-entries 7 --snapshot-keep 0'
    assert.equal('ok\n', lua [[
      local past, marks, written = require 'tools.replay.past', {}, nil
      for i = 1, 30 do
        c.sleep(2)
        written = assert(select(3, c:call('kv.set', 'a', i)))
        marks[i] = assert(c:status())
      end
      dofile 'spec/support/sealed.lua'(c)
      local source = assert(past.open { client = c })
      for _, mark in ipairs(marks) do
        local m, verified = assert(source:machine_at(mark.applied))
        assert(m:status().digest == mark.digest and verified == mark.applied)
        assert(source:stamp_of(assert(source:index_at(mark.now))) == mark.now and source:index_at(mark.now - 1) < mark.applied)
        m:close()
      end
      local last = source:reach().last
      assert(select(2, source:machine_at(last + 1)):find 'there is no entry')
      assert(source:records(last + 1, 30) == '' and select(2, source:records(2)) == last)
      local m = assert(source:machine_at(written - 1))
      for index = written, last do m:apply(index, 1, 1, 0, '') end
      assert(select(2, source:verify(m)):find 'the replay has the digest')
      local native, records = require 'tools.native.past', source:records(last + 1 - 2)
      assert(not native.check(records:sub(1, -2) .. 'x', last - 1) and not native.check(records, last))
      c:call('kv.set', 'a', 0)
      assert(select(2, source:advance(m, last + 1)):find 'not the successor')
      print 'ok']])
  end)

  it('reads moments', function()
    local script = p:write('moments.lua', [[
      for _, text in ipairs { '4711', '5m ago', '1.5 s ago', '10:32', '13:00:01.25', '12:00Z', '2026-12-25T10:00:00Z', '2024-02-29 10:00+01:00',
        '2026-12-25', '2026-02-29', '24:00', '5 ago', '1e3', '10:32 pm', '' } do
        local moment = require 'tools.replay.past'.parse_moment(text, 1798196400000) -- 2026-12-25T11:00:00Z
        print(not moment and '-' or moment.index or require 'tools.replay.past'.time_text(moment.ms))
      end]])
    assert.equal('4711 2026-12-25T10:55:00.000Z 2026-12-25T10:59:58.500Z 2026-12-25T08:32:00.000Z 2026-12-24T11:00:01.250Z '
      .. '2026-12-24T12:00:00.000Z 2026-12-25T10:00:00.000Z 2024-02-29T09:00:00.000Z 2026-12-24T22:00:00.000Z - - - - - - ',
      (select(2, p:run('run ' .. script, 'TZ=EET-2 ')):gsub('\n', ' ')))
  end)
end)
