-- The first line of `tidelock status`, and when `--wait` has waited enough: from answers of nodes, without nodes (lua/cli/overview.lua).
package.path = './lua/?.lua;' .. package.path
package.loaded['tidelock.wire'] = package.loaded['tidelock.wire'] or dofile 'src/package/client/tidelock/wire.lua'
local overview, text = require 'cli.overview', require 'cli.status_text'
local problems_of = require 'spec.support.problems_of'

-- Cases change a status after making it, so its problems are derived when they are read.
local WITH_PROBLEMS = { __index = function(one, key)
  if key ~= 'problems' then return nil end
  local facts = {}
  for name, value in pairs(one) do facts[name] = value end
  return problems_of(facts)
end }

-- Returns the status of node `id`: it follows node 1, unless `more` says otherwise.
local function node(id, more)
  local one = { id = id, address = 'h:' .. id, voter = true, role = id == 1 and 'leader' or 'follower', leader = 1, term = 3, parked_at = 0 }
  for key, value in pairs(more or {}) do one[key] = value end
  return setmetatable(one, WITH_PROBLEMS)
end

local function down(id, more)
  local one = { id = id, address = 'h:' .. id, voter = true, down = true }
  for key, value in pairs(more or {}) do one[key] = value end
  return one
end

local FULL, FREE = 'the disk is nearly full, so the node accepts no entries', 'free some space on the volume of --data, or enlarge it'

local function lost(id) return node(id, { role = 'candidate', leader = 0 }) end

local function says(list, confirmed) return overview.of(list, confirmed).says end

describe('the advice of status about disks', function()
  it('names the node to recover, which need not be a damaged one', function()
    local function mends(id) return node(id, { role = 'mending', leader = 0, mending = { whole_to = 56, lender = 0 } }) end
    local lines = says { mends(1), mends(2), node(3, { role = 'candidate', leader = 0, last = 86 }) }
    assert.matches('on node 3, which has the longest intact log, up to entry 86', lines[#lines], 1, true)
    assert.matches('discards all later entries, even acknowledged ones', lines[#lines], 1, true)
    assert.falsy(table.concat(says { mends(1), mends(2), down(3) }):find('recover'))
    assert.matches('on node 1, which has the longest intact log, up to entry 56', table.concat(says { mends(1), mends(2) }), 1, true)
  end)

  it('advises no recovery while a node fetches a snapshot', function()
    local function all_say(lender)
      local mends = node(1, { role = 'mending', leader = 0, mending = { whole_to = 0, misses_file = true, lender = lender } })
      return table.concat(says { mends, node(2, { role = 'candidate', leader = 0, last = 86 }) })
    end
    assert.truthy(all_say(0):find 'recover')
    assert.falsy(all_say(2):find 'recover')
  end)

  it('says what to do when no voter has a whole snapshot', function()
    local function lost_state(id) return node(id, { parked_at = 5, parked_for = 'snapshot' }) end
    local lines = says { lost_state(1), lost_state(2), lost_state(3) }
    assert.matches('put an intact file.*tidelock restore', lines[#lines])
    assert.falsy(table.concat(says { lost_state(1), lost_state(2), down(3) }):find('restore'))
    assert.falsy(table.concat(says { lost_state(1), lost_state(2), node(3) }):find('restore'))
  end)

  it('asks for room only where the copy of a removed file lacks it', function()
    local function holds(id, fails) return node(id, { full = true, holds_removed = true, removed = { copy_fails = fails, why = 'why' } }) end
    assert.matches('put back %(why%); do not stop it.*Free disk space', says { node(1), holds(2, false), node(3) }[2])
    local all = table.concat(says { node(1, { uncommitted_term = true }), holds(2, true), holds(3, true) }, '\n')
    assert.matches('WRITES STOP: 1 of 3.*put back %(why%); do not stop it.*Remove the cause.*QUERIES AND BACKUPS STOP', all)
    assert.falsy(all:find 'space' or all:find 'full')
  end)

  it('advises no rebuild for a node that takes the state by itself', function()
    local said = says { node(1), node(2, { parked_at = 5, parked_for = 'snapshot' }), node(3) }[2]
    assert.matches("takes the leader's state by itself", said, 1, true)
  end)

  it('advises more memory for a node that lacks it, although a rebuild is possible', function()
    local said = says { node(1), node(2, { parked_at = 5, parked_for = 'memory', voter = false }), node(3) }[2]
    assert.matches('restart it with more memory', said, 1, true)
  end)

  it('names the page on disks for a damaged snapshot', function()
    assert.matches('help repair', says { node(1, { parked_at = 5, parked_for = 'snapshot' }) }[2], 1, true)
  end)
end)

describe('the first line of status', function()
  it('says who leads, and how many are up', function()
    assert.same({ 'node 1 leads; it is alone' }, says { node(1) })
    assert.same({ 'node 1 leads; all 3 nodes are up' }, says { node(1), node(2), node(3) })
    local new = node(2, { role = 'leader', leader = 2, term = 4 })
    assert.same({ 'node 2 leads; all 3 nodes are up' }, says { node(1, { role = 'follower' }), new, node(3) })
    local sum = overview.of { node(1), node(2), node(3), node(4), down(5) }
    assert.same({ 'node 1 leads; 4 of 5 nodes are up',
      'node 5 (h:5) does not answer: start it again; if it runs, check its process, address and log' }, sum.says)
    assert.same({ 1, true, { { id = 5, address = 'h:5', why = 'does not answer' } } }, { sum.leader, sum.writes, sum.missing })
  end)

  it('does not count a node as up that has yet to apply its log, and says how far it is', function()
    local late = node(2, { catching_up_to = 6397, caught_up_to = 3847 })
    assert.same({ 'node 1 leads; 2 of 3 nodes are up',
      'node 2 (h:2) is catching up: it has applied 3847 of 6397 entries' }, says { node(1), late, node(3) })
  end)

  it('names a node that does not reach the leader, and still says that writes are served', function()
    local unlinked = { { id = 1, linked = false }, { id = 2, linked = true } }
    for _, cut in ipairs { node(3, { role = 'candidate', leader = 0, members = unlinked }), node(3, { members = unlinked }), lost(3) } do
      local sum = overview.of { node(1), node(2), cut }
      assert.equal('node 1 leads; 2 of 3 nodes are up; WRITES STOP IF ONE MORE IS LOST', sum.says[1])
      assert.matches('^node 3 %(h:3%) does not reach the leader, node 1: .*firewalls', sum.says[2])
      assert.same({ true, 3 }, { sum.writes, sum.missing[1].id })
    end
    assert.is_false(overview.will_pass { node(1), node(2), node(3, { role = 'candidate', leader = 0, members = unlinked }) })
  end)

  it('takes the word of the leader for who is cut off, and does not count a voter whose disk hangs', function()
    local function leader(down_ms) return node(1, { members = { { id = 2, down_ms = 0 }, { id = 3, down_ms = down_ms } } }) end
    assert.same({ 'node 1 leads; all 3 nodes are up' }, says { leader(0), node(2), lost(3) })
    assert.matches('^node 3 %(h:3%) does not reach the leader', says { leader(1500), node(2), node(3) }[2])
    local hung = node(2, { down_for = 'disk' })
    assert.is_true(overview.of({ leader(0), hung, node(3) }).writes)
    assert.is_false(overview.of({ leader(1500), hung, node(3) }).writes)
    assert.is_false(overview.of({ leader(1500), hung, down(3) }, true).writes)
  end)

  it('blames the disk, not the network, if the leader misses a node whose write is pending', function()
    local function list(down_ms, ms)
      return { node(1, { members = { { id = 2, down_ms = down_ms } } }), node(2, { election_ms = 1000, pending_write_ms = ms }), node(3) }
    end
    assert.matches('^node 2 %(h:2%) has waited 2.5 s for its disk.*: check the disk', says(list(1500, 2500))[2])
    assert.is_false(overview.will_pass(list(1500, 2500)))
    assert.matches('firewalls', says(list(1500, 3))[2])
    assert.same({ 'node 1 leads; all 3 nodes are up' }, says(list(0, 2500)))
  end)

  it('blames no node for an election, and waits until its result has reached all nodes with a link', function()
    assert.same({}, overview.of({ lost(1), lost(2), node(3, { leader = 0, down_for = 'leader' }) }).missing)
    assert.is_true(overview.will_pass { node(1), node(2), node(3, { leader = 0, members = { { id = 1, linked = true } } }) })
    assert.is_false(overview.will_pass { node(1), node(2), node(3, { role = 'mending', leader = 0 }) })
  end)

  it('warns while nothing is lost yet', function()
    assert.equal('node 1 leads; 2 of 3 nodes are up; WRITES STOP IF ONE MORE IS LOST', says { node(1), node(2), down(3) }[1])
    assert.equal('node 1 leads; 2 of 3 nodes are up; WRITES STOP IF ONE VOTER IS LOST',
      says { node(1), node(2), down(3, { voter = false }) }[1])
    assert.equal('node 1 leads; all 2 nodes are up; WRITES STOP IF ONE IS LOST', says { node(1), node(2) }[1])
    assert.equal('node 1 leads; all 3 nodes are up; WRITES STOP IF ONE MORE IS LOST', says { node(1), node(2, { full = true }), node(3) }[1])
    assert.equal('node 1 leads; all 4 nodes are up', says { node(1), node(2), node(3), node(4) }[1])
  end)

  it('counts for a majority of writes only nodes that take entries', function()
    local full = { full = true }
    local sum = overview.of { node(1), node(2, full), down(3) }
    assert.is_false(sum.writes)
    assert.same({ 'node 1 leads, and WRITES STOP: 1 of 3 voters takes entries, and 2 are needed; 2 of 3 nodes are up',
      'node 2 (h:2): ' .. FULL .. '; ' .. FREE,
      'node 3 (h:3) does not answer: start it again; if it runs, check its process, address and log' }, sum.says)
    assert.is_false(overview.of({ node(1), node(2, full), node(3, full) }).writes)
    local seen = { nearly_full = true } -- others have filled the disk of an idle node
    assert.is_false(overview.of({ node(1, seen), node(2, seen), node(3, seen) }).writes)
    assert.is_true(overview.of({ node(1, seen), node(2), node(3) }).writes) -- it hands over at the next write
    assert.is_true(overview.of({ node(1), node(2, full), node(3) }).writes)
    assert.is_true(overview.of({ node(1), node(2), down(3), node(4, { voter = false, full = true }) }).writes)
    assert.is_false(overview.of({ down(1), node(2, full), node(3, full) }, true).writes) -- a majority answers, and cannot write
    assert.equal('NOBODY LEADS: writes stop. 1 of 3 voters takes entries, and 2 are needed',
      says { lost(1), node(2, { leader = 0, full = true }), down(3) }[1])
  end)

  it('tells a state that has outgrown its volume, and queries that full disks stop', function()
    local outgrown = { full = true, volume = { bytes = 48 * 2^20, needed = 89.5 * 2^20 } }
    assert.equal('node 2 (h:2): ' .. FULL .. '; the state has outgrown its volume of 48 MiB: enlarge it to at least 90 MiB',
      says { node(1), node(2, outgrown), node(3) }[2])
    local new = node(1, { uncommitted_term = true })
    assert.truthy(says { new, node(2, outgrown), node(3, outgrown) }[4]:find('^QUERIES AND BACKUPS STOP, too: node 1 must first commit'))
    assert.is_nil(says { node(1), node(2, outgrown), node(3, outgrown) }[4])
    assert.is_nil(says { new, node(2, outgrown), node(3) }[3]) -- it is about to commit
  end)

  it('says that writes stop, and whom to start', function()
    local sum = overview.of { lost(1), down(2), down(3) }
    assert.equal('NOBODY LEADS: writes stop. 1 of 3 voters is up, and 2 are needed: start node 2 (h:2) or node 3 (h:3). Only if a majority '
      .. 'is lost for good, the last resort is tidelock recover, which can lose acknowledged writes (tidelock help repair)', sum.says[1])
    assert.same({ 0, false, 2 }, { sum.leader, sum.writes, #sum.missing })
    assert.truthy(says { lost(1), down(2) }[1]:find('start node 2 (h:2)', 1, true))
    assert.truthy(says { lost(1), down(2), down(3), down(4) }[1]:find('3 are needed: start node 2 (h:2), node 3 (h:3) or node 4', 1, true))
    assert.truthy(says { lost(1), lost(2) }[1]:find('writes wait until a node is elected', 1, true))
    assert.is_true(overview.will_pass { lost(1), lost(2), down(3) })
    assert.is_false(overview.will_pass { lost(1), down(2), down(3) })
    assert.is_false(overview.will_pass { node(1), node(2), down(3) })
    assert.is_true(overview.will_pass({ node(1), node(2), down(3) }, false)) -- it was elected just now, or leads no more
    assert.is_false(overview.will_pass({ node(1), down(2), down(3) }, false))
  end)

  it('names the voter that the election waits for', function()
    local function awaits(id, voter) return node(id, { role = 'candidate', leader = 0, awaited_voter = voter }) end
    assert.matches('the election waits for node 3 (h:3)', says { awaits(1, 2), awaits(2, 3), down(3) }[1], 1, true)
  end)

  it('waits for those that are starting', function()
    local how_far = { starting = 'has read 1 of 9 files of its log' }
    assert.same({ 'NOBODY LEADS: writes wait until enough nodes have started, of node 2 (h:2)',
      'node 2 (h:2) is starting: it has read 1 of 9 files of its log',
      'node 3 (h:3) does not answer: start it again; if it runs, check its process, address and log' },
      says { lost(1), down(2, how_far), down(3) })
    assert.truthy(says { lost(1), down(2, how_far), down(3), down(4), down(5) }[1]:find('start node 3 (h:3), node 4 (h:4) or node 5', 1, true))
  end)

  it('does not take the word of followers, or of a leader that is cut off, for a majority', function()
    assert.is_false(overview.is_in_doubt { node(1), node(2), down(3) })
    assert.is_true(overview.is_in_doubt { down(1), node(2), node(3) })
    assert.is_true(overview.is_in_doubt { node(1), down(2), down(3) })
    assert.is_false(overview.is_in_doubt { lost(1), down(2), down(3) })
    assert.is_false(overview.of({ node(1), down(2), down(3) }, false).writes)
    assert.truthy(says({ node(1), down(2), down(3) }, false)[1]:find('NOBODY LEADS: writes stop', 1, true))
    assert.is_true(overview.of({ node(1), down(2), down(3) }, true).writes) -- they answer each other, and not whoever asks
  end)

  it('tells a leader that takes no writes, and a cluster that has yet to form', function()
    local parked = overview.of { node(1, { parked_at = 7 }), node(2) }
    assert.same({ false, 'node 1 leads, and cannot take writes: THEY STOP; all 2 nodes are up' }, { parked.writes, parked.says[1] })
    assert.is_false(overview.of({ node(1, { full = true }) }).writes)
    assert.is_false(overview.of({ node(1, { catching_up_blocks_writes = true }) }).writes)
    local paused = { memory_pauses = { present_ms = 100 } }
    assert.equal('node 1 leads, and WRITES WAIT until it has written its snapshot; all 2 nodes are up', says { node(1, paused), node(2) }[1])
    assert.same({ false, true }, { overview.of({ node(1, paused), node(2) }).writes, overview.of({ node(1), node(2, paused) }).writes })
    local forming = node(1, { role = 'forming', leader = 0 })
    assert.equal('the cluster has not formed yet: nothing is served; it waits for node 2 (h:2)', says { forming, down(2) }[1])
    assert.same({ false, true }, { overview.will_pass { forming, forming, down(3) }, overview.will_pass { forming, forming } })
  end)

  it('is followed by who is in trouble, and the way out', function()
    assert.equal("node 2 (h:2): the node is parked at entry 7: odd; run tidelock rebuild 2 to give it the leader's state",
      says { node(1), node(2, { parked_at = 7, parked_for = 'other', parked_why = 'odd' }), node(3) }[2])
    local parked = { parked_at = 7, parked_for = 'other' }
    assert.not_matches('rebuild', says { node(1), node(2, parked), node(3, parked) }[2])
    local too_old = node(2, { parked_at = 7, parked_for = 'other', needs_upgrade = true })
    assert.matches('; upgrade it', says { node(1), too_old, node(3) }[2])
    assert.matches('--written-on', says { node(1), node(2, { parked_at = 7, parked_for = 'dialect' }), node(3) }[2], 1, true)
    assert.equal('node 2 (h:2) is refused: an older copy', says { node(1), down(2, { why = 'an older copy' }) }[2])
    assert.equal('node 2 (h:2): ' .. FULL .. '; ' .. FREE, says { node(1), node(2, { full = true }) }[2])
  end)

  it('offers a skip only if all nodes that answer lack memory for the same entry', function()
    local function starved(id, at) return node(id, { parked_at = at, parked_for = 'memory' }) end
    local function all(list) return table.concat(says(list), '\n') end
    assert.matches('TIDELOCK_LUA_BYTES_MAX.*tidelock skip 7', all { starved(1, 7), starved(2, 7), down(3) })
    assert.matches('TIDELOCK_LUA_BYTES_MAX %(tidelock help repair%)$', all { starved(1, 9), starved(2, 7) })
    assert.falsy(all { node(1), starved(2, 7) }:find 'skip')
    assert.falsy(all { node(1, { parked_at = 7, parked_for = 'other', parked_why = 'out of memory' }) }:find 'skip')
  end)

  it('has no word that scripts look for in the rows', function()
    for _, list in ipairs { { node(1), node(2) }, { lost(1), down(2) }, { lost(1) }, { node(1), down(2), down(3) } } do
      for _, line in ipairs(says(list)) do assert.falsy(line:find('leader', 1, true) or line:find('follower', 1, true), line) end
    end
  end)
end)

-- Returns the status of node 1, which leads and hears nodes 2 and 3, unless `second` and `third` say otherwise.
local function hearing(second, third)
  local members = {}
  for id, more in ipairs { {}, second or {}, third or {} } do
    members[id] = { id = id, linked = more.linked ~= false, down_ms = more.down_ms or 0, match = more.match or 90,
      full = more.full or false }
  end
  return node(1, { members = members, base = 50 })
end

describe('a member that only the command cannot reach', function()
  local ALARM = 'node 1 leads; 2 of 3 nodes are up; WRITES STOP IF ONE MORE IS LOST'

  local function summary(list, confirmed)
    overview.mark_unreached(list, confirmed)
    return overview.of(list, confirmed)
  end

  local function follower(hears_third) return node(2, { members = { { id = 1, linked = true }, { id = 3, linked = hears_third } } }) end

  it('counts as up if the leader hears it, and is still missing', function()
    local list = { hearing(), down(2), down(3, { other = 1 }) }
    local sum = summary(list, true)
    assert.same({ true, 'node 1 leads; all 3 nodes are up', 2 }, { sum.writes, sum.says[1], #sum.missing })
    assert.matches('^node 2 %(h:2%) is up, but cannot be reached from here: .*%-%-to', sum.says[2])
    assert.matches('^node 3 %(h:3%) is up, but cannot be reached from here', sum.says[3])
    assert.is_true(overview.is_down(list[2], list))
  end)

  it('keeps the reason why it cannot be asked', function()
    assert.same({ 'node 1 leads; all 3 nodes are up', 'node 3 (h:3) runs, and cannot be asked: TLS: odd' },
      summary { hearing(), node(2), down(3, { refuses = 'TLS: odd' }) }.says)
  end)

  it('is down if the leader says so, has lost its link, or has had no answer from it yet', function()
    for _, seen in ipairs { { down_ms = 1 }, { linked = false }, { match = 0 } } do
      local sum = summary({ hearing({}, seen), down(2), down(3) }, true)
      assert.equal(ALARM, sum.says[1])
      assert.matches('^node 3 %(h:3%) does not answer', sum.says[3])
    end
  end)

  it('is down if no majority confirms the leader', function()
    for _, list in ipairs { { hearing(), down(2), down(3) }, { down(1), follower(true), down(3) } } do
      local sum = summary(list, false)
      assert.is_false(sum.writes)
      assert.not_matches('from here', table.concat(sum.says))
    end
  end)

  it('is down if the leader has come to miss it while the command waited for its answer', function()
    local P = require 'spec.support.processes'
    local code = [[local status, down_ms = require "cli.status", -1000
      function status.gather()
        down_ms = down_ms + 1000
        local members = { { id = 3, linked = true, match = 9, down_ms = down_ms } }
        return { { id = 1, voter = true, role = "leader", leader = 1, term = 3, members = members }, { id = 2, voter = true },
          { id = 3, voter = true, down = true } }
      end
      print(status.examine("h:1", 1000)[3].unreached)]]
    assert.same({ 0, 'nil\n' }, { P.sh(("%s run -e '%s' 2>&1"):format(P.BIN, code)) })
  end)

  it('counts once for a majority of writes', function()
    assert.is_true(summary { hearing(), node(2, { full = true }), down(3) }.writes)
    local leader = hearing()
    leader.nearly_full = true
    assert.is_false(summary({ leader, node(2, { full = true }), down(3) }, true).writes)
  end)

  it('does not count for a majority of writes if the leader says that its disk is full', function()
    assert.is_false(summary({ hearing({}, { full = true }), node(2, { full = true }), down(3) }, true).writes)
  end)

  it('counts beside a full voter if no leader says so', function()
    local full = follower(true)
    full.full = true
    assert.is_true(summary({ down(1), full, down(3) }, true).writes)
  end)

  it('is neither up nor down on the word of a follower, which cannot see a hung disk', function()
    local sum = summary({ down(1), follower(true), down(3) }, true)
    assert.same({ true, 'node 1 leads; 1 of 3 nodes can be checked from here' }, { sum.writes, sum.says[1] })
    assert.matches('^node 3 %(h:3%) is connected to the cluster, but cannot be reached from here', sum.says[3])
    sum = summary({ down(1), follower(false), down(3) }, true)
    assert.matches('WRITES STOP IF ONE MORE IS LOST', sum.says[1])
    assert.matches('^node 3 %(h:3%) does not answer', sum.says[3])
  end)
end)

describe('a voter that waits for a snapshot', function()
  local DEAD = { down_ms = 5000, linked = false }

  it('stops the writes if the majority needs it', function()
    local sum = overview.of { hearing({ match = 49 }, DEAD), node(2, { last = 49 }), down(3) }
    assert.is_false(sum.writes)
    assert.equal('node 1 leads, and WRITES STOP: 1 of 3 voters takes entries, and 2 are needed; 2 of 3 nodes are up', sum.says[1])
    assert.matches('^node 2 %(h:2%) takes no entries until it has a snapshot from node 1', sum.says[2])
    assert.is_false(overview.of({ hearing({ match = 49 }, DEAD), down(2), down(3) }, true).writes)
  end)

  it('is not missing, and does not stop the writes of the others', function()
    local sum = overview.of { hearing { match = 0 }, node(2, { last = 49 }), node(3) }
    assert.same({ true, {}, 'node 1 leads; all 3 nodes are up; WRITES STOP IF ONE MORE IS LOST' }, { sum.writes, sum.missing, sum.says[1] })
  end)

  it('is not one whose log a new leader does not know yet, or has grown since it answered', function()
    assert.same({ 'node 1 leads; all 3 nodes are up' }, says { hearing { match = 0 }, node(2, { last = 50 }), node(3) })
    assert.same({ 'node 1 leads; all 3 nodes are up' }, says { hearing { match = 50 }, node(2, { last = 49 }), node(3) })
  end)
end)

describe('the rows of status', function()
  local function with_state(id, applied, rows)
    return node(id, { applied = applied, commit = 9, digest = 'd', agreed = {}, quota_bytes = rows * 10, rows = rows + 23, service_rows = rows,
      sessions = 0, timers = 0, timers_failed = 0, snapshot = { index = 0, doing = '', failed = '' },
      service = { limits = { quota = 0 }, mounts = {}, policy = { name = 'manual' } } })
  end

  it('tell the state of the node that has applied most, and the rows of services alone', function()
    for _, list in ipairs { { with_state(1, 2, 1), with_state(2, 9, 5), with_state(3, 8, 4) }, { down(1), with_state(2, 9, 5) } } do
      assert.truthy(table.concat(text.of(list, {}), '\n'):find('\nstate 50 bytes in 5 rows, 0 sessions, 0 timers', 1, true))
    end
  end)
end)
