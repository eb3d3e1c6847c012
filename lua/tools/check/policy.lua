-- tools/check/policy.lua: runs a membership policy through the situations that every cluster meets.
local escape, machine, policy_host = require 'internal.escape', require 'tools.native.machine', require 'tools.test.policy_host'
local common, policy_cluster = require 'tools.test.policy_common', require 'tools.test.policy_cluster'

local MINUTE, HOUR = 60000, 3600000
local REVIEWS = 30        -- in one wait, so that hours pass quickly even with a short `every`
local RESTLESS = 5        -- decisions in the second quiet hour
local FLAPS = 10
local SLOW_WRITE_MS = 800
local SHOWN_DECISIONS = 3 -- after each step of a counterexample

-- One situation: a host, and the steps so far in words.
local run = {}
run.__index = run

local function decision_text(decision)
  local parts = {}
  for i, one in ipairs(decision.op and { decision } or decision) do
    parts[i] = ('%s %d%s'):format(one.op, one.id, one.with and ' with ' .. one.with or '')
  end
  return table.concat(parts, ', ') .. (decision.why and ' (' .. decision.why .. ')' or '')
end

-- Notes a step, calls f(host, ...), and notes what the policy has decided meanwhile. Returns those decisions.
function run:step(text, f, ...)
  local before = #self.host:decisions()
  self.story[#self.story + 1] = text
  local ok, why = pcall(f, self.host, ...)
  local made = { unpack(self.host:decisions(), before + 1) }
  for i = 1, math.min(#made, SHOWN_DECISIONS) do self.story[#self.story + 1] = '  the policy decides: ' .. decision_text(made[i]) end
  if #made > SHOWN_DECISIONS then self.story[#self.story + 1] = ('  and %d more decisions'):format(#made - SHOWN_DECISIONS) end
  if not ok then error(why, 0) end
  local waiting = self.host:status().waiting
  local reason = waiting and waiting.why:gsub(' with the rest of its change', '') or ''
  if reason:find '^%l+ %d+ is refused, because' then self:warn('the decision ' .. waiting.why) end
  return made
end

local function wait(host, ...)
  for _, ms in ipairs { ... } do
    host.review_ms = math.max(250, math.floor(ms / REVIEWS))
    host:advance(ms)
  end
end

-- Keeps the first warning. The run continues, since an error may follow.
function run:warn(text) self.warning = self.warning or { text = text, story = { unpack(self.story) }, is_warning = true } end

function run:settle()
  self:step('an hour passes', wait, MINUTE, HOUR - MINUTE)
  if #self:step('another hour passes', wait, HOUR) >= RESTLESS then
    self:warn 'the policy never settles; make review return nil once the cluster is as it should be'
  end
end

-- Adds a learner to each zone. An operator invites those that the policy refuses. One has no tags.
function run:add_spares()
  for i, zone in ipairs(self.zones) do
    self.last_id = (self.last_id or self.founders) + 1
    local node = { id = self.last_id, zone = zone, tags = i < 3 and self.tags or nil, lag = 5000 }
    self:step(('node %d joins in zone %s, and catches up after 5 s'):format(node.id, zone), function(host)
      if not host:join(node) and not (host:request { op = 'add', id = node.id, force = true } and host:join(node)) then return end
      wait(host, 5000)
      host:lag(node.id, 0)
    end)
  end
end

local function sentence(ids, of_one, of_many) return (ids[2] and of_many or of_one):format(table.concat(ids, ', ')) end

function run:silence(...) self:step(sentence({ ... }, 'node %s falls silent', 'nodes %s fall silent'), self.host.silence, ...) end

-- Ends all faults. The founders survived the loss of any node, so the cluster must again.
function run:recover(...)
  if ... then self:step(sentence({ ... }, 'node %s runs again', 'nodes %s run again'), self.host.resume, ...) end
  self:settle()
  local voters = self.host:voters()
  if #voters < 3 then
    self:warn(('the policy makes a healthy cluster tolerate fewer failures: it leaves the voters { %s }; keep at least three')
      :format(table.concat(voters, ', ')))
  end
  return voters
end

-- An even number of voters tolerates no more failures than one fewer, and needs more of them for each write.
function run:recover_to_odd(...)
  local voters = self:recover(...)
  if #voters % 2 == 0 and self.host:learners()[1] then
    self:warn(('the policy settles on the voters { %s } although it has a spare; aim for an odd number'):format(table.concat(voters, ', ')))
  end
end

function run:members_in(zone, role)
  local ids = {}
  for _, member in ipairs(self.host:status().members) do
    ids[#ids + 1] = member.zone == zone and (role or member.role) == member.role and member.id or nil
  end
  return ids
end

local function healthy(self)
  self:recover()
  self:add_spares()
  self:recover()
  for _, zone in ipairs(self.zones) do
    if #self:members_in(zone, 'voter') * 2 >= #self.host:voters() then
      self:warn(('the policy makes a healthy cluster tolerate fewer failures: it no longer survives the loss of zone %s'):format(zone))
    end
  end
  self:step('a node without a zone or tags asks to join', self.host.join)
  local has_bare_refusal, has_answer = false, false
  for _, change in ipairs { { op = 'promote', id = 4 }, { op = 'transfer', id = 2 }, { op = 'demote', id = 4 }, { op = 'remove', id = 4 },
    { op = 'remove', id = 5 }, { op = 'remove', id = 6 } } do
    self:step('an operator asks to ' .. decision_text(change), function(host)
      local ok, err = host:request(change)
      if err and err.message:find 'neither true nor a reason$' then has_bare_refusal = true
      elseif ok or err.code == 'DENIED' then has_answer = true end
      wait(host, 5000)
    end)
  end
  if has_bare_refusal and not has_answer then
    self:warn 'admit refuses every request of an operator without a reason; end it with `return true`, or return nil and a reason'
  end
end

local function dead_voter(self)
  self:add_spares()
  self:step('a minute passes', wait, MINUTE)
  self:silence(2)
  self:settle()
  self:recover_to_odd(2)
end

local function no_spare(self)
  self:silence(2)
  self:settle()
  self:recover(2)
end

local function spares_only(self)
  self:add_spares()
  self:settle()
end

local function many_spares(self)
  self:add_spares()
  self:add_spares()
  self:recover_to_odd()
end

local function promoted_spare(self)
  self:add_spares()
  self:step('a minute passes', wait, MINUTE)
  self:silence(2)
  self:step('a minute passes', wait, MINUTE)
  local before, spare, is_promoted = #self.host:voters(), self.host:learners()[1], false
  if not spare then return end
  self:step('an operator promotes node ' .. spare, function(host) is_promoted = host:request { op = 'promote', id = spare, force = true } end)
  self:settle()
  local voters = self.host:voters()
  if is_promoted and #voters <= before and (voters[1] == 2 or voters[2] == 2) then
    self:warn 'the policy takes the vote from a healthy node, and leaves it with the dead node 2'
  end
end

local function late_spare(self)
  self:silence(1)
  self:settle()
  self:add_spares()
  self:step('an hour passes', wait, MINUTE, HOUR - MINUTE)
  self:recover(1)
end

local function lost_zone(self)
  self:add_spares()
  self:step('a minute passes', wait, MINUTE)
  local lost = self:members_in(self.zones[self.founders == 3 and 3 or 1])
  if lost[1] then self:silence(unpack(lost)) end
  self:settle()
  self:recover(unpack(lost))
end

local function flapping(self)
  local changes = 0
  for _, decision in ipairs(self:step(('node 2 is silent for 2 s and answers for 2 s, %d times'):format(FLAPS), function(host)
    for _ = 1, FLAPS do
      host:silence(2)
      wait(host, 2000)
      host:resume(2)
      wait(host, 2000)
    end
  end)) do changes = changes + (decision.op == 'transfer' and 0 or 1) end
  if changes >= FLAPS then self:warn 'the policy never settles while a node flaps; wait until silent_ms or steady_ms is several seconds' end
  self:recover()
end

local function flapping_with_spares(self)
  self:add_spares()
  self:step('a minute passes', wait, MINUTE)
  flapping(self)
end

local function restarting_spares(self)
  self:add_spares()
  self:settle()
  local count = #self.host:status().members
  for _, id in ipairs(self.host:learners()) do
    self:step(('node %d restarts, and is silent for 15 s'):format(id), function(host)
      host:silence(id)
      wait(host, 15000)
      host:resume(id)
      wait(host, 3000)
    end)
  end
  self:settle()
  if #self.host:status().members < count then
    self:warn 'the policy removes a spare that has only restarted; check that its times are in ms, and that it notices a return'
  end
end

local function dead_spares(self)
  self:add_spares()
  self:step('a minute passes', wait, MINUTE)
  local spares = self.host:learners()
  if not spares[1] then return end
  self:silence(unpack(spares))
  self:step('a minute passes', wait, MINUTE)
  self:silence(2)
  self:step('an hour passes', wait, MINUTE, HOUR - MINUTE)
  self:step('an operator removes node 2', function(host) host:request { op = 'remove', id = 2, force = true } wait(host, MINUTE) end)
  for _, member in ipairs(self.host:status().members) do
    if member.role == 'voter' and member.silent_ms > 0 and member.id > self.founders then
      self:warn(('the policy makes the dead node %d a voter; test its silent_ms'):format(member.id))
    end
  end
end

local function parked_voter(self)
  self:add_spares()
  self:step('node 2 parks', self.host.park, 2)
  self:settle()
  self:recover(2)
end

local SITUATIONS = { { 'a healthy cluster', healthy }, { 'a dead voter with a spare', dead_voter },
  { 'a dead leader, and a spare that comes late', late_spare }, { 'a lost zone', lost_zone },
  { 'a lost zone of five voters', lost_zone, founders = 5 }, { 'a flapping node', flapping },
  { 'a flapping node and spares', flapping_with_spares }, { 'spares that restart', restarting_spares }, { 'dead spares', dead_spares },
  { 'many spares', many_spares }, { 'a dead voter and an operator', promoted_spare },
  { 'a parked voter', parked_voter }, { 'two voters in one zone', run.settle, founders = 5, zones = { 3, 1, 2 } },
  { 'a zone that has only a spare', spares_only, zones = { 1, 2, 1 } }, { 'a dead voter without a spare', no_spare } }

-- Gives the nodes `ids` a fault of their disks, after two spares have joined. Simulated nodes are slower, so this takes no hours.
function run:fail_disks(ids, text, fault, ...)
  for id = self.founders + 1, self.founders + 2 do
    local node = { id = id, zone = self.zones[id - self.founders + 1], tags = self.tags }
    self:step(('node %d joins in zone %s'):format(id, node.zone), function(host)
      if not host:join(node) and host:request { op = 'add', id = id, force = true } then host:join(node) end
    end)
  end
  for _, member in ipairs(self.host:status().members) do
    if ids[member.id] then self:step(text:format(member.id), fault, member.id, ...) end
  end
  self:step('a minute passes', wait, MINUTE)
  if #self:step('another minute passes', wait, MINUTE) >= RESTLESS then
    self:warn 'the policy never settles; do not give the vote back to a member that is still full or slow'
  end
end

local function full_disks(ids)
  return function(self) self:fail_disks(ids, 'the disk of node %d fills up', self.host.fill_disk) end
end

local function slow_voter(self) self:fail_disks({ [2] = true }, 'the disk of node %d becomes slow', self.host.slow_disk, SLOW_WRITE_MS) end

local DISK_SITUATIONS = { { 'a full voter', full_disks { [2] = true }, host = policy_cluster },
  { 'a full voter and full spares', full_disks { [2] = true, [4] = true, [5] = true }, host = policy_cluster },
  { 'a slow voter', slow_voter, host = policy_cluster } }

-- Whether the policy's own files read a field of disks from the variable of a loop over the members. This decides an exit code, so in
-- doubt they do not: if they assign such a field, or pass on a table of tags, which may have any field.
local function reads_disks(is)
  local files = {}
  for name, source in pairs(is.sources) do
    if not name:find '^tidelock%.' then table.insert(files, source) end
  end
  local code = table.concat(files, '\n'):gsub('%-%-%[(=*)%[.-%]%1%]', ''):gsub('%-%-[^\n]*', '')
  if code:find '%f[%w_]tags[^%w_.[]' then return false end
  for variable in code:gmatch ',%s*([%w_]+)%s+in%s+i?pairs%s*%(%s*[%w_]+%.members%s*%)' do
    for _, field in ipairs { 'full', 'slow', 'space_ms' } do
      local is_read = code:find('[^%w_.\'"]' .. variable .. '%.' .. field .. '%f[^%w_]')
      if is_read and not code:find('[.{,]%s*' .. field .. '%s*=[^=]') then return true end
    end
  end
  return false
end

-- Returns three zones and the tags of a spare. They include those that the source names, so that its branches for them run.
local function vocabulary(source)
  local zones, tags, seen = { 'a', 'b', 'c' }, {}, { a = true, b = true, c = true }
  for name, value in source:gmatch '([%w_.]+)%s*[~=]?=%s*[\'"]([%w_-]+)[\'"]' do
    local tag = name:match 'tags%.([%w_]+)$'
    if tag and not next(tags) then tags[tag] = value end
    if (name:lower():find 'zone' or name:lower():find 'home' or name == 'leader') and not seen[value] and value ~= 'map' then
      seen[value], zones = true, { zones[2], zones[3], value }
    end
  end
  local tag = source:match 'tags%.([%w_]+)'
  if tag and not next(tags) then tags[tag] = '100' end
  return zones, tags
end

local function play(is, situation)
  local self = setmetatable({ founders = situation.founders or 3 }, run)
  self.zones, self.tags = vocabulary(is.sources[is.main])
  local nodes, places = {}, {}
  for id = 1, self.founders do
    nodes[id] = { zone = self.zones[(situation.zones or { 1, 2, 3 })[(id - 1) % 3 + 1]] }
    places[id] = ('%d in zone %s'):format(id, nodes[id].zone)
  end
  self.story = { 'the voters are ' .. table.concat(places, ', ') }
  local ok, why = pcall(function()
    self.host = (situation.host or policy_host).new(is.bundle, { nodes = nodes })
    for _, decision in ipairs(self.host:decisions()) do self.story[2] = '  the policy decides: ' .. decision_text(decision) end
    situation[2](self)
  end)
  if self.host then self.host:close() end
  return not ok and { text = tostring(why), story = self.story } or self.warning, self.host and self.host:decisions()[1]
end

-- Returns the first failure, or else the first warning; and whether the policy has decided anything.
local function play_all(is, situations)
  local found, has_decided
  for _, situation in ipairs(situations) do
    local one, decision = machine.silently(play, is, situation)
    has_decided = has_decided or decision
    if one and not (found and one.is_warning) then found, one.title = one, situation[1] end
    if found and not found.is_warning then break end
  end
  return found, has_decided
end

local function finding_text(label, path, found)
  local lines = { escape.line(('%s%s: with %s, %s'):format(label, path, found.title, found.text)) }
  for _, line in ipairs(found.story) do lines[#lines + 1] = '    ' .. escape.line(line) end
  return table.concat(lines, '\n')
end

--- Reports the first finding with outages, and the first with faults of disks. The second is only a note for a policy that knows nothing
--- of disks, so that its exit code stays.
---@param is lint.module
---@param path string
---@param say fun(text: string, may_be_right: boolean?)
---@param strict boolean? a warning is a failure
return function(is, path, say, strict)
  local function report(found) say(finding_text(found.is_warning and 'warning: ' or '', path, found), found.is_warning and not strict) end
  local function note(text) say(escape.line(('note: %s: %s'):format(path, text)), true) end
  local found, has_decided = play_all(is, SITUATIONS)
  if found then report(found) end
  if found and not found.is_warning then return end
  local input = common.stand_in(is.bundle).input
  if input then return note(('check tried no outages, because it has no answer of %s; use h:input in a spec'):format(input)) end
  local on_disks, has_decided_on_disks = play_all(is, DISK_SITUATIONS)
  if on_disks and reads_disks(is) then
    report(on_disks)
  elseif on_disks and not found then
    say(finding_text('note: ', path, on_disks), true)
  elseif is.table.review and not (found or has_decided or has_decided_on_disks) then
    note 'review changed no member in any situation; test its operations in a spec'
  end
end
