-- Scenarios: each file is played by `tidelock sim`, and says the same as the text below its dashes (spec/scenario/README.md).
--
-- GOLDEN=rewrite (make golden) writes that text anew: a difference is reviewed like code, never edited by hand.
require 'spec.support.preloaded'
local binary = (os.getenv('TIDELOCK_BUILD') or 'build/release') .. '/tidelock'

local function lines_of(command)
  local out, pipe = {}, assert(io.popen(command))
  for line in pipe:lines() do out[#out + 1] = line end
  pipe:close()
  return out
end

local function slurp(path)
  local file = assert(io.open(path))
  local text = file:read('*a')
  file:close()
  return text
end

local function spit(path, text)
  local file = assert(io.open(path, 'w'))
  file:write(text)
  file:close()
end

-- Returns the output of `tidelock sim`, and its exit code. With talk: its messages on stderr instead.
local function sim(path, talk)
  local out = assert(io.popen(('%s sim %s %s; echo "#!$?"'):format(binary, path, talk and '2>&1 >/dev/null' or '')))
  local text, code = out:read('*a'):match('^(.*)#!(%d+)\n$')
  out:close()
  return text, tonumber(code)
end

-- Plays a text: its exit code, and what it says.
local function play(text)
  local path = os.tmpname() .. '.txt'
  spit(path, text)
  local said, code = sim(path, true)
  os.remove(path)
  return code, (said:gsub(path:gsub('%p', '%%%0'), 'FILE'))
end

describe('the scenario', function()
  local paths, said_of = lines_of('ls spec/scenario/*.txt'), nil

  -- Plays all in one process, for starting one for each takes longer than most scenarios.
  local function all_said()
    local out = {}
    for _, line in ipairs(lines_of(('%s run spec/support/play_scenarios.lua %s 2>&1'):format(binary, table.concat(paths, ' ')))) do
      local path, said = line:match('^(spec/scenario/%S+%.txt) (.*)$')
      if path then out[path] = said end
    end
    return out
  end

  for _, path in ipairs(paths) do
    it(path, function()
      if os.getenv('GOLDEN') == 'rewrite' then
        local script = slurp(path):match('^(.-\n)%-%-%-%-+\n') or slurp(path)
        local bare = os.tmpname() .. '.txt'
        spit(bare, script)
        local output, code = sim(bare)
        local why = sim(bare, true)
        os.remove(bare)
        assert(code == 0, path .. ': ' .. why)
        spit(path, script .. '----\n' .. output)
      end
      said_of = said_of or os.getenv('GOLDEN') ~= 'rewrite' and all_said() or {}
      if said_of[path] ~= 'ok' then -- alone, it says all
        local said, code = sim(path, true)
        assert(code == 0, said)
      end
      assert.truthy(slurp(path):find('\n----\n[^\n]'), 'has no transcript: make golden')
    end)
  end
end)

describe('the scenario language', function()
  -- A scenario, its exit code, and what is said of it.
  local cases = {
    { 'timeout 1 2', 78, 'FILE:1: timeout: what is 2? at most 1 word follows' },
    { 'campaing 1', 78, 'FILE:1: campaing is no verb; the verbs are: abort-change advance campaign' },
    { 'campaign 4', 78, 'FILE:1: campaign wants a node, 1 to 3, not 4' },
    { 'nodes 8', 78, 'FILE:1: nodes wants a whole number from 1 to 7, not 8' },
    { 'campaign 1\n\nnodes 3', 78, 'FILE:3: nodes must come before the first step' },
    { 'node 1 term 1 log 1 2', 78, 'FILE:1: node 1: its log has a term above its own, 1' },
    { 'node 1 log 2 1', 78, 'FILE:1: node 1: terms in a log begin at 1 and never fall' },
    { 'node 1 term 2 log 1 leader\ncampaign 2', 78, 'node 1 leads term 2, so its log has an entry of term 2: its first' },
    { 'node 1 term 2 log 1 2 leader\ncampaign 2', 78, 'only 1 of 3 nodes can have voted for it' },
    { 'set prevote maybe', 78, 'FILE:1: set prevote wants on or off, not maybe' },
    { 'set voters 1,2\nset learners 2,3', 78, 'FILE:2: set learners: node 2 is among the voters, and cannot be both' },
    { 'set speed 3', 78, 'FILE:1: set knows prevote checkquorum' },
    { 'deliver 1', 78, 'FILE:1: deliver wants a way: 1->2, 1->*, *->2, or both ways: 1-2; not 1' },
    { 'raw 2->1 Hello', 78, 'FILE:1: raw wants a message: RequestVote, PreVote, VoteReply' },
    { 'node 1 log 1 1 base 3', 78, 'FILE:1: node 1: what is up to base is committed, and the log has at least that: 2' },
    { 'compact 1 keep', 78, 'FILE:1: compact keep wants a whole number from 0 on, not nothing' },
    { 'compact 1 1 1', 78, 'FILE:1: compact takes a node, perhaps an index, and perhaps keep N; not 1' },
    { 'compact 1 2', 1, 'FILE:1: node 1: not all up to 2 is committed and durable here' },
    { 'install 1\nexpect 1 taken', 1, 'FILE:2: node 1 has refused the last proposal' },
    { 'expect 1 offered 2', 1, 'FILE:1: node 1 has offered 0, not 2' },
    { 'raw 2->1 RequestVote granted yes', 78, 'FILE:1: RequestVote has no field granted; it has term lastLogIndex lastLogTerm' },
    { 'crash 1\npropose 1', 78, 'FILE:2: propose: node 1 is down; restart it first' },
    { 'restart 1', 78, 'FILE:1: restart: node 1 is up; crash it first' },
    { 'expect 1 colour red', 78, 'FILE:1: of a node can be expected: follower' },
    { 'expect', 78, 'FILE:1: expect what?' },
    { 'deliver 1->2', 1, 'FILE:1: nothing to deliver is on the way 1->2' },
    { 'campaign 1\nstabilize\nexpect 1 follower', 1, 'FILE:3: node 1 is a leader' },
    { 'expect 1 term 2', 1, 'FILE:1: node 1 has term 1, not 2' },
    { 'expect 1 term >1', 1, 'FILE:1: node 1 has term 1, not >1' },
    { 'expect 1 voted 2', 1, 'FILE:1: node 1 voted none, not 2' },
    { 'expect 1 log 1 1', 1, 'FILE:1: node 1 has log 1, not 1 1' },
    { 'node 2 log 1 1\nexpect * log same', 1, 'FILE:2: node 2 has another log: 1 1, not 1' },
    { 'campaign 1\nexpect no 1->2', 1, 'FILE:2: there is 1 on the way, the first: 1->2 PreVote term 2' },
    { 'campaign 1\ndeliver 1->2\ndeliver 2->1\nexpect no 1->3 RequestVote', 1, 'FILE:4: there is 1 on the way, the first: 1->3 RequestVote' },
    { 'campaign 1\nexpect 1->2 AppendEntries', 1, 'FILE:2: no 1->2 AppendEntries; on the way: 1, the first: 1->2 PreVote' },
    { 'campaign 1\nexpect 1->* 3', 1, 'FILE:2: 2 on the way, the first' },
    { 'expect leader 1', 1, 'FILE:1: nobody leads' },
    { 'read 1\nexpect read 1 answered', 1, 'FILE:2: read 1 is refused' },
    { 'read 1\nexpect read 9007199254740993 refused', 1, 'FILE:2: there was no read 9007199254740992' },
    { 'set-back 1', 78, 'FILE:1: set-back: node 1 is up; crash it first' },
    { 'crash 1\nset-back 1', 78, 'FILE:2: set-back: there is no copy of the disk of node 1; copy-disk makes one' },
    { 'park 1 now', 78, 'FILE:1: park takes a node, and perhaps waits: for another runtime; not now' },
    { 'expect unled 5', 78, 'FILE:1: expect unled: since when? watch begins to measure' },
    { 'watch\nrun 100\nexpect unled all <100', 1, 'FILE:3: nobody led for 100 ms in all' },
    { 'expect committed 2', 1, 'FILE:1: 1 is committed' },
    { 'campaign 1\nstabilize within 3', 1, 'FILE:2: still not quiet after 4 messages' },
    { 'campaign 1\n----\n> campaign 2\n', 1, 'FILE: the transcript differs in its line 1\n  expected: > campaign 2\n  got:      > campaign 1' },
    -- Checks that break, in what was set up, and by votes made by hand.
    { 'node 1 log 1 1 2\nnode 2 log 1 2 2\nstatus', 1, 'FILE:3: node 2: log matching: equal entries after unequal ones (3)' },
    { 'set prevote off\ncampaign 1\ncampaign 2\nraw 3->1 VoteReply term 2 voteGranted yes\nraw 3->2 VoteReply term 2 voteGranted yes', 1,
      'FILE:5: node 2: election safety: two leaders in a term (2)' },
    { 'node 1 log 1 1 commit 2\nstatus', 1, 'FILE:2: node 1: committed, and not durable on a majority (2)' },
  }
  for _, case in ipairs(cases) do
    it('says of ' .. case[1]:gsub('\n', ' / ') .. ': ' .. case[3]:gsub('\n', ' '), function()
      local code, said = play(case[1] .. (case[1]:sub(-1) == '\n' and '' or '\n'))
      assert.truthy(said:find(case[3], 1, true), said)
      assert.equal(case[2], code, said)
    end)
  end

  it('is for one file, which is there', function()
    assert.equal(2, select(2, sim('', true)))
    assert.equal(2, select(2, sim('a b', true)))
    local said, code = sim('/nowhere/a.txt', true)
    assert.truthy(said:find('/nowhere/a.txt', 1, true), said)
    assert.equal(78, code)
  end)
end)
