-- cli/status_text.lua: formats the status of members as lines for people. Sends no requests.
local clean, overview, shell = require 'internal.escape'.line, require 'cli.overview', require 'internal.shell'

local text = {}

-- Explains a parked node, and what to do about it while other nodes serve.
local function parked(node, others)
  if node.waits then return '  WAITS: ' .. node.parked_why end
  local may_rebuild = others and node.parked_for ~= 'snapshot' and node.parked_for ~= 'dialect' and not overview.is_too_old(node)
  return ('  PARKED at entry %d: %s%s'):format(node.parked_at, node.parked_why,
    may_rebuild and ("; tidelock rebuild %d: it takes the leader's state"):format(node.id) or '')
end

local function note_of(node, others)
  if node.parked_at > 0 then return parked(node, others) end
  if (node.damage or '') ~= '' then return '  DAMAGED LOG: ' .. node.damage end
  if node.why then return '  refused: ' .. node.why end
  if node.doubtful then return '  no majority confirms that it leads' end
  if overview.lacks_room(node) then return '  DISK NEARLY FULL: takes no more entries; ' .. overview.room_advice(node) end
  return node.ending and '  ending' or ''
end

-- Adds a row for each member, then lines about snapshots and states.
local function add_nodes(lines, list)
  local commit, others = 0, overview.can_rebuild(list)
  for _, node in ipairs(list) do
    commit = math.max(commit, node.commit or 0)
  end
  for _, node in ipairs(list) do
    if node.down then
      local more = node.starting and 'starting: it ' .. node.starting or node.other and ('down: node %.0f is there'):format(node.other)
        or node.refuses and 'cannot be asked: ' .. node.refuses
      lines[#lines + 1] = ('%d  %-21s %s'):format(node.id, node.address, more or node.why and 'down: refused: ' .. node.why or 'down')
    else
      lines[#lines + 1] = ('%d  %-21s %-9s term %d  commit %d  applied %d  lag %d  digest %s at %d%s'):format(node.id, node.address,
        node.role, node.term, node.commit, node.applied, math.max(0, commit - node.applied), node.digest, node.applied,
        note_of(node, others) .. (overview.why_holds(node) and '  HOLDS A REMOVED FILE: do not stop it' or ''))
    end
  end
  for _, node in ipairs(list) do
    local s = not node.down and node.snapshot
    if s and (s.index > 0 or s.doing ~= '' or s.failed ~= '') then
      local newest = s.index == 0 and 'no snapshot' or node.parked_for == 'snapshot' and ('damaged snapshot at %d'):format(s.index)
        or ('snapshot at %d, %d bytes, %d s old'):format(s.index, s.bytes, math.floor(s.age / 1000))
      lines[#lines + 1] = ('%d  %s, log after %d%s%s'):format(node.id, newest, node.base,
        s.doing ~= '' and ('; %s %d%%'):format(s.doing, s.percent) or '', s.failed ~= '' and '; failed: ' .. s.failed or '')
    end
    if not node.down and node.agreed.differs then
      lines[#lines + 1] = ('%d  THIS NODE HAS ANOTHER STATE than the majority'):format(node.id)
    end
  end
end

local function sorted_names(map)
  local names = {}
  for name in pairs(map or {}) do names[#names + 1] = name end
  table.sort(names)
  return names
end

-- Returns the node that has applied most, which knows best what runs in the cluster; nil: none has applied anything.
local function most_advanced(list)
  local best
  for _, node in ipairs(list) do
    if not node.down and node.service.mounts and (not best or node.applied > best.applied) then best = node end
  end
  return best
end

-- Says when a timer failed, and why: one of status.service.failures.
function text.failure(failure)
  return ('%s FAILED at entry %.0f, %s: %s: %s'):format(failure.what, failure.entry, os.date('!%Y-%m-%d %H:%M:%S UTC', failure.at / 1000),
    failure.code, failure.message)
end

-- Formats an item of work_text.troubles.
function text.trouble(one) return ('%s\n    %s'):format(clean(one.what), clean(shell.complete(one.todo))) end

-- Adds what runs in the cluster, as one node reports it. Nodes before version 0.2.0 do not count the services' rows separately.
local function add_service(lines, node)
  local service = node.service
  local quota = service.limits.quota
  lines[#lines + 1] = ('state %d bytes in %d rows%s, %d sessions, %d timers%s'):format(node.quota_bytes,
    node.service_rows or node.rows,
    quota > 0 and (' (quota %.0f bytes)'):format(quota) or '', node.sessions, node.timers,
    node.timers_failed > 0 and (', %d failed'):format(node.timers_failed) or '')
  local limit = service.limits.state_bytes or 0
  if node.memory and limit > 0 and node.memory.state > limit * 0.8 then
    lines[#lines + 1] = ('the state takes %.0f%% of its memory (the limit state_bytes): at 100%%, commands that add data are refused')
      :format(node.memory.state / limit * 100)
  end
  for _, failure in ipairs(service.failures or {}) do
    lines[#lines + 1] = text.failure(failure)
  end
  for _, name in ipairs(sorted_names(service.mounts)) do
    local mount = service.mounts[name]
    lines[#lines + 1] = ('mount %s: %s version %d, code %s'):format(name, mount.module, mount.version, mount.hash)
  end
  for _, name in ipairs(sorted_names(service.refused)) do
    lines[#lines + 1] = ('mount %s: REFUSED: %s'):format(name, service.refused[name])
  end
  local policy = service.policy
  if policy.name ~= 'manual' then
    lines[#lines + 1] = ('policy %s version %d, code %s'):format(policy.name, policy.version, policy.hash)
  end
  if policy.alarm then
    lines[#lines + 1] = ('policy %s FAILED; until one is deployed again, operators alone decide: %s'):format(policy.name, policy.alarm)
  end
  local migration = service.migration
  if migration and migration.version then -- not of the one in force
    lines[#lines + 1] = ('mount %s: version %.0f waits until its indexes are built: %d %% so far; version %.0f serves until then'):format(
      migration.mount, migration.version, 100 * migration.indexed / math.max(1, migration.rows), migration.from)
  elseif migration and migration.checking then
    lines[#lines + 1] = ('mount %s: its open flows are being checked against the new version; BUSY until then'):format(migration.mount)
  elseif migration and migration.mount then
    lines[#lines + 1] = ('mount %s: is being migrated from version %d, %d steps so far; BUSY until then'):format(migration.mount,
      migration.from, migration.steps)
  elseif migration then
    local failed = migration.failed
    lines[#lines + 1] = ('mount %s: its last migration failed and was undone: %s: %s'):format(failed.mount, failed.code, failed.message)
  end
end

-- list: the result of status.gather. first: lines that come before all others (cli/overview.lua). -> text; each line is escaped, whatever nodes
-- report
function text.of(list, first)
  local lines = {}
  for i, line in ipairs(first) do lines[i] = line end
  add_nodes(lines, list)
  for i, line in ipairs(lines) do lines[i] = shell.complete(line) end -- the lines that follow quote the errors of services
  local node = most_advanced(list)
  if node then add_service(lines, node) end
  for i, line in ipairs(lines) do lines[i] = clean(line) end
  return lines
end

return text
