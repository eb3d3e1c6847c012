-- `tidelock members` without nodes: words become changes, and what nodes said becomes lines (lua/cli/members_text.lua).
package.path = './lua/?.lua;' .. package.path
local CLOSED = '127.0.0.1:' .. require 'spec.support.closed_port'()
local text = require 'cli.members_text'
local BIN = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

local function words(line)
  local list = {}
  for word in line:gmatch('%S+') do list[#list + 1] = word end
  return list
end

local function member(id, more)
  local one = { id = id, address = 'h:' .. id, role = 'voter', old = false, is_leader = false, silent_ms = 0, lag = 0, caught_up = true,
    steady_ms = 1, parked = false, zone = '', tags = {}, priority = 0 }
  for key, value in pairs(more or {}) do one[key] = value end
  return one
end

local function all(list, more)
  local said = { configuration = 7, joint = false, members = list, invited = {}, policy = 'manual' }
  for key, value in pairs(more or {}) do said[key] = value end
  return said
end

-- Returns the status of a node.
local function own(id, more)
  local one = { id = id, leader = 1, term = 3, commit = 100, applied = 100, parked_at = 0 }
  for key, value in pairs(more or {}) do one[key] = value end
  return one
end

-- The line of the first member.
local function line(one, asked, more) return text.table_of(all({ one, member(9) }, more), asked)[1] end

describe('the words of members', function()
  it('become changes, several as one', function()
    assert.same({ { op = 'promote', id = 4 }, { op = 'demote', id = 2 } }, text.read(words 'promote 4 demote 2'))
    assert.same({ { op = 'add', id = 4, address = '127.0.0.1:7304' } }, text.read(words 'add 4=127.0.0.1:7304'))
    assert.same({ { op = 'address', id = 2, address = '[::1]:7302' } }, text.read(words 'address 2=[::1]:7302'))
    assert.same({ { op = 'replace', id = 3, with = 5, address = 'h:1' }, { op = 'remove', id = 1 } },
      text.read(words 'replace 3 5=h:1 remove 1'))
    assert.same({ { op = 'replace', id = 3, with = 5 } }, text.read(words 'replace 3 5'))
    assert.same({ { op = 'remove', id = 9007199254740991 } }, text.read(words 'remove 9007199254740991'))
  end)

  it('are refused with what is meant', function()
    for said, why in pairs { ['frob 4'] = 'not frob', ['promote'] = 'promote: a node is named by its id, a whole number from 1, not nothing',
      ['promote x'] = 'not x', ['promote 0'] = 'not 0', ['promote -1'] = 'not -1', ['promote 1.5'] = 'not 1.5',
      ['promote 9007199254740992'] = 'the largest id is 9007199254740991, not 9007199254740992',
      ['add 4'] = 'write ID=HOST:PORT, like 4=127.0.0.1:7304, not 4',
      ['add'] = 'not nothing', ['add 0=h:1'] = 'not 0', ['add 4=h'] = 'not 4=h',
      ['add 4=$(id):1'] = 'an address is HOST:PORT, not $(id):1', ['replace 3'] = 'replace 3 by whom?',
      ['replace 3 x=h:1'] = 'not x=h:1', ['promote 4 demote'] = 'demote: a node is named' } do
      local changes, sentence = text.read(words(said))
      assert.is_nil(changes, said)
      assert.truthy(sentence:find(why, 1, true), said .. ': ' .. sentence)
    end
  end)
end)

describe('a change that the leader refuses for now', function()
  it('leaves the leader time to refuse the last attempt, too', function()
    -- A made-up cluster whose time passes at once. Its leader needs 500 ms of time-out.
    local code = [[local now, all = 0, { members = {}, invited = {} }
      local c = { clock = function() return now end, sleep = function(ms) now = now + ms end, query = function() return all end }
      function c:call()
        return nil, self.timeout < 500 and { code = "TIMEOUT" } or { code = "CONFLICT", message = "node 4 has not caught up" }
      end
      local _, err = require "internal.members".change(c, { { op = "promote", id = 4 } }, {}, 3000)
      print(err.code, now)]]
    assert.same({ 0, 'CONFLICT\t2900\n' }, { require 'spec.support.processes'.sh(("%s run -e '%s' 2>&1"):format(BIN, code)) })
  end)
end)

describe('the table of members', function()
  it('says what a node says now before what was observed once', function()
    assert.equal('1    h:1                    voter    leads', line(member(1), { ['h:1'] = own(1) }))
    assert.equal('1    h:1                    voter    leads', line(member(1, { silent_ms = 5000, parked = true }), { ['h:1'] = own(1) }))
    assert.equal('2    h:2                    voter    does not answer', line(member(2), { ['h:2'] = { down = true } }))
    assert.equal('2    h:2                    voter    does not answer, silent for 3 min',
      line(member(2, { silent_ms = 180000 }), { ['h:2'] = { down = true } }))
    assert.equal('2    h:2                    voter    parked', line(member(2), { ['h:2'] = own(2, { parked_at = 5 }) }))
    assert.equal('2    h:2                    voter    disk nearly full', line(member(2), { ['h:2'] = own(2, { full = true }) }))
    assert.equal('2    h:2                    voter    node 3 answers at its address', line(member(2), { ['h:2'] = own(3) }))
    assert.equal('2    h:2                    voter    votes until the change is done', line(member(2, { old = true }), { ['h:2'] = own(2) }))
  end)

  it('takes what was observed where nobody could be asked', function()
    assert.equal('1    h:1                    voter    leads', line(member(1, { is_leader = true })))
    assert.equal('2    h:2                    voter    well', line(member(2)))
    assert.equal('2    h:2                    voter    parked, silent for 2 s', line(member(2, { silent_ms = 2000, parked = true })))
  end)

  it('shows a slow disk while the policy observes it', function()
    local slow, asked = member(2, { slow = true }), { ['h:2'] = own(2) }
    assert.equal('2    h:2                    voter    disk slow', line(slow, asked, { policy = 'autopilot' }))
    assert.equal('2    h:2                    voter    well', line(slow, asked))
    assert.equal('2    h:2                    voter    well', line(slow, asked, { policy = 'autopilot', alarm = 'it threw' }))
  end)

  it('tells a member that only the command cannot reach from one that is down', function()
    local function unreached(how) return line(member(2, { silent_ms = 2000 }), { ['h:2'] = { down = true, unreached = how } }) end
    assert.equal('2    h:2                    voter    up, not reachable from here', unreached 'up')
    assert.equal('2    h:2                    voter    connected, not reachable from here, silent for 2 s', unreached 'connected')
  end)

  it('believes the newest term about who leads', function()
    local asked = { ['h:1'] = own(1, { leader = 1, term = 3 }), ['h:9'] = own(9, { leader = 9, term = 4 }) }
    assert.equal('1    h:1                    voter    well', line(member(1, { is_leader = true }), asked))
    asked['h:9'].leader = 0 -- it campaigns: that is no leader yet
    assert.equal('1    h:1                    voter    leads', line(member(1), asked))
  end)

  it('shows what a learner lacks, and whether it may vote', function()
    local learner = { role = 'learner', caught_up = false, lag = 5000 }
    local asked = { ['h:4'] = own(4, { applied = 60 }), ['h:9'] = own(9) }
    assert.equal('4    h:4                    learner  catching up, lacks 40', line(member(4, learner), asked))
    assert.equal('4    h:4                    learner  catching up, lacks 5000', line(member(4, learner)))
    learner.caught_up = true
    assert.equal('4    h:4                    learner  caught up', line(member(4, learner), asked))
    assert.equal('4    h:4                    learner  does not answer', line(member(4, learner), { ['h:4'] = { down = true } }))
  end)

  it('shows zone, tags and priority; and nothing of them leaves its line', function()
    local said = line(member(2, { zone = 'b', tags = { rack = '7', disk = 'a\27[31m\nb' }, priority = 3 }))
    assert.equal('2    h:2                    voter    well  (zone b disk=a\\x1b[31m\\x0ab rack=7 priority 3)', said)
    for _, one in ipairs(text.table_of(all({ member(1) }, { alarm = 'x\ny', policy = 'p\27', waiting = { why = 'w\r' } }))) do
      assert.falsy(one:find('%c'), one)
    end
  end)

  it('shows whom it invited, until that is over', function()
    local function invited(list, replaces)
      local lines = text.table_of(all(list, { invited = { { id = 5, address = 'h:5', replaces = replaces } } }))
      return lines[#list + 1]
    end
    local learner = member(5, { role = 'learner' })
    assert.equal('5    h:5                    invited  has not joined yet', invited({ member(1) }, 0))
    assert.equal('5    h:5                    invited  has not joined yet; takes the place of 3', invited({ member(3) }, 3))
    assert.equal('5    h:5                    invited  has not joined yet; node 3, which it was to replace, is gone. '
      .. 'To withdraw: tidelock members remove 5', invited({ member(1) }, 3))
    assert.equal('5    h:5                    invited  has joined; takes the place of 3 when it has caught up',
      invited({ member(3), learner }, 3))
    assert.equal('configuration 7, policy manual', invited({ member(1), member(5) }, 3)) -- it has taken it
    assert.equal('configuration 7, policy manual', invited({ member(1), learner }, 3)) -- nobody is there to be replaced
  end)

  it('says what goes on', function()
    local lines = text.table_of(all({}, { joint = true, policy = 'autopilot', alarm = 'it threw', waiting = { why = 'node 4 is new' },
      decision = { index = 12, by = 'policy', why = 'steady',
      changes = { { 'promote', 4, 0, '' }, { 'replace', 1, 6, '' } } } }))
    assert.same({ 'configuration 7 (a change goes on), policy autopilot', 'decided at entry 12 by policy: promote 4, replace 1 by 6 (steady)',
      'the policy waits: node 4 is new', 'ALARM: the policy is not asked any more: it threw' }, lines)
  end)
end)

describe('a line of the history', function()
  local function of(more)
    local one = { index = 18, configuration = 19, by = 'join', force = false, why = 'it asked', changes = { { 'add', 4, 0, 'h:4' } },
      done = true }
    for key, value in pairs(more) do one[key] = value end
    return text.line_of(one)
  end

  it('says what became of it', function()
    assert.equal('entry 18  join: add 4=h:4 -- it asked [done, configuration 19]', of {})
    assert.equal('entry 18  operator (forced): add 4=h:4 -- it asked [not done: no leader took it]',
      of { by = 'operator', force = true, done = 'no leader took it' })
    assert.matches('-- it reported its address', of { why = 'it has another address, zone, tag or priority than before' }, 1, true)
    local going = of { configuration = 0, why = 'a\nb' }
    assert.equal('entry 18  join: add 4=h:4 -- a\\x0ab [done]', going)
    assert.equal('entry 18  join: add 4=h:4 -- it asked [under way]', text.line_of { index = 18, configuration = 0, by = 'join', force = false,
      why = 'it asked', changes = { { 'add', 4, 0, 'h:4' } } })
  end)
end)

describe('what comes next', function()
  it('is a line that starts the node at members that are well, and not at the one it replaces', function()
    local said = all { member(1), member(2, { silent_ms = 1 }), member(3), member(4, { old = true }), member(5, { parked = true }), member(6),
      member(7), member(8) }
    assert.equal('tidelock start --id 9 --data DIR --listen h:9 --join h:1,h:3,h:6',
      (text.join_line({ { op = 'add', id = 9, address = 'h:9' } }, 9, said, 'x:1')))
    assert.equal('tidelock start --id 9 --data DIR --listen h:9 --join h:1,h:6,h:7',
      (text.join_line({ { op = 'replace', id = 3, with = 9, address = 'h:9' } }, 9, said, 'x:1')))
    assert.equal('tidelock start --id 9 --data DIR --listen h:9 --join x:1',
      (text.join_line({ { op = 'replace', id = 3, with = 9, address = 'h:9' } }, 9, all { member(3) }, 'x:1')))
  end)

  it('is advice where the refusal does not say it', function()
    assert.truthy(text.advice { code = 'CONFIG_PENDING' }:find('--force', 1, true))
    assert.truthy(text.advice { code = 'CONFLICT', message = 'node 4 has not caught up, and' }:find('--force', 1, true))
    assert.truthy(text.advice { code = 'DENIED' }:find('--force', 1, true))
    assert.is_nil(text.advice { code = 'DENIED', index = 0 }) -- no entry, so not the policy: the client needs a token
    assert.truthy(text.advice { code = 'TIMEOUT' }:find('members history', 1, true))
    local silent = all { member(1), member(4, { role = 'learner', silent_ms = 8000 }) }
    assert.equal('node 4 does not answer, for 8 s now: start it again, then promote it; --force lets it vote all the same',
      text.advice({ code = 'CONFLICT', message = 'node 4 has not caught up, and' }, silent))
    assert.equal('node 4 votes already, so node 2 can go without a replacement: tidelock members remove 2',
      text.advice { code = 'CONFLICT', message = 'replace 2: node 4 is to take its place, and is no learner' })
    assert.is_nil(text.advice { code = 'CONFLICT', message = 'it would leave no voter' })
    assert.is_nil(text.advice { code = 'NOT_FOUND' })
    local stranger = { code = 'NOT_FOUND', message = 'node 9 is no member (tidelock members lists them)' }
    assert.equal('to let it in: tidelock members add 9=HOST:PORT', text.advice(stranger, nil, { { op = 'promote', id = 9 } }))
    for _, change in ipairs { { op = 'remove', id = 9 }, { op = 'replace', id = 9, with = 4 } } do
      assert.is_nil(text.advice(stranger, nil, { change }))
    end
    stranger = { code = 'BAD_ARGS', message = 'node 9 is no member, and can join if its address is said' }
    assert.equal('name its address, too: tidelock members replace 1 9=HOST:PORT',
      text.advice(stranger, nil, { { op = 'replace', id = 1, with = 9 } }))
  end)

  it('names a wildcard address', function()
    local function advice(typed) return text.advice({ code = 'BAD_ARGS' }, nil, text.read(words(typed))) end
    assert.matches('0.0.0.0 is a wildcard address', advice 'add 2=0.0.0.0:7302', 1, true)
    assert.matches('[::] is a wildcard address', advice 'demote 3 replace 1 2=[::]:7302', 1, true)
    assert.is_nil(advice 'add 2=10.0.0.0:7302')
  end)

  it('is what a change waits for', function()
    assert.equal('node 4 lacks 40 entries', text.progress(all { member(1), member(4, { role = 'learner', caught_up = false, lag = 40 }) }))
    assert.equal('the old and the new voters decide', text.progress(all({ member(1) }, { joint = true })))
    assert.equal('the leader carries it out', text.progress(all { member(1) }))
    assert.equal('no node says how far it is', text.progress(nil))
  end)
end)

describe('advice on addresses', function()
  it('comes when commands would ask where no member is any more', function()
    local said = all { member(1), member(2), member(3) }
    local function moved(line_, given, now) return text.moved(text.read(words(line_)), said, now or said, given or 'h:1,h:2,h:3', true) end
    assert.equal('no member is left at h:2, where commands look without --to; type: export TIDELOCK_TO=h:1,h:3,h:5',
      moved 'replace 2 5=h:5')
    assert.equal('no member is left at h:2,h:3, where commands look without --to; type: export TIDELOCK_TO=h:1,h:7',
      moved 'remove 2 address 3=h:7')
    assert.truthy(moved('replace 2 3'):find('=h:1,h:3$'))
    assert.is_nil(moved 'add 4=h:4')
    assert.is_nil(moved 'replace 2 5=h:2') -- a new disk at the old address
    assert.is_nil(moved('remove 2', 'h:1,h:9'))
    assert.equal('no member is left at h:2, where commands look without --to; type: export TIDELOCK_TO=h:1,h:3',
      moved('remove 2', nil, all { member(1), member(3) }))
    assert.equal('once this is done, no member is left at h:2, where commands look without --to; type then: export TIDELOCK_TO=h:1,h:3,h:5',
      text.moved(text.read(words 'replace 2 5=h:5'), said, said, 'h:1,h:2,h:3', false))
  end)
end)

describe('commands where no node listens', function()
  it('say so within two seconds, and go on asking', function()
    local list = { 'call kv.set a 1', 'query kv.get a', 'limits', 'transfer 2', 'members', 'members promote 4', 'code',
      'deploy examples/kv.lua' }
    local name = os.tmpname()
    local run = {}
    for i, line_ in ipairs(list) do
      run[i] = ('(timeout 600 %s %s --timeout 2400 --to %s 2>&1; echo "#!$?") > %s.%d & '):format(BIN, line_, CLOSED, name, i)
    end
    os.execute(table.concat(run) .. 'wait')
    for i, line_ in ipairs(list) do
      local file = assert(io.open(('%s.%d'):format(name, i)))
      local said = file:read('*a')
      file:close()
      os.remove(('%s.%d'):format(name, i))
      assert.truthy(said:find('^tidelock: no node listens at ' .. CLOSED:gsub('%.', '%%.')
        .. '; start one, or name the nodes with %-%-to or TIDELOCK_TO; '
        .. 'trying again for [01] s\nNO_LEADER: [^\n]+\n#!3\n$'), line_ .. '\n' .. said)
    end
    os.remove(name)
  end)
end)

describe('tidelock members', function()
  local function says(line_, status, wanted)
    local pipe = assert(io.popen(('timeout 600 %s members %s --to %s 2>&1; echo "#!$?"'):format(BIN, line_, CLOSED)))
    local said = pipe:read('*a')
    pipe:close()
    assert.equal(status, tonumber(said:match('#!(%d+)\n$')), line_ .. '\n' .. said)
    assert.truthy(said:find(wanted, 1, true), ('%s\nwanted: %s\nsaid:   %s'):format(line_, wanted, said))
  end

  it('refuses what makes no sense before anybody is asked', function()
    says('frob', 2, 'members knows add, remove')
    says('promote', 2, 'not nothing')
    says('--force', 2, 'name a change: ')
    says('history --why x', 2, 'name a change: ')
    says('history 4', 2, 'takes no arguments')
    says('promote 4 --read stale', 2, 'goes through the leader')
    says('--read never', 2, 'there are linearizable, lease and stale')
    says('promote 4 --expect x', 2, '--expect x: expects a whole number')
    says('--timeout 0', 2, '--timeout 0: expects a duration from 1ms to 10m (units: ms, s, m, h, d;')
  end)

  it('says that nobody was reached: certainly not done', function()
    says('--timeout 200', 3, 'NO_LEADER')
    says('history --timeout 200 --json', 3, '"code":"NO_LEADER"')
    says('promote 4 --timeout 200', 3, 'NO_LEADER')
    says('promote 4 --timeout 200 --json', 3, '"definite":true')
  end)
end)
