-- Checks that every frame of a recording of five nodes, and of its thinned report, is a state that Raft allows.
local json, report = require 'tidelock.json', require 'tools.cluster.report'

local function term_at(node, index)
  local term
  for _, run in ipairs(index <= node.last and node.runs or {}) do term = run[1] <= index and run[2] or term end
  return term
end

local function check(nodes)
  for id, node in ipairs(nodes) do
    local copies, committed = 0, term_at(node, node.commit)
    if node.commit > node.last then return id .. ' commits beyond its log' end
    for other_id, other in ipairs(nodes) do
      local term = term_at(other, node.commit)
      if other.last >= node.commit and (term == committed or not term or not committed) then copies = copies + 1 end
      if other.commit >= node.commit and term and committed and term ~= committed then return id .. ' commits another entry' end
      if other ~= node and other.role == 'leader' then
        if node.role == 'leader' and node.term == other.term then return 'two leaders in one term' end
        if term_at(node, node.last) == other.term and node.last > other.last then return id .. ' has more entries than ' .. other_id end
        -- A follower may know of a commit in an earlier term before a new leader does.
        local follows = node.term == other.term and committed == other.term
        if follows and node.commit > other.commit then return id .. ' commits before ' .. other_id end
      end
    end
    if copies < 3 then return id .. ' commits without a majority' end
  end
end

-- A terminal draws after each line that is not partial, and the other views after the last line of a moment.
local function play(lines, by_time)
  local nodes, frames, overwritten = {}, 0, 0
  for id = 1, 5 do nodes[id] = { last = 0, commit = 0 } end
  for i, line in ipairs(lines) do
    local node = nodes[line.node]
    if line.kind == 'state' then node.role, node.term = line.role, line.term end
    if line.kind == 'progress' then node.last, node.commit, node.runs = line.last, line.commit, line.runs end
    if line.kind == 'overwritten' then overwritten = overwritten + 1 end
    if (line.kind == 'state' or line.kind == 'progress') and not line.partial and not by_time or (lines[i + 1] or {}).at ~= line.at then
      local wrong = check(nodes)
      assert(not wrong, ('at %d ms: %s'):format(line.at, wrong or ''))
      frames = frames + 1
    end
  end
  assert(frames > 50 and overwritten > 0 and nodes[1].commit > 20, 'too little has happened')
end

local lines = {}
for text in io.lines(arg[1]) do lines[#lines + 1] = json.decode(text) end
play(lines)
play(report.thin(lines, 20), true)
print 'all frames are possible'
