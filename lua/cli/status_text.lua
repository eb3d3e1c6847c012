-- cli/status_text.lua: formats the status of members as lines for people. Sends no requests.
local clean, overview, shell = require 'internal.escape'.line, require 'cli.overview', require 'internal.shell'
local sorted = require 'internal.names'.sorted

local text = {}

-- Marks the state of a node in its row. The lines before the rows explain it.
local function note_of(node)
  if node.down_for == 'disk' then return '  DISK HANGS' end
  if node.parked_at > 0 then return node.waits and '  WAITS' or ('  PARKED at entry %d'):format(node.parked_at) end
  if (node.damage or '') ~= '' then return '  DAMAGED LOG' end
  if node.why then return '  refused: ' .. node.why end
  if node.doubtful then return '  no majority confirms that it leads' end
  return overview.find(node, 'disk_full') and '  DISK NEARLY FULL' or node.ending and '  ending' or ''
end

-- Adds a row for each member, then lines about snapshots.
local function add_nodes(lines, list)
  local commit = 0
  for _, node in ipairs(list) do
    commit = math.max(commit, node.commit or 0)
  end
  for _, node in ipairs(list) do
    if node.down then
      local other = node.other and ('down: node %.0f%s is there'):format(node.other, node.other == node.id and ' of another cluster' or '')
      local more = node.starting and 'starting: it ' .. node.starting or node.refuses and 'cannot be asked: ' .. node.refuses
        or node.unreached and node.unreached .. ', not reachable from here' or other
      lines[#lines + 1] = ('%d  %-21s %s'):format(node.id, node.address, more or node.why and 'down: refused: ' .. node.why or 'down')
    else
      lines[#lines + 1] = ('%d  %-21s %-9s term %d  commit %d  applied %d  lag %d  digest %s at %d%s'):format(node.id, node.address,
        node.role, node.term, node.commit, node.applied, math.max(0, commit - node.applied), node.digest, node.applied,
        note_of(node) .. (overview.removed_file(node) and '  HOLDS A REMOVED FILE: do not stop it' or ''))
    end
  end
  for _, node in ipairs(list) do
    local s = not node.down and node.snapshot
    if s and (s.index > 0 or s.doing ~= '') then
      local newest = s.index == 0 and 'no snapshot' or node.parked_for == 'snapshot' and ('damaged snapshot at %d'):format(s.index)
        or ('snapshot at %d, %d bytes, %d s old'):format(s.index, s.bytes, math.floor(s.age / 1000))
      lines[#lines + 1] = ('%d  %s, log after %d%s'):format(node.id, newest, node.base,
        s.doing ~= '' and ('; %s %d%%'):format(s.doing, s.percent) or '')
    end
  end
end

--- Formats a finding as two lines: what is wrong, and what to do.
---@param one cli.finding
---@return string
function text.finding(one)
  return ('%s%s\n    %s'):format(one.node > 0 and ('node %.0f: '):format(one.node) or '', clean(one.what), clean(one.todo))
end

-- Adds what runs in the cluster, as one node reports it.
local function add_service(lines, node)
  local service = node.service
  local quota = service.limits.quota
  lines[#lines + 1] = node.cluster and 'cluster ' .. node.cluster
  lines[#lines + 1] = ('state %d bytes in %d rows%s, %d sessions, %d timers%s'):format(node.quota_bytes, node.service_rows,
    quota > 0 and (' (quota %.0f bytes)'):format(quota) or '', node.sessions, node.timers,
    node.timers_failed > 0 and (', %d failed'):format(node.timers_failed) or '')
  for _, name in ipairs(sorted(service.mounts or {})) do
    local mount = service.mounts[name]
    lines[#lines + 1] = ('mount %s: %s version %d, code %s'):format(name, mount.module, mount.version, mount.hash)
  end
  local format, policy = service.format, service.policy
  if format and format.hash:find '[^0]' then -- the default format has no code
    lines[#lines + 1] = ('format %s version %d, code %s'):format(format.name, format.version, format.hash)
  end
  if policy.name ~= 'manual' then
    lines[#lines + 1] = ('policy %s version %d, code %s'):format(policy.name, policy.version, policy.hash)
  end
  local hold = node.runtime_hold
  if hold and hold.lowest > 0 then lines[#lines + 1] = ('runtime hold: node %.0f has --runtime %.0f'):format(hold.by, hold.lowest) end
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
  local node = overview.most_advanced(list)
  if node then add_service(lines, node) end
  for i, line in ipairs(lines) do lines[i] = clean(line) end
  return lines
end

return text
