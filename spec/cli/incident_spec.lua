-- Incidents of simulated clusters (spec/sim/incidents/seeds.lua): each is written from the nodes' recorders, and must repeat when it is played.
local P = require 'spec.support.processes'

local p
setup(function() p = P.new(0) end)
teardown(function() p:close() end)

local function seeds(kind, first, last, tries)
  P.sh(('rm -rf %s[0-9]*'):format(p:path(kind))) -- a long case repeats the seed of a short one, and no incident overwrites files
  local status, said = P.sh(('%s run spec/sim/incidents/seeds.lua %s %d %d %s %s 2>&1'):format(P.BIN, kind, first, last, p.dir, tries or ''))
  assert.equal(0, status, said)
  assert.equal(last - first + 1, select(2, said:gsub('\nsame +rows +%d%d%d in 1 map', '')), said)
  return said
end

local function play(name, more) return P.sh(('%s sim %s %s 2>&1'):format(P.BIN, p:path(name), more or '')) end

local function edit(from, to, pattern, other)
  local text, count = p:read(from):gsub(pattern, other)
  assert.is_true(count > 0, pattern)
  p:write(to, text)
end

local ON_FIVE_NODES = { partition = true, kill = true, transfer = true }

describe('an incident repeats', function()
  for kind, shows in pairs { partition = 'its migration begins.*links fail.*the migration has ended', silence = 'no message gets through',
    lost_deploy = 'deploy of tally at node %d: %u',
    kill = 'is gone.*it is played as killed at %d.%d s.*\nthe script lacks the requests that failed at node %d',
    pause = 'stands still.*goes on', transfer = 'hands over',
    forgotten = 'has a record from.*has a record from', outage = 'no node leads.*the script lacks what ended them',
    disk = 'takes %d%d ms a write.*takes [34]%d%d%d ms for a write' } do -- the disk hangs for 4 s, from a moment before the write
    local function repeats(from, to)
      local said = seeds(kind, from, to)
      assert.truthy(said:find(shows), said)
      assert.truthy(said:find '\nsame +leaders +%d, %d', said)
    end
    -- Seed 3 has three nodes. Seed 4 has five, and its script begins in the middle of the log.
    -- With a hung disk, seed 3 loses a race: the replayed leader chooses its successor before the script does.
    local first = kind == 'disk' and 5 or 3
    local seed = ON_FIVE_NODES[kind] and first + 1 or first
    it('with its leaders, answers and rows: ' .. kind, function() repeats(seed, seed) end)
    it('on three nodes and on five #long: ' .. kind, function() repeats(first, first + 1) end)
  end

  it('with a deploy that only runtime 9 accepts, and takes new code only without the hold', function()
    assert.matches('the migration has ended', seeds('older', 1, 1))
    edit('older1.lua', 'code.lua', '\n%-%- To begin[^\n]*', "\nr:code 'tally=spec/sim/incidents/tally.lua'")
    assert.matches('remove the option runtime', select(2, play 'code.lua'))
  end)

  it('with a command that found no leader just before the last node missed it', function()
    seeds('kill', 13, 18)
  end)

  it('with a winner whose log was longer than that of the first node to ask', function()
    assert.truthy(seeds('lagging', 1, 2):find '\nsame +leaders +1, 3')
  end)

  it('with a command that was lost just before a quick election, whose winner has no record', function()
    local said = seeds('forgotten', 5, 5)
    assert.falsy(said:find 'hands over', said)
  end)

  it('with a leader that stands still for a moment, and leads on', function()
    local said = seeds('stutter', 1, 2)
    assert.equal(10, select(2, said:gsub('stands still', '')), said)
  end)

  it('without taking the silence between two followers for a fault', function()
    local said = seeds('quiet', 3, 4)
    assert.falsy(said:find 'no message gets through', said)
  end)

  it('from a time without a leader on, and marks what it assumes', function()
    local said = seeds('unled', 3, 3)
    assert.truthy(said:find '\n0\tno node leads' and said:find '\tassumed: the election time%-out', said)
    assert.falsy(said:find 'hands over' or said:find 'gives up', said)
  end)

  it('with an election that a flood of refused commands has followed', function()
    local said = seeds('flood', 1, 1)
    assert.truthy(said:find 'has dropped its failed commands' and said:find '\nsame +leaders +%d, %d', said)
  end)

  it('with the first leader, whose election newer events have pushed out of the record', function()
    local said = seeds('flapping', 1, 1)
    assert.truthy(said:find '\n0\tnode %d leads', said)
  end)

  it('and records that are changed at random are refused, or give a script or a sentence', function()
    local written, refused = seeds('lost_deploy', 1, 1, 60):match 'garbled: (%d+) scripts, (%d+) records refused'
    assert.is_true(tonumber(written) > 10 and tonumber(refused) > 10)
  end)

  it('with names, keys and values that stay text', function()
    seeds('text', 1, 1)
    local script = p:read 'text1.lua'
    assert.truthy(script:find([['\'); os.exit(9) --']], 1, true), script)
    assert.falsy(script:find '[%z\1-\9\11-\31\226\255]')
  end)
end)

describe('a script that was edited', function()
  setup(function() seeds('partition', 1, 1) end)

  it('keeps its leader without the partition, and says what differs', function()
    edit('partition1.lua', 'whole.lua', '\nr:at%(%d+%):cut[^\n]*', '')
    edit('whole.lua', 'whole.lua', '\nr:at%(%d+%):step_down[^\n]*', '')
    local status, said = play 'whole.lua'
    assert.equal(1, status, said)
    assert.truthy(said:find '^DIFFERS +leaders +%d; recorded: %d, %d\n', said)
  end)

  it('elects a leader after a fault of its own', function()
    edit('partition1.lua', 'more.lua', '\nreturn r:at.*', '\nlocal old = r.cluster:leader():kill()\nr.cluster:wait_leader { not_node = old }')
    assert.same({ 0, '' }, { play 'more.lua' })
  end)

  it('begins with other code, whose answers and rows differ', function()
    local file = assert(io.open 'spec/sim/incidents/tally.lua')
    local other = p:write('other.lua', (file:read '*a':gsub('%* 3', '* 4')))
    file:close()
    edit('partition1.lua', 'code.lua', '\n%-%- To begin[^\n]*', ('\nr:code(%q)'):format('tally=' .. other))
    local status, said = play 'code.lua'
    assert.equal(1, status, said)
    assert.truthy(said:find '\nsame +deploys' and said:find '\nDIFFERS +commands' and said:find '\nDIFFERS +rows', said)
  end)

  it('writes a page and a transcript', function()
    local status, said = play('partition1.lua', '--trace --html ' .. p:path 'run.html')
    assert.equal(0, status)
    assert.truthy(said:find('"message":"RequestVote"', 1, true))
    assert.truthy(p:read 'run.html':find 'the link from %d to %d fails')
  end)

  it('is refused with the reason if it names what is not there', function()
    for _, case in ipairs { { ':cut%(%d', ':cut(9', 'there is no node 9' }, { 'partition1.files', 'gone', 'gone' },
      { 'index = %d+', 'index = 99', 'write that for index' }, { 'r:commands%(1, %d+', 'r:commands(99999, 99999', 'the file has only' } } do
      edit('partition1.lua', 'wrong.lua', case[1], case[2])
      local status, said = play 'wrong.lua'
      assert.equal(1, status, said)
      assert.truthy(said:find(case[3], 1, true), said)
      assert.falsy(said:find 'traceback', said)
    end
  end)
end)
