-- `log replay --without`, the rows of `log replay --with`, and `deploy --shadow`, on real nodes.
local P = require 'spec.support.processes'
local p

local LAMP = [[
local lamp = { name = 'lamp', version = VERSION, state = { rows = 'map' }, commands = {}, timers = {} }
function lamp.commands.arm(ctx, ms) ctx.db.rows:put('timer', ctx.after(ms, 'ring')) end
function lamp.commands.stop(ctx) return ctx.cancel(ctx.db.rows:get 'timer') end
function lamp.commands.rang(ctx) return ctx.db.rows:get 'rang' or false end
function lamp.commands.add(ctx, key) return ctx.db.rows:add(key, STEP) end
function lamp.commands.no(ctx, text) return ctx.fail('NO', text .. STEP) end
function lamp.commands.draw(ctx) return { ctx.random(1e9), ctx.now, ctx.index } end
function lamp.timers.ring(ctx) ctx.db.rows:put('rang', true) end
return lamp]]

local function lamp(version, step) return p:write('lamp.lua', (LAMP:gsub('%u%u%u%u+', { VERSION = version, STEP = step or 1 }))) end
local function index_of(words) return tonumber(p:says('call --json ' .. words, 0):match '"index":(%d+)') end

local function begin(nodes)
  p = P.new(nodes)
  for id = 1, nodes do p:start(id, 'n' .. id, ('--cluster %s --machine %s --machine examples/kv.lua'):format(p.line, lamp(1))) end
  p:ready()
end

after_each(function() p:close() end)

describe('log replay', function()
  it('names the answers and rows that a command has led to, also before a snapshot', function()
    begin(1)
    local session = p:says('call tidelock.session_open 60000', 0):match '%x+%-%x+'
    local first = index_of(('--session %s --seq 1 lamp.add a'):format(session))
    index_of(('--session %s --seq 1 lamp.add a'):format(session))
    local draw, second = index_of 'lamp.draw', index_of 'lamp.add a'
    p:says('snapshot', 0)
    local last = index_of 'lamp.add b'
    p:says('log replay --without ' .. first, 1, second .. '  lamp.add ["a"]\n        was     2\n        without 1', 'sent it 2 times',
      ('row lamp.rows "a", since entry %d\n  was     2\n  without 1'):format(first), '1 of 3 later commands', '1 row and 0 timers')
    p:says('log replay --without ' .. draw, 0, '0 of 2 later commands')
    p:says('log replay --json --without ' .. last, 1,
      ('{"differs":"row","map":"lamp.rows","key":"b","since":%d,"was":{"value":1},"without":null}'):format(last))
    p:says('log replay --without 1', 2, 'name a command or a batch')
    p:says('log replay --without 9999', 5, 'there is no entry 9999')
    p:says('log cat x --without 5', 2, '--without INDEX')
    p:stop(1)
    p:says(('log replay %s --without %d'):format(p:path 'n1', first), 1, 'row lamp.rows "a"')
    p:says(('log replay %s --with %s'):format(p:path 'n1', lamp(2, 5)), 1, 'was  1\n        with 5',
      ('row lamp.rows "b", since entry %d\n  was  1\n  with 5'):format(last), '1 of 1 commands')
  end)

  it('fires a timer that only the other state has, though the log has no entry for it', function()
    begin(1)
    local stop, due
    p:wait('a timer that is stopped in time', function()
      p:says('call lamp.arm 1000', 0)
      local said = p:says('call --json lamp.stop', 0)
      stop, due = said:match '"index":(%d+)', p:says('call lamp.draw', 0):match ',(%d+),' + 1000
      return said:find '"ok":true' or p:says('call lamp.rang', 0) and p:says('undeploy lamp --yes', 0) and not p:says('deploy ' .. lamp(1), 0)
    end)
    p:wait('its deadline', function() return tonumber(p:says('call lamp.draw', 0):match ',(%d+),') > due end)
    p:says('call lamp.rang', 0, 'false')
    p:says('log replay --without ' .. stop, 1, 'lamp.rang []\n        was     false\n        without true', '1 of ', 'row lamp.rows "rang"')
  end)

  it('names the code that would be in force, if a later deploy needed the command', function()
    begin(1)
    local needed = index_of 'lamp.rang'
    p:says('call kv.set a 1', 0)
    local last = index_of 'kv.del a'
    p:says('deploy kv=' .. p:write('next.lua', [[return { name = 'kv', version = 9, state = { rows = 'map' }, commands = { a = function() end },
      migrate = { [9] = function(ctx) assert(not ctx.db.rows:get 'a') ctx.db.rows:del 'a' end } }]]), 0)
    p:says('log replay --without ' .. needed, 0)
    p:says('log replay --without ' .. last, 1, 'the code of kv\n  was     "kv 9"\n  without "kv 6"')
    p:says('log replay --json --without ' .. last, 1, '{"differs":"code","mount":"kv","was":{"value":"kv 9"},"without":{"value":"kv 6"}}')
  end)

  it("shows no control character of a client's text", function()
    begin(1)
    local text = [["$(printf '\033[2J\302\233')"]]
    local added = index_of('lamp.add ' .. text)
    p:says('call lamp.no ' .. text, 1)
    index_of('lamp.add ' .. text)
    p:stop(1)
    for _, words in ipairs { 'cat DIR', 'replay DIR', 'replay DIR --with ' .. lamp(2, 5), 'replay DIR --without ' .. added } do
      for _, json in ipairs { '', ' --json' } do
        local _, said = p:run('log ' .. words:gsub('DIR', p:path 'n1') .. json)
        assert.truthy(said:find('[2J', 1, true) and not said:find '[\27\155]', words .. json)
      end
    end
  end)
end)

describe('deploy --shadow', function()
  local function shadow(file)
    p:background(('deploy %s --shadow 5m --eager'):format(file), 'shadow')
    p:wait('the shadow', function() return p:read('shadow.said'):find 'runs beside' end)
  end

  local function ends(status, ...)
    p:wait('the end of the shadow', function() return P.sh('test -s ' .. p:path 'shadow.status') == 0 end)
    local said = p:read 'shadow.said'
    assert.equal(status, tonumber(p:read 'shadow.status'), said)
    for _, text in ipairs { ... } do assert.truthy(said:find(text, 1, true), text .. '\n' .. said) end
  end

  local function interrupt() P.sh('kill -INT ' .. p:read 'shadow.group':match '%d+') end

  it('reports a share of the planted changes, and nothing else', function()
    p = P.new(0)
    p:says('run spec/live/shadow/run.lua 10', 0, '10 planted changes, 6 versions that are only rewritten: 0 reports are wrong')
  end)

  it('goes on after the loss of each node, and after a deploy of another mount', function()
    begin(3)
    shadow(lamp(2, 5))
    for id = 1, 2 do
      p:stop(id, 'KILL')
      p:says('call --timeout 60000 --session $(' .. p.binary .. ' call --timeout 60000 --to 127.0.0.1:' .. p.ports[3]
        .. ' tidelock.session_open 60000 | tr -d \\") lamp.add a', 0)
      p:start(id, 'n' .. id, '--cluster ' .. p.line)
      p:ready()
    end
    p:says('deploy examples/counter.lua', 0)
    p:says('call lamp.add a', 0, '3')
    interrupt()
    ends(1, 'lamp.add: another answer, 3 of 3 calls', 'was  2\n      with 6', 'begins anew', '3 differences in 3 commands', 'lamp.arm')
    p:says('code', 0, 'lamp')
    p:says('call lamp.add a', 0, '4')
  end)

  it('does not pass a version if it could not compare all commands', function()
    begin(1)
    shadow(lamp(2))
    p:background('deploy kv=' .. p:write('endless.lua', [[return { name = 'kv', version = 9, state = { rows = 'map' },
      commands = { a = function() end }, migrate = { [9] = function(ctx) ctx.db.rows:add('steps', 1) return 'more' end } }]]), 'deploy')
    p:wait('the migration', function() return select(2, p:run 'status --json'):find '"steps":' end)
    p:says('call lamp.add a', 0)
    interrupt()
    ends(3, 'nothing differs in 0 commands', ', but 1 entry was not compared')
    p:says(('deploy %s --shadow 10ms --eager'):format(lamp(2)), 3, 'nothing was compared')
  end)

  it('exits with 3 if nothing differs, but a map was not compared', function()
    begin(1)
    local file = p:write('more.lua', (p:read(lamp(2):match '[^/]*$'):gsub("rows = 'map'", "%0, more = 'map'")))
    p:says(('deploy %s --shadow 10ms --eager'):format(file), 3, 'rows of lamp.more were not compared', ', but some maps were not compared')
    p:says(('deploy %s --shadow 10ms --eager --json'):format(file), 3, '"uncompared_maps":["lamp.more"]')
    p:says(('deploy %s --shadow 10ms --eager --json'):format(lamp(2)), 0, '"uncompared_maps":[]')
  end)

  it('lists apart what follows from a difference in migrated rows, and ends at a real deploy', function()
    begin(1)
    p:says('call kv.set a 1 --ttl 1h', 0)
    shadow 'kv=examples/kv_v2.lua'
    for _, words in ipairs { 'kv.del a', 'kv.set b 1', 'kv.set b 2' } do p:says('call ' .. words, 0) end
    p:says('deploy kv=examples/kv_v2.lua', 0)
    ends(1, 'kv.set: another answer, 1 of 2 calls', 'kv.set: differs, 1 of 2 calls', 'rows of kv.cells, kv.rows were not compared',
      'somebody deployed version 7 of kv', '1 difference and 1 after them in 3 commands')
    shadow(lamp(2))
    p:says('undeploy lamp --yes', 0)
    ends(6, 'somebody removed lamp', 'nothing differs')
    p:says('deploy examples/bank.lua --shadow 1s --eager', 5, 'there is no mount bank')
    p:says('deploy examples/kv.lua --shadow 8d', 2, 'expects a duration from 1ms to 7d')
    p:says('deploy examples/kv.lua --shadow 1s --dry-run', 2, 'leave out --dry-run')
    p:says(('deploy kv=%s --shadow 1s --eager'):format(p:write('bad.lua',
      "return { name = 'kv', version = 9, commands = { a = function() end }, migrate = { [9] = function() \z
        error 'no' end } }")), 1, 'cannot take over')
  end)
end)
